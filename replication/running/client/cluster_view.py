"""What the public client knows about one cluster. It is discarded when that is replaced. No I/O."""

import secrets
from collections.abc import Mapping, Sequence

from replication.plan.model import PlannedClient, Route
from replication.protocol import SECOND_NS, Family, NodeId, level_name
from replication.running.client.routing import Router, Topology
from replication.running.host.config import join_address, split_address
from replication.v1 import storage_pb2

FORWARDING_NS = 30 * SECOND_NS  # then a leader without a route is tried again

Contacts = Sequence[str] | Mapping[NodeId, str]  # some nodes' addresses, or all nodes' by name


class ClusterView:
    """A cluster's description, the addresses of its nodes, and which of them answer."""

    def __init__(
        self,
        contacts: Contacts,
        contact: str,
        description: storage_pb2.DescribeResponse,
        route: Route,
    ) -> None:
        """``contact`` is the address from which ``description`` came."""
        self.description = description
        self._listed = contact_addresses(contacts)
        if isinstance(contacts, Mapping):
            self.addresses = dict(contacts)
        else:
            self.addresses = member_addresses(contact, description)
        # A client without the members' addresses cannot follow a redirect.
        self._knows_members = bool(self.addresses)
        if not self._knows_members:
            self.addresses = {address: address for address in contacts}
        topology = Topology(
            Family.LEADERLESS if description.leaderless else Family.LEADER,
            [*self.addresses],
            is_multi_leader=description.multi_leader,
            deduplicates=description.deduplicates,
            follower_read_levels=[*map(level_name, description.follower_read_levels)],
        )
        self.home = next(node for node, address in self.addresses.items() if address == contact)
        client = PlannedClient(secrets.token_hex(), self.home, route)
        spreads = description.leaderless and route is Route.TOKEN_AWARE
        self.router = Router(client, topology, prefers_home=not spreads)
        self.connected = {self.home}  # nodes that answered their last call
        self.ever_connected = {self.home}
        self._without_route: set[NodeId] = set()
        self._forwarding_until_ns = 0

    def is_described_by(self, other: storage_pb2.DescribeResponse) -> bool:
        """Return whether ``other`` comes from a node of this cluster."""
        return other.cluster_id == self.description.cluster_id

    def wants_redirects(self, now_ns: int) -> bool:
        """Return whether a follower should name the leader, instead of forwarding to it."""
        return self._knows_members and now_ns >= self._forwarding_until_ns

    def record_answer(self, node: NodeId) -> None:
        self.connected.add(node)
        self.ever_connected.add(node)
        self._without_route.discard(node)

    def record_failure(self, node: NodeId) -> None:
        """Record that ``node`` was unreachable or silent."""
        self.connected.discard(node)
        if node not in self.ever_connected and self.addresses[node] not in self._listed:
            self._without_route.add(node)

    def begin_forwarding(self, now_ns: int, leader: NodeId) -> bool:
        """Let followers forward if ``leader`` has never answered at its advertised address.

        That happens if a tunnel or a firewall lets the client reach only some of the nodes. Returns
        whether it is the case.
        """
        if leader not in self._without_route:
            return False
        self._without_route.discard(leader)
        self._forwarding_until_ns = now_ns + FORWARDING_NS
        return True


def contact_addresses(contacts: Contacts) -> list[str]:
    return [*contacts.values()] if isinstance(contacts, Mapping) else [*contacts]


def member_addresses(contact: str, cluster: storage_pb2.DescribeResponse) -> dict[NodeId, str]:
    """Return the members' addresses for a client that has reached one of them at ``contact``.

    Members on that node's machine get the host name that the client used, since the machine's own
    name may not resolve, or not match the certificate. If the port differs, there is a proxy or a
    port mapping in between, and the result is empty.
    """
    advertised = {member.node: split_address(member.address) for member in cluster.members}
    own_host, own_port = advertised.get(cluster.node, ("", 0))
    used_host, used_port = split_address(contact)
    if own_port != used_port:
        return {}
    return {
        node: join_address(used_host if host == own_host else host, port)
        for node, (host, port) in advertised.items()
    } | {cluster.node: contact}
