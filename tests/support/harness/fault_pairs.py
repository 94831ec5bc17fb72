"""Runs with two faults on one node, and what clients and peers must observe during each.

Each client stays with its node, and one copy is a quorum. So a node that runs answers its clients,
and a message that arrives shows in the receiver's reads.
"""

from itertools import product

from replication.history import Outcome, Phase
from replication.plan.fault_kinds import FaultKind
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS

NODE = "n2"
DELAY_MS = 80
OFFSET_S = 1000
# A real fault is recorded before its signal is sent, or its node has read it.
INJECTION_NS = 100 * MILLISECOND_NS

_DELAY = {"delay": f"{DELAY_MS}ms"}
FAULTS = {kind.value: {"kind": kind.value, **kind.spec.example} for kind in FaultKind}
del FAULTS["disk"]
FAULTS |= {
    "delay": {"kind": "delay", **_DELAY},
    "duplicate": {"kind": "duplicate", "duplicate": 0.9},
    "reorder": {"kind": "reorder", "reorder": 0.9},
    "loss": {"kind": "loss", "loss": 0.5},
    "clock": {"kind": "clock", "offset": f"{OFFSET_S}s"},
    "slow": {"kind": "disk", "effect": "slow", **_DELAY},
    "stall": {"kind": "disk", "effect": "stall"},
    "full": {"kind": "disk", "effect": "full"},
    "power": {"kind": "disk", "effect": "lose-unsynced"},
}
# The start and the end of each fault, in units of ``step_ms``.
ARRANGEMENTS = {"nested": ((1, 7), (3, 5)), "overlapping": ((1, 5), (3, 7))}


def _kind(name):
    return FaultKind(FAULTS[name]["kind"])


def pairs(names=FAULTS):
    """Return each order and arrangement of two faults, such as "pause kill nested"."""
    return [
        f"{first} {second} {arrangement}"
        for first, second, arrangement in product(names, names, ARRANGEMENTS)
        if arrangement == "nested" or not (_kind(first).is_momentary or _kind(second).is_momentary)
    ]


def pair_scenario(pair, *, targets=(NODE, NODE), database=None, step_ms=200, extra_ms=0):
    """Return the scenario of a pair, for Dynamo unless a fault needs a leader.

    The second fault and the run last ``extra_ms`` longer.
    """
    *names, arrangement = pair.split()
    kinds = [_kind(name) for name in names]
    faults = []
    for position, (start, end) in enumerate(ARRANGEMENTS[arrangement]):
        kind = kinds[position]
        fault = {**FAULTS[names[position]], "at": f"{start * step_ms}ms"}
        if not kind.is_momentary:
            fault["until"] = f"{end * step_ms + position * extra_ms}ms"
        if kind is FaultKind.SPLIT:
            fault["key"] = f"k000{position + 1}"
        elif kind not in (FaultKind.JOIN, FaultKind.TRANSFER):
            # A scenario cannot name a node that has left.
            has_left = position and kinds[0].spec.removes_member
            fault["target"] = "n3" if has_left else targets[position]
        faults.append(fault)
    side, system = "leaderless", "dynamo"
    if database or any(kind.needs_leader for kind in kinds):
        side, system = "leader", database or ("sharded" if "split" in names else "raft")
    tables = {
        "run": {
            "duration": f"{8 * step_ms + extra_ms}ms",
            "warmup": "0s",
            "operation_timeout": "500ms",
            "side": side,
        },
        "cluster": {
            "nodes": 3 + sum(kind.spec.removes_member for kind in kinds),
            "spares": sum(kind.spec.adds_member for kind in kinds),
            side: system,
        },
        "leaderless": {"dynamo": {"r": 1, "w": 1, "versions": "lww"}},
        "workload": {
            "arrival": {"kind": "open", "rate": f"{24_000 // step_ms}/s", "spacing": "constant"},
            "route": "pinned",
            "mix": {"get": 0.5, "put": 0.5},
            "keys": {"count": 4},
        },
        "fault": faults,
    }
    if database:  # any node serves a local read
        tables["workload"]["consistency"] = {"leader": {"get": "local"}}
        # etcd preallocates its log, so only a growing data file meets a full disk.
        tables["workload"]["value_bytes"] = 8192
    return read_scenario(tables, "pair", "pair.toml")


def violations(pair, history):
    """Return what clients observed although one of the two faults rules it out."""
    found = []
    for name, fault in zip(pair.split()[:2], history.faults, strict=True):
        if name not in _RULES:
            continue
        start_ns = fault.injected_ns + (0 if history.simulated else INJECTION_NS)
        end_ns = fault.healing_ns or history.load_end_ns
        served = [
            op
            for op in history.operations
            if op.phase is Phase.LOAD and op.outcome is Outcome.OK
            if start_ns < op.invoke_ns and op.complete_ns < end_ns
        ]
        for node in fault.nodes:
            found += [(name, op) for op in _RULES[name](history, node, served)]
    return found


def _answers(history, node, served):
    return [op for op in served if node in (op.node, *op.replicas)]


def _stored_writes(history, node, served):
    return [op for op in served if op.kind.is_write and node in op.replicas]


def _quickly_stored_writes(history, node, served):
    return [op for op in _stored_writes(history, node, served) if _is_quick(op, op)]


def _is_quick(first, last):
    # Event loops round their timers to milliseconds.
    return last.complete_ns - first.invoke_ns < (DELAY_MS - 2) * MILLISECOND_NS


def _read_versions(served):
    """Yield (write, read, version) for each read of one of the served writes."""
    writes = {op.write_id: op for op in served if op.kind.is_write and op.attempts == 1}
    for read in served:
        for version in read.seen:
            if version.write_id in writes:
                yield writes[version.write_id], read, version


def _crossings(node, served):
    for write, read, _ in _read_versions(served):
        if (write.node == node) != (read.node == node):
            yield write, read


def _reads_across(history, node, served):
    return [read for _, read in _crossings(node, served)]


def _quick_reads_across(history, node, served):
    return [read for write, read in _crossings(node, served) if _is_quick(write, read)]


def _writes_without_offset(history, node, served):
    return [
        write
        for write, _, version in _read_versions(served)
        if write.node == node and version.timestamp_ns
        if version.timestamp_ns - history.wall_start_ns < OFFSET_S * SECOND_NS
    ]


_RULES = {
    **dict.fromkeys(("kill", "stop", "wipe", "power", "pause", "replace"), _answers),
    **dict.fromkeys(("stall", "full"), _stored_writes),
    "slow": _quickly_stored_writes,
    "partition": _reads_across,
    "delay": _quick_reads_across,
    "clock": _writes_without_offset,
}
OBSERVABLE = [*_RULES]
