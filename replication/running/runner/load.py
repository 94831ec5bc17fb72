"""The load generator: runs the sessions of all clients, each a sequence of operations.

In an open loop an operation starts when it is due. If its client is busy, an extra client sends it
(``extra_clients``); with a fixed number of clients, it waits. Latency always counts from the due
time, which ``schedule`` postpones if this process cannot keep up. In a closed loop an operation
starts when the previous one has completed.

There is no task per client or per operation: a client is an object that is called when a response
arrives or a timer fires.
"""

import asyncio
import gc
from array import array
from collections import deque
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from itertools import cycle
from typing import Any, Protocol, TypeAlias

from replication.errors import OperationError, Unreachable
from replication.history import (
    CPU_SHARE_MAX,
    SEND_LAG_NS_P99_MAX,
    DriverReport,
    Operation,
    Outcome,
    Phase,
    extra_client_name,
)
from replication.plan.model import CLIENTS_MAX, PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.promises import Promises
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family, StorageResponse
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.client.conflict_retries import RetryingOperations
from replication.running.client.locations import Locations
from replication.running.client.probes import Probe
from replication.running.client.routing import Topology
from replication.running.client.session import FinishedOperation, Session, Step
from replication.running.client.timestamps import ClientTimestamps
from replication.running.runner.extra_clients import OperationQueue, split_arrivals
from replication.running.runner.schedule import ArrivalSchedule
from replication.system import Clock, Connection

QUEUED_NS_MIN = MILLISECOND_NS  # a shorter wait for a busy client is not reported
DELAYED_FRACTION_MAX = 0.01  # of the load's duration; a longer delay has lowered its rate

Work: TypeAlias = tuple[Session, Iterator[PlannedOperation]]
PrepareClient: TypeAlias = Callable[[PlannedClient, Iterator[PlannedOperation]], Work]


class LoadTarget(Protocol):
    """The part of ``replication.system.System`` that the load generator needs."""

    @property
    def clock(self) -> Clock:
        """The clock from which the timestamps in the history are taken."""

    def connect(self, client: str, sink: AttemptSink) -> Connection:
        """Return the connection of ``client`` to the nodes; results go to ``sink``."""


@dataclass(slots=True)
class LoadWindow:
    """The time span in which operations may start, and the phase of the run they belong to.

    Times are in nanoseconds since the start of the run.
    """

    start_ns: int  # due times count from here
    end_ns: int | None  # no operation starts later; None: until the plan ends
    phase: Phase
    measure_start_ns: int = 0  # earlier operations of a load are warm-up
    completes_updates: bool = False  # an update or a transaction that has begun continues later

    def has_ended(self, time_ns: int) -> bool:
        return self.end_ns is not None and time_ns >= self.end_ns

    def phase_at(self, sent_ns: int) -> Phase:
        """Return the phase of an operation that is sent at ``sent_ns``.

        Its due time does not matter, because a backlog of the warm-up can last for the whole run.
        """
        warm_up = sent_ns < self.measure_start_ns and self.phase is Phase.LOAD
        return Phase.WARMUP if warm_up else self.phase


def session_factory(
    plan: Plan, family: Family, promises: Promises
) -> Callable[[PlannedClient], Session]:
    """Return a function that creates the sessions of the workload on the side ``family``."""
    topology = Topology.of(family, promises, plan.nodes, plan.spares)
    if plan.route(family) is Route.PLAIN:
        topology = replace(topology, emulates_forwarding=plan.emulates_forwarding(family))
    locations, timeout_ns = Locations(plan), plan.timing.operation_timeout_ns

    def create(client: PlannedClient) -> Session:
        return Session(client, topology, timeout_ns, locations.state_of(client))

    return create


def workload_sessions(plan: Plan, family: Family, promises: Promises) -> list[Session]:
    """Return a session for each planned client of the workload on the side ``family``."""
    return [*map(session_factory(plan, family, promises), plan.clients_of(family, promises))]


