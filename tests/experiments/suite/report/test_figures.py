"""One value, one median and one comparison, wherever a scenario runs."""

from itertools import product
from statistics import median_high

import pytest

from replication import api
from replication.analysis.metrics.lookup import combine_seeds, metric_value
from replication.errors import ConfigError
from replication.experiments.suite.conditions import evaluate
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.report.statements import fill_text
from replication.experiments.suite.results import read_results
from replication.plan.metrics import METRICS
from replication.plan.quantity import bounded_median
from replication.report.documents.model import plain_text
from replication.report.storage.run_directory import find_run, read_all_findings
from tests.support.harness.small_suite import SUITE, findings_only, invoke, write_suite


@pytest.mark.long
@pytest.mark.parametrize(
    ("condition", "holds"),
    [
        ("write-max < 1000000", False),  # bare numbers are nanoseconds, although it is stored in ms
        ("write-max > 100000000", True),
        ("write-max > 100ms", True),
        ("write-max > 1.5 min", False),
        ("write-outage > 100ms", True),
        ("write-max > 0.5 * crash.leader.write-outage", True),
        ("write-p50 < crash.leader.write-outage", True),
        ("writes-acknowledged <= 100%", True),
        ("writes-acknowledged < 2 %", False),
    ],
)
def test_a_condition_compares_in_one_unit(finished, condition, holds):
    [evaluation] = evaluate([f"crash.leader.{condition}"], read_results(finished[1])).evaluations
    assert evaluation.outcomes == [holds] * 2


@pytest.mark.parametrize(
    "condition",
    ["elected > 5%", "lost-writes < 1ms", "stale-share < 1s", "elected > crash.w2.lost-writes"],
)
def test_unlike_units_are_refused(suite_file, condition):
    suite_file.write_text(SUITE.replace("crash.w2.elected > 0", f"crash.w2.{condition}"))
    with pytest.raises(ConfigError, match=condition):
        load_suite(suite_file)


def test_a_sentence_with_several_medians_says_so(finished):
    results = read_results(finished[1])
    text = "{crash.leader.write-outage} and {crash.leader.writes-acknowledged}"
    assert plain_text(fill_text(text, results)).endswith("(simulated, medians of 2 runs)")
    del results.series["crash.leader"].simulated[1]
    assert plain_text(fill_text(text, results)).endswith("(simulated)")


@pytest.mark.parametrize(("counts", "shown"), [([0, 1], 1), ([7, 2, 20, 4], 7), ([7, 2, 4], 4)])
def test_the_median_of_counts_is_the_count_of_a_run(counts, shown):
    assert bounded_median(counts) == shown


@pytest.mark.long
@pytest.mark.core_cases("1-2-20")
@pytest.mark.parametrize(("first", "count", "rate"), [(1, 2, 20), (417, 3, 60), (998, 4, 35)])
def test_a_scenario_has_the_same_figures_alone_in_a_sweep_and_in_a_suite(
    tmp_path_factory, first, count, rate
):
    folder = tmp_path_factory.mktemp("figures")
    suite, scenario = write_suite(folder), folder / "crash.toml"
    seeds, override = range(first, first + count), f"rate={rate}/s"
    options = ["--seeds", f"{first}-{seeds[-1]}", "--set", override]
    options += ["--out", folder / "runs", "--workers", 1]
    loaded = api.load_scenario(scenario, [override])
    alone = [api.simulate(loaded, seed, folder / "alone") for seed in seeds]
    # The second value runs without a leader-based side, as the suite's leaderless runs do.
    invoke("simulate", scenario, "--set", "w=3,2", *options)
    sweep = read_all_findings(find_run(folder / "runs", "latest"))
    with findings_only():
        invoke("simulate", suite, *options)
    results = read_results(folder / "runs" / "latest")
    sides = [("leader", "leader", sweep[:count]), ("leaderless", "w2", sweep[count:])]
    for (side, variant, swept), name in product(sides, (metric.name for metric in METRICS)):
        values = [metric_value(run.sides[side], name) for run in alone]
        known = [value for value in values if value is not None]
        expected = median_high(known) if known else None
        figure = results.series[f"crash.{variant}"].figure(name)
        assert (figure and figure.median.value) == expected, (side, name)
        medians = combine_seeds([run.sides[side] for run in swept])
        assert metric_value(medians, name) == (figure and figure.shown.value), (side, name)
