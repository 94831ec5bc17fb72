"""The fuzzer draws knobs without changing the rest of a seed, and a failure with knobs shrinks."""

import tomllib

import pytest

from leader.raft.compaction import Compaction
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.fuzz.drawing import draw_scenario
from replication.experiments.fuzz.profiles import without_overridden_keys
from replication.experiments.fuzz.seeds import find_failure, run_seed
from replication.experiments.fuzz.shrinking import shrink_seed
from replication.node.knobs import knob_names
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.plan.schema.reference import setting_keys
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.benchmarks.fuzzer_paths import PROBES, count_paths, probing

SYSTEMS = ("raft", "sharded", "primary_backup", "multi_leader", "dynamo", "epaxos")
BASE = {"title": "t", "question": "q", "workload": {"arrival": {"kind": "closed"}}}


@pytest.fixture(scope="module")
def storm():
    return load_scenario("storm").plan.scenario


@pytest.mark.parametrize("system", SYSTEMS)
def test_storm_draws_every_knob_and_the_reference_has_none(system, storm):
    kind = load_backend(system).settings_type
    # The planner sets the stagger, which would take the randomness out of the elections.
    assert knob_names(kind) - {"election_stagger"} <= storm["swarm"]["knobs"].get(system, {}).keys()
    assert not knob_names(kind) & {key.name for key in setting_keys(kind)}


@pytest.mark.quick_cases("raft")
@pytest.mark.parametrize("system", SYSTEMS)
def test_knobs_and_disk_losses_change_no_other_draw(system, storm):
    family = load_backend(system).family
    raw = without_overridden_keys(storm, ["swarm.knob_keys"]) | {"cluster": {family.value: system}}
    plain = {**raw, "swarm": {**raw["swarm"], "knobs": {}, "disk_loss": {}}}
    for seed in (*range(8), "7+301"):
        drawn = draw_scenario(raw, "storm", seed, family)
        read_scenario(drawn, "storm", "storm")
        expected = draw_scenario(plain, "storm", seed, family)
        assert drawn.pop(family)[system].items() >= expected.pop(family)[system].items()
        drawn["simulation"]["checks"].pop("disk_loss", None)
        assert drawn == expected


def test_only_seeds_with_knobs_get_more_keys():
    swarm = {"knobs": {"raft": {"freed_bytes_min": [1]}}, "knob_keys": [30, 40]}
    drawn = [draw_scenario({**BASE, "swarm": swarm}, "t", seed) for seed in range(10)]
    kinds = {(bool(each["leader"]), each["workload"]["keys"]["count"] >= 30) for each in drawn}
    assert kinds == {(False, False), (True, True)}


def test_a_value_that_the_scenario_sets_is_not_drawn():
    swarm = {"knob_fraction": 1.0, "knobs": {"raft": {"snapshot_bytes": [200]}}}
    raw = {**BASE, "leader": {"raft": {"snapshot_bytes": 999}}, "swarm": swarm}
    for seed in range(5):
        assert draw_scenario(raw, "t", seed)["leader"] == raw["leader"]


@pytest.mark.parametrize(
    ("swarm", "message"),
    [
        ({"knobs": {"dynamoo": {}}}, 'swarm.knobs: .*did you mean "dynamo"'),
        ({"disk_loss": {"shardet": ["wipe"]}}, 'swarm.disk_loss: .*did you mean "sharded"'),
        ({"disk_loss": {"raft": ["empty"]}}, "swarm.disk_loss.raft"),
    ],
)
def test_an_unknown_name_is_an_error(swarm, message):
    with pytest.raises(ConfigError, match=message):
        draw_scenario({**BASE, "swarm": swarm}, "t", 1)


@pytest.mark.parametrize(
    "knob", ["leader.raft.chunks_per_step_max", "leaderless.dynamo.hints_per_step"]
)
def test_a_step_that_does_nothing_is_refused(knob):
    with pytest.raises(ConfigError, match="is 0, expected at least 1"):
        load_scenario("steady", [f"{knob}=0"])


def test_only_the_knobs_that_a_scenario_sets_are_stored():
    overrides = ["leader.raft.freed_bytes_min=7", "cluster.cpu_share=0.5"]
    stored = load_scenario("steady", overrides).plan.to_json()["backends"]["leader"]["settings"]
    names = {name.removesuffix("_ns") for name in stored}
    assert names & knob_names(load_backend("raft").settings_type) == {"freed_bytes_min"}


@pytest.mark.long
def test_a_failure_shrinks_to_the_knob_that_it_needs(storm, monkeypatch):
    drop_entry_batch = Compaction._drop_entry_batch

    def drop_all_or_fail(compaction, *arguments):
        drop_entry_batch(compaction, *arguments)
        if compaction._replica.log.start_index < compaction._to_index:
            raise AssertionError("Planted: a second step")

    monkeypatch.setattr(Compaction, "_drop_entry_batch", drop_all_or_fail)
    swarm = {
        "nodes": [3],
        "duration": ["400ms", "400ms"],
        "rate": ["30/s", "30/s"],
        "faults": [0, 0],
        "knobs": storm["swarm"]["knobs"],
        "disk_loss": {"raft": ["wipe"]},
    }
    settings = {"snapshot_entries": 4, "snapshot_trailing_entries": 0}
    raw = {**BASE, "leader": {"raft": settings}, "swarm": swarm}
    seed = next(seed for seed in range(30) if run_seed(raw, "t", seed, Family.LEADER).failure)
    shrunk = shrink_seed(raw, "t", seed, Family.LEADER)
    knobs = knob_names(load_backend("raft").settings_type)
    assert knobs & shrunk.tables["leader"]["raft"].keys() == {"entries_dropped_per_step"}
    plan = read_scenario(tomllib.loads(shrunk.toml()), "t", "t.toml").plan
    assert find_failure(simulate(plan, Family.LEADER)) == shrunk.failure


@pytest.mark.parametrize("system", PROBES)
def test_the_probes_of_the_benchmark_apply(system):
    with probing(system) as reached:
        assert not reached


@pytest.mark.extended
@pytest.mark.parametrize("system", PROBES)
def test_300_seeds_reach_every_path(system):
    counts, failures = count_paths(system, range(1, 301))
    assert counts.keys() == {probe.path for probe in PROBES[system]}
    assert not failures
