"""Runs the main table of a standard report under observation, for tests that recount its cells."""

from replication.history import Outcome
from replication.suite.report.impact.fault_cases import fault_cases
from tests.support.harness.own_setup import run_main_table
from tests.support.oracle.compare import find_observed
from tests.support.oracle.run import observing_simulations
from tests.support.recount import healed_ns, recount_requests, sides_of

UNITS_NS = {"µs": 1e3, "ms": 1e6, "s": 1e9}


def run_observed(folder, name, text, only=None, *, seeds=range(1, 2)):
    """Return the results, and each case that has any runs together with those observed runs."""
    with observing_simulations() as observed:
        results, _ = run_main_table(folder, name, text, only, seeds=seeds)
    rows = []
    for row in fault_cases(results.suite.figure, results):
        if row.series.runs:
            rows.append((row, [find_observed(observed, run.side) for run in row.series.runs]))
            assert len(row.series.runs) == len(seeds)
    return results, rows


def requests_in_fault(history):
    """Return the requests during the fault, by whether their client is on its isolated side.

    The key is None if the fault is no partition.
    """
    [fault] = history.faults
    times = range(fault.injected_ns, healed_ns(history, fault))
    groups = {}
    for request in recount_requests(history):
        if request.phase_ns in times:
            is_isolated = None
            if fault.sides:
                [side] = sides_of(history, fault, request.operation.client)
                is_isolated = fault.nodes[0] in fault.sides[side]
            groups.setdefault(is_isolated, []).append(request)
    return groups


def has_succeeded(request):
    return request.operation.outcome is Outcome.OK


def is_late(request):
    return has_succeeded(request) and not request.is_served


def is_given_up(request):
    return request.operation.is_refused_conflict


def read_duration_ns(cell):
    number, unit = cell.lstrip("≥≤").split()
    return float(number) * UNITS_NS[unit]
