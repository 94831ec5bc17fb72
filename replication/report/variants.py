"""Compares several runs of a scenario (variants and seeds) in the terminal, Markdown or HTML.

Every number also appears in the report of its own run.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from urllib.parse import quote

from rich.console import Console
from rich.table import Table as Printed
from rich.text import Text

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.template import BUSY_MACHINE_WARNING, build_headline
from replication.analysis.metrics.control import (
    control_run_name,
    describe_unaffected_metrics,
    headline_metrics,
)
from replication.analysis.metrics.lookup import (
    combine_seeds,
    format_metric,
    have_mixed_disks,
    metric_value,
)
from replication.backends.models import load_models
from replication.backends.registry import LIKE
from replication.checker.findings import Verdict, worst_verdict
from replication.plan.metrics import Metric
from replication.protocol import Family
from replication.report import formats, rows
from replication.report.changes import DEFAULT, changed_settings
from replication.report.commands import reproduce_commands, simulate_command
from replication.report.configurations import terminal_heading, terminal_headings
from replication.report.documents import model as documents
from replication.report.documents import sweep, timelines
from replication.report.documents.model import (
    Block,
    Document,
    Heading,
    Paragraph,
    Span,
    Style,
    text_cell,
)
from replication.report.documents.render import to_html
from replication.report.documents.series import Run, Series
from replication.report.expectations import name_expectations
from replication.report.model import (
    Cell,
    Row,
    Table,
    collect_remarks,
    describe_source,
    verdict_phrase,
)
from replication.report.page import short_markdown
from replication.report.rows import Columns
from replication.report.summary import summarize
from replication.report.terminal import expectation_lines
from replication.wording.phrases import upper_first

_LABEL_WIDTH = 34
_LABEL_WIDTH_MIN = 20
_COLUMN_WIDTH = 13
_GAP = 2
_RANGE_BREAK = " to\n"
COLUMNS_MAX = 5  # of variants on a page
ANSWERS_MAX = 5  # more variants than this get one combined headline
CHARTS_MAX = 4  # of metrics on a page
_AVAILABILITY = "fault-writes-acknowledged"
_DEFAULT_METRICS = ("throughput", "write-p50", "read-p50")  # for a scenario that names none
_EXPECTATION_STYLES: dict[Verdict, Style] = {
    Verdict.VALID: "",
    Verdict.VIOLATED: "failed",
    Verdict.UNKNOWN: "unclear",
}


def variant_headlines(all_runs: Sequence[RunFindings]) -> list[tuple[str, str]]:
    """Return (variant name, headline) pairs, computed from the medians over all seeds.

    Runs that only differ in the system share one headline, and so do more than ``ANSWERS_MAX``
    variants. The name is "" for such a shared headline. The headline of a fault-free control run
    follows that of its run with faults.
    """
    all_runs, controls = split_controls(all_runs)
    groups = _group_runs_by_variant(all_runs)
    compared = comparison_columns(all_runs)
    if len(groups) > 1 and all(
        head == formats.sanitize_prose(s[0].title) for head, s in compared.items()
    ):
        control_columns = {
            head: _matching_control_findings(sides, all_runs, controls)
            for head, sides in compared.items()
        }
        return [("", text) for text in _headlines(all_runs[0], compared, control_columns)]
    if len(groups) > ANSWERS_MAX and (together := _describe_metric_ranges(all_runs)):
        return [("", together)]
    listed = []
    for name, runs in groups.items():
        sides = {family: [run.sides[family] for run in runs] for family in runs[0].sides}
        control_sides = {
            family: _matching_control_findings(s, all_runs, controls) for family, s in sides.items()
        }
        first, *rest = _headlines(runs[0], sides, control_sides)
        if len(runs) == 1 and not rest:
            first = formats.sanitize_prose(runs[0].answer)  # as stored, with that run's definitions
        listed += [(name if len(groups) > 1 else "", first), *(("", text) for text in rest)]
    return listed


def _headlines(run: RunFindings, sides: Columns, controls: Columns) -> list[str]:
    """Return the headline for ``sides``, then one for their fault-free ``controls``, if any."""
    medians = {name: combine_seeds(runs) for name, runs in sides.items()}
    control_medians = {name: combine_seeds(runs) for name, runs in controls.items() if runs}
    metrics = headline_metrics(run.answer_form, run.measures)
    unchanged = (
        describe_unaffected_metrics(metrics, medians[name], side)
        for name, side in control_medians.items()
    )
    texts = [" ".join(filter(None, [build_headline(run.answer_form, medians), *unchanged]))]
    if control_medians:
        texts.append(build_headline(run.answer_form, control_medians))
    return [formats.sanitize_prose(text) for text in texts]


def split_controls(all_runs: Sequence[RunFindings]) -> tuple[list[RunFindings], list[RunFindings]]:
    """Split runs into (runs with faults, their fault-free control runs).

    If all runs are control runs, they are returned in the first list.
    """
    runs = [run for run in all_runs if not run.control]
    return (runs, [run for run in all_runs if run.control]) if runs else (list(all_runs), [])


def _matching_control_findings(
    sides: Sequence[SideFindings], all_runs: Sequence[RunFindings], controls: Sequence[RunFindings]
) -> list[SideFindings]:
    """Return the findings of the fault-free control runs that correspond to ``sides``.

    ``sides`` are the findings in one column of the comparison table, taken from ``all_runs``.
    """
    family = sides[0].family
    name = next(run.name for run in all_runs if run.sides.get(family) is sides[0])
    wanted = control_run_name(name)
    return [run.sides[family] for run in controls if run.name == wanted and family in run.sides]


def _group_runs_by_variant(all_runs: Sequence[RunFindings]) -> dict[str, list[RunFindings]]:
    groups: dict[str, list[RunFindings]] = {}
    for run in all_runs:
        groups.setdefault(variant_name(run), []).append(run)
    return groups


def variant_name(run: RunFindings) -> str:
    """Return the name of the run's scenario variant, or the scenario's name if it has none."""
    scenario, _, name = run.name.partition(":")  # "like:etcd" has a colon of its own
    return formats.sanitize_prose(name or scenario)


def comparison_columns(all_runs: Sequence[RunFindings]) -> dict[str, list[SideFindings]]:
    """Return the comparison table's columns: each heading maps to its findings, one per seed.

    A heading has the form "variant, system". Systems that differ between the variants come before
    those that all variants share. When several systems are compared (``--leader raft,etcd``), the
    heading is just the system's name.
    """
    all_runs, controls = split_controls(all_runs)
    if controls:
        paired = {}
        for head, sides in comparison_columns(all_runs).items():
            paired[head] = sides
            if control_sides := _matching_control_findings(sides, all_runs, controls):
                paired[f"{head} (control)"] = control_sides
        return paired
    groups = _group_runs_by_variant(all_runs)
    occurrences = Counter(family for runs in groups.values() for family in runs[0].sides)
    varied: dict[str, list[SideFindings]] = {}
    shared: dict[str, list[SideFindings]] = {}
    for name, runs in groups.items():
        for family, side in runs[0].sides.items():
            title = formats.sanitize_prose(side.title)
            alone = occurrences[family] == 1 and len(groups) > 1
            head = f"{family}, {title}" if alone or len(groups) == 1 else f"{name}, {title}"
            (shared if alone else varied)[head] = [run.sides[family] for run in runs]
    merged = {**varied, **shared}
    by_title = {formats.sanitize_prose(sides[0].title): sides for sides in merged.values()}
    listed = len(groups) > 1 and all("=" in name for name in groups)  # else variants are named
    return by_title if listed and len(by_title) == len(merged) else merged


def comparison_rows(all_runs: Sequence[RunFindings]) -> list[Row]:
    """Return the comparison table's rows: the scenario's metrics, then other metrics that differ.

    If the machine was too busy for the timings of some columns to be valid, the first row says so.
    """
    compared = comparison_columns(all_runs)
    busy = {
        head: Cell(f"{count} of {formats.pluralize(len(sides), 'run')}")
        for head, sides in compared.items()
        if (count := sum(side.machine.too_busy for side in sides))
    }
    first = [Row("Machine too busy", busy)] if busy else []
    return [*first, *rows.headline_rows(compared, all_runs[0].measures)]


def _variant_names(heads: Sequence[str]) -> dict[str, str]:
    """Map each column heading to its variant name, or to itself if those names are not unique."""
    parts = {head: head.partition(", ") for head in heads}
    names = {head: title if name in [*Family] else name for head, (name, _, title) in parts.items()}
    return names if len({*names.values()}) == len(heads) else {head: head for head in heads}


def comparison_table(all_runs: Sequence[RunFindings], columns_max: int) -> Table:
    """Return the table that compares the variants, with one column for each variant.

    With more than ``columns_max`` variants, the table is transposed so that each variant is a row.
    """
    heads, compared = list(comparison_columns(all_runs)), comparison_rows(all_runs)
    configured = {
        head: sides[0].configuration for head, sides in comparison_columns(all_runs).items()
    }
    if len(heads) <= columns_max:
        lines = [[row.label, *map(row.text, heads)] for row in compared]
        return Table("", heads, lines, configurations=configured)
    names = _variant_names(heads)
    lines = [[names[head], *(row.text(head) for row in compared)] for head in heads]
    configured = {names[head]: text for head, text in configured.items()}
    return Table("", [row.label for row in compared], lines, configurations=configured)


def real_system_results(all_runs: Sequence[RunFindings]) -> dict[str, str]:
    """Return, for each built-in model of a real database, the known results of that database.

    The keys are the titles of the models.
    """
    known = {f"{LIKE}{name}": model.original for name, model in load_models().items()}
    sides = [side for run in all_runs for side in run.sides.values()]
    return {side.title: known[side.backend] for side in sides if known.get(side.backend)}


def print_table(
    console: Console, all_runs: Sequence[RunFindings], page: Path | None = None
) -> None:
    fit = max(1, (console.width - _LABEL_WIDTH_MIN) // (_COLUMN_WIDTH + _GAP))
    headlines = variant_headlines(all_runs)
    if any(message for _, message in headlines):
        listed = Printed.grid(padding=(0, _GAP))
        named = any(name for name, _ in headlines)
        for name, message in headlines:
            listed.add_row(*([Text(name, style="bold")] if named else []), Text(message))
        console.print(listed)
        console.print()
    shown = comparison_table(all_runs, fit)
    label_width = min(max(len(row[0]) for row in shown.rows), _LABEL_WIDTH_MIN)
    fit = max(1, (console.width - label_width) // (_COLUMN_WIDTH + _GAP))
    printed = Printed(box=None, pad_edge=False, padding=(0, _GAP, 0, 0), show_edge=False)
    printed.add_column("", max_width=_LABEL_WIDTH)
    headings = shown.columns[:fit]
    titles = [heading.replace(", ", "\n", 1) for heading in headings]
    configured = [shown.configurations.get(heading, "") for heading in headings]
    column_width = (console.width - label_width) // max(len(headings), 1) - _GAP
    for head in terminal_headings(titles, configured, column_width):
        printed.add_column(head, justify="right")
    label_room = min(console.width - len(headings) * (_COLUMN_WIDTH + _GAP), _LABEL_WIDTH)
    shared = _shared_configurations(all_runs) if shown.rows[0][0] in shown.configurations else {}
    for label, *cells in shown.rows:
        text = "" if shared else shown.configurations.get(label, "")
        values = (Text(_wrap_range(cell, len(headings))) for cell in cells[:fit])
        printed.add_row(terminal_heading(label, text, max(label_room, label_width)), *values)
    console.print(printed)
    for title, text in shared.items():
        console.print(Text(f"{title}: {text}", style="dim"))
    console.print()
    for title, message in real_system_results(all_runs).items():
        console.print(Text(f"{title}: {message}\n"))
    for message in collect_remarks(all_runs):
        console.print(Text(f"{formats.sanitize_prose(message)}\n"))
    if message := summarize_verdicts(all_runs):
        console.print(Text(message))
    console.print(expectation_lines(split_controls(all_runs)[0], console), end="")
    busy = any(side.machine.too_busy for run in all_runs for side in run.sides.values())
    if busy and (command := simulate_command(all_runs)):
        console.print(Text(f"Try: {command}"), soft_wrap=True)
    if page is not None:
        console.print(Text(f"Report: {page}"), soft_wrap=True)


def _shared_configurations(all_runs: Sequence[RunFindings]) -> dict[str, str]:
    """Map each system's title to its configuration; {} if a system has several, or none repeats."""
    sides = [sides[0] for sides in comparison_columns(all_runs).values()]
    pairs = {(formats.sanitize_prose(side.title), side.configuration): None for side in sides}
    shared = dict(pairs.keys())
    if not len(shared) == len(pairs) < len(sides):
        return {}
    return {title: text for title, text in shared.items() if text}


