"""Finds a cluster's nodes and executes an application's requests, without I/O.

Each method is a generator that yields the calls and pauses to perform, and receives their results.
So threads and asyncio share this code, as they share routing and retries with the load generator.
"""

import secrets
import sys
from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar

from replication.client.attempts import Attempt, Wait
from replication.client.failure_detector import ATTEMPT_TIMEOUT_NS_MIN
from replication.client.retries import Call, NextStep
from replication.client.routing import Router, Topology
from replication.errors import ConfigError, Indefinite, InvalidRequest, OperationError, Unreachable
from replication.host.config import join_address, split_address
from replication.plan.model import PlannedClient, Route
from replication.protocol import MILLISECOND_NS, Family, NodeId, StorageRequest
from replication.v1 import storage_pb2


@dataclass(slots=True)
class Rpc:
    """An instruction to make one unary call. Its result is a response or an OperationError."""

    address: str
    request: StorageRequest | storage_pb2.DescribeRequest
    timeout_ns: int
    wants_redirects: bool = False


_T = TypeVar("_T")
Steps: TypeAlias = Generator[Rpc | Wait, Any, _T]


class Driver:
    """The state of one application's connection to a cluster. It is not thread-safe."""

    def __init__(
        self,
        contacts: Sequence[str] | Mapping[NodeId, str],
        now_ns: Callable[[], int],
        route: Route = Route.TOKEN_AWARE,
    ) -> None:
        """``contacts`` has the addresses of some nodes, or those of all nodes by name."""
        self.now_ns = now_ns
        self._addresses = dict(contacts) if isinstance(contacts, Mapping) else {}
        self._contacts = [*self._addresses.values()] or [*contacts]
        self._route = route
        self._router: Router | None = None
        self._cluster = storage_pb2.DescribeResponse()
        self._wants_redirects = True
        self._connected: set[str] = set()  # addresses that answered their last call

    def describe(self, deadline_ns: int) -> Steps[storage_pb2.DescribeResponse]:
        """Return the cluster's description, which the first contact that answers provides.

        Raises Unreachable if none does, and ConfigError if the token is refused.
        """
        errors: dict[str, OperationError] = {}
        pending = [(address, ATTEMPT_TIMEOUT_NS_MIN) for address in self._contacts]
        while self._router is None:
            left_ns = deadline_ns - self.now_ns()
            if not pending or left_ns <= 0:
                causes = "; ".join(dict.fromkeys(_cause(error) for error in errors.values()))
                raise Unreachable(", ".join(self._contacts), causes)
            address, timeout_ns = pending.pop(0)
            result = yield Rpc(address, storage_pb2.DescribeRequest(), min(timeout_ns, left_ns))
            if isinstance(result, InvalidRequest):
                raise ConfigError([f"{address}: {result.message}"])
            if isinstance(result, OperationError):
                errors[address] = result
                if _is_timeout(result):
                    pending.append((address, 2 * timeout_ns))
            elif self._router is None:  # a concurrent operation may have been faster
                self._adopt_description(address, result)
        return self._cluster

    def _adopt_description(self, contact: str, cluster: storage_pb2.DescribeResponse) -> None:
        self._addresses = self._addresses or member_addresses(contact, cluster)
        if not self._addresses:
            # The client could not follow a redirect, so the nodes have to forward.
            self._addresses = {address: address for address in self._contacts}
            self._wants_redirects = False
        topology = Topology(
            Family.LEADERLESS if cluster.leaderless else Family.LEADER,
            [*self._addresses],
            is_multi_leader=cluster.multi_leader,
            deduplicates=cluster.deduplicates,
        )
        home = next(node for node, address in self._addresses.items() if address == contact)
        client = PlannedClient(secrets.token_hex(), home, self._route)
        spreads = cluster.leaderless and self._route is Route.TOKEN_AWARE
        self._router = Router(client, topology, prefers_home=not spreads)
        self._cluster = cluster
        self._connected.add(contact)

    def execute(self, request: StorageRequest, deadline_ns: int) -> Steps[tuple[Any, int]]:
        """Return the response to ``request``, and the number of attempts.

        Raises OperationError. That of a write is definite only if the errors of all attempts were.
        """
        if self._router is None:
            yield from self.describe(deadline_ns)
        assert self._router is not None, "the cluster has been described"
        now_ns = self.now_ns()
        call = Call(self._router, request, deadline_ns, self._allowed_resends(deadline_ns - now_ns))
        step: NextStep = call.begin(now_ns)
        try:
            while step is not None:
                if isinstance(step, Wait):
                    yield step
                    step = call.resume(self.now_ns())
                    continue
                result, timed_out = yield from self._attempt(call, step)
                if not isinstance(result, OperationError):
                    call.on_response(self.now_ns(), result)
                    if not result.served.node:
                        result.served.node = call.node
                    return result, call.attempts
                step = (call.on_timeout if timed_out else call.on_error)(self.now_ns(), result)
        finally:
            call.abandon()
        error = call.error
        assert error is not None, "a call fails with an error"
        if call.may_have_applied and error.definite:
            message = f"an earlier attempt may have taken effect; the last one: {error.message}"
            raise Indefinite("EARLIER_ATTEMPT", message) from error
        raise error

    def _allowed_resends(self, timeout_ns: int) -> int:
        """Allow resends only if the cluster would recognise them until the deadline."""
        remembers_ns = self._cluster.session_timeout_ms * MILLISECOND_NS
        may_forget = 0 < remembers_ns < 2 * timeout_ns
        return sys.maxsize if self._cluster.deduplicates and not may_forget else 0

    def _attempt(self, call: Call, attempt: Attempt) -> Steps[tuple[Any, bool]]:
        """Return the result of one attempt, and whether its node was silent."""
        address = self._addresses[attempt.node]
        if address not in self._connected:
            # gRPC does not say whether a call that timed out was ever sent. So a call without an
            # effect goes first, and a write to a node that is still silent fails definitely.
            timeout_ns = min(call.answer_timeout_ns, attempt.node_timeout_ns)
            result = yield Rpc(address, storage_pb2.DescribeRequest(), timeout_ns)
            if isinstance(result, Indefinite | Unreachable):
                return Unreachable(attempt.node, _cause(result)), _is_timeout(result)
            self._connected.add(address)
        timeout_ns = attempt.deadline_ns - self.now_ns()
        result = yield Rpc(address, attempt.request, timeout_ns, self._wants_redirects)
        if isinstance(result, (Indefinite, Unreachable)):
            self._connected.discard(address)
            return result, _is_timeout(result)
        return result, False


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


def _is_timeout(error: OperationError) -> bool:
    return isinstance(error, Indefinite) and error.code == "TIMEOUT"


def _cause(error: OperationError) -> str:
    return error.cause if isinstance(error, Unreachable) else error.message
