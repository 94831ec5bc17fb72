"""The one cause of each acknowledged write that is gone.

The checks' explanations, the counts of ``metrics.losses`` and the reports all derive from it.
"""

from enum import StrEnum

from replication.analysis.checks import durability
from replication.analysis.checks.last_write_wins import (
    lost_to_higher_timestamp,
    reported_timestamps_ns,
)
from replication.analysis.checks.lineage import first_drop_events, purged_deletes, undone_deletes
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation, OperationKind, Outcome
from replication.plan.fault_kinds import fault_spec


class LossCause(StrEnum):
    """Stored findings and metric paths depend on these values."""

    # The store dropped the write.
    LOST_DISK = "lost with a disk"  # every node that held it was wiped, or lost unsynced data
    RESURRECTED = "resurrected delete"  # a version that it had deleted came back
    ROLLED_BACK = "rolled back"  # an older version, or none, took its place
    LOST_SIBLING = "lost sibling"
    UNEXPLAINED = "unexplained"
    # A conflicting write replaced it.
    TIE = "tie"
    CLOCK_SKEW = "clock skew"  # the winner was older in real time, but had a higher timestamp
    PARTITION = "written across a partition"
    CONCURRENT = "concurrent"
    OVERWRITTEN_UNREAD = "overwritten unread"  # the winner began later and had not read it

    @property
    def has_winner(self) -> bool:
        """Whether a conflicting write replaced the lost one."""
        return self in (
            LossCause.TIE,
            LossCause.CLOCK_SKEW,
            LossCause.PARTITION,
            LossCause.CONCURRENT,
            LossCause.OVERWRITTEN_UNREAD,
        )


def find_loss_cause(view: View, write: Operation, winner: Operation | None) -> LossCause:
    """Return why ``write`` is gone. ``winner`` is the write that took its place, if any did."""
    promises = view.history.promises
    is_rolled_back = write.index in view.cached(rolled_back_indexes)
    if write.index in view.cached(durability.wiped_writes):
        return LossCause.LOST_DISK
    if write.index in view.cached(undone_delete_writes):
        return LossCause.RESURRECTED
    is_back = write.kind is OperationKind.DELETE and _is_deleted_version_back(view, write)
    if (is_back or is_rolled_back) and _was_outranked(view, write):
        return LossCause.TIE if _was_tied(view, write) else LossCause.CLOCK_SKEW
    if is_rolled_back and not is_back and winner and _was_discarded_for(view, write, winner):
        return _conflict_cause(view, write, winner)  # the winner was lost afterwards
    if is_rolled_back or is_back or promises.keeps_siblings or winner is None:
        if _was_only_on_lost_disks(view, write, winner):
            return LossCause.LOST_DISK
        if is_back:
            return LossCause.RESURRECTED
        if promises.keeps_siblings:
            return LossCause.LOST_SIBLING
        return LossCause.ROLLED_BACK if is_rolled_back else LossCause.UNEXPLAINED
    cause = _conflict_cause(view, write, winner)
    # Nothing shows whether an overwritten write, or a hint for it, had reached another replica.
    if cause is LossCause.OVERWRITTEN_UNREAD or _may_have_been_handed_off(view, write):
        return cause
    return LossCause.LOST_DISK if _was_only_on_lost_disks(view, write, winner) else cause


def _was_discarded_for(view: View, write: Operation, winner: Operation) -> bool:
    """Return whether a node reported that it dropped ``write`` in a conflict with ``winner``."""
    event = view.cached(first_drop_events).get(write.write_id)
    return (
        event is not None
        and event.fields["winner"]["write_id"] == winner.write_id
        and not view.history.promises.keeps_siblings
        and _conflict_cause(view, write, winner) is not LossCause.OVERWRITTEN_UNREAD
    )


def _may_have_been_handed_off(view: View, write: Operation) -> bool:
    """Return whether a node delivered hints after it had stored ``write``, and before a wipe."""
    wipes_ns = (
        window.start_ns
        for window in view.faults
        if fault_spec(window.fault.kind).loses_data and window.start_ns >= write.invoke_ns
    )
    if (wiped_ns := min(wipes_ns, default=None)) is None:
        return False
    holders = _known_holders(write)
    return any(
        event.node in holders and end_ns(write) < event.time_ns < wiped_ns
        for event in view.events_named("hints_delivered")
    )


