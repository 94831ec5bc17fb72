"""The table of a run with many variants, which has a row for each of them and no phases."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.request_counts import RequestCounts, request_kinds
from replication.plan.metrics import Unit, find_metric, metric_unit
from replication.plan.quantity import median_of_runs
from replication.report.documents.figures import Absence, Amount, Fraction, Value, is_nothing
from replication.report.documents.model import Cell, Span, Table
from replication.report.labels.figure_rows import (
    MEDIAN_OF_SEEDS,
    WORST_SEED,
    Columns,
    FigureRow,
    has_seeds,
    is_withheld,
    name_columns,
    read_alike,
    sides_of,
    with_statistic,
)
from replication.report.labels.table_rows import REFUSALS
from replication.report.labels.variants import swept_setting
from replication.report.sections import metric_rows
from replication.report.sections.phase_rows import whole_run_requests
from replication.report.sections.run_table import explain_signs, run_table
from replication.wording.phrases import join_names, lower_first, upper_first

_RARE_VARIANTS_MAX = 4  # a sentence can replace a column that is 0 for all other variants


@dataclass(frozen=True, slots=True)
class _Measure:
    """One figure of each variant: that of its median seed, and that of its worst."""

    typical: FigureRow
    worst: Sequence[Value]
    includes_warm_up: bool = False


def variant_tables(
    columns: Columns, named: Sequence[str], explanations: Sequence[str]
) -> list[Table]:
    """Return the table with a row for each variant, and then its forms for a narrow terminal.

    The narrower forms have sentences in place of the columns that the scenario did not ask for, if
    those are 0 for most variants. The last form has a column for each variant.
    """
    systems = [column.system for column in columns]
    columns = sorted(columns, key=lambda column: systems.index(column.system))
    named = named or _default_metrics(sides_of(columns))
    is_sweep = any("=" in column.label for column in columns)
    if is_sweep and not any(map(_is_latency, named)):
        named = [*named, *_median_latencies(sides_of(columns))]
    measures = [*_metric_measures(metric_rows.named_values(columns, named))]
    reliability = [_Measure(row, row.values) for row in metric_rows.reliability_rows(columns)]
    failures, spared = _failure_measures(columns, named)
    wrong_data = _metric_measures(metric_rows.wrong_data_values(columns, named))
    measures = [*reliability, *measures, *failures, *wrong_data]
    notes = [f"No {join_names(spared, None, 'or')} failed."] if spared else []
    notes += [*_describe_late_answers(columns), *explanations]
    if labels := [lower_first(each.typical.label) for each in measures if each.includes_warm_up]:
        notes.append(f"The counts of {join_names(labels, None)} include the warm-up.")
    rows = []
    for measure in measures:
        if has_seeds(columns):
            rows.append(
                replace(measure.typical, label=f"{measure.typical.label} ({MEDIAN_OF_SEEDS})")
            )
            rows.append(replace(measure.typical, label=WORST_SEED, values=measure.worst, indent=1))
        else:
            rows.append(measure.typical)
    note = " ".join([*notes, *explain_signs(rows)])
    return [
        replace(_by_variant(columns, measures), note=note),
        *_narrower_tables(columns, measures, named, note),
        run_table(columns, rows, notes),
    ]


def _narrower_tables(
    columns: Columns, measures: Sequence[_Measure], named: Sequence[str], note: str
) -> Iterator[Table]:
    """Yield the table with percentages, and then with one more sentence in place of a column."""
    kept = [_with_percentages(measure) for measure in measures]
    yield replace(_by_variant(columns, kept), note=note)
    figures = []
    for measure in kept:
        pairs = zip(columns, measure.worst, strict=True)
        texts = [f"{value} with {each.full_name}" for each, value in pairs if not is_nothing(value)]
        if measure.typical.metric not in named and 0 < len(texts) <= _RARE_VARIANTS_MAX:
            figures.append((measure, texts))
    sentences: dict[str, None] = {}
    for measure, texts in sorted(figures, key=lambda pair: len(pair[1])):
        kept.remove(measure)
        label = with_statistic(measure.typical.label, WORST_SEED, columns)
        sentences[f"{label}: {join_names(texts, None)}, and otherwise 0."] = None
        yield replace(_by_variant(columns, kept), note=" ".join([*sentences, note]))


def _with_percentages(measure: _Measure) -> _Measure:
    def convert(values: Sequence[Value]) -> list[Value]:
        cells: list[Value] = []
        for value in values:
            if isinstance(value, Fraction):
                cells.append(Amount("fault-failed", value.count / value.total))
            else:
                cells.append(value)
        return cells

    typical = replace(measure.typical, values=convert(measure.typical.values))
    return replace(measure, typical=typical, worst=convert(measure.worst))


def _default_metrics(sides: Sequence[SideFindings]) -> list[str]:
    """Return the metrics for a scenario that names none. They differ even if nothing failed."""
    names = ["throughput"] if any(side.closed_loop for side in sides) else []
    if any(side.faults for side in sides):
        names += [f"{kind.removesuffix('s')}-outage" for kind in request_kinds(sides)[:1]]
    return names + _median_latencies(sides)


def _median_latencies(sides: Sequence[SideFindings]) -> list[str]:
    return [f"{kind.removesuffix('s')}-p50" for kind in request_kinds(sides)]


def _is_latency(name: str) -> bool:
    metric = find_metric(name)
    is_outage = metric is not None and metric.is_outage
    is_of_requests = metric is None or bool(metric.operation)
    return metric_unit(name) is Unit.DURATION and is_of_requests and not is_outage


def _metric_measures(found: Sequence[metric_rows.MetricValues]) -> Iterator[_Measure]:
    for values in found:
        row = FigureRow(
            values.label,
            values.medians,
            metric=values.metric.name,
            is_outage=values.metric.is_outage,
        )
        yield _Measure(row, values.worst, values.includes_warm_up)
        if refused := metric_rows.refusals(values):
            yield _Measure(FigureRow(upper_first(REFUSALS), refused), refused)


def _failure_measures(columns: Columns, named: Sequence[str]) -> tuple[list[_Measure], list[str]]:
    """Return the failed reads and writes, and the kinds of request of which none failed."""
    measures, spared = [], []
    for requests in whole_run_requests(columns):
        metric = f"unserved-{requests.kind}"
        if metric in named:
            continue
        if not (requests.count(lambda each: each.failed) or is_withheld(metric, sides_of(columns))):
            spared.append(requests.kind.removesuffix("s"))
            continue
        # A denominator that all runs share is stated once, which makes the column narrower.
        totals = {each.count for own in requests.counts for each in own}
        label = f"{upper_first(requests.kind)} failed"
        if len(totals) == 1:
            label += f", of {min(totals):,}"
        typical: list[Value] = []
        worst: list[Value] = []
        for column, own in zip(columns, requests.counts, strict=True):
            if is_withheld(metric, sides_of([column])):
                typical.append(Absence.NOT_MODELLED)
                worst.append(Absence.NOT_MODELLED)
                continue
            typical.append(_failed(own, median_of_runs, with_total=len(totals) > 1))
            worst.append(_failed(own, max, with_total=len(totals) > 1))
        measures.append(_Measure(FigureRow(label, typical), worst))
    return measures, spared


def _describe_late_answers(columns: Columns) -> Iterator[str]:
    """Yield a sentence on the requests that have not failed, but had to wait out a fault."""
    late = []
    for column in columns:
        if any(each.count(lambda counts: counts.late) for each in whole_run_requests([column])):
            late.append(column)
    if late:
        variants = "every variant" if len(late) == len(columns) else name_columns(late, columns)
        yield f"With {variants}, some requests were answered only after a fault had ended."


def _failed(
    counts: Sequence[RequestCounts],
    choose: Callable[[list[tuple[int, int]]], tuple[int, int]],
    *,
    with_total: bool,
) -> Value:
    if not counts:
        return Absence.NOT_APPLICABLE
    failed, total = choose([(each.failed, each.count) for each in counts])
    return Fraction(failed, total) if with_total else Amount("unserved-writes", failed)


def _by_variant(columns: Columns, measures: Sequence[_Measure]) -> Table:
    """Return the rows below the name of their system. Several seeds take two rows."""
    setting, labels = swept_setting([column.label for column in columns])
    no_values = [""] * len(measures)
    lines: list[list[Cell]] = []
    for position, (column, label) in enumerate(zip(columns, labels, strict=True)):
        previous = columns[position - 1] if position else None
        if label and not (previous and previous.system == column.system):
            lines.append([column.system, *no_values])
        name = Span(label, indent=1) if label else Span(column.system)
        typical = [measure.typical.values[position] for measure in measures]
        worst = [measure.worst[position] for measure in measures]
        if not has_seeds(columns):
            lines.append([name, *map(str, typical)])
        elif read_alike(typical, worst):
            lines.append(
                [replace(name, text=f"{name.text} (median and worst seed)"), *map(str, typical)]
            )
        else:
            lines.append(
                [replace(name, text=f"{name.text} ({MEDIAN_OF_SEEDS})"), *map(str, typical)]
            )
            lines.append([Span(WORST_SEED, indent=name.indent + 1), *map(str, worst)])
    heads = [lower_first(measure.typical.label) for measure in measures]
    return Table([setting, *heads], lines if measures else [], content="numbers")
