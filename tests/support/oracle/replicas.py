"""When a replica has a write, and the true replication lag and length of membership changes."""

from dataclasses import replace
from math import inf

from replication.history import Operation, Phase
from tests.support.oracle.cores import Role, Stored, Version
from tests.support.oracle.failovers import leaderships
from tests.support.oracle.run import Run, end_ns
from tests.support.oracle.truth import (
    ABSENT,
    MS,
    Truth,
    Truths,
    duration,
    exactly,
    percentile,
)

LAG_TOLERANCE_NS = 1 * MS
POLL_NS = 130 * MS  # replicas without progress reports are compared at this interval
COMMAND_NS = 60 * MS  # the operator learns of a change with its next attempt


def includes(run: Run, key: str, stored: Stored, version: Version) -> bool:
    """Return whether ``stored`` has ``version``, or a version that supersedes it."""
    if version.write_id in stored.write_ids:
        return True
    if stored.vector is None:
        stored_ns = run.versions[key]
        return any(
            stored_ns[other] > stored_ns[version]
            and not is_rolled_back(run, run.writes[other.write_id])
            for other in stored.versions
        )
    if version.timestamp_ns and any(v.timestamp_ns > version.timestamp_ns for v in stored.versions):
        return True
    if not stored.vector.covers(*version.dot):
        return False
    # A node that lost unsynced writes uses their dots again, so the vector may mean another write.
    is_older = all(v.timestamp_ns < version.timestamp_ns for v in stored.versions)
    return not (is_older and version in run.versions[key]) or was_purged(run, key)


def versions_of(run: Run, write: Operation) -> list[Version]:
    """Return the versions of a write. It has several if several nodes coordinated it."""
    stored = [version for version in run.versions[write.key] if version.write_id == write.write_id]
    if stored or not is_outranked(run, write):
        return stored
    # Its timestamp is unknown, but lower than that of the version which its coordinator kept.
    actor, _, counter = write.dot.rpartition(":")
    winners = run.nodes[write.node].keys[write.key].at(end_ns(write)).versions
    timestamp_ns = max((winner.timestamp_ns - 1 for winner in winners), default=0)
    return [Version(write.write_id, False, (actor, int(counter)), timestamp_ns)]


def is_outranked(run: Run, write: Operation) -> bool:
    """Return whether last-write-wins dropped an acknowledged write before any node stored it."""
    is_stored = any(version.write_id == write.write_id for version in run.versions[write.key])
    return write.dot is not None and not is_stored


def applied_ns(run: Run, node: str, write: Operation, from_ns: float) -> float:
    """Return the first time from ``from_ns`` on at which a node's store includes ``write``."""
    key, versions = write.key, versions_of(run, write)
    return (
        run.nodes[node]
        .keys[key]
        .first(from_ns, lambda stored: any(includes(run, key, stored, v) for v in versions))
    )


def stored_ns(run: Run, node: str, write: Operation, from_ns: float) -> float:
    """Return when ``write`` is in the node's log, or else when its store includes it."""
    logged_ns = run.nodes[node].entries[write.write_id].first(from_ns, bool)
    return logged_ns if logged_ns < inf else applied_ns(run, node, write, from_ns)


def is_rolled_back(run: Run, write: Operation) -> bool:
    """Return whether a write was in a log, and is in no member's log at the end."""
    timelines = {node: record.entries[write.write_id] for node, record in run.nodes.items()}
    was_logged = any(any(timeline.values) for timeline in timelines.values())
    return was_logged and not any(timelines[node].at(inf) for node in run.members)


def was_purged(run: Run, key: str) -> bool:
    """Return whether a node dropped a tombstone of ``key``."""
    return any(
        not after.versions and time_ns not in record.wiped_ns
        for record in run.nodes.values()
        for time_ns, before, after in record.keys[key].changes()
        if before.vector is not None and any(version.is_tombstone for version in before.versions)
    )


def replica_truths(run: Run) -> Truths:
    return _lag_truths(run) | _membership_truths(run)


