"""The load driver: runs the sessions of all clients, each a sequence of operations.

In an open loop an operation starts when it is due, or as soon as its client has completed the
previous one. Latency always counts from the due time, so a stall is charged to every operation that
it delayed. In a closed loop an operation starts when the previous one has completed.

There is no task per client or per operation: a client is an object that is called when a response
arrives or a timer fires.
"""

import asyncio
import gc
from array import array
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from replication.client.session import Attempt, Session, Sink, Step, Wait
from replication.errors import OperationError, Unreachable
from replication.history import (
    CPU_SHARE_MAX,
    SEND_LAG_NS_P99_MAX,
    DriverReport,
    Operation,
    Outcome,
    Phase,
)
from replication.plan.model import PlannedOperation
from replication.protocol import StorageResponse
from replication.system import Clock, Connection


class Target(Protocol):
    """The part of ``replication.system.System`` that the load driver needs."""

    @property
    def clock(self) -> Clock:
        """The clock of the history's timestamps."""

    def connect(self, client: str, sink: Sink) -> Connection:
        """Return the connection of ``client`` to the nodes; results go to ``sink``."""


@dataclass(slots=True)
class Window:
    """When operations may start, and their phase. Times as in the history."""

    start_ns: int  # due times count from here
    end_ns: int | None  # no operation starts later; None: until the plan ends
    phase: Phase
    measure_start_ns: int = 0  # earlier operations of a load are warm-up

    def phase_at(self, intended_ns: int) -> Phase:
        """Return the phase of an operation that was meant to start then."""
        warm_up = self.phase is Phase.LOAD and intended_ns < self.measure_start_ns
        return Phase.WARMUP if warm_up else self.phase


