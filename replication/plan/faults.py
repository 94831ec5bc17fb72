"""Schedules the faults of a plan, resolves them to nodes and links, and describes them.

Targets such as "leader" or "random" are resolved from the cluster's state at the moment a fault is
due. Of the two clusters in a comparison, the one that runs second gets its faults on the same nodes
as the first, unless the scenario gives each cluster its own target.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import product
from random import Random

from replication.history.outline import PlaceNoun
from replication.node.link_faults import FIELDS
from replication.plan.model import (
    ClockFault,
    ClusterView,
    DiskEffect,
    DiskFault,
    FaultKind,
    LinkRule,
    PartitionShape,
    PlannedFault,
    ResolvedFault,
)
from replication.plan.partitions import (
    Partition,
    bridge_partition,
    explicit_partition,
    format_name_list,
    isolation_partition,
    majorities_ring_partition,
)
from replication.plan.plan import Plan
from replication.plan.units import bandwidth_text, duration_text
from replication.protocol import Family, NodeId


class TargetRole(StrEnum):
    """How a fault selects its target: by node or place names, or by a role such as "leader"."""

    NAMED = ""
    LEADER = "leader"
    FOLLOWER = "follower"
    NEAREST_FOLLOWER = "nearest-follower"  # every majority of fast responses includes it
    LEADER_REGION = "leader-region"
    LEADER_ZONE = "leader-zone"
    RANDOM = "random"
    ALL = "all"
    MINORITY = "minority-with-leader"
    MAJORITY = "majority"  # the smallest one, chosen at random
    PREVIOUS = "previous"  # the nodes of the fault that was injected last
    FIRST_REPLICA = "first-replica-of"  # takes a key, as COORDINATOR does
    COORDINATOR = "coordinator-of"


ALL_TARGETS = TargetRole.ALL.value
# The roles that select all nodes in the leader's place, each with the level of that place.
PLACE_ROLES: Mapping[TargetRole, PlaceNoun] = {
    TargetRole.LEADER_REGION: "region",
    TargetRole.LEADER_ZONE: "zone",
}
_ROLES_WITH_KEY = (TargetRole.FIRST_REPLICA, TargetRole.COORDINATOR)
_ROLES_WITHOUT_KEY = tuple(
    role.value for role in TargetRole if role and role not in _ROLES_WITH_KEY
)
_ESCAPED_COMMA = "\\,"  # in a name such as "Ashburn, VA"
# The targets other than names.
TARGET_EXPRESSIONS = (*_ROLES_WITHOUT_KEY, *(f"{word}:KEY" for word in _ROLES_WITH_KEY))


@dataclass(frozen=True, slots=True)
class FaultTarget:
    """The parsed target of a fault."""

    role: TargetRole
    arguments: tuple[str, ...] = ()  # names of nodes, clients or places; or the key of the role

    @property
    def key(self) -> str | None:
        """The key whose replica is targeted, or None if the role does not refer to a key."""
        return self.arguments[0] if self.role in _ROLES_WITH_KEY else None

    @property
    def has_several_nodes(self) -> bool:
        groups = TargetRole.ALL, TargetRole.MINORITY, TargetRole.MAJORITY, *PLACE_ROLES
        return len(self.arguments) > 1 or self.role in groups


def parse_target(text: str) -> FaultTarget:
    """Parse the target of a fault: a role such as "leader", or names such as "n1,n2"."""
    if text in _ROLES_WITHOUT_KEY:
        return FaultTarget(TargetRole(text))
    word, colon, key = text.partition(":")
    if colon and word in _ROLES_WITH_KEY:
        return FaultTarget(TargetRole(word), (key,))
    parts = (part.replace(_ESCAPED_COMMA, ",") for part in re.split(r"(?<!\\),", text))
    return FaultTarget(TargetRole.NAMED, tuple(part.strip() for part in parts))


def join_target_names(names: Iterable[str]) -> str:
    """Return the target expression for names, which may contain commas."""
    return ",".join(name.replace(",", _ESCAPED_COMMA) for name in names)


class UnresolvableTarget(Exception):
    """Raised when no node currently matches a fault's target, for example during an election.

    The message says why. A later attempt may succeed.
    """


def resolve(
    fault: PlannedFault, view: ClusterView, rng: Random, earlier: ResolvedFault | None = None
) -> ResolvedFault:
    """Resolve ``fault`` to the nodes and links that it affects in the cluster state ``view``.

    ``earlier`` is the same fault as resolved for the cluster that ran first. Its nodes and
    partition sides are reused if the scenario has one target for both clusters. Raises
    UnresolvableTarget if no node matches the target. ``rng`` is used only if there is a choice, so
    the call can then be repeated with the same generator.
    """
    same = earlier if fault.shared_target else None
    if fault.kind is FaultKind.PARTITION:
        partition = _with_arbiter_links(_resolve_partition(fault, view, rng, same), view)
        return _with_partitioned_spares(partition, view)
    role = parse_target(fault.targets[view.family]).role
    if fault.kind.needs_leader and role is TargetRole.ALL:  # to the most suitable node
        return ResolvedFault(fault, (), (), (), describe_fault_action(fault))
    nodes, description = _resolve_targets(fault, view, rng, same)
    if fault.kind.affects_links:
        return _with_arbiter_links(_resolve_link_fault(fault, view, nodes, description), view)
    if fault.kind.spec.adds_member and view.placement.innermost:
        return _resolve_placed_spare(fault, nodes[0], description, view.placement.innermost)
    return ResolvedFault(fault, nodes, (), (), describe_fault_action(fault, description))


def _resolve_placed_spare(
    fault: PlannedFault, node: NodeId, description: str, place_of: Mapping[str, str]
) -> ResolvedFault:
    """Resolve the join or the replacement of ``node``, and say where the new member is."""
    place = place_of[node]
    if fault.spares_by_place:
        fault = replace(fault, spare=fault.spares_by_place[place], spares_by_place={})
    words = f"{describe_fault_action(fault, description)} in {place}"
    return ResolvedFault(fault, (node,), (), (), words)


def _with_arbiter_links(resolved: ResolvedFault, view: ClusterView) -> ResolvedFault:
    """Give each arbiter the link rules of a node that the fault does not target.

    An isolated node thus loses the arbiter too. If no side has a majority of the nodes, the fault
    targets all of them, and the arbiter reaches every side.
    """
    peer = next((node for node in view.nodes if node not in resolved.nodes), None)
    copies = [
        replace(rule, source=arbiter) if rule.source == peer else replace(rule, destination=arbiter)
        for arbiter in view.arbiters
        for rule in resolved.links
        if peer in (rule.source, rule.destination)
        if rule.source in view.nodes and rule.destination in view.nodes
    ]
    return replace(resolved, links=(*resolved.links, *copies))


def _with_partitioned_spares(partition: ResolvedFault, view: ClusterView) -> ResolvedFault:
    """Put each spare on one side, or it would connect the sides when it joins.

    It gets the links of a member: of its own zone or region if the fault names that, and otherwise
    of one that the fault does not isolate.
    """
    fault, links = partition.planned, partition.links
    named = {*parse_target(fault.targets[view.family]).arguments}.union(*fault.sides)
    for spare in view.future_members:
        own = [place for place in view.placement.places_of(spare) if place in named]
        local = view.placement.expand(own[:1], view.nodes)
        unaffected = [node for node in view.nodes if node not in partition.nodes]
        peer = (local or unaffected or view.nodes)[-1]
        outbound = [replace(rule, source=spare) for rule in links if rule.source == peer]
        inbound = [replace(rule, destination=spare) for rule in links if rule.destination == peer]
        # A spare that the fault names has its own rules.
        if spare not in named:
            links = (*links, *outbound, *inbound)
    return replace(partition, links=links)


def describe_fault_action(fault: PlannedFault, target: str = "") -> str:
    """Describe what the fault does to ``target``, such as "kill the leader (n3)"."""
    if fault.clock is not None:
        return describe_clock_fault(fault.clock, target)
    if fault.disk is not None:
        return describe_disk_fault(fault.disk, target)
    if fault.kind is FaultKind.TRANSFER and not target:
        return "transfer the leadership"
    return fault.kind.spec.action_template.format_map(action_values(fault, target))


def action_values(fault: PlannedFault, target: str) -> dict[str, object]:
    """Return the value of each placeholder in the templates of a fault's action and label."""
    delay = duration_text(fault.delay_ns)
    longest = f" to {duration_text(fault.delay_ns + fault.jitter_ns)}" if fault.jitter_ns else ""
    return {
        **fault.parameters,
        **{key: f"{getattr(fault, key) * 100:g}%" for key in ("loss", "duplicate", "reorder")},
        "kind": fault.kind,
        "target": target,
        "spare": "the spare in the same place" if fault.spares_by_place else fault.spare,
        "messages": f"{fault.message} messages".lstrip(),
        "delay": delay,
        "delay_range": delay + longest,
        "jitter": duration_text(fault.jitter_ns),
        "hold": duration_text(fault.hold_ns),
        "bandwidth": bandwidth_text(fault.bytes_per_s),
    }


