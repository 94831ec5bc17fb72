"""Runs a plan on one cluster: start, workload and faults, healing, convergence, final reads.

A comparison runs the plan on two clusters, called sides. Both get the same operations and the same
faults.
"""

import asyncio
from collections.abc import Callable, Coroutine, Iterator, Mapping
from contextlib import AsyncExitStack, contextmanager
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from itertools import chain, islice
from typing import Any

from replication.backends.registry import load_backend
from replication.errors import ReplicationError
from replication.history import History, Outcome, Phase, faults_end_ns
from replication.history.load_steps import LoadStep
from replication.node.knobs import stated_settings
from replication.plan.client_policy import client_policy
from replication.plan.configuration import configuration
from replication.plan.fault_kinds import fault_spec
from replication.plan.guarantees import describe_excess_drift, effective_guarantees
from replication.plan.model import PlannedClient, PlannedOperation, ResolvedFault
from replication.plan.outline import fault_schedule
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import withheld_figures
from replication.plan.workloads.operations import ExplicitWorkload
from replication.protocol import Family, NodeId
from replication.running.client import final_reads
from replication.running.client.conflict_retries import with_conflict_retries
from replication.running.client.requests import CausalContext
from replication.running.client.timestamps import ClientTimestamps
from replication.running.runner.background import Supervisor
from replication.running.runner.catch_up import CatchUpWatcher, catch_up_from_progress
from replication.running.runner.convergence import (
    SERVING_LIMIT_NS,
    IncrementalComparison,
    KeyReportCache,
    compare_replicas,
    fetch_contents,
    fetch_simulated_contents,
    replica_contents,
    wait_for_convergence,
    wait_until_serving,
)
from replication.running.runner.extra_clients import record_extra_clients
from replication.running.runner.faults import LinkRuleSet
from replication.running.runner.lag import (
    data_loss_times_ns,
    progress_key_stride,
    replication_lag_samples,
)
from replication.running.runner.load import (
    LoadDriver,
    LoadWindow,
    PrepareClient,
    Work,
    garbage_collector_disabled,
    session_factory,
)
from replication.running.runner.load_metering import read_usage
from replication.running.runner.load_saturation import measure_overload
from replication.running.runner.load_slices import SliceRunner
from replication.running.runner.load_steps import SteppedLoad
from replication.running.runner.lockstep import Lockstep
from replication.running.runner.nemesis import Nemesis
from replication.running.runner.node_catch_up import measure_node_catch_up
from replication.running.runner.preload import preload
from replication.running.runner.version_graph import build_version_graph
from replication.running.runner.without_probes import remove_probes
from replication.system import (
    CoreSystem,
    CpuLimitedSystem,
    System,
    WallClockSource,
    without_excluded,
)


class Stage(StrEnum):
    """The stages of running a plan on one cluster, in order."""

    STARTING = "starting"
    PRELOADING = "preloading"
    LOADING = "loading"
    SETTLING = "settling"
    READING_BACK = "reading back"
    STOPPING = "stopping"
    DONE = "done"


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of one cluster's run. ``ok``, ``fail`` and ``unknown`` count operations."""

    family: Family
    stage: Stage
    elapsed_ns: int  # of the load while loading, else since the start of the side
    total_ns: int  # duration of the load
    ok: int = 0
    fail: int = 0
    unknown: int = 0
    fault: str = ""  # description of the active faults
    steps: tuple[LoadStep, ...] | None = None  # the finished ones, if the load rises in steps


PROGRESS_INTERVAL_S = 0.1
HEAL_TIMEOUT_S = 2.0
REGION_RULES_ID = 0  # key of the inter-region link rules; the other keys are fault numbers
READ_REPAIR_NS_MAX = 1_000_000_000  # for repairs that the final reads have begun
PREFETCHED_MAX = 300_000  # operations of an open loop, which take about 100 MB and 2 s
COMPARED_KEYS_MAX = 1_000  # during the load; more would cost more than the load itself
WATCH_DELAY_NS_MAX = 100_000_000  # from the end of the faults to the first comparison

