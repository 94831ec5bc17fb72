"""The load generator, its timers and its client links, on a fake target."""

import asyncio
from collections.abc import Callable, Iterator
from functools import partial
from random import Random

import pytest

from replication.errors import NotLeader, OperationError
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import LinkRule, PlannedClient, PlannedOperation, Route
from replication.protocol import MILLISECOND_NS, Family, StorageResponse
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.running.cluster.links import ClientLinks
from replication.running.host.timers import TimerfdClock
from replication.running.runner.load import LoadDriver, LoadWindow
from replication.util.garbage_collection import gc_paused
from replication.v1 import storage_pb2

NODES = ("n1", "n2")
TIMEOUT_NS = 200 * MILLISECOND_NS

Answer = StorageResponse | OperationError | None  # None: silence


class InstantTarget:
    """A target that answers in the same turn, or is not connected, or never responds."""

    def __init__(self, answer: Callable[[Attempt], Answer] | None = None) -> None:
        self.answer = answer or (lambda _: storage_pb2.PutResponse())
        self.connected = True
        self.contacted: list[str] = []

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        if not self.connected:
            return False
        self.contacted.append(attempt.node)
        answer = self.answer(attempt)
        if answer is not None:
            asyncio.get_running_loop().call_soon(sink.on_result, attempt, answer)
        return True


def planned(client: str, dues_ns: list[int | None]) -> Iterator[PlannedOperation]:
    for sequence, due_ns in enumerate(dues_ns, 1):
        yield PlannedOperation(client, sequence, due_ns, OperationKind.PUT, "k", value="v")


def drive(
    target: InstantTarget,
    dues_ns: dict[str, list[int | None]],
    duration_ns: int = 100 * MILLISECOND_NS,
    rules: tuple[LinkRule, ...] = (),
    think_ns: int = 0,
) -> LoadDriver:
    async def work() -> LoadDriver:
        timers = TimerfdClock()
        links = ClientLinks(target, timers, Random(1))
        links.set_rules(rules)
        driver = LoadDriver(links)
        sessions = [
            Session(
                PlannedClient(name, "n1", Route.PINNED, think_ns),
                Topology(Family.LEADERLESS, NODES),
                TIMEOUT_NS,
            )
            for name in dues_ns
        ]
        start_ns = timers.now_ns()
        window = LoadWindow(start_ns, start_ns + duration_ns, Phase.LOAD)
        try:
            async with asyncio.timeout(60):
                await driver.run(
                    [
                        (session, planned(session.client.name, dues_ns[session.client.name]))
                        for session in sessions
                    ],
                    window,
                )
        finally:
            timers.close()
        return driver

    # As in a real run: one collection can take longer than these workloads.
    with gc_paused():
        return asyncio.run(work())


def affected_counts(driver: LoadDriver, effect: str) -> dict[tuple[str, str], int]:
    """Return how many messages were dropped or delayed, by link."""
    assert isinstance(driver.target, ClientLinks)
    return {link: getattr(gate, effect) for link, gate in driver.target.gates.items()}


