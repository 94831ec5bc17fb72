"""The live page for running clusters: real processes, in real time.

There is no slow motion or rewind, and messages between nodes are not visible. Everything else is
observed on the nodes: their events, their contents, and whether their processes run. So faults
appear whether this page or ``replication fault`` injected them.

The show generates its own load. It reads and writes the keys on the page (``cart`` and so on) and
leaves them in the clusters, where ``replication kv get cart`` finds them.
"""

import asyncio
import secrets
import time
from collections.abc import Coroutine, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from threading import Thread
from typing import Any, TypeVar

from replication.backends.registry import load_backend
from replication.client.grpc_client import Pipelines
from replication.client.session import Attempt, Session, Sink
from replication.cluster.control import Control
from replication.cluster.cpu_contention import Waiting
from replication.cluster.processes import events_in
from replication.cluster.timers import Timers
from replication.errors import ConfigError
from replication.history import NodeEvent, OperationKind, Phase
from replication.host.config import EVENTS_FILE
from replication.live.library import Installed
from replication.live.losses import Losses
from replication.live.observations import KEYS, OFF, Fact, Facts, colour, thing
from replication.live.simulation import Command, Refused, staged
from replication.plan.model import PlannedOperation
from replication.plan.plan import Plan
from replication.plan.workload import DrawnWorkload, OpenArrival, Spacing
from replication.protocol import Family, NodeId, keys_of
from replication.runner.load import Driver, Window
from replication.service.control import DaemonGone
from replication.service.detached import query_processes, run_fault_action
from replication.service.messages import Action
from replication.service.state import ClusterState, read_spec, read_state
from replication.system import Connection, NoAnswer
from replication.tasks import even_if_one_fails
from replication.v1 import storage_pb2

LOOK_NS = 100_000_000  # interval between polls of the nodes
MEASURE_NS = 1_000_000_000  # window for measuring CPU contention
ANSWER_S = 0.5  # timeout of status and contents requests
BEHIND_NS = 400_000_000  # the page lags by this much, so that facts arrive in order
OPERATIONS_PER_S = 40.0
UPDATES = 0.2  # fraction of writes; with more, values would change too fast to read
FACTS_MAX = 50_000  # buffered facts, above which those of requests are dropped

_T = TypeVar("_T")


def choose(
    states: Sequence[ClusterState], names: Mapping[Family, str | None]
) -> list[ClusterState]:
    """Return one cluster of each family; raise ConfigError with all that is missing."""
    chosen, problems = [], []
    missing = {
        Family.LEADER: "no leader-based cluster is up; start one: replication up raft",
        Family.LEADERLESS: "no leaderless cluster is up; start one: replication up dynamo",
    }
    for family in Family:
        name, running = names[family], [state for state in states if state.family is family]
        matching = [state for state in running if name in (None, state.name)]
        known = ", ".join(state.name for state in running)
        if not running:
            problems.append(missing[family])
        elif not matching:
            problems.append(
                f"--{family.value}: no cluster named {name!r} is up; these are: {known}"
            )
        elif len(matching) > 1:
            problems.append(f"several clusters are up: {known}; choose one with --{family.value}")
        chosen += matching
    if not problems and len({tuple(state.endpoints) for state in chosen}) > 1:
        sizes = " and ".join(f"{state.name} has {len(state.endpoints)}" for state in chosen)
        problems.append(f"both clusters need the same number of nodes: {sizes}")
    if problems:
        raise ConfigError(problems)
    return chosen


def plan_for(states: Sequence[ClusterState]) -> Plan:
    """Return the load for clusters that are up, with as many clients as nodes."""
    size = len(states[0].endpoints)
    plan = staged(Installed().plan("", [f"cluster.nodes={size}"]))
    assert isinstance(plan.workload, DrawnWorkload), "nothing else is staged without a scenario"
    arrival = OpenArrival(OPERATIONS_PER_S, Spacing.CONSTANT)
    mix = ((OperationKind.PUT, UPDATES), (OperationKind.GET, 1 - UPDATES))
    return replace(
        plan,
        title="Real clusters",
        workload=replace(plan.workload, arrival=arrival, mix=mix),
        backends={state.family: read_spec(state.folder).backend for state in states},
    )