def describe_clock_fault(clock: ClockFault, target: str) -> str:
    texts = []
    if clock.offset_ns:
        where = "ahead" if clock.offset_ns > 0 else "behind"
        again = f", on and off every {duration_text(clock.strobe_ns)}" if clock.strobe_ns else ""
        amount = duration_text(abs(clock.offset_ns))
        texts.append(f"set the wall clock of {target} {amount} {where}{again}")
    if clock.drift_ppm:
        pace = "fast" if clock.drift_ppm > 0 else "slow"
        texts.append(f"make the clocks of {target} run {abs(clock.drift_ppm)} ppm {pace}")
    return " and ".join(texts)


def describe_clock_error(error_ns: int) -> str:
    """Describe the error of a wall clock, such as "1.500 ms ahead", or "correct" for 0."""
    if not error_ns:
        return "correct"
    return f"{abs(error_ns) / 1e6:.3f} ms {'ahead' if error_ns > 0 else 'behind'}"


def describe_disk_fault(disk: DiskFault, target: str) -> str:
    match disk.effect:
        case DiskEffect.SLOW:
            return f"slow every sync of {target} by {duration_text(disk.slow_ns)}"
        case DiskEffect.STALL:
            return f"stall the disk of {target}"
        case DiskEffect.FULL:
            return f"fill the disk of {target}"
        case DiskEffect.LOSE_UNSYNCED:
            left = ", leaving a torn write" if disk.torn else ""
            return f"cut the power of {target} and discard unsynced writes{left}"


