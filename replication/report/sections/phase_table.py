"""The table of phases: the failures and latencies of both sides, in the same rows for every run."""

from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.impact import KINDS, NONE_SERVED, Kind
from replication.analysis.metrics.lookup import have_mixed_disks
from replication.analysis.records.phases import PhaseGroup, PhaseRequests, RunPhase
from replication.report.documents.model import Cell, Span, Table
from replication.report.labels.fault_labels import fault_label, repetitions
from replication.wording.amounts import DASH, format_duration_ns

_COLUMNS = ("failed", "median", "slowest")
_NUMBERS_MAX = 3  # of the repetitions of a fault, in a label
_REFUSED_SHARE_MIN = 0.1  # of the requests of a row, from which the note explains its median
_CENSORED = ">"


def phase_table(run: RunFindings, faults: Collection[int] = ()) -> Table | None:
    """Return all phases or, given the numbers of ``faults``, those before, during and after them.

    Return None if the run has no phases: it failed, varied its load, or is of an earlier release.
    """
    sides = [side for side in run.sides.values() if side.phases and not side.problems]
    shown = labelled_phases(run, faults)
    rows: list[list[Cell]] = []
    for kind in KINDS:
        if not any(getattr(phase, kind).count for side in sides for phase in side.phases):
            continue
        rows.append([Span(kind.capitalize(), "strong"), *[""] * len(_COLUMNS) * len(sides)])
        for label, phase in shown:
            rows += _phase_rows(label, phase, kind, sides)
    if not rows or not shown:
        return None
    return Table(
        [rows[0][0], *_COLUMNS * len(sides)],
        rows[1:],
        note=_note(rows, [phase for _, phase in shown], sides),
        content="numbers",
        groups=[side.title for side in sides],
    )


def labelled_phases(run: RunFindings, faults: Collection[int] = ()) -> list[tuple[str, RunPhase]]:
    """Return the label and the phase of each row of ``phase_table``."""
    phases = _common_phases([side for side in run.sides.values() if not side.problems])
    shown = _around_faults(phases, {*faults}) if faults else phases
    labelled = []
    for index, phase in enumerate(shown):
        is_last = phase.is_after and phase is phases[-1]
        labelled.append(("afterwards" if is_last else _label(run, phase, shown[:index]), phase))
    return labelled


def _note(
    rows: Sequence[Sequence[Cell]], shown: Sequence[RunPhase], sides: Sequence[SideFindings]
) -> str:
    """Explain the lower bounds, the medians, and the requests that waited for a healing."""
    sentences = []
    if any(str(cell).startswith(_CENSORED) for row in rows for cell in row[1:]):
        sentences.append(f"{_CENSORED}: a request waited this long, and was not served.")
    blocked, refused_shares = [], [0.0]
    blocked_by_lasting_faults = 0  # these have no end of their own
    for side in sides:
        phases = [phase for phase in side.phases if _find(shown, phase)]
        blocked.append(sum(phase.writes.blocked + phase.reads.blocked for phase in phases))
        for phase in phases:
            refused_shares += _refused_shares(phase)
            if _ends_with_workload(phase, side):
                blocked_by_lasting_faults += phase.writes.blocked + phase.reads.blocked
    if max(refused_shares) >= _REFUSED_SHARE_MIN:
        sentences.append("Medians leave out refused requests.")
    if any(blocked):
        counts = ", ".join(f"{s.title} {count:,}" for s, count in zip(sides, blocked, strict=True))
        end = "the workload ended" if blocked_by_lasting_faults == sum(blocked) else "the healing"
        sentences.append(f"Answered only after {end} (not served, not failed): {counts}.")
    return " ".join(sentences)


def _ends_with_workload(phase: RunPhase, side: SideFindings) -> bool:
    workload_end_ns = max(end_ns for each in side.phases for _, end_ns in each.intervals_ns)
    return all(end_ns == workload_end_ns for _, end_ns in phase.intervals_ns)


def _refused_shares(phase: RunPhase) -> Iterator[float]:
    """Yield the fraction of refused requests in each row of a phase that has a median."""
    for row in phase.groups or [PhaseGroup("", phase.writes, phase.reads)]:
        for requests in (row.writes, row.reads):
            if requests.failed < requests.count:
                yield requests.latency.refused_share or 0


