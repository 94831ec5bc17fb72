"""Runs a closed loop in short slices, so that two clusters can be compared slice by slice.

The speed of a machine drifts within seconds. Two clusters that run a slice at the same time, or one
right after the other, see the same speed, so it cancels in the ratio of their throughputs.

A slice starts requests for a fixed time, and then waits until they have ended. The warm-up comes
first, then the slices of the curve, and then the measured ones.
"""

import asyncio
from collections.abc import Mapping, Sequence
from math import ceil, inf

from replication.history import History, Operation, Phase
from replication.history.load_slices import LoadSlice, SlicedLoad
from replication.plan.plan import Plan
from replication.plan.workload import CURVE_ROUNDS
from replication.protocol import SECOND_NS, Family
from replication.runner.load import ClientRotation, LoadDriver, LoadWindow, PrepareClient
from replication.runner.load_metering import (
    increases,
    latency_ns,
    nearest_rank_ns,
    read_usage,
    shuffled_turns,
)
from replication.runner.lockstep import Lockstep
from replication.system import System


class SliceRunner:
    """The slices of one side. It adds each to ``history.slices`` when it has finished."""

    def __init__(
        self,
        plan: Plan,
        family: Family,
        system: System,
        driver: LoadDriver,
        history: History,
        prepare: PrepareClient,
        lockstep: Lockstep | None,
    ) -> None:
        assert plan.slices is not None, "the plan has an arrival in slices"
        self._plan, self._arrival = plan, plan.slices
        self._system, self._clock, self._driver = system, system.clock, driver
        self._history, self._lockstep = history, lockstep
        self._record = history.slices = SlicedLoad()
        clients = shuffled_turns(plan.clients_of(family, history.promises), plan.seed)
        work = [prepare(client, plan.operations(client.name, family)) for client in clients]
        self._window = LoadWindow(0, None, Phase.WARMUP)
        self._rotation = ClientRotation(driver, work, self._window)
        self._in_flight = plan.slices.in_flight
        # The elapsed time and this process's CPU time in the measured slices.
        self._measured_s = self._measured_cpu_s = 0.0

    async def run(self, faults: asyncio.Task[None], failover_ns: int) -> None:
        """Run all slices. ``faults`` injects the faults; a failover may take ``failover_ns``."""
        if self._plan.faults:
            await self._wait_for_failover(faults, failover_ns)
        await self._wait_for_other_clusters()
        for _ in range(ceil(self._plan.timing.warmup_ns / self._arrival.length_ns)):
            self._adjust_in_flight(await self._run_slice(self._in_flight))
        for in_flight in CURVE_ROUNDS * self._arrival.curve:
            self._record.curve.append(await self._run_slice(in_flight))
        await self._measure()

    async def _wait_for_failover(self, faults: asyncio.Task[None], failover_ns: int) -> None:
        """Run slices until the faults are injected, and then until one has no failed request."""
        await self._run_slice(self._in_flight)
        await faults
        until_ns = self._clock.now_ns() + failover_ns
        while (await self._run_slice(self._in_flight)).failed:
            if self._clock.now_ns() >= until_ns:
                return

    async def _measure(self) -> None:
        record, timing = self._record, self._plan.timing
        before = await read_usage(self._system)
        self._driver.reset_report()
        self._window.phase = Phase.LOAD
        for _ in range((timing.duration_ns - timing.warmup_ns) // self._arrival.length_ns):
            record.measured.append(await self._run_slice(self._in_flight))
            self._adjust_in_flight(record.measured[-1])
        # What follows the load would disturb the last slice of another cluster.
        await self._wait_for_other_clusters()
        after = await read_usage(self._system)
        record.node_cpu_s = dict(increases(before.node_cpu_s, after.node_cpu_s))
        record.node_sent_bytes = dict(increases(before.node_sent_bytes, after.node_sent_bytes))
        record.busiest_cpu_share = _largest_share(record.node_cpu_s)
        record.busiest_sender_share = _largest_share(record.node_sent_bytes)
        generator_s = max(self._measured_cpu_s, after.proxy_cpu_s - before.proxy_cpu_s)
        record.generator_share = round(generator_s / self._measured_s, 3)
        self._history.driver = self._driver.report(self._measured_cpu_s, self._measured_s)

    async def _wait_for_other_clusters(self) -> None:
        if self._lockstep is not None:
            await self._lockstep.wait_for_all()

    async def _run_slice(self, in_flight: int) -> LoadSlice:
        clock, driver, window = self._clock, self._driver, self._window
        if self._lockstep is not None:
            await self._lockstep.wait_for_slice()
        first, begin_cpu_s = len(driver.operations), clock.cpu_s()
        window.start_ns = clock.now_ns()
        window.end_ns = window.start_ns + self._arrival.length_ns
        if window.phase is Phase.LOAD and not self._record.measured:
            self._history.measure_start_ns = window.start_ns
        self._history.load_end_ns = window.end_ns
        await driver.run_rotation(self._rotation, in_flight)
        end_ns = self._history.load_end_ns = max(clock.now_ns(), window.end_ns)
        if window.phase is Phase.LOAD:
            self._measured_s += (end_ns - window.start_ns) / SECOND_NS
            self._measured_cpu_s += clock.cpu_s() - begin_cpu_s
        # Requests that fail at once would otherwise make a slice shorter.
        await clock.sleep_until(window.end_ns)
        return summarise_slice(in_flight, driver.operations[first:], window.start_ns, window.end_ns)

    def _adjust_in_flight(self, last: LoadSlice) -> None:
        """Choose the number in flight that gives the wanted mean latency (Little's law)."""
        if self._arrival.latency_ns is not None:
            wanted = round(last.throughput_per_s * self._arrival.latency_ns / SECOND_NS)
            self._in_flight = min(max(wanted, 1), len(self._plan.clients))


def _largest_share(amounts: Mapping[str, float]) -> float | None:
    total = sum(amounts.values())
    return max(amounts.values()) / total if total else None


def summarise_slice(
    in_flight: int, operations: Sequence[Operation], start_ns: int, end_ns: int
) -> LoadSlice:
    """Return the slice that started ``operations`` between two times.

    It lasts until its last answer. The wait for a timeout does not count.
    """
    latencies_ns, last_answer_ns = [], float(end_ns)
    for operation in operations:
        latencies_ns.append(latency_ns(operation))
        if latencies_ns[-1] != inf:
            last_answer_ns = max(last_answer_ns, operation.intended_ns + latencies_ns[-1])
    latencies_ns.sort()
    failed = latencies_ns.count(inf)
    return LoadSlice(
        in_flight=in_flight,
        throughput_per_s=(len(operations) - failed) * SECOND_NS / (last_answer_ns - start_ns),
        requests=len(operations),
        failed=failed,
        p50_ns=nearest_rank_ns(latencies_ns, 50),
        p99_ns=nearest_rank_ns(latencies_ns, 99),
    )
