"""Draws short scenarios that together have every fault, pair of faults, protocol and model.

A feature is a phrase such as "kill overlaps pause". Each scenario runs only one side.
"""

import re
from collections.abc import Iterator
from copy import deepcopy
from itertools import combinations, combinations_with_replacement
from random import Random

from replication.backends.models import load_models
from replication.backends.registry import LIKE, installed_backends, load_backend
from replication.errors import ConfigError
from replication.plan.fault_kinds import FaultKind
from replication.plan.model import DiskEffect, PartitionShape, Route
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.plan.validation.support import check_support
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import require_simulatable

FAULTS = {kind.value: {"kind": kind.value, **kind.spec.example} for kind in FaultKind}
del FAULTS["clock"], FAULTS["disk"]
FAULTS |= {f"disk {each}": {"kind": "disk", "effect": each.value} for each in DiskEffect}
FAULTS["disk slow"] |= {"delay": "40ms"}
FAULTS |= {
    "bandwidth": {"kind": "bandwidth", "bandwidth": "4KB/s"},
    "clock offset": {"kind": "clock", "offset": "300ms"},
    "clock drift": {"kind": "clock", "drift_ppm": 200_000},
    "clock strobe": {"kind": "clock", "offset": "-200ms", "strobe": "70ms"},
}
# Settings that select other code of a protocol. Every protocol also runs with its defaults.
MODES = {
    "raft": [
        {"default_read": "lease"},
        {"default_read": "local", "pre_vote": False, "check_quorum": False},
        {"follower_reads": True, "snapshot_entries": 10, "snapshot_trailing_entries": 2},
    ],
    "primary_backup": [
        {"mode": "async", "fencing": False},
        {"mode": "sync", "remove_standby_after": "400ms"},
        {"async_after": "200ms", "default_read": "local"},
    ],
    "multi_leader": [{"mode": "certified"}, {"versions": "lww"}, {"topology": "ring"}],
    "sharded": [{"split_at": "k0002", "round_robin": True}],
    "dynamo": [
        {"versions": "lww", "r": 1, "w": 1},
        {"versions": "hlc", "quorum": "sloppy", "detector": "phi"},
        {"versions": "version_vector", "detector": "swim", "hints": "off"},
        {"read_fanout": "digest", "hedge_percentile": 90.0, "read_repair": "blocking"},
    ],
}
WORKLOADS = [
    *({"kind": kind} for kind in ("counter", "set", "append", "transfers", "orders", "ycsb-a")),
    *({"route": route.value} for route in Route),
    {"mix": {"get": 0.4, "put": 0.4, "delete": 0.2}},
    {"read_before_write": True, "conflict_retries": 2},
    {"retries": 2},
    {"arrival": {"kind": "closed", "think": "60ms"}, "clients": 3},
]
CLUSTERS = [{"regions": ["us-east", "us-west", "eu-west"]}, {"cpu_share": 0.5}, {"sync": "off"}]
_REQUESTS = 150  # in a run
_STEP_MS = 70  # a run with overlapping faults has 24 steps
_CANDIDATES = 40  # from which the scenario with the most missing features is chosen


def protocols() -> list[str]:
    """Return the built-in protocols that the simulator runs."""
    paths = installed_backends()
    names = sorted(name for name in paths if ".databases." not in paths[name])
    return [name for name in names if not load_backend(name).hosted]


def required_features() -> set[str]:
    """Return what the scenarios have to cover, leaving out what no protocol supports."""
    required = {f"partition {shape}" for shape in PartitionShape}
    required |= {f"{LIKE}{model} with its defaults" for model in load_models()}
    required |= {f"workload {table}" for table in WORKLOADS}
    required |= {f"cluster {table}" for table in CLUSTERS}
    pairs = set()
    for protocol in protocols():
        required.add(f"{protocol} with its defaults")
        required |= {f"{protocol} with {mode}" for mode in MODES.get(protocol, ())}
        supported = [
            name
            for name in sorted(FAULTS)
            if is_valid(overlapping_faults(protocol, [name], Random(0)))
        ]
        required |= {f"{protocol} has {name}" for name in supported}
        pairs.update(combinations_with_replacement(supported, 2))
    return required | {f"{first} overlaps {second}" for first, second in pairs}


def features(tables: dict) -> set[str]:
    """Return what a scenario covers."""
    side = tables["run"]["side"]
    system = tables["cluster"][side]
    settings = tables.get(side, {}).get(system, {})
    mode = {key: value for key, value in settings.items() if key != "priority"}
    covered = {f"{system} with {mode or 'its defaults'}"}
    for section, choices in (("workload", WORKLOADS), ("cluster", CLUSTERS)):
        covered |= {f"{section} {t}" for t in choices if t.items() <= tables[section].items()}
    covered |= {f"partition {fault['shape']}" for fault in tables["fault"] if "shape" in fault}
    if not system.startswith(LIKE):
        names = sorted(map(fault_name, tables["fault"]))
        covered |= {f"{system} has {name}" for name in names}
        covered |= {f"{first} overlaps {second}" for first, second in combinations(names, 2)}
    return covered


def fault_name(fault: dict) -> str:
    """Return the key in ``FAULTS`` from which a fault was drawn."""
    if fault["kind"] == "clock":
        effect = "strobe" if "strobe" in fault else "offset" if "offset" in fault else "drift"
        return f"clock {effect}"
    return f"disk {fault['effect']}" if fault["kind"] == "disk" else fault["kind"]


def is_valid(tables: dict) -> bool:
    """Return whether the simulator runs a scenario, and its system supports all of it."""
    family = Family(tables["run"]["side"])
    try:
        plan = _plan_of(tables)
        check_support(plan, plan.name)
        require_simulatable(plan, [family])
    except ConfigError:
        return False
    return all(family in fault.targets for fault in plan.faults)


