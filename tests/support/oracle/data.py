"""The true lost writes and stale reads, from the stores of the nodes."""

from collections import defaultdict
from math import inf

from replication.history import Operation, OperationKind
from tests.support.oracle.conflicts import were_concurrent
from tests.support.oracle.replicas import (
    includes,
    is_outranked,
    is_rolled_back,
    versions_of,
    was_purged,
)
from tests.support.oracle.requests import due_in_faults
from tests.support.oracle.run import Run, end_ns, is_ok
from tests.support.oracle.truth import ABSENT, Truth, Truths, exactly


def data_truths(run: Run) -> Truths:
    truths = {"acknowledged-writes": exactly(len(run.acknowledged))}
    return truths | _loss_truths(run) | _staleness_truths(run)


def _loss_truths(run: Run) -> Truths:
    lost = [_is_lost(run, write) for write in run.acknowledged]
    discarded = [_is_discarded(run, write) for write in run.acknowledged]
    truths = {}
    if run.protocol == "dynamo":
        # Deletes that one value undoes together may count as one.
        undone = [write for write in run.writes.values() if _resurrected(run, write)]
        truths["deletes-undone"] = Truth(len({write.key for write in undone}), len(undone))
    for name, flags in ("lost-writes", lost), ("lww-discarded", discarded):
        truths[name] = Truth(flags.count(True), len(flags) - flags.count(False))
    return truths


def _resurrected(run: Run, write: Operation) -> set[str]:
    """Return the deleted values that a node stored after it had purged the tombstone of a write."""
    returned: set[str] = set()
    for node, record in run.nodes.items() if write.kind is OperationKind.DELETE else ():
        changes = record.keys[write.key].changes()
        for position, (time_ns, before, after) in enumerate(changes):
            is_purge = not after.versions and time_ns not in record.wiped_ns
            # As in `was_purged`: a store without version vectors is empty until it replays its log.
            if not is_purge or before.vector is None or write.write_id not in before.write_ids:
                continue
            # A node also drops the keys that it does not own.
            placement = record.placement.at(time_ns)
            if placement is not None and node not in placement(write.key):
                continue
            returned |= {
                version.write_id
                for _, _, refilled in changes[position:]
                for version in refilled.versions
                if not version.is_tombstone
                and run.writes[version.write_id].invoke_ns < end_ns(write)
                and includes(run, write.key, before, version)
            }
    return returned


def _was_undone_with_another(run: Run, delete: Operation) -> bool:
    """Return whether the same value also undid a sibling of ``delete``, or a later delete."""
    timelines = (record.keys[delete.key] for record in run.nodes.values())
    stored = (each.write_ids for timeline in timelines for each in timeline.values)
    return any(delete.write_id in ids and len(ids) > 1 for ids in stored) or any(
        _resurrected(run, other) & _resurrected(run, delete)
        for other in run.acknowledged
        if other.key == delete.key and end_ns(other) > end_ns(delete)
    )


def _is_wiped(run: Run, write: Operation) -> bool:
    """Return whether every copy of a write ended with the loss of its disk."""
    ends = [
        time_ns in record.wiped_ns
        for record in run.nodes.values()
        for time_ns, before, after in record.keys[write.key].changes()
        if write.write_id in before.write_ids - after.write_ids
    ]
    is_kept = any(write.write_id in r.keys[write.key].at(inf).write_ids for r in run.nodes.values())
    return bool(ends) and all(ends) and not is_kept


def _is_lost(run: Run, write: Operation) -> bool | None:
    """Return whether the store dropped a write.

    None: it was on a lost disk, but another write replaced it before or after that; or it is one
    of several deletes that were undone together, or a delete whose key stayed empty without it.
    """
    if is_rolled_back(run, write):
        return True
    if _resurrected(run, write):
        return None if _was_undone_with_another(run, write) else True
    key, versions = write.key, versions_of(run, write)
    if was_purged(run, key):
        return False
    finals = [run.nodes[node].keys[key].at(inf) for node in run.nodes]
    if not versions or versions[0].dot is None:
        # With a total order, one step may apply several writes, and show only the last.
        kept = (run.writes[write_id] for final in finals for write_id in final.write_ids)
        # A write that timed out may take effect long after its client gave up.
        effective_ns = (end_ns(op) if is_ok(op) else _stored_first_ns(run, op) for op in kept)
        return all(at_ns < write.invoke_ns for at_ns in effective_ns)
    if any(includes(run, key, final, version) for final in finals for version in versions):
        return None if _is_wiped(run, write) else False
    if write.kind is OperationKind.DELETE and not any(final.versions for final in finals):
        return None
    was_replaced = any(r.wiped_ns for r in run.nodes.values()) and not _is_wiped(run, write)
    return None if was_replaced else True


