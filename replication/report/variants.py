"""Several runs of a scenario side by side: their answers, one table, and a page with links.

Every number also appears in the report of its own run.
"""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from rich.console import Console
from rich.table import Table as Printed
from rich.text import Text

from replication.analysis.findings import RunFindings, SideFindings, Verdict, combine
from replication.analysis.headline.template import answer
from replication.analysis.metrics.control import control_name, headline_metrics, no_effect
from replication.analysis.metrics.lookup import measure, over_seeds, written
from replication.backends.models import models
from replication.backends.registry import LIKE
from replication.protocol import Family
from replication.report import formats, rows, timeline_chart
from replication.report.configurations import terminal_head, terminal_heads
from replication.report.model import Cell, Row, Table, remarks, verdict_phrase
from replication.report.page import environment, short_markdown
from replication.report.rows import Columns
from replication.report.summary import summarize

_LABEL_WIDTH = 34
_LABEL_WIDTH_MIN = 20
_COLUMN_WIDTH = 13
_GAP = 2
_RANGE_BREAK = " to\n"
COLUMNS_MAX = 5  # of variants on a page
ANSWERS_MAX = 5  # more variants than this get one combined headline


def answers(found: Sequence[RunFindings]) -> list[tuple[str, str]]:
    """Return (variant, headline), from the same medians over seeds as the table.

    Several systems share one headline, as do more than ``ANSWERS_MAX`` variants. The headline of a
    control run follows that of the run it belongs to.
    """
    found, controls = split_controls(found)
    groups = _by_variant(found)
    compared = columns(found)
    if len(groups) > 1 and all(
        head == formats.sentence(s[0].title) for head, s in compared.items()
    ):
        control_columns = {
            head: _controls_of(sides, found, controls) for head, sides in compared.items()
        }
        return [("", text) for text in _headlines(found[0], compared, control_columns)]
    if len(groups) > ANSWERS_MAX and (together := _span(found)):
        return [("", together)]
    listed = []
    for name, runs in groups.items():
        sides = {family: [run.sides[family] for run in runs] for family in runs[0].sides}
        control_sides = {family: _controls_of(s, found, controls) for family, s in sides.items()}
        first, *rest = _headlines(runs[0], sides, control_sides)
        if len(runs) == 1 and not rest:
            first = formats.sentence(runs[0].answer)  # as stored, with that run's definitions
        listed += [(name if len(groups) > 1 else "", first), *(("", text) for text in rest)]
    return listed


def _headlines(run: RunFindings, sides: Columns, controls: Columns) -> list[str]:
    """Return the headline of ``sides``, then that of their control runs if there are any."""
    medians = {name: over_seeds(runs) for name, runs in sides.items()}
    control_medians = {name: over_seeds(runs) for name, runs in controls.items() if runs}
    metrics = headline_metrics(run.answer_form, run.measures)
    unchanged = (no_effect(metrics, medians[name], side) for name, side in control_medians.items())
    texts = [" ".join(filter(None, [answer(run.answer_form, medians), *unchanged]))]
    if control_medians:
        texts.append(answer(run.answer_form, control_medians))
    return [formats.sentence(text) for text in texts]


def split_controls(found: Sequence[RunFindings]) -> tuple[list[RunFindings], list[RunFindings]]:
    """Return the runs with faults and their control runs; controls alone are ordinary runs."""
    runs = [run for run in found if not run.control]
    return (runs, [run for run in found if run.control]) if runs else (list(found), [])


def _controls_of(
    sides: Sequence[SideFindings], found: Sequence[RunFindings], controls: Sequence[RunFindings]
) -> list[SideFindings]:
    """Return the control runs of one column, whose ``sides`` are from the runs ``found``."""
    family = sides[0].family
    name = next(run.name for run in found if run.sides.get(family) is sides[0])
    wanted = control_name(name)
    return [run.sides[family] for run in controls if run.name == wanted and family in run.sides]


def _by_variant(found: Sequence[RunFindings]) -> dict[str, list[RunFindings]]:
    groups: dict[str, list[RunFindings]] = {}
    for run in found:
        groups.setdefault(variant(run), []).append(run)
    return groups


def variant(run: RunFindings) -> str:
    """Return the name of the run among its variants."""
    scenario, _, name = run.name.partition(":")  # "like:etcd" has a colon of its own
    return formats.sentence(name or scenario)


