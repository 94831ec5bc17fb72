"""The cells of the standard reports' tables, recounted from the histories of their runs."""

import re
from statistics import mean, median_low

import pytest

from replication.history import Outcome
from replication.history.files import read_history
from replication.suite.report.impact_rows import whole_rows
from replication.suite.results import RUNS
from tests.support.harness.own_setup import (
    COSTS,
    ISOLATED,
    OTHERS,
    main_tables,
    printed_table,
    run_main_table,
)
from tests.support.recount import healed_ns, recount, sides_of

pytestmark = pytest.mark.long
ONE_FIGURE = re.compile(r"[≥≤]?[\d,.]+( (of [\d,]+|µs|ms|s))?|none|n/a|unknown|not run|")
UNITS_NS = {"µs": 1e3, "ms": 1e6, "s": 1e9}
SETUPS = {
    "default": 'workload.arrival.rate = "45/s"',
    "regions": """
        cluster = { nodes = 3, regions = ["Paris", "London"] }
        leaderless.dynamo = { n = 2, w = 2, r = 1 }
        workload = { arrival.rate = "45/s", keys.count = 5, read_before_write = true }""",
    "patient": 'run.operation_timeout = "3s"\nworkload.arrival.rate = "25/s"',
    "closed": """
        [workload]
        clients = 6
        arrival = { kind = "closed", think = "100ms" }
        keys.count = 2
        kind = "counter"
        """,
}


def history_of(row, results, folder):
    [run] = row.series.runs
    [name] = (name for name, each in results.runs().items() if each.href == run.href)
    return read_history(folder / RUNS / name / run.side.family)


def groups_in_fault(history):
    """Return the requests during the fault, by the heading of their row."""
    [fault] = history.faults
    times = range(fault.injected_ns, healed_ns(history, fault))
    groups = {}
    for request in recount(history):
        if request.phase_ns in times:
            heading = ""
            if fault.sides:
                [side] = sides_of(history, fault, request.operation.client)
                heading = ISOLATED if fault.nodes[0] in fault.sides[side] else OTHERS
            groups.setdefault(heading, []).append(request)
    return groups


def successes(requests):
    return [r for r in requests if r.is_served and r.operation.outcome is Outcome.OK]


def fraction(chosen, requests):
    return f"{len(chosen):,} of {len(requests):,}"


def check_latency(cell, latencies_ns, statistic):
    if not latencies_ns:
        assert cell == "n/a"
        return
    number, unit = cell.split()
    expected_ns = {"mean": mean, "median": median_low}[statistic](latencies_ns)
    assert float(number) * UNITS_NS[unit] == pytest.approx(expected_ns, rel=0.006)


def check_form(tables, results):
    for rows in tables.values():
        for cells in rows.values():
            assert all(map(ONE_FIGURE.fullmatch, cells.values())), cells
    printed_table(results.suite.figure, results)


def other_outcomes(requests, slow_ns):
    """Return the requests that neither failed nor succeeded promptly, by their column."""
    answered = [r for r in requests if not r.has_failed]
    return {
        f"slower than {slow_ns // 10**6} ms": [
            r for r in successes(requests) if r.latency_ns > slow_ns
        ],
        "answered only after the fault": [r for r in answered if not r.is_served],
        "refused in a conflict": [
            r for r in answered if r.is_served and r.operation.is_refused_conflict
        ],
    }


@pytest.mark.core_cases("regions")
@pytest.mark.parametrize("setup", SETUPS)
def test_the_failover_report_counts_the_requests_during_each_fault(setup, tmp_path):
    only = ["crash.leader", "crash.leaderless", "slow.leader", "isolation"]
    results, _ = run_main_table(tmp_path, "failover", SETUPS[setup], only, histories=True)
    tables, statistic = main_tables(results), "mean" if setup == "regions" else "median"
    check_form(tables, results)
    checked = 0
    for row in whole_rows(results.suite.figure, results):
        if not row.series.runs:
            continue
        history = history_of(row, results, tmp_path)
        for heading, group in groups_in_fault(history).items():
            for kind in ("writes", "reads"):
                requests = [r for r in group if r.is_write == (kind == "writes")]
                cells = tables[f"{kind.capitalize()} during each fault"][heading, row.fault]
                failed = [r for r in requests if r.has_failed]
                assert cells[row.design, "failed"] == fraction(failed, requests)
                latencies_ns = [r.latency_ns for r in successes(requests)]
                check_latency(cells[row.design, f"{statistic} latency"], latencies_ns, statistic)
                others = tables.get(f"Other outcomes of the {kind}", {})
                cells = others.get((heading, row.fault), {})
                for column, chosen in other_outcomes(requests, history.slow_request_ns).items():
                    shown = cells.get((row.design, column), fraction([], requests))
                    assert shown == fraction(chosen, requests), (row.fault, heading, column)
                checked += 1
    assert checked >= 18


@pytest.mark.core_cases("regions")
@pytest.mark.parametrize("setup", ["default", "regions"])
def test_the_conflict_report_counts_refusals_failures_and_completed_updates(setup, tmp_path):
    results, _ = run_main_table(tmp_path, "conflicts", SETUPS[setup], controls=True, histories=True)
    tables = main_tables(results)
    check_form(tables, results)
    for row in whole_rows(results.suite.figure, results):
        history, key = history_of(row, results, tmp_path), (f"{row.fault}, {row.group}", row.design)
        writes = [request for request in recount(history) if request.is_write]
        costs = {column: text for (_, column), text in tables[COSTS][key].items()}
        if not row.is_control:
            own = [request for request in groups_in_fault(history)[ISOLATED] if request.is_write]
            unserved = [request for request in own if not request.is_served]
            assert costs["isolated clients' writes not served"] == fraction(unserved, own)
        if setup == "default":
            assert costs["writes failed"] == fraction([r for r in writes if r.has_failed], writes)
            latencies_ns = [request.latency_ns for request in successes(writes)]
            check_latency(costs["median write"], latencies_ns, "median")
            continue
        refused = [r for r in writes if r.is_served and r.operation.is_refused_conflict]
        cell = tables[results.suite.figure.title][key]["", "writes refused in a conflict"]
        assert cell == fraction(refused, writes)
        failed, requested = map(int, costs["updates failed"].split(" of "))
        assert requested - failed == sum(r.operation.outcome is Outcome.OK for r in writes)
        assert "≥" not in costs["mean update"] + costs["p99 update"]
