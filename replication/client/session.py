"""The routing and retry policy of one client, as a pure state machine.

A session receives planned operations, the time, and the result of each attempt. It returns the next
step: an attempt, a pause or the end. The caller performs one step at a time.

**Retries.** Reads are retried, and so are operations rejected with a definite error. A write with
an unknown outcome is not: it ends as ``unknown``, and a later read may return it. A client with
``retries`` does resend it to a leader-based cluster, that many times and with the same write id.
Whether it then takes effect only once depends on the cluster's guarantees (Raft: ``sessions``).
After such an attempt, a later rejection says nothing about the write's outcome. It is never resent
to a Dynamo-style cluster, where another coordinator would store it as a second write. Reports state
this difference (``plan.client_policy``). Leaderless consensus (EPaxos) is treated like Raft: writes
are resent, and a node without a quorum counts as a node that knows no leader.

**Routing.** Clients of a leader-based cluster contact the leader they know (of the key's range, if
ranges have their own leaders). They follow leader hints unless these are from an older term, and
otherwise try the nodes round-robin. Within one *round* each node is tried once; then the session
backs off, longer each time, and begins a new round. Clients of a leaderless cluster contact their
home node, then the next in order; those of Dynamo do not retry if too few replicas are alive.
Token-aware clients begin with the replicas of the key, once they know the ring (``ring_cache``).
A pinned client contacts only its home node; a client that reads at home tries it first for every
read. A node that timed out is suspected for a while: other nodes are tried first, and hints that
name it count only in a later term. Without a single leader, a node whose responses have become slow
is avoided too (``slow_nodes``), until another node fails to answer at all. An indefinite error,
such as a coordinator's own timeout, counts as a slow response.

**Timeouts.** An operation is expected to take as long as the last successful one, and is allowed
twice that. With less time left it is not started: it would only add load to a slow cluster, and one
late operation would delay all that follow. Likewise a node gets twice the expected time to answer a
read before another node is tried, since every further node repeats the work. That wait is never
shorter than the network round trips that the read needs. (TCP also derives its retransmission
timeout from measured round trips: RFC 6298.) Timeouts do not count as measurements.
"""

from bisect import bisect_right
from collections import ChainMap
from collections.abc import Mapping, MutableMapping, Sequence
from dataclasses import dataclass
from typing import Protocol, TypeAlias

from replication.client.failure_detector import FailureDetector
from replication.client.requests import (
    EMPTY_CONTEXT,
    CausalContext,
    KnownKeyState,
    build_request,
    complete_operation_from_reads,
    context_after_response,
    format_write_id,
    known_key_state_after_operation,
    record_response,
    superseded_write_ids,
)
from replication.client.ring_cache import RingCache
from replication.client.slow_nodes import SlowNodeTracker
from replication.client.transactions import build_transact_request, copy_outcome, record_reads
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
    QuorumUnreachable,
    Unreachable,
)
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.regions import ROUND_TRIPS_PER_OPERATION_MAX
from replication.protocol import (
    MILLISECOND_NS,
    Family,
    NodeId,
    StorageRequest,
    StorageResponse,
    as_single_key_request,
)
from replication.v1 import storage_pb2


@dataclass(slots=True)
class Attempt:
    """An instruction to send ``request`` to ``node`` and wait until ``deadline_ns`` at most.

    The node gets ``node_timeout_ns``, which is a little less, so that its own error can still
    arrive. The caller drops answers that arrive after the timeout.
    """

    node: NodeId
    request: StorageRequest
    node_timeout_ns: int
    deadline_ns: int
    stays_open: str = ""  # the client whose transaction the node keeps open until it has written
    operation_left_ns: int = 0  # until the deadline of the whole operation or transaction


