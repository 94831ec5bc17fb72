"""Runs the live page's clients on one real cluster, and observes the cluster's nodes."""

import asyncio
import time
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, cast

from replication.addons.live.commands import (
    Command,
    UserRequest,
)
from replication.addons.live.losses import LossDetector, has_updates
from replication.addons.live.observations import (
    INACTIVE_ROLES,
    REAL_KEY_PREFIX,
    Fact,
    FactEmitter,
    colour_name_of_write,
    key_label,
)
from replication.addons.live.user_client import FunctionConnection, UserClients
from replication.addons.service.control import DaemonGone
from replication.addons.service.detached import query_processes, run_fault_action
from replication.addons.service.messages import Action
from replication.addons.service.state import ClusterState, read_state
from replication.backends.registry import load_backend
from replication.history import NodeEvent, Phase
from replication.plan.fault_kinds import fault_spec
from replication.plan.model import PlannedOperation
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.client.grpc_client import Pipelines
from replication.running.cluster.control import ControlClient
from replication.running.cluster.cpu_contention import CpuContentionMonitor
from replication.running.cluster.processes import parse_events
from replication.running.host.config import EVENTS_FILE
from replication.running.host.log_files import LogFollower
from replication.running.host.timers import TimerfdClock
from replication.running.runner.load import LoadDriver, LoadWindow, workload_sessions
from replication.system import Connection, NoAnswer

POLL_INTERVAL_NS = 100_000_000  # interval between polls of the nodes
CONTENTION_WINDOW_NS = 1_000_000_000  # window for measuring CPU contention
REQUEST_TIMEOUT_S = 0.5  # timeout of status and contents requests
FACTS_MAX = 50_000  # buffered facts, above which those of requests are dropped


