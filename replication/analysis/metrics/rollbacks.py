"""The writes that an isolated leader acknowledged, and that its successor rolled back.

Their clients got no error, but the cluster did not serve them, so they end no outage. Otherwise a
leader without fencing would have a shorter outage than one that refuses those writes.
"""

import numpy as np

from replication.analysis.checks.lost_writes import find_lost_writes
from replication.analysis.metrics.leadership import role_history
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import FaultWindow, Mask, View
from replication.history import Operation, Outcome


def rolled_back_mask(view: View) -> Mask:
    """Return these writes among ``view.columns``. Call this through ``View.cached``."""
    indexes = []
    for window in view.faults if view.history.promises.has_leader else ():
        indexes += [write.index for write in _rolled_back_in(view, window)]
    return np.isin([operation.index for operation in view.columns.operations], indexes)


def _rolled_back_in(view: View, window: FaultWindow) -> list[Operation]:
    roles = view.cached(role_history)
    old = roles.leader_at(window.start_ns - 1)
    new = roles.elected_after(window.start_ns, above_term=old.term) if old else None
    if old is None or new is None or new.node == old.node:
        return []
    acknowledged = []
    for write in view.writes.values():
        is_during = window.start_ns <= write.invoke_ns < window.end_ns
        is_by_old_leader = write.node == old.node and write.term in (None, old.term)
        if is_during and is_by_old_leader and write.outcome is Outcome.OK:
            acknowledged.append(write)
    if not acknowledged:
        return []
    losses = view.cached(find_lost_writes) if view.cached(versions_identify_writes) else None
    if losses is None or not losses.is_complete:
        # Reads prove only some losses. But no write can have crossed a partition to the successor.
        sides = window.fault.sides
        were_separated = any(old.node in side and new.node not in side for side in sides)
        were_separated &= any(new.node in side and old.node not in side for side in sides)
        has_survivor = any(write.write_id in view.final_ids for write in acknowledged)
        if were_separated and new.at_ns < window.end_ns and not has_survivor:
            return acknowledged
    return [write for write in acknowledged if losses and write.index in losses.by_index]
