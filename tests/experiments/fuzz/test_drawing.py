"""Profiles and triggered faults of generated scenarios."""

import tomllib
from dataclasses import replace

import pytest

from replication.errors import ConfigError
from replication.experiments.fuzz.drawing import draw_scenario
from replication.experiments.fuzz.profiles import without_overridden_keys
from replication.experiments.fuzz.seeds import find_failure, plan_for_seed, run_seed
from replication.experiments.fuzz.shrinking import shrink_seed
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.promises import WipeTolerance
from replication.protocol import Family
from replication.running.simulation.execute import simulate

SYSTEMS = [
    *((Family.LEADER, name) for name in ("raft", "sharded", "primary_backup", "multi_leader")),
    *((Family.LEADERLESS, name) for name in ("dynamo", "epaxos")),
    (Family.LEADERLESS, "tests.running.simulation.trigger_replica:backend"),
]
BASE = {"title": "t", "question": "q", "workload": {"arrival": {"kind": "closed"}}}


def storm(family, system, *overrides):
    return load_scenario("storm", [f"cluster.{family}={system}", *overrides]).plan.scenario


@pytest.mark.long
@pytest.mark.parametrize(("family", "system"), SYSTEMS)
def test_every_profile_of_storm_draws_a_valid_scenario_for_its_systems(family, system):
    raw = storm(family, system)
    for profile in raw["swarm"]["profile"]:
        if system in profile.get("systems", [system]):
            only = {**raw, "swarm": {**raw["swarm"], "profile": [profile]}}
            plan = plan_for_seed(only, "storm", 1, family)
            assert plan.title.endswith(f"(seed 1, profile {profile['name']})")
            assert plan.families == (family,)


def test_a_profile_replaces_its_keys_and_keeps_the_others():
    swarm = {
        "nodes": [3],
        "leader": {"raft": {"pre_vote": [False], "check_quorum": [False]}},
        "profile": [
            {"name": "a", "nodes": [7], "leader": {"raft": {"pre_vote": [True]}}},
            {"name": "b", "systems": ["sharded"], "weight": 1000},
        ],
    }
    drawn = draw_scenario({**BASE, "swarm": swarm}, "t", 1)
    assert drawn["cluster"]["nodes"] == 7
    assert drawn["leader"]["raft"] == {"pre_vote": True, "check_quorum": False}


@pytest.mark.long
def test_a_key_on_the_command_line_applies_to_every_profile():
    sets = ["swarm.nodes=[7]", "swarm.leader.raft.append_entries_max=[2]"]
    raw = without_overridden_keys(storm(Family.LEADER, "raft", *sets), sets)
    for drawn in (draw_scenario(raw, "storm", seed) for seed in range(30)):
        assert (drawn["cluster"]["nodes"], drawn["leader"]["raft"]["append_entries_max"]) == (7, 2)


@pytest.mark.parametrize(
    ("swarm", "message"),
    [
        ({"trigger_events": ["electd"]}, 'did you mean "elected"'),
        ({"messages": ["eat:entries"]}, "is not an effect, expected drop"),
        (
            {"messages": ["entrys"], "message_faults": [1, 1]},
            'swarm.messages: raft has no .*"entrys"',
        ),
        ({"profile": [{"name": "p", "triggered_faults": [2, 1]}]}, "lower bound is greater"),
    ],
)
def test_invalid_limits_name_their_cause(swarm, message):
    with pytest.raises(ConfigError, match=message):
        draw_scenario({**BASE, "swarm": swarm}, "t", 1)


@pytest.mark.long
def test_a_failure_with_triggered_faults_is_shrunk_and_replayed_from_its_file():
    swarm = {
        "nodes": [3],
        "duration": ["300ms", "300ms"],
        "rate": ["20/s", "20/s"],
        "faults": [0, 0],
        "triggered_faults": [6, 6],
        "triggered_kinds": ["kill"],
        "trigger_events": ["acknowledged", "snapshot-installed"],
    }
    cluster = {"leader": "tests.support.faulty.planted_raft:forgets_its_term"}
    raw = {**BASE, "cluster": cluster, "swarm": swarm}
    seed = next(seed for seed in range(30) if run_seed(raw, "t", seed, Family.LEADER).failure)
    shrunk = shrink_seed(raw, "t", seed, Family.LEADER, enough=(1, 5))
    assert [fault["after"] for fault in shrunk.tables["fault"]] == ["acknowledged"]
    assert any("just after" in line for line in shrunk.timeline)
    plan = read_scenario(tomllib.loads(shrunk.toml()), "t", "t.toml").plan
    assert find_failure(simulate(plan, Family.LEADER)) == shrunk.failure


