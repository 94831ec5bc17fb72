"""Forwards a client's operation from a follower to the leader, as etcd does.

The operation travels on the link between the two nodes, so a network partition affects it. A write
is sent again only after a definite refusal, and so is executed at most once.

While a link's backlog is full, operations are refused with Overloaded, which also replaces the
results of reads. The result of a write is always sent.
"""

import asyncio
import secrets
from functools import partial
from itertools import count
from typing import TypeAlias

from replication.errors import Indefinite, LeadershipLost, NotLeader, OperationError, Overloaded
from replication.node.messages import pack_result, unpack_result, wrap_request
from replication.protocol import MILLISECOND_NS, Response, StorageRequest
from replication.running.host.links import Link
from replication.running.host.message_limits import limit_reply_size
from replication.running.host.node import REQUESTS_MAX, HostNode
from replication.v1 import peer_pb2, storage_pb2

LEADER_WAIT_NS_MAX = 2_000_000_000  # for an election; then the client gets NotLeader
FORMER_LEADER_WAIT_NS = 100 * MILLISECOND_NS
POLL_INTERVAL_S = 0.02  # while there is no leader, or it has not answered
TIMEOUT_MS_MAX = 2**32 - 1  # of a PipelineOperation

Result: TypeAlias = Response | OperationError


class FutureSink:
    """Delivers the result of one operation through an asyncio future."""

    __slots__ = ("future",)

    def __init__(self) -> None:
        self.future: asyncio.Future[Result] = asyncio.get_running_loop().create_future()

    def complete(self, token: int, result: Result) -> None:
        # If the caller has left, its operation still ran, as it must.
        if not self.future.done():
            self.future.set_result(result)


class _PeerSink:
    """Returns the results of forwarded operations to the follower that sent them."""

    def __init__(self, link: Link, *, is_read: bool) -> None:
        self._link = link
        self._is_read = is_read

    def complete(self, token: int, result: Result) -> None:
        if self._is_read and self._link.forwarding.is_full:
            result = _backlog_full(self._link)
        answer = peer_pb2.Forwarded(result=storage_pb2.PipelineResult(number=token))
        pack_result(answer.result, limit_reply_size(result)[0])
        self._link.send_forwarded(answer)


class Forwarder:
    """Forwards the operations that this node's core refused, and executes those of its peers."""

    def __init__(self, node: HostNode, *, has_single_leader: bool) -> None:
        self._node = node
        self._has_single_leader = has_single_leader
        # A late result for an earlier process of this node must match no operation of this one.
        self._numbers = count(secrets.randbits(63))
        self._unanswered: dict[int, FutureSink] = {}
        self._in_flight = 0
        for link in node.links.values():
            link.on_forwarded = partial(self._on_forwarded, link)

    @property
    def is_idle(self) -> bool:
        """Whether no operation waits for a leader, and no result for a connected follower."""
        links = self._node.links.values()
        return not self._in_flight and not any(link.connected and link.forwarding for link in links)

    async def forward(self, body: StorageRequest, refusal: NotLeader, deadline_ns: int) -> Result:
        """Return the leader's result for an operation that this node has refused.

        The wait for a leader takes at most half of the time left, so that the client can still try
        another node.
        """
        if self._in_flight >= REQUESTS_MAX:
            return Overloaded()
        self._in_flight += 1
        try:
            return await self._follow_hints(body, refusal, deadline_ns)
        except Overloaded as error:
            return error
        finally:
            self._in_flight -= 1

    async def _follow_hints(self, body: StorageRequest, result: Result, deadline_ns: int) -> Result:
        node = self._node
        give_up_ns = node.now_ns() + min((deadline_ns - node.now_ns()) // 2, LEADER_WAIT_NS_MAX)
        asked: set[str] = set()
        while isinstance(result, NotLeader):
            if result.leader in node.links and result.leader not in asked:
                asked.add(result.leader)
                result = await self._ask_peer(body, result, deadline_ns)
            elif node.now_ns() < give_up_ns:
                await asyncio.sleep(POLL_INTERVAL_S)
                asked.clear()
                answer = FutureSink()
                node.submit(answer, 0, body, deadline_ns)
                result = await answer.future
            else:
                break
        return result

    async def _ask_peer(self, body: StorageRequest, hint: NotLeader, deadline_ns: int) -> Result:
        """Return the result from the node that ``hint`` names, or ``hint`` if nothing happened."""
        node, link = self._node, self._node.links[hint.leader]
        if not link.connected:
            return hint
        if link.forwarding.is_full:
            return _backlog_full(link)
        operation = wrap_request(next(self._numbers), body)
        # The leader's deadline is earlier, so that its error arrives in time.
        timeout_ms = (deadline_ns - node.now_ns()) * 9 // 10 // MILLISECOND_NS
        operation.timeout_ms = min(max(timeout_ms, 1), TIMEOUT_MS_MAX)
        ticket = link.send_forwarded(peer_pb2.Forwarded(operation=operation))
        answer = self._unanswered[operation.number] = FutureSink()
        is_followed = self._has_single_leader and node.leader == hint.leader
        leave_ns: int | None = None
        try:
            while not (await asyncio.wait([answer.future], timeout=POLL_INTERVAL_S))[0]:
                if is_followed and node.leader != hint.leader:
                    # After a leadership transfer, the former leader's answer is on its way.
                    leave_ns = leave_ns or node.now_ns() + FORMER_LEADER_WAIT_NS
                if not link.connected or (leave_ns is not None and node.now_ns() >= leave_ns):
                    is_unsent = link.forwarding.withdraw(ticket)
                    return hint if is_unsent or _is_read(body) else LeadershipLost(hint.term)
                if node.now_ns() >= deadline_ns:
                    if link.forwarding.withdraw(ticket):
                        return _backlog_full(link)
                    return Indefinite("TIMEOUT", f"the leader {hint.leader} did not answer in time")
            result = answer.future.result()
            # The client would conclude that this node is the one that stops.
            return hint if isinstance(result, Overloaded) and result.stopping else result
        finally:
            link.forwarding.withdraw(ticket)
            del self._unanswered[operation.number]

    def _on_forwarded(self, link: Link, forwarded: peer_pb2.Forwarded) -> None:
        if forwarded.HasField("result"):
            if answer := self._unanswered.get(forwarded.result.number):
                answer.complete(0, unpack_result(forwarded.result))
        elif kind := forwarded.operation.WhichOneof("request"):
            operation = forwarded.operation
            deadline_ns = self._node.now_ns() + operation.timeout_ms * MILLISECOND_NS
            body = getattr(operation, kind)
            sink = _PeerSink(link, is_read=_is_read(body))
            try:
                if link.forwarding.is_full:
                    raise _backlog_full(link)
                self._node.submit(sink, operation.number, body, deadline_ns)
            except Overloaded as error:
                sink.complete(operation.number, error)


def _backlog_full(link: Link) -> Overloaded:
    return Overloaded(f"too many bytes are waiting to be forwarded to {link.peer}")


def _is_read(body: StorageRequest) -> bool:
    if isinstance(body, storage_pb2.TransactRequest):
        return not body.writes
    return isinstance(body, storage_pb2.GetRequest)
