"""The ``Check`` type, the guarantees in force, and the evidence that a pass requires."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from replication.analysis.findings import Coverage, Finding, Verdict
from replication.analysis.view import Mask, View, Window
from replication.history import FaultRecord, Operation, OperationKind, Outcome

WITNESSES_MAX = 5  # for each check
_RULE_OF_THREE = 3
_NOTHING = "there was nothing to check"
_WEAK_LEVELS = ("local", "one", "any")
# Errors that do not indicate unavailability: the request was rejected for its content, or not sent.
_SERVED_ALL_THE_SAME = ("Conflict", "InvalidRequest", "NothingRead")


@dataclass(frozen=True, slots=True)
class Check:
    """One check: its name, the anomaly that it detects, and its source."""

    name: str
    title: str
    finds: str  # the anomaly that a VIOLATED verdict proves
    source: str
    look: Callable[[View], Finding]  # finds violations; ``judge`` also weighs the evidence
    # Whether the check applies to the workload.
    applies: Callable[[View], bool] = lambda view: view.once(reads_show_writes)

    def judge(self, view: View) -> Finding:
        """Run the check, and downgrade VALID to UNKNOWN if the history is inconclusive."""
        finding = self.look(view)
        doubts = [*view.problems[:3], *view.once(inconclusive)]
        if finding.coverage.judged == 0:
            doubts.append(_NOTHING)
        elif unserved_reason := view.once(unserved):
            doubts.append(unserved_reason)
        doubts += [f"the run failed: {problem}" for problem in view.history.problems[:1]]
        return _weigh(finding, doubts)


# The guarantees (``History.promises``) that apply to this history. Violating a guarantee fails a
# run; an anomaly that the side does not rule out is only reported.


def reads_weaker(view: View, read: Operation) -> bool:
    """Return whether ``read`` asked for less than a linearizable answer, or got less by default."""
    if read.consistency is not None:
        return read.consistency in _WEAK_LEVELS
    promises = view.history.promises
    return promises.one_order and not promises.fresh


def promises_durability(view: View) -> bool:
    """Return whether acknowledged writes must stay until they are replaced.

    Not if a retried write may have taken effect again and replaced later ones.
    """
    promises = view.history.promises
    return promises.durable and (
        promises.idempotent or not any(op.repeats for op in view.operations)
    )


def reads_show_writes(view: View) -> bool:
    """Return whether each version corresponds to exactly one write; call through ``View.once``.

    This is false if the store merges updates of counters and sets: one version then holds many.
    """
    return all(op.update is None for op in view.operations)


def coverage(view: View, *, reads: bool, judged: int | None = None) -> Coverage:
    """Return the coverage of a check of all writes, and with ``reads`` also of all reads.

    It counts acknowledged operations and writes with an unknown outcome. Failed ones appear in
    ``by_outcome`` only, since they did not happen.
    """
    result = counted(view.tally, len(view.by_key), reads=reads)
    result.by_fault = dict(view.once(acknowledged_by_fault))
    result.by_side = dict(view.once(acknowledged_by_side))
    if judged is not None:
        result.judged = judged
    return result


def counted(
    tally: Counter[tuple[OperationKind, Outcome]], keys: int, *, reads: bool = True
) -> Coverage:
    kinds = [kind for kind in OperationKind if reads or kind.is_write]
    result = Coverage(keys=keys)
    result.by_outcome = {
        outcome: sum(tally[kind, outcome] for kind in kinds) for outcome in Outcome
    }
    for kind in kinds:
        count = tally[kind, Outcome.OK]
        count += tally[kind, Outcome.UNKNOWN] if kind.is_write else 0
        if count:
            result.by_kind[kind] = count
    result.judged = sum(result.by_kind.values())
    return result


def acknowledged_by_fault(view: View) -> dict[int, int]:
    """Return for each fault how many operations were invoked and acknowledged during it."""
    counts = {fault.number: 0 for fault in view.history.faults}
    for window in view.faults:
        counts[window.fault.number] = int(np.count_nonzero(_acknowledged_in(view, window)))
    return counts


def acknowledged_by_side(view: View) -> dict[str, int]:
    """Return for each side of each partition how many operations its clients got acknowledged."""
    counts: dict[str, int] = {}
    for window in view.faults:
        for side in window.fault.sides:
            nodes = [name for name in side if name in view.history.nodes]
            if nodes and not set(side).isdisjoint(view.columns.clients):
                inside = _acknowledged_in(view, window) & view.columns.of(side)
                name = f"fault {window.fault.number}, side of {', '.join(nodes)}"
                counts[name] = int(np.count_nonzero(inside))
    return counts


def _acknowledged_in(view: View, window: Window) -> Mask:
    """Return a mask of the operations invoked and acknowledged during a fault."""
    columns = view.columns
    ended = columns.complete <= _shows_until(view, window)
    return columns.ok & (columns.invoke >= window.start_ns) & ended


def _shows_until(view: View, window: Window) -> int:
    """Return the end of a fault's effects; for a momentary fault, the end of the load."""
    return max(window.end_ns, view.history.load_end_ns) if window.fault.momentary else window.end_ns


