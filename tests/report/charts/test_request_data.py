"""Charts classify requests as the tables do, and don't depend on the sample of points."""

from math import ceil

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.availability import latency_points
from replication.analysis.metrics.availability.request_charts import latency_quantiles
from replication.history import Phase
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.charts.metric_charts import latency_chart
from replication.report.charts.series_timelines import outcome_layers
from replication.report.documents.series import Series
from replication.running.simulation.execute import simulate
from tests.support.findings_sample import derive


def simulate_raft(fault, **workload):
    tables = {
        "run": {"duration": "1s", "warmup": "100ms"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "150/s", "think": "10ms"}, **workload},
        "fault": [{"at": "400ms", "for": "200ms", **fault}],
    }
    return simulate(read_scenario(tables, "mine", "mine.toml").plan, Family.LEADER).history


def test_a_refused_compare_and_set_is_drawn_as_served():
    fault = {"kind": "delay", "delay": "1ms", "target": "follower"}
    side = analyse(simulate_raft(fault, kind="set", keys={"count": 1}))
    layers = outcome_layers(side, ["writes"])
    assert layers["conflict"].total() == side.availability["writes"].refused_conflicts > 0
    assert not layers["fail"]
    assert all(point.is_served for point in side.latency_points)
    assert not any(interval.failed for interval in side.request_charts.intervals)


def test_a_request_that_only_the_healing_released_is_drawn_as_blocked_and_not_as_failed():
    side = analyse(simulate_raft({"kind": "pause", "target": "all"}, read_before_write=True))
    unserved = [point for point in side.latency_points if not point.is_served]
    assert {point.outcome for point in unserved} == {"ok"}
    assert outcome_layers(side, ["reads", "writes"])["blocked"].total() == len(unserved)
    assert not any(interval.failed for interval in side.request_charts.intervals)
    assert side.request_charts.quantiles["reads"][-1] == (side.reads.max_ms, 1)


def test_a_distribution_comes_from_all_requests_or_is_not_drawn(monkeypatch):
    fault = {"kind": "delay", "delay": "5ms", "target": "leader"}
    history = simulate_raft(fault, arrival={"kind": "open", "rate": "150/s"})
    whole = analyse(history)
    monkeypatch.setattr(latency_points, "POINTS_MAX", 20)
    monkeypatch.setattr(latency_points, "_SLOWEST_MAX", 10)
    thinned = analyse(history)
    assert len(thinned.latency_points) == 20

    reads = [op for op in history.operations if op.phase is Phase.LOAD and not op.kind.is_write]
    true_ms = sorted((op.complete_ns - op.intended_ns) / 1e6 for op in reads)
    for wanted in (0.5, 0.9, 1):
        drawn_ms = next(ms for ms, q in thinned.request_charts.quantiles["reads"] if q >= wanted)
        assert drawn_ms == true_ms[ceil(wanted * len(true_ms)) - 1]

    def draw(side):
        return latency_chart("", [Series.of([side])], "read")

    assert draw(thinned) == draw(whole) == draw(derive(whole, "request_charts"))
    assert draw(derive(thinned, "request_charts")) is None


@pytest.mark.parametrize(("timed_out", "median", "top"), [(0, 4_000, 1), (2_000, 5_000, 0.8)])
def test_timeouts_rank_last_in_a_distribution(timed_out, median, top):
    quantiles = latency_quantiles([*range(8_000, 0, -1)], timed_out)
    assert (median, 0.5) in quantiles
    assert quantiles[-1] == (8_000, top)
