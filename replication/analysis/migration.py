"""Reads stored findings, and migrates those of earlier releases to today's records.

Nothing else in the analysis or the reports knows an earlier format. A figure that follows from the
stored ones is derived, and any other is None, which reports show as unknown. Analysing the history
again is no substitute, because most runs of a large suite keep no history.

Up to 0.10.0, findings counted the operations of the history. Today's count requests, which differ
from operations if the workload has updates or transactions (``application_requests``). The phases
of 0.11.0 have both counts. The metrics of a stored run keep their values, and its
``metric_definitions`` says how they were computed.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec

from replication.analysis.findings import FORMAT, RunFindings, SideFindings, Verdict
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.availability.request_charts import latency_quantiles
from replication.analysis.records.guarantees import Condition, Guarantee, Guarantees, Reason
from replication.analysis.records.phases import (
    PhaseGroup,
    PhaseRequests,
    RequestOutcomes,
    RunPhase,
    Successes,
)
from replication.analysis.records.requests import RequestCharts, RequestInterval
from replication.analysis.records.service import Availability, Percentiles
from replication.analysis.request_counts import KINDS, Kind, Part, side_availability
from replication.errors import ConfigError, check_format
from replication.history.migration import migrate_fault
from replication.history.outline import Outline
from replication.history.schedule import ScheduledFault
from replication.wording.notes import Note, Priority
from replication.wording.phrases import join_names, pluralize

Stored = Mapping[str, Any]  # a JSON object, which tells the stored fields from the defaults
# The keys of ``SideFindings.client_policy`` as the stored files have them.
_READ_MODIFY_WRITE = "Read-modify-write"
_RETRIES = "Retries of a read-modify-write after a conflict"


@dataclass(frozen=True, slots=True)
class _Operations:
    """The fields of ``PhaseRequests`` with which format 3 counted the operations of the history."""

    count: int = 0
    failed: int = 0  # refused, timed out, or answered only after the healing
    latency: Percentiles = field(default_factory=Percentiles)
    blocked: int = 0  # those of the failed ones that were answered after the healing
    successes: Successes | None = None  # those that were acknowledged in their phase
    conflicts: int = 0  # those that were refused because of a conflict

    @property
    def errors(self) -> int:
        return self.failed - self.blocked


def findings_from_json(text: str, place: str = "findings.json") -> RunFindings:
    """Parse the JSON text that ``findings_to_json`` wrote.

    Raises ConfigError if the text is invalid. ``place`` names the file in the error message.

    The findings of an earlier release are migrated, and unknown fields are ignored.
    """
    try:
        record = json.loads(text)
        if not isinstance(record, dict):
            raise ConfigError([f"{place}: expected findings, as a JSON object"])
        check_format(place, record.get("format"), FORMAT)
        # An earlier release wrote null here if it analysed a run of a still earlier one.
        if record.get("outline") is None:
            record.pop("outline", None)
        run = msgspec.convert(record, RunFindings, str_keys=True)
        migrate_findings(run, record)
    except json.JSONDecodeError as error:
        problem = f"line {error.lineno}, column {error.colno}: {error.msg}, expected JSON"
        raise ConfigError([f"{place}: {problem}"]) from None
    except msgspec.ValidationError as error:
        raise ConfigError([f"{place}: {error}"]) from None
    return run


def migrate_findings(run: RunFindings, stored: Stored) -> None:
    """Fill in the fields of ``run`` that ``stored``, from which it was parsed, lacks."""
    for family, side in run.sides.items():
        migrate_side(side, stored["sides"][family])
        if "schedule" not in stored["sides"][family]:
            side.schedule = _schedule(side, run)
    run.scenario_notes = run.scenario_notes or notes_of_remark(run.remark)
    if "outline" not in stored:
        run.outline = minimal_outline(run.setup, run.sides)


def lacks_request_counts(side: SideFindings) -> bool:
    """Return whether ``side`` was stored before findings counted requests."""
    return side.requests.writes.with_warm_up is None


def migrate_side(side: SideFindings, stored: Stored) -> None:
    """Fill in the fields of ``side`` that ``stored`` lacks."""
    _read_phrases(side, stored)
    _migrate_anomalies(side, stored)
    if "guarantees" not in stored:
        side.guarantees = _guarantees(side)
    if "request_charts" not in stored:
        side.request_charts = _request_charts(side, stored)
    if "requests" not in stored or "count" in stored["requests"]["writes"]:
        for kind in KINDS:
            _count_requests(side, stored, kind)
        for phase in side.phases:
            for region in phase.groups if len(side.phases) == 1 else phase.regions:
                region.place = region.clients.removeprefix("clients in ")
        for window in side.windows:
            window.keys_read = window.reads.ok + window.reads.late
        for group in side.availability.values():
            if group.ok_share is not None:
                group.unserved = _operations(group).errors


def notes_of_remark(remark: str) -> list[Note]:
    """Return the notes on a scenario of which only the joined text was stored."""
    return [Note("remark", remark, Priority.EXPLANATION)] if remark else []


def minimal_outline(setup: str, sides: Mapping[str, SideFindings]) -> Outline:
    """Return the outline of a run that has at most the one phrase ``setup``."""
    nodes = pluralize(max((len(side.nodes) for side in sides.values()), default=0), "node")
    systems = {family: [side.configuration] for family, side in sides.items()}
    return Outline([setup or nodes], systems=systems)


def _read_phrases(side: SideFindings, stored: Stored) -> None:
    """Recover the properties that were stored only as English text, whose wording is fixed."""
    if "lease_reads" not in stored:
        side.lease_reads = "lease reads" in side.configuration
    for fault, stored_fault in zip(side.faults, stored["faults"], strict=True):
        migrate_fault(stored_fault)
        fault.power_loss = stored_fault["power_loss"]
        fault.untriggered = stored_fault["untriggered"]
    for event, stored_event in zip(side.standbys, stored.get("standbys", ()), strict=True):
        if "asynchronous" not in stored_event:
            event.asynchronous = event.words.startswith("waits for no standby")


def _migrate_anomalies(side: SideFindings, stored: Stored) -> None:
    conflicts = side.conflicts
    # Up to 0.7.0, only the nodes counted undone deletes.
    if "undone_delete_count" not in stored["conflicts"] and conflicts.repairs:
        conflicts.undone_delete_count = conflicts.repairs.get("deletes_undone")
    # There was one series for all kinds of loss.
    if "lost_writes_over_time" not in stored["conflicts"] and conflicts.lost_count:
        conflicts.lost_writes_over_time = conflicts.losses_over_time
    # A check of freshness that passed despite stale reads covered only the strong reads.
    freshness = side.findings.get("freshness")
    if freshness and "weaker_guarantee" not in stored["findings"]["freshness"]:
        freshness.promised &= not (freshness.verdict is Verdict.VALID and side.staleness.stale)


def _guarantees(side: SideFindings) -> Guarantees:
    """Return which properties the checks took as guaranteed. Their conditions were not stored."""

    def of_checks(*names: str) -> Guarantee:
        findings = [side.findings[name] for name in names if name in side.findings]
        if any(finding.is_guaranteed for finding in findings):
            return Guarantee((Condition.UNRECORDED,))
        return Guarantee(reasons=(Reason.UNRECORDED,))

    # If the store applies the updates, only the checks of sets and counters apply.
    updates = of_checks("conflicts", "elements", "counter")
    # Those checks also require durability, which a last-write-wins store has for compare-and-sets.
    durability = of_checks("durability", "conflicts", "elements", "counter")
    return Guarantees(durability, updates, of_checks("freshness", "counter"))


def _schedule(side: SideFindings, run: RunFindings) -> list[ScheduledFault]:
    """Return the faults as they were injected, each with the nodes that it hit on either side."""
    schedule = []
    for fault in side.faults:
        systems: dict[str, list[str]] = {}
        for other in run.sides.values():
            for own in other.faults:
                if own.number == fault.number and own.injected_ns is not None:
                    systems.setdefault(own.label, []).append(other.title)
        label = next(iter(systems), fault.label)
        if len(systems) > 1:
            label = join_names([f"{text} with {titles[0]}" for text, titles in systems.items()])
        start_ns = fault.planned_ns - side.load_start_ns
        end_ns = min(fault.healed_ns or side.load_end_ns, side.load_end_ns) - side.load_start_ns
        if fault.momentary:
            end_ns = start_ns
        schedule.append(ScheduledFault(fault.number, label, start_ns, end_ns, fault.number))
    return schedule


def _request_charts(side: SideFindings, stored: Stored) -> RequestCharts:
    """Return what the points of the latency plot and the buckets of the availability allow.

    If the points are a sample, there are no quantiles, because the sample favours slow requests.
    """
    charts = RequestCharts(is_sample=bool(side.thinned))
    served_ms: dict[str, list[float]] = {"reads": [], "writes": []}
    for point in side.latency_points:
        if point.is_served:
            charts.intervals.append(RequestInterval(point.at_ns, 1, 0, point.latency_ms))
            served_ms["reads" if point.kind == "get" else "writes"].append(point.latency_ms)
        else:
            charts.intervals.append(RequestInterval(point.at_ns, 0, 1, 0.0))
    for kind in KINDS:
        results = charts.results[kind] = {"ok": [], "fail": [], "unknown": []}
        buckets = stored["availability"].get(kind, {}).get("buckets", [])
        for index, counts in enumerate(msgspec.convert(buckets, list[tuple[int, int, int]])):
            for over_time, count in zip(results.values(), counts, strict=True):
                over_time.append((side.measure_start_ns + index * BUCKET_NS, count))
        latencies_ms = [] if side.thinned else served_ms[kind]
        charts.quantiles[kind] = latency_quantiles(latencies_ms, getattr(side, kind).timed_out or 0)
    return charts


def _count_requests(side: SideFindings, stored: Stored, kind: Kind) -> None:
    """Derive the reads or the writes of the run, and of each of its parts, from the operations."""
    whole = _whole_run(side, stored, kind)
    has_retries = kind == "writes" and _RETRIES in side.client_policy and whole.conflicts > 0
    has_retries &= "isolation" not in side.findings
    is_lacking = lacks_request_counts(side)
    for group, operations in [(side.requests, whole), *_parts(side, stored, kind)]:
        requests: PhaseRequests = getattr(group, kind)
        if kind == "reads":
            requests.keys_read = operations.count - operations.errors
        if is_lacking and has_retries and operations.count:
            # A retry may be in another phase than its update, and only the whole run has updates.
            requests.outcomes = _retried_updates(side, whole) if group is side.requests else None
        elif is_lacking:
            requests.outcomes = _outcomes(side, kind, operations)
        if requests.outcomes and requests.outcomes.count == operations.count:
            requests.outcomes.latency = operations.latency
            requests.outcomes.late_conflicts = operations.blocked - requests.outcomes.late
    if is_lacking:
        _add_totals(side, stored, kind, whole)


def _whole_run(side: SideFindings, stored: Stored, kind: Kind) -> _Operations:
    """Return the operations after the warm-up, if need be from the records that are still older."""
    if "requests" in stored:
        return msgspec.convert(stored["requests"][kind], _Operations)
    latency: Percentiles = getattr(side, kind)
    operations = replace(_operations(side.availability.get(kind)), latency=latency)
    # These percentiles rank the operations that failed too.
    if operations.failed or operations.conflicts or latency.lower_bounds:
        return operations
    successes = Successes(None, latency.p50_ms, latency.mean_ms, latency.max_ms, latency.p99_ms)
    return replace(operations, successes=successes)


def _operations(stored: Availability | None) -> _Operations:
    if stored is None:
        return _Operations()
    unsuccessful = stored.fail + stored.unknown
    errors = unsuccessful if stored.unserved is None else stored.unserved
    count = stored.ok + unsuccessful + stored.late
    return _Operations(
        count, errors + stored.late, blocked=stored.late, conflicts=unsuccessful - errors
    )


def _parts(
    side: SideFindings, stored: Stored, kind: Kind
) -> Iterator[tuple[PhaseGroup | RunPhase, _Operations]]:
    """Yield each side of a partition, each phase and each of its groups, with its operations."""
    for impact, own in zip(
        side.partition_impacts, stored.get("partition_impacts", ()), strict=True
    ):
        impact.during = impact.during or PhaseGroup(impact.name, PhaseRequests(), PhaseRequests())
        if own.get("during"):
            yield impact.during, msgspec.convert(own["during"][kind], _Operations)
        else:
            part = Part(is_isolated=impact.is_isolated)
            yield impact.during, _operations(side_availability(side, kind, part))
    for phase, own in zip(side.phases, stored.get("phases", ()), strict=True):
        groups: list[PhaseGroup | RunPhase] = [phase, *phase.groups, *phase.regions]
        stored_groups = [own, *own.get("groups", ()), *own.get("regions", ())]
        for group, stored_group in zip(groups, stored_groups, strict=True):
            yield group, msgspec.convert(stored_group[kind], _Operations)


def _add_totals(side: SideFindings, stored: Stored, kind: Kind, whole: _Operations) -> None:
    """Add those figures of the whole run that other records have."""
    outcomes = getattr(side.requests, kind).outcomes
    if outcomes is None:
        return
    blocked = sum(phase[kind].get("blocked", 0) for phase in stored.get("phases", ()))
    outcomes.late = whole.blocked or blocked
    # Equal medians show that the latencies of the updates include no think time.
    completed, own = (stored.get("updates") or {}).get("completed"), outcomes.successes
    if kind == "writes" and completed and own and own.median_ms == completed["p50_ms"]:
        own.p99_ms = completed["p99_ms"]
    # An impact counts a slow refusal as slow too.
    if (impact := getattr(side.impact, kind, None)) and not whole.conflicts:
        slowest_ms = stored["impact"][kind].get("slowest_answer_ms")
        outcomes.successes = replace(own or Successes(max_ms=slowest_ms), slow=impact.slow.count)


def _outcomes(side: SideFindings, kind: Kind, operations: _Operations) -> RequestOutcomes | None:
    """Return what became of the requests that consist of ``operations``; None if it is unknown."""
    # Nothing tells which operations formed a transaction, or which reads were part of an update.
    is_mixed = "isolation" in side.findings or (kind == "reads" and _may_read_in_updates(side))
    if operations.count and is_mixed:
        return None
    # The stored latencies leave out the requests that succeeded only after the fault.
    successes = None if operations.blocked else operations.successes
    return RequestOutcomes(
        operations.count, operations.errors, operations.conflicts, successes, operations.blocked
    )


def _retried_updates(side: SideFindings, writes: _Operations) -> RequestOutcomes | None:
    """Return what became of a run's updates, if its clients retried after a conflict.

    Their latencies are unknown, because the stored ones include the clients' think time.
    """
    updates = side.updates
    if updates is None or updates.completed_share is None or updates.refused_share is None:
        return None
    # These updates were given up, unless an error other than a timeout ended them.
    given_up = round(updates.refused_share * updates.requested)
    if given_up and writes.errors != side.writes.timed_out:
        return None
    failed = round((1 - updates.completed_share) * updates.requested) - given_up
    return RequestOutcomes(updates.requested, failed, given_up, None, retried=None)


def _may_read_in_updates(side: SideFindings) -> bool:
    if side.impact and side.impact.writes:
        return side.impact.writes.includes_read
    return side.updates is not None or _READ_MODIFY_WRITE in side.client_policy
