"""What a cell of the database results may claim."""

from dataclasses import replace

import pytest

from replication.addons.record.cells import Result, Results
from replication.addons.record.databases import load_databases
from replication.addons.record.experiments import COLUMNS, LOSS_COLUMNS, LOST_IN_FAILURE
from replication.addons.record.page import summary_page
from replication.addons.record.recount import EXPOSED, MISSING
from replication.addons.record.runs import read_runs
from replication.report.documents.markdown import to_markdown
from replication.wording.amounts import DASH
from tests.support.harness.database_results import ETCD, LOSSY, REDIS, SAFE, failures
from tests.support.paths import ROOT


def text(row, runs):
    results = Results([ETCD, REDIS], runs)
    return results.text(results.cell(row, LOST_IN_FAILURE))


def test_cell_adds_up_at_least_three_valid_runs():
    assert text(LOSSY, failures(LOSSY, 4, 5)) == DASH
    assert text(LOSSY, failures(LOSSY, 4, 5, 6, doubt="n1 exited")) == DASH
    assert text(LOSSY, failures(LOSSY, 4, 0, 6)) == "**10 of 300** (2 of 3 runs)"


@pytest.mark.parametrize(
    ("control", "expected"),
    [((), "inconclusive"), ((4, 0, 6), "inconclusive"), ((4, 5, 6), "none seen in 300")],
)
def test_none_needs_a_control_that_finds_the_anomaly_in_every_run(control, expected):
    assert text(SAFE, failures(SAFE, 0, 0, 0) + failures(LOSSY, *control)) == expected


def test_control_of_the_same_database_is_preferred():
    runs = failures(SAFE, 0, 0, 0) + failures(LOSSY, 1, 1, 1) + failures(ETCD.rows[0], 2, 2, 2)
    results = Results([ETCD, REDIS], runs)
    assert results.control(results.cell(SAFE, LOST_IN_FAILURE)).row is LOSSY


def test_only_the_newest_release_is_shown():
    runs = failures(LOSSY, 1, 1, 1, version="9.0.0") + failures(SAFE, 0, 0, 0, version="10.0.0")
    assert text(LOSSY, runs) == DASH
    assert "also has 3 runs of older releases" in to_markdown(summary_page(Results([REDIS], runs)))


def test_no_cell_contains_an_overloaded_run():
    busy = failures(LOSSY, 1, 1, 1, busy=True)
    assert Results([REDIS], busy).downtime(LOSSY) == DASH
    assert Results([REDIS], failures(LOSSY, 1, 1, 1)).downtime(LOSSY) == "250 ms"
    assert text(LOSSY, busy) == DASH
    assert text(LOSSY, [*failures(LOSSY, 1, 1, 1), replace(busy[0], seed=4)]) == "**3 of 300**"


def test_a_cell_counts_only_the_operations_that_the_fault_could_affect():
    exposed = {MISSING: 1, EXPOSED + "acknowledged-writes": 40}
    assert text(LOSSY, failures(LOSSY, 1, 1, 1, recount=exposed)) == "**3 of 120**"


@pytest.mark.parametrize(
    ("outages_ns", "expected"), [((0, 0, 0), "no outage"), ((0, 0, 2.5e8), "0 to 250 ms")]
)
def test_an_outage_of_zero_is_no_outage(outages_ns, expected):
    runs = [
        replace(run, figures={"write-outage": outage_ns})
        for run, outage_ns in zip(failures(LOSSY, 0, 0, 0), outages_ns, strict=True)
    ]
    assert Results([REDIS], runs).downtime(LOSSY) == expected


@pytest.mark.long
def test_losses_invented_in_a_copy_of_the_published_results_are_not_confirmed():
    databases, real = load_databases(), read_runs(ROOT / "docs/add-ons")
    invented = [
        replace(run, figures={**run.figures, "lost-writes": 7})
        if run.row in ("etcd", "dynamo") and "lost-writes" in run.figures
        else run
        for run in real
    ]
    results = Results(databases, invented)
    rows = {row.name: row for database in databases for row in database.rows}
    for column in LOSS_COLUMNS:
        assert results.result(results.cell(rows["etcd"], column)) is Result.DISPUTED
        assert results.result(results.cell(rows["dynamo"], column)) is Result.DISPUTED
        assert results.result(results.cell(rows["redis"], column)) is Result.FOUND
    losses = [
        line for line in to_markdown(summary_page(results)).splitlines()[:10] if "lost " in line
    ]
    assert not any("etcd" in line for line in losses if "updates" not in line)


def test_every_published_cell_is_conclusive_and_every_anomaly_is_explained():
    results = Results(load_databases(), read_runs(ROOT / "docs/add-ons"))
    assert len(results.databases) == len(load_databases())
    for row in (row for database in results.databases for row in database.rows):
        for column in COLUMNS:
            result = results.result(results.cell(row, column))
            assert result in (Result.NOT_TESTED, Result.FOUND, Result.NONE_SEEN), (row, column.name)
            if not column.name.endswith("sums"):
                assert (column.name in row.notes) is (result is Result.FOUND), (
                    row.name,
                    column.name,
                )