def columns(found: Sequence[RunFindings]) -> dict[str, list[SideFindings]]:
    """Return the sides by "variant, title": those that differ, then the common ones.

    The title is enough for several systems (``--leader raft,etcd``) with one run each.
    """
    found, controls = split_controls(found)
    if controls:
        paired = {}
        for head, sides in columns(found).items():
            paired[head] = sides
            if control_sides := _controls_of(sides, found, controls):
                paired[f"{head} (control)"] = control_sides
        return paired
    groups = _by_variant(found)
    occurrences = Counter(family for runs in groups.values() for family in runs[0].sides)
    varied: dict[str, list[SideFindings]] = {}
    shared: dict[str, list[SideFindings]] = {}
    for name, runs in groups.items():
        for family, side in runs[0].sides.items():
            title = formats.sentence(side.title)
            alone = occurrences[family] == 1 and len(groups) > 1
            head = f"{family}, {title}" if alone or len(groups) == 1 else f"{name}, {title}"
            (shared if alone else varied)[head] = [run.sides[family] for run in runs]
    merged = {**varied, **shared}
    by_title = {formats.sentence(sides[0].title): sides for sides in merged.values()}
    listed = len(groups) > 1 and all("=" in name for name in groups)  # else variants are named
    return by_title if listed and len(by_title) == len(merged) else merged


def table(found: Sequence[RunFindings]) -> list[Row]:
    """Return the rows of the scenario's metrics, then those in which the variants differ.

    If the machine was too busy for the timings of some columns to be valid, the first row says so.
    """
    compared = columns(found)
    busy = {
        head: Cell(f"{count} of {formats.plural(len(sides), 'run')}")
        for head, sides in compared.items()
        if (count := sum(side.machine.too_busy for side in sides))
    }
    first = [Row("Machine too busy", busy)] if busy else []
    return [*first, *rows.short(compared, found[0].measures)]


def _names(heads: Sequence[str]) -> dict[str, str]:
    """Return the variant name of each heading, or the headings if the names are not unique."""
    parts = {head: head.partition(", ") for head in heads}
    names = {head: title if name in [*Family] else name for head, (name, _, title) in parts.items()}
    return names if len({*names.values()}) == len(heads) else {head: head for head in heads}


def grid(found: Sequence[RunFindings], columns_max: int) -> Table:
    """Return the table with a column per variant, or a row each if they exceed ``columns_max``."""
    heads, compared = list(columns(found)), table(found)
    configured = {head: sides[0].configuration for head, sides in columns(found).items()}
    if len(heads) <= columns_max:
        lines = [[row.label, *map(row.text, heads)] for row in compared]
        return Table("", heads, lines, configurations=configured)
    names = _names(heads)
    lines = [[names[head], *(row.text(head) for row in compared)] for head in heads]
    configured = {names[head]: text for head, text in configured.items()}
    return Table("", [row.label for row in compared], lines, configurations=configured)


def originals(found: Sequence[RunFindings]) -> dict[str, str]:
    """Return the results of the real system behind each model, by the title of the model."""
    known = {f"{LIKE}{name}": model.original for name, model in models().items()}
    sides = [side for run in found for side in run.sides.values()]
    return {side.title: known[side.backend] for side in sides if known.get(side.backend)}


