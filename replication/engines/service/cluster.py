"""A real database cluster for external applications, with commands that inject faults."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable, Sequence
from pathlib import Path
from random import Random
from typing import ClassVar

from replication.backends.registry import backend_path, load_backend
from replication.client.session import Attempt
from replication.engines.kv_adapter import Work
from replication.engines.service.client_proxy import LEADER, Door, Doors, Trap
from replication.engines.service.messages import Asked, Order
from replication.engines.service.timeline import Story
from replication.engines.system import Databases
from replication.errors import ConfigError, OperationError, Unreachable
from replication.node.messages import fill
from replication.plan.model import BackendChoice, LinkRule
from replication.plan.problems import Problems
from replication.plan.settings import read_settings
from replication.protocol import MILLISECOND_NS, StorageResponse
from replication.system import Evidence, NodeFailed
from replication.tasks import even_if_one_fails
from replication.v1 import control_pb2, event_pb2, storage_pb2

FOLLOWER = "follower"
CLIENTS = "clients"  # fault target: the links between all applications and all nodes
UPDATE_S = 0.02  # how often listeners are opened or closed to match the nodes' state
HEAL_S = 90.0
POLL_S = 0.02


class _Answers:
    """Receives the result of one attempt."""

    def __init__(self) -> None:
        loop = asyncio.get_running_loop()
        self.first: asyncio.Future[StorageResponse | OperationError] = loop.create_future()

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        self.first.set_result(result)


class Exposed:
    """A cluster, its client proxy and its fault commands. Needs a running event loop."""

    def __init__(self, order: Order) -> None:
        backend = load_backend(order.backend)
        assert backend.engine is not None, "it is a real database"
        problems = Problems(order.backend)
        settings = read_settings(backend, order.settings, (), len(order.nodes), problems)
        problems.raise_if_any()
        assert settings is not None, "there is no problem with them"
        choice = BackendChoice(order.backend, backend_path(order.backend), settings)
        self._order = order
        self._title = backend.title
        self._has_leader = backend.promises(settings, len(order.nodes)).has_leader
        self._nodes = order.nodes
        self._system = Databases(
            order.nodes, choice, Path(order.folder), Random(0), order.street, synced=False
        )
        self._story = Story(self._system.clock.now_ns, backend.engine.lapses)
        self._lost = ""  # a leader affected by a fault, until another node leads
        self._cut: list[str] = []
        self._striking = asyncio.Lock()
        self._healings = 0
        self._serves = False  # once True, the two attributes below are set
        self._doors: Doors
        self._work: Work

    async def start(self) -> None:
        """Start the database; return when the client proxy accepts connections."""
        await self._system.start()
        engine = self._system.engine
        listeners = [
            Door(
                socket.socket(fileno=listener.descriptor),
                listener.port,
                listener.node,
                has_data=listener.port == self._order.doors[0].port,
            )
            for listener in self._order.doors
        ]
        addresses = {node: host.binds for node, host in engine.hosts.items()}
        self._work = Work(engine, "", self._system.is_up, contexts=False, shared=True)
        self._doors = Doors(
            listeners,
            self._system,
            addresses,
            self._story,
            engine.is_answer,
            has_leader=self._has_leader,
        )
        self._serves = True
        await self._settle()

    async def update(self) -> None:
        """Track leader changes and node failures until cancelled."""
        while True:
            self._story.leads(self._leader())
            while self._system.failures:
                self._story.note(str(self._system.failures.pop()).partition("; see")[0])
            self._doors.update()
            await asyncio.sleep(UPDATE_S)

    def _leader(self) -> str:
        """Return the running node seen as leader in the highest term, or "" if there is none."""
        leading = [
            (seen.term, node)
            for node, seen in self._system.roles.items()
            if seen.role == event_pb2.ROLE_LEADER and self._system.is_running(node)
        ]
        return max(leading)[1] if leading else ""

    async def _settle(self) -> None:
        """Wait until all nodes are ready with one leader; record it before clients connect."""
        await self._system.until_whole()
        statuses = await self._system.statuses(self._nodes)
        for node, status in statuses.items():
            self._system.roles[node] = event_pb2.RoleChanged(
                role=status.role, term=status.term, leader=status.leader
            )
        self._story.leads(self._leader())
        self._doors.update()

    async def stop(self) -> None:
        if self._serves:
            await self._doors.close()
        await self._system.stop()

    # Commands.

    async def answer(self, asked: Asked) -> object:
        """Execute one command and return its reply."""
        if asked.do == "status":
            return await self._status()
        if asked.do == "operate":
            return await self._operate(asked)
        if asked.do == "told":
            return self._story.told()
        if asked.do == "leader":
            return self._story.leader
        async with self._striking:
            return await self._COMMANDS[asked.do](self, asked)

    async def _status(self) -> dict[str, bytes]:
        statuses = await self._system.statuses(self._nodes)
        return {
            node: control_pb2.StatusResponse(status=status).SerializeToString()
            for node, status in statuses.items()
        }

    async def _operate(self, asked: Asked) -> bytes:
        """Read or write a key on one node, as an application would."""
        operation = storage_pb2.PipelineOperation.FromString(asked.operation)
        request = getattr(operation, str(operation.WhichOneof("request")))
        timeout_ns = operation.timeout_ms * MILLISECOND_NS
        (node,) = asked.nodes
        answers = _Answers()
        result: StorageResponse | OperationError = Unreachable(node)
        if self._work.submit(Attempt(node, request, timeout_ns, 0), answers):
            result = await answers.first
        answer = storage_pb2.PipelineResult()
        fill(answer, result)
        return answer.SerializeToString()

    def _resolve(self, names: Iterable[str]) -> list[str]:
        """Resolve node names and roles to nodes; raise ConfigError with all that don't resolve."""
        resolved: list[str] = []
        problems = []
        leader = self._story.leader
        followers = [node for node in self._nodes if node != leader and self._system.is_up(node)]
        for name in names:
            candidates = [node for node in followers if node not in resolved]
            if name == LEADER and not leader:
                why = "nobody leads now" if self._has_leader else f"{self._title} has no leader"
                problems.append(f"{why}; there is {', '.join(self._nodes)}")
            elif name == FOLLOWER and not candidates:
                problems.append("nobody follows now")
            elif name in (LEADER, FOLLOWER):
                resolved.append(leader if name == LEADER else candidates[-1])
            elif name in self._nodes:
                resolved.append(name)
            else:
                problems.append(f"no node {name!r}; there is {', '.join(self._nodes)}")
        if problems:
            raise ConfigError(problems)
        return list(dict.fromkeys(resolved))

    async def _kill(self, asked: Asked) -> object:
        if not asked.at:
            nodes = self._resolve(asked.nodes)
            return await self._strike(nodes, self._system.kill, "was killed")
        if len(asked.nodes) != 1:
            raise ConfigError([f"one node is killed at {asked.at}, not {len(asked.nodes)}"])
        (name,) = asked.nodes
        if name != LEADER or not self._has_leader:  # the leader is resolved when it fires
            [name] = self._resolve([name])
        healings = self._healings

        async def spring(node: str) -> None:
            async with self._striking:
                if healings != self._healings:  # a heal has cancelled this trigger
                    return
                moment = f"when it had done {asked.at} and your program had not heard of it"
                await self._strike([node], self._system.kill, "was killed", moment)

        self._doors.arm(Trap(asked.at.encode().upper(), name, spring))
        return []

    async def _shut_down(self, asked: Asked) -> object:
        nodes = self._resolve(asked.nodes)
        return await self._strike(nodes, self._system.terminate, "was shut down")

    async def _pause(self, asked: Asked) -> object:
        nodes = self._resolve(asked.nodes)
        return await self._strike(nodes, self._system.pause, "was paused")

    async def _strike(
        self,
        nodes: Sequence[str],
        strike: Callable[[str], Awaitable[Evidence]],
        how: str,
        moment: str = "",
    ) -> list[str]:
        """Inject a fault into ``nodes``; raise NodeFailed unless it took effect."""
        down = [f"{node} does not run" for node in nodes if not self._system.is_running(node)]
        if down:
            raise ConfigError(down)
        for node in nodes:
            self._about(node, how, moment)
        for evidence in await even_if_one_fails(map(strike, nodes)):
            if not evidence.shown:
                raise NodeFailed("", evidence.words)
        self._doors.update()
        lines = [f"{node} {how}" for node in nodes]
        for line in lines:
            self._story.note(line)
        return lines

    def _about(self, node: str, how: str, moment: str = "") -> None:
        """Record that a fault is about to affect a node, which may be the leader."""
        self._story.strikes(node, how, moment)
        if node == self._story.leader:
            self._lost = node

    async def _cut_off(self, asked: Asked) -> object:
        if asked.nodes == [CLIENTS]:
            self._doors.cut()
            self._story.cuts_clients(True)
            self._story.note("your program was cut off from all nodes")
            return [f"programs are cut off from {', '.join(self._nodes)}"]
        nodes = self._resolve(asked.nodes)
        others = [node for node in self._nodes if node not in nodes]
        if not others:
            raise ConfigError([f"nobody is left to cut {', '.join(nodes)} off from"])
        for node in nodes:
            self._about(node, "was cut off")
        await self._set_cut(nodes)
        line = f"{', '.join(nodes)} cut off from {', '.join(others)}"
        self._story.note(line)
        return [line]

    async def _set_cut(self, nodes: list[str]) -> None:
        others = [node for node in self._nodes if node not in nodes]
        pairs = [(node, other) for node in nodes for other in others]
        await self._system.set_links(
            [
                LinkRule(*link, loss=1.0)
                for one, other in pairs
                for link in ((one, other), (other, one))
            ]
        )
        self._cut = nodes
        self._story.cuts_off(nodes)

    async def _resume(self, asked: Asked) -> object:
        return await self._go_on(self._resolve(asked.nodes))

    async def _go_on(self, nodes: Iterable[str]) -> list[str]:
        paused = [
            node for node in nodes if self._system.is_running(node) and not self._system.is_up(node)
        ]
        for node in paused:
            await self._system.resume(node)
            self._story.note(f"{node} goes on")
        return [f"{node} goes on" for node in paused]

    async def _start(self, _: Asked) -> object:
        down = [node for node in self._nodes if not self._system.is_running(node)]
        if not down:
            raise ConfigError(["all nodes run"])
        await even_if_one_fails(map(self._bring_back, down))
        return [f"{node} runs again" for node in down]

    async def _bring_back(self, node: str) -> None:
        await self._system.start_node(node)
        self._story.note(f"{node} runs again")

    async def _heal(self, _: Asked) -> object:
        """Undo all faults; return when all nodes follow one leader."""
        missed = self._doors.disarm()
        self._healings += 1
        self._doors.heal()
        self._story.cuts_clients(False)
        lines: list[str] = []
        try:
            async with asyncio.timeout(HEAL_S):
                await self._until_replaced()
                if self._cut:
                    await self._set_cut([])
                    lines.append("no links are cut")
                lines += await self._go_on(self._nodes)
                while down := [node for node in self._nodes if not self._system.is_running(node)]:
                    results = await asyncio.gather(
                        *map(self._bring_back, down), return_exceptions=True
                    )
                    for node, problem in zip(down, results, strict=True):
                        if problem is None:
                            lines.append(f"{node} runs again")
                        else:  # its leader may be down too
                            self._system.waits_for = str(problem)
                await self._settle()
        except TimeoutError:
            message = f"it is not whole after {HEAL_S:g} s: {self._system.waits_for}"
            raise NodeFailed("", message) from None
        if lines:
            self._story.note("all serve again")
        if missed is not None:
            word = missed.word.decode()
            why = f"{missed.node} was never asked for {word}, or has never answered"
            raise ConfigError([f"nothing was struck: {why}"])
        return lines

    async def _until_replaced(self) -> None:
        """Wait for a failover, if one is possible, so that the next leader is not down to timing.

        A leader that comes back too early leads again, and the application notices little.
        """
        lost, self._lost = self._lost, ""
        available = [
            node for node in self._nodes if self._system.is_up(node) and node not in self._cut
        ]
        # The old leader may already be back, and leading.
        if not lost or lost in available or len(available) <= len(self._nodes) // 2:
            return
        while self._leader() in ("", lost):
            self._system.waits_for = f"nobody has taken over from {lost}"
            await asyncio.sleep(POLL_S)

    async def _renew(self, asked: Asked) -> object:
        """Reset the cluster for the next test: heal all faults and erase the data."""
        engine = self._system.engine
        if asked.script and not engine.loads:
            raise ConfigError([f"load: {self._title} takes no file"])
        self._doors.disarm()
        await self._heal(asked)
        name = await engine.renew(engine.hosts[self._doors.first], asked.script)
        self._story.begin()
        return name

    _COMMANDS: ClassVar[dict[str, Callable[["Exposed", Asked], Awaitable[object]]]] = {
        "kill": _kill,
        "stop": _shut_down,
        "pause": _pause,
        "resume": _resume,
        "cut": _cut_off,
        "start": _start,
        "heal": _heal,
        "renew": _renew,
    }