def _wrap_range(cell: str, columns: int) -> str:
    """Insert line breaks into a cell like "34 ms (5 ms to 48 ms)", keeping numbers with units."""
    value, opening, spread = cell.partition(" (")
    if not opening:
        return cell
    return f"{value}\n({spread if columns <= 2 else spread.replace(' to ', _RANGE_BREAK)}"


def summarize_verdicts(all_runs: Sequence[RunFindings]) -> str:
    """Return a sentence on how many expectations were met, and on why the worst run failed.

    Return "" if all runs passed and there were no expectations.
    """
    all_runs, _ = split_controls(all_runs)
    results = [result.verdict for run in all_runs for result in run.expectations]
    verdicts = [run.verdict for run in all_runs]
    worst = all_runs[verdicts.index(worst_verdict(verdicts))]
    phrase = verdict_phrase(worst.verdict, results)
    if worst.verdict is Verdict.VALID:
        return f"{phrase}." if results else ""
    return f"{phrase}: {variant_name(worst)}: {summarize(worst).failure_reason}"


def _describe_metric_ranges(all_runs: Sequence[RunFindings]) -> str:
    """Return sentences on each headline metric's lowest and highest value among the variants."""
    compared = {head: combine_seeds(sides) for head, sides in comparison_columns(all_runs).items()}
    names = _variant_names(list(compared))
    sentences = []
    for metric in headline_metrics(all_runs[0].answer_form, all_runs[0].measures):
        values = {head: metric_value(side, metric.path) for head, side in compared.items()}
        ranked = sorted((value, head) for head, value in values.items() if value is not None)
        if ranked:
            low, high = (
                f"{format_metric(metric.path, v)} ({names[h]})" for v, h in (ranked[0], ranked[-1])
            )
            label = upper_first(metric.label)
            same = ranked[0][0] == ranked[-1][0]
            spread = (
                f"{format_metric(metric.path, ranked[0][0])} in all variants"
                if same
                else f"{low} to {high}"
            )
            sentences.append(f"{label}: {spread}.")
    return " ".join(sentences)


