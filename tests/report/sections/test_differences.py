"""By how much two sides differ, with only the digits that the runs support."""

from dataclasses import replace

import pytest

from replication.plan.metrics import find_metric
from replication.report.documents.series import estimate_metric
from replication.report.sections.differences import measure_difference
from tests.support.harness.made_results import made_results
from tests.support.harness.small_suite import SCENARIO, invoke

TEN = [10] * 5


def difference(results, metric="messages"):
    return measure_difference(*results.series.values(), find_metric(metric))


@pytest.mark.parametrize(
    ("metric", "first", "second", "sign", "text"),
    [
        ("messages", TEN, [12, 13, 13, 13, 14], 1, "B had 1.3x (1.2x to 1.4x) that of A."),
        ("messages", [12, 13, 13, 13, 14], TEN, -1, "A had 1.3x (1.2x to 1.4x) that of B."),
        ("messages", TEN, [9.6, 10, 10, 10, 10.4], 0, "the same within 5 %."),
        ("messages", TEN, [10.4, 13, 13, 13, 14], None, "inconclusive; B had 1.3x (1.0x to 1.4x)"),
        ("messages", TEN, [20, 20, 20, 20, None], None, "inconclusive; only 4 pairs had it."),
        ("messages", [0] * 5, [1, 2, 2, 2, 3], 1, "B had 2.0 (1.0 to 3.0) more than A."),
        ("messages", [0.5] * 5, [1] * 5, 1, "B had 2.00x that of A."),
        ("lost-writes", [133, 133, 133, 11, 140], TEN, -1, "A had 123 (1 to 130) more than B."),
        ("lost-writes", TEN, [9, 10, 10, 11, 12], None, "inconclusive; B had 0 (-1 to 2) more"),
        ("lost-writes", TEN, TEN, 0, "the same."),
    ],
)
def test_a_difference_is_claimed_only_if_its_interval_shows_one(metric, first, second, sign, text):
    found = difference(made_results(first, second), metric)
    assert found.sign == sign
    assert f": {text}" in found.describe().replace("\N{MULTIPLICATION SIGN}", "x")


def test_a_run_that_failed_or_was_too_busy_is_no_evidence():
    results = made_results([1, 2, 3], [4, 5, 6])
    busy, failed = results.series["e.a"].runs[0].side, results.series["e.b"].runs[1].side
    busy.machine, failed.problems = replace(busy.machine, nodes_waited_share=0.9), ["n1 exited"]
    assert difference(results).pairs == [(3, 6)]


@pytest.mark.parametrize(
    ("metric", "values", "expected"),
    [
        ("write-p50", [3.21], "3.2 ms"),
        ("write-p50", [308, 400, 416, 420, 552], "420 ms (310 ms to 550 ms)"),
        ("write-p50", [156, 157, 158, 158, 159], "158 ms (156 ms to 159 ms)"),
        ("write-p50", [800, 900, 916, 990, 1230], "920 ms (800 ms to 1.2 s)"),
        ("write-outage", [0, 0, 0, 0, 1e8], "no outage (no outage to 100 ms)"),
        ("writes-acknowledged", [0.998], "99.80 %"),
        ("lost-writes", [1234] * 5, "1,234"),
    ],
)
def test_an_estimate_has_the_digits_that_its_interval_supports(metric, values, expected):
    assert str(estimate_metric(metric, values)) == expected


@pytest.mark.long
@pytest.mark.parametrize(("seeds", "text"), [("1-5", "more than Dynamo."), ("2-3", "--seeds 2-6")])
def test_several_seeds_of_a_scenario_give_its_differences(tmp_path, seeds, text):
    (path := tmp_path / "crash.toml").write_text(SCENARIO)
    options = "--seeds", seeds, "--workers", 1, "--out", tmp_path / "runs"
    result = invoke("simulate", path, *options)
    assert (result.exit_code, text in " ".join(result.stdout.split())) == (0, True), result.output


def test_a_difference_in_simulated_throughput_has_no_interval():
    results = made_results(TEN, TEN)
    for series, rates in zip(results.series.values(), ([100] * 5, range(128, 133)), strict=True):
        for run, rate in zip(series.runs, rates, strict=True):
            run.side.simulated, run.side.throughput_per_s = True, rate
    text = difference(results, "throughput").describe()
    assert text.endswith("B had about 1.3\N{MULTIPLICATION SIGN} that of A.")