@cache
def background_loop() -> asyncio.AbstractEventLoop:
    """Return the event loop shared by all shows; its thread runs until the process exits.

    It is never closed: gRPC still calls it after the last connection has ended.
    """
    loop = asyncio.new_event_loop()
    Thread(target=loop.run_forever, name="clusters", daemon=True).start()
    return loop


class RealShow:
    """The counterpart of ``replication.live.simulation.Show`` for real clusters."""

    def __init__(self, states: Sequence[ClusterState]) -> None:
        """Start the load. ``close`` ends it, and leaves the clusters running."""
        self.plan = plan_for(states)
        self.now_ns = 0
        self._loop = background_loop()
        self._sides = self._wait_for(self._begin(states))

    def _wait_for(self, work: Coroutine[Any, Any, _T]) -> _T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()

    async def _begin(self, states: Sequence[ClusterState]) -> "list[RealSide]":
        self._clock = Timers()
        run = secrets.token_hex(2)  # write ids must differ from those of earlier shows
        return [RealSide(state, self.plan, self._clock, run) for state in states]

    @property
    def problem(self) -> str:
        """Errors since the last command, or ""."""
        return "\n".join(side.problem for side in self._sides if side.problem)

    def run_until(self, when_ns: int) -> None:
        """Advance to the real time, less ``BEHIND_NS``; ``when_ns`` is ignored."""
        self.now_ns = max(self.now_ns, self._clock.now_ns() - BEHIND_NS)

    def facts(self) -> dict[str, list[Fact]]:
        """Return the facts since the last call, by side."""
        return self._wait_for(self._collect())

    async def _collect(self) -> dict[str, list[Fact]]:
        return {side.state.family.value: side.facts(self.now_ns) for side in self._sides}

    def do(self, command: Command) -> None:
        """Start a command on both clusters; raise Refused if it is invalid."""
        nodes = set(self.plan.nodes)
        match command:
            case ["kill" | "pause" | "start", str(node)] if node in nodes:
                pass
            case ["cut", [[*one], [*other]]] if one and other and {*one, *other} == nodes:
                pass
            case ["heal"]:
                pass
            case _:
                raise Refused(
                    f"{list(command)} is not a valid command for {', '.join(self.plan.nodes)}"
                )
        for side in self._sides:
            self._loop.call_soon_threadsafe(side.begin, command)

    def close(self) -> None:
        """End the load."""
        self._wait_for(self._end())

    async def _end(self) -> None:
        await even_if_one_fails(side.close() for side in self._sides)
        self._clock.close()