def test_timers_fire_in_order_and_never_early() -> None:
    async def work() -> list[tuple[int, int]]:
        timers = TimerfdClock()
        start_ns = timers.now_ns()
        fired: list[tuple[int, int]] = []

        def note(due_ms: int) -> None:
            fired.append((due_ms, (timers.now_ns() - start_ns) // MILLISECOND_NS))
            if due_ms == 0:  # set while others are being called, and due before those that wait
                timers.at(start_ns + 5 * MILLISECOND_NS, partial(note, 5))

        for due_ms in (30, 10, 20, 10, 0, -5):
            timers.at(start_ns + due_ms * MILLISECOND_NS, partial(note, due_ms))
        await timers.sleep_until(start_ns + 40 * MILLISECOND_NS)
        timers.close()
        return fired

    fired = asyncio.run(work())
    assert [due_ms for due_ms, _ in fired] == [-5, 0, 5, 10, 10, 20, 30]
    assert all(now_ms >= due_ms for due_ms, now_ms in fired)


def test_a_failing_call_does_not_stop_the_timer() -> None:
    async def work() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)
        timers = TimerfdClock()
        now_ns = timers.now_ns()
        timers.at(now_ns, lambda: int("no number"))
        async with asyncio.timeout(60):
            await timers.sleep_until(now_ns + 1)
        timers.close()

    asyncio.run(work())


@pytest.mark.long
def test_latency_counts_from_the_intended_start_while_the_client_is_stalled() -> None:
    answers: Iterator[Answer] = iter([None, *[storage_pb2.PutResponse()] * 9])
    dues = [0, *[step * 10 * MILLISECOND_NS for step in range(10, 19)]]
    driver = drive(InstantTarget(lambda _: next(answers)), {"c1": list(dues)}, 300 * MILLISECOND_NS)
    operations = driver.operations
    assert [operation.outcome for operation in operations] == [Outcome.UNKNOWN] + [Outcome.OK] * 9
    assert [operation.intended_ns - operations[0].intended_ns for operation in operations] == dues
    late = operations[1]
    assert late.complete_ns is not None
    # It was due 100 ms after the first one, which took 200 ms to time out.
    assert late.complete_ns - late.intended_ns >= TIMEOUT_NS - 100 * MILLISECOND_NS
    assert late.invoke_ns >= operations[0].intended_ns + TIMEOUT_NS
    assert len(driver.send_lags_ns) == 0 or max(driver.send_lags_ns) < TIMEOUT_NS, (
        "a stall is not send lag"
    )


@pytest.mark.long
def test_operations_that_a_busy_client_never_sent_are_counted() -> None:
    driver = drive(
        InstantTarget(lambda _: None),
        {"c1": [0, 10 * MILLISECOND_NS, 20 * MILLISECOND_NS, 90 * MILLISECOND_NS]},
        50 * MILLISECOND_NS,
    )
    assert len(driver.operations) == 1
    report = driver.report(0.0, 1.0)
    assert (report.planned, report.sent) == (3, 1)


def test_a_closed_loop_sends_without_pausing_until_the_end() -> None:
    driver = drive(InstantTarget(), {"c1": [None] * 10_000, "c2": [None] * 5}, 50 * MILLISECOND_NS)
    by_client = {
        name: sum(operation.client == name for operation in driver.operations)
        for name in ("c1", "c2")
    }
    assert by_client["c2"] == 5
    assert by_client["c1"] > by_client["c2"]
    assert sorted(operation.index for operation in driver.operations) == list(
        range(1, len(driver.operations) + 1)
    )


@pytest.mark.long
def test_a_closed_loop_waits_for_think_time_and_backs_off_after_refusals() -> None:
    thinking = drive(
        InstantTarget(), {"c1": [None] * 1000}, 100 * MILLISECOND_NS, think_ns=20 * MILLISECOND_NS
    )
    assert 1 <= len(thinking.operations) <= 6
    refused = drive(InstantTarget(lambda _: NotLeader("n2", 1)), {"c1": [None] * 1000})
    assert {operation.outcome for operation in refused.operations} == {Outcome.FAIL}
    assert 1 <= len(refused.operations) <= 6


@pytest.mark.long
def test_a_node_that_is_not_connected_is_a_definite_failure() -> None:
    target = InstantTarget()
    target.connected = False
    driver = drive(target, {"c1": [0]})
    (operation,) = driver.operations
    assert (operation.outcome, operation.error) == (Outcome.FAIL, "Unreachable")


@pytest.mark.long
@pytest.mark.parametrize(
    ("rule", "arrives"),
    [(LinkRule("c1", "n1", loss=1.0), False), (LinkRule("n1", "c1", loss=1.0), True)],
)
def test_a_partition_between_client_and_node_causes_a_timeout(
    rule: LinkRule, arrives: bool
) -> None:
    target = InstantTarget()
    driver = drive(target, {"c1": [0], "c2": [0]}, rules=(rule,))
    by_client: dict[str, Operation] = {
        operation.client: operation for operation in driver.operations
    }
    assert by_client["c2"].outcome is Outcome.OK
    isolated = by_client["c1"]
    assert (isolated.outcome, isolated.error) == (Outcome.UNKNOWN, "Indefinite")
    assert len(target.contacted) == 1 + arrives
    assert affected_counts(driver, "dropped") == {(rule.source, rule.destination): 1}


def test_delay_between_client_and_node_is_added_both_ways() -> None:
    rules = (
        LinkRule("c1", "n1", delay_ns=20 * MILLISECOND_NS),
        LinkRule("n1", "c1", delay_ns=30 * MILLISECOND_NS),
    )
    driver = drive(InstantTarget(), {"c1": [0]}, rules=rules)
    (operation,) = driver.operations
    assert operation.complete_ns is not None
    assert operation.complete_ns - operation.invoke_ns >= 50 * MILLISECOND_NS
    assert affected_counts(driver, "delayed") == {("c1", "n1"): 1, ("n1", "c1"): 1}


def test_an_internal_error_ends_the_load_and_is_raised() -> None:
    def broken(_: Attempt) -> Answer:
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        drive(InstantTarget(broken), {"c1": [0]})


def test_a_cancelled_load_records_the_operations_in_flight() -> None:
    async def work() -> list[Operation]:
        timers = TimerfdClock()
        driver = LoadDriver(ClientLinks(InstantTarget(lambda _: None), timers, Random(1)))
        one = Session(
            PlannedClient("c1", "n1", Route.FOLLOW), Topology(Family.LEADER, NODES), 10**10
        )
        window = LoadWindow(timers.now_ns(), timers.now_ns() + 10**10, Phase.LOAD)
        load = asyncio.create_task(driver.run([(one, planned("c1", [0, 1]))], window))
        await asyncio.sleep(0.05)
        load.cancel()
        with pytest.raises(asyncio.CancelledError):
            await load
        timers.close()
        return driver.operations

    (operation,) = asyncio.run(work())
    assert (operation.outcome, operation.complete_ns) == (Outcome.UNKNOWN, None)


def test_warm_up_is_determined_by_the_intended_start() -> None:
    window = LoadWindow(1000, 9000, Phase.LOAD, measure_start_ns=2000)
    assert [window.phase_at(intended_ns) for intended_ns in (1999, 2000)] == [
        Phase.WARMUP,
        Phase.LOAD,
    ]
    assert LoadWindow(0, None, Phase.FINAL).phase_at(0) is Phase.FINAL