def _find(phases: Sequence[RunPhase], like: RunPhase) -> RunPhase | None:
    for phase in phases:
        if (phase.faults, phase.is_after) == (like.faults, like.is_after):
            return phase
    return None


def _common_phases(sides: Sequence[SideFindings]) -> list[RunPhase]:
    """Return each phase once. One without a fault is left out if no side had a request in it."""
    phases: list[RunPhase] = []
    for side in sides:
        position = 0
        for phase in side.phases:
            if known := _find(phases, phase):
                position = phases.index(known) + 1
            elif phase.writes.count or phase.reads.count or (phase.faults and not phase.is_after):
                phases.insert(position, phase)
                position += 1
    return phases


def _around_faults(phases: Sequence[RunPhase], numbers: set[int]) -> list[RunPhase]:
    """Return the phases in which any of these faults was active, and their neighbours."""
    active = []
    for index, phase in enumerate(phases):
        if numbers.intersection(phase.faults) and not phase.is_after:
            active.append(index)
    return [phase for i, phase in enumerate(phases) if {i - 1, i, i + 1}.intersection(active)]


def _label(run: RunFindings, phase: RunPhase, above: Sequence[RunPhase]) -> str:
    """Return the label of a row. Of overlapping faults, those named ``above`` are only numbers."""
    if not phase.faults:
        return "no fault"
    if phase.is_after:
        return "after " + " + ".join(_numbers(run, number) for number in phase.faults)
    named = {number for each in above if not each.is_after for number in each.faults}
    parts = []
    for number in phase.faults:
        is_known = number in named and len(phase.faults) > 1
        parts.append(_numbers(run, number) + ("" if is_known else f" {fault_label(run, number)}"))
    return " + ".join(parts)


def _numbers(run: RunFindings, number: int) -> str:
    """Return the numbers of a fault's repetitions: "2", "2,4,7,8" or "1,3,...,9"."""
    own = repetitions(run, number)
    numbers = [*map(str, own)]
    is_regular = len({later - earlier for earlier, later in pairwise(own)}) == 1
    if is_regular and len(own) > _NUMBERS_MAX:
        numbers[2:-1] = ["..."]
    return ",".join(numbers)


def _phase_rows(
    label: str, like: RunPhase, kind: Kind, sides: Sequence[SideFindings]
) -> Iterator[list[Cell]]:
    """Yield the row of a phase, and one for each group of its clients."""
    totals: list[PhaseRequests | None] = []
    groups: list[dict[str, PhaseRequests]] = []
    for side in sides:
        phase = _find(side.phases, like)
        totals.append(getattr(phase, kind) if phase else None)
        groups.append({g.clients: getattr(g, kind) for g in phase.groups} if phase else {})
    # A total would average the sides of a partition, so it appears only if a system has no groups.
    if all(groups):
        yield [label, *[""] * len(_COLUMNS) * len(sides)]
    else:
        yield [label, *_cells(totals, sides)]
    for name in dict.fromkeys(name for own in groups for name in own):
        yield [Span(name, "indented"), *_cells([own.get(name) for own in groups], sides)]


def _cells(figures: Sequence[PhaseRequests | None], sides: Sequence[SideFindings]) -> list[str]:
    cells = []
    for requests, side in zip(figures, sides, strict=True):
        if requests is None or not requests.count:
            cells += [DASH] * len(_COLUMNS)
            continue
        cells.append(f"{requests.errors:,} of {requests.count:,}")
        if requests.failed == requests.count:
            cells += ["", NONE_SERVED]
        elif side.simulated_disks and have_mixed_disks(sides):
            cells += ["", "simulated disk"]
        else:
            cells += _latencies(requests)
    return cells


def _latencies(requests: PhaseRequests) -> list[str]:
    """Return the median, and the longest wait of any request."""
    latency = requests.latency
    longest_ms = max(latency.max_ms or 0, requests.longest_failure_ms)
    return [
        _format_latency(latency.p50_ms or 0, is_censored="p50_ms" in latency.lower_bounds),
        _format_latency(longest_ms, is_censored=longest_ms == requests.longest_failure_ms),
    ]


def _format_latency(milliseconds: float, *, is_censored: bool) -> str:
    return (_CENSORED if is_censored else "") + format_duration_ns(milliseconds * 1e6)
