"""Draws the requests of runs with faults as lines of text.

A character stands for the requests of its interval, as ``served_requests`` assigns them. Its
height is the latency of the slowest one, on a linear scale that all lines share.

Requests count as they do in the table. Neither a refused compare-and-set nor a request that waited
for the end of a fault has failed, and a request that a fault affected in flight is drawn at the
fault. If that empties the interval in which it was due, the interval looks like the next one, so
that a gap means that no request was due. The warm-up is not drawn.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from math import ceil

from rich.cells import cell_len

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.lookup import have_mixed_disks
from replication.analysis.records.requests import RequestInterval
from replication.history import FaultRecord
from replication.report.documents.aligned_table import GAP
from replication.report.documents.cells import align_left
from replication.report.documents.model import Block, Drawing, Line, Span
from replication.report.documents.terminal import BARS
from replication.report.labels.shown_seed import runs_of_shown_seed
from replication.report.sections.timeline_lanes import Lane, lanes_of
from replication.wording.amounts import MILLISECOND_NS, SECOND_NS, format_duration_ns

SOME_FAILED, ALL_FAILED = "x", "X"
_FAILURES = {
    frozenset([SOME_FAILED]): " At x, some requests failed.",
    frozenset([ALL_FAILED]): " At X, all requests failed.",
    frozenset([SOME_FAILED, ALL_FAILED]): " At x some failed, and at X all.",
}
_FAULT = "fault"
_WIDTH_MIN = 20  # of a line, without its name
_REQUESTS_PER_INTERVAL_MIN = 6  # on average; with fewer, many intervals would be empty by chance
_INTERVALS_MIN = 10
_SHARED_AXIS_TOLERANCE = 0.03  # of the run's length
_SHARED_AXIS_FRACTION_MIN = 0.5  # that a shorter run must fill


def timeline_blocks(runs: Sequence[RunFindings], width: int) -> Iterator[Block]:
    """Yield the timeline of each system in each variant; of several seeds, that of one.

    A timeline in which no request failed or was slow would add nothing to the table.
    """
    lanes = lanes_of(runs_of_shown_seed(runs))
    # Latencies on simulated disks cannot be compared with those on real disks.
    is_mixed = have_mixed_disks([lane.side for lane in lanes])
    drawn = [
        lane
        for lane in lanes
        if lane.side.latency_points and not (is_mixed and lane.side.simulated_disks)
    ]
    if any(map(_is_eventful, drawn)):
        has_seeds = len({run.seed for run in runs}) > 1
        yield _draw(drawn, width, f"This is seed {drawn[0].side.seed}. " if has_seeds else "")


def _is_eventful(lane: Lane) -> bool:
    slow_ms = lane.side.slow_request_ns / MILLISECOND_NS
    intervals = lane.side.request_charts.intervals
    return any(interval.failed or interval.slowest_ms > slow_ms for interval in intervals)


def _draw(lanes: Sequence[Lane], width: int, prefix: str) -> Drawing:
    """Return the lines of the timeline, and the caption that explains its symbols."""
    name_width = max(cell_len(lane.name) for lane in lanes) + GAP
    has_names_above = width - name_width < max(_WIDTH_MIN, width // 2)
    indent = 0 if has_names_above else name_width
    length = width - indent
    peak_ms = _peak_latency_ms(lanes)
    lines: list[Line] = []
    symbols: set[str] = set()
    has_gaps = has_bare_numbers = False
    for group in _group_by_axis(lanes):
        axis = _draw_axis(group[0], length)
        lines += [[Span(" " * indent + line)] for line in axis]
        has_bare_numbers |= not any(_FAULT in line for line in axis)
        drawn = [(lane, _draw_requests(lane, length, peak_ms)) for lane in group]
        for name, bars in _name_lines(drawn, lanes):
            symbols.update(bars)
            has_gaps |= " " in bars.strip()
            if has_names_above:
                lines += [[Span(name)], [Span(bars)]]
            else:
                lines.append([Span(align_left(name, indent) + bars)])
    peak = format_duration_ns(round(peak_ms * MILLISECOND_NS))
    legend = f"{prefix}Bars show the slowest request, up to {peak}."
    legend += _FAILURES.get(frozenset(symbols & {SOME_FAILED, ALL_FAILED}), "")
    if has_bare_numbers:
        legend += " A number marks the start of a fault."
    if has_gaps:
        legend += " In a gap, no request was due."
    if any(lane.side.request_charts.is_sample for lane in lanes):
        legend += " Only a sample of the requests was stored."
    return Drawing(lines, [Span(legend, "note")])


def _name_lines(drawn: Sequence[tuple[Lane, str]], lanes: Sequence[Lane]) -> list[tuple[str, str]]:
    """Return the name and the bars of each line. A system whose variants look alike has one."""
    named = []
    for lane, bars in drawn:
        system = lane.series.system
        variants = sum(other.series.system == system for other in lanes)
        alike = sum(other.series.system == system and own == bars for other, own in drawn)
        line = (system if alike == variants > 1 else lane.name, bars)
        if line not in named:
            named.append(line)
    return named


def _peak_latency_ms(lanes: Sequence[Lane]) -> float:
    """Return the latency of a full bar. It is at least that of a slow request, to hide noise."""
    peak_ms = max(lane.side.slow_request_ns for lane in lanes) / MILLISECOND_NS
    for lane in lanes:
        for interval in lane.side.request_charts.intervals:
            peak_ms = max(peak_ms, interval.slowest_ms)
    return peak_ms


def _group_by_axis(lanes: Sequence[Lane]) -> list[list[Lane]]:
    """Group the runs that have a similar length, and the same faults at about the same times."""
    groups: list[list[Lane]] = []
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


def _have_same_axis(first: Lane, second: Lane) -> bool:
    if [fault.number for fault in first.faults] != [fault.number for fault in second.faults]:
        return False
    shorter_ns, longer_ns = sorted([first.end_ns, second.end_ns])
    if shorter_ns < _SHARED_AXIS_FRACTION_MIN * longer_ns:
        return False
    pairs = [(first.start_ns, second.start_ns)]
    for ours, theirs in zip(first.faults, second.faults, strict=True):
        pairs.append((first.injected_ns(ours), second.injected_ns(theirs)))
        if first.has_end(ours) or second.has_end(theirs):
            pairs.append((first.healed_ns(ours), second.healed_ns(theirs)))
    return all(abs(a - b) <= _SHARED_AXIS_TOLERANCE * first.end_ns for a, b in pairs)


def _draw_requests(lane: Lane, length: int, peak_ms: float) -> str:
    """Return a symbol for each column. At a low rate, an interval spans several columns."""
    parts = lane.side.request_charts.intervals
    requests = sum(part.served + part.failed for part in parts)
    span = ceil(length * _REQUESTS_PER_INTERVAL_MIN / max(requests, 1))
    span = max(min(span, length // _INTERVALS_MIN), 1)
    edges = _interval_edges(lane, length, span)
    intervals: list[list[RequestInterval]] = [[] for _ in edges[1:]]
    for part in parts:
        column = lane.position(part.start_ns - lane.side.load_start_ns, length)
        intervals[bisect_right(edges, column) - 1].append(part)
    line, following = "", BARS[0]
    for interval, (start, end) in reversed([*zip(intervals, pairwise(edges), strict=True)]):
        if any(part.served or part.failed for part in interval):
            following = _symbol(interval, peak_ms)
        line = (following if interval else " ") * (end - start) + line
    return line


def _interval_edges(lane: Lane, length: int, span: int) -> list[int]:
    """Return the first column of each interval of about ``span`` columns, and then ``length``.

    An interval begins at each fault, so that no effect is drawn before its cause.
    """
    injections = (lane.position(lane.injected_ns(fault), length) for fault in lane.faults)
    edges = []
    for start, end in pairwise(sorted({0, *injections, length})):
        count = max((end - start) // span, 1)
        edges += [start + index * (end - start) // count for index in range(count)]
    return [*edges, length]


def _symbol(parts: Sequence[RequestInterval], peak_ms: float) -> str:
    if any(part.failed for part in parts):
        return SOME_FAILED if any(part.served for part in parts) else ALL_FAILED
    height = ceil(len(BARS) * max(part.slowest_ms for part in parts) / peak_ms)
    return BARS[max(height, 1) - 1]


def _draw_axis(lane: Lane, length: int) -> list[str]:
    """Return the lines above the requests, with the start, the faults and the end."""
    first, *others = (_draw_faults(lane, faults, length) for faults in _stack_faults(lane, length))
    start, end = (f"{round(ns / SECOND_NS, 1):g} s" for ns in (lane.start_ns, lane.axis_end_ns))
    if first[: len(start) + 1].strip() or len(first) + len(end) >= length:
        first, others = "", [first, *others]
    return [align_left(start + first[len(start) :], length - len(end)) + end, *others]


def _columns_of(lane: Lane, fault: FaultRecord, length: int) -> range:
    """Return the columns in which a fault is active; at least that of its injection."""
    start = lane.position(lane.injected_ns(fault), length)
    if fault.momentary:
        return range(start, start + 1)
    if lane.healed_ns(fault) >= lane.end_ns:
        return range(start, length)
    return range(start, max(lane.position(lane.healed_ns(fault), length), start + 1))


def _stack_faults(lane: Lane, length: int) -> list[list[FaultRecord]]:
    """Put each fault on the first line on which it overlaps no other."""

    def follows(fault: FaultRecord, earlier: FaultRecord) -> bool:
        if _columns_of(lane, earlier, length).stop <= _columns_of(lane, fault, length).start:
            return True
        end_ns = lane.injected_ns(earlier) if earlier.momentary else lane.healed_ns(earlier)
        return end_ns < lane.injected_ns(fault)

    lines: list[list[FaultRecord]] = []
    for fault in sorted(lane.faults, key=lane.injected_ns):
        line = next((line for line in lines if follows(fault, line[-1])), [])
        if not line:
            lines.append(line)
        line.append(fault)
    return lines


def _draw_faults(lane: Lane, faults: Sequence[FaultRecord], length: int) -> str:
    """Return a line with each fault's number at its start, and dashes until its end."""
    spans = [_columns_of(lane, fault, length) for fault in faults]
    next_starts = [*(span.start for span in spans[1:]), length + 1]
    line = ""
    for fault, span, next_start in zip(faults, spans, next_starts, strict=True):
        # A space or a dash separates two numbers, and the word must not make a fault look longer.
        room = next_start - span.start - 1
        label = f"{_FAULT} {fault.number}"
        if len(label) > (room if fault.momentary else min(room, len(span))):
            label = str(fault.number) if len(str(fault.number)) <= room else ""
        line = line[: span.start].ljust(span.start) + label.ljust(len(span), "-")
    return line