def _plan_of(tables: dict) -> Plan:
    return read_scenario(deepcopy(tables), "drawn", "drawn.toml").plan


def draw_scenarios(missing: set[str], rng: Random) -> Iterator[dict]:
    """Yield scenarios until they have all of the ``missing`` features."""
    missing = set(missing)
    for model in load_models():
        tables = long_faults(LIKE + model, rng)
        if features(tables) & missing:
            missing -= features(tables)
            yield tables
    while missing:
        wanted = rng.choice(sorted(missing))
        candidates = []
        for _ in range(200 * _CANDIDATES):
            tables = _draw_scenario(wanted, rng)
            if wanted in features(tables) and is_valid(tables):
                candidates.append(tables)
            if len(candidates) == _CANDIDATES:
                break
        assert candidates, f'none of the drawn scenarios with "{wanted}" is valid'
        tables = max(candidates, key=lambda tables: len(features(tables) & missing))
        missing -= features(tables)
        yield tables


def _draw_scenario(wanted: str, rng: Random) -> dict:
    protocol = wanted.split()[0] if wanted.split()[0] in protocols() else rng.choice(protocols())
    names = [name for name in re.split(" has | overlaps ", wanted) if name in FAULTS]
    names += rng.choices(sorted(FAULTS), k=3 - len(names))
    rng.shuffle(names)
    tables = overlapping_faults(protocol, names, rng)
    vary_settings(tables, rng)
    return tables


def vary_settings(tables: dict, rng: Random) -> None:
    """Draw the mode of the protocol, the workload and the cluster."""
    side = tables["run"]["side"]
    system = tables["cluster"][side]
    tables[side][system] |= rng.choice([{}, *MODES.get(system, ())])
    tables["workload"] |= rng.choice([*[{}] * 8, *WORKLOADS])
    tables["cluster"] |= rng.choice([*[{}] * 12, *CLUSTERS])


def overlapping_faults(protocol: str, names: list[str], rng: Random) -> dict:
    """Return a scenario in which all faults hit one node, and all begin before the first ends."""
    node = rng.choice(["n1", "n2", "n3"])
    tables = _scenario(protocol, 24 * _STEP_MS, rng.choice([3, 5]), rng)
    if protocol in ("raft", "primary_backup") and rng.random() < 0.7:
        tables["leader"][protocol]["priority"] = node
    # Each fault is also in force on its own for some time, unless it is nested in another.
    starts, ends = (2, 5, 8), rng.sample((13, 16, 19), 3)
    for number, name in enumerate(names):
        fault = {**FAULTS[name], "at": f"{starts[number] * _STEP_MS}ms"}
        kind = FaultKind(fault["kind"])
        if not kind.is_momentary:
            fault["until"] = f"{ends[number] * _STEP_MS}ms"
        if kind is FaultKind.SPLIT:
            fault["key"] = f"k000{number + 1}"
        elif kind not in (FaultKind.JOIN, FaultKind.TRANSFER):
            fault["target"] = node
        if "drift_ppm" in fault:
            fault["drift_ppm"] *= rng.choice([1, -1])
        if kind is FaultKind.PARTITION:
            _draw_shape(fault, rng)
        tables["cluster"]["spares"] += kind.spec.adds_member
        if kind.spec.removes_member:  # a later fault cannot name a node that has left
            tables["cluster"]["nodes"] = 5
            node = f"n{int(node[1:]) % 5 + 1}"
        tables["fault"].append(fault)
    return tables


def _draw_shape(fault: dict, rng: Random) -> None:
    shape = rng.choice([*PartitionShape])
    fault["shape"] = shape.value
    if shape is PartitionShape.NODES:
        fault["sides"] = [[fault.pop("target")]]
    elif shape is PartitionShape.MINORITY_WITH_LEADER:
        fault["target"] = "leader"
    elif shape not in (PartitionShape.ISOLATE, PartitionShape.ONE_WAY):
        del fault["target"]


def long_faults(system: str, rng: Random) -> dict:
    """Return a scenario with a crash, a partition and a pause, each longer than a failover."""
    backend = load_backend(system)
    settings = _plan_of(_scenario(system, 1000, 3, rng)).backends[backend.family].settings
    timers = ("election_timeout_max_ns", "detection_timeout_ns", "suspect_after_ns")
    failover_ns = sum(getattr(settings, name, 0) for name in (*timers, "promotion_delay_ns"))
    step_ms = failover_ns // MILLISECOND_NS // 2
    nodes = max(3, backend.model.nodes_min)
    tables = _scenario(system, 14 * step_ms, nodes, rng)
    for kind, start in zip(("kill", "partition", "pause"), (1, 6, 10), strict=True):
        times = {"at": f"{start * step_ms}ms", "for": f"{3 * step_ms}ms"}
        tables["fault"].append({"kind": kind, "target": "leader", **times})
    return tables


def _scenario(system: str, duration_ms: int, nodes: int, rng: Random) -> dict:
    side = Family(load_backend(system).family).value
    return {
        "run": {
            "side": side,
            "seed": rng.randrange(1, 1000),
            "duration": f"{duration_ms}ms",
            "warmup": "0s",
            "settle": "1s",
            "operation_timeout": "500ms",
        },
        "cluster": {side: system, "nodes": nodes, "spares": 0},
        side: {system: {}},
        "workload": {
            "arrival": {"kind": "open", "rate": f"{_REQUESTS * 1000 / duration_ms:.2f}/s"},
            "keys": {"count": 4},
        },
        "fault": [],
    }
