"""The data of the conflict page: each way of writing, its guarantee, and the counts of its runs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Answer, Guarantee, Reason, weakest
from replication.analysis.records.impacts import ConflictOutcome
from replication.analysis.request_counts import WHOLE_RUN, WITH_WARM_UP, counts_in_part
from replication.analysis.withheld import withheld_reason
from replication.plan.quantity import LowerBound, median_of_runs
from replication.report.documents.model import plain_text
from replication.report.documents.series import Run, Series, comparable
from replication.suite.case_fault import ISOLATION
from replication.suite.definition.schema import ChartTable, NeedsTable, RowTable
from replication.suite.report.first_page.fault_cases import control_series
from replication.suite.report.statements import fill_text
from replication.suite.results import Results, StoredCase

NO_FAULT, PARTITION = "no fault", "partition"


class Column(StrEnum):
    """What is counted of the writes of a run, in the order of the page."""

    TOTAL = "total"
    RACED = "raced"
    OVERWRITTEN = "overwritten"  # lost updates
    ROLLED_BACK = "rolled back"  # lost writes
    MISSING = "missing"  # losses of which the history does not show the cause
    FAILED = "failed"
    GIVEN_UP = "given up"
    RETRIED = "retried"
    TO_MERGE = "to merge"  # sibling sets
    REPLACED = "replaced"  # blind puts, which is no loss


LOSSES = (Column.OVERWRITTEN, Column.ROLLED_BACK, Column.MISSING)
METRICS = {
    Column.OVERWRITTEN: "lost-updates",
    Column.ROLLED_BACK: "lost-writes",
    Column.MISSING: "unexplained-losses",
    Column.FAILED: "unserved-writes",
    Column.TO_MERGE: "sibling-sets",
}
# These count from the final values, so they also cover the updates that the store applies.
MISSING_METRICS = ("lost-elements", "lost-increments")


class Role(StrEnum):
    """What a way of writing is to the first one of its system."""

    OWN = "your setup"
    REMEDY = "remedy"
    PARTIAL_REMEDY = "partial remedy"  # it loses less, but is not safe
    OTHER = ""


@dataclass(frozen=True, slots=True)
class RunCounts:
    """What became of all writes of one run, including those of its warm-up."""

    run: Run
    counts: Mapping[Column, float | None]  # None: unknown; a loss may be a ``LowerBound``

    @classmethod
    def of(cls, run: Run) -> "RunCounts":
        side = run.side
        writes = counts_in_part(side, "writes", WITH_WARM_UP)
        assert writes is not None, "every run has this part"
        replaced = side.conflict_outcomes.get(ConflictOutcome.OVERWRITTEN)
        counts: dict[Column, float | None] = {
            Column.TOTAL: writes.count,
            Column.FAILED: writes.failed,
            Column.GIVEN_UP: writes.given_up,
            Column.RETRIED: writes.retried,
        }
        if not writes.is_known:
            counts = dict.fromkeys(counts)
        counts[Column.RACED] = side.conflicts.raced_count
        counts[Column.TO_MERGE] = metric_value(side, METRICS[Column.TO_MERGE]) or 0
        counts[Column.REPLACED] = replaced.total if replaced else 0
        counts.update(_count_losses(side, writes.lost))
        withheld = [column for column, metric in METRICS.items() if withheld_reason(side, metric)]
        return cls(run, counts | dict.fromkeys(withheld))

    @property
    def lost(self) -> float:
        return sum(self.counts[column] or 0 for column in LOSSES)

    def latency_ms(self, statistic: str) -> float | None:
        """Return the "median" or the "mean" of the successful writes after the warm-up."""
        writes = counts_in_part(self.run.side, "writes", WHOLE_RUN)
        return getattr(writes and writes.latency, f"{statistic}_ms", None)


def _count_losses(side: SideFindings, lost_requests: int | None) -> dict[Column, float]:
    losses: dict[Column, float] = {}
    for column in LOSSES:
        count = metric_value(side, METRICS[column])
        losses[column] = 0 if count is None else count
    # The metrics count each key of a transaction, whereas the page counts it once.
    if lost_requests and lost_requests < sum(losses.values()):
        for column in (Column.ROLLED_BACK, Column.OVERWRITTEN, Column.MISSING):
            losses[column] = min(losses[column], lost_requests)
            lost_requests -= round(losses[column])
    totals = [count for name in MISSING_METRICS if (count := metric_value(side, name)) is not None]
    if totals:
        # The total is exact, so a lower bound of one cause hides no loss.
        losses = {column: float(count) for column, count in losses.items()}
        losses[Column.MISSING] += max(max(totals) - sum(losses.values()), 0)
    return losses


@dataclass(frozen=True, slots=True)
class RunRow:
    """The runs of one way of writing under one condition."""

    name: str  # "no fault", "partition", or the suite's name for a workload
    case_id: str
    has_fault: bool
    series: Series
    shown: RunCounts | None  # None: no run has finished, or a model refuses the run

    def count(self, column: Column) -> float | None:
        return self.shown.counts[column] if self.shown else None

    @property
    def lost_fraction(self) -> float:
        return self.shown.lost / (self.count(Column.TOTAL) or 1) if self.shown else 0

    @property
    def may_hide_losses(self) -> bool:
        return any(isinstance(self.count(column), LowerBound) for column in LOSSES)


@dataclass(frozen=True, slots=True)
class WriteMethod:
    """One way of writing to one system."""

    name: str
    case: StoredCase  # that of its first row
    needs: NeedsTable
    rows: Sequence[RunRow]
    role: Role = Role.OTHER

    @property
    def sides(self) -> list[SideFindings]:
        return [run.side for row in self.rows for run in row.series.runs]

    @property
    def has_lost(self) -> bool:
        return any(row.lost_fraction for row in self.rows)

    @property
    def given_up(self) -> float:
        return sum(row.count(Column.GIVEN_UP) or 0 for row in self.rows)

    @property
    def guarantee(self) -> Guarantee | None:
        """Whether no acknowledged write is lost. Blind puts may overwrite.

        It is None without a run, or if stored runs neither recorded the answer nor lost anything.
        """
        parts = [side.guarantees.durability for side in self.sides]
        parts += (side.guarantees.updates for side in self.sides if side.updates)
        whole = weakest(parts)
        is_unrecorded = whole.reasons == (Reason.UNRECORDED,) and not self.has_lost
        return whole if parts and not is_unrecorded else None

    @property
    def is_safe(self) -> bool:
        """Whether it guarantees to lose nothing, perhaps on a condition, and lost nothing."""
        guarantee = self.guarantee
        return guarantee is not None and guarantee.answer is not Answer.NO and not self.has_lost


def write_methods(chart: ChartTable, results: Results) -> list[list[WriteMethod]]:
    """Return the ways of writing of each system. The others are compared with the first."""
    by_system: dict[tuple[str, str], dict[str, list[RunRow]]] = {}
    for name, row in _named_rows(chart, results):
        case = results.cases[row.case_id]
        system = case.family, case.system if case.fixed_system else ""
        by_system.setdefault(system, {}).setdefault(name, []).append(row)
    systems = []
    for by_name in by_system.values():
        methods = []
        for name, rows in by_name.items():
            case_id = rows[0].case_id
            needs = results.suite.variant(case_id).needs
            methods.append(WriteMethod(name, results.cases[case_id], needs, rows))
        first, *others = methods
        if results.request.setup and first.rows[0].case_id not in results.left_out_of_answer:
            first = replace(first, role=Role.OWN)
        systems.append([first, *(replace(each, role=_role(each, first)) for each in others)])
    return systems


def _role(method: WriteMethod, first: WriteMethod) -> Role:
    """Return "remedy" only for a method that removes a cause of lost or given-up updates."""
    own, other = method.guarantee, first.guarantee
    if own is None or other is None:
        return Role.OTHER
    if first.is_safe:
        is_better = method.is_safe and first.given_up and not method.given_up
        return Role.REMEDY if is_better else Role.OTHER
    if method.is_safe:
        return Role.REMEDY
    losses = [sum(row.lost_fraction for row in each.rows) for each in (method, first)]
    # Unconditional deletes are no new cause, because they were among the unconditional writes.
    removes_cause = {*own.reasons} - {Reason.UNCONDITIONAL_DELETES} < {*other.reasons}
    return Role.PARTIAL_REMEDY if removes_cause and losses[0] < losses[1] else Role.OTHER


def _named_rows(chart: ChartTable, results: Results) -> Iterator[tuple[str, RunRow]]:
    """Yield each row that runs or that a model refuses, with the name of its way of writing."""
    listed = []
    for written in chart.rows(results.suite):
        [case_id] = written.of
        case, series = results.cases[case_id], results.series[case_id]
        if series.runs or series.not_modelled() or (case.setup and not case.unavailable):
            series = control_series(series) if written.control else series
            listed.append((written.with_setup_of(case_id), series))
    all_series = comparable([series for _, series in listed])
    names: set[tuple[str, str, str]] = set()
    for (written, _), series in zip(listed, all_series, strict=True):
        [case_id] = written.of
        case = results.cases[case_id]
        label, note, group = (
            plain_text(fill_text(text, results, with_source=False) or "")
            for text in (written.label, written.note, written.group)
        )
        method = label or case.label or case.setup.get("method", case.system)
        method = ", ".join(filter(None, [method, note]))
        fault = _name_fault(written, case, series)
        name = fault or (NO_FAULT if written.control else group or NO_FAULT)
        if (case.system, method, name) in names:
            name += f", {group or case_id}"
        names.add((case.system, method, name))
        yield method, RunRow(name, case_id, bool(fault), series, _shown_counts(series))


def _name_fault(written: RowTable, case: StoredCase, series: Series) -> str:
    faults = [fault for run in series.runs for fault in run.side.faults]
    if written.control:
        return ""
    if isolates(case) or (faults and all(fault.sides for fault in faults)):
        return PARTITION
    return case.setup.get("node-fault", "")


def isolates(case: StoredCase) -> bool:
    """Return whether the fault of a case isolates a node or a place with its clients."""
    return case.fault is not None and case.fault.kind == ISOLATION


def _shown_counts(series: Series) -> RunCounts | None:
    """Return the run that lost most or, if none lost anything, that with the median failures."""
    runs = [*map(RunCounts.of, series.runs)]
    if not runs or any(each.lost for each in runs):
        return max(runs, key=lambda each: each.lost, default=None)
    unsuccessful = Column.FAILED, Column.GIVEN_UP
    return median_of_runs(runs, key=lambda each: [each.counts[c] or 0 for c in unsuccessful])
