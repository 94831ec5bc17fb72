"""A load generator whose requests cost it time, on a clock that the test advances."""

import asyncio
from heapq import heappop, heappush
from itertools import count
from types import SimpleNamespace

import pytest

from replication.analysis.analyse import RunHeader, analyse, combine_sides
from replication.checker.findings import Verdict
from replication.history import DriverReport, OperationKind, Outcome, Phase
from replication.plan.model import Expectation, PlannedClient, PlannedOperation, Route
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.report.notes.caveats import _driver_notes
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.running.runner.load import LoadDriver, LoadWindow
from replication.running.runner.schedule import CATCH_UP_NS, LAG_NS_MAX
from replication.v1 import storage_pb2
from tests.support.histories import Script

CLIENTS, SECONDS, LIMIT_PER_S = 100, 2, 500
TOPOLOGY = Topology(Family.LEADERLESS, ["n1"])


class CostlyTarget:
    """A cluster that answers after ``latency_ns``. Sending takes ``1 / LIMIT_PER_S``."""

    def __init__(self, latency_ns):
        self.clock, self.time_ns, self.timers = self, 0, []
        self._latency_ns, self._numbers = latency_ns, count()

    def now_ns(self):
        return self.time_ns

    def at(self, when_ns, call):
        heappush(self.timers, (when_ns, next(self._numbers), call))

    def stall(self, duration_ns):
        self.time_ns += duration_ns

    def connect(self, client, sink):
        def submit(attempt):
            self.stall(SECOND_NS // LIMIT_PER_S)
            response = storage_pb2.PutResponse()
            self.at(self.time_ns + self._latency_ns, lambda: sink.on_result(attempt, response))
            return True

        return SimpleNamespace(submit=submit)


def drive(rate, *, adds_clients=True, latency_ns=MILLISECOND_NS, stall_ns=0):
    def puts(index):
        for sequence, turn in enumerate(range(index, rate * SECONDS, CLIENTS), 1):
            due_ns = turn * SECOND_NS // rate
            yield PlannedOperation(f"c{index}", sequence, due_ns, OperationKind.PUT, "k", "v")

    def prepare(client, operations):
        return Session(client, TOPOLOGY, SECOND_NS), operations

    async def work():
        target = CostlyTarget(latency_ns)
        target.at(SECOND_NS // 2, lambda: target.stall(stall_ns))
        driver, window = LoadDriver(target), LoadWindow(0, SECONDS * SECOND_NS, Phase.LOAD)
        planned = [(PlannedClient(f"c{n}", "n1", Route.PINNED), puts(n)) for n in range(CLIENTS)]
        if adds_clients:
            load = driver.with_extra_clients(planned, prepare, window)()
        else:
            load = driver.run([prepare(*each) for each in planned], window)
        running = asyncio.create_task(load)
        await asyncio.sleep(0)
        while target.timers:
            when_ns, _, call = heappop(target.timers)
            target.time_ns = max(target.time_ns, when_ns)
            call()
        assert not driver.active_clients
        await running
        return driver

    driver = asyncio.run(work())
    return driver, driver.report(0, SECONDS)


@pytest.mark.long
@pytest.mark.parametrize("adds_clients", [True, False])
@pytest.mark.parametrize("factor", [2, 10])
def test_a_generator_that_cannot_keep_up_offers_its_highest_rate(factor, adds_clients):
    driver, report = drive(factor * LIMIT_PER_S, adds_clients=adds_clients)
    assert report.limit_per_s == pytest.approx(LIMIT_PER_S, rel=0.02)
    assert (report.planned, report.sent) == (factor * LIMIT_PER_S * SECONDS, len(driver.operations))
    assert {operation.outcome for operation in driver.operations} == {Outcome.OK}
    late = [each for each in driver.operations if each.invoke_ns > 3 * CATCH_UP_NS]
    # A fixed client also waits while the generator sends the requests of all others.
    lag_ns_max = LAG_NS_MAX + (LAG_NS_MAX if adds_clients else CLIENTS * SECOND_NS // LIMIT_PER_S)
    assert max(each.invoke_ns - each.intended_ns for each in late) <= lag_ns_max


@pytest.mark.parametrize(
    "trouble", [{"latency_ns": 900 * MILLISECOND_NS}, {"stall_ns": 400 * MILLISECOND_NS}]
)
def test_neither_a_slow_cluster_nor_one_stall_postpones_an_arrival(trouble):
    rate = LIMIT_PER_S // 4
    driver, report = drive(rate, **trouble)
    assert report.limit_per_s is None
    intended_ns = sorted(operation.intended_ns for operation in driver.operations)
    assert intended_ns == [turn * SECOND_NS // rate for turn in range(rate * SECONDS)]


def test_the_result_names_the_generator_and_its_rate_and_blames_no_system():
    script = Script(load_ms=1_000, driver=DriverReport(planned=90, sent=10, limit_per_s=12_345))
    for number in range(10):
        script.write("c1", "k", 100 * number, 100 * number + 80)
    expectation = Expectation(place="expect[1]", side=Family.LEADER, measure="write-p50", below=10)
    header = RunHeader("x", "x", "x", 1, 0, {}, "", [expectation], answer="[{system}: {write-p50}]")
    run = combine_sides(header, {"leader": analyse(script.history)})
    assert (run.verdict, run.expectations[0].verdict) == (Verdict.UNKNOWN, Verdict.UNKNOWN)
    assert "The load generator was the limit: it could only offer Raft 12,345/s" in run.answer
    assert "80" not in run.answer


@pytest.mark.parametrize(("factor", "is_advised"), [(2, True), (0.8, False)])
def test_the_advice_to_lower_the_rate_ends_below_the_rate_that_it_names(factor, is_advised):
    _, report = drive(int(factor * LIMIT_PER_S))
    script = Script(load_ms=SECONDS * 1_000, driver=report)
    script.write("c1", "k", 0, 1)
    notes = " ".join(note.text for note in _driver_notes(analyse(script.history)))
    assert ("Lower the rate" in notes) == is_advised
    assert (report.sent < report.planned) == is_advised


def test_a_backlog_from_the_warm_up_does_not_raise_the_throughput_above_the_offered_rate():
    script = Script(load_ms=2_000)
    script.history.measure_start_ns += SECOND_NS
    for number in range(20):
        phase = Phase.WARMUP if number < 10 else Phase.LOAD
        script.write(f"c{number}", "k", 100 * number, max(1_010, 100 * number + 5), phase=phase)
    assert analyse(script.history).throughput_per_s == 10