def _is_discarded(run: Run, write: Operation) -> bool | None:
    """Return whether last-write-wins dropped a write for one that did not follow it.

    None: it had several successors, of which only some conflicted with it.
    """
    key, own = write.key, versions_of(run, write)
    was_read = any(write.write_id in other.based_on for other in run.writes.values())
    is_plain = write.kind is OperationKind.PUT and not was_read and len(own) == 1
    if is_outranked(run, write):
        return is_plain or None
    if not own or not own[0].timestamp_ns or _is_wiped(run, write):
        return False
    if any(write.write_id in run.nodes[n].keys[key].at(inf).write_ids for n in run.replicas(key)):
        return None if len(own) > 1 or _differs(run, key) else False
    timestamp_ns = min(version.timestamp_ns for version in own)
    winners = [v for v in run.versions[key] if v.timestamp_ns >= timestamp_ns and v not in own]
    conflicts = {
        winner: were_concurrent(run, write, run.writes[winner.write_id]) for winner in winners
    }
    if not any(conflicts.values()):
        return False
    replacing = [
        version
        for record in run.nodes.values()
        for _, before, after in record.keys[key].changes()
        if write.write_id in before.write_ids - after.write_ids
        for version in after.versions
    ]
    is_certain = replacing and all(conflicts.get(version) for version in replacing)
    return True if is_certain and is_plain else None


def _differs(run: Run, key: str) -> bool:
    return len({run.nodes[node].keys[key].at(inf).versions for node in run.replicas(key)}) > 1


def _staleness_truths(run: Run) -> Truths:
    """Count the reads that missed a write which was acknowledged before they began.

    A read is certainly stale if that write began after the returned ones had been acknowledged. It
    may count as stale if the write was concurrent with them, and the store ranks it higher.
    """
    by_key = defaultdict(list)
    for write in run.acknowledged:
        by_key[write.key].append(write)
    certain, possible = {}, {}  # ages, by the index of the read
    reads = [op for op in run.measured if not op.kind.is_write and is_ok(op)]
    for read in reads:
        returned = [run.writes[version.write_id] for version in read.seen]
        for write in by_key[read.key]:
            if end_ns(write) > read.invoke_ns or write in returned:
                continue
            age_ns = read.invoke_ns - end_ns(write)
            is_later = all(is_ok(old) and end_ns(old) < write.invoke_ns for old in returned)
            if is_later and age_ns and (returned or not was_purged(run, read.key)):
                certain[read.index] = max(age_ns, certain.get(read.index, 0))
            if all(_stored_first_ns(run, old) <= write.invoke_ns for old in returned):
                possible[read.index] = max(age_ns, possible.get(read.index, 0))
    truths = {"stale-reads": Truth(len(certain), len(possible)), "stale-age-max": ABSENT}
    if possible:
        ages_ns = max(certain.values(), default=0), max(possible.values())
        truths["stale-age-max"] = Truth(*ages_ns, tolerance=1, may_be_absent=not certain)
    during = {op.index for op in due_in_faults(run)}
    counts = len(during & certain.keys()), len(during & possible.keys())
    truths["fault-stale-reads"] = Truth(*counts, may_be_absent=not during) if run.faults else ABSENT
    return truths


def _stored_first_ns(run: Run, write: Operation) -> float:
    stored_ns = [run.versions[write.key][version] for version in versions_of(run, write)]
    return min([*stored_ns, end_ns(write) if is_ok(write) else inf])