def _was_felt(view: View, fault: FaultRecord) -> bool:
    """Return whether any operation failed or was retried during the fault.

    Even if nothing was acknowledged meanwhile, the outage is then evidence of the fault, and writes
    acknowledged before it can still be read back.
    """
    columns = view.columns
    window = next(candidate for candidate in view.faults if candidate.fault is fault)
    invoked = columns.invoke <= _shows_until(view, window)
    overlapping = (
        columns.operations[index]
        for index in np.flatnonzero(invoked & (columns.complete >= window.start_ns))
    )
    return any(
        op.attempts > 1 or (op.outcome is not Outcome.OK and op.error not in _SERVED_ALL_THE_SAME)
        for op in overlapping
    )


def inconclusive(view: View) -> list[str]:
    """Return why this history cannot show a pass, one sentence for each reason."""
    notes: list[str] = []
    counts = view.once(acknowledged_by_fault)
    for fault in view.history.faults:
        name = f"fault {fault.number} ({fault.words})"
        if fault.injected_ns is None:
            notes.append(f"{name} was not injected: {fault.problem or 'no reason is recorded'}")
        elif not fault.effective:
            notes.append(f"{name} left no evidence that it took effect")
        elif counts[fault.number] == 0 and not _was_felt(view, fault):
            notes.append(
                f"no operation was acknowledged during {name}, so its effect was not observed"
            )
    return notes


def unserved(view: View) -> str | None:
    """Return why too little of the load was acknowledged for a verdict; None if enough was.

    The acknowledged operations must be at least as many as the failures outside any fault. Warm-up
    and final reads do not count, since the scenario asks about the load. Call through
    ``View.once``.
    """
    columns = view.columns
    acknowledged = int(np.count_nonzero(columns.measured & columns.ok))
    if not acknowledged:
        return "no operation of the workload was acknowledged"
    failed = columns.measured & ~columns.ok
    for window in view.faults:
        failed &= (columns.intended > window.end_ns) | (columns.complete < window.start_ns)
    errors = (columns.operations[index].error for index in np.flatnonzero(failed))
    unexplained = sum(error not in _SERVED_ALL_THE_SAME for error in errors)
    if unexplained <= acknowledged:
        return None
    return (
        f"only {acknowledged:,} operations of the workload were acknowledged, and {unexplained:,} "
        "failed while no fault was active"
    )


def conclude_file(finding: Finding, doubts: Sequence[str]) -> Finding:
    """Finalise the finding for an external history, where every acknowledged operation is load.

    ``doubts`` are further reasons against a pass.
    """
    if not finding.coverage.judged:
        doubts = [*doubts, _NOTHING]
    elif not finding.coverage.by_outcome.get(Outcome.OK):
        doubts = [*doubts, "no operation was acknowledged"]
    return _weigh(finding, doubts)


def _weigh(finding: Finding, doubts: Sequence[str]) -> Finding:
    """Return the finding with ``doubts`` in its notes: any of them turns VALID into UNKNOWN.

    VIOLATED stays unchanged, since the violation was observed.
    """
    finding.coverage.notes += doubts
    if finding.verdict is Verdict.UNKNOWN:
        finding.reason = finding.reason or finding.summary
    elif finding.verdict is Verdict.VALID and doubts:
        finding.verdict, finding.reason = Verdict.UNKNOWN, doubts[0]
    else:
        finding.reason = ""
    judged = finding.coverage.judged
    if finding.verdict is Verdict.VALID and judged >= _RULE_OF_THREE:
        # If one in m fails, n in a row succeed with probability (1 - 1/m)^n, which is below 5 % if
        # n is three times m (the rule of three, Hanley and Lippman-Hand 1983).
        one_in = judged // _RULE_OF_THREE
        finding.coverage.smallest = (
            f"a violation rate of 1 in {one_in:,} would have been detected with 95 % probability"
        )
    return finding
