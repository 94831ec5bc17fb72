"""Draws the requests of runs with faults as lines of text, and lists the steps of each failover.

A character stands for the requests that were due in its interval. Its height is the latency of the
slowest one that was answered, on a linear scale that all lines share.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from math import ceil

from rich.cells import cell_len

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import have_mixed_disks
from replication.analysis.records.service import Failover, LatencyPoint, StepName
from replication.history import FaultRecord
from replication.plan.metrics import SLOW_REQUEST_NS
from replication.protocol import Family
from replication.report.documents.cells import align_left
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.model import Block, Drawing, Line, Paragraph, Span
from replication.report.documents.series import Series
from replication.report.documents.terminal import BARS, COLUMN_GAP
from replication.report.pages.variants import columns_of
from replication.wording.amounts import MILLISECOND_NS, SECOND_NS, format_duration_ns
from replication.wording.phrases import join_names, pluralize

SOME_FAILED, ALL_FAILED = "x", "X"
_WIDTH_MIN = 20  # of a line, without its name
_REQUESTS_PER_INTERVAL_MIN = 6  # on average; with fewer, many intervals would be empty by chance
_INTERVALS_MIN = 10
_SHARED_AXIS_TOLERANCE = 0.03  # of the run's length
_SHARED_AXIS_FRACTION_MIN = 0.5  # that a shorter run must fill
_FAULTS_MAX = 5  # that are described
_OTHER_FAULT_CHARACTERS_MAX = 60
_FAILOVERS_MAX = 3  # of one run


@dataclass(frozen=True, slots=True)
class _Lane:
    """The run of one system in one variant. Its times are ns since the workload began."""

    series: Series
    variant: str
    axis_end_ns: int = 0  # the end of the longest run that shares its axis

    @property
    def name(self) -> str:
        return self.series.name

    @property
    def side(self) -> SideFindings:
        return self.series.runs[0].side

    @property
    def start_ns(self) -> int:
        return self.side.measure_start_ns - self.side.load_start_ns

    @property
    def end_ns(self) -> int:
        return self.side.load_end_ns - self.side.load_start_ns

    @property
    def faults(self) -> list[FaultRecord]:
        return [fault for fault in self.side.faults if fault.injected_ns is not None]

    def injected_ns(self, fault: FaultRecord) -> int:
        return (fault.injected_ns or 0) - self.side.load_start_ns

    def healed_ns(self, fault: FaultRecord) -> int:
        """Return when a fault ended, or the end of the workload if that came first."""
        healed_ns = min(fault.healed_ns or self.side.load_end_ns, self.side.load_end_ns)
        return healed_ns - self.side.load_start_ns

    def position(self, at_ns: int, count: int) -> int:
        """Return the one of ``count`` equal intervals that has this time, or the nearest one."""
        length_ns = max(self.end_ns, self.axis_end_ns) - self.start_ns
        index = (at_ns - self.start_ns) * count // max(length_ns, 1)
        return min(max(index, 0), count - 1)


def timeline_blocks(runs: Sequence[RunFindings], width: int) -> Iterator[Block]:
    """Yield the timeline of each system in each variant; of several seeds, that of the first."""
    lanes = [_Lane(column.series, column.variant) for column in columns_of(runs)]
    lanes = [lane for lane in lanes if lane.faults]
    # Latencies on simulated disks cannot be compared with those on real disks.
    is_mixed = have_mixed_disks([lane.side for lane in lanes])
    drawn = [
        lane
        for lane in lanes
        if lane.side.latency_points and not (is_mixed and lane.side.simulated_disks)
    ]
    if drawn:
        seeds = {run.seed for run in runs}
        seed = f"Seed {drawn[0].side.seed}. " if len(seeds) > 1 else ""
        lines, captions = _draw(drawn, width, seed)
        yield Drawing(lines, [*captions, *_failover_lines(lanes)])
    else:
        yield from map(Paragraph, _failover_lines(lanes))


def _draw(lanes: Sequence[_Lane], width: int, prefix: str) -> tuple[list[Line], list[Span]]:
    """Return the lines of the timeline, and the captions that explain its symbols and faults."""
    name_width = max(cell_len(lane.name) for lane in lanes) + COLUMN_GAP
    has_names_above = width - name_width < max(_WIDTH_MIN, width // 2)
    indent = 0 if has_names_above else name_width
    length = width - indent
    peak_ms = _peak_latency_ms(lanes)
    groups = _group_by_axis(lanes)
    lines: list[Line] = []
    faults: list[str] = []
    symbols: set[str] = set()
    for group in groups:
        axis, described = _draw_axis(group, length)
        lines.append([Span(" " * indent + axis)])
        if len(groups) > 1:
            names = join_names([lane.series.full_name for lane in group])
            described = [f"{names}: {text}" for text in described]
        faults += described
        for lane in group:
            bars = _draw_requests(lane, length, peak_ms)
            symbols.update(bars)
            if has_names_above:
                lines += [[Span(lane.name)], [Span(bars)]]
            else:
                lines.append([Span(align_left(lane.name, indent) + bars)])
    peak = format_duration_ns(round(peak_ms * MILLISECOND_NS))
    legend = f"{prefix}Height: slowest answer ({BARS[-1]} {peak})."
    if SOME_FAILED in symbols:
        legend += f" {SOME_FAILED}: some requests failed."
    if ALL_FAILED in symbols:
        legend += f" {ALL_FAILED}: all failed."
    return lines, [Span(legend, "note"), *map(Span, faults)]


def _peak_latency_ms(lanes: Sequence[_Lane]) -> float:
    """Return the latency of a full bar. It is at least that of a slow request, to hide noise."""
    peak_ms = SLOW_REQUEST_NS / MILLISECOND_NS
    for lane in lanes:
        for point in lane.side.latency_points:
            if point.outcome == "ok":
                peak_ms = max(peak_ms, point.latency_ms)
    return peak_ms


def _group_by_axis(lanes: Sequence[_Lane]) -> list[list[_Lane]]:
    """Group the runs that have a similar length, and the same faults at about the same times."""
    groups: list[list[_Lane]] = []
    for lane in lanes:
        group = next((group for group in groups if _have_same_axis(group[0], lane)), None)
        if group is None:
            groups.append([lane])
        else:
            group.append(lane)
    for group in groups:
        end_ns = max(lane.end_ns for lane in group)
        group[:] = [replace(lane, axis_end_ns=end_ns) for lane in group]
    return groups


def _have_same_axis(first: _Lane, second: _Lane) -> bool:
    if [fault.number for fault in first.faults] != [fault.number for fault in second.faults]:
        return False
    shorter_ns, longer_ns = sorted([first.end_ns, second.end_ns])
    if shorter_ns < _SHARED_AXIS_FRACTION_MIN * longer_ns:
        return False
    pairs = [(first.start_ns, second.start_ns)]
    for ours, theirs in zip(first.faults, second.faults, strict=True):
        pairs.append((first.injected_ns(ours), second.injected_ns(theirs)))
        if _has_end(first, ours) or _has_end(second, theirs):
            pairs.append((first.healed_ns(ours), second.healed_ns(theirs)))
    return all(abs(a - b) <= _SHARED_AXIS_TOLERANCE * first.end_ns for a, b in pairs)


def _draw_requests(lane: _Lane, length: int, peak_ms: float) -> str:
    """Return a symbol for each column. At a low rate, an interval spans several columns."""
    points = lane.side.latency_points
    span = ceil(length * _REQUESTS_PER_INTERVAL_MIN / len(points))
    span = max(min(span, length // _INTERVALS_MIN), 1)
    # An interval begins at the first fault, so that no effect is drawn before its cause.
    origin = lane.position(lane.injected_ns(lane.faults[0]), length)
    intervals: defaultdict[int, list[LatencyPoint]] = defaultdict(list)
    for point in points:
        column = lane.position(point.at_ns - lane.side.load_start_ns, length)
        intervals[(column - origin) // span].append(point)
    return "".join(_symbol(intervals[(at - origin) // span], peak_ms) for at in range(length))


def _symbol(points: Sequence[LatencyPoint], peak_ms: float) -> str:
    if not points:
        return " "
    latencies_ms = [point.latency_ms for point in points if point.outcome == "ok"]
    if len(latencies_ms) < len(points):
        return SOME_FAILED if latencies_ms else ALL_FAILED
    height = ceil(len(BARS) * max(latencies_ms) / peak_ms)
    return BARS[max(height, 1) - 1]


def _draw_axis(group: Sequence[_Lane], length: int) -> tuple[str, list[str]]:
    """Return the line above the requests, and the descriptions of the faults that it numbers.

    A single fault is described in the line itself, if it has room.
    """
    lane = group[0]
    faults = lane.faults
    columns = [lane.position(lane.injected_ns(fault), length) for fault in faults]
    texts = [
        f"{_describe_period(lane, fault)}: {_describe_fault(group, index)}"
        for index, fault in enumerate(faults)
    ]
    if len(lane.side.faults) == 1 and columns[0] + cell_len(texts[0]) <= length:
        axis, described = " " * columns[0] + texts[0], []
    else:
        axis = _number_faults(lane, columns, length)
        described = [f"Fault {f.number}, {text}." for f, text in zip(faults, texts, strict=True)]
        if hidden := described[_FAULTS_MAX:]:
            described[_FAULTS_MAX:] = [f"The report has {pluralize(len(hidden), 'more fault')}."]
    start, end = _format_seconds(lane.start_ns), _format_seconds(lane.axis_end_ns)
    if len(start) < min(columns):
        axis = start + axis[len(start) :]
    if cell_len(axis) + len(end) < length:
        axis = align_left(axis, length - len(end)) + end
    return axis, described


def _number_faults(lane: _Lane, columns: Sequence[int], length: int) -> str:
    """Return a line with each fault's number at its start, and dashes until its end."""
    line = [" "] * length
    for fault, column in zip(lane.faults, columns, strict=True):
        if _has_end(lane, fault):
            end = lane.position(lane.healed_ns(fault), length)
            line[column:end] = "-" * (end - column)
    for fault, column in zip(lane.faults, columns, strict=True):
        number = str(fault.number)
        line[column : column + len(number)] = number
    return "".join(line[:length]).rstrip()