def _lag_truths(run: Run) -> Truths:
    names = {"replication-lag-p50": 0.5, "replication-lag-p99": 0.99, "replication-lag-max": 1.0}
    writes = [write for write in run.acknowledged if write.phase is Phase.LOAD]
    if not writes:
        return dict.fromkeys([*names, "unreplicated-writes"], ABSENT)
    if run.protocol == "epaxos":
        return {}
    lows, highs = [], []
    for write in writes:
        low_ns, high_ns = _replicated_ns(run, write)
        lows.append(max(0, low_ns - end_ns(write)) if low_ns <= run.final_reads_ns else inf)
        highs.append(max(0, high_ns - end_ns(write)) if high_ns <= run.final_reads_ns else inf)
    truths = {
        "unreplicated-writes": Truth(lows.count(inf) / len(lows), highs.count(inf) / len(lows))
    }
    for name, share in names.items():
        low_ns, high_ns = percentile(lows, share), percentile(highs, share)
        # A write that was cut off early may rank below the percentile, and still make it a bound.
        bound_max = high_ns if inf in highs else None
        truths[name] = Truth(low_ns, high_ns, LAG_TOLERANCE_NS, bound_max=bound_max)
    return truths


def _replicated_ns(run: Run, write: Operation) -> tuple[float, float]:
    """Return the earliest and the latest time that count as all replicas having ``write``."""
    replicas = run.replicas(write.key)
    times_ns = {node: stored_ns(run, node, write, write.invoke_ns) for node in run.nodes}
    low_ns = high_ns = max(times_ns[node] for node in replicas)
    if change := run.member_change:
        # Until the change ends, a node that joins or leaves may or may not count as a replica.
        old = run.replicas(write.key, change.start_ns) | change.nodes
        old &= run.first_members
        low_ns = max((times_ns[node] for node in replicas & old), default=0)
        old_ns = max(times_ns[node] for node in old)
        if max(old_ns, end_ns(write)) < change.start_ns:
            high_ns = old_ns
        elif write.invoke_ns <= change.end_ns + POLL_NS:
            high_ns = max(high_ns, change.end_ns + POLL_NS)
    if write.repeats and run.protocol == "primary_backup":
        # A retry is logged again. That entry arrives no later than the next write does.
        later = [w for w in run.acknowledged if w.term == write.term and not w.repeats]
        later_ns = [_replicated_ns(run, w)[1] for w in later if w.log_index > write.log_index]
        high_ns = max(high_ns, min(later_ns, default=inf))
    # After a purge, a later version need not descend from the write.
    may_lack = is_rolled_back(run, write) or was_purged(run, write.key)
    return low_ns, inf if may_lack else high_ns


def _membership_truths(run: Run) -> Truths:
    """Return the time until the first or the last member knew that a change was done."""
    change = run.member_change
    if change is None or run.members == run.first_members:
        return {"member-change": exactly(None)}
    times_ns = [
        run.nodes[node].role.first(change.start_ns, lambda role: role.members == run.members)
        for node in run.nodes
    ]
    last_ns = max((at_ns for at_ns in times_ns if at_ns < inf), default=inf)
    if any(change.is_active(leadership.start_ns) for leadership in leaderships(run)):
        last_ns += COMMAND_NS  # one more attempt finds the new leader
    first_ns = min(*times_ns, _confirmed_early_ns(run))
    low_ns, high_ns = first_ns - change.start_ns, last_ns + COMMAND_NS - change.start_ns
    truth = duration(low_ns, high_ns, run.end_ns - change.start_ns)
    # A change that the operator gave up counts as failed, even if it completes afterwards.
    record = next(each for each in run.history.faults if each.kind == change.kind)
    was_given_up = not record.effective and first_ns > change.end_ns
    return {"member-change": replace(truth, may_be_absent=low_ns == inf or was_given_up)}


def _confirmed_early_ns(run: Run) -> float:
    """Return when a node that leaves sharded Raft knew that the first range had removed it.

    It confirms the command then, because the other ranges no longer have to inform it.
    """

    def has_new_members(role: Role) -> bool:
        return bool(role.shard_members) and role.shard_members[0][1] == run.members

    roles = (run.nodes[node].role for node in run.first_members - run.members)
    start_ns = run.member_change.start_ns
    return min((role.first(start_ns, has_new_members) for role in roles), default=inf)
