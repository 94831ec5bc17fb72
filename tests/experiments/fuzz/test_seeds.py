"""Random scenarios: how a seed generates one, and how it is checked."""

import tomllib
from collections.abc import Iterable
from itertools import product
from typing import Any

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.experiments.fuzz.seeds import (
    SeedResult,
    draw_scenario,
    find_failure,
    run_seed,
    run_seeds,
)
from replication.experiments.fuzz.shrinking import shrink_seed
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.plan.units import parse_duration_ns, to_toml
from replication.protocol import Family
from replication.running.simulation.execute import simulate

ALL_KINDS = [
    *("kill", "restart", "pause", "partition", "delay", "loss"),
    *("power-loss", "clock-jump", "clock-drift", "slow-disk", "stalled-disk"),
]
MORE_KINDS = [
    *("jitter", "duplicate", "reorder", "bandwidth", "one-way", "bridge", "majorities-ring"),
]
SHORT: dict[str, Any] = {
    "title": "A swarm",
    "question": "Does anything break?",
    "workload": {"mix": {"get": 0.4, "put": 0.5, "delete": 0.1}},
    "swarm": {
        "duration": ["400ms", "800ms"],
        "rate": ["60/s", "150/s"],
        "fault_length": ["20ms", "400ms"],
        "fault_kinds": ALL_KINDS,
    },
}
BROKEN: dict[str, Any] = {
    **SHORT,
    "cluster": {"leaderless": "tests.support.faulty.planted_dynamo:loses_contexts"},
}


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 60))
def test_a_generated_scenario_is_valid_and_within_its_limits(seed: int) -> None:
    drawn = draw_scenario(SHORT, "short", seed)
    plan = read_scenario(drawn, "short", "drawn").plan
    assert plan.seed == seed
    assert len(plan.nodes) in (3, 5)
    assert 2 <= len(plan.clients) <= 6
    assert 1 <= len(plan.keys()) <= 4
    assert 400_000_000 <= plan.timing.duration_ns <= 800_000_000
    assert 1 <= len(drawn["fault"]) <= 6
    for fault in drawn["fault"]:
        assert fault["kind"] in [*ALL_KINDS, "clock", "disk"]
        assert parse_duration_ns(fault.get("for", "0s")) <= 400_000_000
    # It survives a round trip through TOML.
    assert tomllib.loads(to_toml(drawn, "a comment\nof two lines")) == drawn


def test_equal_seeds_draw_equal_scenarios_and_others_differ() -> None:
    drawn = [draw_scenario(SHORT, "short", seed) for seed in (1, 1, 2)]
    assert drawn[0] == drawn[1] != drawn[2]


@pytest.mark.long
@pytest.mark.parametrize(
    "name", ["storm", "crash-loop", "flaky-network", "late-answers", "leave-with-hints"]
)
def test_variations_of_variations_are_scenarios_with_the_same_cluster(name: str) -> None:
    raw = load_scenario(name).plan.scenario
    for seed in range(1, 8):
        base, *varied = (
            draw_scenario(raw, name, "+".join(map(str, range(seed, seed + length))))
            for length in (1, 2, 2, 30)
        )
        assert varied[0] == varied[1] != varied[2]
        for drawn in varied:
            read_scenario(drawn, name, "varied")
            assert [drawn[table] for table in ("cluster", "workload")] == [
                base[table] for table in ("cluster", "workload")
            ]
            assert drawn["run"]["seed"] != base["run"]["seed"]


def test_simulation_settings_are_drawn_from_the_swarm_table() -> None:
    slow = {"low": "1ms", "high": "50ms"}
    choices = {"network": {"delay": ["90us", slow]}, "processor": {"start": ["5ms"]}}
    raw = {**SHORT, "swarm": {**SHORT["swarm"], "simulation": choices, "settle": "12s"}}
    assert draw_scenario(raw, "s", 1)["run"]["settle"] == "12s"
    simulations = [draw_scenario(raw, "s", seed)["simulation"] for seed in range(1, 20)]
    assert all(simulation["processor"] == {"start": "5ms"} for simulation in simulations)
    delays = [simulation["network"].pop("delay") for simulation in simulations]
    assert "90us" in delays
    assert slow in delays
    drawn = [draw_scenario(SHORT, "s", seed)["simulation"] for seed in range(1, 20)]
    assert [simulation["network"] for simulation in simulations] == [
        scenario["network"] for scenario in drawn
    ]