ProgressCallback = Callable[[Progress], None]


async def execute(
    plan: Plan,
    family: Family,
    system: System,
    earlier: Mapping[int, ResolvedFault] | None = None,
    on_progress: ProgressCallback | None = None,
    *,
    compare_during_load: bool = False,
    load_only: bool = False,
    lockstep: Lockstep | None = None,
) -> "SideRun":
    """Start ``system``, run the plan on it, stop it, and return the run with its history.

    ``earlier`` holds the ``resolved_faults`` of the cluster that ran first in a comparison. With
    ``compare_during_load``, replicas are also compared during the workload. Use that only for
    systems that it does not disturb. With ``load_only``, the run skips the wait for convergence and
    the final reads. ``lockstep`` links the run to others that execute at the same time.

    If a node exits unexpectedly or does not start, the run ends early and ``history.problems`` says
    why. A cancellation (Ctrl-C) also ends the run, and is not re-raised: ``history.interrupted`` is
    set and the caller continues with what was recorded. An error in a background task counts like
    one in the run itself. On every exit path all faults are healed and all nodes are stopped.
    """
    side = SideRun(plan, family, system, earlier or {}, on_progress, lockstep)
    await side.run(compare_during_load, load_only)
    return side


class SideRun:
    """The execution of a plan on one cluster, and the history that it records.

    An observer may read the operations in ``driver``, and inject unplanned faults through
    ``nemesis``.
    """

    def __init__(
        self,
        plan: Plan,
        family: Family,
        system: System,
        earlier: Mapping[int, ResolvedFault],
        on_progress: ProgressCallback | None,
        lockstep: Lockstep | None = None,
    ) -> None:
        choice = plan.backends[family]
        backend = load_backend(choice.path)
        self._consistency_levels = backend.consistencies
        self._plan = plan
        self._family = family
        self._system = system
        self._clock = system.clock
        self._on_progress = on_progress
        self._lockstep = lockstep
        self._stage = Stage.STARTING
        self._background = Supervisor()
        self._key_reports: KeyReportCache = {}
        self._has_read_back = False
        self._watches_catch_up = False
        self._catch_up_watcher: CatchUpWatcher | None = None
        self._watching: asyncio.Task[None] | None = None
        self.driver = LoadDriver(system, _client_timestamps(plan, family, system))
        self._links = LinkRuleSet(system, [client.name for client in plan.clients])
        promises = effective_guarantees(plan, family, backend)
        self._serving_limit_ns = promises.serving_limit_ns(SERVING_LIMIT_NS)
        self.nemesis = Nemesis(
            plan, family, promises.has_leader, system, self._links, earlier, lockstep
        )
        self.history = History(
            family=family.value,
            backend=backend.name,
            title=backend.title,
            promises=promises,
            simulated=system.simulated,
            seed=plan.seed,
            nodes=list(plan.nodes),
            clients=plan.homes,
            regions=dict(plan.placement.outermost),
            load_start_ns=0,
            measure_start_ns=0,
            load_end_ns=0,
            heal_ns=0,
            settle_end_ns=0,
            closed_loop=plan.closed_loop,
            workload=plan.workload.kind,
            read_modify_write=plan.reads_before_writes(family),
            is_explicit=isinstance(plan.workload, ExplicitWorkload),
            schedule=fault_schedule(plan),
            control_windows=plan.control_windows(family),
            wipe_tolerance=backend.wipe_tolerance(choice.settings, len(plan.nodes)),
            excess_drift=describe_excess_drift(plan, family, promises),
            slow_request_ns=plan.timing.slow_request_ns,
            trace=plan.trace,
            wall_start_ns=system.clock.unix_ns(),
            settings=stated_settings(choice.settings),
            configuration=configuration(plan, family, backend),
            client_policy=client_policy(plan, family, promises),
        )

    @property
    def resolved_faults(self) -> Mapping[int, ResolvedFault]:
        return self.nemesis.resolved

    async def run(self, compare_during_load: bool, load_only: bool) -> None:
        """Run all stages. Failures of the cluster are recorded in the history, not raised."""
        self._background.start(self._report_progress_periodically())
        try:
            async with AsyncExitStack() as cleanup:  # callbacks run in reverse order
                cleanup.push_async_callback(self._system.stop)
                cleanup.callback(self._enter_stage, Stage.STOPPING)
                cleanup.push_async_callback(self._heal_remaining_faults)
                cleanup.callback(self._limit_load_end)
                await self._run_until_failure(self._run_stages(compare_during_load, load_only))
            self._background.raise_failure()
        except (asyncio.CancelledError, KeyboardInterrupt):
            self.history.interrupted = True
            task = asyncio.current_task()
            assert task is not None, "coroutines run in tasks"
            task.uncancel()
        except (ReplicationError, OSError, TimeoutError) as error:
            self.history.problems.append(str(error) or repr(error))
        finally:
            self._background.cancel_all()
        self._complete_history()
        self._enter_stage(Stage.DONE)

    def _limit_load_end(self) -> None:
        """End the load of an aborted run now, or stopping the cluster would count as an outage."""
        self.history.load_end_ns = min(self.history.load_end_ns, self._clock.now_ns())

    async def _run_stages(self, compare_during_load: bool, load_only: bool) -> None:
        self._enter_stage(Stage.STARTING)
        if self._plan.innermost_places:
            await self._links.add(REGION_RULES_ID, self._plan.region_delay_rules())
        await self._system.start()
        await wait_until_serving(self._system, self.nemesis.operator, self._serving_limit_ns)
        contexts = await self._preload() if self._plan.preload else {}
        if not load_only and (compare_during_load or not self._system.simulated):
            self._watches_catch_up = await self._needs_catch_up_watcher()
        watching = self._background.start(self._compare_replicas()) if compare_during_load else None
        try:
            # Entering is slow, so do it before the start time is set.
            with garbage_collector_disabled():
                if self._plan.steps:
                    await self._run_steps(contexts)
                elif self._plan.slices:
                    await self._run_slices(contexts)
                else:
                    await self._run_load(contexts)
        finally:
            if watching is not None:
                watching.cancel()
        if not load_only:
            await self._settle_and_read_back()

    async def _preload(self) -> dict[str, CausalContext]:
        """Write every key and let the replicas converge; return each key's causal context."""
        plan, system, operator = self._plan, self._system, self.nemesis.operator
        promises = self.history.promises
        self._enter_stage(Stage.PRELOADING)
        serving = partial(wait_until_serving, system, operator, self._serving_limit_ns)
        contexts = await preload(plan, self._family, self.driver, serving, promises)
        limit_ns = promises.settling_limit_ns(plan.timing.settle_ns, len(plan.nodes))
        await wait_for_convergence(
            system, operator, self._serving_limit_ns, limit_ns, [], self._key_reports
        )
        self.driver.reset_counts()
        return contexts

    async def _run_load(self, contexts: dict[str, CausalContext]) -> None:
        history = self.history
        # Preparing many clients takes long, so the window's times are set afterwards.
        window = LoadWindow(0, None, Phase.LOAD, completes_updates=True)
        load = self._prepare_load(contexts, window)
        is_rate_limited = not (
            history.closed_loop or isinstance(self._plan.workload, ExplicitWorkload)
        )
        usage = await read_usage(self._system) if is_rate_limited else None
        await self._set_load_times()
        window.start_ns, window.end_ns = history.load_start_ns, history.load_end_ns
        window.measure_start_ns = history.measure_start_ns
        faults = self._background.start(self.nemesis.run(history.load_start_ns))
        if self._watches_catch_up:
            self._watching = self._background.start(self._watch_catch_up(faults))
        utilisation = None

        async def watch_overload() -> None:
            nonlocal utilisation
            if usage is not None:
                utilisation = await measure_overload(self._system, self.driver, history, usage)

        overload = self._background.start(watch_overload())
        self._enter_stage(Stage.LOADING)
        try:
            with self._measure_cpu_during_load():
                await self._clock.sleep_until(history.load_start_ns)
                await load()
            self.nemesis.requests_ended.set()
            await faults
        finally:
            history.driver.node_utilisation = utilisation
            faults.cancel()
            overload.cancel()
            await asyncio.wait((faults, overload))

    async def _run_steps(self, contexts: dict[str, CausalContext]) -> None:
        plan, history = self._plan.with_shared_write_order(), self.history
        prepare = self._client_preparation(contexts)
        load = SteppedLoad(plan, self._family, self._system, self.driver, history, prepare)
        await self._set_load_times()
        faults = self._background.start(self.nemesis.run(history.load_start_ns))
        # Later steps are meant to saturate the machine, so only the first shows whether it is busy.
        watching = self._background.start(self._system.measure_cpu_contention(history.load_end_ns))
        self._enter_stage(Stage.LOADING)
        try:
            await load.run(faults, history.promises.serving_limit_ns(0))
            await self.nemesis.heal_lasting_faults()
        finally:
            faults.cancel()
            watching.cancel()
            await asyncio.wait((faults, watching))

    async def _run_slices(self, contexts: dict[str, CausalContext]) -> None:
        plan, history, system = self._plan.with_shared_write_order(), self.history, self._system
        prepare = self._client_preparation(contexts)
        load = SliceRunner(
            plan, self._family, system, self.driver, history, prepare, self._lockstep
        )
        await self._set_load_times()
        faults = self._background.start(self.nemesis.run(history.load_start_ns))
        tasks = [faults]
        # Without CPU shares the load is meant to saturate the machine, so its processes will wait.
        if plan.cpu_share < 1:
            tasks.append(self._background.start(system.measure_cpu_contention(history.load_end_ns)))
        self._enter_stage(Stage.LOADING)
        try:
            await self._clock.sleep_until(history.load_start_ns)
            await load.run(faults, history.promises.serving_limit_ns(0))
            await self.nemesis.heal_lasting_faults()
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def _set_load_times(self) -> None:
        history, timing = self.history, self._plan.timing
        if self._lockstep is None:
            history.load_start_ns = self._clock.earliest_start_ns()
        else:
            history.load_start_ns = await self._lockstep.agree_on_start_ns(self._clock)
        history.measure_start_ns = history.load_start_ns + timing.warmup_ns
        history.load_end_ns = history.load_start_ns + timing.duration_ns

    def _prepare_load(
        self, contexts: dict[str, CausalContext], window: LoadWindow
    ) -> Callable[[], Coroutine[Any, Any, None]]:
        """Return a function that runs the workload; ``contexts`` are those of preloaded keys."""
        plan = self._plan.with_shared_write_order()
        family, prepare = self._family, self._client_preparation(contexts)
        clients = plan.clients_of(family, self.history.promises)
        # A closed loop's operations may depend on the run so far.
        count = 1 if plan.closed_loop or self._system.simulated else PREFETCHED_MAX // len(clients)
        planned = [(c, _prefetch(plan.operations(c.name, family), count)) for c in clients]
        if plan.adds_clients:
            return self.driver.with_extra_clients(planned, prepare, window)
        return partial(self.driver.run, [prepare(*each) for each in planned], window)

    def _client_preparation(self, contexts: dict[str, CausalContext]) -> PrepareClient:
        plan, family = self._plan, self._family
        create_session = session_factory(plan, family, self.history.promises)

        def prepare(client: PlannedClient, operations: Iterator[PlannedOperation]) -> Work:
            session = create_session(client)
            if contexts:  # or the first write of every preloaded key would create a sibling
                session.recorder.inherit_contexts(contexts)
            return session, with_conflict_retries(plan, family, client.name, operations)

        return prepare

    @contextmanager
    def _measure_cpu_during_load(self) -> Iterator[None]:
        """Measure the CPU usage of this process and of the machine while the workload runs."""
        history, clock = self.history, self._clock
        watching = self._background.start(self._system.measure_cpu_contention(history.load_end_ns))
        marks: list[tuple[int, float]] = []

        def mark() -> None:
            marks.append((clock.now_ns(), clock.cpu_s()))

        clock.at(history.load_start_ns, mark)
        clock.at(history.load_end_ns, mark)
        try:
            yield
        finally:
            mark()
            watching.cancel()
            (start_ns, start_cpu), (end_ns, end_cpu) = marks[0], marks[:2][-1]
            history.driver = self.driver.report(end_cpu - start_cpu, (end_ns - start_ns) / 1e9)
            if isinstance(self._plan.workload, ExplicitWorkload):
                # Listed operations are meant to wait for the earlier ones of their client.
                history.driver.queued = history.driver.queued_ns_max = 0

    async def _compare_replicas(self) -> None:
        """Compare the replicas periodically during the workload, and record which keys differ."""
        if len(self._plan.keys()) > COMPARED_KEYS_MAX:
            return
        incremental = IncrementalComparison(absent_differ=False)
        while True:
            await asyncio.sleep(PROGRESS_INTERVAL_S)
            members = self.nemesis.operator.members
            if self._system.simulated:
                contents = await fetch_simulated_contents(self._system, members)
                comparison = incremental.compare(contents, self._clock.now_ns())
            else:
                contents = await fetch_contents(self._system, members)
                comparison = compare_replicas(
                    contents, self._clock.now_ns(), absent_differ=False, cache=self._key_reports
                )
            self.history.samples.append(comparison)
            if comparison.keys > COMPARED_KEYS_MAX:  # after inserts
                return

    async def _needs_catch_up_watcher(self) -> bool:
        """Return whether the convergence time needs comparisons during the load, and may have them.

        Scanning a database, or many keys on real nodes, would disturb the workload.
        """
        plan, system = self._plan, self._system
        if not plan.faults or not isinstance(system, CoreSystem):
            return False
        is_cheap = system.simulated or len(plan.keys()) <= COMPARED_KEYS_MAX
        return is_cheap and not await system.reports_progress(plan.nodes[0])

    async def _watch_catch_up(self, faults: asyncio.Task[None]) -> None:
        await asyncio.wait((faults,))
        end_ns = faults_end_ns(self.nemesis.records)
        # The nemesis may have waited in vain for a fault's trigger, long after the others ended.
        delay_ns = self._clock.now_ns() - self.nemesis.healed_ns
        if end_ns is not None and delay_ns < WATCH_DELAY_NS_MAX:
            self._catch_up_watcher = CatchUpWatcher(
                self._system, self.nemesis.operator, end_ns, self.driver.operations
            )
            await self._catch_up_watcher.run()

    async def _finish_watching_catch_up(self) -> None:
        if self._watching is not None:
            self._watching.cancel()
            await asyncio.wait((self._watching,))
        if self._catch_up_watcher is not None:
            await self._catch_up_watcher.compare()
            self.history.catch_up = self._catch_up_watcher.result()

    async def _settle_and_read_back(self) -> None:
        """Wait for convergence, read the keys back, and record the contents of every replica."""
        history, system = self.history, self._system
        operator = self.nemesis.operator
        self._enter_stage(Stage.SETTLING)
        history.heal_ns = self._healed_ns()
        settle_ns = self._plan.timing.settle_ns
        limit_ns = history.promises.settling_limit_ns(settle_ns, len(operator.members))
        converge = partial(wait_for_convergence, system, operator, self._serving_limit_ns)
        await converge(limit_ns, history.samples, self._key_reports)
        await self._finish_watching_catch_up()
        history.settle_end_ns = self._clock.now_ns()
        self._enter_stage(Stage.READING_BACK)
        # Nothing is timed from here on, and with a small share it would take longer than the load.
        if self._plan.cpu_share < 1 and isinstance(system, CpuLimitedSystem):
            await system.lift_cpu_limits()
        await self._read_back()
        # Reading the keys back triggers read repair, so compare again. Replicas that had converged
        # get the full time limit again, since delayed writes of the load may have arrived.
        if history.samples[-1].differing:
            limit_ns = READ_REPAIR_NS_MAX
        contents = await converge(limit_ns, history.samples, self._key_reports)
        history.contents = replica_contents(contents)
        self._has_read_back = True
        silent = [node for node, keys in contents.items() if keys is None]
        if silent:
            history.problems.append(f"{', '.join(silent)} did not respond at the end of the run")

    async def _read_back(self) -> None:
        operator = self.nemesis.operator
        keys = final_reads.keys_to_read(self._plan, self.driver.operations)
        key_count = len(keys)
        for turn in range(final_reads.ATTEMPTS_MAX):
            statuses = await self._system.statuses(operator.members)
            nodes = without_excluded(operator.members, statuses) or operator.members
            work = final_reads.assign_final_reads_to_clients(
                self._plan,
                self._family,
                nodes,
                self._consistency_levels,
                keys,
                turn * key_count,
            )
            window = LoadWindow(self._clock.now_ns(), None, Phase.FINAL)
            await self.driver.run([(session, iter(reads)) for session, reads in work], window)
            keys = final_reads.unread_keys(keys, self.driver.operations)
            if not keys:
                return
            await wait_until_serving(self._system, operator, self._serving_limit_ns)

    async def _run_until_failure(self, work: Coroutine[Any, Any, None]) -> None:
        """Run ``work``, but abort when a node exits unexpectedly or a background task fails."""
        task = asyncio.create_task(work)
        events = self._system.failed, self._background.failed
        failures = [asyncio.create_task(event.wait()) for event in events]
        try:
            await asyncio.wait((task, *failures), return_when=asyncio.FIRST_COMPLETED)
            if self._system.failures and not (task.done() and not task.cancelled()):
                raise self._system.failures[0]
            self._background.raise_failure()
            await task
        finally:
            for each in (*failures, task):
                each.cancel()
            await asyncio.wait((task,))
            if self._watching is not None:
                self._watching.cancel()

    async def _heal_remaining_faults(self) -> None:
        """Heal the faults that are still active, giving up after ``HEAL_TIMEOUT_S``."""
        try:
            async with asyncio.timeout(HEAL_TIMEOUT_S):
                await self.nemesis.heal_all()
        except TimeoutError:
            pass  # the system is about to be stopped; that heals the rest
        except ReplicationError as error:
            self.history.problems.append(f"healing the faults failed: {error}")

    def _healed_ns(self) -> int:
        return max(self.nemesis.healed_ns, self.history.load_end_ns)

    def _departure_times_ns(self) -> dict[NodeId, int]:
        """Return when the removal of each former member was complete."""
        return {
            node: record.healed_ns
            for record in self.nemesis.records
            if fault_spec(record.kind).removes_member and record.healed_ns is not None
            for node in record.nodes
            if node not in self.nemesis.operator.members
        }

    def _complete_history(self) -> None:
        """Copy the operations, faults and measurements into the history, even after a failure."""
        history, account = self.history, self._system.observations()
        remove_probes(account)
        history.operations = self.driver.operations
        history.faults = sorted(self.nemesis.records, key=lambda record: record.number)
        record_extra_clients(history)
        history.nodes = list(self.nemesis.operator.all_time_members)
        history.heal_ns = self._healed_ns()
        history.settle_end_ns = history.settle_end_ns or self._clock.now_ns()
        history.links = account.links
        history.links.bytes_between_regions = sum(
            count
            for (sender, receiver), count in account.link_bytes.items()
            if history.regions.get(sender) != history.regions.get(receiver)
        )
        history.machine = account.machine
        history.node_cpu_seconds = account.cpu_seconds
        history.counters = account.counters
        history.events = account.events
        history.conditions = account.conditions
        history.withheld = withheld_figures(self._plan, self._family)
        history.polled_every_ns = account.polled_every_ns
        history.simulated_disks = account.simulated_disks
        history.fdatasync_ns_p50 = account.sync_ns_p50
        history.fdatasync_ns_p99 = account.sync_ns_p99
        history.replication_lag = replication_lag_samples(
            history.operations,
            account.progress,
            history.settle_end_ns,
            self._departure_times_ns(),
            data_loss_times_ns(history.faults, self._plan.sync == "always"),
        )
        has_settled = self._has_read_back and not history.problems and not history.interrupted
        has_all_keys = self._system.simulated or progress_key_stride(self._plan) == 1
        members = self.nemesis.operator.members
        if has_settled:
            history.version_graph = build_version_graph(history, account.versions, members)
        if has_settled and has_all_keys and account.progress:
            history.catch_up = catch_up_from_progress(history, account.progress, members)
            history.node_catch_up = measure_node_catch_up(
                history, account.progress, account.arrivals, members, self.nemesis.resolved
            )
        failures = map(str, self._system.failures)
        history.problems += [failure for failure in failures if failure not in history.problems]
        if account.machine.failure:  # the other problems are its consequences
            history.problems = [account.machine.failure]

    # Progress.

    async def _report_progress_periodically(self) -> None:
        while self._on_progress is not None:
            await asyncio.sleep(PROGRESS_INTERVAL_S)
            self._report_progress()

    def _enter_stage(self, stage: Stage) -> None:
        self._stage = stage
        self._report_progress()

    def _report_progress(self) -> None:
        if self._on_progress is None:
            return
        start_ns = self.history.load_start_ns if self._stage is Stage.LOADING else 0
        elapsed_ns = max(self._clock.now_ns() - start_ns, 0)
        if self._stage is Stage.LOADING and self._plan.slices and self.history.slices:
            # The pauses between the slices are no part of run.duration.
            finished_ns = len(self.history.slices.measured) * self._plan.slices.length_ns
            timing, has_pauses = self._plan.timing, self._plan.cpu_share == 1
            limit_ns = timing.warmup_ns + finished_ns if has_pauses else timing.duration_ns
            elapsed_ns = min(elapsed_ns, limit_ns)
        counts, search = self.driver.counts, self.history.capacity_search
        self._on_progress(
            Progress(
                family=self._family,
                stage=self._stage,
                elapsed_ns=elapsed_ns,
                total_ns=self._plan.timing.duration_ns,
                ok=counts[Outcome.OK],
                fail=counts[Outcome.FAIL],
                unknown=counts[Outcome.UNKNOWN],
                fault=self.nemesis.describe_active_faults(),
                steps=None if search is None else tuple(search.steps),
            )
        )


def _client_timestamps(plan: Plan, family: Family, system: System) -> ClientTimestamps | None:
    """Return the source of the timestamps if the side is a model whose clients assign them."""
    model = plan.model(family)
    if model is None or not model.client_timestamps:
        return None
    assert isinstance(system, WallClockSource), "a model runs in the simulator or on our processes"
    return ClientTimestamps(system.wall_ns)


def _prefetch(operations: Iterator[PlannedOperation], count: int) -> Iterator[PlannedOperation]:
    """Generate the first operations now, so that they cost no CPU time during the load."""
    return chain([*islice(operations, count)], operations)
