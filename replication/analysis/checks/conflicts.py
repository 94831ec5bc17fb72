"""Checks that no acknowledged write is lost in a conflict with a concurrent write.

An acknowledged write **vanished** if it is not among the final versions of its key, and no write
that had seen it replaced it. Which writes can vanish depends on the store's guarantees:

- With read-modify-writes, every store is checked alike: each lost update (``lost_updates``) is a
  violation. So is a lost write of a store without a total order, such as one that last-write-wins
  discarded for an older one.
- If siblings are kept, a write is stored next to those that its writer had not read, so none may
  vanish.
- If last-write-wins decides between blind puts, a write vanished if it was discarded for one that
  was concurrent, on the other side of a partition, or earlier. A put that simply came later is an
  ordinary overwrite.
- With a total order per key, a later blind put always overwrites, as the API specifies. So nothing
  can vanish, and there is nothing to count.

Stores that keep siblings guarantee that nothing vanishes, unless their clients continue from only
one of the siblings. So do stores that order their compare-and-sets, if there are no other writes.
``loss_causes`` says why each write vanished.

A delete counts like a put, except that it succeeded if the key ends empty or its tombstone was
purged. It did not succeed if a version that it had read is back. A write lost in a failover was not
lost in a conflict (``durability``).
"""

from itertools import pairwise

from replication.analysis.checks import elements
from replication.analysis.checks.last_write_wins import find_discard
from replication.analysis.checks.lineage import (
    ancestor_writes,
    find_sibling_sets,
    purged_deletes,
    replacing_writes,
    undone_delete_writes,
)
from replication.analysis.checks.loss_causes import (
    LossCause,
    find_loss_cause,
)
from replication.analysis.checks.lost_updates import find_lost_updates
from replication.analysis.checks.lost_writes import find_lost_writes, lost_writes
from replication.analysis.checks.sibling_choice import clients_drop_siblings
from replication.analysis.records.data import LostConflictWrite
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.verdicts import (
    Check,
    build_finding,
    coverage,
    guarantees_durability,
    versions_identify_writes,
)
from replication.checker.view import View, by_completion, end_ns
from replication.history import Operation, OperationKind, Outcome, SeenVersion
from replication.wording.phrases import pluralize


def check_conflicts(view: View) -> Finding:
    gone, promises = view.cached(vanished_writes), view.history.promises
    acknowledged = sum(view.tally[kind, Outcome.OK] for kind in OperationKind if kind.is_write)
    summary = (
        f"{len(gone):,} of {pluralize(acknowledged, 'acknowledged write')} replaced before a "
        "writer had read them"
    )
    if updates_lost := sum(write.index in view.cached(_lost_update_indexes) for write in gone):
        summary += f" ({pluralize(updates_lost, 'lost update')})"
    finding = build_finding(
        CHECK,
        summary,
        coverage(view, reads=False, checked=acknowledged),
        (_lost_write_witness(view, write) for write in gone),
        len(gone),
        _guarantees_no_vanished_writes(view),
        vanished=len(gone),
    )
    if promises.keeps_siblings and clients_drop_siblings(view):
        # Only what the store itself dropped is its fault.
        finding.guaranteed = False
        finding.promised &= bool(view.cached(writes_lost_to_conflicts))
    looked_at_all = all(
        view.final_versions(write.key) is not None
        for write in view.writes.values()
        if write.outcome is Outcome.OK
    )
    if not gone and (view.history.interrupted or not looked_at_all):
        finding.verdict = Verdict.UNKNOWN
        finding.reason = "some keys were not read at the end, so their final values are unknown"
        finding.coverage.notes.append(finding.reason)
    elif not gone and (updates := view.cached(find_lost_updates)) and updates.unexplained:
        missing = pluralize(len(updates.unexplained), "update")
        finding.verdict = Verdict.UNKNOWN
        finding.reason = f"the reads lack {missing}, which a conflict or a fault may have lost"
        finding.coverage.notes.append(finding.reason)
    return finding


def _guarantees_no_vanished_writes(view: View) -> bool:
    promises = view.history.promises
    if promises.keeps_siblings and guarantees_durability(view):
        return True
    is_applied_once = promises.idempotent or not any(op.repeats for op in view.operations)
    return is_applied_once and elements.guarantees_ordered_updates(view)


