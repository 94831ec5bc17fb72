"""The page of `quick` fits a screen, and each of its figures equals a recount of its history."""

import csv
import json
from math import ceil
from pathlib import Path
from statistics import median_low

import pytest

from replication.experiments.built_in.overview import rows
from replication.experiments.built_in.overview.cases import Topic
from replication.experiments.built_in.overview.experiments import EXPECTED_LOSSES
from replication.experiments.built_in.overview.page import QuickPage
from replication.experiments.built_in.shared.storage import read_report
from replication.history import Outcome
from replication.report.storage.run_directory import RUNS, read_findings
from tests.support.harness.overview_page import texts
from tests.support.harness.small_suite import invoke
from tests.support.oracle.compare import SOURCES, find_observed
from tests.support.oracle.run import observing_simulations
from tests.support.published_quick import ANSWER, HEADINGS, ROWS
from tests.support.recount import recount_requests


class Quick:
    """One execution of the command, with the histories of its runs."""

    def __init__(self, folder):
        with observing_simulations() as self.observed, pytest.MonkeyPatch.context() as patch:
            patch.setenv("COLUMNS", "80")
            self.result = invoke("simulate", "quick", "--workers", 1, "--out", folder)
        self.folder = Path(folder, "latest").resolve()
        self.page = QuickPage(read_report(self.folder))

    def runs(self, row):
        """Yield each figure of a row, with its whole run as the oracle saw it, and as stored."""
        cells = self.page.cells(row)
        for case in self.page.report.cases:
            if case.id.partition(".")[0] == row.topic:
                run = [each for each in case.runs if each.steady_ns][-1]
                [side] = read_findings(self.folder / RUNS / run.folder).sides.values()
                yield cells[case.column], find_observed(self.observed, side), run


def steady_writes(observed, run):
    history = observed.history
    start_ns = history.load_end_ns - run.groups[0].steady.duration_ns
    return [r for r in recount_requests(history) if r.is_write and r.phase_ns >= start_ns]


def truth(observed, metric):
    return {name: value for source in SOURCES for name, value in source(observed).items()}[metric]


def check_screen(quick):
    lines = quick.result.stdout.splitlines()
    assert quick.result.exit_code == 0
    assert len(lines) <= 30
    assert max(len(line) for line in lines if not line.startswith("Report: ")) <= 80
    assert [column.title for column in quick.page.report.columns] == [*HEADINGS[1:]]
    for row in ROWS:
        [line] = (each for each in lines if each.strip().startswith(f"{row.label}  "))
        assert line.split() == " ".join([row.label, *texts(quick.page, row)]).split()
    assert " ".join(ANSWER) in " ".join(quick.result.stdout.split())


def check_latencies_and_failures(quick):
    for row in rows.WRITE, rows.FAR, rows.SLOW, rows.HANG, rows.PLAIN:
        for cell, observed, run in quick.runs(row):
            writes = steady_writes(observed, run)
            latencies_ms = sorted(each.latency_ns / 1e6 for each in writes)
            failed = sum(each.operation.outcome is not Outcome.OK for each in writes)
            expected = {
                "write-p50": median_low(latencies_ms),
                "write-p90": latencies_ms[ceil(0.9 * len(writes)) - 1],
                "failed-writes-share": failed / len(writes),
            }
            assert len(writes) >= 100
            assert cell.value == pytest.approx(expected[row.name]), row.label


def check_anomalies(quick):
    for row, metric in (
        (rows.STALE, "stale-reads"),
        (rows.CLOCK, "lost-writes"),
        *(
            (each, "lost-elements")
            for each in (rows.OVERWRITE, rows.COMPARE_AND_SET, rows.SIBLINGS)
        ),
    ):
        for cell, observed, _ in quick.runs(row):
            requests = recount_requests(observed.history, with_warm_up=row is not rows.STALE)
            own = [each for each in requests if each.is_write != (row is rows.STALE)]
            total = sum(each.operation.outcome is Outcome.OK for each in own)
            known = truth(observed, metric)
            assert total >= 100, row.label
            assert known.low <= round(cell.value * total) <= known.high, row.label
            if row is rows.CLOCK and cell.value:
                assert known.low >= EXPECTED_LOSSES / 2


def check_formats(quick):
    html = (quick.folder / "report.html").read_text(encoding="utf-8")
    assert html.index("Median write in one region") < html.index("Everything that the clients saw")
    assert invoke("report", quick.folder).stdout.split() == quick.result.stdout.split()
    printed = invoke("report", quick.folder, "--format", "csv").stdout
    [slow] = (
        each
        for each in csv.DictReader(printed.splitlines())
        if (each["experiment"], each["variant"]) == (Topic.SLOW, "leader")
    )
    assert float(slow["page: write-p90"]) == quick.page.cells(rows.SLOW)[0].value
    runs = json.loads(invoke("report", quick.folder, "--format", "json").stdout)
    assert len(runs) == len(quick.page.runs())


# The command takes 20 CPU seconds, which each worker would spend again on a shared fixture.
@pytest.mark.long
def test_the_page_fits_a_screen_and_equals_a_recount_in_every_format(tmp_path):
    quick = Quick(tmp_path)
    check_screen(quick)
    check_latencies_and_failures(quick)
    check_anomalies(quick)
    check_formats(quick)
