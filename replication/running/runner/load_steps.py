"""Runs an open loop in steps of different rates on one running cluster, to find its capacity.

Each step lasts ``run.duration``, of which ``run.warmup`` is not measured, and waits until all its
requests have ended. The clients keep their sessions from step to step. Latency counts from the
intended time, as in wrk2.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from itertools import cycle
from math import inf

from replication.history import History, Operation, Phase
from replication.history.load_steps import CapacitySearch, LoadStep, StepUsage
from replication.plan.model import CLIENTS_MAX, PlannedClient, PlannedOperation
from replication.plan.plan import Plan
from replication.plan.workloads.operations import OpenArrival, due_times_ns, named_rng
from replication.protocol import SECOND_NS, Family
from replication.running.runner.extra_clients import split_arrivals
from replication.running.runner.load import ClientPool, LoadDriver, LoadWindow, PrepareClient
from replication.running.runner.load_metering import (
    increases,
    latency_ns,
    nearest_rank_ns,
    read_usage,
    shuffled_turns,
)
from replication.running.runner.rate_search import StepOutcome, search_rates
from replication.system import ResourceUsage, System

WARMUP_STEPS_MIN = 2  # at the lowest rate, before it counts as missed
WARMUP_NS_MIN = 3 * SECOND_NS


class SteppedLoad:
    """The steps of one side. It adds each to ``history.capacity_search`` when it has finished."""

    def __init__(
        self,
        plan: Plan,
        family: Family,
        system: System,
        driver: LoadDriver,
        history: History,
        prepare: PrepareClient,
    ) -> None:
        assert plan.steps is not None, "the plan has an arrival in steps"
        self._plan, self._arrival, self._timing = plan, plan.steps, plan.timing
        self._system, self._clock, self._driver = system, system.clock, driver
        self._history = history
        self._search = history.capacity_search = CapacitySearch(plan.steps.objective)
        self._window = LoadWindow(0, None, Phase.WARMUP)
        self._last_operations: Sequence[Operation] = ()  # measured in the last finished step
        clients: Sequence[PlannedClient] = plan.clients_of(family, history.promises)
        size_max = CLIENTS_MAX // len(clients) if plan.adds_clients else 1
        self._pools = [ClientPool(driver, c, prepare, self._window, size_max) for c in clients]
        streams = [split_arrivals(plan.operations(client.name, family)) for client in clients]
        self._turns = cycle(shuffled_turns([*enumerate(streams)], plan.seed))

    async def run(self, faults: asyncio.Task[None], failover_ns: int) -> None:
        """Run all steps. ``faults`` injects the faults, whose failover may take ``failover_ns``."""
        try:
            self._search.rate_per_s = await self._find_capacity(faults, failover_ns)
        finally:
            self._measure_last_step()

    async def _find_capacity(self, faults: asyncio.Task[None], failover_ns: int) -> float:
        lowest = self._arrival.rate_per_s
        warmup_ns = WARMUP_NS_MIN
        if self._plan.faults:
            (await self._run_step(lowest)).is_warmup = True
            await faults
            warmup_ns = max(warmup_ns, failover_ns)
        if not await self._warm_up(lowest, self._clock.now_ns() + warmup_ns):
            return 0
        search = search_rates(lowest, self._arrival.rate_per_s_max)
        try:
            rate = next(search)
            while True:
                step = await self._run_step(rate)
                rate = search.send(_outcome(step, self._search.objective.bound_ns))
        except StopIteration as end:
            return float(end.value)

    async def _warm_up(self, rate: float, until_ns: int) -> bool:
        """Repeat a rate until it meets the objective; return False if it never does."""
        count = 1
        while not (step := await self._run_step(rate)).is_met:
            if count >= WARMUP_STEPS_MIN and self._clock.now_ns() >= until_ns:
                return False
            step.is_warmup = True
            count += 1
        return True

    async def _run_step(self, rate: float) -> LoadStep:
        driver, window = self._driver, self._window
        for pool, operations in zip(self._pools, self._plan_step(rate), strict=True):
            pool.assign(iter(operations))
        first = len(driver.operations)
        driver.reset_report()
        before = await read_usage(self._system)
        window.start_ns = self._clock.earliest_start_ns()
        usage = asyncio.create_task(self._measure_usage(before))
        try:
            await driver.run_pools(self._pools, window)
            step_usage = await usage
        finally:
            usage.cancel()
        step = self._summarise(rate, driver.operations[first:], step_usage)
        self._search.steps.append(step)
        return step

    def _plan_step(self, rate: float) -> list[list[PlannedOperation]]:
        """Return each client's operations in the next step. The clients take turns."""
        arrival = OpenArrival(rate, self._arrival.spacing)
        seed = int(named_rng(self._plan.seed, "step", len(self._search.steps)).random() * 2**53)
        by_client: list[list[PlannedOperation]] = [[] for _ in self._pools]
        for due_ns in due_times_ns(arrival, 1, seed, 0, self._timing.duration_ns):
            index, stream = next(self._turns)
            _, (first, *rest) = next(stream)
            by_client[index] += replace(first, due_ns=due_ns), *rest
        return by_client

    async def _measure_usage(self, before: ResourceUsage) -> StepUsage:
        """Wait until the step's last request is due, and return the usage since ``before``."""
        clock = self._clock
        begin_ns, begin_cpu_s = clock.now_ns(), clock.cpu_s()
        await clock.sleep_until(self._window.start_ns + self._timing.duration_ns)
        own_cores = (clock.cpu_s() - begin_cpu_s) * SECOND_NS / (clock.now_ns() - begin_ns)
        after = await read_usage(self._system)
        usage = usage_between(before, after, (clock.now_ns() - begin_ns) / SECOND_NS)
        usage.generator_cores = round(max(usage.generator_cores, own_cores), 3)
        return usage

    def _summarise(
        self, rate: float, operations: Sequence[Operation], usage: StepUsage
    ) -> LoadStep:
        timing, objective, driver = self._timing, self._search.objective, self._driver
        measure_start_ns = self._window.start_ns + timing.warmup_ns
        measured = [each for each in operations if each.intended_ns >= measure_start_ns]
        latencies_ns = sorted(map(latency_ns, measured))
        seconds = timing.duration_ns / SECOND_NS
        report = driver.report(usage.generator_cores * seconds, seconds)
        usage.send_lag_ns_p99, usage.queued = report.send_lag_ns_p99, report.queued
        usage.postponed = report.limit_per_s is not None
        self._history.driver, self._last_operations = report, measured
        percentile_ns = nearest_rank_ns(latencies_ns, objective.percentile)
        is_fast = percentile_ns is not None and percentile_ns < objective.bound_ns
        return LoadStep(
            rate_per_s=rate,
            measure_start_ns=measure_start_ns,
            end_ns=self._window.start_ns + timing.duration_ns + driver.schedule.delay_ns,
            requests=len(measured),
            failed=latencies_ns.count(inf),
            p50_ns=nearest_rank_ns(latencies_ns, 50),
            p99_ns=nearest_rank_ns(latencies_ns, 99),
            percentile_ns=percentile_ns,
            is_met=is_fast and not usage.postponed,
            usage=usage,
        )

    def _measure_last_step(self) -> None:
        """Let the ordinary metrics describe the last step. All others are checked as warm-up."""
        for operation in self._last_operations:
            operation.phase = Phase.LOAD
        for step in self._search.steps[-1:]:
            self._history.measure_start_ns = step.measure_start_ns
            self._history.load_end_ns = step.end_ns


