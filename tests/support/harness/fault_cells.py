"""Recounts the lines of a grid's cells on faults and on updates from the histories."""

import re
from math import ceil

import pytest

from replication.history import Outcome
from tests.support.oracle.compare import SOURCES
from tests.support.recount import healed_ns, recount_requests, sides_of

UNITS_NS = {"µs": 1e3, "ms": 1e6, "s": 1e9}
# Each percentile with the number of requests that it needs.
PERCENTILES = {"p99": (0.99, 300), "p90": (0.9, 30), "median": (0.5, 1)}
ANOMALIES = {
    "writes lost": "lost-writes",
    "updates lost": "lost-updates",
    "reads stale": "stale-reads",
}


def lines_of(cell):
    return [span.text for span in (cell.value, *cell.lines)]


def has_succeeded(request):
    return request.operation.outcome is Outcome.OK


def truth_of(run, metric):
    return {name: truth for source in SOURCES for name, truth in source(run).items()}[metric]


def is_on_side(history, request, is_isolated):
    [fault] = history.faults
    if not fault.sides:
        return True
    [side] = sides_of(history, fault, request.operation.client)
    return (fault.nodes[0] in fault.sides[side]) == is_isolated


def halves(history, is_isolated):
    """Return the requests of some clients in the first and in the second half of the fault."""
    [fault] = history.faults
    start_ns, end_ns = fault.injected_ns, min(healed_ns(history, fault), history.load_end_ns)
    own = [each for each in recount_requests(history) if is_on_side(history, each, is_isolated)]
    middle_ns = (start_ns + end_ns) // 2
    return [
        [each for each in own if low_ns <= each.phase_ns < high_ns]
        for low_ns, high_ns in ((start_ns, middle_ns), (middle_ns, end_ns))
    ]


def failures(requests):
    return sum(not request.is_served for request in requests)


def given_up(history, is_isolated):
    writes = [each for half in halves(history, is_isolated) for each in half if each.is_write]
    return sum(each.operation.is_refused_conflict for each in writes), len(writes)


def check_fault_cell(cell, runs, *, is_isolated):
    """Check each line, and that no harm lacks one. Return the text of the longest outage."""
    outage, topics = "none", set()
    by_run = [halves(run.history, is_isolated) for run in runs]
    for line in (text.removeprefix("then ") for text in lines_of(cell)):
        if found := re.fullmatch(r"(?:.*-)?(.+) outage(?:, (\d+) failed)?", line):
            outage = found[1]
            assert not found[2] or int(found[2]) in [failures(first) for first, _ in by_run]
        elif found := re.fullmatch(r"(\d+) failed at first", line):
            assert int(found[1]) in [failures(first) for first, _ in by_run]
        elif found := re.fullmatch(r"(\d+) of (\d+) (writes|reads) fails?", line):
            is_write = found[3] == "writes"
            kinds = [[each for each in own if each.is_write == is_write] for _, own in by_run]
            assert (int(found[1]), int(found[2])) in [(failures(own), len(own)) for own in kinds]
            topics.add("failures")
        elif line == "all requests fail":
            assert any(failures(second) == len(second) for _, second in by_run)
            topics.add("failures")
        elif found := re.fullmatch(r"(p99|p90|median) (\S+) (\S+)", line):
            quantile, needed = PERCENTILES[found[1]]
            ranked = [sorted(e.latency_ns for e in own if has_succeeded(e)) for _, own in by_run]
            expected = [own[ceil(quantile * len(own)) - 1] for own in ranked if len(own) >= needed]
            assert float(found[2]) * UNITS_NS[found[3]] in [
                pytest.approx(each, rel=0.05) for each in expected
            ]
        elif found := re.fullmatch(r"(\d+) of (\d+) updates given up", line):
            assert (int(found[1]), int(found[2])) in [
                given_up(r.history, is_isolated) for r in runs
            ]
        elif found := re.fullmatch(r"(\d+) of (\d+) (\w+ \w+)", line):
            topics.add(metric := ANOMALIES[found[3]])
            check_anomaly(int(found[1]), int(found[2]), metric, runs, is_isolated)
        else:
            assert line == "(sent to the node)"
    if outage == "none":
        assert ("failures" in topics) == any(failures(second) for _, second in by_run)
    if not runs[0].history.faults[0].sides:
        for metric in {"lost-writes", "stale-reads"} - topics:
            assert not any(truth_of(run, metric).low for run in runs)
    return outage


def check_anomaly(count, total, metric, runs, is_isolated):
    assert 0 < count <= max(truth_of(run, metric).high for run in runs)
    totals = []
    for history in (run.history for run in runs):
        requests = recount_requests(history, with_warm_up=metric != "stale-reads")
        own = [each for each in requests if is_on_side(history, each, is_isolated)]
        if metric == "stale-reads":
            parts = [part for each in own for part in each.parts if not part.kind.is_write]
            totals.append(sum(part.outcome is Outcome.OK for part in parts))
        else:
            totals.append(sum(each.is_write and has_succeeded(each) for each in own))
    assert total in totals


def check_update_cell(cell, runs):
    """Check that the lines describe the run that lost the most updates."""
    parts = [re.fullmatch(r"(\d+) of (\d+) (.+)", line).groups() for line in lines_of(cell)]
    counts = {outcome: int(count) for count, _, outcome in parts}
    [total] = {int(total) for _, total, _ in parts}
    assert counts["lost"] == max(truth_of(run, "lost-elements").low for run in runs)
    recounted = []
    for run in runs:
        requests = recount_requests(run.history, with_warm_up=True)
        writes = [each for each in requests if each.is_write]
        recounted.append((len(writes), sum(each.is_retried for each in writes)))
    assert (total, counts.get("retried", 0)) in recounted
