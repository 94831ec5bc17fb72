"""The answer of the report: whether each way of writing is safe, and meets the user's limits."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from replication.analysis.records.guarantees import Answer, Condition, Guarantee, Reason, weakest
from replication.experiments.built_in.conflicts.cells import Cell
from replication.experiments.built_in.shared.phrases import name_anomaly
from replication.experiments.built_in.shared.records import (
    Judgement,
    Limit,
    Load,
    Method,
    Report,
    Run,
    Way,
    Writing,
)
from replication.experiments.built_in.shared.verdicts import Evidence, LimitVerdicts
from replication.plan.risks import Risk
from replication.report.documents.model import Line, Span
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome
from replication.wording.phrases import join_names

WHEN = {Load.OWN: "on your load", Load.HOT_KEYS: "on hot keys", Load.PARTITION: "in the partition"}
_ISOLATIONS = Risk.NODE_ISOLATION, Risk.ZONE_ISOLATION, Risk.REGION_ISOLATION
_PHRASES = {
    Method.BLIND_PUT: "blind puts",
    Method.OVERWRITE: "overwrites",
    Method.COMPARE_AND_SET: "compare-and-set",
    Method.SIBLINGS: "siblings",
    Method.IN_STORE: "updates in the store",
    Method.TRANSACTION: "transactions",
}
_LOST = {
    WriteOutcome.LOST_UPDATE: "updates",
    WriteOutcome.LOST_WRITE: "acknowledged writes",
    WriteOutcome.UNEXPLAINED_LOSS: "updates for an unknown cause",
}
# The name of the way of writing already gives these reasons.
_OBVIOUS = {Reason.UNCONDITIONAL_PUTS, Reason.LAST_WRITE_WINS}


@dataclass(frozen=True)
class Result(LimitVerdicts[Load]):
    """One way of writing in one column."""

    way: Way
    cells: Mapping[Load, Cell]
    has_updates: bool

    def judgements(self, limit: Limit) -> dict[Load, Judgement]:
        found = {load: cell.judgement(limit) for load, cell in self.cells.items()}
        return {load: judgement for load, judgement in found.items() if judgement}

    def evidence_in(self, place: Load, judgement: Judgement) -> Evidence:
        is_own_load = place is Load.OWN
        circumstance = "without a fault" if is_own_load else WHEN[place]
        is_isolation = place is Load.PARTITION
        risks = (each for each in _ISOLATIONS if is_isolation and each in self.column.accepted)
        return Evidence(judgement, circumstance, next(risks, None), is_without_fault=is_own_load)

    def all_runs(self) -> list[Run]:
        return [run for cell in self.cells.values() for run in cell.runs]

    @property
    def writing(self) -> Writing:
        """That of its first load."""
        return next(iter(self.cells.values())).writing

    @property
    def phrase(self) -> str:
        """The words that can follow "with"."""
        return " together with ".join(
            filter(None, [_PHRASES[self.way.method], " and ".join(self.way.synchronous)])
        )

    @property
    def has_lost(self) -> bool:
        return any(cell.count(*LOSSES) for cell in self.cells.values())

    @property
    def has_wrong_data(self) -> bool:
        """Whether a run had an anomaly that is no loss, such as a removed item that came back."""
        return any(cell.anomalies() for cell in self.cells.values())

    @property
    def has_given_up(self) -> bool:
        return any(cell.count(WriteOutcome.GIVEN_UP) for cell in self.cells.values())

    def _guarantees(self) -> dict[str, Guarantee]:
        """Return what the settings guarantee about "writes" and about any "updates"."""
        metrics = {"writes": "lost-writes"} | (
            {"updates": "lost-updates"} if self.has_updates else {}
        )
        found = {noun: self.guarantee(metric) for noun, metric in metrics.items()}
        return {noun: guarantee for noun, guarantee in found.items() if guarantee}

    @property
    def is_safe(self) -> bool:
        """Whether it guarantees to lose nothing, perhaps on a condition, and harmed no data."""
        guarantees, has_harmed = self._guarantees().values(), self.has_lost or self.has_wrong_data
        return bool(guarantees) and not (has_harmed or weakest(guarantees).reasons)

    def safety(self) -> list[Line]:
        """Return the answer of the guarantees, which a run can refute but never prove."""
        if not (guarantees := self._guarantees()):
            return [[Span("unknown without a run", "note")]]
        whole = weakest(guarantees.values())
        if whole.reasons == (Reason.UNDECLARED,) and not self.has_lost:
            return [[Span("no guarantee declared", "unclear")]]
        if whole.answer is Answer.NO:
            nouns = [noun for noun, each in guarantees.items() if each.answer is Answer.NO]
            answer = Span(f"CAN LOSE {' AND '.join(nouns).upper()}", "failed")
            is_explained = whole.detail and not {*whole.reasons} <= _OBVIOUS
            return [[answer], [Span(whole.detail)]] if is_explained else [[answer]]
        if self.has_lost:
            return [[Span("LOST DATA", "failed"), Span(" despite its guarantee")]]
        if self.has_wrong_data:
            return [[Span("WRONG DATA", "failed"), Span(" although no write is lost")]]
        others = tuple(
            each for each in whole.conditions if each is not Condition.ONLY_COMPARE_AND_SET
        )
        conditions = ["all clients use it"] * (others != whole.conditions)
        condition = " and ".join(filter(None, [*conditions, Guarantee(others).condition]))
        lines: list[Line] = [[Span("safe", "held"), Span(f" if {condition}" if condition else "")]]
        return [*lines, [Span(f"writes {whole.storage}")]] if whole.storage else lines

    def name_wrong_data(self) -> str:
        metrics = dict.fromkeys(each for cell in self.cells.values() for each in cell.anomalies())
        return join_names([*map(name_anomaly, metrics)], None)

    def describe_given_up(self) -> str:
        """Return a clause on the first load on which updates were given up; "" if none was."""
        for load, cell in self.cells.items():
            if cell.writes and (count := cell.count(WriteOutcome.GIVEN_UP)):
                return f"gave up {count:,} of {cell.writes.total:,} updates {WHEN[load]}"
        return ""

    def describe_losses(self) -> Iterator[str]:
        """Yield a clause for each kind of loss, with its count on each load."""
        for outcome in LOSSES:
            parts, cause = list[str](), ""
            for load, cell in self.cells.items():
                if cell.run and cell.writes and (count := cell.count(outcome)):
                    least = "at least " * (not cell.writes.is_exact)
                    noun = f"{_LOST[outcome]} " * (not parts)
                    parts.append(f"{least}{count:,} of {cell.writes.total:,} {noun}{WHEN[load]}")
                    cause = cell.run.loss_cause if outcome is WriteOutcome.LOST_WRITE else ""
            if parts:
                yield ", ".join(filter(None, [f"lost {join_names(parts, None)}", cause]))


def build_results(report: Report) -> list[dict[Way, Result]]:
    """Return the ways of writing of each column, first that of its setup."""
    cells: list[dict[Way, dict[Load, Cell]]] = [{} for _ in report.columns]
    for case in report.cases:
        last_attempts = {run.seed: run for run in report.shown_runs(case)}
        cell = Cell(case, [*last_attempts.values()])
        cells[case.column].setdefault(cell.writing.way, {})[cell.writing.load] = cell
    return [
        {way: Result(column, way, own, report.has_updates) for way, own in by_way.items()}
        for column, by_way in zip(report.columns, cells, strict=True)
    ]


def describe_column(first: Result) -> list[str]:
    """Return the losses of a column's own way. The first sentence continues its title."""
    harms = [*first.describe_losses()]
    harms += [f"had wrong data ({first.name_wrong_data()})"] * first.has_wrong_data
    harms += filter(None, [first.describe_given_up()])
    if first.has_lost:
        sentences = [f"{harms[0]}.", *(f"It {harm}." for harm in harms[1:])]
    else:
        sentences = [_describe_no_loss(first, harms)]
    sentences[0] = f"with {first.phrase} {sentences[0]}"
    return sentences


def _describe_no_loss(result: Result, harms: Sequence[str]) -> str:
    if not result.all_runs():
        return "has no finished run."
    is_exact = all(cell.writes.is_exact for cell in result.cells.values() if cell.writes)
    text = "lost nothing" if is_exact else "lost nothing that a read showed"
    if harms:
        return f"{text}, but {join_names(harms, None)}."
    return f"{text}." if result.is_safe else f"{text} in these runs, but does not rule that out."
