"""The summary of a run as plain data, the input of every renderer.

All text is final (``formats.readable``) but not yet escaped for any output format. A row has one
cell per side; a table belongs to one side.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from replication.analysis.findings import Finding, RunFindings, SideFindings, Verdict
from replication.report import formats
from replication.report.clients import client_remarks

_SENTENCES = re.compile(r"(?<=\.) ")
_VERDICT_PHRASES = {
    Verdict.VALID: "Passed",
    Verdict.VIOLATED: "Failed",
    Verdict.UNKNOWN: "Inconclusive",
}


@dataclass(frozen=True, slots=True)
class Cell:
    """One value of one side; ``verdict`` colours it where the renderer has colours."""

    text: str
    verdict: Verdict | None = None
    promised: bool = True


@dataclass(frozen=True, slots=True)
class Row:
    """One line of the side-by-side table."""

    label: str
    cells: dict[str, Cell]  # side -> value; a side that is absent shows a dash
    note: str = ""  # leaderless compared with leader: "2.4 times longer"
    headline: bool = True  # belongs on the first screen; the others only where there is room

    def text(self, side: str) -> str:
        """Return the value of ``side``, a dash when it has none."""
        return self.cells[side].text if side in self.cells else formats.DASH


@dataclass(frozen=True, slots=True)
class Section:
    """Rows under one heading. ``about`` says in a sentence how to read them."""

    title: str
    rows: list[Row]
    about: str = ""


@dataclass(frozen=True, slots=True)
class Table:
    """A detail table of one side, as text; ``note`` says what was omitted."""

    title: str
    columns: list[str]
    rows: list[list[str]]
    note: str = ""
    # Configuration of each side in a comparison, by its column heading or row label.
    configurations: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Chapter:
    """One side's report on a subject: sentences, then tables."""

    side: str
    sentences: list[str]
    tables: list[Table] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class WitnessText:
    """One witness of a violation, formatted for display."""

    anchor: str
    words: str
    place: str  # "key k7, at 4.312 s, operations 512, 518"
    at_s: float | None  # after the load began
    causes: list[str]
    drawing: str  # SVG, everything in it escaped

    @property
    def told(self) -> str:
        """The description and its first two causes, for renderers that do not list causes."""
        return " ".join([self.words, *self.causes[:2]])


@dataclass(frozen=True, slots=True)
class Judgement:
    """The full result of one check on one side."""

    side: str
    finding: Finding
    coverage: list[str]
    witnesses: list[WitnessText]

    @property
    def mark(self) -> str:
        """Return "✘ FAIL"."""
        return formats.verdict_mark(self.finding.verdict, self.finding.promised)

    @property
    def more(self) -> str:
        """Return "and 12 more violations" if there are more violations than witnesses."""
        hidden = self.finding.violations - len(self.witnesses)
        shown = bool(self.witnesses) and hidden > 0
        return f"and {formats.plural(hidden, 'more violation')}" if shown else ""

    @property
    def needs_words(self) -> bool:
        """Whether the verdict needs an explanation on the first screen."""
        verdict = self.finding.verdict
        return verdict is Verdict.VIOLATED or (verdict is Verdict.UNKNOWN and self.finding.promised)


@dataclass(frozen=True, slots=True)
class TrustMark:
    """A caveat about the results. ``serious`` ones appear next to the verdict."""

    side: str | None  # None: the whole run
    words: str
    serious: bool

    def __str__(self) -> str:
        return f"{self.side}: {self.words}" if self.side else self.words


@dataclass(frozen=True, slots=True)
class Head:
    """One side, as the heading of a column."""

    side: str  # "leader"
    found: SideFindings

    @property
    def title(self) -> str:
        """Return "Raft"."""
        return self.found.title

    def __str__(self) -> str:
        return f"{self.side}: {self.title}"

    def configured(self, name: str) -> str:
        """Return ``name`` with the side's configuration, if its run stored one."""
        return f"{name} ({self.found.configuration})" if self.found.configuration else name

    @property
    def kept(self) -> str:
        """Return whether the side met its guarantees, or why that is unknown, as a sentence."""
        side = self.found
        if side.verdict is Verdict.VIOLATED:
            return f"{self.title} violated its guarantees"
        if side.problems:
            return f"{self.title} could not be checked: {side.problems[0]}"
        if side.promises_nothing and side.doubt is None:
            return f"{self.title} makes no guarantees and is checked against the expectations only"
        if side.promises_nothing:
            return f"{self.title} makes no guarantees that can be checked"
        if side.verdict is Verdict.VALID:
            doubt = f", but {side.doubt}" if side.doubt else ""
            return f"{self.title} met its guarantees{doubt}"
        unknown = (
            finding for finding in side.findings.values() if finding.verdict is Verdict.UNKNOWN
        )
        reason = next(finding.reason or finding.summary for finding in unknown if finding.promised)
        return f"{self.title} could not be checked: {reason}"


