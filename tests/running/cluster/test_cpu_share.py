"""``cluster.cpu_share`` and the simulator's CPU costs."""

import asyncio
import os
from pathlib import Path
from random import Random

import pytest

from leader.raft import RaftSettings
from leaderless.dynamo import DynamoSettings
from replication import api
from replication.errors import ConfigError
from replication.history.files import read_history
from replication.node.cpu_limit import BURST_NS, CpuLimit
from replication.plan.hardware import ProcessorSettings
from replication.protocol import CpuCosts, Family
from replication.running.cluster.control import ControlClient
from replication.running.cluster.cpu_contention import process_tree
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.runner.execute import Stage, execute
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.host_cluster import eventually, run_on_one_node

SMALL = ["run.duration=1500ms", "run.warmup=500ms", "workload.clients=30", "workload.keys.count=30"]


@pytest.mark.parametrize("share", [0.01, 0.3])
def test_a_throttled_node_uses_its_share_and_no_more(share):
    rng, now_ns, used_ns = Random(1), 10**12, 7
    limit, start_ns = CpuLimit(share, now_ns, used_ns), now_ns
    for _ in range(200):
        work_ns = rng.randrange(3_000_000)
        now_ns, used_ns = now_ns + work_ns, used_ns + work_ns
        now_ns += limit.wait_ns(now_ns, used_ns)
    assert used_ns / (now_ns - start_ns) == pytest.approx(share, rel=1e-4)


def test_an_idle_node_saves_up_only_a_short_burst():
    limit = CpuLimit(0.1, 0, 0)
    assert limit.wait_ns(10**12, 0) == 0
    assert limit.wait_ns(10**12, 10_000_000) == 100_000_000 - BURST_NS


def test_a_timer_does_not_overtake_messages_that_wait_for_the_share(tmp_path):
    async def scenario(nodes, _client):
        node, waiting = nodes.processes["n1"].node, []
        node.limit_cpu(0.5)
        node.cpu_wait_s = lambda: 0.05
        node.core.wake_at = lambda: 0  # always due
        node.core.wake = lambda _now: waiting.append(node.inbox_length) or []
        node.receive("n2", storage_pb2.PutRequest(key="k"))
        node.on_clock_changed()  # arms the timer
        await eventually(lambda: len(waiting) >= 3, "the timer keeps firing")
        assert set(waiting) == {0}

    run_on_one_node(tmp_path, scenario)


def test_a_node_without_its_limit_never_waits(tmp_path):
    async def scenario(nodes, client):
        node, proof = nodes.processes["n1"].node, await client.proof()
        node.limit_cpu(0.01)
        await eventually(lambda: node.turns.cpu_wait_s() > 0, "polling uses up the share")
        await client.control.LiftCpuLimit(control_pb2.LiftCpuLimitRequest(), metadata=proof)
        assert node.turns.cpu_wait_s() == 0

    run_on_one_node(tmp_path, scenario)


def test_default_timers_are_longer_in_proportion_and_stated_ones_stay():
    plan = api.load_scenario("steady", ["cluster.cpu_share=10%", "raft.heartbeat=70ms"]).plan
    raft, dynamo = (plan.backends[family].settings for family in Family)
    assert raft.heartbeat_ns == 70_000_000
    assert raft.election_timeout_min_ns == 10 * RaftSettings().election_timeout_min_ns
    assert dynamo.write_timeout_ns == 10 * DynamoSettings().write_timeout_ns


@pytest.mark.parametrize(("heartbeats_per_timeout", "factor"), [(3, 1), (9, 3), (18, 4)])
def test_default_timers_grow_only_as_far_as_stated_ones_allow(heartbeats_per_timeout, factor):
    default_ms = RaftSettings().heartbeat_ns // 1_000_000
    timers = [
        f"raft.election_timeout_min={heartbeats_per_timeout * default_ms}ms",
        f"raft.election_timeout_max={20 * default_ms}ms",
    ]
    plan = api.load_scenario("steady", ["cluster.cpu_share=25%", *timers]).plan
    assert plan.backends[Family.LEADER].settings.heartbeat_ns == factor * default_ms * 1_000_000


@pytest.mark.parametrize("leader", ["raft", "sharded", "primary_backup", "multi_leader"])
@pytest.mark.parametrize("leaderless", ["dynamo", "epaxos"])
def test_every_built_in_system_accepts_the_smallest_share(leader, leaderless):
    systems = [f"cluster.leader={leader}", f"cluster.leaderless={leaderless}"]
    assert api.load_scenario("steady", ["cpu_share=1%", *systems]).plan.cpu_share == 0.01


