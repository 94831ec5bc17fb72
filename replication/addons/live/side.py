"""Simulates one cluster of a plan, one slice of virtual time after another."""

import asyncio
import gc
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from replication.addons.live.accounts import BalanceTracker, NamedAccountsWorkload
from replication.addons.live.carts import CartTracker, is_cart_plan
from replication.addons.live.commands import UserRequest
from replication.addons.live.losses import LossDetector, has_updates
from replication.addons.live.observations import (
    INACTIVE_ROLES,
    Fact,
    FactEmitter,
    InspectableVotingCore,
)
from replication.addons.live.user_client import UserClients
from replication.errors import OperationError
from replication.history import NodeEvent
from replication.node.events import event_record
from replication.node.invariants import Frame
from replication.plan.fault_kinds import fault_spec
from replication.plan.model import PlannedFault, ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Core, Family, NodeId, RequestBody, request_keys
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.client.probes import PROBE_PREFIX
from replication.running.runner.execute import SideRun as Execution
from replication.running.simulation.cluster import VirtualCluster
from replication.running.simulation.execute import make_world
from replication.running.simulation.invariants import Result
from replication.running.simulation.loop import VirtualLoop
from replication.v1 import control_pb2

START_STEP_NS = 1_000_000
LOG_ENTRIES_MAX = 16  # log entries reported per node; a page shows the last ones that any node has
# Every EPaxos message has a vector of instance numbers, but only these have commands or data.
_EPAXOS_PAYLOADS = ("pre_accept", "accept", "commit", "fetched_commits", "state_chunk")
# The user's client at n1 is "n1.you" to the network, which gives it the links of n1.
_USER_SUFFIX = ".you"


class Inspector(Protocol):
    """Formats the fields of replicas and messages as text for the live page."""

    def fields(self, core: Core) -> list[tuple[str, str]]: ...

    def message(self, core: Core | None, message: Message) -> tuple[str, str]: ...


