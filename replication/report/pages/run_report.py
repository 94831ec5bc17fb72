"""The report of one run: its table and its charts, then the details by topic."""

import tomllib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from importlib.resources import files
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.control import headline_metrics
from replication.analysis.metrics.lookup import have_mixed_disks
from replication.checker.findings import Verdict
from replication.history.steps import Trace
from replication.plan.metrics import WRITE
from replication.report.charts import run_timelines
from replication.report.charts.metric_charts import latency_chart
from replication.report.charts.run_requests import requests_chart
from replication.report.charts.trace import trace_chart
from replication.report.documents.formats import (
    EXPECTATION_LABELS,
    format_utc,
    sanitize,
    verdict_mark,
)
from replication.report.documents.model import (
    Block,
    Bullets,
    Details,
    Document,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.labels import table_rows
from replication.report.labels.run_setup import setup_facts
from replication.report.labels.variants import place_noun, series_of
from replication.report.labels.verdicts import describe_verdict
from replication.report.notes.collect import collapsed_notes, collect_notes, note_paragraphs
from replication.report.notes.hosts import hosts_table
from replication.report.pages import summary
from replication.report.pages.page_header import header_blocks
from replication.report.pages.topic_reports import topic_links, topic_sections
from replication.report.sections import checks, detail_tables
from replication.report.sections.capacity import capacity_chart, steps_table
from replication.report.sections.mechanism_trace import trace_answer, trace_blocks
from replication.report.sections.throughput import node_shares_chart, slices_table, throughput_chart
from replication.wording.amounts import DASH, format_exact_duration
from replication.wording.notes import Note, Priority


def for_display(run: RunFindings) -> RunFindings:
    """Return ``run`` with its text truncated and printable, as every report of one run needs it.

    If real disks were used too, it has no latency plots of simulated disks.
    """
    run = sanitize(run)
    for side in run.sides.values():
        if side.simulated_disks and have_mixed_disks(run.sides.values()):
            side.latency_points = []
    return run


def run_report(run: RunFindings, trace: Trace | None = None) -> Document:
    """Return the whole report. It begins with the trace if that explains why the run failed."""
    traced = [trace_chart(trace, "h2")] if trace else []
    is_answer = run.verdict is Verdict.VIOLATED
    link = checks.first_violation_link(run)
    notes = collect_notes([run])
    blocks: list[Block | None] = [
        *trace_answer([run]),
        *header_blocks(run, [summary.headline(run)], topic_links(run)),
        *summary.advice_blocks([run]),
        *note_paragraphs(notes, Priority.WARNING),
        *(traced if is_answer else []),
        Paragraph(Span("Step by step: the anomaly", href="#trace"))
        if traced and not is_answer
        else None,
        *trace_blocks([run], is_drawn=True),
        summary.main_table([run]),
        *_main_charts(run),
        *summary.note_blocks([run], notes),
        *summary.command_blocks([run]),
        Paragraph(link, "small") if link else None,
        *([] if is_answer else traced),
        *_details(run, notes),
    ]
    return Document(run.title, [*filter(None, blocks)], run.question)


def all_results(run: RunFindings, *, with_answer: bool = True) -> Iterator[Block]:
    """Yield every metric and the reason for every verdict, without the details by topic."""
    notes = collect_notes([run])
    if with_answer:
        yield from [*trace_answer([run]), *summary.headline_blocks([run]), *trace_blocks([run])]
        yield from note_paragraphs(notes, Priority.WARNING)
    yield setup_facts([run])
    yield summary.main_table([run])
    yield from _guarantees(run)
    yield from filter(None, map(steps_table, run.sides.values()))
    yield from _metric_tables(run)
    yield from checks.violation_blocks(run)
    yield collapsed_notes(note for note in notes if note.is_detail)
    yield Heading("Result")
    yield from summary.note_blocks([run], notes)


def _main_charts(run: RunFindings) -> Iterator[Block | None]:
    if any(side.capacity for side in run.sides.values()):
        yield capacity_chart("", [series_of([run], family, href="#steps") for family in run.sides])
    elif any(side.slices for side in run.sides.values()):
        all_series = [series_of([run], family, href="#slices") for family in run.sides]
        yield throughput_chart("", all_series)
        yield node_shares_chart("", all_series)
    else:
        yield from _latency_charts(run)
        sides = run.sides.values()
        has_requests = all(side.latency_points for side in sides)
        if has_requests:
            yield requests_chart(run)
        # A lost write looks like any other in the chart of the requests.
        if not has_requests or any(side.conflicts.lost_count for side in sides):
            yield run_timelines.outcomes_chart(run)


def _latency_charts(run: RunFindings) -> Iterator[Block]:
    """Yield the latency distributions, if the headline is about latencies only."""
    metrics = headline_metrics(run.answer_form, run.measures)
    if not all(metric.is_latency for metric in metrics):
        return
    all_series = [series_of([run], family, href="#measures") for family in run.sides]
    for kind in dict.fromkeys(metric.operation or WRITE for metric in metrics):
        if chart := latency_chart(f"{kind.capitalize()} latency", all_series, kind):
            yield replace(chart, data=None)


def _details(run: RunFindings, notes: Sequence[Note]) -> Iterator[Details]:
    def each_side(blocks_of: Callable[[SideFindings], Iterable[Block]]) -> Iterator[Block]:
        for side in run.sides.values():
            if blocks := [*blocks_of(side)]:
                yield from (Heading(side.title, 3), *blocks)

    def section(anchor: str, title: str, *blocks: Block | None) -> Details:
        return Details(title, [*filter(None, blocks)], anchor)

    yield from topic_sections(run)
    yield section("steps", "Steps of the load", *map(steps_table, run.sides.values()))
    yield section("slices", "Slices of the load", *map(slices_table, run.sides.values()))
    timeline = run_timelines.timeline_chart(run)
    yield section("timeline", "Latency and the role of each node over time", timeline)
    yield section(
        "convergence",
        "Convergence",
        run_timelines.divergence_chart(run),
        *each_side(detail_tables.convergence_blocks),
    )
    yield section(
        "findings",
        "Guarantees and check results",
        *_guarantees(run),
        *checks.violation_blocks(run),
        checks.coverage_table(run),
    )
    expectations = [_expectations_table(run)] if run.expectations else []
    yield section("expectations", "Expectations of the scenario", *expectations)
    yield section("measures", "All metrics", *_metric_tables(run))
    yield collapsed_notes(note for note in notes if note.is_detail)
    yield section("settings", "Scenario, seed and settings", *_settings_blocks(run))
    glossary = files("replication.report").joinpath("templates", "glossary.toml")
    terms = tomllib.loads(glossary.read_text(encoding="utf-8")).items()
    lines = [[Span(term, "strong"), Span(f": {meaning}")] for term, meaning in terms]
    yield section("words", "Glossary", Bullets(lines))


def _guarantees(run: RunFindings) -> Iterator[Block]:
    sides = run.sides.values()
    yield Bullets([[Span(side.title, "strong"), Span(f": {side.promise}")] for side in sides])
    yield Paragraph(f"{verdict_mark(run.verdict)}: {describe_verdict(run)}")
    yield from checks.verdict_tables(run)


def _metric_tables(run: RunFindings) -> Iterator[Table]:
    return table_rows.tables_by_subject(
        [series_of([run], family) for family in run.sides], run.measures, place_noun([run])
    )


def _expectations_table(run: RunFindings) -> Table:
    lines = [
        [
            result.place,
            result.side,
            result.words,
            result.observed,
            EXPECTATION_LABELS[result.verdict],
        ]
        for result in run.expectations
    ]
    return Table(["in scenario", "side", "expected", "observed", "result"], lines)


def _settings_blocks(run: RunFindings) -> Iterator[Block]:
    started = format_utc(run.started_unix_ns)
    yield Paragraph(f"{run.title}: scenario {run.name}, seed {run.seed}, started {started}.")
    sides = [dict(_flatten_settings(side.settings)) for side in run.sides.values()]
    differing, common = [], []
    for name in dict.fromkeys(name for values in sides for name in values):
        values = [settings.get(name, DASH) for settings in sides]
        if len(sides) > 1 and len({*values}) == 1:
            common.append(f"{name} {values[0]}")
        else:
            differing.append([name, *values])
    columns = ["setting", *(side.title for side in run.sides.values())]
    yield Table(columns, differing, "Settings that differ" if len(sides) > 1 else "Settings")
    if any(side.machine.hosts for side in run.sides.values()):
        yield hosts_table(run.sides.values())
    versions = [f"{name} {version}" for name, version in run.versions.items()]
    for label, items in (
        ("Common settings", common),
        ("Versions", versions),
        ("Folder", [run.folder or ""]),
    ):
        if any(items):
            yield Paragraph([Span(label, "strong"), Span(f": {', '.join(items)}")])


def _flatten_settings(settings: Mapping[str, Any], prefix: str = "") -> Iterable[tuple[str, str]]:
    """Yield (dotted name, formatted value) for each entry of a nested mapping of settings.

    A setting whose name ends in ``_ns`` is formatted as a duration, and loses that suffix.
    """
    for name, value in settings.items():
        if isinstance(value, Mapping):
            yield from _flatten_settings(value, f"{prefix}{name}.")
        elif name.endswith("_ns") and isinstance(value, int | float):
            yield sanitize(prefix + name.removesuffix("_ns")), format_exact_duration(value)
        elif isinstance(value, bool):
            yield sanitize(prefix + name), "on" if value else "off"
        elif value is None:
            yield sanitize(prefix + name), DASH
        else:
            text = ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
            yield sanitize(prefix + name), sanitize(text, "value")