def vanished_writes(view: View) -> list[Operation]:
    """Return the writes that violate the check, in acknowledgement order.

    Call this through ``View.cached``.
    """
    replaced_unread = view.cached(writes_lost_to_conflicts)
    updates = view.cached(find_lost_updates)
    if updates is None:
        return replaced_unread
    if view.history.promises.one_order:
        return updates.writes
    if not view.history.promises.keeps_siblings:
        dropped = {write.index for write in (*view.cached(lost_writes), *updates.unexplained)}
        replaced_unread = [write for write in replaced_unread if write.index in dropped]
    writes = {write.index: write for write in (*updates.writes, *replaced_unread)}
    return sorted(writes.values(), key=by_completion)


def can_lose_to_conflict(view: View) -> bool:
    """Return whether this store and workload can lose a write to a conflict.

    They cannot if every put is meant to overwrite the previous value, or if the store merges
    updates.
    """
    return view.has_read_modify_writes or _can_replace_unread(view)


def _can_replace_unread(view: View) -> bool:
    return view.cached(versions_identify_writes) and (
        not view.history.promises.one_order or _writes_depend_on_reads(view)
    )


def _writes_depend_on_reads(view: View) -> bool:
    return elements.accumulates_updates(view) or elements.uses_only_cas(view)


def uses_last_write_wins(view: View) -> bool:
    return not view.history.promises.keeps_siblings and not _writes_depend_on_reads(view)


def writes_lost_to_conflicts(view: View) -> list[Operation]:
    """Return the acknowledged writes that the store replaced unread, in acknowledgement order.

    This is what last-write-wins does. Unless a value accumulates its updates, it omits the races of
    clients, and a write that another one had read. Call this through ``View.cached``.
    """
    if not _can_replace_unread(view):
        return []
    coverers = view.cached(replacing_writes)
    purged = view.cached(purged_deletes)
    writes = []
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        if finals is None:
            continue
        kept = {version.write_id for version in finals}
        superseded = ancestor_writes(view, kept) if elements.accumulates_updates(view) else coverers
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
        lost = {write.write_id for write in view.cached(lost_writes)}
        writes = [write for write in writes if write.write_id not in lost]
    if not view.history.promises.one_order:
        writes = [write for write in writes if not _was_overwritten(view, write)]
    return sorted(writes, key=by_completion)


def _was_overwritten(view: View, write: Operation) -> bool:
    """Return whether a later blind write or delete replaced ``write``, which loses no data."""
    cause = loss_cause(view, write)
    if cause is LossCause.RESURRECTED and write.index not in view.cached(undone_delete_writes):
        # Of several deletes of one version, only the last was undone. Puts may lie between them.
        return any(
            other.kind is OperationKind.DELETE
            and other.outcome is Outcome.OK
            and by_completion(other) > by_completion(write)
            for other in reversed(view.by_key[write.key])
        )
    return cause is LossCause.OVERWRITTEN_UNREAD and uses_last_write_wins(view)


def describe_lost_write(view: View, write: Operation) -> LostConflictWrite:
    winner, cause = _winning_write_id(view, write), loss_cause(view, write)
    return LostConflictWrite(
        write.write_id or "",
        write.key,
        write.value,
        end_ns(write),
        write.node,
        _explain_loss(view, write, winner, cause),
        winner,
        cause.value,
        write.client,
    )


def loss_cause(view: View, write: Operation) -> LossCause:
    """Return why an acknowledged write is gone."""
    winner = view.writes.get(_winning_write_id(view, write) or "")
    cause = find_loss_cause(view, write, winner)
    if cause is LossCause.UNEXPLAINED and uses_last_write_wins(view):
        return LossCause.CONCURRENT  # only a delete that overlapped it can have emptied the key
    return cause