class AttemptSink(Protocol):
    """Receives the results of attempts, and may submit further attempts while doing so."""

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Handle the result of ``attempt``, which may have timed out long ago."""


@dataclass(slots=True)
class Wait:
    """An instruction to pause until ``until_ns`` and then call ``Session.resume``."""

    until_ns: int


@dataclass(slots=True)
class FinishedOperation:
    """A completed operation, and how long a closed-loop client pauses before its next one.

    Without the pause ``backoff_ns``, a client whose requests are rejected immediately would exhaust
    its planned operations almost at once.
    """

    operation: Operation
    backoff_ns: int


Step: TypeAlias = Attempt | Wait | FinishedOperation


@dataclass(slots=True)
class RangeLeader:
    """The leader of a range of keys, as far as one client knows."""

    first_key: str
    node: NodeId | None = None
    term: int = 0


class LeaderCache:
    """One client's cache of range leaders; most clusters have a single range with all keys.

    A range ends where the next one begins. Ranges are split and never merged, so a late hint is
    harmless: it refers to a range that is already known.
    """

    def __init__(self) -> None:
        self._ranges = [RangeLeader("")]  # sorted by first key

    def range_containing(self, key: str) -> RangeLeader:
        return self._ranges[self._index_after(key) - 1]

    def range_starting_at(self, first_key: str) -> RangeLeader:
        """Return the leader entry of the key range starting at ``first_key``; add it if new."""
        index = self._index_after(first_key)
        if self._ranges[index - 1].first_key != first_key:
            self._ranges.insert(index, RangeLeader(first_key))
            return self._ranges[index]
        return self._ranges[index - 1]

    def terms(self) -> dict[str, int]:
        """Return the latest known term of each range, by its first key."""
        return {lead.first_key: lead.term for lead in self._ranges}

    def _index_after(self, key: str) -> int:
        return bisect_right(self._ranges, key, key=lambda lead: lead.first_key)


RETRY_PAUSES_NS = tuple(pause_ms * MILLISECOND_NS for pause_ms in (5, 10, 20, 40))
OVERLOAD_BACKOFF_NS = 50 * MILLISECOND_NS  # first backoff after Overloaded; it doubles each time
FAILURE_BACKOFF_NS = 20 * MILLISECOND_NS
ATTEMPT_TIMEOUT_NS_MIN = 250 * MILLISECOND_NS  # the wait for a nearby node before trying another
ANSWER_MARGIN_NS_MAX = 50 * MILLISECOND_NS


class Session:
    """Decides for one client which node gets each request, and when to retry or give up.

    It does no I/O. All times are nanoseconds on one clock, which the caller chooses.
    """

    def __init__(
        self,
        client: PlannedClient,
        family: Family,
        nodes: Sequence[NodeId],
        operation_timeout_ns: int,
        spares: Sequence[NodeId] = (),
        *,
        has_leader: bool = True,
        deduplicates: bool = False,
    ) -> None:
        """Create the session of ``client`` for a cluster of ``nodes``.

        Nodes in ``spares`` are contacted only once a redirect or a ring names one of them. With
        ``has_leader``, the node that accepts a write also gets the following ones. It is False for
        a multi-leader cluster, where each client stays with its own leader. ``deduplicates`` is
        ``Promises.any_node_deduplicates``: a leaderless cluster with it gets retries too.
        """
        assert client.home in nodes, f"{client.home} is not a node"
        if family is Family.LEADERLESS:
            nodes = client.local_nodes or nodes
        start = nodes.index(client.home)
        self.client = client
        self._family = family
        self._follows_leader = family is Family.LEADER and has_leader
        self._may_resend = family is Family.LEADER or deduplicates
        self._pinned = client.route is Route.PINNED
        self._order = [*nodes[start:], *nodes[:start]]  # round-robin order, home node first
        self._spares = spares
        self._timeout_ns = operation_timeout_ns
        network_ns = ROUND_TRIPS_PER_OPERATION_MAX * client.round_trip_ns
        self._attempt_timeout_ns_min = ATTEMPT_TIMEOUT_NS_MIN + network_ns
        self._last_latency_ns = 0  # of the last successful operation, from its last attempt
        self._contexts: MutableMapping[str, CausalContext] = {}
        self._key_states: dict[str, KnownKeyState] = {}  # by key: as last read or written
        self._failure_detector = FailureDetector()
        self._slow_nodes = SlowNodeTracker(network_ns)
        self._leader_cache = LeaderCache()
        self._is_token_aware = client.route is Route.TOKEN_AWARE and family is Family.LEADERLESS
        self._ring_cache = RingCache(client.name)
        # Of the operation in progress:
        self._first_key = ""  # of its transaction
        self._range_leader = self._leader_cache.range_containing("")  # of that key
        self._operation: Operation | None = None
        self._request: StorageRequest | None = None
        self._targets_home_node = False  # whether it goes to the home node instead of the leader
        self._stays_open = False  # whether its transaction stays open from its reads to its writes
        self._transaction_node: NodeId | None = None  # on which that transaction is open
        self._sent_context = EMPTY_CONTEXT  # the context of the request
        self._deadline_ns = 0
        self._node: NodeId | None = None  # target of the outstanding attempt
        self._attempt_start_ns = 0  # start of that attempt
        self._first_node = self._last_node = client.home  # first and last node tried
        self._next_node: NodeId | None = None  # node to try after the pause
        self._tried_in_round: list[NodeId] = []  # nodes tried since the last pause
        self._pauses = 0
        self._timeouts = 0
        self._indeterminate_attempts = 0  # of this write, with an unknown outcome
        self._error: OperationError | None = None
        self._other_operations: list[Operation] = []  # of the same transaction

    @property
    def is_busy(self) -> bool:
        """Whether an operation is in progress."""
        return self._operation is not None

    @property
    def contexts(self) -> Mapping[str, CausalContext]:
        """The causal context that the next write of each key would have."""
        return self._contexts

    def inherit_contexts(self, contexts: dict[str, CausalContext]) -> None:
        """Fall back on ``contexts``, which are never modified, for keys new to this client."""
        self._contexts = ChainMap(self._contexts, contexts)

    def set_context(self, key: str, context: bytes) -> None:
        """Set the causal context that this client sends with its next write of ``key``."""
        self._contexts[key] = CausalContext(context, ())

    def begin(
        self,
        now_ns: int,
        planned: PlannedOperation,
        *,
        index: int,
        phase: Phase,
        intended_ns: int | None = None,
    ) -> Attempt | FinishedOperation:
        """Start an operation, and return its first attempt or its immediate failure.

        The previous operation must have ended. ``intended_ns`` is the time at which the operation
        was scheduled to start, by default ``now_ns``. The timeout and the latency count from then.
        With too little time left, the operation fails without being sent.
        """
        assert self._operation is None, f"{self.client.name} has an operation in progress"
        self._first_key = planned.key
        if planned.also:
            self._first_key = min(planned.key, *(part.key for part in planned.also))
        self._range_leader = self._leader_cache.range_containing(self._first_key)
        times = now_ns, now_ns if intended_ns is None else intended_ns
        operation, planned, problem = self._build_operation(planned, index, phase, *times)
        self._operation = operation
        is_write = planned.kind.is_write
        if planned.also or planned.stays_open:
            parts, self._other_operations = [planned], []
            for part in planned.also:
                index += 1
                other, part, refusal = self._build_operation(part, index, phase, *times)
                parts.append(part)
                if not part.is_precondition:
                    self._other_operations.append(other)
                problem = problem or refusal
            self._request = build_transact_request(parts)
        else:
            self._request = build_request(planned, self._family, self._sent_context.context)
            if self._is_token_aware:
                as_single_key_request(self._request).ring_version = self._ring_cache.version
        reads_at_home = self.client.route is Route.READS_AT_HOME and not is_write
        self._stays_open = planned.stays_open
        self._transaction_node = self._last_node if planned.stays_open and is_write else None
        if rotates := self.client.route is Route.ROUND_ROBIN:
            self._order.append(self._order.pop(0))  # the next node takes the home node's place
        self._targets_home_node = not planned.stays_open and (
            operation.consistency == "local" or reads_at_home or rotates
        )
        self._deadline_ns = operation.intended_ns + self._timeout_ns
        self._tried_in_round = []
        self._pauses = self._timeouts = self._indeterminate_attempts = 0
        self._error = problem
        if self._deadline_ns - now_ns < self._min_time_left_ns():
            self._error = Expired()
        if self._error is not None:
            return self._give_up(now_ns)
        return self._start_attempt(now_ns, self._choose_first_node(now_ns))

    def _build_operation(
        self,
        planned: PlannedOperation,
        index: int,
        phase: Phase,
        now_ns: int,
        intended_ns: int,
    ) -> tuple[Operation, PlannedOperation, OperationError | None]:
        """Create the history record for a planned operation.

        Returns the record, the planned operation with the values that depend on earlier reads
        filled in, and an error if such a read is missing or ambiguous (otherwise None).
        """
        known = self._key_states.get(planned.key)
        other_key = self._key_states.get(planned.beside) if planned.beside is not None else None
        planned, problem = complete_operation_from_reads(
            planned,
            None if known is None else known.values,
            None if other_key is None else other_key.values,
        )
        is_write = planned.kind.is_write
        carries = is_write and planned.with_context
        self._sent_context = (
            self._contexts.get(planned.key, EMPTY_CONTEXT) if carries else EMPTY_CONTEXT
        )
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
            write_id=format_write_id(planned) if is_write else None,
            update=planned.update.value if planned.applied and planned.update else None,
            transaction=planned.transaction,
            based_on=superseded_write_ids(planned, self._sent_context, known),
            consistency=planned.consistency,
            replicas_asked=planned.replicas if self._family is Family.LEADERLESS else 0,
            attempts=0,
        )
        return operation, planned, problem

    def on_result(self, now_ns: int, result: StorageResponse | OperationError) -> Step:
        """Handle the current attempt's response or error, and return the next step."""
        node, self._node = self._node, None
        assert node is not None, "an attempt is outstanding"
        if not isinstance(result, Unreachable):
            self._failure_detector.clear(node)
        if not isinstance(result, OperationError):
            return self._succeed(now_ns, node, result)
        self._error = result
        if result.definite:
            return self._on_definite_error(now_ns, node, result)
        if not self._follows_leader and self.client.tracks_timeouts:
            assert self._operation is not None, "an operation is in progress"
            # The adapter of a real database reports a node's silence as this error.
            if isinstance(result, Indefinite) and result.code == "TIMEOUT":
                self._slow_nodes.record_silence(now_ns, node)
            self._slow_nodes.record_slow(now_ns, node, is_write=self._operation.kind.is_write)
        return self._on_indeterminate_error(now_ns, node)

    def on_timeout(self, now_ns: int) -> Step:
        """Handle the current attempt's timeout: suspect its node, and return the next step."""
        node, self._node = self._node, None
        assert node is not None, "an attempt is outstanding"
        self._timeouts += 1
        self._failure_detector.suspect(now_ns, node, self._leader_cache.terms())
        if self.client.tracks_timeouts:
            self._slow_nodes.record_silence(now_ns, node)
        self._error = Indefinite("TIMEOUT", f"no answer from {node} in time")
        return self._on_indeterminate_error(now_ns, node)

    def resume(self, now_ns: int) -> Step:
        """Return the operation's next step after the pause of a ``Wait`` step has ended."""
        assert self._operation is not None, "an operation is in progress"
        assert self._node is None, "no attempt is outstanding"
        self._tried_in_round = []
        node = self._next_node or self._next_untried_node(now_ns)
        assert node is not None, "a new round always has a node to try"
        return self._attempt_if_time_left(now_ns, node)

    def abandon(self) -> Operation | None:
        """Abandon the running operation at the end of a run; return it, or None if idle.

        A write that may have reached a node keeps the outcome ``unknown``. A write that was only
        ever definitely refused, and every read, gets ``fail``. ``complete_ns`` stays None.
        """
        operation, self._operation = self._operation, None
        may_have_arrived = self._node is not None or self._indeterminate_attempts
        self._node = None
        if operation is None:
            return None
        if not (may_have_arrived and operation.kind.is_write):
            operation.outcome = Outcome.FAIL
        if self._error is not None:
            operation.error, operation.message = self._error.reason, self._error.message
        copy_outcome(operation, self._other_operations)
        return operation

    def pop_other_transaction_operations(self) -> list[Operation]:
        """Take the transaction's operations other than the one in ``FinishedOperation``."""
        others, self._other_operations = self._other_operations, []
        return others

    # Routing.

    @property
    def _required_node(self) -> NodeId | None:
        """The only node to contact, if any: that of an open transaction, or a pinned home node."""
        return self._transaction_node or (self.client.home if self._pinned else None)

    def _choose_first_node(self, now_ns: int) -> NodeId:
        if self._required_node is not None:
            return self._required_node
        leader = None if self._targets_home_node else self._range_leader.node
        if leader is not None and self._is_hint_usable(now_ns, leader):
            return leader
        if not self._follows_leader and not self._targets_home_node:
            for candidate in self._ring_cache.replicas_first(self._first_key, self._order):
                slow = self._slow_nodes.is_slow(now_ns, candidate)
                if not slow and not self._failure_detector.is_suspected(now_ns, candidate):
                    return candidate
        self._last_node = self._order[-1]  # the home node is next in turn
        node = self._next_untried_node(now_ns)
        assert node is not None, "a new round always has a node to try"
        return node

    def _next_untried_node(self, now_ns: int) -> NodeId | None:
        """Return the next node not yet tried since the last pause, or None if none is left.

        Suspected nodes are skipped. Only if all nodes are suspected is one of them tried.
        """
        start = self._order.index(self._last_node) + 1
        turn = [*self._order[start:], *self._order[:start]]
        if self._required_node is not None:
            turn = [self._required_node]
        is_suspected = self._failure_detector.is_suspected
        for node in turn:
            if node not in self._tried_in_round and not is_suspected(now_ns, node):
                return node
        return None if self._tried_in_round else turn[0]

    def _is_hint_usable(self, now_ns: int, node: NodeId) -> bool:
        if node in self._tried_in_round or node not in self._order:
            return False
        lead = self._range_leader
        return not self._failure_detector.should_ignore_hint(
            now_ns, node, lead.first_key, lead.term
        )

    def _apply_leader_hint(self, refused_by: NodeId, error: NotLeader) -> None:
        """Update the leader cache from a redirect, unless its term is outdated (Raft §5.1)."""
        assert self._operation is not None, "an operation is in progress"
        hinted = self._leader_cache.range_starting_at(error.first_key)
        self._range_leader = self._leader_cache.range_containing(self._first_key)
        if self._range_leader.node == refused_by:
            self._range_leader.node = None
        if error.term < hinted.term:
            return
        if error.leader and error.leader != refused_by:
            hinted.node = error.leader
            if error.leader in self._spares and error.leader not in self._order:
                self._order.append(error.leader)
        elif error.term > hinted.term:
            hinted.node = None
        hinted.term = error.term

    def _learn_ring(self, ring: storage_pb2.Ring) -> None:
        self._ring_cache.update(ring)
        if self._spares and not self.client.local_nodes:
            members = {node for partition in ring.partitions for node in partition.replicas}
            self._order += sorted(members.intersection(self._spares).difference(self._order))

    # How an attempt or an operation begins and ends.

    def _min_time_left_ns(self) -> int:
        """Return how much of its timeout an operation must have left in order to be started.

        Half of the timeout is always enough, so that a client notices when a slow cluster recovers.
        """
        return max(MILLISECOND_NS, min(2 * self._last_latency_ns, self._timeout_ns // 2))

    def _start_attempt(self, now_ns: int, node: NodeId) -> Attempt:
        assert self._operation is not None, "an operation is in progress"
        assert self._request is not None, "the operation has a request"
        left_ns = self._deadline_ns - now_ns
        if self._retries > 0 or not self._operation.kind.is_write:
            wait_ns = max(self._attempt_timeout_ns_min, 2 * self._last_latency_ns)
            left_ns = min(left_ns, wait_ns << self._timeouts)
        self._operation.attempts += 1
        if self._operation.attempts > 1:
            self._operation.turned_ns = now_ns
        else:
            self._first_node = node
        self._node = self._last_node = node
        self._attempt_start_ns = now_ns
        self._next_node = None
        self._tried_in_round.append(node)
        margin_ns = min(left_ns // 10, ANSWER_MARGIN_NS_MAX)
        stays_open = self.client.name if self._stays_open else ""
        return Attempt(
            node,
            self._request,
            left_ns - margin_ns,
            now_ns + left_ns,
            stays_open,
            self._deadline_ns - now_ns,
        )

    def _attempt_if_time_left(self, now_ns: int, node: NodeId) -> Step:
        if self._deadline_ns - now_ns < MILLISECOND_NS:
            return self._give_up(now_ns)
        return self._start_attempt(now_ns, node)

    def _try_next_node(self, now_ns: int) -> Step:
        node = self._next_untried_node(now_ns)
        return self._back_off(now_ns) if node is None else self._attempt_if_time_left(now_ns, node)

    def _back_off(self, now_ns: int, next_node: NodeId | None = None) -> Step:
        pause_ns = RETRY_PAUSES_NS[min(self._pauses, len(RETRY_PAUSES_NS) - 1)]
        if isinstance(self._error, Overloaded):  # rejecting requests also costs the node time
            pause_ns = OVERLOAD_BACKOFF_NS << self._pauses
        until_ns = now_ns + pause_ns
        if until_ns + MILLISECOND_NS > self._deadline_ns:
            return self._give_up(now_ns)
        self._pauses += 1
        self._next_node = next_node
        return Wait(until_ns)

    def _on_definite_error(self, now_ns: int, node: NodeId, error: OperationError) -> Step:
        match error:
            case NotLeader():
                return self._on_redirect(now_ns, node, error)
            case Unreachable():
                if self._range_leader.node == node:
                    self._range_leader.node = None
                if self._transaction_node is None:
                    return self._try_next_node(now_ns)
            case Overloaded():
                if self._family is Family.LEADER:  # the others would only redirect us here
                    return self._back_off(now_ns, next_node=node)
                return self._try_next_node(now_ns)
            case QuorumUnreachable() if self._family is Family.LEADERLESS and self._may_resend:
                if self._required_node is None:
                    return self._try_next_node(now_ns)
        # Includes QuorumUnreachable. Another node might reach a quorum. But across a partition the
        # write would time out with an unknown outcome, whereas now it has definitely failed.
        return self._give_up(now_ns)

    def _on_redirect(self, now_ns: int, node: NodeId, error: NotLeader) -> Step:
        assert self._operation is not None, "an operation is in progress"
        self._operation.redirects += 1
        self._apply_leader_hint(node, error)
        if self._required_node is not None:
            return self._give_up(now_ns)
        leader = self._range_leader.node
        if leader is not None and self._is_hint_usable(now_ns, leader):
            return self._attempt_if_time_left(now_ns, leader)
        return self._back_off(now_ns)

    def _on_indeterminate_error(self, now_ns: int, node: NodeId) -> Step:
        assert self._operation is not None, "an operation is in progress"
        if self._range_leader.node == node:
            self._range_leader.node = None
        if self._operation.kind.is_write:
            if not self._retries:
                return self._give_up(now_ns)
            self._indeterminate_attempts += 1
            self._operation.repeats += 1
        return self._try_next_node(now_ns)

    @property
    def _retries(self) -> int:
        """How many more times the current write may be resent after an unknown outcome."""
        allowed = self.client.retries if self._may_resend else 0
        return allowed - self._indeterminate_attempts

    def _record_first_node(self, operation: Operation) -> None:
        if operation.attempts and self._first_node != operation.node:
            operation.first_node = self._first_node

    def _give_up(self, now_ns: int) -> FinishedOperation:
        operation, error = self._operation, self._error
        assert operation is not None, "an operation is in progress"
        assert error is not None, "giving up requires an error"
        self._operation = None
        definite = not operation.kind.is_write or (
            error.definite and not self._indeterminate_attempts
        )
        operation.outcome = Outcome.FAIL if definite else Outcome.UNKNOWN
        operation.complete_ns = now_ns
        operation.node = self._last_node if operation.attempts else None
        self._record_first_node(operation)
        operation.error, operation.message = error.reason, error.message
        if isinstance(error, NotLeader | LeadershipLost):
            operation.term = error.term
        copy_outcome(operation, self._other_operations)
        if operation.kind is OperationKind.GET:
            for part in (operation, *self._other_operations):
                self._key_states.pop(part.key, None)
        pointless = isinstance(error, Conflict | Expired | InvalidRequest | NothingRead)
        return FinishedOperation(operation, 0 if pointless else FAILURE_BACKOFF_NS)

    def _succeed(self, now_ns: int, node: NodeId, response: StorageResponse) -> FinishedOperation:
        operation = self._operation
        assert operation is not None, "an operation is in progress"
        self._operation = None
        self._last_latency_ns = now_ns - self._attempt_start_ns
        if not self._follows_leader:
            self._slow_nodes.record(
                now_ns, node, self._last_latency_ns, is_write=operation.kind.is_write
            )
        operation.outcome = Outcome.OK
        operation.complete_ns = now_ns
        record_response(operation, response, node)
        self._record_first_node(operation)
        if self._is_token_aware and response.served.HasField("ring"):
            self._learn_ring(response.served.ring)
        if (carried := context_after_response(operation, response, self._sent_context)) is not None:
            self._contexts[operation.key] = carried
        if isinstance(response, storage_pb2.TransactResponse):
            parts = (operation, *self._other_operations)
            record_reads(parts, response)
            copy_outcome(operation, self._other_operations)
            # Transactional writes return no context, but still invalidate older contexts.
            reads = response.reads or [storage_pb2.GetResponse()] * len(parts)
            for part, read in zip(parts, reads, strict=True):
                self._contexts[part.key] = (
                    context_after_response(part, read, self._sent_context) or EMPTY_CONTEXT
                )
                self._key_states[part.key] = known_key_state_after_operation(part)
        self._key_states[operation.key] = known_key_state_after_operation(operation)
        if self._follows_leader and not self._targets_home_node:
            term = operation.term or 0
            lead = self._leader_cache.range_starting_at(response.served.first_key)
            # Followers may serve reads too, so a read does not show which node leads.
            if term >= lead.term and (operation.kind.is_write or lead.node is None):
                lead.node, lead.term = node, term
        return FinishedOperation(operation, 0)