def test_a_write_that_reached_the_disk_just_before_a_crash_counts_as_durable():
    """The replica acknowledges the retransmitted write without writing it again."""
    put = {"client": "c1", "at": "10ms", "kind": "put", "key": "k", "value": "v"}
    crash = {"kind": "kill", "at": "0s", "for": "10ms", "target": "n2", "after": "received:stores"}
    for seed in range(8):  # some end the step between the write and its release
        raw = {
            **BASE,
            "run": {"duration": "300ms", "warmup": "0s", "seed": seed, "side": "leaderless"},
            "cluster": {"nodes": 3},
            "leaderless": {"dynamo": {"w": 3}},
            "simulation": {"processor": {"start": "5ms", "start_jitter": "0s", "reconnect": "0s"}},
            "workload": {"kind": "explicit", "clients": 1, "operation": [put]},
            "fault": [{**crash, "effects": "some"}],
        }
        plan = read_scenario(raw, "t", "t.toml").plan
        assert find_failure(simulate(plan, Family.LEADERLESS)) is None


@pytest.mark.parametrize(
    ("family", "system", "nodes", "most"),
    [
        (Family.LEADER, "raft", 5, 0),
        (Family.LEADERLESS, "epaxos", 3, 1),
        (Family.LEADERLESS, "epaxos", 5, 2),
        (Family.LEADERLESS, "dynamo", 3, 3),
    ],
)
def test_no_more_nodes_are_wiped_than_the_system_tolerates(family, system, nodes, most):
    swarm = {"nodes": [nodes], "faults": [0, 0], "wipes": [12, 12]}
    raw = {**BASE, "cluster": {family.value: system}, "swarm": swarm}
    drawn = (draw_scenario(raw, "t", seed, family)["fault"] for seed in range(12))
    assert max(len({fault["target"] for fault in faults}) for faults in drawn) == most


def test_regions_have_random_round_trips_and_change_nothing_else():
    plain = {**BASE, "swarm": {"nodes": [3]}}
    swarm = {"nodes": [3], "regions": [4, 4], "round_trip": ["20ms", "90ms"]}
    drawn = draw_scenario({**BASE, "swarm": swarm}, "t", 1)
    delays_ns = {rule.delay_ns for rule in read_scenario(drawn, "t", "t").plan.region_delay_rules()}
    assert len(delays_ns) == 3
    assert all(10_000_000 <= delay_ns <= 45_000_000 for delay_ns in delays_ns)
    assert {**drawn, "cluster": {"nodes": 3, "spares": 2}} == draw_scenario(plain, "t", 1)


@pytest.mark.parametrize(("regions", "nodes", "zones"), [([0, 0], 6, 6), ([2, 2], 3, 0)])
def test_each_zone_keeps_a_node_unless_drawn_regions_replace_the_zones(regions, nodes, zones):
    cluster = {"nodes": 6, "regions": ["Paris", "London"], "zones": 3}
    raw = {**BASE, "cluster": cluster, "swarm": {"nodes": [3], "regions": regions}}
    plan = read_scenario(draw_scenario(raw, "t", 1), "t", "t").plan
    assert (len(plan.nodes), len(plan.zones)) == (nodes, zones)


def test_a_write_may_be_lost_only_with_as_many_disks_as_it_was_on():
    put = {"client": "c1", "at": "10ms", "kind": "put", "key": "k", "value": "v"}
    raw = {
        **BASE,
        "run": {"duration": "300ms", "warmup": "0s", "side": "leaderless"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"w": 3}},
        "workload": {"kind": "explicit", "clients": 1, "operation": [put]},
        "fault": [{"kind": "wipe", "at": "100ms", "for": "10ms", "target": "all"}],
    }
    simulated = simulate(read_scenario(raw, "t", "t").plan, Family.LEADERLESS)
    assert simulated.history.wipe_tolerance == WipeTolerance(durability=2, convergence=3)
    assert find_failure(simulated) is None
    tolerant = replace(simulated.history, wipe_tolerance=WipeTolerance(every_guarantee=3))
    assert find_failure(replace(simulated, history=tolerant))
    # The same loss is a failure if only two of the three copies were wiped.
    simulated.history.faults[0].nodes.pop()
    assert find_failure(simulated).check == "durability"
