"""A member that is out by design is a result of a run, not a failure to run it."""

import json
from shutil import rmtree

import pytest
from click.testing import CliRunner

from replication import api
from replication.cli import main
from replication.experiments.batch.runs import PlannedRun
from replication.protocol import Family
from replication.report.notes.recovery import exclusion_notes
from replication.running.simulation.execute import simulate
from replication.system import NO_MAJORITY_LEFT, not_serving_reason
from replication.v1 import control_pb2, event_pb2
from tests.support.shortcuts import simulate_each

QUICK_RESTART = [
    *("cluster.leaderless=epaxos", "run.side=leaderless", "run.duration=1500ms", "run.warmup=0s"),
    *("workload.keys.count=10", "workload.arrival.rate=40/s", "expect=[]"),
    'simulation.network.delay={low="1ms", high="40ms"}',
    'simulation.processor={start="5ms", start_jitter="1ms", reconnect="5ms"}',
]


def scenario_with_wipe(nodes, targets):
    wipe = f'fault=[{{kind="wipe", at="800ms", for="1ms", target={targets}}}]'
    return api.load_scenario("leader-crash", [*QUICK_RESTART, f"cluster.nodes={nodes}", wipe])


@pytest.mark.long
@pytest.mark.parametrize(("nodes", "wiped"), [(3, ["n2"]), (5, ["n1", "n4"])])
def test_the_other_nodes_keep_every_guarantee(nodes, wiped):
    # A verdict needs an acknowledgement during the very short fault, as with this seed.
    request = PlannedRun(scenario_with_wipe(nodes, wiped), 11)
    [run] = simulate_each([request], runs=None)
    side = run.sides["leaderless"]
    assert side.problems == []
    assert [period.node for period in side.roles if period.role == "excluded"] == wiped
    for check in ("linearizability", "durability", "convergence"):
        assert side.findings[check].verdict == "valid"
    [remark] = exclusion_notes([run])
    assert f"{nodes - len(wiped)} of {nodes}" in remark.text


@pytest.mark.long
def test_a_run_that_leaves_no_majority_finishes_and_records_the_outage():
    history = simulate(scenario_with_wipe(3, ["n2", "n3"]).plan, Family.LEADERLESS).history
    assert history.problems == []
    later = [op for op in history.operations if op.invoke_ns > history.faults[0].healed_ns]
    assert later
    assert all(operation.outcome != "ok" for operation in later)


def test_readiness_waits_only_for_the_members_that_can_serve():
    def reason(excluded, waiting=()):
        nodes = ["n1", "n2", "n3", "n4"]
        statuses = {
            node: control_pb2.NodeStatus(
                role=event_pb2.ROLE_EXCLUDED if node in excluded else event_pb2.ROLE_REPLICA,
                serving=node not in (*excluded, *waiting),
                peers=[control_pb2.PeerStatus(node=n, alive=n not in excluded) for n in nodes],
            )
            for node in nodes
        }
        return not_serving_reason(nodes, statuses)

    assert reason(["n1"]) == ""
    assert "n2" in reason(["n1"], waiting=["n2"])
    assert reason(["n1", "n2"]) == NO_MAJORITY_LEFT


@pytest.mark.long
@pytest.mark.processes
def test_a_cluster_comes_up_and_serves_without_a_node_that_lost_its_disk(tmp_path):
    def invoke(*arguments):
        return CliRunner().invoke(main, [*arguments, "--out", str(tmp_path)])

    def restart_without_disk(node):
        invoke("down")
        rmtree(tmp_path / "up" / "epaxos" / node)
        return invoke("up", "epaxos")

    try:
        assert invoke("up", "epaxos", "--nodes", "3").exit_code == 0
        assert invoke("kv", "put", "color", "blue").exit_code == 0
        assert restart_without_disk("n1").exit_code == 0
        nodes = json.loads(invoke("status", "--format", "json").stdout)["cluster"]["nodes"]
        assert [node["role"] for node in nodes.values()] == ["excluded", "replica", "replica"]
        assert invoke("kv", "get", "color").stdout == "blue\n"
        assert "lost its disk" in invoke("kv", "get", "color", "--node", "n1").stderr
        assert NO_MAJORITY_LEFT in restart_without_disk("n2").stderr
    finally:
        invoke("down")