class LoadDriver:
    """Runs client sessions against a cluster, and records the outcome of every operation."""

    def __init__(self, target: LoadTarget, timestamps: ClientTimestamps | None = None) -> None:
        """Without ``timestamps``, the nodes assign the timestamps of last-write-wins."""
        self.target = target
        self.timestamps = timestamps
        self.clock = target.clock
        self.schedule = ArrivalSchedule(self.clock)
        self.operations: list[Operation] = []  # in the order in which they completed
        self.counts = dict.fromkeys(Outcome, 0)
        self.sent = 0
        self.unsent = 0  # planned before the end of the load, but not started by then
        self.failure: BaseException | None = None  # an internal error that ended the load
        self.active_clients = 0
        self.is_running = False
        # While this is set, an open loop skips its arrivals. Updates that have begun still end.
        self.is_suspended = False
        self.send_lags_ns = array("q")  # send lag of operations started by a timer
        self.queue_times_ns = array("q")  # of operations that waited for their busy client
        self.extra_clients = 0
        self._sent_before = 0  # operations that ``report`` leaves out
        self._clients: Sequence[_Requester] = ()
        self._idle = asyncio.Event()

    async def run(self, work: Iterable[Work], window: LoadWindow) -> None:
        """Run the sessions within ``window`` and wait until every operation has ended.

        That takes at most one operation timeout after the window's end, unless clients complete
        an update or retry a conflict. On cancellation, operations in progress stay in the history
        without a completion (see ``Session.abandon``).
        """
        await self._run([_Client(self, *session_work, window) for session_work in work], window)

    def with_extra_clients(
        self,
        planned: Sequence[tuple[PlannedClient, Iterator[PlannedOperation]]],
        prepare: PrepareClient,
        window: LoadWindow,
    ) -> Callable[[], Coroutine[Any, Any, None]]:
        """Return a function like ``run`` for an open loop that adds clients, up to ``CLIENTS_MAX``.

        The planned clients are created now, since thousands of them would delay the first requests.
        """
        size_max = CLIENTS_MAX // len(planned)
        pools = []
        for client, operations in planned:
            pools.append(ClientPool(self, client, prepare, window, size_max))
            pools[-1].assign(operations)
        return partial(self.run_pools, pools, window)

    async def run_pools(self, pools: "Sequence[ClientPool]", window: LoadWindow) -> None:
        """Like ``run``, for the operations that were assigned to ``pools``."""
        await self._run(pools, window)

    async def run_rotation(self, rotation: "ClientRotation", in_flight: int) -> None:
        """Like ``run``, with ``in_flight`` of the clients of ``rotation`` busy at a time."""
        await self._run([rotation] * in_flight, rotation.window)

    async def _run(self, clients: "Sequence[_Requester]", window: LoadWindow) -> None:
        self.schedule = ArrivalSchedule(self.clock, window.end_ns)
        self._clients = clients
        self._idle.clear()
        self.active_clients = len(self._clients)
        if not self._clients:
            return
        self.is_running = True
        for client in self._clients:
            client.start()
        try:
            await self._idle.wait()
        finally:
            self.is_running = False
            for client in self._clients:
                client.stop()
        if self.failure is not None:
            raise self.failure

    def record(self, operation: Operation) -> None:
        self.operations.append(operation)
        self.counts[operation.outcome] += 1

    def reset_counts(self) -> None:
        """Reset the counters behind ``counts`` and ``report``, keeping the recorded operations."""
        self.counts = dict.fromkeys(Outcome, 0)
        self._sent_before = self.sent

    def reset_report(self) -> None:
        """Let ``report`` cover only the operations that start from now on."""
        self._sent_before = self.sent
        self.send_lags_ns, self.queue_times_ns = array("q"), array("q")

    def mark_client_finished(self) -> None:
        self.active_clients -= 1
        if not self.active_clients:
            self._idle.set()

    def fail(self, error: BaseException) -> None:
        """Abort the load because of an internal error, which ``run`` then raises."""
        self.failure = error
        self._idle.set()

    def report(self, cpu_seconds: float, seconds: float) -> DriverReport:
        """Return statistics on how closely this driver kept to the workload's schedule.

        ``cpu_seconds`` is the CPU time that the driver used during ``seconds`` of elapsed time.
        """
        lags = sorted(self.send_lags_ns)
        p50, p99 = (lags[int(len(lags) * quantile)] if lags else 0 for quantile in (0.5, 0.99))
        cpu_share = cpu_seconds / seconds if seconds > 0 else 0.0
        sent = self.sent - self._sent_before
        is_limit = self.schedule.delay_ns > DELAYED_FRACTION_MAX * seconds * SECOND_NS > 0
        return DriverReport(
            planned=sent + self.unsent,
            sent=sent,
            send_lag_ns_p50=p50,
            send_lag_ns_p99=p99,
            cpu_share=round(cpu_share, 4),
            generator_bound=p99 > SEND_LAG_NS_P99_MAX or cpu_share > CPU_SHARE_MAX,
            clients=len(self._clients) if lags else 0,
            extra_clients=self.extra_clients,
            queued=len(self.queue_times_ns),
            queued_ns_max=max(self.queue_times_ns, default=0),
            limit_per_s=sent / seconds if is_limit else None,
        )