class RealClusterObserver:
    """Runs the live page's workload on one real cluster, and polls the cluster's nodes.

    Create and use it only in the running event loop.
    """

    def __init__(self, state: ClusterState, plan: Plan, clock: TimerfdClock, run_id: str) -> None:
        self.state = state
        self.clock = clock
        self.problem = ""
        self._plan = plan
        self._run_id = run_id
        choice = plan.backends[state.family]
        self._promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
        # Key ranges have separate leaders, whose changes produce no events.
        self._has_range_leaders = state.family is Family.LEADER and not self._promises.has_leader
        self._facts = FactEmitter(LossDetector(self._promises, updates=has_updates(plan)))
        self._delivered_until_ns = 0
        self._driver = LoadDriver(self)
        self._user_prefix = f"{REAL_KEY_PREFIX}{run_id}/"
        self._user = UserClients(
            self, plan, state.family, self._promises, self._facts, f"{run_id}-", self._user_prefix
        )
        self._shown_keys = {REAL_KEY_PREFIX + key_label(key) for key in plan.keys()}  # noqa: SIM118
        self._control = ControlClient(state.endpoints, state.secret)
        self._pipelines = Pipelines(state.endpoints)
        self._event_logs = {
            node: LogFollower(state.folder / node / EVENTS_FILE) for node in state.endpoints
        }
        self._unreachable_peers: dict[NodeId, set[NodeId]] = {}  # as each node reports them
        # Numbers of the active faults, by the down or paused node, or by the isolated nodes.
        self._faults: dict[NodeId | tuple[NodeId, ...], int] = {}
        self._fault_count = 0
        self._contention, self._measured_ns = self._new_contention_monitor(), clock.now_ns()
        self._fault_lock = asyncio.Lock()
        self._tasks: set[asyncio.Task[None]] = set()
        self._spawn_task(self._poll_forever())
        self._spawn_task(self._run_workload())

    def facts(self, until_ns: int) -> list[Fact]:
        """Return the observations up to ``until_ns`` that have not been returned yet.

        An observation that arrived too late for the previous call gets that call's ``until_ns`` as
        its timestamp.
        """
        pending = self._facts.pending
        self._facts.pending = [fact for fact in pending if fact["t"] > until_ns]
        due = [fact for fact in pending if fact["t"] <= until_ns]
        for fact in due:
            fact["t"] = max(fact["t"], self._delivered_until_ns)
        self._delivered_until_ns = until_ns
        return due

    def _spawn_task(self, coroutine: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self.problem = str(error) or repr(error)

    async def close(self) -> None:
        """End the load and close the connections to the nodes."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._pipelines.close()
        await self._control.close()

    # Clients.

    async def _run_workload(self) -> None:
        running = [node for node, fault in (await self._process_faults()).items() if fault is None]
        with suppress(TimeoutError):
            await self._pipelines.wait_until_open(REQUEST_TIMEOUT_S, running)
        sessions = workload_sessions(self._plan, self.state.family, self._promises)
        work = [(session, self._operations(session.client.name)) for session in sessions]
        await self._driver.run(work, LoadWindow(self.clock.earliest_start_ns(), None, Phase.LOAD))

    def _operations(self, client: str) -> Iterator[PlannedOperation]:
        """Yield a client's planned operations, using the page's labels in keys and values."""
        for operation in self._plan.operations(client, self.state.family):
            key = REAL_KEY_PREFIX + key_label(operation.key)
            named = replace(operation, client=f"{self._run_id}-{client}", key=key)
            if operation.value is not None:
                named = replace(named, value=colour_name_of_write(f"{client}:{operation.sequence}"))
            yield named

    def connect(self, client: str, sink: AttemptSink) -> Connection:
        """Return a connection for ``client`` that also shows each request on the live page."""
        return FunctionConnection(partial(self._submit, client, sink))

    def _submit(self, client: str, sink: AttemptSink, attempt: Attempt) -> bool:
        """Send a client's request and show it on the live page; return whether it was sent."""
        now_ns = self.clock.now_ns()
        self._facts.emit_attempt(now_ns, attempt.request, source=client, to=attempt.node)
        return self.submit_for_user(self._plan.homes[client], attempt, sink)

    def send_request(self, request: UserRequest) -> None:
        """Send a read or a write of the user, after the fault commands that are already queued."""
        # The page lags behind the clusters, but it shows at once that the request is waiting.
        send = self._user.announce(request, self._delivered_until_ns)
        self._spawn_task(self._send_after_commands(send))

    async def _send_after_commands(self, send: Callable[[], Coroutine[Any, Any, None]]) -> None:
        async with self._fault_lock:
            self._poll_events()  # which say where a partition is
        await send()

    def submit_for_user(self, home: NodeId, attempt: Attempt, sink: AttemptSink) -> bool:
        """Send an attempt of a client at ``home`` (``UserCluster``), or of a background client."""
        # A partition of real nodes blocks no client, so each client stays on its side itself.
        if attempt.node in self._unreachable_peers.get(home, ()):
            return False
        return self._pipelines.submit(attempt, sink)

    def set_background(self, is_running: bool) -> None:
        """Stop or resume the background clients. Their requests in progress still end."""
        self._driver.is_suspended = not is_running
        self._facts.emit("background", self._delivered_until_ns, running=is_running)

    # Nodes.

    async def _poll_forever(self) -> None:
        while True:
            state = read_state(self.state.folder)
            if state is None or not state.is_alive:
                self.problem = f"{self.state.name} is down. When it is up again, reload this page."
                return
            self.state = state
            with suppress(DaemonGone):  # reported at the next poll
                await self._poll_nodes()
            await self._poll_cpu_contention()

    async def _poll_cpu_contention(self) -> None:
        """Warn the page if CPU contention is too high, since it delays the clients too."""
        await self._contention.poll_until(time.monotonic_ns() + POLL_INTERVAL_NS)
        if self.clock.now_ns() - self._measured_ns < CONTENTION_WINDOW_NS:
            return
        if self._contention.report().too_busy:
            self._facts.emit("busy", self.clock.now_ns())
        self._contention, self._measured_ns = self._new_contention_monitor(), self.clock.now_ns()

    def _new_contention_monitor(self) -> CpuContentionMonitor:
        return CpuContentionMonitor(lambda: self.state.pids.values())

    async def _poll_nodes(self) -> None:
        facts = self._facts
        facts.emit_operations(self._driver.operations)
        self._driver.operations.clear()
        self._user.emit_outcomes()
        if len(facts.pending) > FACTS_MAX:
            facts.pending = [fact for fact in facts.pending if fact["f"] not in ("asked", "ended")]
        self._poll_events()
        running = []
        for node, condition in (await self._process_faults()).items():
            await self._update_process_fault(node, condition)
            if condition is None:
                running.append(node)
        # A write that seems to be missing may be on a node that has not answered.
        if all(await asyncio.gather(*map(self._query_node, running))):
            facts.emit_losses(self.clock.now_ns())

    def _poll_events(self) -> None:
        for node in self.state.endpoints:
            events = list(self._read_new_events(node))
            self._update_unreachable_peers(node, events)
            self._facts.emit_events(event for event in events if event.time_ns >= 0)
        self._update_partition()

    async def _update_process_fault(self, node: NodeId, condition: str | None) -> None:
        if condition is None:
            self._report_healed(node)
            return
        self._facts.emit_inactive(self.clock.now_ns(), node, condition)
        if node not in self._faults:
            self._report_fault(node, "kill" if condition == "down" else "pause", [node])
            await self._control.disconnect(node)  # a new connection finds it again at once

    async def _query_node(self, node: NodeId) -> bool:
        """Report the data that a node stores, and its role if its event log does not.

        Returns whether the node has answered.
        """
        with suppress(NoAnswer, TimeoutError):
            if self._has_range_leaders or self._facts.role(node) in ("", *INACTIVE_ROLES):
                responses = await self._control.statuses([node], REQUEST_TIMEOUT_S)
                if node not in responses:
                    return False
                self._facts.emit_status(self.clock.now_ns(), node, responses[node].status)
            # A long listing would hold up the page's other observations.
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                contents = await self._control.contents(node)
            shown = (
                entry
                for entry in contents
                if entry.key in self._shown_keys or entry.key.startswith(self._user_prefix)
            )
            self._facts.emit_contents(self.clock.now_ns(), node, shown)
            return True
        return False

    async def _process_faults(self) -> dict[NodeId, str | None]:
        """Return "down" or "paused" for each node, or None if its process is running."""
        processes = await asyncio.to_thread(query_processes, self.state)
        return {
            node: "down" if process.pid is None else "paused" if process.is_paused else None
            for node, process in processes.items()
        }

    def _read_new_events(self, node: NodeId) -> Iterator[NodeEvent]:
        """Yield the events that a node has logged since the previous call, or since it began."""
        yield from parse_events(self._event_logs[node].read_new_lines(), self.clock.zero_ns)

    def _update_unreachable_peers(self, node: NodeId, events: Sequence[NodeEvent]) -> None:
        for event in events:
            if event.name in ("node_started", "link_faults_changed"):
                faults = event.fields.get("faults", ())
                self._unreachable_peers[node] = {
                    fault["peer"] for fault in faults if fault["loss"] == 1
                }

    def _update_partition(self) -> None:
        """Tell the live page when a network partition begins or heals, as the nodes report it."""
        cut_off = next((peers for peers in self._unreachable_peers.values() if peers), set())
        if self._plan.nodes[0] in cut_off:  # the same sides, whichever node reports first
            cut_off = set(self._plan.nodes) - cut_off
        isolated = tuple(sorted(cut_off))
        for target in list(self._faults):
            if isinstance(target, tuple) and target != isolated:
                self._report_healed(target)
        if isolated and isolated not in self._faults:
            sides = [[node for node in self._plan.nodes if node not in cut_off], list(isolated)]
            self._report_fault(isolated, "partition", [], sides)

    def _report_fault(
        self,
        target: NodeId | tuple[NodeId, ...],
        kind: str,
        nodes: list[NodeId],
        sides: Sequence[list[NodeId]] = (),
    ) -> None:
        self._fault_count += 1
        self._faults[target] = self._fault_count
        self._facts.emit_fault(self.clock.now_ns(), self._fault_count, kind, nodes, sides)

    def _report_healed(self, target: NodeId | tuple[NodeId, ...]) -> None:
        number = self._faults.pop(target, None)
        if number is not None:
            self._facts.emit("healed", self.clock.now_ns(), number=number)

    # User commands.

    def queue_command(self, command: Command) -> None:
        """Queue a user's fault command, to run after the commands that are already queued."""
        self.problem = ""
        if command[0] in ("start", "heal"):
            for node in command[1:] or self._plan.nodes:
                if self._facts.role(node) == "down":
                    self._facts.emit("starting", self._delivered_until_ns, n=node)
        self._spawn_task(self._run_command(*command))

    async def _run_command(self, kind: str, target: Any = None) -> None:
        """Inject or heal a fault. Nodes that are already in the requested state are skipped."""
        async with self._fault_lock:
            await self._send_to_daemon(kind, target)
            for node, condition in (await self._process_faults()).items():
                await self._update_process_fault(node, condition)

    async def _send_to_daemon(self, kind: str, target: Any) -> None:
        """Translate a command of the page into a request to the cluster daemon."""
        if kind == "cut":
            action, nodes = "partition", target[0]
        elif kind == "heal":
            action, nodes = "heal", []
        else:
            condition = (await self._process_faults())[target]
            action, nodes = "resume" if (kind, condition) == ("start", "paused") else kind, [target]
            if condition in _conditions_after(kind):
                return
        await asyncio.to_thread(run_fault_action, self.state, cast(Action, action), nodes)


def _conditions_after(kind: str) -> tuple[str | None, ...]:
    """Return the conditions of a node in which the command ``kind`` has nothing left to do."""
    if kind == "start":
        return (None,)
    return ("down",) if fault_spec(kind).takes_down else ("down", "paused")
