"""Several runs of a scenario side by side: their answers, one table, and a page with links.

Every figure is in the report of its run too.
"""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from statistics import median

from rich.console import Console
from rich.table import Table as Printed
from rich.text import Text

from replication.analysis.findings import RunFindings, SideFindings, Verdict, combine
from replication.analysis.headline import answer
from replication.analysis.measures import measure, written
from replication.backends.models import models
from replication.backends.registry import LIKE
from replication.plan.measures import find_measure
from replication.protocol import Family
from replication.report import figure, formats, rows
from replication.report.configurations import terminal_head, terminal_heads
from replication.report.model import Cell, Row, Table, missed_words, remarks
from replication.report.page import environment, short_markdown
from replication.report.summary import summarize

_LABEL_WIDTH = 34
_COLUMN_WIDTH = 13
_GAP = 2
COLUMNS_MAX = 5  # of variants on a page
ANSWERS_MAX = 5  # to read one after the other


def answers(found: Sequence[RunFindings]) -> list[tuple[str, str]]:
    """Return (variant, answer); of several seeds the answer of the median run.

    Several systems have one answer together, and so have too many variants.
    """
    groups = _by_variant(found)
    systems = {head: sides[0] for head, sides in columns(found).items() if len(sides) == 1}
    if len(groups) > 1 and [*systems] == [formats.sentence(e.title) for e in systems.values()]:
        return [("", formats.sentence(answer(found[0].answer_form, systems)))]
    if len(groups) > ANSWERS_MAX and (together := _span(found)):
        return [("", together)]
    return [(name, formats.sentence(_middle(runs).answer)) for name, runs in groups.items()]


