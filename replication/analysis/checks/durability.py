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
``metrics.rollbacks`` proves the same from client operations alone. Finally, if all disks were
empty at the same time, the last acknowledged write of each key is lost.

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

from replication.analysis.checks.lineage import Lineage, purged_deletes
from replication.analysis.metrics.rollbacks import rolled_back_writes
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.linearizability.models import impossible_read_witness
from replication.checker.verdicts import (
    WITNESSES_MAX,
    Check,
    build_finding,
    coverage,
    guarantees_durability,
)
from replication.checker.view import View, by_completion, end_ns
from replication.history import NodeEvent, Operation, OperationKind, Outcome, SeenVersion
from replication.plan.fault_kinds import fault_spec
from replication.wording.phrases import pluralize

_ROLLBACK_EXPLANATION = " A later leader lacked this write, or an earlier one from the same leader."
_WIPE_EXPLANATION = " It was the key's latest write when all disks were wiped."


def truncated_acknowledged_writes(view: View, event: NodeEvent) -> list[Operation]:
    """Return the acknowledged writes that a node removed in a log truncation ``event``."""
    writes = (view.writes.get(write_id) for write_id in event.fields.get("write_ids", ()))
    return [write for write in writes if write is not None and _is_acknowledged_entry(write, event)]


def _is_acknowledged_entry(write: Operation, event: NodeEvent) -> bool:
    """Return whether the log truncation ``event`` removed the acknowledged entry of ``write``.

    A retried write has several log entries. The truncated entry may be an unacknowledged one, while
    the acknowledged entry survives in a later leader's log. That entry may be of an earlier term,
    at the same index (Raft figure 8).
    """
    if write.outcome is not Outcome.OK or write.complete_ns is None:
        return False
    if last_term := event.number("last_term"):
        known = [entry.get("write_id") for entry in event.fields.get("acknowledged", ())]
        is_ambiguous = write.attempts > 1 and write.write_id not in known
        term = last_term if write.term is None else write.term
        another = term > last_term or (term < last_term and is_ambiguous)
    elif write.node == event.node:
        another = write.complete_ns > event.time_ns
    else:
        another = write.attempts > 1
    if another:
        return False
    first = event.number("from_index")
    return write.log_index is None or first <= write.log_index < first + event.number("entries")


@dataclass(slots=True)
class _WriteOutcomes:
    # Each write with the final versions of its key, if they alone prove the loss.
    lost: list[tuple[Operation, list[SeenVersion] | None]] = field(default_factory=list)
    failed_visible: list[Operation] = field(default_factory=list)
    unread_keys: list[str] = field(default_factory=list)  # with acknowledged writes
    acknowledged: int = 0
    unknown: int = 0
    took_effect: int = 0  # unknown writes that took effect
    resurrected: list[tuple[Operation, Operation]] = field(default_factory=list)  # delete, version
    # The key, the write id and the holders of each version that no client wrote.
    unwritten_versions: list[tuple[str, str, list[str]]] = field(default_factory=list)
    duplicated: set[str] = field(default_factory=set)  # writes that took effect twice


def check_durability(view: View) -> Finding:
    fate = view.cached(_classify_writes)
    violations = [*fate.lost, *fate.failed_visible, *fate.resurrected, *fate.unwritten_versions]
    lost_deletes = sum(write.kind is OperationKind.DELETE for write, _ in fate.lost)
    finding = build_finding(
        CHECK,
        _format_summary(fate),
        coverage(view, reads=False),
        sorted(_durability_witnesses(view, fate), key=lambda witness: witness.at_ns or 0),
        len(violations),
        guarantees_durability(view),
        acknowledged=fate.acknowledged,
        lost=len(fate.lost),
        failed_visible=len(fate.failed_visible),
        unknown=fate.unknown,
        unknown_took_effect=fate.took_effect,
        resurrected=len(fate.resurrected) + lost_deletes,
        from_nowhere=len(fate.unwritten_versions),
        duplicated=len(fate.duplicated),
    )
    if not fate.acknowledged:
        finding.reason = "no write was acknowledged, so none can have been lost"
    elif fate.unread_keys:
        finding.reason = (
            f"{phrases.join_names(fate.unread_keys)} could not be read at the end, so it is "
            "unknown whether acknowledged writes survived"
        )
    elif view.history.interrupted:
        finding.reason = "the run was interrupted"
    if finding.reason:
        finding.coverage.notes.append(finding.reason)
        finding.verdict = Verdict.VIOLATED if finding.violations else Verdict.UNKNOWN
    return finding


