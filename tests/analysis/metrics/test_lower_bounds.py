"""A duration that the end of the run cut off is a lower bound, in every format."""

import csv
import sqlite3
from contextlib import closing
from io import StringIO
from pathlib import Path

import pytest

from replication.analysis.findings import Verdict, findings_to_json
from replication.analysis.metrics.lookup import combine_seeds, is_lower_bound, metric_value
from replication.analysis.migration import findings_from_json
from replication.plan.metrics import Unit
from replication.plan.quantity import LowerBound, Quantity, bounded_median
from replication.report.documents.series import estimate_metric
from replication.report.pages.spreadsheet import as_csv
from tests.support.own_scenarios import simulate_text, summary_text

# The standby is promoted 3 s after the primary's crash.
SLOW_FAILOVER = """
run = {{ duration = "{duration}", warmup = "0s", side = "leader" }}
cluster = {{ nodes = 3, leader = "primary_backup" }}
leader = {{ primary_backup = {{ lease = "2500ms", detection_timeout = "3s" }} }}
workload = {{ arrival = {{ kind = "open", rate = "40/s" }} }}
fault = [{{ kind = "kill", at = "1s", target = "leader" }}]
expect = [
  {{ side = "leader", measure = "write-outage", below = "5s" }},
  {{ side = "leader", measure = "write-outage", below = "500ms" }},
  {{ side = "leader", measure = "write-outage", above = "500ms" }},
  {{ side = "leader", measure = "write-outage", above = "2s" }},
]
"""
CUT_OFF = (
    *("write-outage", "read-outage", "failover-write-outage", "failover-read-outage", "detected"),
    *("elected", "redirected", "first-write", "recovered", "fault-client-downtime"),
)


@pytest.fixture(scope="module")
def short(tmp_path_factory):
    folder = tmp_path_factory.mktemp("short")
    return simulate_text(folder, SLOW_FAILOVER.format(duration="2s"), keep=True)[0]


@pytest.fixture(scope="module")
def long(tmp_path_factory):
    return simulate_text(tmp_path_factory.mktemp("long"), SLOW_FAILOVER.format(duration="7s"))[0]


@pytest.mark.parametrize("metric", CUT_OFF)
def test_the_bound_is_below_the_value_of_a_longer_run(short, long, metric):
    stored = findings_from_json(findings_to_json(short)).sides["leader"]
    bound, value = metric_value(stored, metric), metric_value(long.sides["leader"], metric)
    assert isinstance(bound, LowerBound)
    assert not isinstance(value, LowerBound)
    assert 0 < bound < value


def test_a_bound_decides_only_the_limits_that_it_has_passed(short):
    verdicts = [result.verdict for result in short.expectations]
    assert verdicts == [Verdict.UNKNOWN, Verdict.VIOLATED, Verdict.VALID, Verdict.UNKNOWN]


def test_the_suggested_duration_decides_the_expectation(short, long):
    assert "set run.duration to 7s" in short.expectations[0].observed
    assert long.expectations[0].verdict is Verdict.VALID


def test_every_format_marks_the_bound(short):
    folder = Path(short.folder)
    assert "at least 1.00 s (not recovered)" in short.answer
    assert "≥1.00 s (" in summary_text(short)
    for name in "report.html", "report.md", "failover.html", "failover.md", "junit.xml":
        text = " ".join((folder / name).read_text(encoding="utf-8").split())
        assert "≥1.00 s" in text, name
    [row] = csv.DictReader(StringIO(as_csv([short])))
    assert {*row["lower-bounds"].split()} >= {*CUT_OFF}
    with closing(sqlite3.connect(folder.parent / "results.db")) as database:
        names = database.execute("SELECT name FROM measures WHERE is_lower_bound").fetchall()
        [(listed,)] = database.execute("SELECT lower_bounds FROM comparison")
    assert {name for (name,) in names} == {*listed.split()} == {*row["lower-bounds"].split()}


@pytest.mark.long
def test_replicas_that_still_differ_give_a_bound_for_convergence(tmp_path):
    [run] = simulate_text(
        tmp_path,
        """
run = { duration = "2s", warmup = "0s", settle = "1s", side = "leaderless" }
cluster = { nodes = 3 }
leaderless = { dynamo = { hints = "off", anti_entropy = "0s", read_repair = "off" } }
workload = { arrival = { kind = "open", rate = "40/s" }, mix = { put = 1 } }
fault = [{ kind = "kill", at = "1s", target = "n1" }]
expect = [{ side = "leaderless", measure = "converged", below = "10s" }]
""",
    )
    assert is_lower_bound(run.sides["leaderless"], "converged")
    [result] = run.expectations
    assert result.verdict is Verdict.UNKNOWN
    assert "run.settle" in result.observed


def test_a_median_is_a_bound_only_if_longer_runs_could_raise_it(short, long):
    assert type(bounded_median([1, 2, LowerBound(3)])) is float
    assert type(bounded_median([LowerBound(1), 2, 3])) is LowerBound
    sides = [run.sides["leader"] for run in (short, long, long)]
    assert not is_lower_bound(combine_seeds(sides), "write-outage")
    assert is_lower_bound(combine_seeds(sides[:2]), "write-outage")
    values = [1e9, 2e9, 3e9, 4e9, LowerBound(5e9)]
    assert estimate_metric("write-outage", values).spread.endswith("at least 5.00 s")


@pytest.mark.parametrize(
    ("left", "comparison", "right", "outcome"),
    [
        (LowerBound(2), "<", 3, None),
        (LowerBound(3), "<", 3, False),
        (LowerBound(3), "<=", 3, None),
        (LowerBound(4), ">", 3, True),
        (LowerBound(2), ">", 3, None),
        (LowerBound(3), "=", 3, None),
        (LowerBound(4), "=", 3, False),
        (2, "<", LowerBound(3), True),
        (4, ">", LowerBound(3), None),
        (LowerBound(4), ">", LowerBound(3), None),
        (3, "=", 3, True),
    ],
)
def test_a_comparison_with_a_bound_may_be_undecided(left, comparison, right, outcome):
    quantities = Quantity(left, Unit.DURATION), Quantity(right, Unit.DURATION)
    assert quantities[0].satisfies(comparison, quantities[1]) is outcome