class SimulatedClusterObserver:
    """Simulates one cluster and its clients, and reports what happens to the live page.

    It observes every message, and polls the nodes after each slice of virtual time.
    """

    def __init__(
        self,
        plan: Plan,
        family: Family,
        earlier: Mapping[int, ResolvedFault],
        inspector: Inspector | None = None,
    ) -> None:
        """Set up the simulation of the ``family`` cluster of ``plan``.

        ``earlier`` holds the fault targets that the other cluster chose, by fault number. It grows
        during the run, because the other cluster is simulated one time slice ahead. If
        ``inspector`` is given, the run continues after the workload, through the final reads.
        """
        self._inspector = inspector
        self._frame_count = 0  # of frames between nodes
        # The extra delay by frame number. A delay of 0 drops the frame.
        self._delays_by_number: dict[int, int] = {}
        # The same, by ``id()`` of the frame's message list, since frames may share messages.
        self._delays_by_id: dict[int, int] = {}
        self.world = make_world(plan, family, traffic=self)
        self.world.delivery_hook = self._deliver_frame
        self.cluster = VirtualCluster(self.world)
        self.clock = self.cluster.clock
        self._loop = VirtualLoop(self.world.timeline)
        self._execution = Execution(plan, family, self.cluster, earlier, None)
        updates = has_updates(plan)
        self._money = BalanceTracker() if isinstance(plan.workload, NamedAccountsWorkload) else None
        # A replay of a failed run keeps its own workload, whose sets are not carts.
        shows_carts = is_cart_plan(plan) and inspector is None
        self._carts = CartTracker(len(plan.clients)) if shows_carts else None
        promises = self._execution.history.promises
        self._facts = FactEmitter(LossDetector(promises, updates=updates), self._money, self._carts)
        self._user = UserClients(self, plan, family, promises, self._facts)
        self._healing: set[int] = set()  # the faults that the user has ended
        self._starting: set[NodeId] = set()
        self._injections: dict[int, Any] = {}  # injection tasks of the user's faults, by number
        self._has_many_leaders = family is Family.LEADER and not promises.has_leader
        self._polled_ns = 0  # the time of the previous poll
        self._polled_busy_ns: dict[NodeId, int] = {}
        self._faults: dict[int, int | None] = {}
        with self._loop.as_running_loop():
            self._run = self._loop.create_task(
                self._execution.run(compare_during_load=False, load_only=inspector is None)
            )

    @property
    def resolved_faults(self) -> Mapping[int, ResolvedFault]:
        """The faults injected so far, with their resolved targets, by number."""
        return self._execution.resolved_faults

    @property
    def problem(self) -> str:
        """The error that ended the run early, or ""."""
        return next(iter(self._execution.history.problems), "")

    def facts(self) -> list[Fact]:
        """Return the observations for the live page that were collected since the last call."""
        facts, self._facts.pending = self._facts.pending, []
        return facts

    def active_faults(self) -> Sequence[ResolvedFault]:
        return self._execution.nemesis.active_faults()

    def start(self) -> None:
        """Start the cluster, and advance to the start of the load."""
        while not self._execution.history.load_start_ns:
            if self.problem:
                return
            self._simulate_until(self.world.now_ns + START_STEP_NS)
        self._facts.zero_ns = self._execution.history.load_start_ns
        self._facts.pending.clear()  # messages of the start
        self.run_until(0)

    def run_until(self, until_ns: int) -> None:
        """Simulate up to ``until_ns``, then poll the cluster's state."""
        self._simulate_until(self._facts.zero_ns + until_ns)
        # The load generator disables the garbage collector, but this run may last for hours.
        gc.enable()
        self._poll()

    def close(self) -> None:
        """Cancel the run's tasks, which would otherwise keep the cluster in memory forever."""
        self._simulate_until(self.world.now_ns + 1)  # a scheduled command starts its task
        tasks = asyncio.all_tasks(self._loop.as_asyncio)
        for task in tasks:
            task.cancel()
        while not all(task.done() for task in tasks):
            self._simulate_until(self.world.now_ns + START_STEP_NS)

    def _simulate_until(self, when_ns: int) -> None:
        with self._loop.as_running_loop():
            while self.world.now_ns < when_ns:
                try:
                    self.world.timeline.run(when_ns)
                except Exception as error:
                    self.cluster.fail(error)

    def _schedule_command(self, command: Callable[[], None]) -> None:
        """Execute a user's command one nanosecond from now.

        The page has already drawn the current instant. A user who rewinds to it must see it as it
        was, without any part of the command.
        """
        self.world.timeline.schedule_after(1, lambda _: command(), None)

    def inject(self, fault: PlannedFault) -> None:
        """Inject an unplanned fault."""

        def start_injection() -> None:
            task = self._loop.create_task(self._execution.nemesis.inject(fault))
            self._injections[fault.number] = task

        self._schedule_command(start_injection)

    def heal(self, number: int) -> None:
        """Heal the fault with this ``number``, whether the plan or the user injected it."""

        def start_healing() -> None:
            injection = self._injections.pop(number, None) or self._completed_future()
            self._loop.create_task(self._execution.nemesis.heal_after_injection(injection, number))

        if number not in self._healing:
            self._healing.add(number)
            self._schedule_command(start_healing)

    def _completed_future(self) -> Any:
        done = self._loop.create_future()
        done.set_result(None)
        return done

    # The user's requests.

    def send_request(self, request: UserRequest) -> None:
        """Send a read or a write of the user."""

        def start_request() -> None:
            send = self._user.announce(request, self.world.now_ns)
            self._loop.create_task(send())

        self._schedule_command(start_request)

    def submit_for_user(self, home: NodeId, attempt: Attempt, sink: AttemptSink) -> bool:
        """Send an attempt of the user's client at ``home`` (``UserCluster``)."""
        network = self.world.network
        faults = network.fault(home, attempt.node), network.fault(attempt.node, home)
        if any(fault and fault.loss == 1 for fault in faults):
            return False
        return self.cluster.connect(home + _USER_SUFFIX, sink).submit(attempt)

    def set_background(self, is_running: bool) -> None:
        """Stop or resume the background clients. Their requests in progress still end."""

        def switch_clients() -> None:
            self._execution.driver.is_suspended = not is_running
            self._facts.emit("background", self.world.now_ns, running=is_running)

        self._schedule_command(switch_clients)

    # Messages, when they leave (``simulation.watching.TrafficObserver``).

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        """Show on the live page that ``sender`` sent a batch of messages to ``receiver``.

        ``at_ns`` is when the batch will arrive, or None if it is lost.
        """
        if not {sender, receiver}.isdisjoint(self.world.spec.arbiters):
            return  # the page has no place for an arbiter
        self._frame_count += 1
        delay_ns = self._delays_by_number.get(self._frame_count)
        if delay_ns is not None and at_ns is not None:
            self._delays_by_id[id(messages)] = delay_ns
            at_ns = at_ns + delay_ns if delay_ns else None
        names, size = zip(*map(classify_message, messages), strict=True)
        details: dict[str, str] = {}
        if self._inspector is not None:
            type_name, text = self._inspector.message(self.world.nodes[sender].core, messages[0])
            details = {"called": type_name, "text": text} if type_name else {}
        self._facts.emit(
            "sent",
            self.world.now_ns,
            source=sender,
            to=receiver,
            at=at_ns,
            what=max(names, key=names.count),
            carries=any(size),
            number=self._frame_count,
            **details,
        )

    def delay_or_drop_frame(self, number: int, delay_ns: int) -> None:
        """Delay a future batch of messages between nodes, or drop it if ``delay_ns`` is 0.

        ``number`` identifies the batch: batches are numbered from 1 in the order they are sent.
        """
        self._delays_by_number[number] = delay_ns

    def _deliver_frame(self, deliver: Callable[[Frame], None], frame: Frame) -> None:
        """Deliver a frame, unless the user has delayed or dropped it."""
        late_ns = self._delays_by_id.pop(id(frame[1]), None) if self._delays_by_id else None
        if late_ns is None:
            deliver(frame)
        elif late_ns:
            self.world.timeline.schedule_after(late_ns, deliver, frame)

    def on_client_request(
        self, client: str, node: NodeId, body: RequestBody, at_ns: int | None
    ) -> None:
        """Show on the live page that ``client`` sent a request to ``node``."""
        assert not isinstance(body, control_pb2.CommandRequest), "clients send no admin commands"
        is_user = client.endswith(_USER_SUFFIX)
        is_workload = not is_user and not request_keys(body)[0].startswith(PROBE_PREFIX)
        if self._money is not None and is_workload:
            self._money.record_request(body)
        if self._carts is not None and is_workload:
            self._carts.record_request(body)
        route = {"source": client, "to": node, "yours": is_user}
        self._facts.emit_attempt(self.world.now_ns, body, **route, at=at_ns)

    def on_client_response(
        self, node: NodeId, client: str, result: Result, leave_ns: int, at_ns: int | None
    ) -> None:
        """Show on the live page that ``node`` sent a response to ``client``."""
        outcome = result.reason if isinstance(result, OperationError) else "ok"
        route = {"source": node, "to": client, "yours": client.endswith(_USER_SUFFIX)}
        self._facts.emit("answered", leave_ns, **route, at=at_ns, what=outcome)

    # Polling for changes after each slice.

    def _poll(self) -> None:
        facts, world = self._facts, self.world
        operations = self._execution.driver.operations
        facts.emit_operations(operations)
        operations.clear()
        self._user.emit_outcomes()
        self._poll_faults()
        events = (NodeEvent(at_ns, name, *event_record(each)) for at_ns, name, each in world.events)
        facts.emit_events(events, earliest_ns=self._polled_ns + 1)
        world.events.clear()
        for name in (*world.spec.nodes, *world.spec.spares):
            node = world.nodes[name]
            self._poll_role(name)
            # A node's state can have changed only if it has been busy since the last poll.
            if node.core is not None and self._polled_busy_ns.get(name) != node.busy_ns:
                self._polled_busy_ns[name] = node.busy_ns
                if self._has_many_leaders and not node.paused:
                    facts.emit_status(world.now_ns, name, node.core.status())
                facts.emit_contents(world.now_ns, name, node.core.contents())
                if self._inspector is not None:
                    facts.emit_fields(world.now_ns, name, self._inspector.fields(node.core))
                if isinstance(node.core, InspectableVotingCore):
                    local_ns = node.clock.instant(world.now_ns).monotonic_ns
                    ballot = node.core.ballot(LOG_ENTRIES_MAX)
                    facts.emit_ballot(world.now_ns, name, ballot, local_ns)
        self._poll_starting_nodes()
        facts.emit_losses(world.now_ns)
        self._polled_ns = world.now_ns

    def _poll_role(self, name: NodeId) -> None:
        """Report a node as down or paused, or report its role if it has just started or resumed.

        Later role changes arrive as events, unless key ranges have separate leaders.
        """
        node = self.world.nodes[name]
        if not node.alive or node.paused:
            state = "paused" if node.alive else "down"
            self._facts.emit_inactive(self._fault_change_ns(name), name, state)
        elif self._facts.role(name) in ("", *INACTIVE_ROLES):
            assert node.core is not None, "a running node has a core"
            self._facts.emit_status(self._fault_change_ns(name), name, node.core.status())

    def _fault_change_ns(self, name: NodeId) -> int:
        """Return when a fault last stopped or released a node since the previous poll, or else now.

        The page then draws the node's new state from the same instant as the fault.
        """
        times_ns = [
            time_ns
            for record in self._execution.nemesis.records
            if name in record.nodes and (record.takes_down or fault_spec(record.kind).pauses)
            for time_ns in (record.injected_ns, record.healing_ns)
            if time_ns is not None and time_ns > self._polled_ns
        ]
        return max(times_ns, default=self.world.now_ns)

    def _poll_starting_nodes(self) -> None:
        """Report the nodes that are still down, although the fault that stopped them has ended."""
        starting: set[NodeId] = set()
        for record in self._execution.nemesis.records:
            if record.takes_down and record.healing_ns is not None and record.healed_ns is None:
                starting.update(node for node in record.nodes if not self.cluster.is_running(node))
        for node in sorted(starting - self._starting):
            self._facts.emit("starting", self._fault_change_ns(node), n=node)
        self._starting = starting

    def _poll_faults(self) -> None:
        for record in self._execution.nemesis.records:
            if record.injected_ns is None or self._faults.get(record.number, 0) is None:
                continue
            if record.number not in self._faults:
                self._faults[record.number] = 0
                self._facts.emit_fault(
                    record.injected_ns,
                    record.number,
                    record.kind,
                    record.nodes,
                    record.sides,
                    record.words,
                )
            if record.healed_ns is not None:
                self._faults[record.number] = None
                self._facts.emit("healed", record.healed_ns, number=record.number)


def classify_message(message: Message) -> tuple[str, bool]:
    """Return the name of a message of any protocol, and whether it carries a payload.

    The name is that of the innermost field that is set, so a batch is named after its items.
    """
    name, carries = message.DESCRIPTOR.name, False
    if name == "EPaxosMessage" and (kind := message.WhichOneof("kind")):
        return kind, kind in _EPAXOS_PAYLOADS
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