def lost_writes(view: View) -> list[Operation]:
    """Return the acknowledged writes that were lost, which violates durability.

    This includes writes that lost to an older write because of clock skew.
    """
    return [write for write, _ in view.cached(_classify_writes).lost]


def _classify_writes(view: View) -> _WriteOutcomes:
    fate = _WriteOutcomes()
    promises = view.history.promises
    dropped = {
        write.write_id
        for event in view.events_named("log_truncated")
        for write in truncated_acknowledged_writes(view, event)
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
                fate.failed_visible.append(write)
        _record_unexpected_versions(view, fate, key, operations)
        if promises.one_order and promises.durable:
            _record_duplicate_writes(fate, operations)
        settled_ns = None if finals is None else _final_versions_effective_ns(view, finals, writes)
        for write in acknowledged:
            if write.write_id in kept:
                continue
            if settled_ns is not None and write.invoke_ns > settled_ns:
                fate.lost.append((write, finals))
            elif write.write_id in dropped:
                fate.lost.append((write, None))
        if finals is None:
            if acknowledged:
                fate.unread_keys.append(key)
        elif promises.keeps_siblings and promises.supersedes:
            _record_resurrected_versions(view, fate, acknowledged, finals)
    known = {write.write_id for write, _ in fate.lost}
    wiped = [write for write in view.cached(wiped_writes).values() if write.write_id not in known]
    fate.lost += [(write, None) for write in wiped]
    known |= {write.write_id for write in wiped}
    fate.lost += [(write, None) for write in rolled_back_writes(view, known)]
    return fate


def wiped_writes(view: View) -> dict[int, Operation]:
    """Return, by index, the last acknowledged write of each key before all disks were empty.

    Call this through ``View.cached``.
    """
    wipes = [window for window in view.faults if fault_spec(window.fault.kind).loses_data]
    wiped = {}
    for at_ns in (window.start_ns for window in wipes):
        empty = {node for each in wipes if each.overlaps(at_ns, at_ns) for node in each.fault.nodes}
        for operations in view.by_key.values() if empty >= {*view.history.nodes} else ():
            writes = (op for op in operations if op.kind.is_write and op.outcome is Outcome.OK)
            last = max((op for op in writes if end_ns(op) < at_ns), key=by_completion, default=None)
            if (
                last
                and last.kind is not OperationKind.DELETE
                and last.write_id not in view.final_ids
            ):
                wiped[last.index] = last
    return wiped


def _record_unexpected_versions(
    view: View, outcomes: _WriteOutcomes, key: str, operations: list[Operation]
) -> None:
    """Add to ``outcomes`` the versions of ``key`` that no client wrote or that appear twice.

    In a store that keeps siblings, a retried write that took effect twice appears as two siblings
    with the same write id.
    """
    stored = [(replica.node, replica.versions) for replica in view.final_contents.get(key, ())]
    read = [(operation.client, operation.seen) for operation in operations if operation.seen]
    unwritten: dict[str, list[str]] = {}
    for holder, versions in (*read, *stored):
        ids = [version.write_id for version in versions]
        outcomes.duplicated.update(version_id for version_id in ids if ids.count(version_id) > 1)
        for version_id in ids:
            source = view.writes.get(version_id)
            if source is None or source.key != key:
                unwritten.setdefault(version_id, []).append(holder)
    outcomes.unwritten_versions += [
        (key, write_id, list(dict.fromkeys(holders))) for write_id, holders in unwritten.items()
    ]


def _record_duplicate_writes(outcomes: _WriteOutcomes, operations: list[Operation]) -> None:
    """Add to ``outcomes`` the writes that appear in log order before and after another write."""
    entries: list[tuple[int, str]] = []
    for operation in operations:
        if operation.outcome is Outcome.OK and operation.log_index is not None:
            seen = [version.write_id for version in operation.seen]
            ids = [operation.write_id or ""] if operation.kind.is_write else seen
            entries += [(operation.log_index, write_id) for write_id in ids if write_id]
    in_log_order = (write_id for _, write_id in sorted(entries))
    in_turn = Counter(write_id for write_id, _ in groupby(in_log_order))
    outcomes.duplicated.update(write_id for write_id, turns in in_turn.items() if turns > 1)


def _record_resurrected_versions(
    view: View, outcomes: _WriteOutcomes, acknowledged: list[Operation], finals: list[SeenVersion]
) -> None:
    """Add to ``outcomes`` the final versions that an acknowledged delete should have removed.

    This applies only to stores that keep siblings. In other stores, an undone delete counts as a
    lost write.
    """
    lost = {write.index for write, _ in outcomes.lost}
    live = view.source_writes(version for version in finals if not version.tombstone)
    outcomes.resurrected += [
        (delete, write)
        for delete in acknowledged
        if delete.kind is OperationKind.DELETE and delete.index not in lost
        for write in live
        if write.outcome is not Outcome.FAIL and view.cached(Lineage).may_replace(delete, write)
    ]


def _final_versions_effective_ns(
    view: View, finals: list[SeenVersion], writes: list[Operation]
) -> int | None:
    """Return the time by which the writes of a key's final versions had all taken effect.

    Returns None if that time is unknown. A write that was invoked after this time and is not among
    ``finals`` is lost. A delete whose tombstone was purged counts as a final version, although no
    replica holds it.
    """
    deletes = [
        write.write_id or ""
        for write in writes
        if write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL
    ]
    purged = [write_id for write_id in deletes if write_id in view.cached(purged_deletes)]
    surviving = [version.write_id for version in finals]
    ends = [view.effective_end_ns(write_id) for write_id in surviving + purged or deletes]
    known = [at_ns for at_ns in ends if at_ns is not None]
    return max(known, default=-1) if len(known) == len(ends) else None


def _format_summary(outcomes: _WriteOutcomes) -> str:
    parts = [
        f"{len(outcomes.lost):,} of {pluralize(outcomes.acknowledged, 'acknowledged write')} lost",
        f"{pluralize(len(outcomes.failed_visible), 'failed write')} became visible",
        f"{outcomes.took_effect:,} of {pluralize(outcomes.unknown, 'indefinite write')} seen to "
        "take effect",
    ]
    for found, singular, plural in (
        (outcomes.resurrected, "deleted version reappeared", "deleted versions reappeared"),
        (
            outcomes.unwritten_versions,
            "version that no client wrote",
            "versions that no client wrote",
        ),
        (outcomes.duplicated, "write took effect twice", "writes took effect twice"),
    ):
        if found:
            parts.append(pluralize(len(found), singular, plural))
    return ", ".join(parts)


def _reads_of_write(view: View, key: str, write_id: str | None) -> list[Operation]:
    reads = view.by_key[key]
    return [read for read in reads if any(seen.write_id == write_id for seen in read.seen)]


def _durability_witnesses(view: View, outcomes: _WriteOutcomes) -> Iterator[Witness]:
    """Yield the first ``WITNESSES_MAX`` witnesses of each kind of violation."""
    # The final state is the most direct proof, so those writes are preferred.
    lost = sorted(outcomes.lost, key=lambda loss: (loss[1] is None, by_completion(loss[0])))
    for write, finals in lost[:WITNESSES_MAX]:
        yield _lost_write_witness(view, write, finals)
    for write in outcomes.failed_visible[:WITNESSES_MAX]:
        yield _failed_write_witness(view, write)
    for delete, version in outcomes.resurrected[:WITNESSES_MAX]:
        text = (
            f"{phrases.describe_write(view, version.write_id)} of {version.key} can be read at "
            f"the end, although {delete.client}'s delete {delete.write_id}, which had read it, "
            f"was {phrases.describe_evidence(view, delete)}."
        )
        yield phrases.build_witness(text, [version, delete], delete)
    for key, write_id, holders in outcomes.unwritten_versions[:WITNESSES_MAX]:
        reads = [read.index for read in _reads_of_write(view, key, write_id)]
        text = (
            f"No client ever wrote {write_id} to {key}, but {phrases.join_names(holders)} had it."
        )
        yield Witness(text, key, reads[:1])


def _lost_write_witness(view: View, write: Operation, finals: list[SeenVersion] | None) -> Witness:
    read_ns = [read.complete_ns or 0 for read in _reads_of_write(view, write.key, write.write_id)]
    last_read = (
        f" It was last read at {phrases.format_time(view, max(read_ns))}." if read_ns else ""
    )
    proof = _WIPE_EXPLANATION if write.index in view.cached(wiped_writes) else _ROLLBACK_EXPLANATION
    text = (
        f"{phrases.describe_client_write(view, write)} of {write.key} was "
        f"{phrases.describe_evidence(view, write)} and is "
        f"lost{_describe_final_versions(view, write, finals)}."
        f"{last_read}"
        f"{_describe_truncation(view, write) or (proof if finals is None else '')}"
    )
    shown = [*view.source_writes(finals or ()), write, *view.final_reads.get(write.key, [])[:1]]
    return phrases.build_witness(text, shown, write)


def _describe_final_versions(view: View, write: Operation, finals: list[SeenVersion] | None) -> str:
    """Return a clause that says which final versions prove the loss; empty if none do."""
    if finals is None:
        return ""
    if not finals:
        return ": the key ends empty, and no delete explains that"
    verb = "was" if len(finals) == 1 else "were"
    return (
        f": the key ends with {phrases.describe_versions(view, finals)}, which {verb} written "
        f"before {write.client} began this write at {phrases.format_time(view, write.invoke_ns)}"
    )


def _describe_truncation(view: View, write: Operation) -> str:
    """Return a sentence naming the node that truncated ``write`` from its log, or "" if none."""
    for event in view.events_named("log_truncated"):
        if write.write_id in event.fields.get("write_ids", ()):
            at = phrases.format_time(view, event.time_ns)
            known = [entry.get("write_id") for entry in event.fields.get("acknowledged", ())]
            how = "after acknowledging" if write.write_id in known else "without having committed"
            return f" {event.node} truncated it from its log at {at}, {how} it."
    return ""


def _failed_write_witness(view: View, write: Operation) -> Witness:
    """Return a witness for a write that was reported as failed but was read or stored."""
    readers = _reads_of_write(view, write.key, write.write_id)
    if readers:
        seen = (version for version in readers[0].seen if version.write_id == write.write_id)
        return impossible_read_witness(view, readers[0], next(seen))
    holders = [
        replica.node
        for replica in view.final_contents.get(write.key, [])
        if any(version.write_id == write.write_id for version in replica.versions)
    ]
    text = (
        f"{phrases.describe_write(view, write.write_id)} of {write.key} had failed with "
        f"{write.error or 'an error'}, so it must never take effect, but "
        f"{phrases.join_names(holders)} still held it at the end."
    )
    return phrases.build_witness(text, [write], write)


CHECK = Check(
    "durability",
    "Durable",
    "acknowledged writes that were lost, and failed writes that became visible",
    "Jepsen's set workloads (jepsen.checker)",
    check_durability,
)
