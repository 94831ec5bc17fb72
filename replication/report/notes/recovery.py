"""The report's notes on recovery: how long commands waited for it, and nodes that never return."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings
from replication.analysis.records.service import Consensus
from replication.plan.model import FaultKind
from replication.wording.amounts import format_duration_ns
from replication.wording.notes import Note, Priority
from replication.wording.phrases import join_names, pluralize


def exclusion_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield a note for each side of a run that ended with permanently excluded nodes."""
    for side in (side for run in runs for side in run.sides.values()):
        if excluded := sorted({period.node for period in side.roles if period.role == "excluded"}):
            left, total = len(side.nodes) - len(excluded), len(side.nodes)
            result = "a majority" if 2 * left > total else "too few to serve any request"
            yield Note(
                "excluded-nodes",
                f"{side.title} has permanently excluded {join_names(excluded)}. That leaves "
                f"{left} of {total} nodes, {result}.",
                Priority.EXPLANATION,
                side.family,
            )


def recovery_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield a note for each system that recovered an instance or had a crash, over all ``runs``."""
    by_title: dict[str, list[Consensus]] = {}
    for side in (side for run in runs for side in run.sides.values() if not side.control):
        crashed = any(fault.kind == FaultKind.KILL for fault in side.faults)
        if side.consensus and (crashed or side.consensus.recoveries):
            by_title.setdefault(side.title, []).append(side.consensus)
    for title, results in by_title.items():
        name = f"{title}, in {len(results)} runs" if len(results) > 1 else title
        has_waited = any(result.recovery_dependents for result in results)
        priority = Priority.EXPLANATION if has_waited else Priority.DETAIL
        yield Note("recovery", f"{name}: {_describe_recoveries(results)}", priority)


def _describe_recoveries(results: Sequence[Consensus]) -> str:
    recoveries = sum(result.recoveries for result in results)
    dependents = sum(result.recovery_dependents for result in results)
    if not recoveries:
        return "no instance had to be recovered after a crash, so no command waited for a recovery."
    recovered = f"recovered {pluralize(recoveries, 'unfinished instance')}"
    if not dependents:
        return f"{recovered}, and no command waited for that."
    longest = format_duration_ns(max(result.recovery_wait_ns or 0 for result in results))
    return f"{recovered}; {pluralize(dependents, 'dependent command')} waited up to {longest}."
