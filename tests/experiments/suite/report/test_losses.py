"""Suites compare harms that their workloads can cause, and don't state a bound as exact."""

from dataclasses import replace

import pytest

from replication.experiments.suite.definition.schema import StatementTable
from replication.experiments.suite.report.statements import fill_text, true_statement
from replication.plan.metrics import METRICS
from replication.report.charts.grid import Column, Row, value_cells
from replication.report.documents.model import plain_text
from tests.support.harness.made_results import made_results
from tests.support.harness.suites import part_of_suite, run_suite
from tests.support.paths import ROOT


def bounded_results(*counts):
    """Return runs with these lost writes. Only the count of the last is a lower bound."""
    results = made_results(counts)
    results.series["e.a"].runs[-1].side.conflicts.lower_bounds = ["lost_count"]
    return results


@pytest.mark.parametrize(
    ("counts", "texts"),
    [((0, 0), ["none seen", "none seen"]), ((1, 0), ["≥1 of 1", "≥1"])],
)
def test_one_bound_makes_the_worst_run_and_the_total_a_bound(counts, texts):
    series = bounded_results(*counts).series["e.a"]
    series.measured = [replace(run, href=str(run.side.seed)) for run in series.measured]
    columns = [Column("", "lost-writes")]
    rows = [Row("", [series], metric="lost-writes"), Row("", [None], draw="total")]
    assert [next(value_cells(columns, row, rows)).value.text for row in rows] == texts


def test_a_sentence_says_that_it_rests_on_reads():
    line = fill_text("It lost {e.a.lost-writes} writes.", bounded_results(0), with_source=False)
    assert plain_text(line) == "It lost 0 writes, as far as reads show."
    statement = StatementTable(text="It lost nothing.", when=["e.a.lost-writes = 0"])
    assert plain_text(true_statement(statement, bounded_results(0))).endswith("reads show.")
    assert plain_text(true_statement(statement, made_results([0]))) == "It lost nothing."


@pytest.mark.parametrize("name", ["quick", "comparison", "failover", "conflicts"])
def test_no_built_in_suite_compares_a_mechanism(name):
    text = (ROOT / "scenarios" / f"{name}.toml").read_text(encoding="utf-8")
    assert [m.name for m in METRICS if m.counts_mechanism and m.name in text] == []


@pytest.mark.long
@pytest.mark.parametrize("name", ["comparison", "failover"])
def test_the_partition_causes_the_lost_updates_and_both_sides_get_equal_load(name, tmp_path):
    cases = ["partition.leader", "partition.one"]
    leader, one = map(run_suite(part_of_suite(name, cases), tmp_path, seeds=[1]).series.get, cases)
    assert one.figure("lost-updates").shown.value > 5
    for series in (leader, one):
        assert series.figure("lost-writes").text == "0"
        assert series.control_figure("lost-updates").text == "0"
    assert leader.figure("requested-writes").text == one.figure("requested-writes").text
