"""Sends the reads and writes that the user types on the live page, and reports their outcomes.

The user has one client at each node. Such a client contacts its own node first, and then follows
redirects and tries other nodes as the background clients do. It is on its node's side of a network
partition. Every request opens new connections, so a request to the other side is never sent, and
the client knows that it had no effect.

Each of these clients remembers the causal context of its last successful request for a key. Its
next write therefore replaces what that request has read or written, and nothing that only the
client at another node has seen. So a write after a read of siblings resolves them (Dynamo §4.4).
A request waits for the client's earlier requests for the same key, because it needs their context.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Protocol

from replication.addons.live.commands import USER_KEY_PREFIX, UserRequest
from replication.addons.live.observations import FactEmitter, key_label
from replication.errors import LeadershipLost, NotLeader, Unreachable
from replication.history import Operation, OperationKind, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.promises import Promises
from replication.protocol import Family, NodeId
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.client.requests import CausalContext
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.running.runner.load import LoadDriver, LoadWindow
from replication.system import Clock, Connection

# A retry needs this fraction of the timeout to be left. A later one would still be in flight at the
# deadline, and make the outcome of a write unknown although every node has refused it.
RETRY_TIME_FRACTION_MIN = 0.1


class UserCluster(Protocol):
    """A simulated or real cluster, as the user's clients reach it."""

    @property
    def clock(self) -> Clock:
        """The clock of the cluster's observations."""

    def submit_for_user(self, home: NodeId, attempt: Attempt, sink: AttemptSink) -> bool:
        """Send an attempt from ``home`` unless a partition is in the way; return whether it was."""


class UserClients:
    """The user's clients of one cluster."""

    def __init__(
        self,
        cluster: UserCluster,
        plan: Plan,
        family: Family,
        promises: Promises,
        facts: FactEmitter,
        client_prefix: str = "",
        key_prefix: str = "",
    ) -> None:
        """In a real cluster, the prefixes separate this page's writes from all earlier ones."""
        self._cluster = cluster
        self._plan = plan
        self._family = family
        self._topology = Topology.of(family, promises, plan.nodes, plan.spares)
        self._facts = facts
        self._client_prefix = client_prefix
        self._key_prefix = key_prefix + USER_KEY_PREFIX
        self._contexts: dict[NodeId, dict[str, CausalContext]] = {node: {} for node in plan.nodes}
        self._turns = defaultdict[tuple[NodeId, str], asyncio.Lock](asyncio.Lock)  # by node and key
        self._ended: list[tuple[UserRequest, Operation]] = []  # and not reported yet

    def announce(
        self, request: UserRequest, time_ns: int
    ) -> Callable[[], Coroutine[Any, Any, None]]:
        """Show ``request`` on the page from ``time_ns`` on, and return a function that sends it."""
        # A client has one request in progress at most, so each request gets a client id of its own.
        client = f"{self._client_prefix}you{request.number}"
        key = self._key_prefix + request.key
        self._facts.register_request(request, client, key)
        self._facts.emit(
            "request",
            time_ns,
            number=request.number,
            node=request.node,
            key=key_label(key),
            value=request.value,
        )
        kind = OperationKind.GET if request.value is None else OperationKind.PUT
        planned = PlannedOperation(client, 1, None, kind, key, request.value)
        return partial(self._send, request, planned)

    async def _send(self, request: UserRequest, planned: PlannedOperation) -> None:
        client = PlannedClient(planned.client, request.node, Route.FOLLOW)
        timeout_ns = self._plan.timing.operation_timeout_ns
        session = Session(client, self._topology, timeout_ns)
        session.recorder.contexts = self._contexts[request.node]
        clock = self._cluster.clock
        driver = LoadDriver(_Location(self._cluster, request.node, timeout_ns))
        operations = self._plan.adapt_operations(iter([planned]), self._family)
        async with self._turns[request.node, request.key]:
            await driver.run([(session, operations)], LoadWindow(clock.now_ns(), None, Phase.LOAD))
        self._ended.append((request, driver.operations[0]))

    def emit_outcomes(self) -> None:
        """Report the requests that have ended. Call this before the nodes' contents are polled."""
        for request, operation in self._ended:
            self._facts.emit_if_stale(operation)
            self._facts.emit(
                "outcome",
                operation.complete_ns or operation.invoke_ns,
                number=request.number,
                outcome=operation.outcome.value,
                node=operation.node,
                seen=[self._facts.user_write(version.write_id) for version in operation.live],
                timed_out=operation.is_timeout,
                cause=_describe_failure(operation),
            )
        self._ended.clear()


class _Location:
    """The cluster as a client at ``home`` reaches it (``running.runner.load.LoadTarget``)."""

    def __init__(self, cluster: UserCluster, home: NodeId, timeout_ns: int) -> None:
        self.clock = cluster.clock
        self._cluster = cluster
        self._home = home
        self._time_left_ns_min = timeout_ns * RETRY_TIME_FRACTION_MIN

    def connect(self, client: str, sink: AttemptSink) -> Connection:
        return FunctionConnection(partial(self._submit, sink))

    def _submit(self, sink: AttemptSink, attempt: Attempt) -> bool:
        has_time = attempt.operation_left_ns >= self._time_left_ns_min
        return has_time and self._cluster.submit_for_user(self._home, attempt, sink)


class FunctionConnection:
    """A client's connection (``replication.system.Connection``) that is a single function."""

    def __init__(self, send: Callable[[Attempt], bool]) -> None:
        self._send = send

    def submit(self, attempt: Attempt) -> bool:
        return self._send(attempt)


def _describe_failure(operation: Operation) -> str:
    """Return why an operation has failed, or "" if it has succeeded."""
    if operation.is_timeout:
        return "timed out"
    if operation.error == LeadershipLost.__name__:
        return "the leader stepped down"
    if operation.error in (NotLeader.__name__, Unreachable.__name__):
        return "no leader could be reached" if operation.redirects else "no node could be reached"
    return operation.message or ""
