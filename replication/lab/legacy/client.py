"""The client of lock formats 1 to 4: it learns alone, and tries the nodes round-robin.

It lacks token-aware routing and open transactions, which no lab uses. It shares no constant with
today's client, so tuning that one changes no grade.
"""

from collections import Counter
from dataclasses import dataclass
from functools import partial

from replication.client.attempts import Attempt, Wait
from replication.client.recording import Recorder
from replication.client.routing import Topology
from replication.client.session import FinishedOperation, Session, Step
from replication.errors import (
    Conflict,
    Expired,
    Indefinite,
    InvalidRequest,
    NothingRead,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumUnreachable,
    Unreachable,
)
from replication.history import Operation, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import MILLISECOND_NS, Family, NodeId, StorageResponse

_ROUND_TRIPS_PER_OPERATION = 3
_RETRY_PAUSES_NS = tuple(pause_ms * MILLISECOND_NS for pause_ms in (5, 10, 20, 40))
_OVERLOAD_BACKOFF_NS = 50 * MILLISECOND_NS
_FAILURE_BACKOFF_NS = 20 * MILLISECOND_NS
_ATTEMPT_TIMEOUT_NS_MIN = 250 * MILLISECOND_NS
_ANSWER_MARGIN_NS_MAX = 50 * MILLISECOND_NS
_SUSPICION_NS = 500 * MILLISECOND_NS
_SUSPICION_NS_MAX = 4_000 * MILLISECOND_NS
_SLOW_MARGIN_NS = 20 * MILLISECOND_NS
_AVOID_NS = 10_000 * MILLISECOND_NS


@dataclass(slots=True)
class _RangeLeader:
    first_key: str
    node: NodeId | None = None
    term: int = 0


@dataclass(slots=True)
class _Suspicion:
    since_ns: int
    timeouts: int
    terms: dict[str, int]  # of each range, at the last timeout


class _SlowNodes:
    """Avoids a node after two responses in a row that took four times as long as usual."""

    def __init__(self, network_ns: int) -> None:
        self._margin_ns = _SLOW_MARGIN_NS + network_ns
        self._usual_ns: dict[bool, int] = {}  # of writes (True) and of reads
        self._streaks: Counter[tuple[NodeId, bool]] = Counter()
        self._avoid_until_ns: dict[NodeId, int] = {}

    def record(self, now_ns: int, node: NodeId, is_write: bool, latency_ns: int) -> None:
        usual_ns = self._usual_ns.get(is_write, latency_ns)
        if latency_ns > 4 * usual_ns + self._margin_ns:
            self.record_slow(now_ns, node, is_write)
        else:
            self._usual_ns[is_write] = usual_ns + (latency_ns - usual_ns) // 8
            del self._streaks[node, is_write]

    def record_slow(self, now_ns: int, node: NodeId, is_write: bool) -> None:
        self._streaks[node, is_write] += 1
        if self._streaks[node, True] + self._streaks[node, False] >= 2:
            self._avoid_until_ns[node] = now_ns + _AVOID_NS

    def record_silence(self, now_ns: int, node: NodeId) -> None:
        if not self.is_slow(now_ns, node):
            self._avoid_until_ns.clear()

    def is_slow(self, now_ns: int, node: NodeId) -> bool:
        return self._avoid_until_ns.get(node, now_ns) > now_ns


