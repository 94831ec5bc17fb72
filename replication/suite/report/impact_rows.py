"""The rows of a suite's impact tables: a system in one fault, named after the plan that ran."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.plan.quantity import LowerBound
from replication.report.documents.model import plain_text
from replication.report.documents.series import Run, Series, comparable
from replication.suite.definition.schema import ChartTable, RowTable
from replication.suite.planner.cases import NEEDLESS
from replication.suite.report.statements import fill_text
from replication.suite.results import Results, StoredCase, control_id
from replication.wording.phrases import lower_first

NO_FAULT = "No fault"
_LASTING_SHARE_MIN = 0.75
_CLIENTS = {False: "clients elsewhere", True: "its own clients"}


@dataclass(frozen=True, slots=True)
class ImpactRow:
    """The runs of one variant, or its control runs, as all clients or some of them saw them."""

    case_id: str
    fault: str  # "Node killed"
    cause: str  # the same for a sentence: "the leader killed"
    group: str  # the suite's words after it in the heading
    label: str  # "Raft, follower"
    series: Series
    is_control: bool = False
    is_isolated: bool | None = None  # the clients' side of the partition; None: all clients
    region: int | None = None  # the position of its clients' region; it then has only medians

    @property
    def heading(self) -> str:
        clients = "" if self.is_isolated is None else _CLIENTS[self.is_isolated]
        return ", ".join(filter(None, [self.fault, self.group, clients]))

    @property
    def pending_id(self) -> str:
        return control_id(self.case_id) if self.is_control else self.case_id


def whole_rows(chart: ChartTable, results: Results) -> list[ImpactRow]:
    """Return a row for each variant that runs, with all its clients."""
    rows = []
    for written in chart.rows(results.suite):
        [case_id] = written.of
        if _is_planned(case_id, results):
            rows.append(_row(written.with_setup_of(case_id), chart, results))
    rows = [row for row in rows if not _repeats_partition(row, rows, results)]
    name_counts = Counter((row.heading, row.label) for row in rows)
    shown = comparable([row.series for row in rows])
    for position, (row, series) in enumerate(zip(rows, shown, strict=True)):
        label = series.name if name_counts[row.heading, row.label] > 1 else row.label
        rows[position] = replace(row, label=label, series=series)
    return _grouped(rows)


def table_rows(chart: ChartTable, results: Results) -> list[ImpactRow]:
    """Return the rows of the tables. The two sides of a partition have separate ones."""
    whole = whole_rows(chart, results)
    rows: list[ImpactRow] = []
    for row in whole:
        if results.cases[row.case_id].isolates and not row.is_control and chart.kind == "impact":
            rows += split_by_side(row)
        else:
            rows.append(row)
        if row.is_control and chart.kind == "impact":
            rows += _split_by_region(row)
    return _grouped([_with_node(row, whole, results) for row in rows])


def skipped_series(chart: ChartTable, results: Results) -> Iterator[Series]:
    """Yield the variants that a reader would miss among the rows."""
    for case_id in results.suite.case_ids(chart.selectors):
        case, needs = results.cases[case_id], results.suite.variant(case_id).needs
        lacks_design = needs.design and needs.design not in results.main_case(case.family).designs
        is_needless = case.unavailable in NEEDLESS or case.family not in results.request.sides
        if case.unavailable and not (results.series[case_id].runs or lacks_design or is_needless):
            yield results.series[case_id]


def _repeats_partition(row: ImpactRow, rows: Sequence[ImpactRow], results: Results) -> bool:
    """Return whether a region's isolation turned out to be that of a node in an earlier row."""
    if not results.suite.variant(row.case_id).region or not (own := _partitions(row)):
        return False
    for other in takewhile(lambda each: each is not row, rows):
        is_of_node = not results.suite.variant(other.case_id).region
        if is_of_node and other.series.system == row.series.system and _partitions(other) == own:
            return True
    return False


def _partitions(row: ImpactRow) -> set[frozenset[frozenset[str]]]:
    faults = [fault for run in row.series.runs for fault in run.side.faults]
    return {frozenset(map(frozenset, fault.sides)) for fault in faults if fault.sides}


def _is_planned(case_id: str, results: Results) -> bool:
    case = results.cases[case_id]
    return bool(results.series[case_id].runs or (case.setup and not case.unavailable))


def _row(written: RowTable, chart: ChartTable, results: Results) -> ImpactRow:
    def fill(text: str) -> str:
        return plain_text(fill_text(text, results, with_source=False) or "")

    [case_id] = written.of
    case, series = results.cases[case_id], results.series[case_id]
    has_own_heading = _has_node_of_each_role(case_id, results)
    fault = case.setup.get("fault" if has_own_heading else "node-fault", NO_FAULT)
    label = case.setup["name"]
    if chart.kind == "remedies":
        label = ", ".join(filter(None, [label, case.label]))
    if written.control:
        fault, series = NO_FAULT, _control_series(series)
    elif chart.kind == "impact" and not has_own_heading:
        label = ", ".join(filter(None, [label, _role(case)]))
    label = ", ".join(filter(None, [fill(written.label) or label, fill(written.note)]))
    cause = lower_first(NO_FAULT) if written.control else _cause(case)
    return ImpactRow(case_id, fault, cause, fill(written.group), label, series, written.control)