class ClientPool:
    """Assigns each arrival of one planned client to that client, or else to an extra one."""

    def __init__(
        self,
        driver: LoadDriver,
        client: PlannedClient,
        prepare: PrepareClient,
        window: LoadWindow,
        size_max: int,
    ) -> None:
        self._driver = driver
        self._client = client
        self._arrivals: Iterator[tuple[int, list[PlannedOperation]]] = iter(())
        self._prepare = prepare
        self._window = window
        self._size_max = size_max
        self._members: list[tuple[_Client, OperationQueue]] = []
        self._stopped = False
        self._add_member(client)

    def assign(self, planned: Iterator[PlannedOperation]) -> None:
        """Set the operations of the next run. The clients keep their sessions between runs."""
        self._arrivals = split_arrivals(planned)

    def start(self) -> None:
        self._stopped = False
        self._schedule_next_arrival()

    def stop(self) -> None:
        self._stopped = True
        for member, _ in self._members:
            member.stop()

    def _add_member(self, client: PlannedClient) -> None:
        queue = OperationQueue(client.name)
        member = _Client(self._driver, *self._prepare(client, queue), self._window)
        self._members.append((member, queue))

    def _schedule_next_arrival(self) -> None:
        offset_ns, operations = next(self._arrivals, (0, None))
        due_ns = self._window.start_ns + offset_ns
        if operations is None or self._window.has_ended(due_ns):
            self._driver.mark_client_finished()
        else:
            self._driver.schedule.at(due_ns, partial(self._on_arrival, operations))

    def _on_arrival(self, operations: list[PlannedOperation], due_ns: int) -> None:
        if self._stopped:
            return
        try:
            if self._window.has_ended(due_ns):
                self._driver.unsent += len(operations)
                self._driver.unsent += sum(len(later) for _, later in self._arrivals)
                self._driver.mark_client_finished()
                return
            member, queue = self._choose_member()
            if member.is_running:
                queue.pending.extend(operations)
            else:
                # This drops the rest of a transaction that the end of the load has cut short.
                queue.pending = deque(operations)
                member.restart(due_ns)
            self._schedule_next_arrival()
        except Exception as error:
            # Called by the loop, where an error would be lost.
            self._driver.fail(error)

    def _choose_member(self) -> "tuple[_Client, OperationQueue]":
        """Return the first idle client, or a new one; in a full pool, the least busy one."""
        for entry in self._members:
            if not entry[0].is_running:
                return entry
        if len(self._members) >= self._size_max:
            return min(self._members, key=lambda entry: len(entry[1].pending))
        name = extra_client_name(self._client.name, len(self._members))
        self._add_member(replace(self._client, name=name))
        self._driver.extra_clients += 1
        return self._members[-1]


