"""Each figure that a model gives agrees with the stored counts of its database."""

import json
import tomllib
from dataclasses import replace
from statistics import median

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.withheld import withheld_reason
from replication.backends.models import load_models
from replication.plan.scenario import make_plan
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.model_counts import (
    CASES,
    FAULT_FREE_CASES,
    FILE,
    REFUTED_CASE,
    STALE_SHARE_TOLERANCE,
    count_requests,
    count_stale_reads,
    disagreements,
    stored_counts,
    stored_read_counts,
)
from tests.support.harness.model_pairs import PAIRS, machine_failure, pair_scenario
from tests.support.paths import ROOT

# The metric that each count stands for, as far as a model may withhold it.
METRICS_OF_COUNTS = {
    "reads_stopped": "read-outage",
    "reads_failed": "unserved-reads",
    "reads_slow": "slow-reads",
    "stale_reads": "stale-reads",
    "last_writes_failed_with_effect": "unknown-visible",
}


@pytest.mark.parametrize("name", CASES)
def test_a_model_runs_every_case_that_was_measured_unless_the_database_refutes_it(name):
    refusal = model_refusal(CASES[name].model_scenario().plan, CASES[name].pair.family)
    assert bool(refusal) == (CASES[name] is REFUTED_CASE)


@pytest.mark.long
def test_a_slow_disk_of_the_leader_would_slow_the_model_of_zookeeper_but_not_the_database():
    history = simulate(make_plan(REFUTED_CASE.model_scenario(), 1), Family.LEADER).history
    assert "writes_slow" in disagreements(
        count_requests(history), stored_counts()[REFUTED_CASE.name]
    )


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in CASES if name != REFUTED_CASE.name])
def test_every_figure_that_a_model_gives_agrees_with_its_database(name):
    case = CASES[name]
    history = simulate(make_plan(case.model_scenario(), 1), case.pair.family).history
    differences = disagreements(count_requests(history), stored_counts()[name])
    if differences:
        side = analyse(history)
        withheld = {key for key, each in METRICS_OF_COUNTS.items() if withheld_reason(side, each)}
        assert {*differences} <= withheld


@pytest.mark.long
@pytest.mark.parametrize("name", FAULT_FREE_CASES)
@pytest.mark.parametrize("waits_for_heartbeat", [False, True])
def test_a_model_has_as_few_stale_reads_as_its_database_unless_it_waits_for_a_heartbeat(
    name, waits_for_heartbeat
):
    case, settings = FAULT_FREE_CASES[name], {}
    if waits_for_heartbeat:
        replays = "replay_delay" in load_models()[case.pair.model].presets
        settings = {"replay_delay": "none"} if replays else {"announce_commits": False}
    history = simulate(make_plan(case.model_scenario(settings), 1), Family.LEADER).history
    difference = count_stale_reads(history).stale_share - stored_read_counts()[name].stale_share
    assert (abs(difference) <= STALE_SHARE_TOLERANCE) != waits_for_heartbeat


@pytest.mark.long
def test_a_read_just_after_a_write_is_stale_about_as_often_as_at_a_real_postgresql_standby():
    runs = json.loads((ROOT / "docs/add-ons/record.json").read_text(encoding="utf-8"))["runs"]
    measured = median(
        run["figures"]["stale-reads"] / run["recount"]["reads"]
        for run in runs
        if run["row"] == "patroni-standby-reads" and not (run["doubt"] or run["busy"])
    )
    tables = tomllib.loads((ROOT / "scenarios/real-stale-reads.toml").read_text("utf-8"))
    workload = tables["workload"] | {"consistency": {"leader": {"get": "local"}}}
    pair = PAIRS["postgresql"]
    scenario = pair_scenario(pair, pair.model_backend, {}, [], 1, workload)
    history = simulate(make_plan(scenario, 1), Family.LEADER).history
    assert 1 / 2 < count_stale_reads(history).stale_share / measured < 2


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in PAIRS if load_models()[name].outage])
def test_the_outage_of_a_model_is_near_that_in_the_database_results(name):
    """The manual states this factor. The runs meet the models' timers in different phases."""
    model, pair = load_models()[name], PAIRS[name]
    runs = json.loads((ROOT / "docs/add-ons/record.json").read_text(encoding="utf-8"))["runs"]
    measured_ns = median(
        run["figures"]["write-outage"]
        for run in runs
        if (run["row"], run["scenario"]) == (model.measured, "real-machine-failure")
        if not (run["doubt"] or run["busy"])
    )
    tables = tomllib.loads((ROOT / "scenarios/real-machine-failure.toml").read_text("utf-8"))
    workload, run = tables["workload"], {"operation_timeout": tables["run"]["operation_timeout"]}
    simulated_ns = []
    for seed, at_s in enumerate((2.0, 2.3, 2.7), 1):
        faults, duration_s = machine_failure(at_s, lag_s=0.5), at_s + model.outage[1] + 3
        scenario = pair_scenario(
            pair, pair.model_backend, {}, faults, duration_s, workload, run, nodes=pair.model_nodes
        )
        history = simulate(make_plan(scenario, seed), pair.family, load_only=True).history
        simulated_ns.append(metric_value(analyse(history), "write-outage"))
    assert 1 / 1.5 < median(simulated_ns) / measured_ns < 1.5


@pytest.mark.parametrize(
    "changes",
    [
        {"writes_stopped": True},
        {"reads_failed": 10},
        {"writes_slow": 200},
        {"last_writes_failed_with_effect": 50},
        {"lost_writes": 4},
    ],
)
def test_each_kind_of_difference_is_noticed(changes):
    counts = stored_counts()["cassandra: at QUORUM, node isolated"]
    assert disagreements(counts, counts) == []
    assert disagreements(replace(counts, **changes), counts) == [*changes]


@pytest.mark.parametrize("name", PAIRS)
def test_a_model_names_the_version_with_which_it_was_compared(name):
    model = load_models()[name]
    measured = json.loads(FILE.read_text(encoding="utf-8"))["versions"][name][model.database.name]
    assert measured.startswith(model.database.version.split()[-1] + ".")
    assert model.database.version in model.basis
