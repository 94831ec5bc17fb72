"""Sample diagram data for report tests: a failover, and a conflicting key."""

from dataclasses import replace

from replication.analysis.findings import RunFindings
from replication.analysis.records.data import (
    ConcurrentPair,
    ConflictingKey,
    PairedWrite,
)
from replication.analysis.records.diagrams import (
    NodeMark,
    OperationMark,
    SpaceTimeDiagram,
)
from replication.analysis.records.service import FailoverPrediction, SplitBrain, StandbyEvent
from tests.support import findings_sample as sample
from tests.support.findings_sample import FAULT_AT, MS


def operation(
    client: str, start_ms: float, end_ms: float, outcome: str = "ok", **changes: object
) -> OperationMark:
    """Return an operation of the diagram; times are relative to the fault."""
    created = OperationMark(
        client=client,
        kind="put",
        outcome=outcome,
        start_ns=FAULT_AT + round(start_ms * MS),
        end_ns=FAULT_AT + round(end_ms * MS),
        node="n1",
        words=f"{client}: put k7 by n1: {outcome}",
    )
    return replace(created, **changes)  # type: ignore[arg-type]


def mark(kind: str, node: str, at_ms: float, **changes: object) -> NodeMark:
    """Return a node event ``at_ms`` after the fault."""
    created = NodeMark(FAULT_AT + round(at_ms * MS), node, kind, f"{kind} description")
    return replace(created, **changes)  # type: ignore[arg-type]


def leader_crash(words: str = "put k7 by n1") -> RunFindings:
    """Return the leader crash with a predicted failover, a lagging standby and a split brain."""
    run = sample.leader_crash()
    side = run.sides["leader"]
    failover = side.failovers[0]
    failover.prediction = FailoverPrediction(
        335 * MS, 270 * MS, 435 * MS, 354 * MS, 4, 300 * MS, 600 * MS, 50 * MS, 2, 9 * MS, 25 * MS
    )
    failover.pre_votes = 1
    side.standbys = [StandbyEvent("n1", FAULT_AT, f"finds n2 {words}")]
    side.split_brains = [
        SplitBrain("n3", 3, "n1", 4, FAULT_AT, FAULT_AT + 100 * MS, 12, 30, 2, ["c1:7", "c2:9"])
    ]
    return run


def conflicting_key(value: str = "v1") -> RunFindings:
    """Return the split writers with a diagram of the most affected key, pairs, and repairs."""
    run = sample.split_writers()
    side = run.sides["leaderless"]
    side.convergence.converged_ns = side.heal_ns
    side.convergence.watched = [(FAULT_AT, 4), (FAULT_AT + 100 * MS, 9), (side.heal_ns, 0)]
    first, second = (
        PairedWrite(write_id, "n1", FAULT_AT, FAULT_AT + 5 * MS, "ok", ["c0:1"] * 9)
        for write_id in ("c1:1", "c2:1")
    )
    report = side.conflicts
    report.pair_count, report.pairs = 4_321, [ConcurrentPair("k7", first, second, None, "siblings")]
    report.worst_keys = [ConflictingKey("k7", pairs=3, stale_reads=2, differs=True)]
    report.open_sets = [(FAULT_AT, 0), (FAULT_AT + 50 * MS, 3)]
    report.repairs = {"hints_stored": 5, "hints_delivered": 4, "hints_expired": 1}
    report.vanished_count, report.vanished_by_cause = 2, {"clock skew": 2}
    report.space_time = SpaceTimeDiagram(
        "k7",
        FAULT_AT + 90 * MS,
        "c1 made a stale read here",
        {"c1:1": f"c1:1 (put '{value}'), dot n1:1", "c2:1": "c2:1 (put 'v2')"},
        [mark("siblings", "n2", 30, versions=["c1:1", "c2:1"])],
        [
            operation("c1", 0, 10, versions=["c1:1"], context=["c0:1"], replicas=["n1", "n2"]),
            operation("c2", 5, 12, versions=["c2:1"], context=["c1:1"]),
            operation("c1", 60, 61, kind="get", versions=["c1:1", "c2:1"]),
        ],
        "3 operations on this key",
    )
    return run