def _outcome(step: LoadStep, bound_ns: int) -> StepOutcome:
    if step.is_met:
        return StepOutcome.MET
    is_overloaded = step.usage.postponed or step.p50_ns is None or step.p50_ns >= bound_ns
    return StepOutcome.OVERLOADED if is_overloaded else StepOutcome.MISSED


def usage_between(before: ResourceUsage, after: ResourceUsage, seconds: float) -> StepUsage:
    """Return how busy the resources were in the ``seconds`` between two readings."""
    usage = StepUsage(generator_cores=(after.proxy_cpu_s - before.proxy_cpu_s) / seconds)
    for node, cpu_s in increases(before.node_cpu_s, after.node_cpu_s):
        usage.node_utilisation[node] = round(cpu_s / seconds / after.node_cores, 3)
    sync_s = dict(increases(before.sync_s, after.sync_s))
    for node, syncs in increases(before.syncs, after.syncs):
        if syncs and node in sync_s:
            usage.sync_ns = max(usage.sync_ns or 0, round(sync_s[node] / syncs * SECOND_NS))
    if before.idle_s is not None and after.idle_s is not None:
        usage.machine_utilisation = round(max(1 - (after.idle_s - before.idle_s) / seconds, 0), 3)
    if before.quota_use_s is not None and after.quota_use_s is not None:
        fraction = round(min((after.quota_use_s - before.quota_use_s) / seconds, 1), 3)
        usage.quota_utilisation = fraction
        usage.machine_utilisation = max(usage.machine_utilisation or 0, fraction)
    return usage