def _winning_write_id(view: View, write: Operation) -> str | None:
    """Return the id of the write that replaced ``write``, or None if there is none.

    A read-modify-write is replaced by the winner of the conflict that discarded the newest write
    based on it. Otherwise the winner that a node reported is preferred. Without a report, it is the
    key's next acknowledged write (under last-write-wins only), or else the newest of the key's
    final versions.
    """
    if elements.accumulates_updates(view) and (discard := find_discard(view, write)):
        return discard.winner.write_id
    dropped = view.cached(find_sibling_sets).dropped.get(write.write_id or "")
    if dropped is not None:
        return dropped
    following = view.writes.get(view.cached(_next_write_ids).get(write.write_id) or "")
    if uses_last_write_wins(view) and following and not _had_read(view, following, write):
        return following.write_id
    finals = view.final_versions(write.key) or []
    if write.kind is OperationKind.DELETE:
        # If a version that it had deleted is back, that is the winner.
        finals = [version for version in finals if version.write_id in write.based_on] or finals

    def rank(version: SeenVersion) -> tuple[int, int, str]:
        source = view.writes.get(version.write_id)
        begun_ns = 0 if source is None else source.invoke_ns
        return version.timestamp_ns or 0, begun_ns, version.write_id

    return max(finals, key=rank).write_id if finals else None


def _had_read(view: View, update: Operation, write: Operation) -> bool:
    read = view.update_reads.get(update.index)
    return read is not None and any(version.write_id == write.write_id for version in read.seen)


def _next_write_ids(view: View) -> dict[str | None, str | None]:
    """Map the id of each acknowledged write to the id of the next one on the same key.

    Writes are ordered by log position if they have one, and otherwise by completion time.
    """
    successors: dict[str | None, str | None] = {}
    for operations in view.by_key.values():
        writes = [
            write for write in operations if write.kind.is_write and write.outcome is Outcome.OK
        ]
        writes.sort(key=lambda write: (write.term or 0, write.log_index or 0, end_ns(write)))
        successors.update((one.write_id, other.write_id) for one, other in pairwise(writes))
    return successors


def _explain_loss(view: View, write: Operation, winner: str | None, cause: LossCause) -> str:
    if cause is LossCause.LOST_DISK:
        return "the nodes that had acknowledged it lost their data"
    if winner is None:
        return "the key is empty, and no write or delete that had read it replaced it"
    if cause is LossCause.ROLLED_BACK:
        return f"the key went back to the older {winner}"
    if winner in write.based_on:
        if cause.has_winner:
            return (
                f"discarded by last-write-wins for {winner}, which it had read; that earlier write "
                "outranks it, so the clocks were skewed or too coarse"
            )
        return f"{winner}, which it had read, reappeared"
    discard = find_discard(view, write)
    outranked = discard is not None and discard.winner.write_id == winner
    dropped = write.write_id in view.cached(find_sibling_sets).dropped
    how = "discarded by last-write-wins for" if dropped or outranked else "replaced by"
    other = view.writes.get(winner)
    if other is None:
        return f"{how} {winner}, which had not read it"
    if other.invoke_ns > end_ns(write):
        after = phrases.format_duration_ns(other.invoke_ns - end_ns(write))
        when = f"that write began {after} after the acknowledgement"
    elif end_ns(other) < write.invoke_ns:
        before = phrases.format_duration_ns(write.invoke_ns - end_ns(other))
        when = f"that write ended {before} before this one began, so the clocks were skewed"
    else:
        when = "the two writes were concurrent"
    return f"{how} {winner} from {other.client}, which had not read it; {when}"


def _lost_update_indexes(view: View) -> set[int]:
    updates = view.cached(find_lost_updates)
    return set() if updates is None else {write.index for write in updates.writes}


def describe_fate(view: View, write: Operation) -> str:
    """Return the end of "it was acknowledged and ...", which calls only a lost write lost."""
    if write.index in view.cached(_lost_update_indexes):
        return "became a lost update"
    return "then lost" if write.index in view.cached(find_lost_writes).by_index else "is gone"


def _lost_write_witness(view: View, write: Operation) -> Witness:
    loss = describe_lost_write(view, write)
    winner = view.writes.get(loss.winner or "")
    text = (
        f"{phrases.describe_client_write(view, write)} of {write.key} was "
        f"{phrases.describe_evidence(view, write)} and {describe_fate(view, write)}: {loss.why}."
    )
    return phrases.build_witness(text, [write, winner] if winner else [write], write)


CHECK = Check(
    "conflicts",
    "Concurrent writes preserved",
    "acknowledged writes that were replaced by a write that had not seen them",
    "DeCandia et al. 2007 (Dynamo) §4.4; Almeida et al. 2014 (dotted version vectors)",
    check_conflicts,
    can_lose_to_conflict,
)
