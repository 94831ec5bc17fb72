"""LOCAL_QUORUM and per-region placement."""

from collections import Counter
from statistics import median
from typing import Any

import pytest

from leaderless.dynamo.ring import make_ring
from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.fuzz.seeds import plan_for_seed
from replication.history import History, Operation, OperationKind, Outcome, Phase
from replication.plan.load import apply_overrides
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

ROUND_TRIP_NS = 80_000_000
TABLES: dict[str, Any] = {
    "title": "Two data centres",
    "question": "What does LOCAL_QUORUM cost?",
    "run": {"duration": "2s", "warmup": "200ms", "settle": "500ms", "side": "leaderless"},
    "cluster": {
        "nodes": 8,  # so that some nodes forward
        "regions": ["east", "west"],
        "round_trips": {"east": {"west": "80ms"}},
    },
    "workload": {
        "arrival": {"kind": "open", "rate": "100/s"},
        "mix": {"get": 0.5, "put": 0.5},
        "keys": {"count": 4},
        "consistency": {"leaderless": {"get": "LOCAL_QUORUM", "put": "local-quorum"}},
    },
}
PARTITION = 'fault=[{kind="partition", sides=[["n1", "n3", "n5", "n7"]], at="500ms", for="1s"}]'
GLOBAL = ('workload.consistency.leaderless={get="quorum", put="quorum"}',)


def plan(*overrides: str) -> Plan:
    tables, problems = apply_overrides(TABLES, overrides)
    assert not problems
    return read_scenario(tables, "regions", "regions.toml").plan


def run(*overrides: str) -> History:
    simulated = simulate(plan(*overrides), Family.LEADERLESS)
    assert simulated.broken is None
    return simulated.history


def load(history: History, kind: OperationKind) -> list[Operation]:
    """Return the operations of one kind after the warm-up."""
    return [
        op
        for op in history.operations
        if op.phase is Phase.LOAD and op.kind is kind and op.intended_ns >= history.measure_start_ns
    ]


def latencies_ns(operations: list[Operation]) -> list[int]:
    return [op.complete_ns - op.invoke_ns for op in operations if op.complete_ns is not None]


def stale_reads(history: History) -> Counter[bool]:
    """Count (read, missed write) pairs by whether both were in one region; for last-write-wins."""
    writes = {op.write_id: op for op in history.operations if op.kind.is_write}
    stale: Counter[bool] = Counter()
    for read in load(history, OperationKind.GET):
        seen_ns = max((writes[seen.write_id].complete_ns or 0 for seen in read.seen), default=-1)
        for write in writes.values():
            acknowledged = write.outcome is Outcome.OK and (write.complete_ns or 0) < read.invoke_ns
            if write.key == read.key and acknowledged and seen_ns < write.invoke_ns:
                stale[history.regions[read.client] == history.regions[write.client]] += 1
    return stale


def test_every_region_has_n_replicas_of_every_key() -> None:
    regions = (("n1", "n2", "n3", "n4", "n5"), ("n6", "n7", "n8"))
    nodes = [node for region in regions for node in region]
    ring = make_ring(nodes, 64, 2, regions)
    for preference in ring.preferences:
        assert [len(set(preference) & set(region)) for region in regions] == [2, 2]
    assert {node for preference in ring.preferences for node in preference} == set(nodes)


@pytest.mark.long
@pytest.mark.parametrize("system", ["dynamo", "like:cassandra"])
def test_both_regions_serve_at_local_latency_during_a_partition(system: str) -> None:
    history = run(f"cluster.leaderless={system}", PARTITION)
    operations = load(history, OperationKind.PUT) + load(history, OperationKind.GET)
    assert {op.outcome for op in operations} == {Outcome.OK}
    assert max(latencies_ns(operations)) < ROUND_TRIP_NS / 4
    assert {history.regions[op.client] for op in operations} == {"east", "west"}
    side = analyse(history)
    assert side.configuration.startswith("N=3/region R=2 W=2, LOCAL_QUORUM, strict")
    assert "may miss writes that were acknowledged in another region" in side.promise
    assert (side.verdict, side.inconclusive_reason) == (Verdict.VALID, None)


def test_a_global_quorum_on_the_same_placement_crosses_regions() -> None:
    history = run(*GLOBAL, "leaderless.dynamo.per_region=true", PARTITION)
    writes = load(history, OperationKind.PUT)
    acknowledged = [op for op in writes if op.outcome is Outcome.OK]
    assert median(latencies_ns(acknowledged)) >= ROUND_TRIP_NS
    assert len(acknowledged) < len(writes)


def test_reads_are_stale_across_regions_and_never_within_one() -> None:
    history = run("cluster.leaderless=like:cassandra")
    stale = stale_reads(history)
    assert stale[False] > 0
    assert stale[True] == 0
    freshness = analyse(history).findings["freshness"]
    assert (freshness.verdict, freshness.promised) == (Verdict.VALID, True)

    for read in load(history, OperationKind.GET):
        read.seen = []
    assert analyse(history).findings["freshness"].verdict is Verdict.VIOLATED


def test_remote_replicas_do_not_make_up_for_a_missing_local_majority() -> None:
    kill = 'fault=[{kind="kill", target=["n3", "n5"], at="200ms"}]'
    history = run(
        "cluster.nodes=6", 'workload.placement=["n1", "n2"]', "workload.route=pinned", kill
    )
    killed_ns = history.faults[0].injected_ns or 0
    outcomes = {
        (history.regions[op.client], op.outcome is Outcome.OK)
        for op in load(history, OperationKind.PUT)
        if op.invoke_ns > killed_ns + ROUND_TRIP_NS and (op.complete_ns or 0) < history.load_end_ns
    }
    assert outcomes == {("east", False), ("west", True)}


def test_a_client_fails_over_within_its_region() -> None:
    history = run('fault=[{kind="kill", target="n1", at="300ms"}]')
    served = [op for op in load(history, OperationKind.PUT) if op.outcome is Outcome.OK]
    assert all(history.regions[op.node or ""] == history.regions[op.client] for op in served)
    after = [op for op in served if op.invoke_ns > (history.faults[0].injected_ns or 0)]
    assert any(history.clients[op.client] == "n1" for op in after)


def test_random_scenarios_keep_the_level_and_draw_no_membership_changes() -> None:
    tables = {**TABLES, "swarm": {"nodes": [6], "fault_kinds": ["join", "leave"]}}
    drawn = plan_for_seed(tables, "regions", 1)
    assert drawn.consistency(Family.LEADERLESS, OperationKind.GET) == "local-quorum"
    assert drawn.faults == ()


@pytest.mark.parametrize(
    ("override", "message"),
    [
        ("cluster.regions=[]", '"local-quorum" needs regions; set for example cluster.regions'),
        ("cluster.nodes=5", "n is 3 in each region, but the smallest region has 2 of the nodes"),
        ("cluster.leaderless=cassandra", '"local-quorum" is not a consistency level for a'),
        ("cluster.leaderless=like:riak", "quorum is sloppy, expected strict"),
        ("leaderless.dynamo.per_region=false", "needs replicas in each region"),
        (
            "workload.consistency.leaderless.compare-and-set=LOCAL_QUORUM",
            "is not a consistency level for a compare-and",
        ),
        ('fault=[{kind="leave", target="n1", at="1s"}]', "not supported with per-region placement"),
    ],
)
def test_invalid_configuration_is_refused_with_the_reason(override: str, message: str) -> None:
    with pytest.raises(ConfigError) as refusal:
        plan(override)
    assert message in " ".join(refusal.value.problems)