def _cause(case: StoredCase) -> str:
    if "role" not in case.setup:
        return case.setup.get("fault", lower_first(NO_FAULT))
    if not _role(case):
        return f"a {lower_first(case.setup['node-fault'])}"
    return (
        f"{'the' if _role(case).startswith('leader') else 'a'} {lower_first(case.setup['fault'])}"
    )


def _control_series(series: Series) -> Series:
    """Return the control runs. On a busy machine, only these may have been simulated."""
    if series.runs and (alike := series.control_series()).runs:
        return alike
    measured = [run for run in series.controls if not run.side.simulated]
    return replace(series, measured=measured, simulated=[] if measured else series.controls)


def _role(case: StoredCase) -> str:
    return case.setup.get("role", "") if "single-leader" in case.designs else ""


def _has_node_of_each_role(case_id: str, results: Results) -> bool:
    """Return whether the leaderless side of an experiment loses several nodes in turn."""
    for other in results.suite.case_ids([case_id.partition(".")[0]]):
        if results.suite.variant(other).same_node_as and _is_planned(other, results):
            return True
    return False


def _with_node(row: ImpactRow, whole: Sequence[ImpactRow], results: Results) -> ImpactRow:
    """Add the node and its region to the name of a fault, if that matters and all runs agree."""
    if row.is_control or not _has_node_of_each_role(row.case_id, results):
        return row
    nodes: set[str] = set()
    for other in whole:
        if (other.fault, other.group) == (row.fault, row.group):
            for run in other.series.runs:
                nodes.update(node for fault in run.side.faults for node in fault.nodes)
    if len(nodes) != 1:
        return row
    [node] = nodes
    place = " in ".join(filter(None, [node, results.cases[row.case_id].placement.get(node)]))
    return replace(row, fault=f"{row.fault} ({place})")


def _grouped(rows: Sequence[ImpactRow]) -> list[ImpactRow]:
    headings = [row.heading for row in rows]
    return sorted(rows, key=lambda row: headings.index(row.heading))


def _split_by_region(row: ImpactRow) -> Iterator[ImpactRow]:
    """Yield a row for each region with clients, if there are several."""
    regions = row.series.runs[0].side.regions if row.series.runs else []
    for position, region in enumerate(regions if len(regions) > 1 else ()):
        yield replace(row, label=f"{row.label}, from {region.name}", region=position)


def split_by_side(row: ImpactRow) -> Iterator[ImpactRow]:
    """Yield a row for each side that has clients; the whole row if the fault was not injected."""
    runs = row.series.runs
    if not all(run.side.partition_impacts for run in runs):
        yield row
        return
    for is_isolated in _CLIENTS:
        narrowed: list[Run] = []
        for run in runs:
            if side := narrow_to_side(run.side, is_isolated=is_isolated):
                narrowed.append(replace(run, side=side))
        if narrowed or not runs:
            measured, simulated = (narrowed, []) if row.series.measured else ([], narrowed)
            series = replace(row.series, measured=measured, simulated=simulated)
            yield replace(row, series=series, is_isolated=is_isolated)


def narrow_to_side(side: SideFindings, *, is_isolated: bool) -> SideFindings | None:
    """Return the findings with the impact on one side's clients; None if it has none."""
    own = next((each for each in side.partition_impacts if each.is_isolated == is_isolated), None)
    if own is None:
        return None
    impact, availability = own.impact, {}
    for kind in ("reads", "writes"):
        name = f"{kind} of {own.name} during fault {impact.faults[0]}"
        availability[kind] = side.availability[name]
    conflicts = replace(side.conflicts, lost_count=own.lost_writes)
    if impact.lost_updates is not None:
        conflicts = replace(conflicts, lost_update_count=impact.lost_updates)
    # Earlier releases stored only the run's total, which the other clients' row has then.
    if conflicts.unexplained_count is not None and (
        is_isolated or own.unexplained_losses is not None
    ):
        conflicts = replace(conflicts, unexplained_count=own.unexplained_losses)
    staleness = side.staleness
    if staleness.stale is not None:
        staleness = replace(staleness, stale=impact.stale_reads or 0)
    return replace(
        side, impact=impact, availability=availability, conflicts=conflicts, staleness=staleness
    )


def has_lasting_outage(row: ImpactRow) -> bool:
    """Return whether a write outage began early in its fault, and had not ended with it."""
    outage = row.series.figure("write-outage")
    if outage is None or not isinstance(outage.shown.value, LowerBound):
        return False
    side = outage.shown.run.side
    starts_ns = [fault.injected_ns for fault in side.faults if fault.injected_ns is not None]
    fault_ns = side.load_end_ns - min(starts_ns, default=side.measure_start_ns)
    return outage.shown.value >= _LASTING_SHARE_MIN * fault_ns


def has_wrong_data(row: ImpactRow, metric: str) -> bool:
    """Return whether any run of a row has the wrong data that ``metric`` shows."""
    for run in row.series.runs:
        correct = metric_value(run.side, "money-at-start") if metric == "money-left" else 0
        if metric_value(run.side, metric) not in (None, correct):
            return True
    return False
