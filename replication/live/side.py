"""Simulates one cluster of a plan, one slice of virtual time after another."""

import asyncio
import gc
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from replication.errors import OperationError
from replication.history import NodeEvent
from replication.live.accounts import Accounts, Money
from replication.live.losses import Losses
from replication.live.observations import OFF, Fact, Facts, Voter, thing
from replication.node.events import event_record
from replication.plan.model import PlannedFault, ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Core, Family, NodeId, RequestBody, keys_of
from replication.runner.execute import Side as Execution
from replication.simulation.cluster import VirtualCluster
from replication.simulation.execute import make_world
from replication.simulation.invariants import Result
from replication.simulation.loop import VirtualLoop
from replication.simulation.node import Frame
from replication.v1 import control_pb2, storage_pb2

START_STEP_NS = 1_000_000
ENTRIES = 16  # log entries reported per node; a page shows the last ones that any node has


class Eyes(Protocol):
    """Inspects the fields of replicas and messages."""

    def fields(self, core: Core) -> list[tuple[str, str]]: ...

    def message(self, core: Core | None, message: Message) -> tuple[str, str]: ...


class Side:
    """A cluster and its clients. Observes every message, and polls the nodes after each slice."""

    def __init__(
        self,
        plan: Plan,
        family: Family,
        earlier: Mapping[int, ResolvedFault],
        eyes: Eyes | None = None,
    ) -> None:
        """``earlier`` grows while the other side, which is a slice ahead, resolves its faults.

        With ``eyes`` the run continues after the load, through the final reads.
        """
        self._eyes = eyes
        self._count = 0  # of frames between nodes
        self._fates: dict[int, int] = {}  # extra delay by frame number; 0: drop the frame
        # The same, by ``id()`` of the frame's message list, since frames may share messages.
        self._held_up: dict[int, int] = {}
        self.world = make_world(plan, family, traffic=self)
        self.world.carry = self._carry
        self.cluster = VirtualCluster(self.world)
        self._loop = VirtualLoop(self.world.timeline)
        self._execution = Execution(plan, family, self.cluster, earlier, None)
        updates = getattr(plan.workload, "update", None) is not None
        self._money = Money() if isinstance(plan.workload, Accounts) else None
        self._facts = Facts(Losses(self._execution.history.promises, updates=updates), self._money)
        self._struck: dict[int, Any] = {}  # injection tasks of the user's faults, by number
        self._spread = family is Family.LEADER and not self._execution.history.promises.has_leader
        self._turns: dict[NodeId, int] = {}
        self._faults: dict[int, int | None] = {}
        with self._loop.running():
            self._run = self._loop.create_task(
                self._execution.run(closely=False, load_only=eyes is None)
            )

    @property
    def resolved(self) -> Mapping[int, ResolvedFault]:
        """The faults injected so far, with their resolved targets, by number."""
        return self._execution.resolved

    @property
    def problem(self) -> str:
        """The error that ended the run early, or ""."""
        return next(iter(self._execution.history.problems), "")

    def facts(self) -> list[Fact]:
        """Return the facts since the last call."""
        facts, self._facts.told = self._facts.told, []
        return facts

    def in_force(self) -> Sequence[ResolvedFault]:
        """Return the active faults."""
        return self._execution.nemesis.in_force()

    def begin(self) -> None:
        """Start the cluster, and advance to the start of the load."""
        while not self._execution.history.load_start_ns:
            if self.problem:
                return
            self._live_until(self.world.now_ns + START_STEP_NS)
        self._facts.zero_ns = self._execution.history.load_start_ns
        self._facts.told.clear()  # messages of the start
        self.play(0)

    def play(self, until_ns: int) -> None:
        """Simulate up to ``until_ns``, then poll the cluster's state."""
        self._live_until(self._facts.zero_ns + until_ns)
        # The load driver disables the garbage collector, but this run may last for hours.
        gc.enable()
        self._look()

    def close(self) -> None:
        """End the run. Its tasks would wait for ever otherwise, and keep the cluster in memory."""
        tasks = asyncio.all_tasks(self._loop.as_asyncio)
        for task in tasks:
            task.cancel()
        while not all(task.done() for task in tasks):
            self._live_until(self.world.now_ns + START_STEP_NS)

    def _live_until(self, when_ns: int) -> None:
        with self._loop.running():
            while self.world.now_ns < when_ns:
                try:
                    self.world.timeline.run(when_ns)
                except Exception as error:
                    self.cluster.fail(error)

    def strike(self, fault: PlannedFault) -> None:
        """Inject an unplanned fault."""
        with self._loop.running():
            task = self._loop.create_task(self._execution.nemesis.inject(fault))
            self._struck[fault.number] = task

    def heal(self, number: int) -> None:
        """Undo a fault, planned or not."""
        with self._loop.running():
            injection = self._struck.pop(number, None) or self._done()
            self._loop.create_task(self._execution.nemesis.heal_after(injection, number))

    def _done(self) -> Any:
        done = self._loop.create_future()
        done.set_result(None)
        return done

    # Messages, when they leave (``simulation.watching.Traffic``).

    def sent(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        """Emit a fact for a frame between two nodes."""
        self._count += 1
        delay_ns = self._fates.get(self._count)
        if delay_ns is not None and at_ns is not None:
            self._held_up[id(messages)] = delay_ns
            at_ns = at_ns + delay_ns if delay_ns else None
        names, size = zip(*map(content, messages), strict=True)
        details: dict[str, str] = {}
        if self._eyes is not None:
            type_name, text = self._eyes.message(self.world.nodes[sender].core, messages[0])
            details = {"called": type_name, "text": text} if type_name else {}
        self._facts.tell(
            "sent",
            self.world.now_ns,
            source=sender,
            to=receiver,
            at=at_ns,
            what=max(names, key=names.count),
            carries=any(size),
            number=self._count,
            **details,
        )

    def redirect(self, number: int, late_ns: int) -> None:
        """Delay a frame that has not been sent yet, or drop it if ``late_ns`` is 0."""
        self._fates[number] = late_ns

    def _carry(self, deliver: Callable[[Frame], None], frame: Frame) -> None:
        """Deliver a frame, unless the user has delayed or dropped it."""
        late_ns = self._held_up.pop(id(frame[1]), None) if self._held_up else None
        if late_ns is None:
            deliver(frame)
        elif late_ns:
            self.world.timeline.after(late_ns, deliver, frame)

    def asked(self, client: str, node: NodeId, body: RequestBody, at_ns: int | None) -> None:
        """Emit a fact for a client's request."""
        assert not isinstance(body, control_pb2.CommandRequest), "clients send no admin commands"
        if self._money is not None:
            self._money.asked(body)
        kind = "read" if isinstance(body, storage_pb2.GetRequest) else "write"
        key = thing(keys_of(body)[0])
        self._facts.tell(
            "asked", self.world.now_ns, source=client, to=node, at=at_ns, what=kind, key=key
        )

    def answered(
        self, node: NodeId, client: str, result: Result, leave_ns: int, at_ns: int | None
    ) -> None:
        """Emit a fact for a response to a client."""
        outcome = result.reason if isinstance(result, OperationError) else "ok"
        self._facts.tell("answered", leave_ns, source=node, to=client, at=at_ns, what=outcome)

    # Polling for changes after each slice.

    def _look(self) -> None:
        facts, world = self._facts, self.world
        operations = self._execution.driver.operations
        facts.operations(operations)
        operations.clear()
        self._look_at_faults()
        facts.events(
            NodeEvent(time_ns, name, *event_record(event)) for time_ns, name, event in world.events
        )
        world.events.clear()
        for name, node in world.nodes.items():
            self._look_at_role(name)
            # A node's state can have changed only if it has been busy since the last poll.
            if node.core is not None and self._turns.get(name) != node.busy_ns:
                self._turns[name] = node.busy_ns
                if self._spread and not node.paused:
                    facts.status(world.now_ns, name, node.core.status())
                facts.contents(world.now_ns, name, node.core.contents())
                if self._eyes is not None:
                    facts.fields(world.now_ns, name, self._eyes.fields(node.core))
                if isinstance(node.core, Voter):
                    local_ns = node.clock.instant(world.now_ns).monotonic_ns
                    facts.ballot(world.now_ns, name, node.core.ballot(ENTRIES), local_ns)
        facts.judge(world.now_ns)

    def _look_at_role(self, name: NodeId) -> None:
        """Emit that a node is down or paused, or its role if it is new or has come back.

        Later role changes arrive as events, unless key ranges have separate leaders.
        """
        node, now_ns = self.world.nodes[name], self.world.now_ns
        if not node.alive:
            self._facts.off(now_ns, name, "down")
        elif node.paused:
            self._facts.off(now_ns, name, "paused")
        elif self._facts.role(name) in ("", *OFF):
            assert node.core is not None, "a running node has a core"
            self._facts.status(now_ns, name, node.core.status())

    def _look_at_faults(self) -> None:
        for record in self._execution.nemesis.records:
            if record.injected_ns is None or self._faults.get(record.number, 0) is None:
                continue
            if record.number not in self._faults:
                self._faults[record.number] = 0
                self._facts.fault(
                    record.injected_ns,
                    record.number,
                    record.kind,
                    record.nodes,
                    record.sides,
                    record.words,
                )
            if record.healed_ns is not None:
                self._faults[record.number] = None
                self._facts.tell("healed", record.healed_ns, number=record.number)


def content(message: Message) -> tuple[str, bool]:
    """Return the name of a message of any protocol, and whether it carries a payload.

    The name is that of the innermost field that is set, so a batch is named after its items.
    """
    name, carries = message.DESCRIPTOR.name, False
    inner: Any = message
    while isinstance(inner, Message):
        submessages = [
            (field, value)
            for field, value in inner.ListFields()
            if field.type == FieldDescriptor.TYPE_MESSAGE
        ]
        if not submessages:
            carries = any(field.is_repeated for field, _ in inner.ListFields())  # packed entries
            break
        field, inner = submessages[0]
        name = field.name
        carries = field.is_repeated
    return name, carries
