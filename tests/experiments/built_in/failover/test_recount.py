"""Every figure of the page equals a count in the stored histories that uses none of our analysis.

The workload has only gets and blind puts, so each operation is one request.
"""

import csv
import json
import re
import sqlite3
from contextlib import closing
from itertools import pairwise
from math import ceil
from xml.etree.ElementTree import fromstring

import pytest

from replication.experiments.built_in.failover.cells import cell_lines
from replication.experiments.built_in.shared import outputs
from replication.experiments.built_in.shared.limits import describe_limit
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import Clients, Effect, Fault
from replication.history.files import read_history
from replication.plan.metrics import unit_ns
from replication.report.documents.model import plain_text
from replication.report.pages.spreadsheet import rows_as_csv
from tests.support.harness.failover_page import limit, limit_lines, simulate

pytestmark = pytest.mark.long
LOAD = '[workload]\narrival = { kind = "open", rate = "120/s" }\nkeys = { count = 40 }\n'
ASYNCHRONOUS = '[cluster]\nleader = "primary_backup"\n[leader.primary_backup]\nmode = "async"\n'
SETUPS = {
    "default": (LOAD, None),
    "plain": (f'{LOAD}route = "plain"' + limit("write-p99", below="50ms"), ["pause", "isolation"]),
    "weak": (f"{ASYNCHRONOUS}[leaderless.dynamo]\nw = 1\nr = 1\n{LOAD}", ["isolation"]),
    "3 per second": (
        LOAD.replace("120/s", "3/s")
        + limit("write-p90", below="50ms")
        + limit("write-outage", below="500ms"),
        ["control", "pause"],
    ),
    "regions": (
        f'[cluster]\nregions = ["Paris", "Dublin", "London"]\n{LOAD}',
        ["region-crash", "region-isolation"],
    ),
}


def clients_of(history, row):
    fault = history.faults[0] if history.faults else None
    everyone = {operation.client for operation in history.operations}
    if fault and fault.sides:
        larger = max(fault.sides, key=lambda side: len({*side} & {*history.nodes}))
        main = {c for c in everyone if c in larger or history.clients.get(c) in larger}
    elif row.fault.scope == "region":
        main = {c for c in everyone if history.clients.get(c) not in fault.nodes}
    else:
        return everyone
    return main if row.clients is Clients.MAIN else everyone - main


def p99_ms(operations):
    ascending = sorted(each.complete_ns - each.intended_ns for each in operations)
    return ascending[ceil(0.99 * len(ascending)) - 1] / 1e6


def stale_reads(history, reads):
    """Return the reads whose value was replaced by a write that was acknowledged before them."""
    writes = {each.value: each for each in history.operations if each.kind == "put"}
    acknowledged = [each for each in writes.values() if each.outcome == "ok"]
    stale = []
    for read in reads:
        earlier = [w for w in acknowledged if w.key == read.key and w.complete_ns < read.invoke_ns]
        seen = [writes[version.value] for version in read.seen if version.value in writes]
        if any(
            all(s.outcome == "ok" and s.complete_ns < w.invoke_ns for s in seen) for w in earlier
        ):
            stale.append(read)
    return stale


