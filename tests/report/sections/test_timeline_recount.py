"""The printed timeline of a drawn scenario equals a recount of its history."""

import re
from math import ceil

import pytest

from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.findings import findings_to_json
from replication.analysis.metrics.availability import latency_points
from replication.analysis.migration import findings_from_json
from replication.running.simulation.execute import simulate
from replication.wording.amounts import format_duration_ns
from tests.support import reports
from tests.support.oracle.scenarios import draw_scenario, read_plan
from tests.support.recount import recount_requests

BARS = "▁▂▃▄▅▆▇█"


def symbol_of(requests, peak_ns):
    if not requests:
        return " "
    if any(request.has_failed for request in requests):
        return "X" if all(request.has_failed for request in requests) else "x"
    return BARS[max(ceil(8 * max(request.latency_ns for request in requests) / peak_ns), 1) - 1]


def matching_length(line, columns, due, peak_ns):
    """Return how much of a line can be divided into intervals that have the right symbol.

    An interval is one column if a column has six requests on average, and else a few.
    If all requests that were ``due`` in it belong to a later one, it repeats the next symbol.
    """
    longest = 2 * ceil(6 * len(columns) / sum(map(len, columns))) - 1
    edges = {0}
    for start in range(len(columns)):
        if start not in edges:
            continue
        requests = []
        for end, column in enumerate(columns[start : start + longest], start + 1):
            requests += column
            symbol = symbol_of(requests, peak_ns)
            if not requests and due.intersection(range(start, end)):
                symbol = (line[end:].lstrip() or BARS)[0]
            if set(line[start:end]) == {symbol}:
                edges.add(end)
    return max(edges)


@pytest.mark.quick_cases("4", "5")
@pytest.mark.core_cases("4", "5", *map(str, range(11, 400, 68)))
@pytest.mark.parametrize("seed", [4, 5, *range(11, 400, 17)])
def test_the_timeline_equals_a_recount_of_all_requests(seed, monkeypatch):
    # The points are then a small sample, as in a long run.
    for name, count in {"POINTS_MAX": 8, "_FAILURES_MAX": 2, "_SLOWEST_MAX": 1}.items():
        monkeypatch.setattr(latency_points, name, count)
    plan = read_plan(draw_scenario(seed))
    history = simulate(plan, plan.families[0]).history
    run = analyse_run(RunHeader("drawn", "Drawn", "", seed, 0, {}, ""), {history.family: history})
    run = findings_from_json(findings_to_json(run))
    requests, name = recount_requests(history), f"{history.title}  "
    is_eventful = any(r.has_failed or r.latency_ns > history.slow_request_ns for r in requests)
    if not is_eventful or all(fault.injected_ns is None for fault in history.faults):
        assert not {*BARS} & {*reports.terminal(run)}
        return
    peak_ns = max([history.slow_request_ns, *(r.latency_ns for r in requests if not r.has_failed)])
    measured_ns = history.load_end_ns - history.measure_start_ns
    for length in (36, 72):
        printed = reports.terminal(run, width=len(name) + length)
        [line] = re.findall(rf"^{re.escape(name)}(.*)\nBars show", printed, re.M)
        [peak] = re.findall(r"request, up to (\S+ \w+)\.", " ".join(printed.split()))
        columns = [[] for _ in range(length)]
        for request in requests:
            at_ns = request.phase_ns - history.measure_start_ns
            columns[at_ns * length // measured_ns].append(request)
        due = {(r.due_ns - history.measure_start_ns) * length // measured_ns for r in requests}
        assert peak == format_duration_ns(peak_ns)
        assert matching_length(line.ljust(length), columns, due, peak_ns) == length, printed
