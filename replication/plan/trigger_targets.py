"""Relates a triggered fault's target to the node that has the event.

The target says whose events count, and the fault is injected into the node that had the event. If
the target is "all", or the fault is an operator's command, the events of any node count and the
target is resolved as usual.
"""

from dataclasses import replace

from replication.plan.faults import TargetRole, parse_target
from replication.plan.model import PlannedFault
from replication.plan.placement import Placement
from replication.protocol import Family, NodeId


def is_triggered_by(
    fault: PlannedFault, family: Family, node: NodeId, is_leader: bool, placement: Placement
) -> bool:
    """Return whether an event of ``node`` triggers ``fault``."""
    if fault.is_triggered_by_any_node:
        return True
    target = parse_target(fault.targets[family])
    match target.role:
        case TargetRole.NAMED:
            return node in placement.expand(target.arguments, [node])
        case TargetRole.LEADER:
            return is_leader or family is Family.LEADERLESS
        case TargetRole.FOLLOWER:
            return not is_leader
    return True


def with_triggering_node(fault: PlannedFault, family: Family, node: NodeId) -> PlannedFault:
    """Return ``fault`` with ``node``, which had the event, in place of a role such as "leader"."""
    role = parse_target(fault.targets[family]).role
    is_role = role in (TargetRole.LEADER, TargetRole.FOLLOWER, TargetRole.RANDOM)
    if fault.is_triggered_by_any_node or not is_role:
        return fault
    return replace(fault, targets={**fault.targets, family: node})
