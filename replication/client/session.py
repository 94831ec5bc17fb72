"""The routing and retry policy of one client, as a pure state machine.

A session receives planned operations, the time, and the result of each attempt. It returns the next
step: an attempt, a pause or the end. The caller performs one step at a time.

**Retries.** Reads are retried, and so are operations rejected with a definite error. A write with
an unknown outcome is not: it ends as ``unknown``, and a later read may return it. A client with
``retries`` does resend it to a leader-based cluster, that many times and with the same write id.
Whether it then takes effect only once depends on the cluster's guarantees (Raft: ``sessions``).
After such an attempt, a later rejection says nothing about the write's outcome. It is never resent
to a leaderless cluster, where another coordinator would store it as a second write. Reports state
this difference (``plan.client_policy``).

**Routing.** Clients of a leader-based cluster contact the leader they know (of the key's range, if
ranges have their own leaders). They follow leader hints unless these are from an older term, and
otherwise try the nodes round-robin. Within one *round* each node is tried once; then the session
backs off, longer each time, and begins a new round. Clients of a leaderless cluster contact their
home node, then the next in order, and do not retry an error saying that too few replicas are alive.
A pinned client contacts only its home node; a client that reads at home tries it first for every
read. A node that timed out is suspected for a while: other nodes are tried first, and hints that
name it count only in a later term. Without a single leader, a node whose responses have become slow
is avoided too (``slow_nodes``).

**Timeouts.** An operation is expected to take as long as the last successful one, and is allowed
twice that. With less time left it is not started: it would only add load to a slow cluster, and one
late operation would delay all that follow. Likewise a node gets twice the expected time to answer a
read before another is tried, and never less than its network round trips need, since every further
node repeats the work. (TCP also derives its retransmission timeout from measured round trips: RFC
6298.) Timeouts do not count as measurements.
"""

from bisect import bisect_right
from collections import ChainMap
from collections.abc import Mapping, MutableMapping, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from replication.client.failure_detector import Suspicions
from replication.client.requests import (
    NOTHING_CARRIED,
    Carried,
    Known,
    based_on,
    build_request,
    carried_after,
    derived,
    known_after,
    record_response,
    write_id,
)
from replication.client.slow_nodes import SlowNodes
from replication.client.transactions import record_reads, share_end, transact_request
from replication.errors import (
    Conflict,
    Expired,
    Indefinite,
    InvalidRequest,
    LeadershipLost,
    NothingRead,
    NotLeader,
    OperationError,
    Overloaded,
    Unreachable,
)
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.regions import ROUND_TRIPS
from replication.protocol import MILLISECOND_NS, Family, NodeId, StorageRequest, StorageResponse
from replication.v1 import storage_pb2


@dataclass(slots=True)
class Attempt:
    """Send ``request`` to ``node``; it times out if there is no answer by ``deadline_ns``.

    The node gets ``node_timeout_ns``, which is a little less, so that its own error can still
    arrive. The caller drops answers that arrive after the timeout.
    """

    node: NodeId
    request: StorageRequest
    node_timeout_ns: int
    deadline_ns: int
    stays_open: str = ""  # the client whose transaction the node keeps open until it has written


