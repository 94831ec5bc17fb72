"""Adds the few facts about messages to a history that a trace needs and that no node reports.

A log is a ``TrafficObserver``. It only reads the messages, so it does not change the run. A node's
own events cost simulated CPU time, and would change it.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import reduce
from operator import xor
from typing import Any, NamedTuple

from google.protobuf.message import Message

from replication.history import History, NodeEvent
from replication.history.steps import Mechanism
from replication.node.invariants import Result
from replication.protocol import Family, NodeId, RequestBody
from replication.v1.storage_pb2 import PutRequest


class MessageLog:
    """An observer of the messages between nodes, which derives node events from them."""

    def __init__(self) -> None:
        self.now_ns: Callable[[], int] = lambda: 0  # virtual time
        self.events: list[NodeEvent] = []

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        raise NotImplementedError

    def on_client_request(
        self, client: str, node: NodeId, body: RequestBody, at_ns: int | None
    ) -> None:
        pass

    def on_client_response(
        self, node: NodeId, client: str, result: Result, leave_ns: int, at_ns: int | None
    ) -> None:
        pass

    def add_to(self, history: History) -> None:
        """Merge the derived events into those of the finished run."""
        history.events = sorted([*history.events, *self.events], key=lambda event: event.time_ns)


class _FailoverLog(MessageLog):
    """Derives ``last_heartbeat`` and ``write_resent``.

    The first is a leader's last message to a node before that node began an election. The second is
    the last request of a redirected write. The history has only the node that served the write,
    which differs if the request was forwarded.
    """

    def __init__(self) -> None:
        super().__init__()
        self._arrivals_ns: defaultdict[tuple[NodeId, NodeId], list[int]] = defaultdict(list)
        self._last_puts: dict[str, tuple[int, NodeId]] = {}  # by write id

    def on_client_request(
        self, client: str, node: NodeId, body: RequestBody, at_ns: int | None
    ) -> None:
        # A node that forwards a request also sends it like a client.
        if isinstance(body, PutRequest) and client == body.write_id.client_id:
            write_id = f"{body.write_id.client_id}:{body.write_id.sequence}"
            self._last_puts[write_id] = self.now_ns(), node

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        if at_ns is not None:
            self._arrivals_ns[sender, receiver].append(at_ns)

    def add_to(self, history: History) -> None:
        for arrivals_ns in self._arrivals_ns.values():
            arrivals_ns.sort()
        leaders: dict[NodeId, NodeId] = {}  # the leader that each node has followed last
        for event in history.events:
            if event.name == "role_changed" and event.fields.get("leader"):
                leaders[event.node] = event.fields["leader"]
            elif event.name == "election_started" and (leader := leaders.pop(event.node, None)):
                arrivals_ns = self._arrivals_ns[leader, event.node]
                if count := bisect_right(arrivals_ns, event.time_ns):
                    at_ns, fields = arrivals_ns[count - 1], {"leader": leader}
                    self.events.append(NodeEvent(at_ns, event.node, "last_heartbeat", fields))
        for write in history.operations:
            if write.redirects and write.write_id in self._last_puts:
                at_ns, node = self._last_puts[write.write_id]
                self.events.append(NodeEvent(at_ns, node, "write_resent", {"id": write.write_id}))
        super().add_to(history)


class _SentHash(NamedTuple):
    """The hash of a node of a Merkle tree, as one replica has sent it to another."""

    digest: int
    level: int = 0
    parent: int | None = None


class _MerkleLog(MessageLog):
    """Derives ``hashes_differed``: a replica has found a tree node that differs from its peer's.

    The replica then sends the hashes of that node's children, or those of a leaf's keys. Their XOR
    is its own hash of the node (``leaderless.dynamo.merkle``). The peer has sent its own before.
    """

    def __init__(self, partitions: int) -> None:
        super().__init__()
        self._partitions = partitions
        # By sender, receiver, partition and tree node.
        self._sent: dict[tuple[NodeId, NodeId, int, int], _SentHash] = {}

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        for message in messages:
            if "anti_entropy" in message.DESCRIPTOR.fields_by_name:
                self._record(sender, receiver, message.anti_entropy, at_ns)  # type: ignore[attr-defined]

    def _record(self, sender: NodeId, receiver: NodeId, body: Any, at_ns: int | None) -> None:
        if at_ns is None:
            return
        for partition, digest in zip(body.roots.partitions, body.roots.digests, strict=True):
            self._sent[sender, receiver, partition, 0] = _SentHash(digest)
        for branch in body.ranges:
            level = self._compare(sender, receiver, branch, branch.node, [])
            if level is None:
                continue
            for child, digest in enumerate(branch.digests, branch.node * len(branch.digests) + 1):
                sent = _SentHash(digest, level + 1, branch.node)
                self._sent[sender, receiver, branch.partition, child] = sent
        for leaf in body.keys:
            self._compare(sender, receiver, leaf, leaf.leaf, [*leaf.keys])

    def _compare(
        self, node: NodeId, peer: NodeId, part: Any, tree_node: int, keys: list[str]
    ) -> int | None:
        """Record the difference that ``part`` answers, and return its level in the tree."""
        theirs = self._sent.pop((peer, node, part.partition, tree_node), None)
        own = reduce(xor, part.digests, 0)
        if theirs is None or theirs.digest == own:
            return None
        fields = {
            "peer": peer,
            "partition": part.partition,
            "partitions": self._partitions,
            "tree_node": tree_node,
            "parent": theirs.parent,
            "level": theirs.level,
            "hash": f"{own:016x}",
            "peer_hash": f"{theirs.digest:016x}",
            "hashes_sent": len(part.digests),
            "keys": keys,
            "nonempty": [place for place, digest in enumerate(part.digests) if digest],
        }
        self.events.append(NodeEvent(self.now_ns(), node, "hashes_differed", fields))
        return theirs.level


def message_log(mechanism: Mechanism, family: Family, settings: object) -> MessageLog | None:
    """Return the log that a trace of ``mechanism`` needs on one side, if it needs any."""
    if mechanism is Mechanism.FAILOVER and mechanism.family == family:
        return _FailoverLog()
    if mechanism is Mechanism.MERKLE_TREES and mechanism.family == family:
        return _MerkleLog(getattr(settings, "partitions", 0))
    return None
