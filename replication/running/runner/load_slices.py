"""Runs a closed loop in short slices, so that two clusters can be compared slice by slice.

The speed of a machine drifts within seconds. Two clusters that run a slice at the same time, or one
right after the other, see the same speed, so it cancels in the ratio of their throughputs.

A slice starts requests for a fixed time, and then waits until they have ended. The warm-up comes
first, then the slices of the curve, and then the measured ones.

A node with a CPU share would pay for its last turn in that pause, and so exceed its share in the
slices by a varying amount. So unless such clusters take turns, their load runs without pauses.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from math import ceil

from replication.history import History, Phase
from replication.history.load_slices import LoadSlice, SlicedLoad
from replication.plan.plan import Plan
from replication.plan.workloads.operations import CURVE_ROUNDS
from replication.protocol import SECOND_NS, Family
from replication.running.runner.load import ClientRotation, LoadDriver, LoadWindow, PrepareClient
from replication.running.runner.load_metering import increases, read_usage, shuffled_turns
from replication.running.runner.lockstep import Lockstep
from replication.running.runner.slice_throughput import (
    RecentThroughput,
    split_into_slices,
    summarise_slice,
)
from replication.system import System


class SliceRunner:
    """The slices of one side. It adds the finished ones to ``history.slices``."""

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
        timing, length_ns = plan.timing, plan.slices.length_ns
        self._warmup_count = ceil(timing.warmup_ns / length_ns)
        self._measured_count = (timing.duration_ns - timing.warmup_ns) // length_ns
        # The elapsed time and this process's CPU time in the measured slices.
        self._measured_s = self._measured_cpu_s = 0.0

    async def run(self, faults: asyncio.Task[None], failover_ns: int) -> None:
        """Run all slices. ``faults`` injects the faults; a failover may take ``failover_ns``."""
        if self._plan.faults:
            await self._wait_for_failover(faults, failover_ns)
        await self._wait_for_other_clusters()
        takes_turns = self._lockstep is not None and self._lockstep.takes_turns
        has_pauses = takes_turns or self._plan.cpu_share == 1
        if has_pauses or self._arrival.curve:
            for _ in range(self._warmup_count):
                self._adjust_in_flight((await self._run_slice(self._in_flight)).throughput_per_s)
        for in_flight in CURVE_ROUNDS * self._arrival.curve:
            self._record.curve.append(await self._run_slice(in_flight))
        self._window.phase = Phase.LOAD
        await (self._measure_with_pauses() if has_pauses else self._measure_without_pauses())

    async def _wait_for_failover(self, faults: asyncio.Task[None], failover_ns: int) -> None:
        """Run slices until the faults are injected, and then until one has no failed request."""
        await self._run_slice(self._in_flight)
        await faults
        until_ns = self._clock.now_ns() + failover_ns
        while (await self._run_slice(self._in_flight)).failed:
            if self._clock.now_ns() >= until_ns:
                return

    async def _measure_with_pauses(self) -> None:
        async with self._metering():
            for _ in range(self._measured_count):
                self._record.measured.append(await self._run_slice(self._in_flight))
                self._adjust_in_flight(self._record.measured[-1].throughput_per_s)

    async def _measure_without_pauses(self) -> None:
        """Run the warm-up and the measured slices as one closed loop."""
        clock, window, length_ns = self._clock, self._window, self._arrival.length_ns
        await self._wait_for_other_clusters()
        window.start_ns = clock.now_ns()
        start_ns = window.start_ns + self._warmup_count * length_ns
        window.measure_start_ns = self._history.measure_start_ns = start_ns
        window.end_ns = self._history.load_end_ns = start_ns + self._measured_count * length_ns
        first = len(self._driver.operations)
        recent = RecentThroughput(self._driver.operations, window.start_ns)
        slice_ends_ns = iter(range(window.start_ns + length_ns, window.end_ns + 1, length_ns))

        async def wait_for_slice_end() -> int:
            in_flight = self._in_flight
            await clock.sleep_until(next(slice_ends_ns))
            if throughput_per_s := recent.sample():
                self._adjust_in_flight(throughput_per_s)
                self._rotation.resize(self._in_flight)
            return in_flight

        load = asyncio.create_task(self._driver.run_rotation(self._rotation, self._in_flight))
        numbers_in_flight: list[int] = []
        try:
            for _ in range(self._warmup_count):
                await wait_for_slice_end()
            async with self._metering():
                begin_cpu_s = clock.cpu_s()
                while len(numbers_in_flight) < self._measured_count:
                    numbers_in_flight.append(await wait_for_slice_end())
                await load
                self._history.load_end_ns = clock.now_ns()
                self._measured_s = (clock.now_ns() - start_ns) / SECOND_NS
                self._measured_cpu_s = clock.cpu_s() - begin_cpu_s
        finally:
            load.cancel()
            self._rotation.stop()
            self._record.measured = split_into_slices(
                numbers_in_flight, self._driver.operations[first:], start_ns, length_ns
            )

    @asynccontextmanager
    async def _metering(self) -> AsyncIterator[None]:
        """Record the resources that the measured slices use."""
        record = self._record
        self._driver.reset_report()
        before = await read_usage(self._system)
        yield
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

    def _adjust_in_flight(self, throughput_per_s: float) -> None:
        """Choose the number in flight that gives the wanted mean latency (Little's law)."""
        if self._arrival.latency_ns is not None:
            wanted = round(throughput_per_s * self._arrival.latency_ns / SECOND_NS)
            self._in_flight = min(max(wanted, 1), len(self._plan.clients))


def _largest_share(amounts: Mapping[str, float]) -> float | None:
    total = sum(amounts.values())
    return max(amounts.values()) / total if total else None
