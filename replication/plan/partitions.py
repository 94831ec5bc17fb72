"""The shapes of network partitions: their sides, the links that they block, and descriptions."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from itertools import combinations, permutations, product
from typing import TypeAlias

from replication.plan.model import ClusterView, Direction, LinkRule
from replication.protocol import NodeId

NAMES_SHOWN_MAX = 8

PartitionSide: TypeAlias = tuple[str, ...]  # nodes and clients that can still reach each other
# A resolved partition, as in ``ResolvedFault``: isolated nodes, sides, link rules, description.
Partition: TypeAlias = tuple[
    tuple[NodeId, ...], tuple[PartitionSide, ...], tuple[LinkRule, ...], str
]


def isolation_partition(
    nodes: Sequence[NodeId],
    roles: Mapping[NodeId, str],
    view: ClusterView,
    direction: Direction | None = None,
    clients: Sequence[str] = (),
) -> Partition:
    """Return a network partition that isolates ``nodes`` from all other nodes.

    With a ``direction``, only the messages to ``nodes`` (inbound) or from them (outbound) are
    dropped. ``roles`` maps some nodes to a label for the partition's description, such as "the
    leader".

    The clients named in ``clients`` are isolated together with ``nodes``. Every other client stays
    with its home node.
    """
    sides = _complete_partition_sides(((*nodes, *clients),), view)
    links = _drop_rules_between(sides, view)
    if direction is None or len(sides) < 2:
        return tuple(nodes), sides, links, _describe_partition(sides, view, roles)
    target, _ = sides
    inbound = direction is Direction.INBOUND
    effect = "can send to but not receive from" if inbound else "can receive from but not send to"
    links = tuple(link for link in links if (link.destination in target) is inbound)
    one, other = (_describe_partition_side(side, view, roles) for side in sides)
    return tuple(nodes), sides, links, f"one-way partition: {one} {effect} {other}"


def explicit_partition(listed: Sequence[PartitionSide], view: ClusterView) -> Partition:
    """Return a partition that separates the ``listed`` groups of nodes from each other.

    All nodes that are not listed form one more group. If groups overlap, the partition is partial.
    """
    named = {name for side in listed for name in side}
    # A client that is listed by name stays on that side, whatever its region.
    members = (*view.nodes, *(client for client in view.clients if client not in named))
    groups = _complete_partition_sides(
        [view.placement.expand(side, members) for side in listed], view
    )
    memberships = Counter(name for group in groups for name in group)
    if memberships.total() == len(memberships):
        return _symmetric_partition(groups, view)
    # As with a bridge, a member of several groups is on no side.
    own = (tuple(name for name in group if memberships[name] == 1) for group in groups)
    sides = tuple(side for side in own if side)
    sides = sides if len(sides) > 1 else ()
    connected = "; ".join(_describe_partition_side(group, view, {}) for group in groups)
    description = f"partial partition, with links only within each of: {connected}"
    return (
        _nodes_without_majority(sides, view),
        sides,
        _drop_rules_between(groups, view),
        description,
    )


def bridge_partition(node: NodeId, label: str, view: ClusterView) -> Partition:
    """Split the other nodes into two halves that can both reach ``node`` (Jepsen's bridge)."""
    others = [other for other in view.nodes if other != node]
    half = len(others) // 2
    all_sides = _complete_partition_sides((tuple(others[:half]), tuple(others[half:])), view)
    sides = tuple(side for side in all_sides if node not in side)
    return _symmetric_partition(sides, view, f"; {label} reaches both")


def majorities_ring_partition(view: ClusterView) -> Partition:
    """Return a partition in which every node reaches a different majority of the nodes.

    This is Jepsen's majorities-ring. Each node counts towards its own majority.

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
    return nodes, (), links, f"{description} (a ring of {format_name_list(nodes)})"


def _complete_partition_sides(
    listed: Sequence[PartitionSide], view: ClusterView
) -> tuple[PartitionSide, ...]:
    """Complete the ``listed`` sides of a partition so that they cover every node and client.

    Nodes that are not listed form one more side. A client that is not listed joins the side of its
    home node. Within each side, nodes come before clients.
    """
    named = {name for side in listed for name in side}
    unlisted = [node for node in (*view.nodes, *view.clients.values()) if node not in named]
    homes = {client: home for client, home in view.clients.items() if client not in named}
    endpoints = (*view.nodes, *view.clients)
    sides = (
        tuple(name for name in endpoints if homes.get(name, name) in side)
        for side in map(set, (*listed, unlisted))
    )
    return tuple(side for side in sides if side)


def _symmetric_partition(
    sides: tuple[PartitionSide, ...], view: ClusterView, remark: str = ""
) -> Partition:
    """Return the partition into ``sides``, which isolates the nodes without a majority."""
    description = _describe_partition(sides, view, {}) + remark
    return (
        _nodes_without_majority(sides, view),
        sides,
        _drop_rules_between(sides, view),
        description,
    )


def _nodes_without_majority(
    sides: Sequence[PartitionSide], view: ClusterView
) -> tuple[NodeId, ...]:
    size = len(view.nodes)
    small = [side for side in sides if 2 * sum(name in view.nodes for name in side) <= size]
    return tuple(node for node in view.nodes if any(node in side for side in small))


def separated_pairs(groups: Sequence[Sequence[str]]) -> list[tuple[str, str]]:
    """Return each pair of names from ``groups`` that share no group, once."""
    groups_of: defaultdict[str, set[int]] = defaultdict(set)
    for number, group in enumerate(groups):
        for name in group:
            groups_of[name].add(number)
    return [
        (here, there)
        for (first, one), (second, other) in combinations(enumerate(groups), 2)
        for here, there in product(one, other)
        if groups_of[here].isdisjoint(groups_of[there])
        if (first, second) == (min(groups_of[here]), min(groups_of[there]))
    ]


def _drop_rules_between(sides: Sequence[PartitionSide], view: ClusterView) -> tuple[LinkRule, ...]:
    """Return rules that drop all messages between endpoints that share no side."""
    return tuple(
        LinkRule(source, destination, loss=1.0)
        for here, there in separated_pairs(sides)
        if not (here in view.clients and there in view.clients)  # clients have no mutual links
        for source, destination in ((here, there), (there, here))
    )


def _describe_partition(
    sides: Sequence[PartitionSide], view: ClusterView, roles: Mapping[NodeId, str]
) -> str:
    if not sides:
        return "partition nothing"
    texts = [_describe_partition_side(side, view, roles) for side in sides]
    if len(texts) == 2:
        return f"isolate {texts[0]} from {texts[1]}"
    return f"isolate {'; '.join(texts)} from each other"


def _describe_partition_side(
    side: PartitionSide, view: ClusterView, roles: Mapping[NodeId, str]
) -> str:
    nodes = [name for name in side if name in view.nodes]
    clients = [name for name in side if name in view.clients]
    texts = []
    if nodes:
        role = next((roles[node] for node in nodes if roles.get(node, node) != node), None)
        if role is not None and (len(nodes) == 1 or role.startswith(format_name_list(nodes))):
            texts.append(role)
        else:
            texts.append(format_name_list(nodes) + (f" (with {role})" if role is not None else ""))
    if clients:
        texts.append(f"client{'s' if len(clients) > 1 else ''} {format_name_list(clients)}")
    return " and ".join(texts)


def format_name_list(names: Sequence[str]) -> str:
    """Return names as a list in a sentence, shortened in the middle if there are many."""
    if len(names) <= NAMES_SHOWN_MAX:
        return ", ".join(names)
    return f"{', '.join(names[:3])} ... {names[-1]} ({len(names)} in total)"
