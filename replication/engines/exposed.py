"""A real database that programs outside use, and all that can be done to it."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable, Sequence
from pathlib import Path
from random import Random
from typing import ClassVar

from replication.backends.registry import backend_path, load_backend
from replication.client.session import Attempt
from replication.engines.databases import Databases
from replication.engines.doors import LEADER, Door, Doors, Trap
from replication.engines.orders import Asked, Order
from replication.engines.story import Story
from replication.engines.work import Work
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
CLIENTS = "clients"  # struck, it is the way between all programs outside and all nodes
UPDATE_S = 0.02  # how often doors are opened and shut by what the nodes are
HEAL_S = 90.0
POLL_S = 0.02


class _Answers:
    """Takes the answer to one attempt."""

    def __init__(self) -> None:
        loop = asyncio.get_running_loop()
        self.first: asyncio.Future[StorageResponse | OperationError] = loop.create_future()

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        self.first.set_result(result)


class Exposed:
    """One cluster, its doors, and what can be done to them. Needs a running loop."""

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
        self._lost = ""  # a leader that was struck, until another one leads
        self._cut: list[str] = []
        self._striking = asyncio.Lock()
        self._healings = 0
        self._serves = False  # and has what stands here
        self._doors: Doors
        self._work: Work

    async def start(self) -> None:
        """Start the database; return when its doors are open."""
        await self._system.start()
        engine = self._system.engine
        doors = [
            Door(
                socket.socket(fileno=each.descriptor),
                each.port,
                each.node,
                has_data=each.port == self._order.doors[0].port,
            )
            for each in self._order.doors
        ]
        addresses = {node: host.binds for node, host in engine.hosts.items()}
        self._work = Work(engine, "", self._system.is_up, contexts=False, shared=True)
        self._doors = Doors(
            doors,
            self._system,
            addresses,
            self._story,
            engine.is_answer,
            has_leader=self._has_leader,
        )
        self._serves = True
        await self._settle()

    async def update(self) -> None:
        """Keep up with who leads, for ever."""
        while True:
            self._story.leads(self._leader())
            while self._system.failures:
                self._story.note(str(self._system.failures.pop()).partition("; see")[0])
            self._doors.update()
            await asyncio.sleep(UPDATE_S)

    def _leader(self) -> str:
        """Return who was last seen to lead, of those that run; "" if nobody does."""
        leading = [
            (seen.term, node)
            for node, seen in self._system.roles.items()
            if seen.role == event_pb2.ROLE_LEADER and self._system.is_running(node)
        ]
        return max(leading)[1] if leading else ""

    async def _settle(self) -> None:
        """Wait until all serve and follow one leader, and take it down before anybody comes."""
        await self._system.until_whole()
        found = await self._system.statuses(self._nodes)
        for node, status in found.items():
            self._system.roles[node] = event_pb2.RoleChanged(
                role=status.role, term=status.term, leader=status.leader
            )
        self._story.leads(self._leader())
        self._doors.update()

    async def stop(self) -> None:
        if self._serves:
            await self._doors.close()
        await self._system.stop()

    # What is asked of it.

    async def answer(self, asked: Asked) -> object:
        """Do one thing and return what is to be said of it."""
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
        found = await self._system.statuses(self._nodes)
        return {
            node: control_pb2.StatusResponse(status=status).SerializeToString()
            for node, status in found.items()
        }

    async def _operate(self, asked: Asked) -> bytes:
        """Read or write a key at one node, as any program would."""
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
        """Return the nodes that are meant; raise ConfigError with all unknown names."""
        found: list[str] = []
        problems = []
        leader = self._story.leader
        followers = [node for node in self._nodes if node != leader and self._system.is_up(node)]
        for name in names:
            left = [node for node in followers if node not in found]
            if name == LEADER and not leader:
                why = "nobody leads now" if self._has_leader else f"{self._title} has no leader"
                problems.append(f"{why}; there is {', '.join(self._nodes)}")
            elif name == FOLLOWER and not left:
                problems.append("nobody follows now")
            elif name in (LEADER, FOLLOWER):
                found.append(leader if name == LEADER else left[-1])
            elif name in self._nodes:
                found.append(name)
            else:
                problems.append(f"no node {name!r}; there is {', '.join(self._nodes)}")
        if problems:
            raise ConfigError(problems)
        return list(dict.fromkeys(found))

    async def _kill(self, asked: Asked) -> object:
        if not asked.at:
            nodes = self._resolve(asked.nodes)
            return await self._strike(nodes, self._system.kill, "was killed")
        if len(asked.nodes) != 1:
            raise ConfigError([f"one node is killed at {asked.at}, not {len(asked.nodes)}"])
        (name,) = asked.nodes
        if name != LEADER or not self._has_leader:  # who leads may change until then
            [name] = self._resolve([name])
        healings = self._healings

        async def spring(node: str) -> None:
            async with self._striking:
                if healings != self._healings:  # it comes too late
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
        """Do something to nodes, and look whether it was done."""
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
        """Note that something is about to befall a node, which may be the leader."""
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
        """Undo everything; return when all follow one leader."""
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
                while down := [each for each in self._nodes if not self._system.is_running(each)]:
                    back = await asyncio.gather(
                        *map(self._bring_back, down), return_exceptions=True
                    )
                    for node, problem in zip(down, back, strict=True):
                        if problem is None:
                            lines.append(f"{node} runs again")
                        else:  # whom it follows may be away too
                            self._system.waits_for = str(problem)
                await self._settle()
        except TimeoutError:
            words = f"it is not whole after {HEAL_S:g} s: {self._system.waits_for}"
            raise NodeFailed("", words) from None
        if lines:
            self._story.note("all serve again")
        if missed is not None:
            word = missed.word.decode()
            why = f"{missed.node} was never asked for {word}, or has never answered"
            raise ConfigError([f"nothing was struck: {why}"])
        return lines

    async def _until_replaced(self) -> None:
        """Wait until another node leads, if one can: else it would be chance who does.

        One that comes back too early is the leader again, and the program notices little.
        """
        lost, self._lost = self._lost, ""
        left = [each for each in self._nodes if self._system.is_up(each) and each not in self._cut]
        # It may have come back before, and lead.
        if not lost or lost in left or len(left) <= len(self._nodes) // 2:
            return
        while self._leader() in ("", lost):
            self._system.waits_for = f"nobody has taken over from {lost}"
            await asyncio.sleep(POLL_S)

    async def _renew(self, asked: Asked) -> object:
        """Be as new for the next test: all serve, and nothing is stored."""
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
