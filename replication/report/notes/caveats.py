"""Notes on how far the results can be trusted: the machine, the load generator and the faults."""

from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.compose import timing_warnings
from replication.analysis.metrics.nodes.capacity import SATURATION
from replication.history import CPU_SHARE_MAX, SEND_LAG_NS_P99_MAX, WAITED_SHARE_MAX, MachineReport
from replication.report.sections.checks import has_own_section
from replication.wording.amounts import (
    format_count,
    format_duration_ns,
    format_exact_duration,
    format_percentage,
    format_rate,
)
from replication.wording.notes import Note, Priority
from replication.wording.phrases import join_names, pluralize

LOAD = "load"  # the kind of note on a machine or a load generator that could not keep up
SATURATED = "saturated"  # the kind of note on a cluster that could not keep up
LAG_SHARE_MAX = 0.1  # fraction of a latency below which the driver's lag changes no conclusion
UNSENT_SHARE_MAX = 0.01
QUEUED_SHARE_MAX = 0.01  # fewer waiting requests do not reach the 99th percentile
_QUEUEING_NAMES_MAX = 4
_QUEUE_EFFECT = "Latencies and failures include that wait."
_SATURATION_ADVICE = "More clients would not help; lower the rate, or give the nodes more CPU."
NO_SCHEDSTAT_NOTE = (
    "CPU contention could not be measured: this kernel does not report how long processes wait "
    "for a core (/proc/PID/schedstat)."
)