def _conflict_cause(view: View, write: Operation, winner: Operation) -> LossCause:
    if _was_tied(view, write):
        return LossCause.TIE
    if end_ns(winner) < write.invoke_ns:
        return LossCause.CLOCK_SKEW
    if were_separated_by_partition(view, write, winner):
        return LossCause.PARTITION
    began_later = winner.invoke_ns > end_ns(write)
    return LossCause.OVERWRITTEN_UNREAD if began_later else LossCause.CONCURRENT


def were_separated_by_partition(view: View, write: Operation, other: Operation) -> bool:
    """Return whether two writes were coordinated on different sides of a network partition."""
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


def undone_delete_writes(view: View) -> dict[int, Operation]:
    """Return, by index, the acknowledged delete of each resurrection that a node reported.

    That is the last purged delete that had read the version which came back, or else the last
    purged one after that version. The key may have been written again since. Call this through
    ``View.cached``.
    """
    purged_ns = view.cached(purged_deletes)
    undone = {}
    for event in view.cached(undone_deletes):
        returned_id = event.fields["version"]["write_id"]
        written_ns = view.writes[returned_id].invoke_ns if returned_id in view.writes else 0
        purged = [
            operation
            for operation in view.by_key.get(event.fields["key"], ())
            if operation.outcome is Outcome.OK
            and end_ns(operation) > written_ns
            and purged_ns.get(operation.write_id or "", NEVER) <= event.time_ns
        ]
        covering = [delete for delete in purged if returned_id in delete.based_on]
        if last := max(covering or purged, key=by_completion, default=None):
            undone[last.index] = last
    return undone


def rolled_back_indexes(view: View) -> set[int]:
    """Return the indexes of the writes that violate durability. Call through ``View.cached``."""
    return {write.index for write in view.cached(durability.lost_writes)}


def _is_deleted_version_back(view: View, delete: Operation) -> bool:
    finals = view.final_versions(delete.key) or ()
    return any(version.write_id in delete.based_on for version in finals)


def _was_tied(view: View, write: Operation) -> bool:
    event = view.cached(first_drop_events).get(write.write_id)
    loser_ns, winner_ns = reported_timestamps_ns(event) if event else (None, None)
    return loser_ns is not None and loser_ns == winner_ns


def _was_outranked(view: View, write: Operation) -> bool:
    """Return whether last-write-wins preferred the key's final version to ``write``."""
    promises = view.history.promises
    if promises.one_order or promises.keeps_siblings:
        return False
    event = view.cached(first_drop_events).get(write.write_id)
    winner_id = event and event.fields["winner"]["write_id"]
    purged = view.cached(purged_deletes)
    # A purged delete is the final version of a key that is still empty.
    if winner_id in view.final_ids or (winner_id in purged and not view.final_versions(write.key)):
        return True
    return write.write_id not in purged and lost_to_higher_timestamp(view, write)


def _was_only_on_lost_disks(view: View, write: Operation, winner: Operation | None) -> bool:
    """Return whether all nodes that had acknowledged ``write`` lost it, and none had dropped it.

    That is known only of nodes that report their versions and those that they drop.
    """
    holders = _known_holders(write)
    if not holders or write.write_id in view.cached(first_drop_events):
        return False
    is_synced = view.history.promises.synced
    lost_ns: dict[str, int] = {}
    for window in view.faults:
        loses_data = fault_spec(window.fault.kind).loses_data
        if window.start_ns >= write.invoke_ns and (
            loses_data or (window.fault.power_loss and not is_synced)
        ):
            for node in holders.intersection(window.fault.nodes):
                lost_ns.setdefault(node, window.start_ns)
    if lost_ns.keys() != holders:
        return False
    if winner is None or end_ns(winner) < write.invoke_ns:
        return True
    return not any(end_ns(winner) < lost_ns[node] for node in holders & _known_holders(winner))


def _known_holders(write: Operation) -> set[str]:
    return {*write.replicas} or ({write.node} if write.node and write.dot else set())