def test_more_faults_change_neither_workload_nor_cluster() -> None:
    more = {**SHORT, "swarm": {**SHORT["swarm"], "faults": [0, 12]}}
    for seed in range(1, 10):
        one, other = draw_scenario(SHORT, "s", seed), draw_scenario(more, "s", seed)
        for table in ("run", "cluster", "workload"):
            assert one[table] == other[table]


@pytest.mark.parametrize("family", Family)
@pytest.mark.long
def test_correct_clusters_meet_their_guarantees(family: Family) -> None:
    results = list(run_seeds(SHORT, "short", product(range(1, 25), [family])))
    assert [result.seed for result in results] == [*range(1, 25)]
    assert not any(result.failure for result in results)
    assert sum(result.effective_faults for result in results) > 40
    acknowledged = sum(result.acknowledged for result in results)
    assert acknowledged > 0.8 * sum(result.operations for result in results)


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_unusual_partitions_and_link_faults_violate_no_guarantee(family: Family) -> None:
    tables = {**SHORT, "swarm": {**SHORT["swarm"], "fault_kinds": MORE_KINDS}}
    results = list(run_seeds(tables, "odd", product(range(1, 13), [family])))
    assert not any(result.failure for result in results)
    assert sum(result.effective_faults for result in results) > 20


@pytest.mark.parametrize("seed", range(1, 12))
def test_membership_changes_can_be_generated(seed: int) -> None:
    limits = {"fault_kinds": ["join", "leave", "transfer", "kill", "replace"], "faults": [4, 12]}
    drawn = draw_scenario({**SHORT, "swarm": {**SHORT["swarm"], **limits}}, "members", seed)
    plan = read_scenario(drawn, "members", "drawn").plan
    assert plan.spares
    kinds = [fault.kind.value for fault in plan.faults]
    assert kinds.count("join") + kinds.count("replace") <= len(plan.spares)
    assert kinds.count("leave") <= 1


def test_a_swarm_without_faults_of_its_own_keeps_those_of_the_scenario() -> None:
    faults = [{"kind": "kill", "at": "100ms", "for": "50ms", "target": "n1"}]
    tables = {**SHORT, "fault": faults, "swarm": {**SHORT["swarm"], "faults": [0, 0]}}
    drawn = [draw_scenario(tables, "directed", seed) for seed in (1, 2)]
    assert [scenario["fault"] for scenario in drawn] == [faults, faults]
    assert drawn[0]["workload"] != drawn[1]["workload"]


def test_all_faults_of_a_seed_may_target_one_node() -> None:
    limits = {**SHORT["swarm"], "fault_kinds": ["kill", "one-way"], "faults": [8, 8]}
    affected = set()
    for seed in range(20):
        drawn = draw_scenario({**SHORT, "swarm": {**limits, "one_node": True}}, "one", seed)
        other = draw_scenario({**SHORT, "swarm": limits}, "any", seed)
        (node,) = {scenario["target"] for scenario in drawn["fault"]}
        affected.add(node)
        assert [{**fault, "target": node} for fault in other["fault"]] == drawn["fault"]
    assert affected > {"n1", "n2", "n3"}


def test_workload_and_backend_settings_are_drawn_from_lists() -> None:
    limits = {
        **SHORT["swarm"],
        "workload": {"retries": [0, 3], "route": ["follow", "pinned"]},
        "leader": {"raft": {"sessions": [True, False]}},
        "fault_kinds": ["full-disk"],
    }
    raw = {**SHORT, "leader": {"raft": {"pre_vote": False}}, "swarm": limits}
    drawn = [draw_scenario(raw, "lists", seed) for seed in range(30)]
    found = {(scenario["workload"]["retries"], scenario["workload"]["route"]) for scenario in drawn}
    assert len(found) == 4
    assert {scenario["leader"]["raft"]["sessions"] for scenario in drawn} == {True, False}
    for scenario in drawn:
        plan = read_scenario(scenario, "lists", "drawn").plan
        assert plan.clients[0].retries == scenario["workload"]["retries"]
        assert scenario["leader"]["raft"]["pre_vote"] is False
        assert all(fault["effect"] == "full" for fault in scenario["fault"])
    without = {**raw, "swarm": {**limits, "workload": {}}}
    other = draw_scenario(without, "lists", 7)
    assert (other["fault"], other["leader"]) == (drawn[7]["fault"], drawn[7]["leader"])
    assert other["workload"].items() <= drawn[7]["workload"].items()


