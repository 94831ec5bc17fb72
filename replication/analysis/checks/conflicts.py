"""Concurrent writes are kept: no acknowledged write is lost in a conflict.

An acknowledged write **vanished** if it is not among the final versions of its key, and no write
that had seen it replaced it. Which writes can vanish depends on the store's guarantees:

- In read-modify-write workloads (counters, sets, lists, compare-and-set), every store is checked
  alike. An addition survives in the writes derived from it. If a later writer erased it without
  having read it, that is the classic lost update.
- If siblings are kept, a write is stored next to those that its writer had not read, so none may
  vanish.
- If last-write-wins decides between blind puts, a write vanished if it was discarded for one that
  was concurrent, on the other side of a partition, or earlier. A put that simply came later is an
  ordinary overwrite.
- With a total order per key, a later blind put always overwrites, as the API specifies. So nothing
  can vanish, and there is nothing to count.

Stores that keep siblings guarantee that nothing vanishes. So do stores with a total order, if every
write is a compare-and-set. ``metrics.losses`` classifies vanished writes as lost writes, lost
updates or discarded by last-write-wins.

A delete counts like a put, except that it succeeded if the key ends empty or its tombstone was
purged. It did not succeed if a version that it had read is back. A write lost in a failover was not
lost in a conflict (``durability``).
"""

from itertools import pairwise

from replication.analysis import phrases
from replication.analysis.checks import elements
from replication.analysis.checks.durability import lost_writes
from replication.analysis.checks.lineage import covered_by, episodes, purged_deletes, replaced
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.phrases import plural
from replication.analysis.records.data import VanishedWrite
from replication.analysis.verdicts import (
    WITNESSES_MAX,
    Check,
    coverage,
    promises_durability,
    reads_show_writes,
)
from replication.analysis.view import View, end_ns, ended
from replication.history import Operation, OperationKind, Outcome, SeenVersion

UNREAD = "overwritten unread"  # the winner began later and had not read it


def look(view: View) -> Finding:
    gone, promises = view.once(vanished), view.history.promises
    acknowledged = sum(view.tally[kind, Outcome.OK] for kind in OperationKind if kind.is_write)
    finding = Finding(
        CHECK.name,
        CHECK.title,
        Verdict.VIOLATED if gone else Verdict.VALID,
        f"{len(gone):,} of {plural(acknowledged, 'acknowledged write')} lost in conflicts",
        coverage(view, reads=False, judged=acknowledged),
        [_witness(view, write) for write in gone[:WITNESSES_MAX]],
        len(gone),
        promises_durability(view)
        and (promises.keeps_siblings or (promises.one_order and elements.only_swaps(view))),
        {"vanished": len(gone)},
    )
    looked_at_all = all(
        view.final_versions(write.key) is not None
        for write in view.writes.values()
        if write.outcome is Outcome.OK
    )
    if not gone and (view.history.interrupted or not looked_at_all):
        finding.verdict = Verdict.UNKNOWN
        finding.reason = "some keys were not read at the end, so their final values are unknown"
        finding.coverage.notes.append(finding.reason)
    return finding


def can_vanish(view: View) -> bool:
    """Return whether a write can vanish, which it cannot if every put overwrites by design."""
    return view.once(reads_show_writes) and (
        not view.history.promises.one_order or _built_on_reads(view)
    )


def _built_on_reads(view: View) -> bool:
    return is_read_modify_write(view) or elements.only_swaps(view)


def is_read_modify_write(view: View) -> bool:
    """Return whether each write extends the value that its writer had read."""
    return elements.applies(view) or elements.counts(view)


def clock_decides(view: View) -> bool:
    """Return whether the later of two blind puts overwrites the other."""
    return not view.history.promises.keeps_siblings and not _built_on_reads(view)


def built_upon(view: View, kept: set[str]) -> set[str]:
    """Return the writes from which the ``kept`` writes are derived, transitively."""
    bases, ancestors, pending = view.once(replaced), set[str](), [*kept]
    while pending:
        for base in bases.get(pending.pop(), ()):
            if base not in ancestors:
                ancestors.add(base)
                pending.append(base)
    return ancestors


def vanished(view: View) -> list[Operation]:
    """Return the vanished writes in order of their acknowledgement; call through ``View.once``."""
    if not can_vanish(view):
        return []
    coverers = view.once(covered_by)
    purged = view.once(purged_deletes)
    writes = []
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        if finals is None:
            continue
        kept = {version.write_id for version in finals}
        superseded = built_upon(view, kept) if is_read_modify_write(view) else coverers
        writes += [
            write
            for write in operations
            if write.outcome is Outcome.OK
            and write.write_id in view.writes
            and write.write_id not in kept
            and write.write_id not in superseded
            and not (write.kind is OperationKind.DELETE and not finals)
            and (write.write_id not in purged or not kept.isdisjoint(write.based_on))
        ]
    if view.history.promises.one_order:
        # Writes lost in a failover were not lost in a conflict.
        lost = {write.write_id for write in view.once(lost_writes)}
        writes = [write for write in writes if write.write_id not in lost]
    if clock_decides(view):
        writes = [write for write in writes if cause(view, write, _winner(view, write)) != UNREAD]
    return sorted(writes, key=ended)


