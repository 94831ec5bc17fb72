"""The frame of a page with limits: the answer, the warnings, the results, and then the setup."""

from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from typing import Any

from replication.checker.findings import Verdict
from replication.experiments.built_in.shared import limit_table, limits
from replication.experiments.built_in.shared.frame import Page
from replication.experiments.built_in.shared.help_section import describe_remedy, help_blocks
from replication.experiments.built_in.shared.records import Case, Help, Limit
from replication.experiments.built_in.shared.verdicts import LimitVerdicts, Place
from replication.report.documents.model import (
    Block,
    Details,
    Facts,
    Paragraph,
    Span,
    Table,
)


class LimitPage(Page):
    """A page that judges each column against the limits of the user's file."""

    @property
    @abstractmethod
    def column_verdicts(self) -> Sequence[LimitVerdicts[Any]]:
        """The verdicts on the limits of each column."""

    @property
    def help(self) -> Sequence[Help]:
        return self.report.help

    @property
    def scope(self) -> str:
        """The words that follow "meets your limits", unless the page tests every standard fault."""
        return "" if self.report.has_all_faults else "in the chosen faults"

    def verdicts_with(self, case: Case) -> LimitVerdicts[Any]:
        """Return the verdicts to which a case contributes."""
        return self.column_verdicts[case.column]

    def missed_limits(self, case: Case) -> list[Limit]:
        results = self.verdicts_with(case).results.values()
        return [result.limit for result in results if result.verdict is Verdict.VIOLATED]

    @abstractmethod
    def omissions(self) -> Iterator[str]:
        """Yield sentences on what the table of the limits leaves out."""

    @abstractmethod
    def answer(self) -> Iterator[Block]:
        """Yield the findings that the table of the limits lacks, or that take its place."""

    @abstractmethod
    def results(self, *, is_short: bool) -> Iterator[Block]:
        """Yield the table, and whatever follows it above the setup."""

    @abstractmethod
    def definitions(self) -> Iterator[str]:
        """Yield the meaning of the page's terms and figures. The short page lacks these."""

    @abstractmethod
    def caveats(self) -> Iterator[str]:
        """Yield the sentences without which a figure of this setup would be misunderstood."""

    @abstractmethod
    def limit_tables(self) -> Iterator[Block]:
        """Yield the figure and the verdict of each limit in each row."""

    @abstractmethod
    def json_columns(self) -> list[dict[str, Any]]:
        """Return the verdicts and the cells of each column. Durations are in milliseconds."""

    def blocks(self) -> list[Block]:
        notes = [*self.definitions(), *self.caveats(), *self.report.unused]
        return [
            *self._verdict(),
            *self.results(is_short=False),
            Facts([(Span(label), text) for label, text in self.setup()]),
            Paragraph([Span(" ".join(notes), "note")], "small"),
        ]

    def short_blocks(self) -> list[Block]:
        setup = [f"{label}: {text.removesuffix('.')}." for label, text in self.setup()]
        text = " ".join([*setup, *self.caveats(), *self.report.unused])
        return [*self._verdict(), *self.results(is_short=True), Paragraph(Span(text, "note"))]

    def _verdict(self) -> Iterator[Block]:
        yield from self._limits()
        yield from self.answer()
        yield from (Paragraph(text, "warning") for text in self.warnings())
        yield from help_blocks(self.help, self.report.columns, is_measured=self._has_simulated_help)
        yield from limit_table.describe_acceptance(self.column_verdicts)

    @property
    def _has_simulated_help(self) -> bool:
        return bool(self.report.help) and not self.report.is_simulated

    def as_json(self, verdict: Verdict, runs: list[dict[str, Any]]) -> dict[str, Any]:
        return {
            "title": self.title,
            "verdict": verdict,
            "source": "simulated" if self.report.is_simulated else "measured",
            "warnings": [*self.warnings()],
            "columns": self.json_columns(),
            "remedies": [
                {"column": each.column, "text": describe_remedy(remedy), "command": remedy.command}
                for each in self.help
                for remedy in each.remedies
            ],
            "examples": [*map(asdict, self.report.examples)],
            "runs": runs,
        }

    def _limits(self) -> Iterator[Block]:
        columns = self.column_verdicts
        if not any(each.column.limits for each in columns):
            return
        yield limit_table.headline(columns, self.scope)
        yield from self.side_by_side("Your limits", [*limit_table.limit_rows(columns)])
        if omissions := " ".join(self.omissions()):
            yield Paragraph(omissions)
        yield from limit_table.describe_undecided(columns)
        yield from limit_table.describe_examples(self.report)

    def details(self, pages: Mapping[str, str]) -> list[Block]:
        return [Details("Each limit in each row", [*self.limit_tables()]), *super().details(pages)]


def table_of_rows(
    verdicts: LimitVerdicts[Place], title: str, labels: Mapping[Place, Span]
) -> Iterator[Table]:
    """Yield the judgement of each limit in the rows with these ``labels``, if there are limits."""
    by_limit = [verdicts.row_evidence(limit) for limit in verdicts.column.limits]
    rows: list[list[Span]] = []
    for place in (place for place in labels if any(place in each for each in by_limit)):
        rows.append([labels[place]])
        for evidence in (each.get(place) for each in by_limit):
            if evidence is None:
                rows[-1].append(Span("does not apply", "note"))
                continue
            status = Span(limit_table.WORDS[evidence.verdict], limit_table.STYLES[evidence.verdict])
            status = limit_table.ACCEPTED if evidence.is_accepted else status
            if evidence.verdict is Verdict.VALID and evidence.judgement.limit.is_on_data:
                status = Span("" if evidence.judgement.figure else "none seen")
            text = ", ".join(filter(None, [evidence.judgement.figure, status.text.lower()]))
            rows[-1].append(Span(text, status.style))
    if by_limit:
        headings = map(limits.describe_limit, verdicts.column.limits)
        yield Table(["", *headings], rows, title, content="numbers")
