"""Durability: acknowledged writes stay until they are replaced, and failed writes never appear.

**Lost.** Let F be the versions of a key that can still be read after healing: those that the final
reads returned and, without a total order per key, those that any replica still has. An acknowledged
write w is *lost* if it is not in F and no write can have replaced it:

- every version in F comes from a write that had taken effect before w was invoked; or
- F is empty, and no delete can have taken effect after w was invoked.

This is the weakest reasonable criterion, and it holds for every kind of store. A write that took
effect before w began cannot have replaced it, in any order: a store that returns it has lost w. A
write that overlaps w may have replaced it on a register or under last-write-wins, so w does not
count as lost here. ``conflicts`` checks whether its writer had seen w, and ``linearizability``
whether reads went back in time. A write with an unknown outcome takes effect by the end of its
first read; if it was never read, it may have replaced w at any time.

A write is also lost if a node dropped it from its log because a later leader did not have it
(``dropped``), even if the key was written again: readers in between did not find it.
``metrics.rollbacks`` proves the same from client operations alone.

**A failed write became visible.** A definite error means that the write never takes effect
(``replication/errors.py``). It is a violation if the write is read, or a replica has it.

**A delete was undone**: a version that an acknowledged delete covered is live at the end. **A value
came from nowhere**: no client wrote the version. **A retry took effect twice**: a write is its own
sibling, or reappears after another write. Duplicates are only counted, since not every store
guarantees to prevent them.

Without final reads (an interrupted run) the verdict is UNKNOWN.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import groupby

from replication.analysis import phrases
from replication.analysis.checks.lineage import Lineage, purged_deletes
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.linearizability.models import impossible
from replication.analysis.metrics.rollbacks import rolled_back
from replication.analysis.phrases import plural
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage, promises_durability
from replication.analysis.view import View, ended
from replication.history import NodeEvent, Operation, OperationKind, Outcome, SeenVersion

_ROLLED_BACK = " A later leader lacked this write, or an earlier one from the same leader."


def dropped_writes(view: View, event: NodeEvent) -> list[Operation]:
    """Return the acknowledged writes among the log entries that ``event`` reports as dropped."""
    writes = (view.writes.get(write_id) for write_id in event.fields.get("write_ids", ()))
    return [write for write in writes if write is not None and _is_the_entry(write, event)]


def _is_the_entry(write: Operation, event: NodeEvent) -> bool:
    """Return whether the dropped entry is the one that was acknowledged.

    A retried write has several entries, and a later leader's log may have the others.
    """
    if write.outcome is not Outcome.OK or write.complete_ns is None:
        return False
    if last_term := event.number("last_term"):
        another = write.term is not None and write.term > last_term
    elif write.node == event.node:
        another = write.complete_ns > event.time_ns
    else:
        another = write.attempts > 1
    if another:
        return False
    first = event.number("from_index")
    return write.log_index is None or first <= write.log_index < first + event.number("entries")


@dataclass(slots=True)
class _Fate:
    # Each write with the final versions of its key, if they alone prove the loss.
    lost: list[tuple[Operation, list[SeenVersion] | None]] = field(default_factory=list)
    visible: list[Operation] = field(default_factory=list)  # failed writes that became visible
    keys_not_looked_at: list[str] = field(default_factory=list)  # with acknowledged writes
    acknowledged: int = 0
    unknown: int = 0
    took_effect: int = 0  # unknown writes that took effect
    resurrected: list[tuple[Operation, Operation]] = field(default_factory=list)  # delete, version
    nowhere: list[tuple[str, str, list[str]]] = field(default_factory=list)  # key, id, holders
    duplicated: set[str] = field(default_factory=set)  # writes that took effect twice


def look(view: View) -> Finding:
    fate = view.once(_fate)
    covered = coverage(view, reads=False)
    reason = "the run was interrupted" if view.history.interrupted else ""
    violations = len(fate.lost) + len(fate.visible) + len(fate.resurrected) + len(fate.nowhere)
    if violations:
        verdict = Verdict.VIOLATED
    elif not fate.acknowledged or fate.keys_not_looked_at or view.history.interrupted:
        verdict = Verdict.UNKNOWN
    else:
        verdict = Verdict.VALID
    if not fate.acknowledged:
        reason = "no write was acknowledged, so none can have been lost"
    elif fate.keys_not_looked_at:
        reason = (
            f"{phrases.listed(fate.keys_not_looked_at)} could not be read at the end, so it is "
            "unknown whether acknowledged writes survived"
        )
    covered.notes += [reason] if reason else []
    lost_deletes = sum(write.kind is OperationKind.DELETE for write, _ in fate.lost)
    return Finding(
        CHECK.name,
        CHECK.title,
        verdict,
        _summary(fate),
        covered,
        sorted(_witnesses(view, fate), key=lambda witness: witness.at_ns or 0)[:WITNESSES_MAX],
        violations,
        promises_durability(view),
        {
            "acknowledged": fate.acknowledged,
            "lost": len(fate.lost),
            "failed_visible": len(fate.visible),
            "unknown": fate.unknown,
            "unknown_took_effect": fate.took_effect,
            "resurrected": len(fate.resurrected) + lost_deletes,
            "from_nowhere": len(fate.nowhere),
            "duplicated": len(fate.duplicated),
        },
        reason=reason,
    )


def lost_writes(view: View) -> list[Operation]:
    """Return the writes that violate durability, including those outranked by a skewed clock."""
    return [write for write, _ in view.once(_fate).lost]


def _fate(view: View) -> _Fate:
    fate = _Fate()
    promises = view.history.promises
    dropped = {
        write.write_id
        for event in view.told("log_truncated")
        for write in dropped_writes(view, event)
    }
    for key, operations in view.by_key.items():
        finals = view.final_versions(key)
        writes = [operation for operation in operations if operation.write_id in view.writes]
        kept = {version.write_id for version in finals or ()}
        acknowledged = [operation for operation in writes if operation.outcome is Outcome.OK]
        fate.acknowledged += len(acknowledged)
        for write in writes:
            noticed = write.write_id in kept or write.write_id in view.first_seen_ns
            if write.outcome is Outcome.UNKNOWN:
                fate.unknown += 1
                fate.took_effect += noticed
            elif write.outcome is Outcome.FAIL and noticed:
                fate.visible.append(write)
        _note_strangers(view, fate, key, operations)
        if promises.one_order and promises.durable:
            _note_repeated(fate, operations)
        settled_ns = None if finals is None else _settled_ns(view, finals, writes)
        for write in acknowledged:
            if write.write_id in kept:
                continue
            if settled_ns is not None and write.invoke_ns > settled_ns:
                fate.lost.append((write, finals))
            elif write.write_id in dropped:
                fate.lost.append((write, None))
        if finals is None:
            if acknowledged:
                fate.keys_not_looked_at.append(key)
        elif promises.keeps_siblings and promises.supersedes:
            _note_resurrected(view, fate, acknowledged, finals)
    known = {write.write_id for write, _ in fate.lost}
    fate.lost += [(write, None) for write in rolled_back(view, known)]
    return fate


def _note_strangers(view: View, fate: _Fate, key: str, operations: list[Operation]) -> None:
    """Note versions that no client wrote, and writes that are their own siblings.

    A retried write that took effect twice gets two dots if siblings are kept.
    """
    stored = [(replica.node, replica.versions) for replica in view.held.get(key, ())]
    read = [(operation.client, operation.seen) for operation in operations if operation.seen]
    unwritten: dict[str, list[str]] = {}
    for holder, versions in (*read, *stored):
        ids = [version.write_id for version in versions]
        fate.duplicated.update(version_id for version_id in ids if ids.count(version_id) > 1)
        for version_id in ids:
            source = view.writes.get(version_id)
            if source is None or source.key != key:
                unwritten.setdefault(version_id, []).append(holder)
    fate.nowhere += [
        (key, write_id, list(dict.fromkeys(holders))) for write_id, holders in unwritten.items()
    ]


def _note_repeated(fate: _Fate, operations: list[Operation]) -> None:
    """Note writes that reappear on a key after another write, in log order."""
    entries: list[tuple[int, str]] = []
    for operation in operations:
        if operation.outcome is Outcome.OK and operation.log_index is not None:
            ids = (
                [operation.write_id]
                if operation.kind.is_write
                else [seen.write_id for seen in operation.seen]
            )
            entries += [(operation.log_index, write_id) for write_id in ids if write_id]
    in_turn = Counter(
        write_id for write_id, _ in groupby(write_id for _, write_id in sorted(entries))
    )
    fate.duplicated.update(write_id for write_id, turns in in_turn.items() if turns > 1)


def _note_resurrected(
    view: View, fate: _Fate, acknowledged: list[Operation], finals: list[SeenVersion]
) -> None:
    """Note live versions that an acknowledged delete had covered, if siblings are kept.

    In other stores an undone delete counts as a lost write.
    """
    lost = {write.index for write, _ in fate.lost}
    live = view.sources(version for version in finals if not version.tombstone)
    fate.resurrected += [
        (delete, write)
        for delete in acknowledged
        if delete.kind is OperationKind.DELETE and delete.index not in lost
        for write in live
        if write.outcome is not Outcome.FAIL and view.once(Lineage).may_replace(delete, write)
    ]


def _settled_ns(view: View, finals: list[SeenVersion], writes: list[Operation]) -> int | None:
    """Return the time by which all surviving writes had taken effect; None if it is unknown.

    A write that was invoked later and is not among ``finals`` is lost. A purged delete counts as
    surviving, though no replica holds it.
    """
    deletes = [
        write.write_id or ""
        for write in writes
        if write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL
    ]
    purged = [write_id for write_id in deletes if write_id in view.once(purged_deletes)]
    surviving = [version.write_id for version in finals]
    ends = [view.effective_end_ns(write_id) for write_id in surviving + purged or deletes]
    known = [at_ns for at_ns in ends if at_ns is not None]
    return max(known, default=-1) if len(known) == len(ends) else None


def _summary(fate: _Fate) -> str:
    parts = [
        f"{len(fate.lost):,} of {plural(fate.acknowledged, 'acknowledged write')} lost",
        f"{plural(len(fate.visible), 'failed write')} became visible",
        f"{fate.took_effect:,} of {plural(fate.unknown, 'indefinite write')} seen to take effect",
    ]
    for amount, what, many in (
        (len(fate.resurrected), "deleted version reappeared", "deleted versions reappeared"),
        (len(fate.nowhere), "version that no client wrote", "versions that no client wrote"),
        (len(fate.duplicated), "write took effect twice", "writes took effect twice"),
    ):
        if amount:
            parts.append(plural(amount, what, many))
    return ", ".join(parts)


def _readers(view: View, key: str, write_id: str | None) -> list[Operation]:
    """Return the reads of ``key`` that returned the write ``write_id``."""
    return [
        read
        for read in view.by_key[key]
        if any(version.write_id == write_id for version in read.seen)
    ]


def _witnesses(view: View, fate: _Fate) -> Iterator[Witness]:
    """Yield the first few witnesses of each kind of violation."""
    # The final state is the most direct proof, so those writes are preferred.
    lost = sorted(fate.lost, key=lambda loss: (loss[1] is None, ended(loss[0])))
    for write, finals in lost[:WITNESSES_MAX]:
        yield _lost(view, write, finals)
    for write in fate.visible[:WITNESSES_MAX]:
        yield _visible(view, write)
    for delete, version in fate.resurrected[:WITNESSES_MAX]:
        text = (
            f"{phrases.write(view, version.write_id)} of {version.key} can be read at the end, "
            f"although {delete.client}'s delete {delete.write_id}, which had read it, was "
            f"{phrases.effect(view, delete)}."
        )
        yield phrases.witness(text, [version, delete], delete)
    for key, write_id, holders in fate.nowhere[:WITNESSES_MAX]:
        reads = [read.index for read in _readers(view, key, write_id)]
        text = f"No client ever wrote {write_id} to {key}, but {phrases.listed(holders)} had it."
        yield Witness(text, key, reads[:1])


def _lost(view: View, write: Operation, finals: list[SeenVersion] | None) -> Witness:
    read_ns = [read.complete_ns or 0 for read in _readers(view, write.key, write.write_id)]
    last_read = f" It was last read at {phrases.moment(view, max(read_ns))}." if read_ns else ""
    text = (
        f"{phrases.made(view, write)} of {write.key} was "
        f"{phrases.effect(view, write)} and is lost{_left(view, write, finals)}."
        f"{last_read}{_truncated(view, write) or (_ROLLED_BACK if finals is None else '')}"
    )
    shown = [*view.sources(finals or ()), write, *view.final_reads.get(write.key, [])[:1]]
    return phrases.witness(text, shown, write)


def _left(view: View, write: Operation, finals: list[SeenVersion] | None) -> str:
    """Describe the final versions of the key, if they prove the loss."""
    if finals is None:
        return ""
    if not finals:
        return ": the key ends empty, and no delete explains that"
    verb = "was" if len(finals) == 1 else "were"
    return (
        f": the key ends with {phrases.versions(view, finals)}, which {verb} written "
        f"before {write.client} began this write at {phrases.moment(view, write.invoke_ns)}"
    )


def _truncated(view: View, write: Operation) -> str:
    """Return a sentence naming the node that truncated ``write`` from its log, if known."""
    for event in view.told("log_truncated"):
        if write.write_id in event.fields.get("write_ids", ()):
            at = phrases.moment(view, event.time_ns)
            known = [entry.get("write_id") for entry in event.fields.get("acknowledged", ())]
            how = "after acknowledging" if write.write_id in known else "without having committed"
            return f" {event.node} truncated it from its log at {at}, {how} it."
    return ""


def _visible(view: View, write: Operation) -> Witness:
    """Return a witness of a failed write that was read or stored."""
    readers = _readers(view, write.key, write.write_id)
    if readers:
        seen = (version for version in readers[0].seen if version.write_id == write.write_id)
        return impossible(view, readers[0], next(seen))
    holders = [
        replica.node
        for replica in view.held.get(write.key, [])
        if any(version.write_id == write.write_id for version in replica.versions)
    ]
    text = (
        f"{phrases.write(view, write.write_id)} of {write.key} had failed with "
        f"{write.error or 'an error'}, so it must never take effect, but "
        f"{phrases.listed(holders)} still held it at the end."
    )
    return phrases.witness(text, [write], write)


CHECK = Check(
    "durability",
    "Durable",
    "acknowledged writes that were lost, and failed writes that became visible",
    "Jepsen's set workloads (jepsen.checker)",
    look,
)