@pytest.mark.parametrize(
    "overrides",
    [
        ["cpu_share=0"],
        ["cpu_share=1.5"],
        ["cpu_share=0.001"],
        ["cpu_share=0.5", "cluster.leader=etcd"],
    ],
)
def test_a_share_that_cannot_be_honoured_is_refused(overrides):
    with pytest.raises(ConfigError, match=r"cluster\.cpu_share"):
        api.load_scenario("steady", overrides)


@pytest.mark.parametrize(
    ("stated", "expected"),
    [
        ("{}", ProcessorSettings().costs_of(CpuCosts())),
        ('{start="5ms"}', CpuCosts()),
        ('{message="1ms"}', CpuCosts(message_ns=1_000_000)),
        ('{message="1ms",entry="2ms"}', CpuCosts(message_ns=1_000_000, entry_ns=2_000_000)),
    ],
)
def test_a_stated_cost_replaces_no_other(stated, expected):
    plan = api.load_scenario("steady", [f"simulation.processor={stated}"]).plan
    assert plan.room.processor.costs_of(CpuCosts()) == expected


@pytest.mark.long
def test_simulated_throughput_is_proportional_to_the_share():
    # With few clients, the rate depends on the batches into which a seed happens to divide them.
    saturating = ["run.duration=2500ms", "workload.clients=294", "workload.keys.count=294"]
    scenario = api.load_scenario("write-throughput:3-nodes", [*SMALL, *saturating])
    rows = api.sweep(scenario, {"cpu_share": [0.05, 0.1]}, families=["leader"], workers=1)
    assert rows[1]["throughput"] / rows[0]["throughput"] == pytest.approx(2, rel=0.1)


@pytest.mark.long
@pytest.mark.processes
def test_saturated_real_nodes_stay_within_their_share_and_leave_no_process(tmp_path):
    before = {*process_tree(os.getpid())}
    scenario = api.load_scenario("write-throughput:3-nodes", SMALL)
    findings = api.run(scenario, ["leaderless"], 1, tmp_path)
    history = read_history(Path(findings.folder, "leaderless"))
    elapsed_s = max(event.time_ns for event in history.events) / 1e9
    assert findings.sides["leaderless"].operations["ok"] > 0
    # The start of a node is not limited. Without any limit, a node would use over 0.4 of a core.
    assert max(history.node_cpu_seconds.values()) < 0.15 + 0.05 * elapsed_s
    assert {*process_tree(os.getpid())} <= before


@pytest.mark.long
@pytest.mark.processes
def test_the_share_ends_after_the_convergence_and_before_the_final_reads(tmp_path, monkeypatch):
    steps, call = [], ControlClient.call

    async def record_call(client, node, request, *arguments):
        if isinstance(request, control_pb2.LiftCpuLimitRequest):
            steps.append(node)
        return await call(client, node, request, *arguments)

    def record_stage(progress):
        if progress.stage not in steps:
            steps.append(progress.stage)

    async def run():
        plan = api.load_scenario("write-throughput:3-nodes", SMALL).plan
        system = PlannedProcessSystem(plan, Family.LEADER, tmp_path)
        return await execute(plan, Family.LEADER, system, on_progress=record_stage)

    monkeypatch.setattr(ControlClient, "call", record_call)
    assert not asyncio.run(run()).history.problems
    assert steps[2:-1] == [Stage.SETTLING, Stage.READING_BACK, "n1", "n2", "n3", Stage.STOPPING]


@pytest.mark.long
@pytest.mark.processes
def test_steps_on_real_nodes_record_the_use_of_each_resource(tmp_path):
    arrival = 'workload.arrival={kind="steps",rate="50/s",rate_max="100/s",bound="3s"}'
    scenario = api.load_scenario("write-throughput:3-nodes", [*SMALL, arrival])
    capacity = api.run(scenario, ["leader"], 1, tmp_path).sides["leader"].capacity
    assert [step.rate_per_s for step in capacity.steps] == [50, 100]
    for usage in (step.usage for step in capacity.steps):
        assert usage.node_utilisation.keys() == {"n1", "n2", "n3"}
        assert 0 < min(usage.node_utilisation.values()) <= max(usage.node_utilisation.values()) < 2
        assert min(usage.generator_cores, usage.sync_ns) > 0