def markdown_table(all_runs: Sequence[RunFindings]) -> str:
    """Return the headlines and the main metrics of one or more runs as Markdown."""
    question = formats.sanitize_prose(all_runs[0].question)
    if len(all_runs) > 1:
        return short_markdown(
            question,
            variant_headlines(all_runs),
            comparison_table(all_runs, COLUMNS_MAX),
            _notes(all_runs),
            split_controls(all_runs)[0],
            reproduce_commands(all_runs),
        )
    summary = summarize(all_runs[0])
    lines = [[row.label, *map(row.text, summary.run.sides)] for row in summary.headline_rows]
    shown = Table("", [head.with_configuration(head.title) for head in summary.heads], lines)
    caveats = [str(mark) for mark in summary.caveats if mark.serious]
    notes = [*caveats, *summary.remarks, summary.conclusion]
    answer = summary.run.answer or summary.verdict_sentence
    return short_markdown(question, [("", answer)], shown, notes, all_runs, [summary.run.again])


def render_comparison_page(all_runs: Sequence[RunFindings]) -> str:
    """Return the HTML report that compares several runs and links to each run's own report."""
    return to_html(comparison_document(all_runs))


def comparison_document(all_runs: Sequence[RunFindings]) -> Document:
    """Return the report of several runs: headlines, charts, table, variants and expectations."""
    groups = _group_runs_by_variant(all_runs)
    changes = changed_settings({name: runs[0] for name, runs in groups.items()})
    variants = _chart_variants(all_runs, changes)
    blocks: list[Block] = [
        Paragraph([Span(f"{name}: " if name else "", "strong"), Span(formats.join_units(text))])
        for name, text in variant_headlines(all_runs)
        if text
    ]
    blocks += _provenance_blocks(all_runs)
    metrics = _main_metrics(all_runs)
    blocks += filter(None, (sweep.metric_chart(metric, variants) for metric in metrics))
    blocks += [Heading("Results"), _document_table(comparison_table(all_runs, COLUMNS_MAX))]
    blocks += (Paragraph([Span(note)]) for note in _notes(all_runs) if note)
    if expectations := name_expectations(split_controls(all_runs)[0]):
        lines = [[Span(text, _EXPECTATION_STYLES[verdict])] for verdict, text in expectations]
        blocks.append(documents.Bullets(lines))
    blocks += [Heading("Variants and runs"), _runs_table(groups, changes)]
    with_writes = [
        variant.series
        for variant in variants
        if all("writes" in run.side.availability for run in variant.series.runs)
    ]
    typical_by = metrics[0].path if metrics else "acknowledged-writes"
    if chart := timelines.writes_chart("", with_writes, typical_by):
        blocks += [Heading("Writes over time"), chart]
    return Document(formats.sanitize_prose(all_runs[0].question or all_runs[0].title), blocks)


