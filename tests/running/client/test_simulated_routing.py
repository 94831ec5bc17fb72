"""Costs that a poor client would add to a design, on whole simulated clusters."""

from collections import Counter
from statistics import mean

import pytest

from replication.history import Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long


@pytest.fixture
def operations(tmp_path):
    """Return a function that simulates 3 s with some settings, and returns the last 2 s."""
    path = tmp_path / "routing.toml"
    path.write_text(
        'title = "Routing"\nquestion = "Where do requests go?"\n'
        'run = { duration = "3s", warmup = "1s" }\n'
        'workload.arrival = { kind = "open", rate = "100/s", spacing = "constant" }\n'
    )

    def run(family, *overrides):
        plan = make_plan(load_scenario(path, [f"run.side={family}", *overrides]), 1)
        history = simulate(plan, family).history
        return [each for each in history.operations if each.phase is Phase.LOAD]

    return run


CRASH = 'fault=[{kind="kill",target="n2",at="1s"}]'


@pytest.mark.parametrize("system", ["dynamo", "epaxos"])
@pytest.mark.parametrize("nodes", [3, 5])
def test_the_survivors_of_a_crash_share_the_load(operations, system, nodes):
    cluster = f"cluster.leaderless={system}", f"cluster.nodes={nodes}"
    copies = [f"leaderless.dynamo.n={nodes}"] if system == "dynamo" else []
    run = operations(Family.LEADERLESS, *cluster, *copies, CRASH, "workload.clients=30")
    loads = Counter(each.node for each in run if each.node != "n2")
    assert len(loads) == nodes - 1
    assert max(loads.values()) <= 1.25 * min(loads.values())


@pytest.mark.extended
@pytest.mark.parametrize("route", ["follow", "token-aware"])
def test_survivors_with_a_part_of_the_keys_share_the_load_of_many_keys(operations, route):
    many = "workload.keys.count=2000", "workload.arrival.rate=2000/s", "workload.clients=30"
    run = operations(Family.LEADERLESS, "cluster.nodes=5", f"workload.route={route}", CRASH, *many)
    loads = Counter(each.node for each in run if each.node != "n2").values()
    assert max(loads) <= 1.25 * min(loads)


def test_token_aware_clients_do_not_notice_a_crash(operations):
    run = operations(Family.LEADERLESS, "cluster.nodes=5", "workload.route=token-aware", CRASH)
    # The first request is in flight at the crash.
    later = sorted(run, key=lambda each: each.intended_ns)[1:]
    assert {each.outcome for each in later} == {Outcome.OK}
    assert max(each.complete_ns - each.intended_ns for each in later) < 50e6


def test_knowing_the_ring_lowers_the_latency_between_regions(operations):
    cluster = "cluster.nodes=6", 'cluster.regions=["us-east","eu-west","us-west"]', "r=1", "w=1"
    aware, unaware = (
        mean(
            each.complete_ns - each.intended_ns
            for each in operations(Family.LEADERLESS, *cluster, f"workload.route={route}")
        )
        for route in ("token-aware", "follow")
    )
    assert aware < unaware


def test_a_slow_leader_fails_no_read(operations):
    slow = 'fault=[{kind="delay",target="leader",delay="140ms",at="1s"}]'
    run = operations(Family.LEADER, "cluster.leader=like:etcd", "workload.clients=100", slow)
    assert {each.outcome for each in run} == {Outcome.OK}


def test_redirects_stop_once_the_ranges_have_settled(operations):
    ranges = 'leader.sharded={replicas=3,split_at="k0002, k0004",split_rate=0}'
    cluster = "cluster.leader=sharded", "cluster.nodes=5", "workload.keys.count=6", ranges
    run = operations(Family.LEADER, *cluster, "run.duration=6s", "run.warmup=5s")
    assert len({each.node for each in run}) > 1
    assert {each.attempts for each in run} == {1}
