"""The metrics and the tables of a run have the same figures, which are those of whole requests."""

from functools import cache

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import (
    KINDS,
    Part,
    counts_in_part,
    counts_in_phase,
    counts_in_run,
)
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.documents.denominators import denominator_value
from replication.running.simulation.execute import simulate
from tests.support.recount import recount_requests

ARRIVAL = {"kind": "open", "rate": "40/s"}
THINKING = {"arrival": ARRIVAL | {"think": "20ms"}}
UPDATES = THINKING | {"read_before_write": True, "keys": {"count": 2}}
CONDITIONAL = UPDATES | {"mix": {"get": 0.3, "compare-and-set": 0.7}}
WORKLOADS = {
    "updates": UPDATES,
    "retries": CONDITIONAL | {"conflict_retries": 1},
    "refusals": CONDITIONAL,
    "transactions": {"transactions": 0.5, "keys": {"count": 8}},
    "transfers": THINKING | {"kind": "transfers", "keys": {"count": 4}},
}
# The first delays requests, and the second fails those of the isolated clients.
FAULTS = {
    1: {"kind": "pause", "target": "leader"},
    2: {"kind": "partition", "shape": "isolate", "target": "leader"},
}
each_run = pytest.mark.parametrize(
    ("workload", "seed"), [(workload, seed) for workload in WORKLOADS for seed in FAULTS]
)


@cache
def simulated(workload, seed):
    tables = {
        "run": {"duration": "2s", "warmup": "200ms", "seed": seed, "side": "leader"},
        "cluster": {"nodes": 3, "zones": 3},
        "workload": {"arrival": ARRIVAL} | WORKLOADS[workload],
        "fault": [FAULTS[seed] | {"at": "500ms", "for": "1200ms"}],
    }
    history = simulate(read_scenario(tables, "count", "count.toml").plan, Family.LEADER).history
    return history, analyse(history)


@each_run
def test_the_metrics_of_a_run_are_the_cells_of_its_table(workload, seed):
    history, side = simulated(workload, seed)
    requests = recount_requests(history)
    assert sum(len(request.parts) for request in requests) > len(requests)
    assert denominator_value("failed-operations", side) == len(requests)
    assert metric_value(side, "refused-conflicts") == counts_in_run(side, "writes").given_up
    for kind in KINDS:
        cell, noun = counts_in_run(side, kind), kind.removesuffix("s")
        own = [request for request in requests if request.is_write == (kind == "writes")]
        assert metric_value(side, f"requested-{kind}") == cell.count == len(own) > 0
        assert metric_value(side, f"unserved-{kind}") == cell.failed
        assert cell.failed == sum(request.has_failed for request in own)
        assert metric_value(side, f"slow-{kind}") == cell.slow
        assert metric_value(side, f"{kind}-acknowledged") == cell.succeeded / cell.count
        latencies = [metric_value(side, f"{noun}-{name}") for name in ("p50", "p99", "max")]
        of_successes = [cell.latency.median_ms, cell.latency.p99_ms, cell.latency.max_ms]
        if cell.failed:
            assert all(map(float.__ge__, latencies, of_successes))
        else:
            assert latencies == of_successes
    for name in ("p50", "p99") if side.updates else ():
        assert metric_value(side, f"update-{name}") == metric_value(side, f"write-{name}")


@each_run
def test_the_metrics_of_a_fault_are_the_cells_of_its_phase(workload, seed):
    _, side = simulated(workload, seed)
    [phase] = [phase for phase in side.phases if phase.has_fault]
    writes, reads = (counts_in_part(side, kind, Part(phase)) for kind in KINDS)
    total = writes.count + reads.count
    assert denominator_value("fault-failed", side) == total
    assert metric_value(side, "fault-failed") == (writes.unserved + reads.unserved) / total
    assert metric_value(side, "fault-late-writes") == writes.late
    acknowledged = writes.succeeded - writes.late
    assert metric_value(side, "fault-writes-acknowledged") == acknowledged / writes.count
    groups = (each for each in (*phase.groups, *phase.regions) if each.place)
    places = {each.place: counts_in_phase(side, each.writes) for each in groups}
    assert [*places] == [region.name for region in side.regions]
    assert sum(place.count for place in places.values()) == writes.count
    assert metric_value(side, "fault-stale-reads") == reads.stale
    assert denominator_value("fault-stale-reads", side) == reads.keys_read


@each_run
def test_stale_reads_have_one_denominator(workload, seed):
    _, side = simulated(workload, seed)
    in_phases = sum(counts_in_part(side, "reads", Part(phase)).keys_read for phase in side.phases)
    assert in_phases == counts_in_run(side, "reads").keys_read
    assert in_phases == denominator_value("stale-share", side) > 0


def test_the_runs_have_every_outcome():
    sides = [simulated(workload, seed)[1] for workload in WORKLOADS for seed in FAULTS]
    for outcome in ("failed", "given_up", "slow", "late", "retried"):
        assert any(getattr(counts_in_run(side, "writes"), outcome) for side in sides), outcome
    assert not all(counts_in_run(side, "writes").failed for side in sides)


def test_the_bytes_between_zones_are_a_part_of_all_bytes():
    _, side = simulated("updates", 1)
    assert 0 < metric_value(side, "region-bytes") < metric_value(side, "bytes")
