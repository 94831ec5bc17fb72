"""The report that compares several runs of a scenario, and links to each run's own report."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from replication.analysis.findings import RunFindings, Verdict
from replication.analysis.metrics.control import headline_metrics
from replication.analysis.metrics.lookup import have_mixed_disks, metric_value
from replication.plan.metrics import Metric
from replication.report.charts import series_timelines, sweep
from replication.report.documents.formats import sanitize, sanitize_prose
from replication.report.documents.model import (
    Block,
    Cell,
    Chart,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
    Table,
    join_lines,
)
from replication.report.labels.changed_settings import DEFAULT, changed_settings
from replication.report.labels.run_setup import setup_facts
from replication.report.labels.variants import (
    columns_of,
    group_by_variant,
    report_link,
    scenario_title,
)
from replication.report.labels.verdicts import variant_name
from replication.report.notes.collect import collapsed_notes, collect_notes, note_paragraphs
from replication.report.pages import summary
from replication.report.pages.topic_reports import topic_page_links
from replication.report.sections.capacity import capacity_chart, steps_table
from replication.report.sections.checks import violation_blocks
from replication.report.sections.mechanism_trace import trace_answer, trace_blocks
from replication.wording.notes import Priority

CHARTS_MAX = 4  # of metrics on a page
_AVAILABILITY = "fault-writes-acknowledged"
_DEFAULT_METRICS = ("throughput", "write-p50", "read-p50")  # for a scenario that names none


def sweep_report(runs: Sequence[RunFindings]) -> Document:
    """Return headlines, the table, charts, expectations, and what each variant changes."""
    groups = group_by_variant(runs)
    changes = changed_settings({name: group[0] for name, group in groups.items()})
    columns = columns_of(runs)
    variants = [sweep.Variant(c.series, changes[c.variant], c.is_control) for c in columns]
    blocks: list[Block] = [*trace_answer(runs), *summary.headline_blocks(runs)]
    blocks += (Paragraph(link, "small") for link in topic_page_links(runs))
    blocks += trace_blocks(runs, is_drawn=True)
    notes = collect_notes(runs)
    blocks += note_paragraphs(notes, Priority.WARNING)
    blocks += summary.advice_blocks(runs)
    has_many_columns = summary.has_many_columns(runs)
    blocks.append(setup_facts(runs, with_faults=has_many_columns))
    blocks.append(summary.variant_table(runs) if has_many_columns else summary.main_table(runs))
    metrics = _main_metrics(runs)
    blocks += filter(None, [capacity_chart("", [c.series for c in columns if not c.is_control])])
    blocks += _metric_charts(metrics, variants)
    blocks += summary.note_blocks(runs, notes)
    blocks += summary.command_blocks(runs)
    if has_many_columns:
        blocks += [Heading("Each phase"), summary.main_table(runs)]
    blocks += [Heading("Variants and runs"), _runs_table(groups, changes)]
    with_writes = [c.series for c in columns if all("writes" in s.availability for s in c.sides)]
    typical_by = metrics[0].path if metrics else "acknowledged-writes"
    if chart := series_timelines.writes_chart("", with_writes, typical_by):
        blocks += [Heading("Writes over time"), chart]
    blocks += _evidence(runs)
    blocks.append(collapsed_notes(note for note in notes if note.is_detail))
    question = sanitize_prose(runs[0].question)
    if title := scenario_title(runs):
        return Document(sanitize_prose(title), blocks, question)
    return Document(question or sanitize_prose(runs[0].title), blocks)


def _evidence(runs: Sequence[RunFindings]) -> Iterator[Details]:
    """Yield what the table rests on, so that the page is complete without the runs' reports."""
    steps = []
    for column in columns_of(runs):
        if table := steps_table(column.sides[0]):
            title = f"{column.series.full_name}, seed {column.sides[0].seed}"
            steps.append(replace(table, title=title))
    yield Details("Steps of the load", steps, "steps")
    for run in runs:
        if any(side.verdict is Verdict.VIOLATED for side in run.sides.values()):
            title = f"The first run that violated a guarantee: {variant_name(run)}, seed {run.seed}"
            yield Details(title, [*violation_blocks(sanitize(run))], "findings")
            return


def _metric_charts(metrics: Sequence[Metric], variants: Sequence[sweep.Variant]) -> Iterator[Chart]:
    """Yield a chart for each metric. In a sweep over the rate, the curves of latency come first."""
    by_operation = sweep.rate_charts(variants)
    yield from by_operation.values()
    shown = {f"{operation}-{name}" for operation in by_operation for name in ("p50", "p99")}
    for metric in metrics:
        if metric.name not in shown and (chart := sweep.metric_chart(metric, variants)):
            yield chart


def _main_metrics(runs: Sequence[RunFindings]) -> list[Metric]:
    """Return the metrics to chart: those of the headline, then the scenario's other main ones."""
    metrics = [*headline_metrics(runs[0].answer_form), *headline_metrics("", runs[0].measures)]
    metrics = metrics or headline_metrics("", _DEFAULT_METRICS)
    sides = [side for run in runs for side in run.sides.values()]
    # Without this chart, a variant that refuses writes but has no outage would look unaffected.
    if any(metric_value(side, _AVAILABILITY) not in (None, 1) for side in sides):
        metrics += headline_metrics("", [_AVAILABILITY])
    mixed = have_mixed_disks(sides)
    comparable = (metric for metric in metrics if not (mixed and metric.is_latency))
    return list(dict.fromkeys(comparable))[:CHARTS_MAX]


def _runs_table(
    groups: Mapping[str, Sequence[RunFindings]], changes: Mapping[str, Mapping[str, str]]
) -> Table:
    """Return a row for each variant, with the settings that it changes and links to its runs."""
    has_changes = any(changes.values())
    rows: list[list[Cell]] = []
    for name, runs in groups.items():
        settings = [
            Span(sanitize_prose(f"{path}={value}"), "code")
            for path, value in changes[name].items()
            if value != DEFAULT
        ] or [Span("none", "note")]
        links = (Span(f"seed {run.seed}", "", report_link(run), run.again) for run in runs)
        rows.append([name, *([settings] if has_changes else []), [join_lines(links, ", ")]])
    return Table(["Variant", *(["Changes"] if has_changes else []), "Reports"], rows)
