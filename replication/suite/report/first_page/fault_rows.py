"""What the rows of the failover report's first page are called, and what harm each of them had."""

from collections.abc import Iterable, Iterator, Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.impacts import ConflictOutcome
from replication.analysis.request_counts import (
    KINDS,
    Kind,
    Part,
    RequestCounts,
    counts_in_part,
    outage_in_part,
)
from replication.report.documents.figure_cells import magnitude
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.sections.phase_rows import latency_statistic
from replication.suite.report.impact_rows import NO_FAULT, ImpactRow
from replication.suite.results import Results
from replication.wording.phrases import join_names, lower_first, pluralize

# If requests are slow even without a fault, a fault has done harm if it made this many times more.
_USUAL_FACTOR = 1.2
# A latency has risen if it exceeds that without a fault both by this factor and by this time.
_SLOWDOWN_FACTOR, _SLOWDOWN_MS = 1.5, 5
OVERWRITTEN_PUTS = "which is no loss, because a single node keeps only one put too"
# These are counted as lost writes too.
_PARTS_OF_OTHERS = ("deletes-undone",)


def name_fault(row: ImpactRow, results: Results) -> str:
    """Return a row's fault for the middle of a line. Only the name of a place keeps its case."""
    is_common_noun = "role" in results.cases[row.case_id].setup or row.fault == NO_FAULT
    return lower_first(row.fault) if is_common_noun else row.fault


def join_faults(names: Iterable[str]) -> str:
    """Return "leader or follower killed; Paris isolated", or "leader killed or paused" if shorter.

    The name of a fault is its target, followed by a participle and perhaps an amount.
    """
    by_effect: dict[str, list[str]] = {}
    by_target: dict[str, list[str]] = {}
    for name in dict.fromkeys(names):
        words = name.split(" ")
        verb_at = next((at for at, word in enumerate(words) if at and word.endswith("ed")), None)
        target, effect = " ".join(words[:verb_at]), " ".join(words[verb_at:]) if verb_at else ""
        by_effect.setdefault(effect or target, []).append(target if effect else "")
        by_target.setdefault(target, []).append(effect)
    forms = (
        [f"{join_names(targets, None, 'or')} {effect}" for effect, targets in by_effect.items()],
        [f"{target} {join_names(effects, None, 'or')}" for target, effects in by_target.items()],
    )
    return min(("; ".join(part.strip() for part in parts) for parts in forms), key=len)


def nodes_of_side(row: ImpactRow) -> tuple[list[str], list[str]]:
    """Return the nodes on the row's side of its partition, and all nodes, in its first run."""
    side = row.series.runs[0].side
    [fault] = (each for each in side.faults if each.injected_ns is not None)
    [own] = (members for members in fault.sides if (fault.nodes[0] in members) == row.is_isolated)
    return [node for node in side.nodes if node in own], side.nodes


def lacks_majority(row: ImpactRow) -> bool:
    """Return whether the row has the clients of a side with at most half of the nodes."""
    if row.is_isolated is None or not row.series.runs:
        return False
    own, nodes = nodes_of_side(row)
    return 2 * len(own) <= len(nodes)


def name_side(row: ImpactRow, results: Results) -> str:
    """Return "2 nodes in Dublin". A place is named only if every run has the same nodes there."""
    own, _ = nodes_of_side(row)
    placement = results.cases[row.case_id].placement
    places = [*dict.fromkeys(placement[node] for node in own if node in placement)]
    faulty = {tuple(fault.nodes) for run in row.series.runs for fault in run.side.faults}
    nodes = pluralize(len(own), "node")
    return f"{nodes} in {join_names(places, None)}" if places and len(faulty) == 1 else nodes


def has_affected_requests(row: ImpactRow, control: ImpactRow | None) -> bool:
    """Return whether any run may have had an outage, an unsuccessful request or more slow ones."""
    for kind in KINDS:
        usual = max(map(_slow_fraction, control.counts(kind) if control else ()), default=0)
        for counts in row.counts(kind):
            if counts.unsuccessful or counts.late or not counts.is_known:
                return True
            if _slow_fraction(counts) > _USUAL_FACTOR * usual:
                return True
        if has_slowed(row, kind, control):
            return True
        for run in row.series.runs:
            if magnitude(outage_in_part(run.side, kind, row.requests) or 0):
                return True
    return False


def has_slowed(row: ImpactRow, kind: Kind, control: ImpactRow | None) -> bool:
    """Return whether requests took much longer than without a fault, even if they were not slow."""
    if control is None or row.is_isolated is not None:
        return False  # the clients of one side may be nearer or farther than the others
    field = f"{latency_statistic([run.side for run in row.series.runs])}_ms"
    latency_ms, usual_ms = (
        max((getattr(counts.latency, field, None) or 0 for counts in each.counts(kind)), default=0)
        for each in (row, control)
    )
    return bool(usual_ms) and latency_ms > max(_SLOWDOWN_FACTOR * usual_ms, usual_ms + _SLOWDOWN_MS)


def _slow_fraction(counts: RequestCounts) -> float:
    return (counts.slow or 0) / max(counts.count, 1)


def has_more_anomalies(row: ImpactRow, control: ImpactRow | None) -> bool:
    """Return whether a row had lost or stale data, apart from as many races as without a fault."""
    for metric in anomalies(row):
        figure, usual = row.series.figure(metric), control and control.series.figure(metric)
        if (
            metric != "lost-updates"
            or not (figure and usual)
            or figure.shown.value > usual.shown.value
        ):
            return True
    return False


def anomalies(row: ImpactRow) -> Iterator[str]:
    """Yield the metrics of lost or stale data that any run of a row had, at any time."""
    for name in WRONG_DATA:
        harmed = (shows_harm(catalogued(name), run.side) for run in row.series.runs)
        if name not in _PARTS_OF_OTHERS and any(harmed):
            yield name


def measured_anomalies(sides: Sequence[SideFindings]) -> list[str]:
    """Return the kinds of lost or stale data that the workload can show."""
    names = [name for name in WRONG_DATA if name not in _PARTS_OF_OTHERS]
    return [name for name in names if any(metric_value(side, name) is not None for side in sides)]


def puts_overwritten_across_partition(side: SideFindings) -> int:
    """Return the blind puts that another replaced, if both sides of a partition accepted writes."""
    overwritten = side.conflict_outcomes.get(ConflictOutcome.OVERWRITTEN)
    for is_isolated in (False, True):
        counts = counts_in_part(side, "writes", Part(is_isolated=is_isolated))
        if counts is None or 2 * (counts.succeeded - counts.late) <= counts.count:
            return 0
    return overwritten.total if overwritten else 0