class _Client:
    """Drives one client session through its planned operations, one at a time."""

    def __init__(
        self,
        driver: LoadDriver,
        session: Session,
        planned: Iterator[PlannedOperation],
        window: LoadWindow,
    ) -> None:
        self._driver = driver
        self._session = session
        self._planned = planned
        self._retries = planned if isinstance(planned, RetryingOperations) else None
        self._window = window
        self._clock = driver.clock
        self._connection = driver.target.connect(session.client.name, self)
        self._attempt: Attempt | None = None  # the outstanding attempt
        self._timeout_check_ns: int | None = None  # time of the next timeout check
        self.is_running = False
        self._idle_since_ns = 0  # when the previous operation ended
        self._skips_arrival = False  # the latest arrival was due while the load was suspended
        self._transaction = "", 0, window.phase  # id, intended start and phase of the latest one

    def start(self) -> None:
        self.is_running = True
        self._run_steps(self._start_next_operation, self._session.client.think_ns)

    def restart(self, due_ns: int) -> None:
        """Run the operations that this idle client was just given; the first is due already."""
        self.is_running = True
        self._driver.active_clients += 1
        self._on_operation_due(next(self._planned), due_ns)

    def stop(self) -> None:
        """Stop this client. An operation in progress is recorded without a completion time."""
        self.is_running = False
        self._attempt = None
        operation = self._session.abandon()
        if operation is not None:
            self._record(operation)

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Pass the result of ``attempt`` to the session, unless the attempt was given up."""
        if attempt is self._attempt:
            self._attempt = None
            self._run_steps(self._session.on_result, self._clock.now_ns(), result)

    def _check_deadline(self, when_ns: int) -> None:
        """Time out the outstanding attempt if its deadline has passed.

        Most attempts are answered in time, so a client keeps one timer instead of one per attempt.
        """
        if when_ns != self._timeout_check_ns:
            return
        self._timeout_check_ns = None
        if self._attempt is None:
            return
        if self._attempt.deadline_ns > when_ns:
            self._schedule_timeout_check(self._attempt.deadline_ns)
            return
        self._attempt = None
        self._run_steps(self._session.on_timeout, self._clock.now_ns())

    def _schedule_timeout_check(self, when_ns: int) -> None:
        self._timeout_check_ns = when_ns
        self._clock.at(when_ns, partial(self._check_deadline, when_ns))

    def _resume(self) -> None:
        self._run_steps(self._session.resume, self._clock.now_ns())

    def _run_steps(self, first_step: Callable[..., Step | None], *arguments: Any) -> None:
        """Run the session's steps, from ``first_step`` on, until one waits for a reply or timer."""
        if not self.is_running:
            return
        try:
            step = first_step(*arguments)
            if not self._session.prober.is_idle:
                for probe in self._session.prober.take_due(self._clock.now_ns()):
                    _ProbeSender(self._driver, self._session).send(probe)
            while step is not None:
                if isinstance(step, FinishedOperation):
                    self._record(step.operation)
                    step = self._on_finished(step)
                elif isinstance(step, Attempt):
                    step = self._submit(step)
                else:
                    self._clock.at(step.until_ns, self._resume)
                    return
        except Exception as error:
            # Called by the loop or by a stream, where an error would be lost.
            self._driver.fail(error)

    def _submit(self, attempt: Attempt) -> Step | None:
        """Send ``attempt``, and return None to wait, or the next step if it was not sent."""
        self._attempt = attempt
        connection = self._connection
        if attempt.via:
            connection = self._driver.target.connect(attempt.via, self)
        if not connection.submit(attempt):
            self._attempt = None
            return self._session.on_result(self._clock.now_ns(), Unreachable(attempt.node))
        if self._timeout_check_ns is None or self._timeout_check_ns > attempt.deadline_ns:
            self._schedule_timeout_check(attempt.deadline_ns)
        return None

    def _on_finished(self, finished: FinishedOperation) -> Step | None:
        """Return the first step of the next operation, or None to wait."""
        self._idle_since_ns = finished.operation.complete_ns or 0
        pause_ns = self._retries.schedule_retry(finished.operation) if self._retries else None
        if pause_ns is None:
            pause_ns = max(finished.backoff_ns, self._session.client.think_ns)
        return self._start_next_operation(pause_ns)

    def _record(self, operation: Operation) -> None:
        """Record an operation that has ended, and the other operations of its transaction."""
        self._driver.record(operation)
        if operation.transaction is not None:
            for other in self._session.recorder.pop_other_transaction_operations():
                self._driver.record(other)

    def _start_next_operation(self, pause_ns: int) -> Step | None:
        """Start the next planned operation if it is due, and return its first step.

        Returns None if the operation was scheduled for later, or if the client has finished. An
        operation without a planned time is delayed by ``pause_ns``.
        """
        window = self._window
        planned = next(self._planned, None)
        now_ns = self._clock.now_ns()
        end_ns = None if planned and self._must_run(planned) else window.end_ns
        if planned is None or (end_ns is not None and now_ns >= end_ns):
            self._finish(planned)
            return None
        due_ns = window.start_ns + (planned.due_ns or 0)
        if planned.due_ns is None:
            due_ns = now_ns + pause_ns
        if end_ns is not None and due_ns >= end_ns:
            self._finish(None)
            return None
        if planned.due_ns is not None:
            planned_ns, due_ns = due_ns, due_ns + self._driver.schedule.delay_ns
            if due_ns > now_ns:
                self._driver.schedule.at(planned_ns, partial(self._on_operation_due, planned))
                return None
            self._driver.schedule.record_overdue(planned_ns)
        elif due_ns > now_ns:
            self._clock.at(due_ns, partial(self._on_operation_due, planned, due_ns))
            return None
        if self._idle_since_ns - due_ns > QUEUED_NS_MIN:
            self._driver.queue_times_ns.append(self._idle_since_ns - due_ns)
        return self._begin_operation(planned, now_ns, due_ns)

    def _must_run(self, planned: PlannedOperation) -> bool:
        """Return whether ``planned`` starts even after the window has ended.

        If the write after a waiting read were dropped, a cluster that lets its clients wait would
        fail fewer writes than one that refuses them at once.
        """
        if self._retries is not None:
            return self._retries.must_run(planned)
        if not self._window.completes_updates or planned.due_ns is not None:
            return False
        return planned.follows_read or planned.transaction == self._transaction[0]

    def _on_operation_due(self, planned: PlannedOperation, due_ns: int) -> None:
        now_ns = self._clock.now_ns()
        if planned.due_ns is not None:
            if self.is_running and self._window.has_ended(due_ns):
                self._finish(planned)
                return
            self._driver.send_lags_ns.append(now_ns - due_ns)
        self._run_steps(self._begin_operation, planned, now_ns, due_ns)

    def _begin_operation(self, planned: PlannedOperation, now_ns: int, due_ns: int) -> Step | None:
        driver = self._driver
        if planned.due_ns is not None:
            self._skips_arrival = driver.is_suspended
        if self._skips_arrival:
            return self._start_next_operation(0)
        index = driver.sent + 1
        driver.sent += 1 + len(planned.also)
        intended_ns = now_ns if planned.due_ns is None else due_ns
        phase = self._window.phase_at(now_ns)
        if planned.transaction is not None:
            if planned.transaction != self._transaction[0]:
                self._transaction = planned.transaction, intended_ns, phase
            _, intended_ns, phase = self._transaction  # all its operations share these
        timestamp_ns = 0
        if driver.timestamps is not None and planned.kind.is_write:
            timestamp_ns = driver.timestamps.next_ns(self._session.client.home)
        return self._session.begin(
            now_ns,
            planned,
            timestamp_ns=timestamp_ns,
            index=index,
            phase=phase,
            intended_ns=intended_ns,
        )

    def _finish(self, planned: PlannedOperation | None) -> None:
        """Mark this client as finished, and count the operations that were due but never sent.

        ``planned`` is the first operation that was not sent, if there is one.
        """
        if planned is not None and planned.due_ns is not None:
            assert self._window.end_ns is not None, (
                "only a window with an end has unsent operations"
            )
            last_ns = self._window.end_ns - self._window.start_ns
            late = (operation.due_ns for operation in self._planned)
            self._driver.unsent += planned.due_ns < last_ns
            self._driver.unsent += sum(due_ns is not None and due_ns < last_ns for due_ns in late)
        self.is_running = False
        self._driver.mark_client_finished()