def first_failure() -> SeedResult:
    results = run_seeds(BROKEN, "broken", product(range(1, 50), [Family.LEADERLESS]))
    return next(result for result in results if result.failure)


def test_a_failing_seed_is_reproducible() -> None:
    failed = first_failure()
    assert run_seed(BROKEN, "broken", failed.seed, Family.LEADERLESS) == failed


def test_a_seed_that_does_not_fail_is_not_shrunk() -> None:
    assert shrink_seed(SHORT, "short", 1, Family.LEADER) is None


@pytest.mark.long
def test_an_interrupted_search_keeps_the_smallest_so_far() -> None:
    reported: list[tuple[int, int, int]] = []

    def interrupt(simulations: int, faults: int, operations: int) -> None:
        reported.append((simulations, faults, operations))
        if len(reported) == 3:
            raise KeyboardInterrupt

    seed = first_failure().seed
    shrunk = shrink_seed(BROKEN, "broken", seed, Family.LEADERLESS, progress=interrupt)
    assert shrunk is not None
    assert (shrunk.faults, shrunk.operations) == reported[-1][1:]


def test_last_write_wins_loses_a_write_to_clock_skew_without_violating_a_guarantee() -> None:
    """Seed 4 of the scenario storm, after shrinking."""
    writes = [
        {"client": client, "at": at, "kind": "put", "key": "k0001", "value": client}
        for client, at in (("c1", "1.43s"), ("c2", "1.44s"))
    ]
    tables = {
        "title": "t",
        "question": "q",
        "run": {"duration": "1.456s", "warmup": "0s", "settle": "2s", "seed": 12},
        "cluster": {"nodes": 3},
        "workload": {"kind": "explicit", "clients": 2, "operation": writes},
        "simulation": {"clock": {"offset": "27ms", "drift_ppm": 189}},
        "leaderless": {"dynamo": {"w": 3, "versions": "lww"}},
    }
    simulated = simulate(read_scenario(tables, "lww", "lww").plan, Family.LEADERLESS)
    durability = analyse(simulated.history).findings["durability"]
    assert durability.verdict is Verdict.VIOLATED
    assert not durability.promised
    assert find_failure(simulated) is None


@pytest.mark.parametrize(
    ("tables", "expected"),
    [
        ({"swarm": {"nodes": []}}, "nodes"),
        ({"swarm": {"workload": {"retries": []}}}, "swarm.workload.retries"),
        ({"swarm": {"faults": [5, 1]}}, "faults: the lower bound is greater than the upper bound"),
        ({"swarm": {"duration": ["1", "2s"]}}, "is not a duration"),
        ({"swarm": {"faultz": 3}}, "swarm.faultz: unknown key"),
        ({"swarm": {"fault_kinds": ["kil"]}}, 'did you mean "kill"'),
        ({"simulation": {"network": {"loss": 2}}}, "simulation.network.loss: 2 is too large"),
        ({"simulation": {"network": {"delay": {"low": "2ms"}}}}, "{ low, high }"),
        ({"cluster": {"regions": ["us-eats", "eu-west"]}}, "{ us-eats = { eu-west = "),
    ],
)
def test_an_error_is_reported_with_its_location(tables: dict[str, Any], expected: str) -> None:
    raw = {
        "title": "t",
        "question": "q",
        "workload": {"arrival": {"kind": "closed"}},
        **tables,
    }
    with pytest.raises(ConfigError) as caught:
        read_scenario(raw, "bad", "bad.toml")
    assert any(expected in line for line in caught.value.problems), caught.value.problems
    assert all(line.startswith("bad.toml: ") for line in caught.value.problems)


def flat(tables: Any) -> Iterable[Any]:
    if isinstance(tables, dict):
        for child in tables.values():
            yield from flat(child)
    elif isinstance(tables, list):
        for child in tables:
            yield from flat(child)
    else:
        yield tables


def test_toml_keeps_awkward_values() -> None:
    tables = {
        "title": 'quotes " and \\ and\nnewlines, \x7f and ü',
        "a key with spaces": {"x.y": 1.5, "list": ["a", 2, True]},
        "tables": [{"a": 1}, {"a": 2, "deep": {"er": {"est": "end"}}}],
        "empty": {},
    }
    assert tomllib.loads(to_toml(tables)) == tables
