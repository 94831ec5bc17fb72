"""Without a fault, no leader changes and no node is suspected: in any protocol, idle or loaded."""

from random import Random

import pytest

from leader.sharded import groups
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.levels import sample_sizes

pytestmark = pytest.mark.long

REGIONS = (["Frankfurt", "Dublin", "London"], ["us-east", "us-west", "eu-west"])
DELAYS = ("20ms", "80ms", {"low": "1ms", "high": "40ms"})
SLOW_ELECTIONS = {
    "heartbeat": "200ms",
    "election_timeout_min": "900ms",
    "election_timeout_max": "1500ms",
}
RAFT_OPTIONS = ({}, {"default_read": "lease"}, {"follower_reads": True}, {"pre_vote": False})
RANGES = {"split_at": "k0002, k0003, k0004, k0005, k0006", "split_rate": 0}
# Balancing moves leaders on purpose, unless they are evenly spread from the start.
SHARDING = (
    {**RANGES, "round_robin": True},
    {**RANGES, "round_robin": True, "replicas": 3},
    {**RANGES, "balance": "0s"},
)
# For each protocol: its side, and groups of settings from each of which one is drawn.
PROTOCOLS = {
    "raft": (Family.LEADER, [({}, SLOW_ELECTIONS), RAFT_OPTIONS]),
    "sharded": (Family.LEADER, [({}, SLOW_ELECTIONS), RAFT_OPTIONS, SHARDING]),
    "primary_backup": (Family.LEADER, [[{"mode": m} for m in ("async", "semi_sync", "sync")]]),
    "multi_leader": (Family.LEADER, [({"mode": "async"}, {"mode": "certified"})]),
    "dynamo": (Family.LEADERLESS, [[{"detector": d} for d in ("silence", "phi", "swim")]]),
    "epaxos": (Family.LEADERLESS, []),
}
CHANGES = frozenset(("election_started", "leadership_transfer", "role_changed", "peer_suspected"))


@pytest.fixture(autouse=True)
def record_the_elections_of_ranges(monkeypatch):
    monkeypatch.setattr(groups, "RECORDED_EVENTS", groups.RECORDED_EVENTS | CHANGES)


def draw_scenario(protocol, is_idle, seed):
    rng = Random(f"{protocol}/{is_idle}/{seed}")
    family, options = PROTOCOLS[protocol]
    settings = {name: value for group in options for name, value in rng.choice(group).items()}
    tables = {
        "title": "No fault",
        "question": "Does a leader change?",
        "run": {"side": family.value, "seed": seed, "duration": "6s" if is_idle else "1500ms"},
        "cluster": {"nodes": rng.choice([3, 3, 4, 5, 7]), family.value: protocol},
        family.value: {protocol: settings},
        "workload": {
            "arrival": {"kind": "open", "rate": "1/s" if is_idle else "150/s"},
            "mix": rng.choice([{"put": 1}, {"get": 0.5, "put": 0.5}]),
            "keys": {"count": rng.choice([6, 30])},
        },
    }
    tables["run"] |= {"warmup": "0s", "operation_timeout": "5s"}
    network = rng.choice(["local", "regions", "delay"])
    if network == "regions":
        tables["cluster"]["regions"] = rng.choice(REGIONS)
    elif network == "delay":
        tables["simulation"] = {"network": {"delay": rng.choice(DELAYS)}}
    return tables


def run(tables):
    plan = read_scenario(tables, "no-fault", "no-fault.toml").plan
    simulated = simulate(plan, Family(tables["run"]["side"]))
    assert (simulated.broken, simulated.history.problems) == (None, []), tables
    return simulated.history


def changes_after_the_start(history):
    events = (event for event in history.events if event.time_ns > history.load_start_ns)
    return [event for event in events if event.name in CHANGES]


@sample_sizes(2, 15)
@pytest.mark.parametrize("is_idle", [True, False], ids=["idle", "loaded"])
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_no_leader_changes_and_no_node_is_suspected(protocol, is_idle, size):
    for seed in range(1, size + 1):
        tables = draw_scenario(protocol, is_idle, seed)
        assert changes_after_the_start(run(tables)) == [], tables


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_paused_node_does_cause_such_events(protocol):
    tables = draw_scenario(protocol, is_idle=True, seed=1)
    tables["run"]["duration"] = "3s"
    target = "leader" if protocol in ("raft", "primary_backup") else "n1"
    tables["fault"] = [{"kind": "pause", "target": target, "at": "100ms", "for": "2800ms"}]
    if protocol == "multi_leader":  # asynchronous leaders have no elections or failure detector
        tables["leader"][protocol] = {"mode": "certified"}
        tables["fault"][0]["target"] = "all"
    assert changes_after_the_start(run(tables))


def sharded_scenario(seed, nodes, rate, settings):
    return {
        "title": "No fault",
        "question": "Does a leader change?",
        "run": {"side": "leader", "seed": seed, "duration": "5s", "operation_timeout": "5s"},
        "cluster": {"nodes": nodes, "leader": "sharded"},
        "leader": {"sharded": settings},
        "workload": {"arrival": {"kind": "open", "rate": rate}, "keys": {"count": 6}},
    }


def elections(history):
    started = (event for event in history.events if event.name == "election_started")
    return [event for event in started if not event.fields.get("pre_vote")]


@pytest.mark.parametrize(
    "network",
    [
        # A write commits in the heartbeat interval before its range may sleep.
        {"simulation": {"network": {"delay": "80ms"}}},
        # A distant follower acknowledges the first entry only after a heartbeat with its commit.
        {"cluster": {"nodes": 4, "leader": "sharded", "regions": REGIONS[1]}},
    ],
    ids=["slow links", "regions"],
)
def test_each_idle_range_keeps_the_leader_that_round_robin_gave_it(network):
    settings = {**RANGES, **SLOW_ELECTIONS, "round_robin": True, "pre_vote": False}
    for seed in range(1, 5):
        history = run(sharded_scenario(seed, 3, "1/s", settings) | network)
        expected = [history.nodes[number % len(history.nodes)] for number in range(6)]
        assert sorted(event.node for event in elections(history)) == sorted(expected), seed


@pytest.mark.core_cases("20ms")
@pytest.mark.parametrize("delay", ["1ms", "20ms", "80ms"])
def test_a_split_causes_only_the_first_election_of_the_new_range(delay):
    settings = {"split_rate": 15, "balance": "0s", "round_robin": True}
    tables = sharded_scenario(1, 3, "60/s", settings)
    history = run(tables | {"simulation": {"network": {"delay": delay}}})
    splits = [event for event in history.events if event.name == "range_split"]
    assert len(splits) > 1
    assert len(elections(history)) == 1 + len(splits)