class Driver:
    """Runs sessions against a target and records the outcome of every operation."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.clock = target.clock
        self.operations: list[Operation] = []  # in the order in which they completed
        self.counts = dict.fromkeys(Outcome, 0)
        self.sent = 0
        self.unsent = 0  # due before the end of the load, but their client was busy until then
        self.failure: BaseException | None = None  # an internal error that ended the load
        self.active = 0
        self.lags_ns = array("q")  # send lag of operations started by a timer
        self._sent_before = 0  # operations that ``report`` leaves out
        self._clients: list[_Client] = []
        self._idle = asyncio.Event()

    async def run(
        self, work: Iterable[tuple[Session, Iterator[PlannedOperation]]], window: Window
    ) -> None:
        """Run the sessions within ``window`` and wait until every operation has ended.

        That takes at most one operation timeout after the window's end. On cancellation, operations
        in progress stay in the history without a completion (see ``Session.abandon``).
        """
        self._clients = [_Client(self, *session_work, window) for session_work in work]
        self._idle.clear()
        self.active = len(self._clients)
        if not self._clients:
            return
        for client in self._clients:
            client.start()
        try:
            await self._idle.wait()
        finally:
            for client in self._clients:
                client.stop()
        if self.failure is not None:
            raise self.failure

    def record(self, operation: Operation) -> None:
        """Record an operation that has ended."""
        self.operations.append(operation)
        self.counts[operation.outcome] += 1

    def reset_counts(self) -> None:
        """Leave the operations so far out of ``counts`` and ``report``; they stay recorded."""
        self.counts = dict.fromkeys(Outcome, 0)
        self._sent_before = self.sent

    def client_done(self) -> None:
        """Note that one client has finished."""
        self.active -= 1
        if not self.active:
            self._idle.set()

    def fail(self, error: BaseException) -> None:
        """Abort the load because of an internal error, which ``run`` then raises."""
        self.failure = error
        self._idle.set()

    def report(self, cpu_seconds: float, seconds: float) -> DriverReport:
        """Report how well the load kept to its schedule, given ``cpu_seconds`` in ``seconds``."""
        lags = sorted(self.lags_ns)
        p50, p99 = (lags[int(len(lags) * quantile)] if lags else 0 for quantile in (0.5, 0.99))
        cpu_share = cpu_seconds / seconds if seconds > 0 else 0.0
        return DriverReport(
            planned=self.sent - self._sent_before + self.unsent,
            sent=self.sent - self._sent_before,
            send_lag_ns_p50=p50,
            send_lag_ns_p99=p99,
            cpu_share=round(cpu_share, 4),
            generator_bound=p99 > SEND_LAG_NS_P99_MAX or cpu_share > CPU_SHARE_MAX,
            clients=len(self._clients) if lags else 0,
        )


class _Client:
    """Runs one session, which waits for at most one attempt or one scheduled time."""

    def __init__(
        self,
        driver: Driver,
        session: Session,
        planned: Iterator[PlannedOperation],
        window: Window,
    ) -> None:
        self._driver = driver
        self._session = session
        self._planned = planned
        self._window = window
        self._clock = driver.clock
        self._connection = driver.target.connect(session.client.name, self)
        self._attempt: Attempt | None = None  # the outstanding attempt
        self._alarm_ns: int | None = None  # time of the next timeout check
        self._stopped = False
        self._transaction = "", 0  # id and intended start of the latest transaction

    def start(self) -> None:
        self._go_on(self._next, 0)

    def stop(self) -> None:
        """Stop; an operation in progress is recorded as it stands."""
        self._stopped = True
        self._attempt = None
        operation = self._session.abandon()
        if operation is not None:
            self._record(operation)

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Handle a result; a late one is dropped."""
        if attempt is self._attempt:
            self._attempt = None
            self._go_on(self._session.answered, self._clock.now_ns(), result)

    def _look_at_deadline(self, when_ns: int) -> None:
        """Check for a timeout. One timer per client suffices, since most attempts are answered."""
        if when_ns != self._alarm_ns:
            return
        self._alarm_ns = None
        if self._attempt is None:
            return
        if self._attempt.deadline_ns > when_ns:
            self._set_alarm(self._attempt.deadline_ns)
            return
        self._attempt = None
        self._go_on(self._session.timed_out, self._clock.now_ns())

    def _set_alarm(self, when_ns: int) -> None:
        if self._alarm_ns is None or self._alarm_ns > when_ns:
            self._alarm_ns = when_ns
            self._clock.at(when_ns, partial(self._look_at_deadline, when_ns))

    def _resume(self) -> None:
        self._go_on(self._session.resume, self._clock.now_ns())

    def _go_on(self, decide: Callable[..., Step | None], *arguments: Any) -> None:
        """Run steps until one has to wait."""
        if self._stopped:
            return
        try:
            step = decide(*arguments)
            while step is not None:
                step = self._do(step)
        except Exception as error:
            # Called by the loop or by a stream, where an error would be lost.
            self._driver.fail(error)

    def _do(self, step: Step) -> Step | None:
        """Do one step; return the next one if it can be done at once."""
        if isinstance(step, Attempt):
            self._attempt = step
            if self._connection.submit(step):
                self._set_alarm(step.deadline_ns)
                return None
            self._attempt = None
            return self._session.answered(self._clock.now_ns(), Unreachable(step.node))
        if isinstance(step, Wait):
            self._clock.at(step.until_ns, self._resume)
            return None
        self._record(step.operation)
        return self._next(step.rest_ns)

    def _record(self, operation: Operation) -> None:
        """Record an operation that has ended, and the other operations of its transaction."""
        self._driver.record(operation)
        if operation.transaction is not None:
            for other in self._session.others():
                self._driver.record(other)

    def _next(self, rest_ns: int) -> Step | None:
        """Begin the next operation if it is time; None when there is nothing to do right now."""
        window = self._window
        planned = next(self._planned, None)
        now_ns = self._clock.now_ns()
        if planned is None or (window.end_ns is not None and now_ns >= window.end_ns):
            self._finish(planned)
            return None
        due_ns = window.start_ns + (planned.due_ns or 0)
        if planned.due_ns is None:
            due_ns = now_ns + max(rest_ns, self._session.client.think_ns)
        if window.end_ns is not None and due_ns >= window.end_ns:
            self._finish(None)
            return None
        if due_ns > now_ns:
            self._clock.at(due_ns, partial(self._on_time, planned, due_ns))
            return None
        return self._begin(planned, now_ns, due_ns)

    def _on_time(self, planned: PlannedOperation, due_ns: int) -> None:
        now_ns = self._clock.now_ns()
        if planned.due_ns is not None:
            self._driver.lags_ns.append(now_ns - due_ns)
        self._go_on(self._begin, planned, now_ns, due_ns)

    def _begin(self, planned: PlannedOperation, now_ns: int, due_ns: int) -> Step:
        driver = self._driver
        index = driver.sent + 1
        driver.sent += 1 + len(planned.also)
        intended_ns = now_ns if planned.due_ns is None else due_ns
        if planned.transaction is not None:
            if planned.transaction != self._transaction[0]:
                self._transaction = planned.transaction, intended_ns
            _, intended_ns = self._transaction  # all its operations share this start time
        return self._session.begin(
            now_ns,
            planned,
            index=index,
            phase=self._window.phase_at(intended_ns),
            intended_ns=intended_ns,
        )

    def _finish(self, planned: PlannedOperation | None) -> None:
        """Finish this client; ``planned``, if given, was not sent before the window closed."""
        if planned is not None and planned.due_ns is not None:
            assert self._window.end_ns is not None, (
                "only a window with an end has unsent operations"
            )
            last_ns = self._window.end_ns - self._window.start_ns
            late = (operation.due_ns for operation in self._planned)
            self._driver.unsent += planned.due_ns < last_ns
            self._driver.unsent += sum(due_ns is not None and due_ns < last_ns for due_ns in late)
        self._stopped = True
        self._driver.client_done()


@contextmanager
def quiet_collector() -> Iterator[None]:
    """Disable the garbage collector while the history grows.

    A full collection over the history would stall every client for tens of milliseconds.
    """
    if not gc.isenabled():
        yield
        return
    gc.collect()
    gc.freeze()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
        gc.unfreeze()