def _notes(all_runs: Sequence[RunFindings]) -> list[str]:
    """Return the sentences below the table: known results, remarks and the verdict."""
    return [
        *(f"{title}: {text}" for title, text in real_system_results(all_runs).items()),
        *map(formats.sanitize_prose, collect_remarks(all_runs)),
        summarize_verdicts(all_runs),
    ]


def _provenance_blocks(all_runs: Sequence[RunFindings]) -> Iterator[Block]:
    sides = [side for run in all_runs for side in run.sides.values()]
    if any(side.machine.too_busy for side in sides):
        command = simulate_command(all_runs)
        advice = [Span(" Try: "), Span(command, "code")] if command else []
        yield Paragraph([Span(BUSY_MACHINE_WARNING), *advice], "warning")
    source = f"{describe_source(sides)} {formats.pluralize(len(all_runs), 'run')}."
    for command in reproduce_commands(all_runs):
        yield Paragraph([Span(f"{source} Reproduce: ".lstrip()), Span(command, "code")], "small")
        source = ""


def _main_metrics(all_runs: Sequence[RunFindings]) -> list[Metric]:
    """Return the metrics to chart: those of the headline, then the scenario's other main ones."""
    first = all_runs[0]
    metrics = [*headline_metrics(first.answer_form), *headline_metrics("", first.measures)]
    metrics = metrics or headline_metrics("", _DEFAULT_METRICS)
    sides = [side for run in all_runs for side in run.sides.values()]
    # Without this chart, a variant that refuses writes but has no outage would look unaffected.
    if any(metric_value(side, _AVAILABILITY) not in (None, 1) for side in sides):
        metrics += headline_metrics("", [_AVAILABILITY])
    mixed = have_mixed_disks(sides)
    comparable = (metric for metric in metrics if not (mixed and metric.is_latency))
    return list(dict.fromkeys(comparable))[:CHARTS_MAX]


