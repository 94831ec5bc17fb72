"""The table of the short summary: the measures with their limits, and the failures of each fault.

The counts of its phases add up to their total. Regions and the sides of a partition get
rows only if their clients fared differently. With more than two columns, a limit that was met is
shown only if it applies to all of them.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import permutations
from operator import attrgetter

from replication.analysis.findings import ExpectationResult
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.analysis.request_counts import request_kinds
from replication.checker.findings import Verdict, worst_verdict
from replication.plan.metrics import BY_REGION, Metric, metric_path
from replication.plan.quantity import BelowRange
from replication.report.documents.figures import Absence, Amount, Fraction, Value
from replication.report.documents.series import Series
from replication.report.labels.figure_rows import (
    Columns,
    FigureRow,
    has_seeds,
    is_measured,
    is_withheld,
    name_columns,
    read_alike,
    sides_of,
)
from replication.report.labels.phase_names import common_phases, short_headings
from replication.report.labels.table_rows import expand_metric
from replication.report.labels.variants import Column
from replication.report.sections import metric_rows
from replication.report.sections.metric_rows import MetricValues
from replication.report.sections.phase_rows import client_groups, whole_run_requests
from replication.report.sections.request_rows import RequestRows
from replication.wording.phrases import join_names, upper_first

_PHASES_MAX = 8  # with more, as in a storm of faults, the table has only the total
# A group gets a row if this many of its requests were affected, and this much more of them.
_AFFECTED_MIN, _WORSE_FRACTION = 10, 0.25
_WORSE_FACTOR = 3  # by which the reads or the writes must fail more often to get a row
# Regions get rows if one's latency exceeds another's by this factor, and by this many milliseconds.
_SLOWER_FACTOR, _SLOWER_MS = 1.25, 10
_Results = list[list[ExpectationResult]]  # of each column


def short_rows(
    compared: Sequence[Column], named: Sequence[str], *, with_phases: bool, has_events: bool
) -> tuple[list[FigureRow], list[ExpectationResult]]:
    """Return the rows, and the expectations whose limit and figure these rows show.

    If the summary ``has_events``, the rows omit delays, and the limits that were met.
    """
    columns = [column.series for column in compared]
    limits = _limits(compared)
    if has_events:
        limits = {path: results for path, results in limits.items() if not _are_met(results)}
    found = _metrics(columns, named, has_limits=bool(limits))
    marks = {}
    for path, results in limits.items():
        is_common = all(results) and len({each.limit for own in results for each in own}) == 1
        if is_common or len(columns) <= 2 or not _are_met(results):
            marks[_position(found, metric_rows.values_at(columns, path))] = results
    for values in metric_rows.wrong_data_values(columns, named):
        _position(found, values)
    has_regional_rows = any(each.metric.path.startswith("regions.") for each in found)
    rows = [*metric_rows.reliability_rows(columns)] if len(sides_of(columns)) > 2 else []
    for position, values in enumerate(found):
        names_warm_up = values.includes_warm_up and values.metric.name == "acknowledged-writes"
        first, *details = metric_rows.metric_rows(replace(values, includes_warm_up=names_warm_up))
        rows += [_with_limits(first, columns, marks[position]) if position in marks else first]
        rows += details
        if (position in marks or not named) and not has_regional_rows:
            rows += _region_rows(columns, values.metric)
    # A row has the median of several seeds, which need not be the figure that missed its limit.
    marked = (each for results in marks.values() for own in results for each in own)
    shown = [r for r in marked if r.verdict is Verdict.VIOLATED and not has_seeds(columns)]
    fields = ["given_up", "failed"] if has_events else ["given_up", "late", "slow", "failed"]
    return [*rows, *_outcome_rows(compared, fields, with_phases=with_phases)], shown


def _limits(compared: Sequence[Column]) -> dict[str, _Results]:
    """Return the results of the expectations on each metric, by its path."""
    limits: dict[str, _Results] = {}
    for position, column in enumerate(compared):
        for result in (each for run in column.runs for each in run.expectations):
            if result.measure and result.side == column.series.family and not column.is_control:
                own = limits.setdefault(metric_path(result.measure), [[] for _ in compared])
                own[position].append(result)
    return limits


def _with_limits(row: FigureRow, columns: Columns, results: _Results) -> FigureRow:
    """Add the limits to the label of a row, and their verdicts to its cells."""
    limited: dict[str, list[Series]] = {}
    for column, own in zip(columns, results, strict=True):
        for limit in dict.fromkeys(each.limit for each in own):
            limited.setdefault(limit, []).append(column)
    texts = [f"{limit} for {name_columns(own, columns)}" for limit, own in limited.items()]
    label = f"{row.label}, expected {join_names(texts if len(texts) > 1 else [*limited], None)}"
    verdicts = [worst_verdict(each.verdict for each in own) if own else None for own in results]
    return replace(row, label=label, verdicts=verdicts)


def _metrics(columns: Columns, named: Sequence[str], *, has_limits: bool) -> list[MetricValues]:
    """Return the measures and any outage; without measures or limits, also the median latencies."""
    sides = sides_of(columns)
    operations = [kind.removesuffix("s") for kind in request_kinds(sides)]
    has_faults = any(side.faults for side in sides)
    names = [*named]
    for outage in (f"{operation}-outage" for operation in operations if has_faults):
        lengths = [metric_value(side, outage) for side in sides]
        is_proven = any(each and not isinstance(each, BelowRange) for each in lengths)
        if is_proven or not (named or any(isinstance(each, BelowRange) for each in lengths)):
            names.append(outage)
            break
    if not named and any(side.closed_loop and side.slices is None for side in sides):
        names += (name for name in ("throughput", "update-throughput") if is_measured(name, sides))
    for operation in () if named or has_limits else operations:
        median = f"slowest-phase-{operation}-p50" if has_faults else f"{operation}-p50"
        # If most requests of a phase failed, its row says more than a bound on their latency.
        if is_measured(median, sides) and not any(is_lower_bound(s, median) for s in sides):
            names.append(median)
    return metric_rows.named_values(columns, [*dict.fromkeys(names)])


def _position(found: list[MetricValues], values: MetricValues) -> int:
    """Return the position of a metric. It is appended, unless its row would repeat another."""
    for position, other in enumerate(found):
        if other.label == values.label and read_alike(other.medians, values.medians):
            return position
    found.append(values)
    return len(found) - 1


def _are_met(results: _Results) -> bool:
    return all(each.verdict is Verdict.VALID for own in results for each in own)


def _region_rows(columns: Columns, metric: Metric) -> list[FigureRow]:
    """Return a latency for the clients of each region, if it differs between them."""
    if not metric.path.startswith(("reads.", "writes.")) or not metric.is_latency:
        return []
    template = replace(metric, path=BY_REGION + metric.path, label_template="clients in {region}")
    rows = []
    for regional in expand_metric(columns, template):
        cells = metric_rows.metric_values(columns, regional).medians
        rows.append(FigureRow(regional.label, cells, indent=1))
    for cells in map(list, zip(*(row.values for row in rows), strict=True)):
        latencies_ms = [cell.value for cell in cells if isinstance(cell, Amount)] or [0]
        lowest_ms = min(latencies_ms)
        if max(latencies_ms) > max(_SLOWER_FACTOR * lowest_ms, lowest_ms + _SLOWER_MS):
            return rows
    return []


def _outcome_rows(
    compared: Sequence[Column], fields: Sequence[str], *, with_phases: bool
) -> Iterator[FigureRow]:
    """Yield the requests with each of the outcomes that these ``fields`` of the counts have.

    The rows of the faults count the failed requests, or else the slow ones if none failed.
    """
    columns = [column.series for column in compared]
    totals = [each for each in whole_run_requests(columns) if each.has_requests]
    failed = [each for each in totals if each.may_have_failures]
    is_slow = _is_mainly_slow(totals)
    by_phase = "slow" if is_slow and not failed else "failed"
    for field in fields:
        affected = [each for each in totals if each.count(attrgetter(field))]
        groups = [affected] if affected else []
        if field == "slow" and not is_slow:
            continue
        if field == "failed" and is_withheld("unserved-reads", sides_of(columns)):
            groups = [[each] for each in totals]
        elif field == "failed" and totals:
            groups = [failed or totals]
        for group in groups:
            requests = _together(group)
            label = upper_first(requests.labels[field])
            if field == "failed" and len(groups) == len(group) < len(totals):
                label += " (no read failed)" if requests.kind == "writes" else " (no write failed)"
            if field == "failed" and len(group) > 1:
                yield from _worse_kind(group)
            yield replace(next(requests.count_rows(label, attrgetter(field))), indent=0)
            if with_phases and field == by_phase:
                yield from _phase_rows(compared, [each.kind for each in group], field)


def _worse_kind(both: Sequence[RequestRows]) -> Iterator[FigureRow]:
    """Yield the failed reads or writes, if they are far more common than the other kind."""
    rows = [_count_row(upper_first(each.labels["failed"]), [each], "failed") for each in both]
    for row, other in permutations(rows):
        for ours, theirs in zip(row.values, other.values, strict=True):
            if not (isinstance(ours, Fraction) and isinstance(theirs, Fraction)):
                continue
            is_worse = ours.count * theirs.total > _WORSE_FACTOR * theirs.count * ours.total
            if is_worse and ours.count >= _AFFECTED_MIN:
                yield row
                return


def _is_mainly_slow(totals: Sequence[RequestRows]) -> bool:
    """Return whether any column had more slow requests than failed and blocked ones."""
    for own in _together(totals).counts if totals else ():
        if sum((each.slow or 0) - each.late - each.unserved for each in own) > 0:
            return True
    return False


def _phase_rows(
    compared: Sequence[Column], kinds: Sequence[str], field: str
) -> Iterator[FigureRow]:
    """Yield the count of an outcome during each fault, and in any other phase that had it."""
    columns = [column.series for column in compared]
    phases = common_phases(sides_of(columns))
    shown, all_groups = [], []
    for phase in phases:
        groups = {}
        for clients, both in client_groups(columns, phase).items():
            if own := [each for each in both if each.kind in kinds]:
                groups[clients] = _together(own)
        if phase.has_fault or any(each.count(attrgetter(field)) for each in groups.values()):
            shown.append(phase)
            all_groups.append(groups)
    if len(shown) > _PHASES_MAX:
        return
    runs = [run for column in compared for run in column.runs]
    for heading, groups in zip(short_headings(runs, shown, phases), all_groups, strict=True):
        if any(phase.has_fault for phase in phases):
            yield replace(_count_row(heading, [*groups.values()], field), indent=1, is_phase=True)
        yield from (replace(row, indent=2) for row in _group_rows(groups, field))


def _group_rows(groups: Mapping[str, RequestRows], field: str) -> Iterator[FigureRow]:
    """Yield the count of the clients that fared worse than others, and that of the others."""
    cells = {name: _count_row(name, [each], field).values for name, each in groups.items()}
    alike: dict[tuple[bool, ...], list[str]] = {}
    for name, own in cells.items():
        is_worse = tuple(map(_is_worse, own, zip(*cells.values(), strict=True)))
        alike.setdefault(is_worse, []).append(name)
    for is_worse, names in sorted(alike.items(), reverse=True) if len(alike) > 1 else ():
        label = join_names(names, None) if any(is_worse) or len(names) == 1 else "other clients"
        yield _count_row(label, [groups[name] for name in names], field)


def _is_worse(cell: Value, column: Sequence[Value]) -> bool:
    if not isinstance(cell, Fraction) or cell.count < _AFFECTED_MIN:
        return False
    lowest = min(
        each.count / each.total for each in column if isinstance(each, Fraction) and each.total
    )
    return cell.count / cell.total > lowest + _WORSE_FRACTION


def _count_row(label: str, parts: Sequence[RequestRows], field: str) -> FigureRow:
    if not parts:
        return FigureRow(f"{label}; no request was due")
    requests = replace(_together(parts), absence=Absence.EMPTY)
    return FigureRow(label, next(requests.count_rows(label, attrgetter(field))).values)


def _together(parts: Sequence[RequestRows]) -> RequestRows:
    """Return the requests of all ``parts``. Only their sums are meaningful, and not their seeds."""
    by_column = zip(*(part.counts for part in parts), strict=True)
    counts = [[each for own in column for each in own] for column in by_column]
    kind = parts[0].kind if len({part.kind for part in parts}) == 1 else "requests"
    return replace(parts[0], kind=kind, counts=counts)
