"""Schedules the faults of a plan, resolves them to nodes and links, and describes them.

Roles such as "leader" or "random" are resolved from the cluster's state at the moment a fault is
due. The side that runs second uses the same nodes as the first, unless the scenario has a target
for each side.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import combinations, permutations, product
from random import Random
from typing import TypeAlias

from replication.node.link_faults import FIELDS
from replication.plan.fault_kinds import CLIENT_LINK_FAULTS
from replication.plan.model import (
    ClockFault,
    ClusterView,
    Direction,
    DiskEffect,
    DiskFault,
    FaultKind,
    LinkRule,
    PartitionShape,
    PlannedFault,
    ResolvedFault,
)
from replication.plan.plan import Plan
from replication.plan.regions import expand_regions, is_region
from replication.plan.units import bandwidth_text, duration_text
from replication.protocol import Family, NodeId

NAMES_SHOWN_MAX = 8

Side: TypeAlias = tuple[str, ...]


# A resolved partition, as in ``ResolvedFault``: isolated nodes, sides, link rules, description.
Partition: TypeAlias = tuple[tuple[NodeId, ...], tuple[Side, ...], tuple[LinkRule, ...], str]


def isolated(
    nodes: Sequence[NodeId],
    roles: Mapping[NodeId, str],
    view: ClusterView,
    direction: Direction | None = None,
    clients: Sequence[str] = (),
) -> Partition:
    """Partition ``nodes`` from all others, in both directions or in one.

    ``roles`` maps some of them to a label for the description, such as "the leader". ``clients``
    are isolated with them even if their home node has left the cluster.
    """
    sides = _sides(((*nodes, *clients),), view)
    if direction is None or len(sides) < 2:
        return tuple(nodes), sides, _between(sides, view), _cut_words(sides, view, roles)
    target, _ = sides
    inbound = direction is Direction.INBOUND
    effect = "can send to but not receive from" if inbound else "can receive from but not send to"
    links = tuple(link for link in _between(sides, view) if (link.destination in target) is inbound)
    one, other = (_side_words(side, view, roles) for side in sides)
    return tuple(nodes), sides, links, f"one-way partition: {one} {effect} {other}"


def listed_sides(listed: Sequence[Side], view: ClusterView) -> Partition:
    """Partition the listed sides from each other; all other nodes form one more side."""
    named = {name for side in listed for name in side}
    # A client that is listed by name stays on that side, whatever its region.
    members = (*view.nodes, *(client for client in view.clients if client not in named))
    sides = _sides([expand_regions(side, view.regions, members) for side in listed], view)
    return _without_majority(sides, view), sides, _between(sides, view), _cut_words(sides, view, {})


def bridge(node: NodeId, called: str, view: ClusterView) -> Partition:
    """Split the other nodes into two halves that can both reach ``node`` (Jepsen's bridge)."""
    others = [other for other in view.nodes if other != node]
    half = len(others) // 2
    all_sides = _sides((tuple(others[:half]), tuple(others[half:])), view)
    sides = tuple(side for side in all_sides if node not in side)
    description = f"{_cut_words(sides, view, {})}; {called} reaches both"
    return _without_majority(sides, view), sides, _between(sides, view), description


def ring(view: ClusterView) -> Partition:
    """Let every node reach a different majority, itself included (Jepsen's majorities-ring).

    A node receives only from its neighbours in the ring of all nodes. Clients have the links of
    their home node; those whose home node has left the cluster are not affected.
    """
    nodes, size = view.nodes, len(view.nodes)
    majority = size // 2 + 1
    senders = {
        node: {nodes[(index + step) % size] for step in range(-(majority // 2), -(-majority // 2))}
        for index, node in enumerate(nodes)
    }
    homes = {node: node for node in nodes}
    homes |= {client: home for client, home in view.clients.items() if home in senders}
    links = tuple(
        LinkRule(source, destination, loss=1.0)
        for source, destination in permutations(homes, 2)
        if not (source in view.clients and destination in view.clients)
        and homes[source] not in senders[homes[destination]]
    )
    description = f"connect each node to a different {majority} of {size} nodes, itself included"
    return nodes, (), links, f"{description} (a ring of {listing(nodes)})"


def _sides(listed: Sequence[Side], view: ClusterView) -> tuple[Side, ...]:
    """Return the sides with every node and client on one of them, nodes first.

    Nodes that are not listed form one more side. A client is on the side of its home node, unless
    a side lists the client itself.
    """
    side_of = {name: number for number, side in enumerate(listed) for name in side}
    rest = len(listed)
    for node in view.nodes:
        side_of.setdefault(node, rest)
    for client, home in view.clients.items():
        side_of.setdefault(client, side_of.get(home, rest))
    endpoints = (*view.nodes, *view.clients)
    sides = (
        tuple(name for name in endpoints if side_of[name] == number) for number in range(rest + 1)
    )
    return tuple(side for side in sides if side)


def _without_majority(sides: Sequence[Side], view: ClusterView) -> tuple[NodeId, ...]:
    size = len(view.nodes)
    small = [side for side in sides if 2 * sum(name in view.nodes for name in side) <= size]
    return tuple(node for node in view.nodes if any(node in side for side in small))


def _between(sides: Sequence[Side], view: ClusterView) -> tuple[LinkRule, ...]:
    """Return rules that drop all messages between the sides, in both directions."""
    return tuple(
        LinkRule(source, destination, loss=1.0)
        for one, other in combinations(sides, 2)
        for here, there in product(one, other)
        if not (here in view.clients and there in view.clients)  # clients have no mutual links
        for source, destination in ((here, there), (there, here))
    )


def _cut_words(sides: Sequence[Side], view: ClusterView, roles: Mapping[NodeId, str]) -> str:
    if not sides:
        return "partition nothing"
    texts = [_side_words(side, view, roles) for side in sides]
    if len(texts) == 2:
        return f"isolate {texts[0]} from {texts[1]}"
    return f"isolate {'; '.join(texts)} from each other"


def _side_words(side: Side, view: ClusterView, roles: Mapping[NodeId, str]) -> str:
    nodes = [name for name in side if name in view.nodes]
    clients = [name for name in side if name in view.clients]
    texts = []
    if nodes:
        role = next((roles[node] for node in nodes if roles.get(node, node) != node), None)
        if role is not None and (len(nodes) == 1 or role.startswith(listing(nodes))):
            texts.append(role)
        else:
            texts.append(listing(nodes) + (f" (with {role})" if role is not None else ""))
    if clients:
        texts.append(f"client{'s' if len(clients) > 1 else ''} {listing(clients)}")
    return " and ".join(texts)


def listing(names: Sequence[str]) -> str:
    """Return names as a list in a sentence, shortened in the middle if there are many."""
    if len(names) <= NAMES_SHOWN_MAX:
        return ", ".join(names)
    return f"{', '.join(names[:3])} ... {names[-1]} ({len(names)} in total)"


class Role(StrEnum):
    """The kind of a target expression: names of nodes or regions, or one of these keywords."""

    NAMED = ""
    LEADER = "leader"
    FOLLOWER = "follower"
    RANDOM = "random"
    ALL = "all"
    MINORITY = "minority-with-leader"
    FIRST_REPLICA = "first-replica-of"  # takes a key, as COORDINATOR does
    COORDINATOR = "coordinator-of"


ALL = Role.ALL.value
_OF_KEY = (Role.FIRST_REPLICA, Role.COORDINATOR)
_ALONE = tuple(role.value for role in Role if role and role not in _OF_KEY)
EXPRESSIONS = (*_ALONE, *(f"{word}:KEY" for word in _OF_KEY))  # besides names of nodes


@dataclass(frozen=True, slots=True)
class Target:
    """A parsed target expression. ``arguments`` are names, or the key whose replica is meant."""

    role: Role
    arguments: tuple[str, ...] = ()

    @property
    def key(self) -> str | None:
        """The key whose replica is targeted; None for other roles."""
        return self.arguments[0] if self.role in _OF_KEY else None


def parse_target(text: str) -> Target:
    """Parse a target expression. Text that is not a role is a list of names, "n1,n2"."""
    if text in _ALONE:
        return Target(Role(text))
    word, colon, key = text.partition(":")
    if colon and word in _OF_KEY:
        return Target(Role(word), (key,))
    return Target(Role.NAMED, tuple(name.strip() for name in text.split(",")))


class Unresolvable(Exception):
    """No node currently has the role. The message says why; a later attempt may succeed."""


def resolve(
    fault: PlannedFault, view: ClusterView, rng: Random, earlier: ResolvedFault | None = None
) -> ResolvedFault:
    """Resolve ``fault`` to the nodes and links that it affects in the cluster state ``view``.

    ``earlier`` is the result for the same fault on the side that ran first. Its nodes and sides are
    used again if the scenario has one target for both. ``rng`` is used only if there is a choice,
    so a call that raised Unresolvable can be repeated with it.
    """
    same = earlier if fault.shared_target else None
    if fault.kind is FaultKind.PARTITION:
        return _partition(fault, view, rng, same)
    role = parse_target(fault.targets[view.family]).role
    if fault.kind is FaultKind.TRANSFER and role is Role.ALL:  # to the most suitable node
        return ResolvedFault(fault, (), (), (), deed_words(fault, ""))
    nodes, description = _targets(fault, view, rng, same)
    if fault.kind.is_of_links:
        return _on_links(fault, view, nodes, description)
    return ResolvedFault(fault, nodes, (), (), deed_words(fault, description))


def deed_words(fault: PlannedFault, whom: str) -> str:
    """Describe the fault's action on the target ``whom``: "kill the leader (n3)"."""
    if fault.clock is not None:
        return clock_words(fault.clock, whom)
    if fault.disk is not None:
        return disk_words(fault.disk, whom)
    if not whom:
        return "transfer the leadership"
    delay = duration_text(fault.delay_ns)
    return fault.kind.form.deed.format(kind=fault.kind, whom=whom, delay=delay, spare=fault.spare)


def clock_words(clock: ClockFault, whom: str) -> str:
    texts = []
    if clock.offset_ns:
        where = "ahead" if clock.offset_ns > 0 else "behind"
        again = f", on and off every {duration_text(clock.strobe_ns)}" if clock.strobe_ns else ""
        amount = duration_text(abs(clock.offset_ns))
        texts.append(f"set the wall clock of {whom} {amount} {where}{again}")
    if clock.drift_ppm:
        pace = "fast" if clock.drift_ppm > 0 else "slow"
        texts.append(f"make the clocks of {whom} run {abs(clock.drift_ppm)} ppm {pace}")
    return " and ".join(texts)


def wall_error_words(error_ns: int) -> str:
    """Return how far a wall clock is ahead or behind."""
    if not error_ns:
        return "correct"
    return f"{abs(error_ns) / 1e6:.3f} ms {'ahead' if error_ns > 0 else 'behind'}"


def disk_words(disk: DiskFault, whom: str) -> str:
    match disk.effect:
        case DiskEffect.SLOW:
            return f"slow every sync of {whom} by {duration_text(disk.slow_ns)}"
        case DiskEffect.STALL:
            return f"stall the disk of {whom}"
        case DiskEffect.FULL:
            return f"fill the disk of {whom}"
        case DiskEffect.LOSE_UNSYNCED:
            left = ", leaving a torn write" if disk.torn else ""
            return f"cut the power of {whom} and discard unsynced writes{left}"


def _targets(
    fault: PlannedFault, view: ClusterView, rng: Random, same: ResolvedFault | None
) -> tuple[tuple[NodeId, ...], str]:
    """Return the target nodes (for link faults also clients), and their description."""
    target = parse_target(fault.targets[view.family])
    match target.role:
        case Role.NAMED if _regions_in(target, view):
            return _region_targets(fault, target, view)
        case Role.NAMED:
            return target.arguments, listing(target.arguments)
        case Role.ALL:
            return view.nodes, f"all nodes ({listing(view.nodes)})"
        case _ if same is not None:
            return same.nodes, listing(same.nodes) + _carried_words(target.role, view.has_leader)
        case Role.MINORITY:
            leader, _ = _leader(view, rng)
            nodes = minority_with(leader, view.nodes)
            description = f"a minority with {'the leader ' if view.leader else ''}{leader}"
            return nodes, f"{listing(nodes)} ({description})"
        case Role.RANDOM:
            node = _draw(view.nodes, view, rng, "no node is alive")
            description = f"{node} (chosen at random)"
        case Role.FOLLOWER:
            node, description = _follower(view, rng)
        case Role.FIRST_REPLICA | Role.COORDINATOR:
            node, description = _of_key(target, view, rng)
        case Role.LEADER:
            node, description = _leader(view, rng)
    return (node,), description


def _regions_in(target: Target, view: ClusterView) -> list[str]:
    names = target.arguments if target.role is Role.NAMED else ()
    return [name for name in names if is_region(name, view.regions)]


def _region_targets(
    fault: PlannedFault, target: Target, view: ClusterView
) -> tuple[tuple[NodeId, ...], str]:
    """Return the targets with each region replaced by its current members, and a description."""
    regions = _regions_in(target, view)
    names = expand_regions(target.arguments, view.regions, view.nodes)
    if not names:
        raise Unresolvable(f"no member of the cluster is in {listing(regions)}")
    if fault.kind is FaultKind.TRANSFER:
        followers = [node for node in names if node in view.alive and node != view.leader]
        names = ((followers or names)[0],)
    names = tuple(name for name in (*view.nodes, *view.clients) if name in names)
    relation = "in" if len(regions) == len(target.arguments) else "including"
    return names, f"{listing(names)} ({relation} {listing(regions)})"


def minority_with(node: NodeId, nodes: Sequence[NodeId]) -> tuple[NodeId, ...]:
    """Return the largest minority that begins with ``node``; the next nodes in order follow."""
    if node not in nodes:
        raise Unresolvable(f"{node} has left the cluster")
    start = nodes.index(node)
    return (*nodes[start:], *nodes[:start])[: max(1, (len(nodes) - 1) // 2)]


def _carried_words(role: Role, has_leader: bool) -> str:
    """Return the note that says how the side that ran first chose the shared nodes."""
    match role:
        case Role.NAMED | Role.ALL:
            return ""
        case Role.RANDOM:
            return " (chosen at random in the other cluster)"
    # On a leaderless cluster the chosen node was neither leader nor follower.
    if has_leader:
        return " (the same as in the other cluster)"
    labels = {Role.LEADER: "the leader", Role.MINORITY: "a minority with the leader"}
    return f" ({labels.get(role, 'a follower')} in the other cluster)"


def _draw(candidates: Iterable[NodeId], view: ClusterView, rng: Random, otherwise: str) -> NodeId:
    alive = [node for node in candidates if node in view.alive]
    if not alive:
        raise Unresolvable(otherwise)
    return alive[int(rng.random() * len(alive))]


def _without_leader(view: ClusterView) -> str:
    if view.family is Family.LEADER:
        return "every node accepts writes, so the cluster has"
    return "a leaderless cluster has"


def _leader(view: ClusterView, rng: Random) -> tuple[NodeId, str]:
    some_lead = 0 < len(view.leaders) < len(view.nodes)
    if not view.has_leader and some_lead:
        node = _draw(sorted(view.leaders), view, rng, "no leader is alive")
        return node, f"{node} (it leads some of the keys)"
    if not view.has_leader:
        node = _draw(view.nodes, view, rng, "no node is alive")
        return node, f"{node} (chosen at random: {_without_leader(view)} no leader)"
    if view.leader is None:
        raise Unresolvable("no leader is known")
    if view.leader not in view.alive:
        raise Unresolvable(f"the last known leader, {view.leader}, is down")
    return view.leader, f"the leader ({view.leader})"


def _follower(view: ClusterView, rng: Random) -> tuple[NodeId, str]:
    idle = [node for node in view.nodes if node not in view.leaders]
    if not view.has_leader and view.leaders and idle:
        node = _draw(idle, view, rng, "no follower is alive")
        return node, f"{node} (it leads no keys)"
    if not view.has_leader:
        node = _draw(view.nodes, view, rng, "no node is alive")
        return node, f"{node} (chosen at random: {_without_leader(view)} no followers)"
    if view.leader is None:
        raise Unresolvable("no leader is known, so no follower can be chosen")
    others = [node for node in view.nodes if node != view.leader]
    node = _draw(others, view, rng, "no follower is alive")
    return node, f"a follower ({node})"


def _of_key(target: Target, view: ClusterView, rng: Random) -> tuple[NodeId, str]:
    """Return the node that serves a key; with one leader for all keys, that leader."""
    if view.has_leader:
        return _leader(view, rng)
    (key,) = target.arguments
    owners = view.owners.get(key, ())
    if not owners:
        raise Unresolvable(f"the replicas of {key} are not known")
    if target.role is Role.FIRST_REPLICA:
        return owners[0], f"the first replica of {key} ({owners[0]})"
    # The first replica coordinates, or the next one if it is down (Dynamo §4.3, §5).
    node = next((owner for owner in owners if owner in view.alive), None)
    if node is None:
        raise Unresolvable(f"no replica of {key} is alive")
    return node, f"the coordinator of {key} ({node})"


def _partition(
    fault: PlannedFault, view: ClusterView, rng: Random, same: ResolvedFault | None
) -> ResolvedFault:
    nodes, sides, links, description = _shaped(fault, view, rng, same)
    role = parse_target(fault.targets[view.family]).role
    if same is not None and same.nodes and (note := _carried_words(role, view.has_leader)):
        description += f"; {same.nodes[0]}{note}"
    return ResolvedFault(fault, nodes, sides, links, description)


def _shaped(
    fault: PlannedFault, view: ClusterView, rng: Random, same: ResolvedFault | None
) -> Partition:
    target = parse_target(fault.targets[view.family])
    match fault.shape:
        case PartitionShape.MAJORITIES_RING:
            return ring(view)
        case PartitionShape.HALVES:
            return listed_sides((view.nodes[: len(view.nodes) // 2],), view)
        case PartitionShape.NODES:
            return listed_sides(fault.sides, view)
        case PartitionShape.BRIDGE if target.role is Role.ALL:
            middle = view.nodes[len(view.nodes) // 2]
            return bridge(middle, middle, view)
    regions = _regions_in(target, view)
    if regions:
        same = None  # each side has its own members in a region
    # ``label`` describes the target; it is empty if the nodes come from the other side.
    nodes, label = (same.nodes, "") if same is not None else _targets(fault, view, rng, None)
    match fault.shape:
        case PartitionShape.BRIDGE:
            return bridge(nodes[0], label or nodes[0], view)
        case PartitionShape.MINORITY_WITH_LEADER if same is None:
            nodes = minority_with(nodes[0], view.nodes)
    roles = {nodes[0]: label} if label else {}
    direction = fault.direction if fault.shape is PartitionShape.ONE_WAY else None
    clients = expand_regions(regions, view.regions, tuple(view.clients))
    return isolated(nodes, roles, view, direction, clients)


def _on_links(
    fault: PlannedFault, view: ClusterView, names: tuple[str, ...], words: str
) -> ResolvedFault:
    """Apply the rule to every link of the targets: a node's to other nodes, a client's to all.

    The links of a region are those between it and other regions.
    """
    target = parse_target(fault.targets[view.family])
    regions = _regions_in(target, view)
    endpoints = [name for name in target.arguments if name not in regions] if regions else names
    pairs = dict.fromkeys(_links_between_regions(regions, fault.kind, view))
    for name in endpoints:
        for other in view.nodes:
            if other != name:
                pairs[name, other] = pairs[other, name] = None
    if target.role is Role.ALL:
        place = "every link between nodes"
    elif regions:
        place = region_links_text(regions, endpoints)
    else:
        place = f"every link of {words} to {link_ends(names)}"
    effects = {name: getattr(fault, name) for name in FIELDS}
    links = tuple(LinkRule(source, destination, **effects) for source, destination in pairs)
    nodes = tuple(name for name in names if name in view.nodes)
    return ResolvedFault(fault, nodes, (), links, f"{effect_words(fault)} on {place}")


def _links_between_regions(
    regions: Sequence[str], kind: FaultKind, view: ClusterView
) -> Iterator[tuple[str, str]]:
    """Yield the links into and out of each of ``regions``, as source and destination."""
    clients = view.clients if kind in CLIENT_LINK_FAULTS else ()
    for one, other in product((*view.nodes, *clients), view.nodes) if regions else ():
        ends = view.regions[one], view.regions[other]
        if ends[0] != ends[1] and any(end in regions for end in ends):
            yield from ((one, other), (other, one))


def region_links_text(regions: Sequence[str], endpoints: Sequence[str]) -> str:
    """Describe the links of a target that consists of ``regions`` and further ``endpoints``."""
    text = f"every link from or to {listing(regions)}"
    if endpoints:
        text += f" and every link of {listing(endpoints)} to {link_ends(endpoints)}"
    return text


def link_ends(names: Sequence[str]) -> str:
    """Describe the far ends of the links of ``names``, which are nodes or clients (c1, c2 ...)."""
    clients = [name for name in names if name.startswith("c")]
    return "the nodes" if clients and len(clients) == len(names) else "other nodes"


def effect_words(fault: PlannedFault) -> str:
    """Return the effect of a link fault: "delay messages by 100ms plus 0s to 20ms"."""
    hold = duration_text(fault.hold_ns)
    match fault.kind:
        case FaultKind.LOSS:
            return f"drop {fault.loss * 100:g}% of the messages"
        case FaultKind.DUPLICATE:
            return (
                f"duplicate {fault.duplicate * 100:g}% of the messages (copies up to {hold} late)"
            )
        case FaultKind.REORDER:
            return f"reorder {fault.reorder * 100:g}% of the messages (up to {hold} late)"
        case FaultKind.BANDWIDTH:
            return f"limit the bandwidth to {bandwidth_text(fault.bytes_per_s)}"
    most = f" to {duration_text(fault.delay_ns + fault.jitter_ns)}" if fault.jitter_ns else ""
    return f"delay messages by {duration_text(fault.delay_ns)}{most}"


class Action(StrEnum):
    """An action of the nemesis. If both are due at the same time, HEAL comes first."""

    HEAL = "heal"
    INJECT = "inject"


@dataclass(frozen=True, slots=True)
class Step:
    """One action of the nemesis, ``at_ns`` after the start of the load."""

    at_ns: int
    action: Action
    fault: PlannedFault


def schedule(plan: Plan, family: Family) -> tuple[Step, ...]:
    """Return every step for the side of ``family``, in the order in which they are due.

    Every fault is injected once and healed once, at the latest when the load ends. Momentary faults
    (a restart, a command) need no healing.
    """
    faults = [fault for fault in plan.faults if family in fault.targets]
    steps = [Step(fault.at_ns, Action.INJECT, fault) for fault in faults]
    for fault in faults:
        if not fault.kind.is_momentary:
            until_ns = plan.timing.duration_ns if fault.until_ns is None else fault.until_ns
            steps.append(Step(until_ns, Action.HEAL, fault))
    steps.sort(key=lambda step: (step.at_ns, step.action is Action.INJECT, step.fault.number))
    return tuple(steps)