def check_run(history, row, run, figures):
    """Compare one run's figures with its history."""
    clients, end_ns = clients_of(history, row), history.load_end_ns
    own = [each for each in history.operations if each.client in clients]
    load = [each for each in own if each.phase == "load"]
    steady = [each for each in load if each.intended_ns >= end_ns - run.steady_ns]
    for kind, name in ("put", "writes"), ("get", "reads"):
        outcomes = [each.outcome for each in steady if each.kind == kind]
        failed = figures.steady.failed[name]
        assert (failed.count, failed.total) == (len(outcomes) - outcomes.count("ok"), len(outcomes))
    successes = [each for each in steady if each.outcome == "ok"]
    assert figures.steady.p99_ms == (p99_ms(successes) if successes else None)
    failed = [each for each in load if each.outcome != "ok"]
    assert figures.failed_at_first.count == sum(each not in steady for each in failed)
    writes = [each for each in own if each.kind == "put" and each.outcome == "ok"]
    reads = [each for each in load if each.kind == "get" and each.outcome == "ok"]
    assert figures.anomalies.keys() >= {"lost-writes", "stale-reads"} or not figures.anomalies
    if figures.anomalies and row.fault.scope == "node":
        assert figures.anomalies["lost-writes"].total == len(writes)
        assert figures.anomalies["stale-reads"].total == len(reads)
        if not run.loss_cause:  # a read that misses a lost write is stale by another rule
            assert figures.anomalies["stale-reads"].count == len(stale_reads(history, reads))
    if not history.faults:
        return
    start_ns = history.faults[0].injected_ns
    if lost := figures.anomalies.get("lost-writes"):
        # An isolated asynchronous primary loses what it acknowledges after the partition begins.
        late = [w for w in writes if w.node in history.faults[0].nodes and w.complete_ns > start_ns]
        assert abs(lost.count - len(late) * bool(run.loss_cause)) <= 1
    outage = figures.outages["writes"]
    if outage.duration_ns and not outage.is_open and len(writes) > 20 * end_ns / 1e9 / 3:
        times_ns = sorted([start_ns, *(w.complete_ns for w in writes if w.complete_ns > start_ns)])
        gap_ns = max(later - earlier for earlier, later in pairwise(times_ns))
        assert outage.duration_ns == pytest.approx(gap_ns, abs=30e6)
    due = [each for each in load if each.kind == "put" and each.intended_ns >= start_ns]
    assert abs(sum(map(sum, figures.strip)) - len(due)) <= 10  # those in flight count too
    assert sum(each.failed for each in figures.strip) == sum(each.kind == "put" for each in failed)
    for judgement in figures.judgements:
        timely = [each for each in successes if each.kind == "put"]
        if (
            judgement.limit.name == "write-p99"
            and len(timely) == figures.steady.failed["writes"].total
        ):
            assert judgement.value == p99_ms(timely)


def check_text(cell):
    """Compare the numbers in the lines of a cell with the figures of its worst target."""
    others = tuple(f"({each.case.target})" for each in cell.outcomes[1:])
    text = "\n".join(
        each for each in map(plain_text, cell_lines(cell)) if not each.endswith(others)
    )
    figures, interruption = cell.outcomes[0].runs[0], cell.outcomes[0].runs[-1]
    steady = figures.steady
    if match := re.search(r"^(.+) outage", text, re.MULTILINE):
        assert match[1] == format_duration(interruption.outages["writes"].duration_ns)
    if match := re.search(r"(\d+) failed", text):
        assert int(match[1]) == figures.failed_at_first.count
    if match := re.search(r"^(?:then )?p99 (.+)", text, re.MULTILINE):
        assert match[1] == format_duration(steady.p99_ms * 1e6)
    for percent, kind in re.findall(r"([\d.]+) % of (\w+) fail", text):
        failed = steady.failed[kind]
        assert float(percent) == pytest.approx(100 * failed.count / failed.total, abs=0.5)
    has_failures = any(each.count for each in steady.failed.values())
    assert bool(re.search(r" fails?\b", text)) == has_failures or len(cell.outcomes) > 1
    for count, total, noun in re.findall(r"(\d+) of ([\d,]+) (writes lost|reads stale)", text):
        anomaly = figures.anomalies["lost-writes" if noun == "writes lost" else "stale-reads"]
        assert (int(count), int(total.replace(",", ""))) == (anomaly.count, anomaly.total)


@pytest.mark.parametrize("setup", SETUPS)
def test_every_figure_equals_a_count_in_the_histories(tmp_path, setup):
    page = simulate(tmp_path, *SETUPS[setup], keep_runs=True)
    for row, cells in page.table.items():
        for cell in cells:
            check_text(cell)
            family = page.report.columns[cell.column].family
            for outcome in cell.outcomes:
                run, figures = outcome.case.runs[0], outcome.runs[0]
                history = read_history(tmp_path / "runs" / run.folder / family)
                check_run(history, row, run, figures)
                if row.fault == Fault(Effect.CRASH) and family == "leader":
                    check_failover(tmp_path / "runs" / run.folder, history, run.failover)
    check_limits(tmp_path, page)


