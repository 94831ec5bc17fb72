"""The answers of a deposed leader, from a state that its successor rolled back.

Their clients got no error, but the cluster did not serve them, so they end no outage. Otherwise a
leader without fencing would have a shorter outage than one that refuses those writes.
"""

import numpy as np

from replication.analysis.checks.deposed_leaders import (
    DeposedLeader,
    find_deposed_leaders,
    writes_lost_with_deposed_leaders,
)
from replication.analysis.checks.lost_writes import lost_writes
from replication.analysis.metrics.availability.leadership import affected_nodes, disables_nodes
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import Mask, View
from replication.history import Operation
from replication.plan.fault_kinds import FaultKind


def rolled_back_mask(view: View) -> Mask:
    """Return the lost writes that such a leader acknowledged. Call this through ``View.cached``."""
    leaders = [each for each in view.cached(find_deposed_leaders) if _led_to_failover(view, each)]
    writes = []
    for write in _lost_writes(view) if leaders else ():
        if any(leader.has_answered(write) for leader in leaders):
            writes.append(write)
    return _mask(view, writes)


def _led_to_failover(view: View, leader: DeposedLeader) -> bool:
    """Return whether the leader was replaced because of this fault, and not of a later one.

    A primary whose standbys lag or are unreachable serves its writes, even if a later crash loses
    them.
    """
    if leader.isolated_nodes:
        return True
    window, elected_ns = leader.window, leader.successor.at_ns
    for later in view.faults:
        is_between = window.start_ns < later.start_ns < elected_ns
        is_silencing = disables_nodes(later.fault) or later.fault.kind == FaultKind.LOSS
        if is_between and is_silencing and leader.old.node in affected_nodes(view, later):
            return False
    drops_messages = window.fault.kind in (FaultKind.PARTITION, FaultKind.LOSS)
    return drops_messages or elected_ns < window.end_ns


def isolated_refusal_mask(view: View) -> Mask:
    """Return the conditional writes that it refused while it was isolated. Use ``View.cached``."""
    refusals = []
    for leader in view.cached(find_deposed_leaders):
        for write in view.columns.operations if leader.isolated_nodes else ():
            if write.is_refused_conflict and leader.has_answered(write):
                refusals.append(write)
    return _mask(view, refusals)


def _lost_writes(view: View) -> list[Operation]:
    if view.cached(versions_identify_writes):
        return lost_writes(view)
    return [*writes_lost_with_deposed_leaders(view)]


def _mask(view: View, operations: list[Operation]) -> Mask:
    indexes = [operation.index for operation in view.columns.operations]
    return np.isin(indexes, [operation.index for operation in operations])