class RealSide:
    """One cluster that is up, and its clients. Belongs to the running loop."""

    def __init__(self, state: ClusterState, plan: Plan, clock: Timers, run: str) -> None:
        self.state = state
        self.clock = clock
        self.problem = ""
        self._plan = plan
        self._run = run
        choice = plan.backends[state.family]
        self._promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
        # Key ranges have separate leaders, whose changes produce no events.
        self._spread = state.family is Family.LEADER and not self._promises.has_leader
        self._facts = Facts(Losses(self._promises, updates=True))
        self._given_ns = 0
        self._driver = Driver(self)
        self._control = Control(state.endpoints, state.secret)
        self._pipelines = Pipelines(state.endpoints)
        self._read = dict.fromkeys(state.endpoints, 0)  # offset in each node's event file
        self._cut_off: dict[NodeId, set[NodeId]] = {}  # unreachable peers, as each node reports
        # Numbers of the active faults, by the down or paused node, or by the isolated nodes.
        self._faults: dict[NodeId | tuple[NodeId, ...], int] = {}
        self._count = 0
        self._machine, self._measured_ns = self._measure(), clock.now_ns()
        self._striking = asyncio.Lock()
        self._tasks: set[asyncio.Task[None]] = set()
        self._go(self._watch())
        self._go(self._load())

    def facts(self, until_ns: int) -> list[Fact]:
        """Return new facts up to ``until_ns``. Late ones are dated to the previous call's limit."""
        pending = self._facts.told
        self._facts.told = [fact for fact in pending if fact["t"] > until_ns]
        due = [fact for fact in pending if fact["t"] <= until_ns]
        for fact in due:
            fact["t"] = max(fact["t"], self._given_ns)
        self._given_ns = until_ns
        return due

    def _go(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._gone)

    def _gone(self, task: asyncio.Task[None]) -> None:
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

    async def _load(self) -> None:
        running = [node for node, fault in (await self._process_faults()).items() if fault is None]
        with suppress(TimeoutError):
            await self._pipelines.opened(ANSWER_S, running)
        work = [
            (
                Session(
                    client,
                    self.state.family,
                    self._plan.nodes,
                    self._plan.timing.operation_timeout_ns,
                    has_leader=self._promises.has_leader,
                ),
                self._operations(client.name),
            )
            for client in self._plan.clients
        ]
        await self._driver.run(work, Window(self.clock.soon_ns(), None, Phase.LOAD))

    def _operations(self, client: str) -> Iterator[PlannedOperation]:
        """Yield operations with the names that the page uses, so that others find them."""
        for operation in self._plan.operations(client, self.state.family):
            named = replace(operation, client=f"{self._run}-{client}", key=thing(operation.key))
            if operation.value is not None:
                named = replace(named, value=colour(f"{client}:{operation.sequence}"))
            yield named

    def connect(self, client: str, sink: Sink) -> Connection:
        """Return a client's connection to all nodes, which emits a fact for every request."""
        return _Asking(self, client, sink)

    def submit(self, client: str, attempt: Attempt, sink: Sink) -> bool:
        """Send a client's request, and emit a fact for it."""
        kind = "read" if isinstance(attempt.request, storage_pb2.GetRequest) else "write"
        key = keys_of(attempt.request)[0]
        self._facts.tell(
            "asked", self.clock.now_ns(), source=client, to=attempt.node, what=kind, key=key
        )
        return self._pipelines.submit(attempt, sink)

    # Nodes.

    async def _watch(self) -> None:
        while True:
            state = read_state(self.state.folder)
            if state is None or not state.is_alive:
                self.problem = f"{self.state.name} is down. When it is up again, reload this page."
                return
            self.state = state
            with suppress(DaemonGone):  # reported at the next poll
                await self._look()
            await self._look_at_machine()

    async def _look_at_machine(self) -> None:
        """Wait until the next poll. Report CPU contention, since it delays clients too."""
        await self._machine.watch(time.monotonic_ns() + LOOK_NS)
        if self.clock.now_ns() - self._measured_ns < MEASURE_NS:
            return
        if self._machine.report().too_busy:
            self._facts.tell("busy", self.clock.now_ns())
        self._machine, self._measured_ns = self._measure(), self.clock.now_ns()

    def _measure(self) -> Waiting:
        return Waiting(lambda: self.state.pids.values())

    async def _look(self) -> None:
        facts = self._facts
        facts.operations(self._driver.operations)
        self._driver.operations.clear()
        if len(facts.told) > FACTS_MAX:
            facts.told = [fact for fact in facts.told if fact["f"] not in ("asked", "ended")]
        for node in self.state.endpoints:
            events = list(self._events(node))
            self._look_at_links(node, events)
            facts.events(event for event in events if event.time_ns >= 0)
        self._look_at_cut()
        running = []
        for node, condition in (await self._process_faults()).items():
            await self._look_at_process(node, condition)
            if condition is None:
                running.append(node)
        await asyncio.gather(*map(self._ask, running))

    async def _look_at_process(self, node: NodeId, how: str | None) -> None:
        if how is None:
            self._healed(node)
            return
        self._facts.off(self.clock.now_ns(), node, how)
        if node not in self._faults:
            self._fault(node, "kill" if how == "down" else "pause", [node])
            await self._control.forget(node)  # a new connection finds it again at once

    async def _ask(self, node: NodeId) -> None:
        """Query a node's contents, and its role unless its events provide that."""
        with suppress(NoAnswer):
            if self._spread or self._facts.role(node) in ("", *OFF):
                (response,) = (await self._control.statuses([node], ANSWER_S)).values() or (None,)
                if response is None:
                    return
                self._facts.status(self.clock.now_ns(), node, response.status)
            contents = await self._control.contents(node, ANSWER_S)
            shown = (entry for entry in contents if entry.key in KEYS)
            self._facts.contents(self.clock.now_ns(), node, shown)

    async def _process_faults(self) -> dict[NodeId, str | None]:
        """Return "down" or "paused" for each node, or None if its process is running."""
        processes = await asyncio.to_thread(query_processes, self.state)
        return {
            node: "down" if process.pid is None else "paused" if process.is_paused else None
            for node, process in processes.items()
        }

    def _events(self, node: NodeId) -> Iterator[NodeEvent]:
        """Yield the events that a node has logged since the last poll; at first, all of them."""
        with open(self.state.folder / node / EVENTS_FILE, "rb") as stream:
            stream.seek(self._read[node])
            lines = stream.read()
        whole = lines[: lines.rfind(b"\n") + 1]
        self._read[node] += len(whole)
        yield from events_in(whole, self.clock.zero_ns)

    def _look_at_links(self, node: NodeId, events: Sequence[NodeEvent]) -> None:
        for event in events:
            if event.name in ("node_started", "link_faults_changed"):
                faults = event.fields.get("faults", ())
                self._cut_off[node] = {fault["peer"] for fault in faults if fault["loss"] == 1}

    def _look_at_cut(self) -> None:
        """Report a network partition for as long as any node reports it."""
        cut_off = next((peers for peers in self._cut_off.values() if peers), set())
        if self._plan.nodes[0] in cut_off:  # the same sides, whichever node reports first
            cut_off = set(self._plan.nodes) - cut_off
        isolated = tuple(sorted(cut_off))
        for ended in [
            target for target in self._faults if isinstance(target, tuple) and target != isolated
        ]:
            self._healed(ended)
        if isolated and isolated not in self._faults:
            sides = [[node for node in self._plan.nodes if node not in cut_off], list(isolated)]
            self._fault(isolated, "partition", [], sides)

    def _fault(
        self,
        what: NodeId | tuple[NodeId, ...],
        kind: str,
        nodes: list[NodeId],
        sides: Sequence[list[NodeId]] = (),
    ) -> None:
        self._count += 1
        self._faults[what] = self._count
        self._facts.fault(self.clock.now_ns(), self._count, kind, nodes, sides)

    def _healed(self, what: NodeId | tuple[NodeId, ...]) -> None:
        number = self._faults.pop(what, None)
        if number is not None:
            self._facts.tell("healed", self.clock.now_ns(), number=number)

    # User commands.

    def begin(self, command: Command) -> None:
        """Queue a command behind the earlier ones."""
        self.problem = ""
        self._go(self._strike(*command))

    async def _strike(self, kind: str, what: Any = None) -> None:
        """Inject or heal a fault. Nodes that are already in the requested state are skipped."""
        async with self._striking:
            await self._do(kind, what)
            for node, condition in (await self._process_faults()).items():
                await self._look_at_process(node, condition)

    async def _do(self, kind: str, what: Any) -> None:
        """Translate a command of the page into a request to the cluster daemon."""
        action: Action
        if kind == "cut":
            action, nodes = "partition", what[0]
        elif kind == "heal":
            action, nodes = "heal", []
        else:
            nodes = [what]
            match kind, (await self._process_faults())[what]:
                case "kill", None | "paused":
                    action = "kill"
                case "pause", None:
                    action = "pause"
                case "start", "paused":
                    action = "resume"
                case "start", "down":
                    action = "start"
                case _:
                    return
        await asyncio.to_thread(run_fault_action, self.state, action, nodes)


class _Asking:
    """One client's connection to the nodes (``replication.system.Connection``)."""

    def __init__(self, side: RealSide, client: str, sink: Sink) -> None:
        self._side = side
        self._client = client
        self._sink = sink

    def submit(self, attempt: Attempt) -> bool:
        return self._side.submit(self._client, attempt, self._sink)
