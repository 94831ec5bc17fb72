"""What the clients saw in each run of an impact table, as figures that are not yet formatted."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import (
    WHOLE_RUN,
    Kind,
    Part,
    anomalies_in_part,
    counts_in_part,
    outage_in_part,
    requested_kinds,
)
from replication.analysis.withheld import withheld_reason
from replication.report.documents.figures import Absence, Amount, Fraction, Value
from replication.report.documents.series import Run
from replication.report.labels.wrong_data import WRONG_DATA
from replication.suite.report.impact.fault_cases import FaultCase

_PARTS_OF_OTHERS = ("deletes-undone",)  # these are counted as lost writes too
_NOUNS: dict[Kind, str] = {"writes": "write", "reads": "read"}


class Side(StrEnum):
    """Which clients an observation counts: all, or those on one side of a network partition."""

    ALL = ""
    MAJORITY = "clients on the majority side"
    OTHER_HALF = "clients of the other half"  # neither side has a majority of the nodes
    ISOLATED_HALF = "clients of the isolated half"
    MINORITY = "clients on the minority side"


@dataclass(frozen=True, slots=True)
class Observation:
    """Some clients of one run, during one of its faults."""

    case: FaultCase
    run: Run
    side: Side
    part: Part
    is_first: bool  # of its run, so it also has the figures that cannot be divided

    def count(self, kind: Kind, outcome: str) -> Value:
        """Return a field of ``RequestCounts``, such as "failed", out of all requests."""
        if withheld_reason(self.run.side, f"unserved-{kind}"):
            return Absence.NOT_MODELLED
        counts = counts_in_part(self.run.side, kind, self.part)
        if counts is None or not counts.may_have_requests:
            return Absence.NOT_APPLICABLE
        number = getattr(counts, outcome) if counts.is_known else None
        return Absence.UNKNOWN if number is None else Fraction(number, counts.count)

    def outage(self, kind: Kind) -> Value:
        metric = f"{_NOUNS[kind]}-outage"
        if withheld_reason(self.run.side, metric):
            return Absence.NOT_MODELLED
        if kind not in requested_kinds([self.run.side]):
            return Absence.NOT_APPLICABLE
        outage_ns = outage_in_part(self.run.side, kind, self.part)
        return Absence.UNKNOWN if outage_ns is None else Amount(metric, outage_ns)

    def latency(self, kind: Kind, statistic: str) -> Value:
        """Return the "mean" or the "median" of the successful requests."""
        metric = f"{_NOUNS[kind]}-p50"
        if withheld_reason(self.run.side, metric):
            return Absence.NOT_MODELLED
        counts = counts_in_part(self.run.side, kind, self.part)
        if counts is None or (counts.is_known and not counts.succeeded):
            return Absence.NOT_APPLICABLE
        latency_ms = getattr(counts.latency, f"{statistic}_ms", None)
        return Absence.UNKNOWN if latency_ms is None else Amount(metric, latency_ms)

    def failed_outside(self, kind: Kind) -> Value:
        """Return how many requests of any client failed before or after the faults."""
        findings = self.run.side
        if not (self.is_first and self.case.fault):
            return Absence.EMPTY
        if withheld_reason(findings, f"unserved-{kind}"):
            return Absence.EMPTY
        phases = (phase for phase in findings.phases if not phase.has_fault)
        all_counts = (counts_in_part(findings, kind, Part(phase)) for phase in phases)
        return Amount(f"unserved-{kind}", sum(counts.failed for counts in all_counts if counts))

    def anomaly(self, metric: str) -> Value:
        """Return the lost or stale data of these clients in the whole run."""
        findings = self.run.side
        if withheld_reason(findings, metric):
            return Absence.NOT_MODELLED
        total = metric_value(findings, metric)
        if total is None:
            return Absence.NOT_APPLICABLE
        if metric == "money-left":
            total = abs(total - (metric_value(findings, "money-at-start") or 0))
        if (own := anomalies_in_part(findings, metric, self.part)) is not None:
            return Amount(metric, own)
        return Amount(metric, total) if self.is_first else Absence.EMPTY


def observe(cases: Sequence[FaultCase]) -> Iterator[Observation]:
    """Yield an observation for each run, and for each side of a partition that has clients."""
    for case in cases:
        for run in case.series.runs:
            for position, (side, part) in enumerate(_parts(case, run.side)):
                yield Observation(case, run, side, part, is_first=not position)


def anomaly_metrics(observations: Sequence[Observation]) -> list[str]:
    """Return the kinds of lost or stale data that any of the runs had."""
    sides = [each.run.side for each in observations]
    metrics = (name for name in WRONG_DATA if name not in _PARTS_OF_OTHERS)
    return [name for name in metrics if any(shows_harm(catalogued(name), s) for s in sides)]


def _parts(case: FaultCase, findings: SideFindings) -> list[tuple[Side, Part]]:
    """Return the parts of a run that get their own figures. An isolated side comes first."""
    phases = [phase for phase in findings.phases if phase.has_fault] or findings.phases[:1]
    if not (case.isolates and findings.partition_impacts):
        return [(Side.ALL, Part(phase)) for phase in phases] or [(Side.ALL, WHOLE_RUN)]
    [fault] = (each for each in findings.faults if each.injected_ns is not None)
    parts = []
    for impact in sorted(findings.partition_impacts, key=lambda each: not each.is_isolated):
        size = sum((node in fault.nodes) == impact.is_isolated for node in findings.nodes)
        if 2 * size == len(findings.nodes):
            side = Side.ISOLATED_HALF if impact.is_isolated else Side.OTHER_HALF
        else:
            side = Side.MAJORITY if 2 * size > len(findings.nodes) else Side.MINORITY
        parts.append((side, Part(is_isolated=impact.is_isolated)))
    return parts