def recount(history, row, run, name):
    """Return the figure of a limit in one run, in milliseconds."""
    clients = clients_of(history, row)
    writes = [e for e in history.operations if e.kind == "put" and e.client in clients]
    if name == "write-outage":
        start_ns = history.faults[0].injected_ns
        ends_ns = [w.complete_ns for w in writes if w.outcome == "ok" and w.complete_ns > start_ns]
        return max(b - a for a, b in pairwise(sorted([start_ns, *ends_ns]))) / 1e6
    steady = [
        e
        for e in writes
        if e.phase == "load" and e.intended_ns >= history.load_end_ns - run.steady_ns
    ]
    ascending = sorted(each.complete_ns - each.intended_ns for each in steady)
    return ascending[ceil(int(name[-2:]) / 100 * len(ascending)) - 1] / 1e6


def check_limits(folder, page):
    """Compare the table of the limits, the CSV, results.db and JUnit with the histories."""
    outputs.write_data(folder, page)
    rows = [*csv.DictReader(rows_as_csv(outputs.metric_rows(folder, page)).splitlines())]
    suites = fromstring((folder / "junit.xml").read_text(encoding="utf-8"))
    with closing(sqlite3.connect(folder / "runs/results.db")) as database:
        query = (
            "SELECT column_title, limit_text, max(figure_value), column_verdict FROM page_figures"
        )
        query += " JOIN comparison USING (run) WHERE limit_text NOT NULL GROUP BY 1, 2"
        stored = {(title, text): rest for title, text, *rest in database.execute(query)}
    for position, (answer, suite) in enumerate(zip(page.answers, suites, strict=True)):
        own_rows = [row for row in rows if row["column"] == answer.column.title]
        runs = [(c, run) for c in page.report.cases if c.column == position for run in c.runs]
        for row, (case, run) in zip(own_rows, runs, strict=True):
            history = read_history(folder / "runs" / run.folder / answer.column.family)
            load = [each for each in history.operations if each.phase == "load"]
            seconds = (history.load_end_ns - history.measure_start_ns) / 1e9
            assert float(row["rate"]) == pytest.approx(len(load) / seconds, rel=0.35)
            assert (row["run-kind"], row["case"]) == (
                "whole run" if run.steady_ns else "interruption",
                case.label,
            )
        for (own, result), text in zip(
            answer.results.items(), limit_lines(page, position), strict=True
        ):
            counted = []
            for cell in answer.cells:
                for outcome in (each for each in cell.outcomes if each.is_judged):
                    is_outage = own.name == "write-outage"
                    run = outcome.case.runs[-1 if is_outage else 0]
                    history = read_history(folder / "runs" / run.folder / answer.column.family)
                    if outcome.longest_outage_ns or not is_outage:
                        counted.append((recount(history, cell.row, run, own.name), cell.row))
            worst_ms, name = max((ms for ms, _ in counted), default=0), describe_limit(own)
            is_missed = worst_ms >= own.bound * unit_ns(own.name) / 1e6
            verdict = "violated" if is_missed else "valid"
            assert text.startswith("MISSED" if is_missed else "met")
            assert not worst_ms or text.endswith(
                tuple(row.circumstance for ms, row in counted if ms == worst_ms)
            )
            figure = pytest.approx(worst_ms, abs=60 * (own.name == "write-outage"))
            assert stored[answer.column.title, name] == [figure, verdict]
            assert max(float(row[f"page: {own.name}"] or 0) for row in own_rows) == figure
            assert {row[f"column: {name}"] for row in own_rows} - {""} == {verdict}
            assert result.deciding[0].judgement.figure in text
            test = suite.find(f"testcase[@name='{name}']")
            assert (test.find("failure") is not None) == is_missed


def check_failover(folder, history, failover):
    start_ns = history.faults[0].injected_ns
    text = (folder / "leader/events.jsonl").read_text(encoding="utf-8")
    events = [
        each for each in map(json.loads, text.splitlines()) if each.get("time_ns", 0) > start_ns
    ]
    elected = next(each for each in events if each["fields"].get("role") == "leader")
    assert failover.steps_ns["elected"] == elected["time_ns"] - start_ns
    writes = (each for each in history.operations if each.kind == "put" and each.outcome == "ok")
    first_ns = min(each.complete_ns for each in writes if each.complete_ns > elected["time_ns"])
    assert failover.steps_ns["first acknowledged write"] == first_ns - start_ns
    assert [*failover.steps_ns.values()] == sorted(failover.steps_ns.values())
    assert failover.has_rejoined