class _ProbeSender:
    """Sends the requests of one probe over a client's links. They are not recorded."""

    def __init__(self, driver: LoadDriver, session: Session) -> None:
        self._driver = driver
        self._session = session
        self._connection = driver.target.connect(session.client.name, self)
        self._probe: Probe | None = None

    def send(self, probe: Probe) -> None:
        self._probe = probe
        self._connection.submit(probe.attempt)

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        driver, session = self._driver, self._session
        assert self._probe is not None, "a result follows its request"
        try:
            following = session.prober.on_result(
                driver.clock.now_ns(), self._probe, result, is_leaderless=session.is_leaderless
            )
            if following is not None and driver.is_running:
                self.send(following)
        except Exception as error:
            # Called by the loop or by a stream, where an error would be lost.
            driver.fail(error)


class _RotatingClient(_Client):
    """A client that sends one operation whenever it has its turn."""

    on_idle: Callable[[Operation, int], None]  # called with the operation and the pause after it

    def send_operation(self) -> None:
        self.is_running = True
        now_ns = self._clock.now_ns()
        self._run_steps(self._begin_operation, next(self._planned), now_ns, now_ns)

    def _on_finished(self, finished: FinishedOperation) -> Step | None:
        self.is_running = False
        self.on_idle(finished.operation, finished.backoff_ns)
        return None


