"""EPaxos in the simulator: its latency between regions, a crash, transfers and the fuzzer."""

from itertools import product
from statistics import median

import pytest

from replication.analysis.analyse import analyse
from replication.api import load_scenario
from replication.experiments.fuzz.seeds import run_seeds
from replication.history import Phase
from replication.plan.regions import merge_round_trips
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.raft_cluster import MS

EPAXOS = "cluster.leaderless=epaxos"
REGIONS = ["us-east", "us-west", "eu-west", "ap-northeast", "sa-east"]


def run(name, *settings):
    plan = load_scenario(name, [EPAXOS, *settings], ["leaderless"]).plan
    history = simulate(plan, Family.LEADERLESS).history
    findings = analyse(history)
    assert (findings.verdict, findings.problems) == ("valid", [])
    return history, findings


@pytest.mark.long
@pytest.mark.parametrize(("nodes", "fast_quorum"), [(3, 2), (5, 3)])
def test_a_write_without_conflicts_takes_one_round_trip_to_the_nearest_fast_quorum(
    nodes, fast_quorum
):
    regions, trips = REGIONS[:nodes], merge_round_trips({})
    history, findings = run(
        "wan-three-regions",
        f"cluster.nodes={nodes}",
        f"cluster.regions={regions}",
        "run.duration=2500ms",
        "workload.mix={put=1}",
        "workload.keys.count=100",
        "workload.arrival.rate=20/s",
    )
    assert findings.consensus.fast_path_share > 0.9
    for node, region in zip(history.nodes, regions, strict=True):
        nearest = sorted(trips[region, other] for other in regions if other != region)
        latencies = [
            operation.complete_ns - operation.invoke_ns
            for operation in history.operations
            if operation.node == node and operation.phase is Phase.LOAD
        ]
        assert median(latencies) == pytest.approx(nearest[fast_quorum - 2], rel=0.1)


@pytest.mark.long
def test_a_crash_delays_only_the_commands_that_depend_on_unfinished_ones():
    history, findings = run(
        "leader-crash",
        "run.duration=3s",
        'fault=[{kind="kill", at="1.5s", for="1s", target="n1", after="sent:pre-accept"}]',
        'workload.keys={count=10, pick="zipfian"}',
        "workload.clients=100",
    )
    load = [operation for operation in history.operations if operation.phase is Phase.LOAD]
    unfinished = [op for op in load if op.outcome == "unknown"]
    delayed = [op for op in load if op.outcome == "ok" and op.complete_ns - op.invoke_ns > 20 * MS]
    assert unfinished
    assert delayed
    keys, clients = {op.key for op in unfinished}, {op.client for op in unfinished}
    for operation in sorted(delayed, key=lambda operation: operation.invoke_ns):
        assert operation.key in keys or operation.client in clients
        if operation.kind.is_write:
            keys.add(operation.key)
    consensus = findings.consensus
    assert consensus.recoveries == len(unfinished)
    assert 0 < consensus.recovery_dependents <= len(delayed) + 1
    assert 200 * MS < consensus.recovery_wait_ns < 450 * MS


@pytest.mark.long
def test_transfers_keep_their_total_through_a_crash():
    _, findings = run("transfers", "run.duration=3s", "fault[1].at=1.5s", "fault[1].for=1s")
    counts = findings.findings["money"].counts
    assert (counts["left"], counts["wrong_sums"]) == (1000, 0)
    assert counts["transfers"] > 100


@pytest.mark.long
def test_storm_finds_no_violation():
    raw = load_scenario("storm", [EPAXOS], ["leaderless"]).plan.scenario
    results = run_seeds(raw, "storm", product(range(1, 7), [Family.LEADERLESS]))
    assert [result.failure for result in results] == [None] * 6