def _resolve_targets(
    fault: PlannedFault, view: ClusterView, rng: Random, other_side: ResolvedFault | None
) -> tuple[tuple[NodeId, ...], str]:
    """Return the names of the nodes that a fault targets, and a description of them.

    The targets of a link fault may include clients. ``other_side`` is the same fault as resolved
    for the cluster that ran first, if its nodes are to be reused.
    """
    target = parse_target(fault.targets[view.family])
    match target.role:
        case TargetRole.NAMED if _target_places(target, view):
            return _resolve_place_targets(fault, target, view)
        case TargetRole.NAMED:
            return target.arguments, format_name_list(target.arguments)
        case TargetRole.ALL:
            return view.nodes, f"all nodes ({format_name_list(view.nodes)})"
        case TargetRole.PREVIOUS:
            if not view.previous_targets:
                raise UnresolvableTarget("no earlier fault has been injected into a node")
            # A command applies to one node.
            nodes = view.previous_targets[:1] if fault.kind.is_command else view.previous_targets
            return nodes, f"{format_name_list(nodes)} (the target of the previous fault)"
        case _ if other_side is not None:
            note = _shared_target_note(target.role, view.has_leader)
            return other_side.nodes, format_name_list(other_side.nodes) + note
        case TargetRole.MINORITY:
            leader, _ = _resolve_leader(view, rng)
            nodes = minority_containing(leader, view.nodes)
            description = f"a minority with {'the leader ' if view.leader else ''}{leader}"
            return nodes, f"{format_name_list(nodes)} ({description})"
        case TargetRole.LEADER_REGION | TargetRole.LEADER_ZONE:
            noun = PLACE_ROLES[target.role]
            place = view.placement.at_level(noun)[_resolve_leader(view, rng)[0]]
            nodes = view.placement.members_in(place, view.nodes)
            whose = f", the leader's {noun}" if view.has_leader else ""
            return nodes, f"{format_name_list(nodes)} (in {place}{whose})"
        case TargetRole.MAJORITY:
            nodes = _choose_majority(view.nodes, rng)
            return nodes, f"{format_name_list(nodes)} (a majority, chosen at random)"
        case TargetRole.RANDOM:
            node = _choose_live_node(view.nodes, view, rng, "no node is alive")
            description = f"{node} (chosen at random)"
        case TargetRole.FOLLOWER | TargetRole.NEAREST_FOLLOWER:
            is_nearest = target.role is TargetRole.NEAREST_FOLLOWER
            node, description = _resolve_follower(view, rng, is_nearest=is_nearest)
        case TargetRole.FIRST_REPLICA | TargetRole.COORDINATOR:
            node, description = _resolve_key_replica(target, view, rng)
        case TargetRole.LEADER:
            node, description = _resolve_leader(view, rng)
    return (node,), description


