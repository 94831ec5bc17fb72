"""The cases of an impact table, and the names of their faults."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.plan.faults import TargetRole
from replication.plan.model import FaultKind
from replication.report.documents.model import plain_text
from replication.report.documents.series import Series, comparable
from replication.suite.case_fault import ISOLATION, CaseFault
from replication.suite.definition.schema import ChartTable, RowTable
from replication.suite.report.statements import fill_text
from replication.suite.results import Results, StoredCase
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names

# By the kind and the scope of a fault. Other faults have the name that their setup gives them.
_FAULT_NAMES = {
    (FaultKind.KILL.value, "node"): "Node crashes",
    (FaultKind.PAUSE.value, "node"): "Node hangs",
    (FaultKind.DELAY.value, "node"): "Node is slow",
    (FaultKind.KILL.value, "zone"): "Zone is lost",
    (FaultKind.KILL.value, "region"): "Region is lost",
}
_ROLES = {
    TargetRole.LEADER.value: "the leader",
    TargetRole.FOLLOWER.value: "a follower",
    TargetRole.NEAREST_FOLLOWER.value: "a follower",
    TargetRole.LEADER_ZONE.value: "the leader's zone",
    TargetRole.LEADER_REGION.value: "the leader's region",
}


@dataclass(frozen=True, slots=True)
class FaultCase:
    """The runs of one variant."""

    case_id: str
    stored: StoredCase
    series: Series
    fault: CaseFault | None  # None: these runs had no fault
    design: str  # its system: "Dynamo, W=R=1"
    group: str  # the suite's own heading for its rows

    @property
    def isolates(self) -> bool:
        return self.fault is not None and self.fault.kind == ISOLATION

    @property
    def fault_name(self) -> str:
        """The kind of the fault, such as "Node crashes" or "Node is slow, by 200 ms"."""
        if self.fault is None:
            return "No fault"
        if self.isolates:
            scope = self.fault.scope
            return "Nodes are isolated" if scope == "nodes" else f"{scope.title()} is isolated"
        name = self.stored.setup.get("node-fault", self.fault.kind)
        name = _FAULT_NAMES.get((self.fault.kind, self.fault.scope), name)
        if self.fault.delay_ns:
            name += f", by {format_exact_duration(self.fault.delay_ns)}"
        return name

    @property
    def target(self) -> str:
        """The role or the place that the fault hits. Only a single leader's system has roles."""
        if self.fault is None:
            return ""
        if self.fault.name and self.fault.scope != "node":
            scope, name = self.fault.scope, self.fault.name
            return name if scope in name.lower() else f"{scope} {name}"
        return _ROLES.get(self.fault.role, "") if self._has_leader else ""

    @property
    def _has_leader(self) -> bool:
        return "single-leader" in self.stored.designs

    def name_nodes(self, findings: SideFindings) -> str:
        """Return what a run adds to ``target``: "n1 in Paris", or that a place had the leader."""
        nodes = [*dict.fromkeys(node for fault in findings.faults for node in fault.nodes)]
        if self.fault and self.fault.name and self.fault.scope != "node":
            had_leader = self._has_leader and _first_leader(findings) in nodes
            return "with the leader" if had_leader else ""
        text = join_names(nodes, None)
        if len(places := {self.stored.placement.get(node, "") for node in nodes}) == 1:
            text = " in ".join(filter(None, [text, *places]))
        return text


def fault_cases(chart: ChartTable, results: Results) -> list[FaultCase]:
    """Return the cases of a chart that ran, and those that a model refused."""
    cases = []
    for row in chart.rows(results.suite):
        [case_id] = row.of
        if results.cases[case_id].setup:
            cases.append(_fault_case(row.with_setup_of(case_id), results))
    cases = [case for case in cases if case.series.runs or case.series.refusal]
    all_series = comparable([case.series for case in cases])
    cases = [replace(case, series=series) for case, series in zip(cases, all_series, strict=True)]
    return [_with_distinct_design(case, cases) for case in cases]


def skipped_series(chart: ChartTable, results: Results) -> Iterator[Series]:
    """Yield the variants that a reader would miss among the rows."""
    for case_id in results.suite.case_ids(chart.selectors):
        case, needs = results.cases[case_id], results.suite.variant(case_id).needs
        lacks_design = needs.design and needs.design not in results.main_case(case.family).designs
        is_needless = case.is_needless or case.family not in results.request.sides
        has_row = results.series[case_id].runs or case.refusal
        if case.unavailable and not (has_row or lacks_design or is_needless):
            yield results.series[case_id]


def _fault_case(row: RowTable, results: Results) -> FaultCase:
    def fill(text: str) -> str:
        return plain_text(fill_text(text, results, with_source=False) or "")

    [case_id] = row.of
    stored, series = results.cases[case_id], results.series[case_id]
    design = ", ".join(filter(None, [fill(row.label) or stored.system, fill(row.note)]))
    return FaultCase(case_id, stored, series, stored.fault, design, fill(row.group))


def _with_distinct_design(case: FaultCase, cases: list[FaultCase]) -> FaultCase:
    """Name a case after its variant if the same system has the same fault with other settings."""
    for other in cases:
        is_alike = (other.group, other.design, other.fault) == (case.group, case.design, case.fault)
        if is_alike and other.stored.setup != case.stored.setup:
            return replace(case, design=case.series.name)
    return case


def _first_leader(findings: SideFindings) -> str:
    periods = (period for period in findings.roles if period.role == "leader")
    return min(periods, key=lambda period: period.start_ns).node if findings.leader_regions else ""