class LegacySession(Session):
    """Replaces all of a session's policy. With ``tracks_timeouts``, a timeout counts as slow."""

    def __init__(
        self,
        client: PlannedClient,
        topology: Topology,
        operation_timeout_ns: int,
        *,
        round_trip_ns: int,
        tracks_timeouts: bool,
    ) -> None:
        self.client = client
        self.recorder = Recorder(topology.family)
        self._timeout_ns = operation_timeout_ns
        self._tracks_timeouts = tracks_timeouts
        self._is_leaderless = topology.family is Family.LEADERLESS
        self._follows_leader = not (self._is_leaderless or topology.is_multi_leader)
        self._may_resend = not self._is_leaderless or topology.deduplicates
        self._is_pinned = client.route is Route.PINNED
        nodes = (self._is_leaderless and client.local_nodes) or topology.nodes
        start = nodes.index(client.home)
        self._order = [*nodes[start:], *nodes[:start]]
        self._spares = topology.spares
        self._network_ns = _ROUND_TRIPS_PER_OPERATION * round_trip_ns
        self._last_latency_ns = 0
        self._suspicions: dict[NodeId, _Suspicion] = {}
        self._slow_nodes = _SlowNodes(self._network_ns)
        self._ranges = {"": _RangeLeader("")}  # by first key
        self._is_busy = self._is_in_flight = False
        self._first_node = self._last_node = client.home
        self._next_node: NodeId | None = None  # after the pause
        self._attempt_start_ns = 0

    @property
    def is_busy(self) -> bool:
        return self._is_busy

    def begin(
        self,
        now_ns: int,
        planned: PlannedOperation,
        *,
        index: int,
        phase: Phase,
        intended_ns: int | None = None,
    ) -> Attempt | FinishedOperation:
        intended_ns = now_ns if intended_ns is None else intended_ns
        self._operation, request = self.recorder.begin(planned, index, phase, now_ns, intended_ns)
        self._is_busy, self._is_write = True, planned.kind.is_write
        self._key = min(part.key for part in (planned, *planned.also))
        if rotates := self.client.route is Route.ROUND_ROBIN:
            self._order.append(self._order.pop(0))
        reads_at_home = self.client.route is Route.READS_AT_HOME and not self._is_write
        self._targets_home = planned.consistency == "local" or reads_at_home or rotates
        self._deadline_ns = intended_ns + self._timeout_ns
        self._tried: list[NodeId] = []  # since the last pause
        self._pauses = self._timeouts = 0
        self._error: OperationError | None = None
        needed_ns = max(MILLISECOND_NS, min(2 * self._last_latency_ns, self._timeout_ns // 2))
        if self._deadline_ns - now_ns < needed_ns:
            request = Expired()
        if isinstance(request, OperationError):
            self._error = request
            return self._give_up(now_ns)
        self._request = request
        self._first_node = self._choose_first_node(now_ns)
        return self._start_attempt(now_ns, self._first_node)

    def on_result(self, now_ns: int, result: StorageResponse | OperationError) -> Step:
        node, self._is_in_flight = self._last_node, False
        if not isinstance(result, Unreachable):
            self._suspicions.pop(node, None)
        if not isinstance(result, OperationError):
            return self._succeed(now_ns, node, result)
        self._error = result
        if result.definite:
            return self._on_definite_error(now_ns, node, result)
        if self._tracks_timeouts:
            if isinstance(result, Indefinite) and result.code == "TIMEOUT":
                self._slow_nodes.record_silence(now_ns, node)
            self._slow_nodes.record_slow(now_ns, node, self._is_write)
        return self._on_indefinite_error(now_ns, node)

    def on_timeout(self, now_ns: int) -> Step:
        node, self._is_in_flight = self._last_node, False
        self._timeouts += 1
        before = self._suspicions.get(node)
        terms = {key: leader.term for key, leader in self._ranges.items()}
        self._suspicions[node] = _Suspicion(now_ns, before.timeouts + 1 if before else 1, terms)
        if self._tracks_timeouts:
            self._slow_nodes.record_silence(now_ns, node)
        self._error = Indefinite("TIMEOUT", f"no answer from {node} in time")
        return self._on_indefinite_error(now_ns, node)

    def resume(self, now_ns: int) -> Step:
        self._tried = []
        return self._retry(now_ns, self._next_node or self._next_untried_node(now_ns))

    def abandon(self) -> Operation | None:
        if not self._is_busy:
            return None
        self._record_failure(None, is_indefinite=self._is_in_flight)
        return self._operation

    # Routing.

    @property
    def _leader(self) -> _RangeLeader:
        return self._ranges[max(key for key in self._ranges if key <= self._key)]

    def _forget_leader(self, node: NodeId) -> None:
        if self._leader.node == node:
            self._leader.node = None

    def _usable_leader(self, now_ns: int) -> NodeId | None:
        """Return the known leader, unless it was tried, or has just timed out in its term."""
        leader = self._leader
        if leader.node is None or leader.node in self._tried or leader.node not in self._order:
            return None
        suspicion = self._suspicions.get(leader.node)
        if suspicion is None or now_ns >= suspicion.since_ns + _SUSPICION_NS:
            return leader.node
        return leader.node if leader.term > suspicion.terms.get(leader.first_key, 0) else None

    def _is_suspected(self, now_ns: int, node: NodeId) -> bool:
        if (suspicion := self._suspicions.get(node)) is None:
            return False
        lasting_ns = min(_SUSPICION_NS << (suspicion.timeouts - 1), _SUSPICION_NS_MAX)
        return now_ns < suspicion.since_ns + lasting_ns

    def _choose_first_node(self, now_ns: int) -> NodeId:
        if self._is_pinned:
            return self.client.home
        if not self._targets_home and (leader := self._usable_leader(now_ns)):
            return leader
        nodes = [node for node in self._order if not self._is_suspected(now_ns, node)]
        if not (self._targets_home or self._follows_leader):
            nodes.sort(key=partial(self._slow_nodes.is_slow, now_ns))
        return (nodes or self._order)[0]

    def _next_untried_node(self, now_ns: int) -> NodeId | None:
        start = self._order.index(self._last_node) + 1
        turn = [self.client.home] if self._is_pinned else self._order[start:] + self._order[:start]
        for node in turn:
            if node not in self._tried and not self._is_suspected(now_ns, node):
                return node
        return None if self._tried else turn[0]

    def _apply_hint(self, refused_by: NodeId, error: NotLeader) -> None:
        hinted = self._ranges.setdefault(error.first_key, _RangeLeader(error.first_key))
        self._forget_leader(refused_by)
        if error.term < hinted.term:
            return
        if error.leader and error.leader != refused_by:
            hinted.node = error.leader
            if error.leader in self._spares and error.leader not in self._order:
                self._order.append(error.leader)
        elif error.term > hinted.term:
            hinted.node = None
        hinted.term = error.term

    # Retries.

    @property
    def _has_resends(self) -> bool:
        return self._may_resend and self._operation.repeats < self.client.retries

    def _start_attempt(self, now_ns: int, node: NodeId) -> Attempt:
        wait_ns = left_ns = self._deadline_ns - now_ns
        if self._has_resends or not self._is_write:
            first_ns = max(_ATTEMPT_TIMEOUT_NS_MIN + self._network_ns, 2 * self._last_latency_ns)
            wait_ns = min(left_ns, first_ns << self._timeouts)
        self._operation.attempts += 1
        if self._operation.attempts > 1:
            self._operation.turned_ns = now_ns
        self._last_node, self._attempt_start_ns, self._is_in_flight = node, now_ns, True
        self._tried.append(node)
        margin_ns = min(wait_ns // 10, _ANSWER_MARGIN_NS_MAX)
        return Attempt(node, self._request, wait_ns - margin_ns, now_ns + wait_ns, "", left_ns)

    def _retry(self, now_ns: int, node: NodeId | None) -> Step:
        if node is None:
            return self._back_off(now_ns)
        if self._deadline_ns - now_ns < MILLISECOND_NS:
            return self._give_up(now_ns)
        return self._start_attempt(now_ns, node)

    def _back_off(self, now_ns: int, next_node: NodeId | None = None) -> Step:
        pause_ns = _RETRY_PAUSES_NS[min(self._pauses, len(_RETRY_PAUSES_NS) - 1)]
        if isinstance(self._error, Overloaded):
            pause_ns = _OVERLOAD_BACKOFF_NS << self._pauses
        if now_ns + pause_ns + MILLISECOND_NS > self._deadline_ns:
            return self._give_up(now_ns)
        self._pauses += 1
        self._next_node = next_node
        return Wait(now_ns + pause_ns)

    def _on_definite_error(self, now_ns: int, node: NodeId, error: OperationError) -> Step:
        match error:
            case NotLeader():
                self._operation.redirects += 1
                self._apply_hint(node, error)
                if not self._is_pinned:
                    return self._retry(now_ns, self._usable_leader(now_ns))
            case Unreachable():
                self._forget_leader(node)
                return self._retry(now_ns, self._next_untried_node(now_ns))
            case Overloaded() if self._is_leaderless:
                return self._retry(now_ns, self._next_untried_node(now_ns))
            case Overloaded():
                return self._back_off(now_ns, node)
            case QuorumUnreachable() if self._is_leaderless and self._may_resend:
                if not self._is_pinned:
                    return self._retry(now_ns, self._next_untried_node(now_ns))
        return self._give_up(now_ns)

    def _on_indefinite_error(self, now_ns: int, node: NodeId) -> Step:
        self._forget_leader(node)
        if self._is_write:
            if not self._has_resends:
                return self._give_up(now_ns)
            self._operation.repeats += 1
        return self._retry(now_ns, self._next_untried_node(now_ns))

    # The end of an operation.

    def _record_node(self, node: NodeId) -> None:
        self._operation.node = node
        if node != self._first_node:
            self._operation.first_node = self._first_node

    def _record_failure(self, now_ns: int | None, *, is_indefinite: bool) -> None:
        self._is_busy = False
        unknown = self._is_write and (is_indefinite or self._operation.repeats > 0)
        self.recorder.record_failure(now_ns, self._operation, self._error, may_have_applied=unknown)

    def _give_up(self, now_ns: int) -> FinishedOperation:
        assert self._error is not None, "giving up requires an error"
        if self._operation.attempts:
            self._record_node(self._last_node)
        self._record_failure(now_ns, is_indefinite=not self._error.definite)
        is_final = isinstance(self._error, Conflict | Expired | InvalidRequest | NothingRead)
        return FinishedOperation(self._operation, 0 if is_final else _FAILURE_BACKOFF_NS)

    def _succeed(self, now_ns: int, node: NodeId, response: StorageResponse) -> FinishedOperation:
        self._is_busy, served = False, response.served
        self._last_latency_ns = now_ns - self._attempt_start_ns
        self._slow_nodes.record(now_ns, node, self._is_write, self._last_latency_ns)
        self._record_node(served.node or node)
        self.recorder.record_success(now_ns, self._operation, node, response)
        if self._follows_leader and not self._targets_home:
            leader = self._ranges.setdefault(served.first_key, _RangeLeader(served.first_key))
            if served.term >= leader.term and (self._is_write or leader.node is None):
                leader.node, leader.term = node, served.term
        return FinishedOperation(self._operation, 0)