class Sink(Protocol):
    """Receives the results of attempts, and may submit further attempts while doing so."""

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Handle the result of ``attempt``, which may have timed out long ago."""


@dataclass(slots=True)
class Wait:
    """Wait until ``until_ns``, then call ``resume``."""

    until_ns: int


@dataclass(slots=True)
class Finished:
    """The operation has ended. A closed-loop client waits ``rest_ns`` before its next one.

    Otherwise a client that is rejected immediately would exhaust its plan almost at once.
    """

    operation: Operation
    rest_ns: int


Step: TypeAlias = Attempt | Wait | Finished


@dataclass(slots=True)
class Lead:
    """The leader of a range of keys, as far as one client knows."""

    first_key: str
    node: NodeId | None = None
    term: int = 0


class Leads:
    """One client's cache of range leaders; most clusters have a single range with all keys.

    A range ends where the next one begins. Ranges are split and never merged, so a late hint is
    harmless: it refers to a range that is already known.
    """

    def __init__(self) -> None:
        self._all = [Lead("")]  # sorted by first key

    def of(self, key: str) -> Lead:
        """Return the entry of the range that contains ``key``."""
        return self._all[self._behind(key) - 1]

    def beginning(self, first_key: str) -> Lead:
        """Return the entry of the range that begins with ``first_key``, adding it if it is new."""
        index = self._behind(first_key)
        if self._all[index - 1].first_key != first_key:
            self._all.insert(index, Lead(first_key))
            return self._all[index]
        return self._all[index - 1]

    def _behind(self, key: str) -> int:
        return bisect_right(self._all, key, key=lambda lead: lead.first_key)


PAUSES_NS = (5 * MILLISECOND_NS, 10 * MILLISECOND_NS, 20 * MILLISECOND_NS, 40 * MILLISECOND_NS)
OVERLOADED_NS = 50 * MILLISECOND_NS  # first backoff after Overloaded; it doubles each time
REST_NS = 20 * MILLISECOND_NS
SILENCE_NS_MIN = 250 * MILLISECOND_NS  # minimum wait for a nearby node before trying another
ANSWER_MARGIN_NS_MAX = 50 * MILLISECOND_NS


class Session:
    """One client. Times are nanoseconds on any single clock."""

    def __init__(
        self,
        client: PlannedClient,
        family: Family,
        nodes: Sequence[NodeId],
        operation_timeout_ns: int,
        spares: Sequence[NodeId] = (),
        *,
        has_leader: bool = True,
    ) -> None:
        """Nodes in ``spares`` are contacted only once a hint names one of them as leader.

        ``has_leader``: the node that accepts a write also gets the next ones. In a multi-leader
        cluster each client stays with its own leader.
        """
        assert client.home in nodes, f"{client.home} is not a node"
        if family is Family.LEADERLESS:
            nodes = client.local_nodes or nodes
        start = nodes.index(client.home)
        self.client = client
        self._family = family
        self._follows = family is Family.LEADER and has_leader
        self._pinned = client.route is Route.PINNED
        self._order = [*nodes[start:], *nodes[:start]]  # round-robin order, home node first
        self._spares = spares
        self._timeout_ns = operation_timeout_ns
        self._silence_ns_min = SILENCE_NS_MIN + ROUND_TRIPS * client.round_trip_ns
        self._took_ns = 0  # duration of the last successful operation, from its last attempt
        self._carried: MutableMapping[str, Carried] = {}
        self._known: dict[str, Known] = {}  # by key: as last read or written
        self._suspicions = Suspicions()
        self._slow_nodes = SlowNodes(ROUND_TRIPS * client.round_trip_ns)
        self._leads = Leads()
        # Of the operation in progress:
        self._first_key = ""  # of its transaction
        self._lead = self._leads.of("")  # of that key
        self._operation: Operation | None = None
        self._request: StorageRequest | None = None
        self._at_home = False  # whether it goes to the home node instead of the leader
        self._stays_open = False  # whether its transaction stays open from its reads to its writes
        self._holder: NodeId | None = None  # the node on which that transaction is open, if any
        self._sent = NOTHING_CARRIED  # the context of the request
        self._deadline_ns = 0
        self._node: NodeId | None = None  # target of the outstanding attempt
        self._asked_ns = 0  # start of that attempt
        self._first_node = self._last = client.home  # first and last node tried
        self._next: NodeId | None = None  # node to try after the pause
        self._round: list[NodeId] = []  # nodes tried since the last pause
        self._pauses = 0
        self._silences = 0
        self._unsure_attempts = 0  # of this write, with an unknown outcome
        self._error: OperationError | None = None
        self._others: list[Operation] = []  # of the same transaction

    @property
    def busy(self) -> bool:
        """Whether an operation is in progress."""
        return self._operation is not None

    @property
    def contexts(self) -> Mapping[str, Carried]:
        """The causal context that the next write of each key would have."""
        return self._carried

    def inherit(self, contexts: dict[str, Carried]) -> None:
        """Use ``contexts`` for keys that this client has not read or written; never change it."""
        self._carried = ChainMap(self._carried, contexts)

    def carry(self, key: str, context: bytes) -> None:
        """Base the next write of ``key`` on a context from another read."""
        self._carried[key] = Carried(context, ())

    def begin(
        self,
        now_ns: int,
        planned: PlannedOperation,
        *,
        index: int,
        phase: Phase,
        intended_ns: int | None = None,
    ) -> Attempt | Finished:
        """Start an operation after the previous one has ended. ``intended_ns`` defaults to now.

        The timeout counts from the intended start, like the latency. With too little time left, the
        operation fails without being sent.
        """
        assert self._operation is None, f"{self.client.name} has an operation in progress"
        self._first_key = planned.key
        if planned.also:
            self._first_key = min(planned.key, *(part.key for part in planned.also))
        self._lead = self._leads.of(self._first_key)
        times = now_ns, now_ns if intended_ns is None else intended_ns
        operation, planned, problem = self._made(planned, index, phase, *times)
        self._operation = operation
        is_write = planned.kind.is_write
        if planned.also or planned.stays_open:
            parts, self._others = [planned], []
            for part in planned.also:
                index += 1
                other, part, refusal = self._made(part, index, phase, *times)
                parts.append(part)
                if not part.only_checks:
                    self._others.append(other)
                problem = problem or refusal
            self._request = transact_request(parts)
        else:
            self._request = build_request(planned, self._family, self._sent.context)
        reads_at_home = self.client.route is Route.READS_AT_HOME and not is_write
        self._stays_open = planned.stays_open
        self._holder = self._last if planned.stays_open and is_write else None
        self._at_home = not planned.stays_open and (
            operation.consistency == "local" or reads_at_home
        )
        self._deadline_ns = operation.intended_ns + self._timeout_ns
        self._round = []
        self._pauses = self._silences = self._unsure_attempts = 0
        self._error = problem
        if self._deadline_ns - now_ns < self._least_ns():
            self._error = Expired()
        if self._error is not None:
            return self._give_up(now_ns)
        return self._ask(now_ns, self._first(now_ns))

    def _made(
        self,
        planned: PlannedOperation,
        index: int,
        phase: Phase,
        now_ns: int,
        intended_ns: int,
    ) -> tuple[Operation, PlannedOperation, OperationError | None]:
        """Return a new operation, its plan completed from the known values, and any error."""
        known = self._known.get(planned.key)
        other_key = self._known.get(planned.beside) if planned.beside is not None else None
        planned, problem = derived(
            planned,
            None if known is None else known.values,
            None if other_key is None else other_key.values,
        )
        is_write = planned.kind.is_write
        carries = is_write and planned.with_context
        self._sent = self._carried.get(planned.key, NOTHING_CARRIED) if carries else NOTHING_CARRIED
        operation = Operation(
            index=index,
            client=planned.client,
            kind=planned.kind,
            key=planned.key,
            phase=phase,
            intended_ns=intended_ns,
            invoke_ns=now_ns,
            complete_ns=None,
            outcome=Outcome.UNKNOWN,
            value=planned.value,
            expected=planned.expected,
            write_id=write_id(planned) if is_write else None,
            update=planned.update.value if planned.applied and planned.update else None,
            transaction=planned.transaction,
            based_on=based_on(planned, self._sent, known),
            consistency=planned.consistency,
            replicas_asked=planned.replicas if self._family is Family.LEADERLESS else 0,
            attempts=0,
        )
        return operation, planned, problem

    def answered(self, now_ns: int, result: StorageResponse | OperationError) -> Step:
        """Handle the response to the current attempt, or its error."""
        node, self._node = self._node, None
        assert node is not None, "an attempt is outstanding"
        if not isinstance(result, Unreachable):
            self._suspicions.clear(node)
        if not isinstance(result, OperationError):
            return self._succeed(now_ns, node, result)
        self._error = result
        if result.definite:
            return self._refused(now_ns, node, result)
        return self._unsure(now_ns, node)

    def timed_out(self, now_ns: int) -> Step:
        """Handle the timeout of the current attempt."""
        node, self._node = self._node, None
        assert node is not None, "an attempt is outstanding"
        self._silences += 1
        self._suspicions.suspect(now_ns, node, self._lead.term)
        self._error = Indefinite("TIMEOUT", f"no answer from {node} in time")
        return self._unsure(now_ns, node)

    def resume(self, now_ns: int) -> Step:
        """Continue after a pause."""
        assert self._operation is not None, "an operation is in progress"
        assert self._node is None, "no attempt is outstanding"
        self._round = []
        node = self._next or self._in_turn(now_ns)
        assert node is not None, "a new round always has a node to try"
        return self._ask_in_time(now_ns, node)

    def abandon(self) -> Operation | None:
        """End the operation in progress because the run ends; None if there is none.

        A write that may have arrived is ``unknown``. One with only definite refusals, and every
        read, is ``fail``. ``complete_ns`` stays None.
        """
        operation, self._operation = self._operation, None
        open_write = self._node is not None or self._unsure_attempts
        if operation is not None and not (open_write and operation.kind.is_write):
            operation.outcome = Outcome.FAIL
        if operation is not None and self._error is not None:
            operation.error, operation.message = self._error.reason, self._error.message
        if operation is not None and self._others:
            share_end(operation, self._others)
        self._node = None
        return operation

    def others(self) -> list[Operation]:
        """Return the further operations of the transaction that has just ended, once."""
        others, self._others = self._others, []
        return others

    # Routing.

    @property
    def _only(self) -> NodeId | None:
        """The only node that may be contacted, if the session is restricted to one."""
        return self._holder or (self.client.home if self._pinned else None)

    def _first(self, now_ns: int) -> NodeId:
        if self._only is not None:
            return self._only
        leader = None if self._at_home else self._lead.node
        if leader is not None and self._hint_is_good(now_ns, leader):
            return leader
        if not self._follows and not self._at_home:
            for candidate in self._order:
                slow = self._slow_nodes.is_slow(now_ns, candidate)
                if not slow and not self._suspicions.avoids(now_ns, candidate):
                    return candidate
        self._last = self._order[-1]  # the home node is next in turn
        node = self._in_turn(now_ns)
        assert node is not None, "a new round always has a node to try"
        return node

    def _in_turn(self, now_ns: int) -> NodeId | None:
        """Return the next node that was not asked in this round; None if there is none left.

        Suspected nodes are asked only if all others are suspected too.
        """
        start = self._order.index(self._last) + 1
        turn = [*self._order[start:], *self._order[:start]]
        if self._only is not None:
            turn = [self._only]
        for node in turn:
            if node not in self._round and not self._suspicions.avoids(now_ns, node):
                return node
        return None if self._round else turn[0]

    def _hint_is_good(self, now_ns: int, node: NodeId) -> bool:
        if node in self._round or node not in self._order:
            return False
        return not self._suspicions.doubts_hint(now_ns, node, self._lead.term)

    def _learn(self, refused_by: NodeId, error: NotLeader) -> None:
        """Accept a leader hint unless it is from an older term (Raft §5.1)."""
        assert self._operation is not None, "an operation is in progress"
        hinted = self._leads.beginning(error.first_key)
        self._lead = self._leads.of(self._first_key)
        if self._lead.node == refused_by:
            self._lead.node = None
        if error.term < hinted.term:
            return
        if error.leader and error.leader != refused_by:
            hinted.node = error.leader
            if error.leader in self._spares and error.leader not in self._order:
                self._order.append(error.leader)
        elif error.term > hinted.term:
            hinted.node = None
        hinted.term = error.term

    # How an attempt or an operation begins and ends.

    def _least_ns(self) -> int:
        """Return the minimum time that must be left to start an operation.

        Half of the timeout is always enough, so that a client notices when a slow cluster recovers.
        """
        return max(MILLISECOND_NS, min(2 * self._took_ns, self._timeout_ns // 2))

    def _ask(self, now_ns: int, node: NodeId) -> Attempt:
        assert self._operation is not None, "an operation is in progress"
        assert self._request is not None, "the operation has a request"
        left_ns = self._deadline_ns - now_ns
        if self._retries > 0 or not self._operation.kind.is_write:
            wait_ns = max(self._silence_ns_min, 2 * self._took_ns)
            left_ns = min(left_ns, wait_ns << self._silences)
        self._operation.attempts += 1
        if self._operation.attempts > 1:
            self._operation.turned_ns = now_ns
        else:
            self._first_node = node
        self._node = self._last = node
        self._asked_ns = now_ns
        self._next = None
        self._round.append(node)
        margin_ns = min(left_ns // 10, ANSWER_MARGIN_NS_MAX)
        stays_open = self.client.name if self._stays_open else ""
        return Attempt(node, self._request, left_ns - margin_ns, now_ns + left_ns, stays_open)

    def _ask_in_time(self, now_ns: int, node: NodeId) -> Step:
        if self._deadline_ns - now_ns < MILLISECOND_NS:
            return self._give_up(now_ns)
        return self._ask(now_ns, node)

    def _ask_next(self, now_ns: int) -> Step:
        node = self._in_turn(now_ns)
        return self._pause(now_ns) if node is None else self._ask_in_time(now_ns, node)

    def _pause(self, now_ns: int, then: NodeId | None = None) -> Step:
        pause_ns = PAUSES_NS[min(self._pauses, len(PAUSES_NS) - 1)]
        if isinstance(self._error, Overloaded):  # rejecting requests also costs the node time
            pause_ns = OVERLOADED_NS << self._pauses
        until_ns = now_ns + pause_ns
        if until_ns + MILLISECOND_NS > self._deadline_ns:
            return self._give_up(now_ns)
        self._pauses += 1
        self._next = then
        return Wait(until_ns)

    def _refused(self, now_ns: int, node: NodeId, error: OperationError) -> Step:
        match error:
            case NotLeader():
                return self._redirected(now_ns, node, error)
            case Unreachable():
                if self._lead.node == node:
                    self._lead.node = None
                if self._holder is None:
                    return self._ask_next(now_ns)
            case Overloaded():
                if self._family is Family.LEADER:
                    return self._pause(now_ns, then=node)  # the others would only redirect us here
                return self._ask_next(now_ns)
        # Includes QuorumUnreachable. Another node might reach a quorum. But across a partition the
        # write would time out with an unknown outcome, whereas now it has definitely failed.
        return self._give_up(now_ns)

    def _redirected(self, now_ns: int, node: NodeId, error: NotLeader) -> Step:
        assert self._operation is not None, "an operation is in progress"
        self._operation.redirects += 1
        self._learn(node, error)
        if self._only is not None:
            return self._give_up(now_ns)
        if self._lead.node is not None and self._hint_is_good(now_ns, self._lead.node):
            return self._ask_in_time(now_ns, self._lead.node)
        return self._pause(now_ns)

    def _unsure(self, now_ns: int, node: NodeId) -> Step:
        assert self._operation is not None, "an operation is in progress"
        if self._lead.node == node:
            self._lead.node = None
        if self._operation.kind.is_write:
            if not self._retries:
                return self._give_up(now_ns)
            self._unsure_attempts += 1
            self._operation.repeats += 1
        return self._ask_next(now_ns)

    @property
    def _retries(self) -> int:
        """The remaining retries for a write with an unknown outcome."""
        allowed = self.client.retries if self._family is Family.LEADER else 0
        return allowed - self._unsure_attempts

    def _record_first_node(self, operation: Operation) -> None:
        if operation.attempts and self._first_node != operation.node:
            operation.first_node = self._first_node

    def _give_up(self, now_ns: int) -> Finished:
        operation, error = self._operation, self._error
        assert operation is not None, "an operation is in progress"
        assert error is not None, "giving up requires an error"
        self._operation = None
        definite = not operation.kind.is_write or (error.definite and not self._unsure_attempts)
        operation.outcome = Outcome.FAIL if definite else Outcome.UNKNOWN
        operation.complete_ns = now_ns
        operation.node = self._last if operation.attempts else None
        self._record_first_node(operation)
        operation.error, operation.message = error.reason, error.message
        if isinstance(error, NotLeader | LeadershipLost):
            operation.term = error.term
        if self._others:
            share_end(operation, self._others)
        if operation.kind is OperationKind.GET:
            for part in (operation, *self._others):
                self._known.pop(part.key, None)
        pointless = isinstance(error, Conflict | Expired | InvalidRequest | NothingRead)
        return Finished(operation, 0 if pointless else REST_NS)

    def _succeed(self, now_ns: int, node: NodeId, response: StorageResponse) -> Finished:
        operation = self._operation
        assert operation is not None, "an operation is in progress"
        self._operation = None
        self._took_ns = now_ns - self._asked_ns
        if not self._follows:
            self._slow_nodes.record(now_ns, node, self._took_ns, is_write=operation.kind.is_write)
        operation.outcome = Outcome.OK
        operation.complete_ns = now_ns
        record_response(operation, response, node)
        self._record_first_node(operation)
        if (carried := carried_after(operation, response, self._sent)) is not None:
            self._carried[operation.key] = carried
        if isinstance(response, storage_pb2.TransactResponse):
            parts = (operation, *self._others)
            record_reads(parts, response)
            share_end(operation, self._others)
            # Transactional writes return no context, but still invalidate older contexts.
            reads = response.reads or [storage_pb2.GetResponse()] * len(parts)
            for part, read in zip(parts, reads, strict=True):
                self._carried[part.key] = carried_after(part, read, self._sent) or NOTHING_CARRIED
                self._known[part.key] = known_after(part)
        self._known[operation.key] = known_after(operation)
        if self._follows and not self._at_home:
            term = operation.term or 0
            lead = self._leads.beginning(response.served.first_key)
            # Followers may serve reads too, so a read does not show which node leads.
            if term >= lead.term and (operation.kind.is_write or lead.node is None):
                lead.node, lead.term = node, term
        return Finished(operation, 0)