def machine_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield the notes on how the runs were executed. Those of several runs are summarised."""
    sides = [side for run in runs for side in run.sides.values()]
    if warning := self_reported_power_loss_warning(sides):
        yield Note("self-reported-power-loss", warning)
    if len(runs) > 1:
        yield from (Note(LOAD, warning) for warning in timing_warnings(sides))
        if saturated := [*dict.fromkeys(side.title for side in sides if is_saturated(side))]:
            names = join_names(saturated, _QUEUEING_NAMES_MAX)
            yield Note(SATURATED, f"The cluster was saturated with {names}. {_SATURATION_ADVICE}")
        if warning := queueing_warning((side.title, side) for side in sides):
            yield Note("busy-clients", warning)
        return
    for side in sides:
        if side.machine.too_busy:
            yield _side_note(LOAD, side, _describe_cpu_contention(side.machine))
        if side.interrupted:
            message = "Interrupted run: only the operations recorded so far were checked."
            yield _side_note("interrupted", side, message)
        for index, problem in enumerate(side.problems):
            # A headline begins with the first problem of each side.
            is_in_headline = index == 0 and bool(runs[0].answer)
            yield _side_note("problem", side, f"Problem: {problem}", is_warning=not is_in_headline)
        if side.capacity is None and side.slices is None:  # those have notes on their limit
            for note in _driver_notes(side):
                # In a lab, clients wait because of the student's code, and the load is as intended.
                yield note.as_detail() if runs[0].is_lab_check else note


def method_notes(run: RunFindings) -> Iterator[Note]:
    """Yield the details of how one run was observed and checked."""
    for side in run.sides.values():
        for text in _describe_method(side):
            yield _side_note("method", side, text, is_warning=False)
    loaded = [side for side in run.sides.values() if any(side.operations.values())]
    watched = [side for side in loaded if not (side.simulated or side.slices)]
    if any(side.machine.driver_waited_share is None for side in watched):
        yield Note("method", NO_SCHEDSTAT_NOTE, Priority.DETAIL)


def _side_note(kind: str, side: SideFindings, text: str, *, is_warning: bool = True) -> Note:
    priority = Priority.WARNING if is_warning else Priority.DETAIL
    return Note(kind, f"{side.family}: {text}", priority, side.family)


def self_reported_power_loss_warning(sides: Iterable[SideFindings]) -> str:
    """Return a warning that names the systems whose nodes discarded their own unsynced writes.

    Returns "" if every power loss happened in the simulator or on a simulated disk.
    """
    titles = dict.fromkeys(
        side.title
        for side in sides
        if not (side.simulated or side.simulated_disks or side.is_external)
        and any(f.injected_ns is not None and f.power_loss for f in side.faults)
    )
    if not titles:
        return ""
    return (
        f"The power loss of {join_names([*titles], None)} is self-reported: each node discarded "
        "what it believed was unsynced, so a missing fsync would go unnoticed. To observe the "
        "syncs, run on one machine with the add-ons, user namespaces and /dev/fuse."
    )


def _describe_cpu_contention(machine: MachineReport) -> str:
    shares = {
        "The nodes": machine.nodes_waited_share,
        "The load generator": machine.driver_waited_share,
    }
    waited = [
        f"{who} waited for a CPU core for {format_percentage(share)} of the workload "
        f"(limit {WAITED_SHARE_MAX:.0%})."
        for who, share in shares.items()
        if share is not None
    ]
    sentences = [f"{'A' if machine.hosts else 'This'} machine was too busy.", *waited]
    if machine.has_disk_stalled:
        stalled = format_percentage(machine.disk_stalled_share)
        sentences.append(f"The disk stalled for {stalled} of the workload.")
    if (others := machine.others_share) is not None:
        sentences.append(f"Other programs used {format_percentage(others)} of the CPU.")
    sentences.append("This cluster's latencies, throughput and success rates are unreliable.")
    return " ".join(sentences)


def _describe_method(side: SideFindings) -> Iterator[str]:
    for fault in side.faults:
        if fault.effective and fault.evidence and not fault.problem:
            yield f"Fault {fault.number} ({fault.words}) took effect: {'; '.join(fault.evidence)}."
    if side.polled_every_ns:
        interval = format_duration_ns(side.polled_every_ns)
        yield (
            f"Observed from outside: the nodes were polled for their leader every {interval}, "
            "which limits the precision of election times. Internal events and messages are not "
            "visible."
        )
    for finding in side.findings.values():
        if not has_own_section(finding):
            yield from (f"{finding.title}: {note}" for note in finding.coverage.notes)
    warmup_ns = side.measure_start_ns - side.load_start_ns
    if warmup_ns > 0:
        warmup = format_exact_duration(warmup_ns)
        yield f"The {warmup} warm-up is checked for correctness, but excluded from metrics."
    if side.thinned:
        yield f"Latency plot: {side.thinned}"


def is_driver_bottleneck(side: SideFindings) -> bool:
    """Return whether the load generator was saturated, or late enough to distort the latencies."""
    is_late = side.lag_share is None or side.lag_share > LAG_SHARE_MAX
    return side.generator_bound and (side.driver.cpu_share > CPU_SHARE_MAX or is_late)


def _describe_lag(fraction: float | None, *, is_significant: bool) -> str:
    """Return how much of the latency may be the load generator's own lag.

    The lag is that of all operations, whereas the latency is that of the reads or of the writes,
    whichever were faster. ``fraction`` can therefore exceed 1. It is None without any latency.
    """
    if fraction is None or fraction >= 1:
        return "its own lag may account for almost all of the measured latency"
    if is_significant:
        return f"up to {format_percentage(fraction)} of the measured latency is its own lag"
    return f"its lag is at most {format_percentage(fraction)} of the median and p99 latency"


def _driver_notes(side: SideFindings) -> Iterator[Note]:
    driver = side.driver
    if driver.limit_per_s is not None:
        message = (
            f"The load generator was the limit: it sent {format_rate(driver.limit_per_s)}, and "
            f"never started {format_count(driver.planned - driver.sent)} of "
            f"{pluralize(driver.planned, 'planned operation')}. Lower the rate."
        )
        yield _side_note(LOAD, side, message)
        return
    if side.generator_bound:
        significant = is_driver_bottleneck(side)
        verdict = _describe_lag(side.lag_share, is_significant=significant)
        message = (
            f"Generator-bound: the load generator started 1 % of operations more than "
            f"{format_duration_ns(driver.send_lag_ns_p99)} late (limit "
            f"{format_exact_duration(SEND_LAG_NS_P99_MAX)}; median "
            f"{format_duration_ns(driver.send_lag_ns_p50)}) and used "
            f"{format_percentage(driver.cpu_share)} of a core (limit "
            f"{CPU_SHARE_MAX:.0%}): {verdict}."
        )
        yield _side_note(LOAD, side, message, is_warning=significant)
    if is_saturated(side):
        message = (
            "The cluster is saturated: it cannot keep up with the rate, and its busiest node used "
            f"{format_percentage(driver.node_utilisation)} of its CPU. {_SATURATION_ADVICE}"
        )
        yield _side_note(SATURATED, side, message)
    if not side.machine.too_busy:  # otherwise more clients would not help
        yield from _client_notes(side)
    unsent = driver.planned - driver.sent
    if unsent > 0:
        message = (
            f"{format_count(unsent)} of {pluralize(driver.planned, 'planned operation')} "
            "were never started: their clients were still blocked when the workload ended."
        )
        are_many = unsent > UNSENT_SHARE_MAX * driver.planned
        yield _side_note(LOAD, side, message, is_warning=are_many)


def is_saturated(side: SideFindings) -> bool:
    """Return whether requests queued up or were shed because the nodes had no CPU time left."""
    return (side.driver.node_utilisation or 0) >= SATURATION


def is_client_bound(side: SideFindings) -> bool:
    """Return whether enough requests waited for a busy client to affect the metrics."""
    return side.driver.queued > QUEUED_SHARE_MAX * side.driver.planned


def queueing_warning(sides: Iterable[tuple[str, SideFindings]]) -> str:
    """Return a warning that names the runs whose requests waited for a busy client, or ""."""
    bound = [(name, side.driver) for name, side in sides if is_client_bound(side)]
    if not bound:
        return ""
    names = [*dict.fromkeys(name for name, _ in bound)]
    fraction, worst = max((driver.queued / driver.planned, name) for name, driver in bound)
    where = f" ({'; '.join(names)})."
    if len(names) > _QUEUEING_NAMES_MAX:
        where = f" in {len(names):,} variants, and most in this one: {worst}."
    share = format_percentage(fraction)
    return f"Up to {share} of the requests waited for a busy client{where} {_QUEUE_EFFECT}"


def _client_notes(side: SideFindings) -> Iterator[Note]:
    """Yield a note if requests waited in the load generator because their client was busy."""
    driver = side.driver
    if driver.queued:
        message = (
            f"{format_count(driver.queued)} of {pluralize(driver.planned, 'request')} waited up to "
            f"{format_duration_ns(driver.queued_ns_max)} for a busy client. {_QUEUE_EFFECT}"
        )
        if driver.extra_clients and not is_saturated(side):
            message += " No more clients could be added: lower the rate or the timeout."
        elif not is_saturated(side):
            message += " Set workload.initial_clients instead of workload.clients."
        yield _side_note("busy-clients", side, message, is_warning=is_client_bound(side))


def leader_placement_notes(side: SideFindings) -> Iterator[Note]:
    """Yield a warning if another node than the chosen first leader led before any fault."""
    injections_ns = [fault.injected_ns for fault in side.faults if fault.injected_ns is not None]
    until_ns = min([side.load_end_ns, *injections_ns])
    leaders = {
        role.node for role in side.roles if role.role == "leader" and role.start_ns < until_ns
    }
    if side.first_leader and (others := sorted(leaders - {side.first_leader})):
        yield _side_note(
            "misplaced-leader",
            side,
            f"`priority` places the leader on {side.first_leader}, but {join_names(others)} led "
            "without any fault. A leader needs a round trip to a majority that is shorter than "
            "its election timeout or lease.",
        )


def fault_notes(side: SideFindings) -> Iterator[Note]:
    """Yield a warning for each fault that may have had no effect."""
    for fault in side.faults:
        label = f"Fault {fault.number} ({fault.words})"
        if fault.problem:
            yield _side_note("ineffective-fault", side, f"{label}: {fault.problem}")
        elif fault.injected_ns is None:
            yield _side_note("ineffective-fault", side, f"{label} was not injected.")
        elif not fault.effective:
            message = f"{label} left no evidence that it took effect."
            yield _side_note("ineffective-fault", side, message)