def _middle(runs: Sequence[RunFindings]) -> RunFindings:
    """Return the run with the median of the question's first measure."""

    def value(run: RunFindings) -> float:
        side = next(iter(run.sides.values()))
        return (measure(side, run.measures[0]) if run.measures else None) or 0.0

    return sorted(runs, key=value)[len(runs) // 2]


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
    groups = _by_variant(found)
    times = Counter(family for runs in groups.values() for family in runs[0].sides)
    varied: dict[str, list[SideFindings]] = {}
    shared: dict[str, list[SideFindings]] = {}
    for name, runs in groups.items():
        for family, side in runs[0].sides.items():
            title = formats.sentence(side.title)
            alone = times[family] == 1 and len(groups) > 1
            head = f"{family}, {title}" if alone or len(groups) == 1 else f"{name}, {title}"
            (shared if alone else varied)[head] = [run.sides[family] for run in runs]
    found_all = {**varied, **shared}
    by_title = {formats.sentence(sides[0].title): sides for sides in found_all.values()}
    listed = len(groups) > 1 and all("=" in name for name in groups)  # else they have names
    return by_title if listed and len(by_title) == len(found_all) else found_all


def table(found: Sequence[RunFindings]) -> list[Row]:
    """Return the rows of the question, then those in which the variants differ.

    If the machine was too busy for the times of some columns to count, a first row says so.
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
    """Return the name of the variant for each head, or the head where a variant has several."""
    parted = {head: head.partition(", ") for head in heads}
    names = {
        head: title if name in [*Family] else name for head, (name, _, title) in parted.items()
    }
    return names if len({*names.values()}) == len(heads) else {head: head for head in heads}


def grid(found: Sequence[RunFindings], columns_max: int) -> Table:
    """Return the table with a column for each variant, or a row if there are more."""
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
    """Return how the systems behind the models did, by the title of the model."""
    known = {f"{LIKE}{name}": model.original for name, model in models().items()}
    sides = [side for run in found for side in run.sides.values()]
    return {each.title: known[each.backend] for each in sides if known.get(each.backend)}


def print_table(console: Console, found: Sequence[RunFindings], page: Path | None = None) -> None:
    fit = max(1, (console.width - _LABEL_WIDTH) // (_COLUMN_WIDTH + _GAP))
    said = answers(found)
    if any(words for _, words in said):
        listed = Printed.grid(padding=(0, _GAP))
        for name, words in said:
            listed.add_row(*([Text(name, style="bold")] if name else []), Text(words))
        console.print(listed)
        console.print()
    shown = grid(found, fit)
    label_width = min(max(len(row[0]) for row in shown.rows), _LABEL_WIDTH)
    fit = max(1, (console.width - label_width) // (_COLUMN_WIDTH + _GAP))
    printed = Printed(box=None, pad_edge=False, padding=(0, _GAP, 0, 0), show_edge=False)
    printed.add_column("", max_width=_LABEL_WIDTH, no_wrap=len(said) == 1)
    headings = shown.columns[:fit]
    titles = [heading.replace(", ", "\n", 1) for heading in headings]
    configured = [shown.configurations.get(heading, "") for heading in headings]
    column_width = (console.width - label_width) // max(len(headings), 1) - _GAP
    for head in terminal_heads(titles, configured, column_width):
        printed.add_column(head, justify="right")
    label_room = min(console.width - len(headings) * (_COLUMN_WIDTH + _GAP), _LABEL_WIDTH)
    for label, *cells in shown.rows:
        text = shown.configurations.get(label, "")
        printed.add_row(terminal_head(label, text, max(label_room, label_width)), *cells[:fit])
    console.print(printed)
    console.print()
    for title, words in originals(found).items():
        console.print(f"{title}: {words}\n")
    for words in remarks(found):
        console.print(f"{formats.sentence(words)}\n")
    if words := conclusion(found):
        console.print(Text(words))
    if page is not None:
        console.print(f"Page:  {page}", soft_wrap=True)


def conclusion(found: Sequence[RunFindings]) -> str:
    """Say how many expectations were met; if a run is no pass, which one and why."""
    results = [each.verdict for run in found for each in run.expectations]
    counted = f" ({results.count(Verdict.VALID)} of {len(results)})" if results else ""
    verdicts = [run.verdict for run in found]
    worst = found[verdicts.index(combine(verdicts))]
    if worst.verdict is Verdict.VALID:
        return f"As expected{counted}." if results else ""
    return f"{missed_words(verdicts)}{counted}: {variant(worst)}: {summarize(worst).shortfall}"


def _span(found: Sequence[RunFindings]) -> str:
    """Return the extremes of the question's first measure, and whose they are."""
    asked = find_measure(found[0].measures[0]) if found[0].measures else None
    if asked is None:
        return ""
    values = {
        head: median(several)
        for head, sides in columns(found).items()
        if (several := [each for side in sides if (each := measure(side, asked.path)) is not None])
    }
    if not values:
        return ""
    low, high = min(values, key=values.__getitem__), max(values, key=values.__getitem__)
    label = asked.label[:1].upper() + asked.label[1:]
    names = _names(list(columns(found)))
    least, most = (f"{written(asked.path, values[each])} ({names[each]})" for each in (low, high))
    return f"{label}: {least} to {most}."


def markdown_table(found: Sequence[RunFindings]) -> str:
    """Return the answers and the few rows that matter, of one run or of several."""
    question = formats.sentence(found[0].question)
    if len(found) > 1:
        notes = [f"{title}: {words}" for title, words in originals(found).items()]
        notes += [*map(formats.sentence, remarks(found)), conclusion(found)]
        return short_markdown(question, answers(found), grid(found, COLUMNS_MAX), notes)
    summary = summarize(found[0])
    lines = [[row.label, *map(row.text, summary.run.sides)] for row in summary.short]
    shown = Table("", [head.configured(head.title) for head in summary.heads], lines)
    doubts = [str(mark) for mark in summary.trust if mark.serious]
    notes = [*doubts, *summary.remarks, summary.as_expected]
    answer = summary.run.answer or summary.verdict_words
    return short_markdown(question, [("", answer)], shown, notes, summary.run.again)


def comparison(found: Sequence[RunFindings]) -> str:
    """Return the page; the folders of the runs are beside its own."""
    several = len({run.seed for run in found}) > 1
    pictures = [
        (
            variant(run) + (f", seed {run.seed}" if several else ""),
            f"../{Path(run.folder).name}/report.html" if run.folder else "",
            figure.outcomes(summarize(run), first=run is found[0]),
        )
        for run in found
    ]
    return environment().get_template("comparison.html").render(
        question=formats.sentence(found[0].question),
        answers=answers(found),
        table=grid(found, COLUMNS_MAX),
        originals=originals(found),
        remarks=[formats.sentence(words) for words in remarks(found)],
        pictures=pictures,
    )  # fmt: skip
