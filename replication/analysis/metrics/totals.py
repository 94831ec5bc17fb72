"""The metrics of the whole run: availability, latencies by region, and updates."""

from collections.abc import Iterator, Mapping

import numpy as np

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.failure_causes import most_frequent_cause
from replication.analysis.metrics.availability.latency import (
    partition_sides,
    region_clients,
    throughput_per_s,
)
from replication.analysis.metrics.availability.outages import Outages, find_outages, load_outages
from replication.analysis.metrics.availability.request_outcomes import (
    count_requests,
    count_true,
    fraction,
    select_requests,
)
from replication.analysis.records.service import Availability, Percentiles, Region, Updates
from replication.checker.findings import Finding
from replication.checker.view import FaultWindow, Mask, View
from replication.plan.fault_kinds import fault_spec
from replication.plan.metrics import READ, WRITE


def percentiles(view: View, *, writes: bool, clients: list[str] | None = None) -> Percentiles:
    """Return the latencies of the writes or the reads after the warm-up, by default of all."""
    requests = view.cached(application_requests)
    selected = select_requests(view, clients=clients) & requests.measured
    return count_requests(view, selected & (requests.write == writes)).latency


def regional_latencies(view: View) -> list[Region]:
    """Return read and write latencies per client region; empty if the run has no regions."""
    return [
        Region(
            name,
            len(clients),
            percentiles(view, writes=False, clients=clients),
            percentiles(view, writes=True, clients=clients),
        )
        for name, clients in region_clients(view).items()
    ]


def outcome_totals(view: View) -> dict[str, int]:
    """Return the number of reads and writes after the warm-up that had each outcome."""
    outcomes = count_requests(view, view.cached(application_requests).measured)
    fail, unknown = outcomes.split_failures()
    return {
        "ok": outcomes.succeeded,
        "fail": fail,
        "unknown": unknown,
        "given_up": outcomes.given_up,
    }


def availability(view: View) -> dict[str, Availability]:
    """Return the availability of "reads" and "writes", overall and per partition side."""
    measured = view.cached(application_requests).measured
    groups = [*_reads_and_writes(view, measured, view.cached(load_outages))]
    for window in view.faults:
        if fault_spec(window.fault.kind).partitions:
            groups += _availability_of_sides(view, window)
    return {group.name: group for group in groups}


def _availability_of_sides(view: View, window: FaultWindow) -> Iterator[Availability]:
    history, fault, requests = view.history, window.fault, view.cached(application_requests)
    start_ns = max(window.start_ns, view.measure_start_ns)
    end_ns = min(window.end_ns, history.load_end_ns)
    for (name, clients), side in zip(
        partition_sides(view, fault).items(), fault.sides, strict=True
    ):
        selected = select_requests(view, [(start_ns, end_ns)], clients) & requests.measured
        outages = find_outages(view, selected[requests.request_of], start_ns, end_ns)
        for group in _reads_and_writes(view, selected, outages, is_phase=True):
            group.name += f" of {name} during fault {fault.number}"
            group.partition_side = [member for member in side if member not in history.clients]
            yield group


def _reads_and_writes(
    view: View, selected: Mask, outages: Mapping[str, Outages], *, is_phase: bool = False
) -> Iterator[Availability]:
    requests = view.cached(application_requests)
    for request_type, of_type in ((READ, ~requests.write), (WRITE, requests.write)):
        outcomes = count_requests(view, selected & of_type)
        late = outcomes.late if is_phase else 0
        fail, unknown = outcomes.split_failures()
        failed = requests.cause[selected & of_type & requests.failed].tolist()
        group = Availability(
            name=f"{request_type}s",
            request_type=request_type,
            due=outcomes.count,
            ok=outcomes.succeeded - late,
            late=late,
            fail=fail,
            unknown=unknown,
            ok_share=fraction(outcomes.succeeded - late, outcomes.count),
            unserved=outcomes.failed if outcomes.count else None,
            refused_conflicts=outcomes.given_up,
            other_failures=outcomes.failed,
            failure_cause=most_frequent_cause(view, [view.columns.operations[i] for i in failed]),
        )
        if found := outages.get(group.name):
            group.longest_outage_ns = found.longest_ns
            group.longest_possible_ns = found.longest_possible_ns
            group.longest_failed_gap_ns = found.longest_failed_gap_ns
            group.outage_start_ns = found.longest.start_ns if found.longest else None
            group.outage_resolution_ns = found.resolution_ns
            group.lower_bounds = ["longest_outage_ns"] if found.is_open else []
            if found.has_no_bound:
                group.lower_bounds.append("longest_possible_ns")
        yield group


def measure_updates(view: View, findings: Mapping[str, Finding]) -> Updates | None:
    """Return the cost and the losses of the writes; None unless the workload's writes are updates.

    An update is a read-modify-write with its retries, a transaction, or one write that the store
    applies itself.
    """
    if not view.has_updates:
        return None
    requests = view.cached(application_requests)
    outcomes = count_requests(view, requests.measured & requests.write)
    acknowledged = count_true(requests.write & requests.succeeded)
    sent = set()
    for position in np.flatnonzero(requests.measured[requests.request_of] & view.columns.write):
        write = view.columns.operations[position]
        if write.attempts:
            sent.add(write.transaction or write.index)

    def lost_share(check: str) -> float | None:
        lost = findings[check].counts.get("lost") if check in findings else None
        return None if lost is None else fraction(lost, acknowledged)

    latency = outcomes.latency
    lower_bounds = [name for name in latency.lower_bounds if name in ("p50_ms", "p99_ms")]
    counter = findings["counter"].counts if "counter" in findings else {}
    if counter.get("lost_max") != counter.get("lost"):
        lower_bounds.append("lost_increments_share")
    return Updates(
        requested=outcomes.count,
        completed_share=fraction(outcomes.succeeded, outcomes.count),
        attempts=fraction(len(sent), outcomes.succeeded),
        p50_ms=latency.p50_ms,
        p99_ms=latency.p99_ms,
        acknowledged=acknowledged,
        lost_elements_share=lost_share("elements"),
        lost_increments_share=lost_share("counter"),
        completed_per_s=throughput_per_s(view, only_writes=True),
        refused_share=latency.refused_share,
        lower_bounds=lower_bounds,
    )
