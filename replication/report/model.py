"""The summary of a run as plain data: what every renderer shows.

All text is final (``formats.readable``), and not yet escaped for any language. Rows stand side by
side, one cell per side; tables belong to one side.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from replication.analysis.findings import Finding, RunFindings, SideFindings, Verdict
from replication.report import formats
from replication.report.clients import client_remarks

_SENTENCES = re.compile(r"(?<=\.) ")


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
    note: str = ""  # what leaderless is next to leader: "2.4 times longer"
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
    """A ledger of one side: columns and rows of text, with what was left out said in ``note``."""

    title: str
    columns: list[str]
    rows: list[list[str]]
    note: str = ""
    # Of the sides in a comparison, by the head of their column or the label of their row.
    configurations: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Chapter:
    """What one side has to say on a subject: sentences, then tables."""

    side: str
    sentences: list[str]
    tables: list[Table] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class WitnessText:
    """One witness, ready to be read."""

    anchor: str
    words: str
    place: str  # "key k7, at 4.312 s, operations 512, 518"
    at_s: float | None  # after the load began
    causes: list[str]
    drawing: str  # SVG, everything in it escaped

    @property
    def told(self) -> str:
        """The words with the first causes, for renderers without a list of them."""
        return " ".join([self.words, *self.causes[:2]])


@dataclass(frozen=True, slots=True)
class Judgement:
    """One check of one side, in full."""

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
        """Return "and 12 further violations" if there are more than witnesses."""
        hidden = self.finding.violations - len(self.witnesses)
        shown = bool(self.witnesses) and hidden > 0
        return f"and {formats.plural(hidden, 'further violation')}" if shown else ""

    @property
    def needs_words(self) -> bool:
        """Whether a reader of the first screen must be told why."""
        verdict = self.finding.verdict
        return verdict is Verdict.VIOLATED or (verdict is Verdict.UNKNOWN and self.finding.promised)


@dataclass(frozen=True, slots=True)
class TrustMark:
    """Something to know before trusting the numbers. ``serious`` ones stand beside the verdict."""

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
        """Return "Raft kept its promises", or why that is not known."""
        found = self.found
        if found.verdict is Verdict.VIOLATED:
            return f"{self.title} broke a promise"
        if found.problems:
            return f"{self.title} could not be judged: {found.problems[0]}"
        if found.promises_nothing and found.doubt is None:
            return f"{self.title} gives no guarantees and is checked against the expectations only"
        if found.promises_nothing:
            return f"{self.title} promises nothing that could be judged"
        if found.verdict is Verdict.VALID:
            doubt = f", but {found.doubt}" if found.doubt else ""
            return f"{self.title} kept its promises{doubt}"
        unknown = (each for each in found.findings.values() if each.verdict is Verdict.UNKNOWN)
        reason = next(each.reason or each.summary for each in unknown if each.promised)
        return f"{self.title} could not be judged: {reason}"


def remarks(found: Sequence[RunFindings]) -> list[str]:
    """Return what belongs to all figures of these runs, and the conditions of each database.

    Of a database with several settings, only what differs is said again.
    """
    said = {run.remark for run in found}
    words = [*said] if len(said) == 1 and "" not in said else []
    known: dict[str, dict[str, None]] = {}  # sentences by the title that stands before them
    for side in (side for run in found for side in run.sides.values() if side.conditions):
        title, _, text = side.conditions.partition(": ")
        sentences = _SENTENCES.split(text)
        before = known.setdefault(title, {})
        if new := [each for each in sentences if each not in before]:
            words.append(f"{title}: {' '.join(new)}")
            before.update(dict.fromkeys(new))
    return [*words, *client_remarks(found)]


def missed_words(verdicts: Sequence[Verdict]) -> str:
    """Return how to begin where not all is VALID."""
    return "Not as expected" if Verdict.VIOLATED in verdicts else "Not all could be judged"


@dataclass(frozen=True, slots=True)
class Summary:
    """Everything that is said of a run in words and numbers."""

    run: RunFindings  # with readable text
    short: list[Row]  # the few that matter
    verdicts: list[Section]
    measures: list[Section]
    judgements: list[Judgement]
    windows: list[Table]  # before, during and after each fault
    failovers: list[Chapter]
    conflicts: list[Chapter]
    freshness: list[Chapter]
    convergence: list[Chapter]
    trust: list[TrustMark]
    differing_settings: Table  # that are not the same on both sides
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
        """The sentences that belong to the figures."""
        return remarks([self.run])

    @property
    def mark(self) -> str:
        """Return "✔ PASS"."""
        return formats.verdict_mark(self.run.verdict)

    @property
    def verdict_words(self) -> str:
        """Say which side kept its promises, and how many expectations were met."""
        words = [head.kept for head in self.heads]
        if results := [each.verdict for each in self.run.expectations]:
            met = results.count(Verdict.VALID)
            words.append(f"{met} of {formats.plural(len(results), 'expectation')} met")
        return ("; ".join(words) or "nothing was judged") + "."

    @property
    def shortfall(self) -> str:
        """Say why the run is no pass: the first expectation that was not met, or who kept what."""
        for each in self.run.expectations:
            if each.verdict is not Verdict.VALID:
                return f"{each.side}: {each.words}; it was {each.observed or 'not seen'}."
        return "" if self.run.verdict is Verdict.VALID else self.verdict_words

    @property
    def as_expected(self) -> str:
        """Say how many expectations were met, and why the run is no pass; nothing is said twice."""
        results = [each.verdict for each in self.run.expectations]
        met, total = results.count(Verdict.VALID), len(results)
        if met < total:
            return f"{missed_words(results)} ({met} of {total}): {self.shortfall}"
        if total and not self.shortfall:
            return f"As expected ({total} of {total})."
        return self.verdict_words if self.run.answer else ""

    @property
    def note_title(self) -> str:
        """The heading over the comparisons: which side they speak of."""
        return f"{self.heads[1].side} is" if len(self.heads) == 2 else ""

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
        """What was expected of the run, and what became of it."""
        return Table(
            "What was expected",
            ["place", "side", "expected", "observed", "result"],
            [
                [each.place, each.side, each.words, each.observed, formats.EXPECTED[each.verdict]]
                for each in self.run.expectations
            ],
        )