def _chart_variants(
    all_runs: Sequence[RunFindings], changes: Mapping[str, Mapping[str, str]]
) -> list[sweep.Variant]:
    """Return the columns of the comparison table as the input of its charts."""
    run_of = {id(side): run for run in all_runs for side in run.sides.values()}
    groups = _group_runs_by_variant(split_controls(all_runs)[0])
    variants = []
    for head, sides in comparison_columns(all_runs).items():
        first = run_of[id(sides[0])]
        name = head.removeprefix(f"{sides[0].family}, ")
        title = formats.sanitize_prose(sides[0].title)
        label = name.replace(f", {title}", "") if name.partition(" (control)")[0] != title else ""
        series = Series(sides[0].family, title, label)
        if variant_name(first) not in groups:
            series.system, series.label = f"{title} (control)", label.removesuffix(" (control)")
        for side in sides:
            run = run_of[id(side)]
            runs = series.simulated if side.simulated else series.measured
            runs.append(Run(side, _report_link(run), run.again))
        variants.append(sweep.Variant(series.name, series, changes[variant_name(first)]))
    return variants


def _report_link(run: RunFindings) -> str:
    return f"../{quote(Path(run.folder).name)}/report.html" if run.folder else ""


def _document_table(table: Table) -> documents.Table:
    """Convert the comparison table; a system's configuration goes below its name."""
    lines = [
        [
            [[Span(label)], [Span(table.configurations.get(label, ""), "note")]],
            *(text_cell(formats.join_units(cell)) for cell in cells),
        ]
        for label, *cells in table.rows
    ]
    settings = [table.configurations.get(column, "") for column in table.columns]
    if any(settings):
        lines.insert(0, [text_cell("Settings"), *(text_cell(text, "note") for text in settings)])
    return documents.Table(["", *table.columns], lines)


def _runs_table(
    groups: Mapping[str, Sequence[RunFindings]], changes: Mapping[str, Mapping[str, str]]
) -> documents.Table:
    """Return a row for each variant, with the settings that it changes and links to its runs."""
    has_changes = any(changes.values())
    lines = []
    for name, runs in groups.items():
        settings = [
            [Span(formats.sanitize_prose(f"{path}={value}"), "code")]
            for path, value in changes[name].items()
            if value != DEFAULT
        ] or [[Span("none", "note")]]
        links = [
            span
            for run in runs
            for span in (Span(", "), Span(f"seed {run.seed}", "", _report_link(run), run.again))
        ]
        lines.append([text_cell(name), *([settings] if has_changes else []), [links[1:]]])
    return documents.Table(["Variant", *(["Changes"] if has_changes else []), "Reports"], lines)