def print_table(console: Console, found: Sequence[RunFindings], page: Path | None = None) -> None:
    fit = max(1, (console.width - _LABEL_WIDTH_MIN) // (_COLUMN_WIDTH + _GAP))
    headlines = answers(found)
    if any(message for _, message in headlines):
        listed = Printed.grid(padding=(0, _GAP))
        named = any(name for name, _ in headlines)
        for name, message in headlines:
            listed.add_row(*([Text(name, style="bold")] if named else []), Text(message))
        console.print(listed)
        console.print()
    shown = grid(found, fit)
    label_width = min(max(len(row[0]) for row in shown.rows), _LABEL_WIDTH_MIN)
    fit = max(1, (console.width - label_width) // (_COLUMN_WIDTH + _GAP))
    printed = Printed(box=None, pad_edge=False, padding=(0, _GAP, 0, 0), show_edge=False)
    printed.add_column("", max_width=_LABEL_WIDTH)
    headings = shown.columns[:fit]
    titles = [heading.replace(", ", "\n", 1) for heading in headings]
    configured = [shown.configurations.get(heading, "") for heading in headings]
    column_width = (console.width - label_width) // max(len(headings), 1) - _GAP
    for head in terminal_heads(titles, configured, column_width):
        printed.add_column(head, justify="right")
    label_room = min(console.width - len(headings) * (_COLUMN_WIDTH + _GAP), _LABEL_WIDTH)
    for label, *cells in shown.rows:
        text = shown.configurations.get(label, "")
        values = (Text(_range_below(cell, len(headings))) for cell in cells[:fit])
        printed.add_row(terminal_head(label, text, max(label_room, label_width)), *values)
    console.print(printed)
    console.print()
    for title, message in originals(found).items():
        console.print(Text(f"{title}: {message}\n"))
    for message in remarks(found):
        console.print(Text(f"{formats.sentence(message)}\n"))
    if message := conclusion(found):
        console.print(Text(message))
    if page is not None:
        console.print(Text(f"Report: {page}"), soft_wrap=True)


def _range_below(cell: str, columns: int) -> str:
    """Break "34 ms (5 ms to 48 ms)" before its range, so that numbers stay with their units."""
    value, opening, spread = cell.partition(" (")
    if not opening:
        return cell
    return f"{value}\n({spread if columns <= 2 else spread.replace(' to ', _RANGE_BREAK)}"


def conclusion(found: Sequence[RunFindings]) -> str:
    """Say how many expectations were met and, if a run did not pass, which one and why."""
    found, _ = split_controls(found)
    results = [result.verdict for run in found for result in run.expectations]
    verdicts = [run.verdict for run in found]
    worst = found[verdicts.index(combine(verdicts))]
    phrase = verdict_phrase(worst.verdict, results)
    if worst.verdict is Verdict.VALID:
        return f"{phrase}." if results else ""
    return f"{phrase}: {variant(worst)}: {summarize(worst).shortfall}"


def _span(found: Sequence[RunFindings]) -> str:
    """Return the range of each headline metric over all variants, naming the two extremes."""
    compared = {head: over_seeds(sides) for head, sides in columns(found).items()}
    names = _names(list(compared))
    sentences = []
    for metric in headline_metrics(found[0].answer_form, found[0].measures):
        values = {head: measure(side, metric.path) for head, side in compared.items()}
        ranked = sorted((value, head) for head, value in values.items() if value is not None)
        if ranked:
            low, high = (
                f"{written(metric.path, v)} ({names[h]})" for v, h in (ranked[0], ranked[-1])
            )
            label = metric.label[:1].upper() + metric.label[1:]
            same = ranked[0][0] == ranked[-1][0]
            spread = (
                f"{written(metric.path, ranked[0][0])} in all variants"
                if same
                else f"{low} to {high}"
            )
            sentences.append(f"{label}: {spread}.")
    return " ".join(sentences)


def markdown_table(found: Sequence[RunFindings]) -> str:
    """Return the answers and headline metrics of one or more runs as Markdown."""
    question = formats.sentence(found[0].question)
    if len(found) > 1:
        notes = [f"{title}: {text}" for title, text in originals(found).items()]
        notes += [*map(formats.sentence, remarks(found)), conclusion(found)]
        return short_markdown(question, answers(found), grid(found, COLUMNS_MAX), notes)
    summary = summarize(found[0])
    lines = [[row.label, *map(row.text, summary.run.sides)] for row in summary.short]
    shown = Table("", [head.configured(head.title) for head in summary.heads], lines)
    caveats = [str(mark) for mark in summary.trust if mark.serious]
    notes = [*caveats, *summary.remarks, summary.as_expected]
    answer = summary.run.answer or summary.verdict_words
    return short_markdown(question, [("", answer)], shown, notes, summary.run.again)


def comparison(found: Sequence[RunFindings]) -> str:
    """Return the HTML comparison report, which links to run directories next to its own."""
    several = len({run.seed for run in found}) > 1
    pictures = [
        (
            variant(run) + (f", seed {run.seed}" if several else ""),
            f"../{Path(run.folder).name}/report.html" if run.folder else "",
            timeline_chart.outcomes(summarize(run), first=run is found[0]),
        )
        for run in found
    ]
    return environment().get_template("comparison.html").render(
        question=formats.sentence(found[0].question),
        answers=answers(found),
        table=grid(found, COLUMNS_MAX),
        originals=originals(found),
        remarks=[formats.sentence(remark) for remark in remarks(found)],
        pictures=pictures,
        simulated=all(side.simulated for run in found for side in run.sides.values()),
    )  # fmt: skip