class ClientRotation:
    """A closed loop in which the end of an operation lets the next idle client send one.

    So the number of requests in flight can change, while they stay spread over all clients.
    """

    def __init__(self, driver: LoadDriver, work: Iterable[Work], window: LoadWindow) -> None:
        """The clients take turns in the order of ``work``. Their operations must never end."""
        self.window = window
        self._driver = driver
        self._clients = [_RotatingClient(driver, *each, window) for each in work]
        for client in self._clients:
            client.on_idle = self._on_idle
        self._turns = cycle(self._clients)
        self._is_stopped = True
        self._in_flight_max = len(self._clients)

    def resize(self, in_flight: int) -> None:
        """Change the number in flight while the loop runs. It falls as requests end."""
        if self._is_stopped or self.window.has_ended(self._driver.clock.now_ns()):
            return
        self._in_flight_max = in_flight
        for _ in range(in_flight - self._driver.active_clients):
            self._driver.active_clients += 1
            self._send_next()

    def start(self) -> None:
        """Add a request in flight. There must be an idle client for it."""
        self._is_stopped = False
        self._send_next()

    def stop(self) -> None:
        if not self._is_stopped:
            self._is_stopped = True
            for client in self._clients:
                client.stop()

    def _on_idle(self, operation: Operation, pause_ns: int) -> None:
        clock = self._driver.clock
        due_ns = clock.now_ns() + pause_ns
        if self.window.has_ended(due_ns) or self._driver.active_clients > self._in_flight_max:
            self._driver.mark_client_finished()
        elif operation.outcome is Outcome.OK:
            self._send_next()
        else:
            # An operation can fail without waiting, so a direct call could recurse without end.
            clock.at(due_ns, self._send_next)

    def _send_next(self) -> None:
        if self._is_stopped:
            return
        client = next(self._turns)
        while client.is_running:
            client = next(self._turns)
        client.send_operation()


_Requester: TypeAlias = _Client | ClientPool | ClientRotation


@contextmanager
def garbage_collector_disabled() -> Iterator[None]:
    """Disable the garbage collector while the history grows.

    A full collection over the history would stall every client for tens of milliseconds.
    """
    if not gc.isenabled():
        yield
        return
    gc.collect()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
