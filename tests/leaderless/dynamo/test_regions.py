"""Regional consistency levels and per-region placement."""

from collections import Counter
from statistics import median
from typing import Any

import pytest

from leaderless.dynamo import backend
from leaderless.dynamo.quorum import QuorumRequirement
from leaderless.dynamo.ring import make_ring
from replication.analysis.analyse import analyse
from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.experiments.fuzz.seeds import plan_for_seed
from replication.history import History, Operation, OperationKind, Outcome, Phase
from replication.plan.configuration import configuration
from replication.plan.guarantees import effective_guarantees
from replication.plan.load import apply_overrides
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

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
        if read.outcome is not Outcome.OK:
            continue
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


@pytest.mark.long
def test_a_global_quorum_on_the_same_placement_crosses_regions() -> None:
    history = run(*GLOBAL, "leaderless.dynamo.per_region=true", PARTITION)
    writes = load(history, OperationKind.PUT)
    acknowledged = [op for op in writes if op.outcome is Outcome.OK]
    assert median(latencies_ns(acknowledged)) >= ROUND_TRIP_NS
    assert len(acknowledged) < len(writes)


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
def test_a_client_fails_over_within_its_region() -> None:
    history = run('fault=[{kind="kill", target="n1", at="300ms"}]')
    served = [op for op in load(history, OperationKind.PUT) if op.outcome is Outcome.OK]
    assert all(history.regions[op.node or ""] == history.regions[op.client] for op in served)
    after = [op for op in served if op.invoke_ns > (history.faults[0].injected_ns or 0)]
    assert any(history.clients[op.client] == "n1" for op in after)


def levels(get: str, put: str) -> str:
    return f'workload.consistency.leaderless={{get="{get}", put="{put}"}}'


@pytest.mark.long
def test_local_one_reads_one_local_replica_and_may_miss_a_local_write() -> None:
    # The restarted replica answers before its hints arrive.
    history = run(
        "cluster.leaderless=like:scylladb",
        "cluster.nodes=6",
        "workload.keys.count=20",
        "workload.route=round-robin",
        levels("LOCAL_ONE", "LOCAL_QUORUM"),
        'fault=[{kind="stop", target="n1", at="300ms", for="900ms"}]',
    )
    reads = [op for op in load(history, OperationKind.GET) if op.outcome is Outcome.OK]
    assert all(history.regions[op.node or ""] == history.regions[op.client] for op in reads)
    assert stale_reads(history)[True] > 0
    assert not analyse(history).findings["freshness"].promised


@pytest.mark.long
@pytest.mark.parametrize(
    ("get", "put"), [("LOCAL_QUORUM", "EACH_QUORUM"), ("EACH_QUORUM", "LOCAL_QUORUM")]
)
def test_each_quorum_overlaps_every_local_quorum_and_needs_every_region(get: str, put: str) -> None:
    # Two regions have a majority of all replicas, which is not enough.
    history = run(
        "cluster.leaderless=like:cassandra",
        "cluster.nodes=9",
        'cluster.regions=["east", "west", "north"]',
        'cluster.round_trips={east={west="20ms", north="80ms"}, west={north="80ms"}}',
        "workload.arrival.rate=60/s",
        'fault=[{kind="partition", sides=[["n3", "n6", "n9"]], at="1200ms", for="700ms"}]',
        levels(get, put),
    )
    kind = OperationKind.GET if get == "EACH_QUORUM" else OperationKind.PUT
    served = [op for op in load(history, kind) if op.outcome is Outcome.OK]
    assert min(latencies_ns(served)) >= ROUND_TRIP_NS * 0.9
    start_ns, end_ns = history.faults[0].injected_ns or 0, history.faults[0].healed_ns or 0
    assert not [op for op in served if start_ns < op.invoke_ns < (op.complete_ns or 0) < end_ns]
    assert not stale_reads(history)
    freshness = analyse(history).findings["freshness"]
    assert (freshness.verdict, freshness.promised) == (Verdict.VALID, True)


@pytest.mark.parametrize(
    ("get", "put", "overrides", "fresh", "overlap"),
    [
        ("local-one", "local-quorum", (), False, False),
        ("local-one", "each-quorum", (), False, False),
        ("local-one", "all", (), True, True),
        ("local-one", "local-quorum", ("leaderless.dynamo.n=2",), False, True),
        ("local-quorum", "each-quorum", (), True, True),
        ("each-quorum", "local-quorum", (), True, True),
        ("quorum", "each-quorum", (), True, True),
        ("each-quorum", "local-one", (), False, False),
    ],
)
def test_guarantees_follow_from_the_quorums_in_each_region(
    get: str, put: str, overrides: tuple[str, ...], fresh: bool, overlap: bool
) -> None:
    promises = effective_guarantees(plan(levels(get, put), *overrides), Family.LEADERLESS, backend)
    assert (promises.fresh, promises.overlap) == (fresh, overlap)


def test_each_quorum_is_not_met_by_a_majority_of_all_replicas() -> None:
    regions = (("a1", "a2", "a3"), ("b1", "b2", "b3"))
    targets = make_ring([*regions[0], *regions[1]], 8, 3, regions).targets("k")
    quorum = QuorumRequirement(2, 0, regions)
    assert not quorum.is_met(["a1", "a2", "a3", "b1"], targets)
    assert quorum.is_met(["a1", "a3", "b1", "b2"], targets)
    assert [quorum.can_use(node, ["a1", "a2", "b1"]) for node in ("a3", "b2")] == [False, True]


@pytest.mark.long
@pytest.mark.parametrize("system", ["dynamo", "cassandra"])
def test_a_cluster_without_regions_is_one_region(system: str) -> None:
    one_region = plan(
        f'cluster={{nodes=3, leaderless="{system}"}}', levels("LOCAL_ONE", "EACH_QUORUM")
    )
    summary = configuration(one_region, Family.LEADERLESS, load_backend(system))
    assert summary.startswith("N=3 R=1 W=2, LOCAL_ONE get, EACH_QUORUM put")
    if system == "dynamo":
        simulated = simulate(one_region, Family.LEADERLESS)
        assert simulated.broken is None
        assert {op.outcome for op in simulated.history.operations} == {Outcome.OK}


def test_random_scenarios_keep_the_level_and_draw_no_membership_changes() -> None:
    tables = {**TABLES, "swarm": {"nodes": [6], "fault_kinds": ["join", "leave"]}}
    drawn = plan_for_seed(tables, "regions", 1)
    assert drawn.consistency(Family.LEADERLESS, OperationKind.GET) == "local-quorum"
    assert drawn.faults == ()


@pytest.mark.parametrize(
    ("override", "message"),
    [
        ("cluster.nodes=5", "n is 3 in each region, but the smallest region has 2 of the nodes"),
        ("cluster.leaderless=cassandra", "cassandra runs as one data centre"),
        ("cluster.leaderless=epaxos", '"local-quorum" is not a consistency level for a'),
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