def _has_end(lane: _Lane, fault: FaultRecord) -> bool:
    return not fault.momentary and lane.injected_ns(fault) < lane.healed_ns(fault) < lane.end_ns


def _describe_period(lane: _Lane, fault: FaultRecord) -> str:
    start, end = map(_format_seconds, (lane.injected_ns(fault), lane.healed_ns(fault)))
    return f"{start} to {end}" if _has_end(lane, fault) and start != end else start


def _describe_fault(group: Sequence[_Lane], index: int) -> str:
    """Describe a fault once. If it differed between the runs, say which ones had it."""
    names: dict[str, list[str]] = {}
    for lane in group:
        names.setdefault(_fault_words(lane, group, index), []).append(lane.series.full_name)
    if len(names) == 1:
        return next(iter(names))
    first, *others = (f"{words} with {join_names(own)}" for words, own in names.items())
    if len(others) == 1 and len(others[0]) <= _OTHER_FAULT_CHARACTERS_MAX:
        return f"{first}; {others[0]}"
    return f"{first}; the others differ"


def _fault_words(lane: _Lane, group: Sequence[_Lane], index: int) -> str:
    """Return the description of a fault; the leader-based side's, if it had the same target."""
    if lane.side.family == Family.LEADERLESS:
        leaders = [other for other in group if other.side.family == Family.LEADER]
        # A side that no variant changes runs only once.
        for other in [other for other in leaders if other.variant == lane.variant] or leaders:
            if _target(other, index) == _target(lane, index):
                return sanitize_prose(other.faults[index].words)
    return sanitize_prose(lane.faults[index].words)