def told(view: View, write: Operation) -> VanishedWrite:
    winner = _winner(view, write)
    return VanishedWrite(
        write.write_id or "",
        write.key,
        write.value,
        end_ns(write),
        write.node,
        _why(view, write, winner),
        winner,
        cause(view, write, winner),
    )


def cause(view: View, write: Operation, winner: str | None) -> str:
    """Return why ``write`` vanished; ``winner`` is the write that replaced it."""
    finals = {version.write_id for version in view.final_versions(write.key) or ()}
    if write.kind is OperationKind.DELETE and finals & set(write.based_on):
        return "resurrected delete"  # a version that it had covered is back
    if view.history.promises.keeps_siblings:
        return "lost sibling"
    if write.write_id in view.once(_ties):
        return "tie"
    other = view.writes.get(winner or "")
    if other is None:
        return "unexplained"
    if end_ns(other) < write.invoke_ns:
        return "clock skew"  # the winner was older in real time, or its clock was ahead
    if partitioned(view, write, other):
        return "written across a partition"
    return UNREAD if other.invoke_ns > end_ns(write) else "concurrent"


def _ties(view: View) -> set[str]:
    """Return the writes that a node dropped for another of the same timestamp."""
    tied: dict[str, bool] = {}
    for event in view.told("version_dropped"):
        one, other = (event.fields.get(name) or {} for name in ("dropped", "winner"))
        stamps = [int(version.get("timestamp_ns") or 0) for version in (one, other)]
        if all(stamps):
            tied.setdefault(one["write_id"], stamps[0] == stamps[1])
    return {write_id for write_id, tie in tied.items() if tie}


def partitioned(view: View, write: Operation, other: Operation) -> bool:
    """Return whether a partition separated the two coordinators during both writes."""
    for window in view.faults:
        one, two = (
            {number for number, side in enumerate(window.fault.sides) if operation.node in side}
            for operation in (write, other)
        )
        lasted = all(
            window.start_ns <= operation.invoke_ns <= window.end_ns for operation in (write, other)
        )
        if lasted and one and two and not one & two:
            return True
    return False


def _winner(view: View, write: Operation) -> str | None:
    """Return the write that replaced ``write``: as reported, else the next, else the newest."""
    dropped = view.once(episodes).dropped.get(write.write_id or "")
    if dropped is not None:
        return dropped
    if clock_decides(view) and write.write_id in view.once(_successors):
        return view.once(_successors)[write.write_id]
    finals = view.final_versions(write.key) or []
    if write.kind is OperationKind.DELETE:
        # If a version that it had deleted is back, that is the winner.
        finals = [version for version in finals if version.write_id in write.based_on] or finals

    def rank(version: SeenVersion) -> tuple[int, int, str]:
        source = view.writes.get(version.write_id)
        begun_ns = 0 if source is None else source.invoke_ns
        return version.timestamp_ns or 0, begun_ns, version.write_id

    return max(finals, key=rank).write_id if finals else None


def _successors(view: View) -> dict[str | None, str | None]:
    """Return the next acknowledged write of the key for each write id, by log or else by time."""
    successors: dict[str | None, str | None] = {}
    for operations in view.by_key.values():
        writes = [
            write for write in operations if write.kind.is_write and write.outcome is Outcome.OK
        ]
        writes.sort(key=lambda write: (write.term or 0, write.log_index or 0, end_ns(write)))
        successors.update((one.write_id, other.write_id) for one, other in pairwise(writes))
    return successors


def _why(view: View, write: Operation, winner: str | None) -> str:
    if winner is None:
        return "the key is empty, and no write or delete that had read it replaced it"
    if winner in write.based_on:
        return f"{winner}, which it had read, reappeared"
    dropped = write.write_id in view.once(episodes).dropped
    how = "discarded by last-write-wins for" if dropped else "replaced by"
    other = view.writes.get(winner)
    if other is None:
        return f"{how} {winner}, which had not read it"
    if other.invoke_ns > end_ns(write):
        after = phrases.duration_ns(other.invoke_ns - end_ns(write))
        when = f"that write began {after} after the acknowledgement"
    elif end_ns(other) < write.invoke_ns:
        before = phrases.duration_ns(write.invoke_ns - end_ns(other))
        when = f"that write ended {before} before this one began, so the clocks were skewed"
    else:
        when = "the two writes were concurrent"
    return f"{how} {winner} from {other.client}, which had not read it; {when}"


def _witness(view: View, write: Operation) -> Witness:
    loss = told(view, write)
    winner = view.writes.get(loss.winner or "")
    text = (
        f"{phrases.made(view, write)} of {write.key} was "
        f"{phrases.effect(view, write)} and then lost: {loss.why}."
    )
    return phrases.witness(text, [write, winner] if winner else [write], write)


CHECK = Check(
    "conflicts",
    "Concurrent writes preserved",
    "acknowledged writes that were replaced by a write that had not seen them",
    "DeCandia et al. 2007 (Dynamo) §4.4; Almeida et al. 2014 (dotted version vectors)",
    look,
    can_vanish,
)
