"""Why an acknowledged write is gone. The causes explain losses, and do not decide what is one."""

from enum import StrEnum

from replication.analysis.checks.disruptions import data_losing_faults
from replication.analysis.checks.last_write_wins import (
    lost_to_higher_timestamp,
    reported_timestamps_ns,
)
from replication.analysis.checks.lineage import (
    Lineage,
    first_drop_events,
    purged_deletes,
    undone_delete_writes,
)
from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.checks.proven_losses import (
    LostWrite,
    writes_newer_than_final_state,
)
from replication.analysis.checks.roles import role_history
from replication.checker.view import View, end_ns
from replication.history import Operation, OperationKind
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


def lost_write_cause(view: View, loss: LostWrite) -> LossCause:
    """Return why the store dropped a write."""
    write, promises = loss.write, view.history.promises
    if loss.is_undone:
        return LossCause.RESURRECTED
    if loss.erased_ns is not None:
        return LossCause.LOST_DISK
    if view.history.version_graph is None:
        is_newer = write.index in view.cached(writes_newer_than_final_state)
        is_outranked = is_newer and _was_outranked(view, write)
    else:
        is_outranked = loss.older is not None and view.cached(Lineage).by_timestamp
    if is_outranked:
        return LossCause.TIE if _was_tied(view, write) else LossCause.CLOCK_SKEW
    if _followed_by_data_loss(view, write):
        return LossCause.LOST_DISK
    return LossCause.LOST_SIBLING if promises.keeps_siblings else LossCause.ROLLED_BACK


def find_loss_cause(view: View, write: Operation, winner: Operation | None) -> LossCause:
    """Return what conflict resolution did to ``write``. ``winner`` took its place, if any did."""
    promises = view.history.promises
    is_rolled_back = write.index in view.cached(writes_newer_than_final_state)
    if write.index in view.cached(undone_delete_writes):
        return LossCause.RESURRECTED
    is_back = write.kind is OperationKind.DELETE and _is_deleted_version_back(view, write)
    if (is_back or is_rolled_back) and _was_outranked(view, write):
        return LossCause.TIE if _was_tied(view, write) else LossCause.CLOCK_SKEW
    if is_rolled_back and not is_back and winner and _was_discarded_for(view, write, winner):
        return _conflict_cause(view, write, winner)  # the winner was lost afterwards
    if is_rolled_back or is_back or promises.keeps_siblings or winner is None:
        if was_lost_before_any_conflict(view, write):
            return LossCause.LOST_DISK
        if is_back:
            return LossCause.RESURRECTED
        if promises.keeps_siblings:
            return LossCause.LOST_SIBLING
        return LossCause.ROLLED_BACK if is_rolled_back else LossCause.UNEXPLAINED
    cause = _conflict_cause(view, write, winner)
    if cause is not LossCause.OVERWRITTEN_UNREAD and was_lost_before_any_conflict(view, write):
        return LossCause.LOST_DISK
    return cause


def _was_discarded_for(view: View, write: Operation, winner: Operation) -> bool:
    """Return whether a node reported that it dropped ``write`` in a conflict with ``winner``."""
    event = view.cached(first_drop_events).get(write.write_id)
    return (
        event is not None
        and event.fields["winner"]["write_id"] == winner.write_id
        and not view.history.promises.keeps_siblings
        and _conflict_cause(view, write, winner) is not LossCause.OVERWRITTEN_UNREAD
    )


def _conflict_cause(view: View, write: Operation, winner: Operation) -> LossCause:
    if _was_tied(view, write):
        return LossCause.TIE
    if end_ns(winner) < write.invoke_ns:
        return LossCause.CLOCK_SKEW
    if were_separated_by_partition(view, write, winner):
        return LossCause.PARTITION
    # A client's next write may begin at the instant at which its previous one ended.
    is_clients_next = winner.client == write.client and winner.index > write.index
    began_later = winner.invoke_ns > end_ns(write) or is_clients_next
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


def was_lost_before_any_conflict(view: View, write: Operation) -> bool:
    """Return whether ``write`` was lost with a disk, and no node had discarded it by then."""
    if write.write_id in view.cached(first_drop_events) or not _followed_by_data_loss(view, write):
        return False
    loss = view.cached(find_lost_writes).by_index.get(write.index)
    if loss is not None:
        return loss.older is None
    # A node that gives its writes a dot also reports those that it discards.
    return view.history.version_graph is None and write.dot is not None


def _followed_by_data_loss(view: View, write: Operation) -> bool:
    """Return whether a node that had acknowledged ``write`` lost data, which explains its loss."""
    holders = {write.node, *write.replicas}
    return any(
        window.end_ns >= write.invoke_ns and not holders.isdisjoint(window.fault.nodes)
        for window in view.cached(data_losing_faults)
    ) and not _never_reached_successor(view, write)


def _never_reached_successor(view: View, write: Operation) -> bool:
    """Return whether a lost write was never replicated to the leader that followed its own.

    A successor that has lost no data would still have it otherwise. The write is then lost whatever
    became of the old leader's disk.
    """
    promises = view.history.promises
    if not promises.has_leader or promises.durable or promises.loses_unsynced:
        return False
    roles = view.cached(role_history)
    own = roles.at(write.node or "", end_ns(write))
    successor = own and roles.elected_after(own.at_ns, above_term=own.term)
    if not successor or successor.node == write.node:
        return False
    for window in view.cached(data_losing_faults):
        erases = fault_spec(window.fault.kind).loses_data or not promises.synced
        if erases and window.end_ns >= write.invoke_ns and successor.node in window.fault.nodes:
            return False
    return True