def _target_places(target: FaultTarget, view: ClusterView) -> list[str]:
    names = target.arguments if target.role is TargetRole.NAMED else ()
    return [name for name in names if name in view.placement.places]


def _resolve_place_targets(
    fault: PlannedFault, target: FaultTarget, view: ClusterView
) -> tuple[tuple[NodeId, ...], str]:
    """Return the targets with each place replaced by its current members, and a description."""
    places = _target_places(target, view)
    names = view.placement.expand(target.arguments, view.nodes)
    if not names:
        raise UnresolvableTarget(f"no member of the cluster is in {format_name_list(places)}")
    if fault.kind is FaultKind.TRANSFER:
        followers = [node for node in names if node in view.alive and node != view.leader]
        names = ((followers or names)[0],)
    names = tuple(name for name in (*view.nodes, *view.clients) if name in names)
    relation = "in" if len(places) == len(target.arguments) else "including"
    return names, f"{format_name_list(names)} ({relation} {format_name_list(places)})"


def minority_containing(node: NodeId, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the largest possible minority of ``nodes`` that includes ``node``.

    It consists of ``node`` and its successors in ``nodes``, wrapping around at the end.
    """
    if node not in nodes:
        raise UnresolvableTarget(f"{node} has left the cluster")
    start = nodes.index(node)
    return (*nodes[start:], *nodes[:start])[: max(1, (len(nodes) - 1) // 2)]


def _choose_majority(nodes: Sequence[NodeId], rng: Random) -> tuple[NodeId, ...]:
    """Return a random majority of the smallest size, in the order of ``nodes``."""
    shuffled = sorted(nodes, key=lambda _: rng.random())
    chosen = shuffled[: len(nodes) // 2 + 1]
    return tuple(node for node in nodes if node in chosen)


def _shared_target_note(role: TargetRole, has_leader: bool) -> str:
    """Return a note that explains a target reused from the cluster that ran first."""
    match role:
        case TargetRole.NAMED | TargetRole.ALL:
            return ""
        case TargetRole.RANDOM | TargetRole.MAJORITY:
            return " (chosen at random in the other cluster)"
    # On a leaderless cluster the chosen node was neither leader nor follower.
    if has_leader:
        return " (the same as in the other cluster)"
    labels = {TargetRole.LEADER: "the leader", TargetRole.MINORITY: "a minority with the leader"}
    labels |= {role: f"the leader's {noun}" for role, noun in PLACE_ROLES.items()}
    return f" ({labels.get(role, 'a follower')} in the other cluster)"


def _choose_live_node(
    candidates: Iterable[NodeId], view: ClusterView, rng: Random, error_message: str
) -> NodeId:
    alive = [node for node in candidates if node in view.alive]
    if not alive:
        raise UnresolvableTarget(error_message)
    return alive[int(rng.random() * len(alive))]


def _choose_any_node(view: ClusterView, rng: Random, lacking: str) -> tuple[NodeId, str]:
    """Return a random node in place of a role that the cluster lacks, and its description."""
    node = _choose_live_node(view.nodes, view, rng, "no node is alive")
    reason = f"a leaderless cluster has no {lacking}"
    if view.family is Family.LEADER:
        reason = "every node is a leader, for some or all of the keys"
    return node, f"{node} (chosen at random: {reason})"


def _resolve_leader(view: ClusterView, rng: Random) -> tuple[NodeId, str]:
    some_lead = 0 < len(view.leaders) < len(view.nodes)
    if not view.has_leader and some_lead:
        node = _choose_live_node(sorted(view.leaders), view, rng, "no leader is alive")
        return node, f"{node} (it leads some of the keys)"
    if not view.has_leader:
        return _choose_any_node(view, rng, "leader")
    if view.leader is None:
        raise UnresolvableTarget("no leader is known")
    if view.leader not in view.alive:
        raise UnresolvableTarget(f"the last known leader, {view.leader}, is down")
    return view.leader, f"the leader ({view.leader})"


def _resolve_follower(view: ClusterView, rng: Random, *, is_nearest: bool) -> tuple[NodeId, str]:
    idle = [node for node in view.nodes if node not in view.leaders]
    if not view.has_leader and view.leaders and idle:
        node = _choose_live_node(idle, view, rng, "no follower is alive")
        return node, f"{node} (it leads no keys)"
    if not view.has_leader:
        return _choose_any_node(view, rng, "followers")
    if view.leader is None:
        raise UnresolvableTarget("no leader is known, so no follower can be chosen")
    others = [node for node in view.nodes if node != view.leader]
    if is_nearest:
        others = _nearest_live_nodes(view.leader, others, view)
    node = _choose_live_node(others, view, rng, "no follower is alive")
    return node, f"{'the nearest' if is_nearest else 'a'} follower ({node})"


def _nearest_live_nodes(origin: NodeId, nodes: Sequence[NodeId], view: ClusterView) -> list[NodeId]:
    place_of, trips_ns = view.placement.innermost, {}
    for node in nodes:
        if node in view.alive:
            trips_ns[node] = view.round_trips.get((place_of[origin], place_of[node]), 0)
    return [node for node, trip_ns in trips_ns.items() if trip_ns == min(trips_ns.values())]


def _resolve_key_replica(target: FaultTarget, view: ClusterView, rng: Random) -> tuple[NodeId, str]:
    """Return the first replica or coordinator of the target's key, and a description of it.

    If the cluster has a single leader for all keys, that leader is returned.
    """
    if view.has_leader:
        return _resolve_leader(view, rng)
    (key,) = target.arguments
    owners = view.owners.get(key, ())
    if not owners:
        raise UnresolvableTarget(f"the replicas of {key} are not known")
    if target.role is TargetRole.FIRST_REPLICA:
        return owners[0], f"the first replica of {key} ({owners[0]})"
    # The first replica coordinates, or the next one if it is down (Dynamo §4.3, §5).
    node = next((owner for owner in owners if owner in view.alive), None)
    if node is None:
        raise UnresolvableTarget(f"no replica of {key} is alive")
    return node, f"the coordinator of {key} ({node})"


def _resolve_partition(
    fault: PlannedFault, view: ClusterView, rng: Random, other_side: ResolvedFault | None
) -> ResolvedFault:
    nodes, sides, links, description = _build_partition(fault, view, rng, other_side)
    role = parse_target(fault.targets[view.family]).role
    note = _shared_target_note(role, view.has_leader)
    if other_side and other_side.nodes and note:
        description += f"; {other_side.nodes[0]}{note}"
    return ResolvedFault(fault, nodes, sides, links, description)


def _build_partition(
    fault: PlannedFault, view: ClusterView, rng: Random, other_side: ResolvedFault | None
) -> Partition:
    target = parse_target(fault.targets[view.family])
    match fault.shape:
        case PartitionShape.MAJORITIES_RING:
            return majorities_ring_partition(view)
        case PartitionShape.HALVES:
            return explicit_partition((view.nodes[: len(view.nodes) // 2],), view)
        case PartitionShape.NODES:
            return explicit_partition(fault.sides, view)
        case PartitionShape.BRIDGE if target.role is TargetRole.ALL:
            middle = view.nodes[len(view.nodes) // 2]
            return bridge_partition(middle, middle, view)
    places = _target_places(target, view)
    if places:
        other_side = None  # each side has its own members in a place
    # ``label`` describes the target; it is empty if the nodes come from the other side.
    nodes, label = (
        (other_side.nodes, "")
        if other_side is not None
        else _resolve_targets(fault, view, rng, None)
    )
    match fault.shape:
        case PartitionShape.BRIDGE:
            return bridge_partition(nodes[0], label or nodes[0], view)
        case PartitionShape.MINORITY_WITH_LEADER if other_side is None:
            nodes = minority_containing(nodes[0], view.nodes)
    roles = {nodes[0]: label} if label else {}
    direction = fault.direction if fault.shape is PartitionShape.ONE_WAY else None
    clients = view.placement.expand(places, tuple(view.clients))
    return isolation_partition(nodes, roles, view, direction, clients)


def _resolve_link_fault(
    fault: PlannedFault, view: ClusterView, names: tuple[str, ...], description: str
) -> ResolvedFault:
    """Resolve a link fault, such as delay or loss, to one rule for each affected link.

    A targeted node is affected on its links to the other nodes, and a targeted client on its links
    to all nodes. A targeted region or zone is affected on its links to the outside. The nodes
    include those that may join later.
    """
    target = parse_target(fault.targets[view.family])
    places = _target_places(target, view)
    endpoints = [name for name in target.arguments if name not in places] if places else names
    pairs = dict.fromkeys(_links_between_places(places, fault.kind, view))
    if fault.message:  # clients send no protocol messages
        pairs = {pair: None for pair in pairs if view.clients.keys().isdisjoint(pair)}
    if target.role is TargetRole.ALL:
        endpoints = [*endpoints, *view.future_members]
    for name in endpoints:
        for other in (*view.nodes, *view.future_members):
            if other != name:
                pairs[name, other] = pairs[other, name] = None
    if target.role is TargetRole.ALL:
        place = "every link between nodes"
    elif places:
        place = describe_place_links(places, endpoints)
    else:
        place = f"every link of {description} to {describe_link_peers(names)}"
    effects = {name: getattr(fault, name) for name in (*FIELDS, "message")}
    links = tuple(LinkRule(source, destination, **effects) for source, destination in pairs)
    nodes = tuple(name for name in names if name in view.nodes)
    return ResolvedFault(fault, nodes, (), links, f"{describe_fault_action(fault)} on {place}")


def _links_between_places(
    places: Sequence[str], kind: FaultKind, view: ClusterView
) -> Iterator[tuple[str, str]]:
    """Yield the links into and out of each of ``places``, as source and destination."""
    clients = view.clients if kind.spec.affects_clients else ()
    nodes = (*view.nodes, *view.future_members)
    for one, other in product((*nodes, *clients), nodes) if places else ():
        # A link crosses the border of each place that contains only one of its ends.
        crossed = {*view.placement.places_of(one)} ^ {*view.placement.places_of(other)}
        if not crossed.isdisjoint(places):
            yield from ((one, other), (other, one))


def describe_place_links(places: Sequence[str], endpoints: Sequence[str]) -> str:
    """Describe the links of a target that consists of ``places`` and further ``endpoints``."""
    text = f"every link from or to {format_name_list(places)}"
    if endpoints:
        peers = describe_link_peers(endpoints)
        text += f" and every link of {format_name_list(endpoints)} to {peers}"
    return text


def describe_link_peers(names: Sequence[str]) -> str:
    """Return the phrase for the peers of ``names``, which are nodes or clients (c1, c2 ...)."""
    clients = [name for name in names if name.startswith("c")]
    return "the nodes" if clients and len(clients) == len(names) else "other nodes"


class Action(StrEnum):
    """Whether a scheduled step injects or heals a fault. At equal times, healing comes first."""

    HEAL = "heal"
    INJECT = "inject"


@dataclass(frozen=True, slots=True)
class Step:
    """The injection or healing of one fault, due ``at_ns`` after the start of the workload."""

    at_ns: int
    action: Action
    fault: PlannedFault


def schedule(plan: Plan, family: Family) -> tuple[Step, ...]:
    """Return the steps that inject and heal the faults of one cluster, in time order.

    Every fault is injected once and healed once. A healing that is due when the load ends waits for
    the last request. Momentary faults (a restart, a command) need no healing. A triggered fault has
    only the step that arms it.
    """
    faults = [fault for fault in plan.faults if family in fault.targets]
    steps = [Step(fault.at_ns, Action.INJECT, fault) for fault in faults]
    for fault in faults:
        if not fault.kind.is_momentary and fault.trigger is None:
            until_ns = plan.timing.duration_ns if fault.until_ns is None else fault.until_ns
            steps.append(Step(until_ns, Action.HEAL, fault))
    steps.sort(key=lambda step: (step.at_ns, step.action is Action.INJECT, step.fault.number))
    return tuple(steps)
