"""Bounds how many nodes the faults of a plan affect, before their targets are resolved."""

from collections import Counter
from collections.abc import Iterable, Sequence
from math import inf

from replication.plan.faults import PLACE_ROLES, TargetRole, parse_target
from replication.plan.model import FaultKind, PlannedFault
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.values.placement import choose_replicas

_ROLES = {
    TargetRole.LEADER: ("leader",),
    TargetRole.MINORITY: ("leader",),
    TargetRole.LEADER_REGION: ("leader",),
    TargetRole.LEADER_ZONE: ("leader",),
    TargetRole.FOLLOWER: ("follower",),
    TargetRole.NEAREST_FOLLOWER: ("follower",),
}


def faults_of(plan: Plan, family: Family) -> list[PlannedFault]:
    return [fault for fault in plan.faults if family in fault.targets]


def possible_roles(fault: PlannedFault, family: Family) -> tuple[str, ...]:
    """Return what the main target of ``fault`` may be: "leader", "follower" or both."""
    role = parse_target(fault.targets[family]).role
    either = ("leader", "follower")
    return _ROLES.get(role, either) if family is Family.LEADER else either


def kills_previous_target(fault: PlannedFault, family: Family) -> bool:
    """Return whether ``fault`` kills the nodes of the fault before it, as in a machine failure."""
    role = parse_target(fault.targets[family]).role
    return fault.kind is FaultKind.KILL and role is TargetRole.PREVIOUS


def affected_nodes_max(plan: Plan, family: Family, faults: Iterable[PlannedFault]) -> int:
    """Return the most nodes that ``faults`` can affect together.

    A partition affects its smaller side. A target such as "follower" counts as a further node.
    """
    named: set[str] = set()
    unnamed = 0
    for fault in faults:
        names, count = _target_nodes(plan, family, fault)
        if fault.kind is FaultKind.PARTITION and not fault.sides and 2 * count > len(plan.nodes):
            unnamed += max(len(plan.nodes) - count, 1)
        elif names:
            named.update(names)
        else:
            unnamed += count
    return min(len(named) + unnamed, len(plan.nodes))


def killed_replicas_max(plan: Plan, family: Family) -> int:
    """Return the most replicas of one key that the kills and power losses of a plan can hit.

    If replicas are spread over zones, a zone has fewer replicas of a key than it has nodes.
    """
    kills = [
        fault
        for fault in faults_of(plan, family)
        if fault.kind is FaultKind.KILL or fault.is_power_loss
    ]
    zones = plan.member_placement.zones
    replicas = 0
    for fault in kills:
        names, count = _target_nodes(plan, family, fault)
        if names:
            count = _replicas_among(plan, family, names)
        elif parse_target(fault.targets[family]).role is TargetRole.LEADER_ZONE:
            members = ([node for node in zones if zones[node] == zone] for zone in zones.values())
            count = max(_replicas_among(plan, family, nodes) for nodes in members)
        replicas += count
    return min(replicas, affected_nodes_max(plan, family, kills))


def _replicas_among(plan: Plan, family: Family, nodes: Sequence[str]) -> int:
    """Return the most replicas of one key that ``nodes`` have, if its list begins with them.

    Only Dynamo has preference lists. In the other systems, each node may have a replica of the key.
    """
    settings = plan.backends[family].settings
    if not hasattr(settings, "region_nodes"):
        return len(nodes)
    candidates = sorted(plan.nodes, key=lambda node: node not in nodes)
    replicas: list[str] = []
    for region in settings.region_nodes or [plan.nodes]:
        local = [node for node in candidates if node in region]
        replicas += choose_replicas(
            local, settings.n, settings.spread_regions, settings.spread_zones
        )
    return sum(replica in nodes for replica in replicas)


def _target_nodes(plan: Plan, family: Family, fault: PlannedFault) -> tuple[Sequence[str], int]:
    """Return the nodes that the target of ``fault`` names, if any, and the most that it selects."""
    if fault.sides:
        outside = _nodes_outside_largest_side(plan, fault)
        return outside, len(outside)
    target, size = parse_target(fault.targets[family]), len(plan.nodes)
    match target.role:
        case TargetRole.NAMED:
            names = plan.placement.expand(target.arguments, plan.nodes)
            return names, len(names)
        case TargetRole.ALL:
            return plan.nodes, size
        case TargetRole.MAJORITY:
            return (), size // 2 + 1
        case TargetRole.MINORITY:
            return (), max((size - 1) // 2, 1)
        case TargetRole.LEADER_REGION | TargetRole.LEADER_ZONE:
            place_of = plan.member_placement.at_level(PLACE_ROLES[target.role])
            return (), max(Counter(place_of.values()).values())
        case TargetRole.PREVIOUS:
            earlier = [other for other in faults_of(plan, family) if other.number < fault.number]
            return _target_nodes(plan, family, earlier[-1]) if earlier else ((), 0)
    return (), 1


def _nodes_outside_largest_side(plan: Plan, fault: PlannedFault) -> list[str]:
    """Return the nodes that a partition into listed sides separates from its largest side."""
    nodes = set(plan.nodes)
    sides = [nodes.intersection(plan.placement.expand(side, plan.nodes)) for side in fault.sides]
    unlisted = nodes.difference(*sides)
    return sorted(nodes - max(*sides, unlisted, key=len))


def simultaneous_failures(plan: Plan, family: Family) -> list[list[PlannedFault]]:
    """Return each fault that disables nodes, after the earlier ones that are still in force."""
    failures = [
        fault
        for fault in faults_of(plan, family)
        if fault.kind.spec.disables_nodes and not kills_previous_target(fault, family)
    ]
    groups = []
    for index, fault in enumerate(failures):
        lasting = (earlier for earlier in failures[:index] if not earlier.kind.is_momentary)
        in_force = [earlier for earlier in lasting if fault.at_ns < (earlier.until_ns or inf)]
        groups.append([fault] if fault.kind.is_momentary else [*in_force, fault])
    return groups
