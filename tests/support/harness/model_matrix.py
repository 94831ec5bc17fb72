"""Every model with every kind of fault and target, in each topology and with each kind of read."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain, product
from typing import Any

from replication.backends.models import load_models
from replication.backends.registry import LIKE, load_backend
from replication.plan.faults import TARGET_EXPRESSIONS
from replication.plan.model import FaultKind
from replication.plan.units import toml_value
from replication.protocol import Family

_KEYS_OF_VARIANTS: dict[str, list[dict[str, Any]]] = {
    "clock": [{"offset": "5s"}],
    "disk": [
        {"effect": "slow", "delay": "20ms"},
        *({"effect": effect} for effect in ("stall", "full", "lose-unsynced")),
    ],
}
TOPOLOGIES = {
    "one region": {},
    "zones": {"zones": ["us-east-1a", "us-east-1b", "us-east-1c"]},
    "regions": {"regions": ["us-east", "us-west", "eu-west"]},
}
# The targets that name a place, for each topology that has one.
_PLACES = {"zones": ("us-east-1b", "leader-zone"), "regions": ("us-west", "leader-region")}
_ROLES = [role.replace("KEY", "k0001") for role in TARGET_EXPRESSIONS]
_TARGETS = ("n2", ("n1", "n2"), *(r for r in _ROLES if r not in ("leader-zone", "leader-region")))
_SEVERAL_NODES = (
    ("n1", "n2"),
    "all",
    "majority",
    "minority-with-leader",
    *chain(*_PLACES.values()),
)


def _faults() -> Iterator[tuple[str, dict[str, Any]]]:
    for kind in FaultKind:
        required = kind.spec.required_key
        keys = {required.name: required.example} if required else {}
        for own in _KEYS_OF_VARIANTS.get(kind, [keys]):
            yield f"{kind} {own.get('effect', '')}".strip(), {"kind": kind.value, **own}


FAULTS = dict(_faults())


@dataclass(frozen=True, slots=True)
class Combination:
    model: str
    fault: str  # a key of ``FAULTS``
    target: str | tuple[str, ...]  # empty: the fault has none, or has its default
    topology: str
    reads_replicas: bool

    @property
    def side(self) -> str:
        return load_backend(LIKE + self.model).family.value

    @property
    def levels(self) -> dict[str, str]:
        if self.side == Family.LEADERLESS:
            return {"get": "one" if self.reads_replicas else "quorum"}
        if self.reads_replicas:
            return {"get": "local"}
        # Primary-backup reads from its primary by default, and has no level for that.
        is_primary_backup = "primary_backup" in load_models()[self.model].backend
        return {} if is_primary_backup else {"get": "linearizable"}

    def text(self) -> str:
        """Return a scenario file with eight requests."""
        fault = {**FAULTS[self.fault], "at": "200ms"}
        if self.target:
            fault["target"] = self.target
        earlier = {"kind": "pause", "target": "n3", "at": "50ms", "for": "50ms"}
        cluster = {"nodes": 3, self.side: LIKE + self.model, **TOPOLOGIES[self.topology]}
        if fault["kind"] in ("join", "replace"):
            cluster["spares"] = 1
        tables = {
            "run": {"side": self.side, "duration": "500ms", "warmup": "0s", "settle": "0s"},
            "cluster": cluster,
            "workload": {
                "clients": 3,
                "arrival": {"kind": "open", "rate": "16/s", "spacing": "constant"},
                "keys": {"count": 2},
                "consistency": {self.side: self.levels},
            },
            "fault": [earlier, fault] if self.target == "previous" else [fault],
        }
        return "".join(f"{name} = {toml_value(table)}\n" for name, table in tables.items())


def _targets(fault: str, topology: str) -> list[str | tuple[str, ...]]:
    """Return the targets that a scenario may give the fault, whichever system it runs."""
    targets = [*_TARGETS, *_PLACES.get(topology, ())]
    if fault in ("leave", "replace"):
        return [target for target in targets if target not in _SEVERAL_NODES]
    if fault == "transfer":
        return ["", *(t for t in targets if t not in (*_SEVERAL_NODES, "leader"))]
    if fault == "partition":
        return [target for target in targets if target != "all"]
    return {"join": ["n4"], "split": [""]}.get(fault, targets)


def combinations(model: str) -> list[Combination]:
    """Return all combinations for a model. A leaderless one has no command for a leader."""
    has_leader = load_backend(LIKE + model).family is Family.LEADER
    faults = [name for name in FAULTS if has_leader or name not in ("transfer", "split")]
    return [
        Combination(model, fault, target, topology, reads_replicas)
        for fault, topology, reads_replicas in product(faults, TOPOLOGIES, (False, True))
        for target in _targets(fault, topology)
    ]