def _target(lane: _Lane, index: int) -> tuple[str, list[str], list[set[str]]]:
    """Return a fault's kind and its nodes. The clients that joined a partition's sides vary."""
    fault = lane.faults[index]
    return fault.kind, fault.nodes, [set(side) & set(lane.side.nodes) for side in fault.sides]


def _format_seconds(at_ns: int) -> str:
    return f"{round(at_ns / SECOND_NS, 1):g} s"


def _failover_lines(lanes: Sequence[_Lane]) -> Iterator[Span]:
    for lane in lanes:
        described = [(each.fault, _describe_steps(lane.side, each)) for each in lane.side.failovers]
        replaced = [(fault, steps) for fault, steps in described if steps]
        for fault, steps in replaced[:_FAILOVERS_MAX]:
            subject = f"{lane.name}'s failover"
            if lane.series.label:
                subject = f"Failover of {lane.series.full_name}"
            cause = f" in fault {fault}" if len(lane.side.faults) > 1 else ""
            yield Span(f"{subject}{cause}: {steps}")
        if hidden := replaced[_FAILOVERS_MAX:]:
            yield Span(f"{lane.name} had {pluralize(len(hidden), 'more failover')}.")


def _describe_steps(side: SideFindings, failover: Failover) -> str:
    """Return the time from the fault to each observed step, or "" if no leader was elected."""
    steps = {step.name: step for step in failover.steps if step.at_ns is not None}
    if StepName.ELECTED not in steps:
        return ""
    elected_ns = steps[StepName.ELECTED].at_ns
    leaders = (p.node for p in side.roles if p.role == "leader" and p.start_ns == elected_ns)
    labels = {
        StepName.DETECTED: "detected",
        StepName.ELECTED: f"{sanitize_prose(next(leaders, 'leader'))} elected",
        StepName.FIRST_WRITE: "first write",
    }
    clauses: list[str] = []
    for name, label in labels.items():
        if name in steps:
            after = format_duration_ns(steps[name].after_fault_ns or 0)
            clauses.append(f"{label} {after}" if clauses else f"{label} after {after}")
    return ", ".join(clauses)