def remarks(found: Sequence[RunFindings]) -> list[str]:
    """Return the notes on the results of these runs, and the conditions of each database.

    For a database with several configurations, only the sentences that differ are added.
    """
    distinct = {run.remark for run in found}
    notes = [*distinct] if len(distinct) == 1 and "" not in distinct else []
    known: dict[str, dict[str, None]] = {}  # sentences so far, by database title
    for side in (side for run in found for side in run.sides.values() if side.conditions):
        title, _, text = side.conditions.partition(": ")
        sentences = _SENTENCES.split(text)
        before = known.setdefault(title, {})
        if new := [sentence for sentence in sentences if sentence not in before]:
            notes.append(f"{title}: {' '.join(new)}")
            before.update(dict.fromkeys(new))
    return [*notes, *client_remarks(found)]


def verdict_phrase(verdict: Verdict, expectations: Sequence[Verdict]) -> str:
    """Return a verdict with its count of expectations: "Failed (5 of 6 expectations met)"."""
    if not expectations:
        return _VERDICT_PHRASES[verdict]
    total = formats.plural(len(expectations), "expectation")
    return f"{_VERDICT_PHRASES[verdict]} ({expectations.count(Verdict.VALID):,} of {total} met)"


@dataclass(frozen=True, slots=True)
class Summary:
    """All text and numbers reported for a run."""

    run: RunFindings  # with readable text
    short: list[Row]  # the headline metrics
    verdicts: list[Section]
    measures: list[Section]
    judgements: list[Judgement]
    windows: list[Table]  # before, during and after each fault
    failovers: list[Chapter]
    conflicts: list[Chapter]
    freshness: list[Chapter]
    convergence: list[Chapter]
    trust: list[TrustMark]
    differing_settings: Table  # between the sides
    common_settings: list[tuple[str, str]]

    @property
    def heads(self) -> list[Head]:
        return [Head(name, side) for name, side in self.run.sides.items()]

    @property
    def configurations(self) -> list[str]:
        """The configuration of each side, in the order of ``heads``."""
        return [side.configuration for side in self.run.sides.values()]

    @property
    def remarks(self) -> list[str]:
        """The notes that accompany the results."""
        return remarks([self.run])

    @property
    def mark(self) -> str:
        """Return "✔ PASS"."""
        return formats.verdict_mark(self.run.verdict)

    @property
    def verdict_words(self) -> str:
        """Say which side met its guarantees, and how many expectations were met."""
        clauses = [head.kept for head in self.heads]
        if results := [result.verdict for result in self.run.expectations]:
            met = results.count(Verdict.VALID)
            clauses.append(f"{met} of {formats.plural(len(results), 'expectation')} met")
        text = "; ".join(clauses) or "Nothing was checked"
        return f"{text}."

    @property
    def shortfall(self) -> str:
        """Say why the run did not pass: its first unmet expectation, or each side's verdict."""
        for result in self.run.expectations:
            if result.verdict is not Verdict.VALID:
                observed = result.observed or "nothing"
                return f"{result.side}: expected: {result.words}; observed: {observed}."
        return "" if self.run.verdict is Verdict.VALID else self.verdict_words

    @property
    def as_expected(self) -> str:
        """Say how many expectations were met and why the run did not pass, without repetition."""
        results = [result.verdict for result in self.run.expectations]
        met, total = results.count(Verdict.VALID), len(results)
        if met < total:
            return f"{verdict_phrase(self.run.verdict, results)}: {self.shortfall}"
        if total and not self.shortfall:
            return f"{verdict_phrase(self.run.verdict, results)}."
        return self.verdict_words if self.run.answer else ""

    @property
    def note_title(self) -> str:
        """The heading of the comparison column, such as "leaderless vs. leader"."""
        return " vs. ".join(head.side for head in self.heads[::-1]) if len(self.heads) == 2 else ""

    def side_by_side(self, section: Section) -> Table:
        """Return a section as text, with the comparisons if it has any."""
        columns = ["", *(head.configured(str(head)) for head in self.heads)]
        rows = [[row.label, *map(row.text, self.run.sides)] for row in section.rows]
        if any(row.note for row in section.rows):
            columns.append(self.note_title)
            rows = [[*cells, row.note] for cells, row in zip(rows, section.rows, strict=True)]
        return Table(section.title, columns, rows, section.about)

    @property
    def expected(self) -> Table:
        """The table of the run's expectations and their results."""
        return Table(
            "Expectations",
            ["in scenario", "side", "expected", "observed", "result"],
            [
                [
                    result.place,
                    result.side,
                    result.words,
                    result.observed,
                    formats.EXPECTED[result.verdict],
                ]
                for result in self.run.expectations
            ],
        )
