"""The top of a page that has limits: a sentence, the table of the limits, and its notes."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.checker.findings import Verdict
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.records import Example, Report
from replication.experiments.built_in.shared.verdicts import Evidence, LimitResult, LimitVerdicts
from replication.plan.units import toml_value
from replication.report.documents.model import Block, Command, Line, Paragraph, Span, Style
from replication.report.documents.model import Cell as TableCell
from replication.wording.phrases import join_names, upper_first

STYLES: Mapping[Verdict, Style] = {
    Verdict.VALID: "held",
    Verdict.VIOLATED: "failed",
    Verdict.UNKNOWN: "unclear",
}
WORDS = {Verdict.VALID: "met", Verdict.VIOLATED: "MISSED", Verdict.UNKNOWN: "UNDECIDED"}
ACCEPTED = Span("ACCEPTED", "informational")
Columns = Sequence[LimitVerdicts[Any]]


def summarize(verdicts: LimitVerdicts[Any], scope: str = "") -> str:
    """Return the words after a column's title, such as "misses 1 of your 3 limits"."""
    results = verdicts.results.values()
    counts = Counter(each.verdict for each in results)
    for verdict, text in (Verdict.VIOLATED, "misses {}"), (Verdict.UNKNOWN, "leaves {} undecided"):
        if counts[verdict]:
            part = f"{counts[verdict]} of your {len(results)} limits"
            return text.format(part if len(results) > 1 else "your limit")
    text = f"meets your {'limits' if len(results) > 1 else 'limit'} {scope}".strip()
    if any(each.accepted for each in results):
        return f"{text}, apart from the risks that you accept"
    return text


def headline(columns: Columns, scope: str = "") -> Paragraph:
    """Return the verdict of each column that has limits."""
    judged = [each for each in columns if each.column.limits]
    summaries = [summarize(each, scope) for each in judged]
    if len(judged) > 1 and len({*summaries}) == 1 and len(judged) == len(columns):
        is_one_system = len({each.column.system for each in judged}) < len(judged)
        subject = "Each setup" if is_one_system else "Each design"
        return Paragraph(
            Span(f"{subject} {summaries[0]}.", STYLES[judged[0].verdict]), "conclusion"
        )
    spans = []
    for verdicts, summary in zip(judged, summaries, strict=True):
        spans += [Span(" "), Span(f"{verdicts.column.title} {summary}.", STYLES[verdicts.verdict])]
    return Paragraph(spans[1:], "conclusion")


def limit_rows(columns: Columns) -> Iterator[list[TableCell]]:
    """Yield a row for each limit, with a cell for each column."""
    for limit in dict.fromkeys(limit for each in columns for limit in each.column.limits):
        results = (each.results.get(limit) for each in columns)
        cells = (result_lines(each) if each else Span("no limit", "note") for each in results)
        yield [upper_first(limits.describe_limit(limit)), *cells]


def result_lines(result: LimitResult) -> list[Line]:
    """Return the worst figure with its fault, and the same of the misses that the user accepts."""
    deciding, accepted = result.deciding, result.accepted
    own = Span(WORDS[result.verdict], STYLES[result.verdict])
    if not accepted:
        return [*_describe([own], deciding)]
    if result.verdict is not Verdict.VALID:
        return [*_describe([own], deciding), *_describe([ACCEPTED], accepted)]
    return [*_describe([ACCEPTED], accepted), *_describe([Span("otherwise "), own], deciding)]


def _describe(status: Line, evidence: Sequence[Evidence]) -> Iterator[Line]:
    if not evidence:
        return
    worst, *others = evidence
    judgement = worst.judgement
    figure = judgement.figure
    is_harmless = judgement.value in (None, float(judgement.limit.is_lower))
    if worst.verdict is Verdict.VALID and not is_harmless:
        figure = f"at {'least' if judgement.limit.is_lower else 'most'} {figure}"
    yield [*status, Span(f": {figure}" if figure else "")]
    if worst.verdict is Verdict.VALID and is_harmless:
        return
    yield [Span(worst.circumstance)]
    for each in (each for each in others if each.verdict is worst.verdict):
        if worst.cause and each.cause:
            yield [Span(f"and {each.circumstance}")]
        elif each.is_without_fault and each.verdict is Verdict.VIOLATED:
            yield [Span(f"and {each.judgement.figure} {each.circumstance}")]


def describe_undecided(columns: Columns) -> Iterator[Block]:
    """Yield the reason for each limit that is undecided."""
    names: dict[tuple[str, str], dict[str, None]] = {}
    for verdicts in columns:
        for limit, result in verdicts.results.items():
            if result.verdict is Verdict.UNKNOWN:
                key = verdicts.column.title, result.deciding[0].judgement.reason
                names.setdefault(key, {})[limits.name_limit(limit)] = None
    for (title, reason), own in names.items():
        yield Paragraph(
            f"For {title}, the limit on {join_names([*own], None)} is undecided: {reason}."
        )


def describe_examples(report: Report) -> Iterator[Block]:
    for example in report.examples:
        yield Paragraph(describe_example(example, report.columns[example.column].title))
        yield Command(example.command)


def describe_example(example: Example, title: str) -> str:
    harms = join_names(example.harms, None)
    setting = f"In a simulated example on {example.keys} keys"
    return f"{setting}, {title} had {harms} {example.circumstance}:"


def describe_acceptance(columns: Columns) -> Iterator[Block]:
    """Yield the line of a file that accepts the misses, as far as that would meet a limit."""
    risks = dict.fromkeys(risk for each in columns for risk in each.column.accepted)
    before = len(risks)
    for result in (result for each in columns for result in each.results.values()):
        misses = [each.risk for each in result.deciding if each.verdict is Verdict.VIOLATED]
        if all(misses):
            risks |= dict.fromkeys(filter(None, misses))
    if len(risks) > before:
        subject = "these risks" if len(risks) > before + 1 else "this risk"
        yield Paragraph(f"To accept {subject}, put this line at the top of your file:")
        yield Command(f"accept = {toml_value([each.value for each in risks])}")
