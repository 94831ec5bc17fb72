"""Draws scenarios that are likely to lose data, which independent choices would rarely do.

Each has one cause of loss, with the settings that it needs. The workload is drawn separately, so
that lost writes and lost updates also occur together.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Any

Table = dict[str, Any]

_LEADERLESS = ("dynamo", "epaxos")
_CONSENSUS = ("raft", "sharded", "epaxos")
_MERGING = ("dynamo", "multi_leader")  # they resolve conflicts instead of ordering all writes


@dataclass
class _Draft:
    """The parts of a scenario that a cause of loss sets."""

    rng: Random
    protocol: str
    cluster: Table
    settings: Table
    workload: Table
    start_ms: int  # of the first fault
    end_ms: int = 1500  # of the last fault
    faults: list[Table] = field(default_factory=list)

    def add_fault(self, kind: str, target: Any, for_ms: int, delay_ms: int = 0, **keys: Any):
        at_ms = self.start_ms + delay_ms
        times = {"at": f"{at_ms}ms", "for": f"{for_ms}ms"}
        self.faults.append({"kind": kind, "target": target, **times, **keys})
        self.end_ms = max(self.end_ms, at_ms + for_ms)

    def add_power_loss(self, target: Any, delay_ms: int = 0) -> None:
        self.cluster["sync"] = "off"
        torn = self.rng.random() < 0.4
        if torn and self.protocol in _CONSENSUS:
            # Each disk would keep another prefix, and a node exits if a committed entry changes.
            self.cluster["nodes"] = 1
        self.add_fault("disk", target, 400, delay_ms, effect="lose-unsynced", torn=torn)

    def draw_node(self) -> str:
        return f"n{self.rng.randint(1, self.cluster['nodes'])}"

    def write_to_one_node(self) -> None:
        if self.protocol == "dynamo":
            self.settings |= {"w": 1, "r": 1}


def _race(draft: _Draft) -> None:
    draft.workload = _draw_updates(draft.rng, draft.protocol)
    draft.workload["keys"] = {"count": draft.rng.choice([1, 3])}
    if draft.workload.get("read_before_write"):
        # It has no think time, so only distance makes its updates overlap.
        draft.cluster["regions"] = ["Frankfurt", "Dublin", "London"]
    if draft.rng.random() < 0.5:
        draft.add_fault(draft.rng.choice(["kill", "pause"]), draft.draw_node(), 800)


def _power_loss(draft: _Draft) -> None:
    targets = ["all", "all", "majority"] if draft.protocol in _MERGING else ["all"]
    draft.add_power_loss(draft.rng.choice(targets))
    if draft.rng.random() < 0.2:
        draft.add_power_loss("all", delay_ms=1800)


def _wipe(draft: _Draft) -> None:
    targets = ["all", "majority"] if draft.protocol in _MERGING else ["all"]
    draft.add_fault("wipe", draft.rng.choice(targets), 400)


def _partition(draft: _Draft) -> None:
    draft.write_to_one_node()
    draft.add_fault("partition", draft.draw_node(), 1200)


def _loss_of_an_isolated_disk(draft: _Draft) -> None:
    _partition(draft)
    node = draft.faults[0]["target"]
    if draft.rng.random() < 0.5:
        draft.add_fault("wipe", node, 400, delay_ms=1000)
    else:
        draft.add_power_loss(node, delay_ms=1000)


def _clock_skew(draft: _Draft) -> None:
    draft.settings["versions"] = draft.rng.choice(["lww", "lww", "hlc"])
    draft.add_fault("clock", draft.draw_node(), 1200, offset=draft.rng.choice(["-500ms", "500ms"]))
    if draft.rng.random() < 0.3:
        _partition(draft)


def _early_purge(draft: _Draft) -> None:
    draft.settings |= {"quorum": "strict", "hints": "off"}
    draft.settings |= {"purge": "time", "tombstone_grace": "400ms"}
    draft.workload = _draw_load(draft.rng) | {"mix": {"get": 0.5, "put": 0.2, "delete": 0.3}}
    draft.workload |= {"keys": {"count": 20}, "read_before_write": draft.rng.random() < 0.3}
    draft.add_fault("kill", draft.draw_node(), 1500)


def _asynchronous_failover(draft: _Draft) -> None:
    draft.settings["mode"] = "async"
    draft.add_fault("partition", "leader", 700)
    draft.add_fault(draft.rng.choice(["kill", "wipe"]), "previous", 1200, delay_ms=300)


def _split_brain(draft: _Draft) -> None:
    draft.settings |= {"mode": "async", "fencing": draft.rng.random() < 0.5}
    draft.add_fault("partition", "leader", 1500)


_OF_ALL = (_race, _power_loss, _power_loss, _wipe)
_OF_MERGING = (*_OF_ALL, _partition, _loss_of_an_isolated_disk, _clock_skew)
_CAUSES: dict[str, tuple[Callable[[_Draft], None], ...]] = {
    "raft": _OF_ALL,
    "sharded": _OF_ALL,
    "epaxos": _OF_ALL,
    "primary_backup": (*_OF_ALL, _asynchronous_failover, _split_brain, _split_brain),
    "multi_leader": _OF_MERGING,
    "dynamo": (*_OF_MERGING, _early_purge),
}


def draw_loss_scenario(seed: int) -> Table:
    """Return the tables of a scenario file. It runs one system for about three virtual seconds."""
    rng = Random(f"loss {seed}")
    protocol = rng.choice([*_CAUSES, "dynamo"])
    side = "leaderless" if protocol in _LEADERLESS else "leader"
    cluster = {"nodes": rng.choice([3, 3, 3, 5]), side: protocol}
    workload = _draw_updates(rng, protocol) if rng.random() < 0.5 else _draw_blind_writes(rng)
    settings = _draw_settings(rng, protocol)
    draft = _Draft(rng, protocol, cluster, settings, workload, rng.randrange(500, 1200))
    rng.choice(_CAUSES[protocol])(draft)
    if side == "leader" and rng.random() < 0.25:
        draft.workload["retries"] = 2
    return {
        "title": f"Drawn scenario {seed}",
        "question": "How much data does it lose?",
        "run": {
            "side": side,
            "seed": seed,
            "duration": f"{draft.end_ms + rng.choice([0, 700, 1500, 1500])}ms",
            "warmup": "300ms",
            "settle": "3s",
        },
        "cluster": cluster,
        side: {protocol: draft.settings},
        "workload": draft.workload,
        "fault": draft.faults,
    }


def _draw_settings(rng: Random, protocol: str) -> Table:
    settings: Table = {}
    if protocol in _MERGING:
        settings["versions"] = rng.choice(["lww", "lww", "hlc", "dvv"])
    if protocol == "dynamo":
        quorum = rng.choice([1, 2])
        settings |= {"w": quorum, "r": quorum, "quorum": rng.choice(["strict", "strict", "sloppy"])}
    if protocol == "primary_backup":
        settings["mode"] = rng.choice(["async", "semi_sync"])
    if protocol == "sharded":
        settings["split_at"] = "k0002"
    return settings


def _draw_load(rng: Random) -> Table:
    return {
        "keys": {"count": rng.choice([3, 5, 20, 100])},
        "arrival": {"kind": "open", "rate": f"{rng.choice([30, 60])}/s"},
    }


def _draw_blind_writes(rng: Random) -> Table:
    mixes = [
        {"get": 0.5, "put": 0.5},
        {"get": 0.1, "put": 0.9},
        {"get": 0.4, "put": 0.4, "delete": 0.2},
    ]
    return _draw_load(rng) | {"mix": rng.choice(mixes)}


def _draw_updates(rng: Random, protocol: str) -> Table:
    """Return a workload of read-modify-writes."""
    kind = rng.choice(["register", "register", "counter", "append", "set"])
    if kind == "register":
        workload = _draw_blind_writes(rng) | {"read_before_write": True}
    else:
        workload = _draw_load(rng) | {"kind": kind}
        method = "put" if protocol in _MERGING or rng.random() < 0.7 else "compare-and-set"
        workload["update"] = {"leaderless" if protocol in _LEADERLESS else "leader": method}
        if method == "compare-and-set":
            workload["conflict_retries"] = rng.choice([0, 3])
        workload["arrival"]["think"] = rng.choice(["1ms", "30ms"])
    return workload
