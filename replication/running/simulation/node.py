"""A simulated node: its protocol state machine (core), disk, clock and single thread.

It drives the core as ``replication.protocol`` requires, and as the real host does. Each turn, which
is one iteration of the event loop, processes all inputs that have arrived, asks the core to flush,
and performs the resulting effects in order.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from heapq import heappush
from random import Random
from typing import Any, Protocol, cast

from google.protobuf.message import Message

from replication.errors import Indefinite, Overloaded, TryAgain, Unreachable
from replication.node.admission import RequestQueue
from replication.node.clock import ClockFault, FaultyClock
from replication.node.connections import ConnectionAwareCore
from replication.node.cpu_limit import CpuLimit
from replication.node.draining import DrainingCore
from replication.node.forwarded import ForwardedRequest, ForwardingCore
from replication.node.invariants import Frame, Invariants, Turn
from replication.node.messages import wrap_event
from replication.node.progress import (
    Progress,
    ProgressReport,
    ReportsProgress,
    get_progress_reporter,
)
from replication.node.version_changes import VersionChanges, VersionReport, observe_versions
from replication.plan.hardware import SimulationSettings
from replication.plan.workloads.operations import named_rng
from replication.protocol import (
    Core,
    CpuCosts,
    Effect,
    Instant,
    NodeId,
    Observe,
    Persist,
    Request,
    RequestBody,
    RequestId,
)
from replication.running.simulation.connections import PeerConnections
from replication.running.simulation.disk import Disk
from replication.running.simulation.effects import VirtualEffectQueue
from replication.running.simulation.invariants import ClientCall, CoreFailed, check_recovery
from replication.running.simulation.loop import Timeline
from replication.running.simulation.network import VirtualLink
from replication.running.simulation.triggers import (
    ArmedTrigger,
    Leadership,
    Step,
    TriggerSet,
    get_leadership_reporter,
)
from replication.system import DiskState
from replication.v1 import event_pb2

# An arbitrary fixed time: a deterministic simulation must not read the real clock.
WALL_START_NS = 1_700_000_000 * 1_000_000_000

# Turns between two recovery checks of a node. One is added for each record on its disk, so that the
# checks take a constant fraction of the time.
RECOVERY_CHECK_TURNS = 40


class Environment(Protocol):
    """What the nodes of a simulation share; ``world.World`` implements it."""

    settings: SimulationSettings
    seed: int
    costs: CpuCosts
    timeline: Timeline
    events: list[tuple[int, NodeId, event_pb2.Event]]
    progress: list[ProgressReport] | None
    version_reports: list[VersionReport] | None
    triggers: TriggerSet
    connections: PeerConnections
    watchers: list[Invariants[Any]]
    auxiliary: Invariants[Any] | None  # one of ``watchers``

    def create_core(self, name: NodeId, rng: Random) -> Core: ...


@dataclass(slots=True)
class _HeldStep:
    """The rest of a step in which a trigger fired. The node takes no turn while it holds one."""

    effects: list[Effect]
    waiting_trigger: ArmedTrigger | None  # until the effects before these are performed
    is_released: bool = False  # the fault is injected, but it may have paused the node


class VirtualNode:
    """One simulated node, which persists across crashes and restarts of its process.

    ``incarnation`` counts how often the process has been started.
    """

    def __init__(self, name: NodeId, world: Environment) -> None:
        settings, seed = world.settings, world.seed
        self.name = name
        self.disk = Disk(settings.disk, named_rng(seed, f"disk:{name}"))
        rng = named_rng(seed, f"clock:{name}")
        offset_ns, ppm = settings.clock.offset_ns_max, settings.clock.drift_ppm_max
        self.clock = FaultyClock(
            WALL_START_NS + rng.randint(-offset_ns, offset_ns), rng.randint(-ppm, ppm)
        )
        self.links: dict[NodeId, VirtualLink] = {}
        self.incarnation = 0
        self.alive = False
        self.paused = False
        self.core: Core | None = None
        self.busy_ns = 0  # total processing time, across restarts
        self.core_changes = 0  # grows whenever the state of the core may have changed
        self.dropped = 0  # peer messages dropped because of a full inbox or a long pause
        self.timeline, self.events, self.watchers = world.timeline, world.events, world.watchers
        self._settings = settings.processor
        self.costs = world.costs
        self._rng = named_rng(seed, f"host:{name}")
        self._world = world
        self._progress: ReportsProgress | None = None
        self._version_changes: VersionChanges | None = None
        self._triggers = world.triggers
        self._leadership: Callable[[], Leadership] | None = None
        self._paused_ns = 0
        self._turns_until_recovery_check = RECOVERY_CHECK_TURNS
        self._reset_process_state()
        self._performer = VirtualEffectQueue(self)  # each process gets a new one

    def _reset_process_state(self) -> None:
        self._frames: list[Frame] = []  # wait for the next turn
        self._arrivals_ns: list[int] = []  # when each of them was read from its socket
        # The numbers of ``calls``, and forwarded requests. They too wait for a turn.
        self._requests: RequestQueue[int | ForwardedRequest] = RequestQueue(
            self._settings.cpu_share
        )
        self._forwarding: ForwardingCore | None = None
        self.is_connection_aware = False
        self._submitted: list[tuple[RequestId, RequestBody]] = []  # in this turn
        self.calls: dict[int, ClientCall] = {}  # accepted and not yet answered
        self._unread: list[tuple[int, int]] = []  # calls during a pause, with their arrival times
        self._next_request = 1
        self._turn_due = False
        self._busy_until_ns = 0
        share = self._settings.cpu_share
        self._cpu_limit = CpuLimit(share, self.timeline.now_ns, self.busy_ns) if share < 1 else None
        self._wake_ns: int | None = None  # on the core's clock
        self._alarm_ns: int | None = None  # when the timer fires, in true virtual time
        self._resumed = False
        self._held: _HeldStep | None = None
        self.draining = False  # takes no new operations; those in flight may end
        self._core_to_drain: DrainingCore | None = None  # until it is notified

    # Process lifecycle.

    def start(self) -> None:
        """Start the node's process, which recovers its state from the disk."""
        assert not self.alive, f"{self.name} is already running"
        self.incarnation += 1
        self.alive = True
        self.disk.sync_page_cache()
        self._reset_process_state()
        self._record_event(event_pb2.NodeStarted(recovered_records=self.disk.record_count))
        rng = named_rng(self._world.seed, f"node:{self.name}:{self.incarnation}")
        core = self.core = self._world.create_core(self.name, rng)
        self._performer = VirtualEffectQueue(self)
        self._progress = None if self._world.progress is None else get_progress_reporter(core)
        if self._world.version_reports is not None:
            self._version_changes = observe_versions(core)
        self._leadership = get_leadership_reporter(core)
        self._forwarding = core if isinstance(core, ForwardingCore) else None
        self.is_connection_aware = isinstance(core, ConnectionAwareCore)
        self._world.connections.on_start(self.name)
        instant = self.clock.instant(self.timeline.now_ns)
        for watcher in self.watchers:
            watcher.clock_runs(self.name, self.clock.ppm)
        try:
            effects = core.start(instant, self.disk)
            for watcher in self.watchers:
                watcher.started(self.name, core)
            self._end_turn(core, instant, effects, 0, (), {})
            self._report_progress(everything=True)
        except Exception as error:
            raise CoreFailed(self.name, error) from error

    def kill(self, lose_unsynced: bool = False, torn: bool = True, is_clean: bool = False) -> int:
        """Kill the process, and return the number of disk commits that were lost.

        ``lose_unsynced`` and ``torn`` simulate a power loss, as in ``Disk.crash``. Waiting clients
        and peers see their connections close.
        """
        assert self.alive, f"{self.name} is not running"
        self.alive = False
        self.paused = False
        self.core = None
        self._performer.closed = True
        if self._held is not None and self._held.waiting_trigger is not None:
            self._triggers.rearm(self._held.waiting_trigger)  # its event did not become durable
        calls = [*self.calls.values()]
        for link in self.links.values():
            link.reset()
        self._reset_process_state()
        self._world.connections.on_exit(self.name)
        lost = 0 if is_clean else self.disk.drop_process_buffer(self.timeline.now_ns)
        lost += self.disk.crash(lose_unsynced, torn)
        for watcher in self.watchers:
            watcher.stopped(self.name, wiped=False)
        for call in calls:
            broken = Indefinite("UNAVAILABLE", "the connection broke")
            call.answer(call, self.timeline.now_ns, broken)
        return lost

    def freeze_permanently(self) -> None:
        """Freeze the node at the end of the simulation: no more inputs or outputs."""
        self.alive = False
        self._performer.closed = True

    def wipe(self) -> int:
        """Erase the disk of a stopped node, and return the number of key-value pairs it held."""
        assert not self.alive, "only a stopped node's disk can be wiped"
        for watcher in self.watchers:
            watcher.stopped(self.name, wiped=True)
        if self._world.auxiliary is not None:  # its rules assume that no disk is lost
            self.watchers.remove(self._world.auxiliary)
            self._world.auxiliary = None
        return self.disk.wipe()

    def pause(self) -> None:
        """Pause the process; time and the network continue, and inputs queue up."""
        self.paused = True
        self._paused_ns = self.timeline.now_ns
        self._performer.frozen = True

    def resume(self) -> int:
        """Resume the paused process, and return how many nanoseconds it was paused.

        All queued inputs arrive at once, and overdue timers fire.
        """
        self.paused = False
        self._resumed = True
        now_ns = self.timeline.now_ns
        self._arrivals_ns = [now_ns if at >= self._paused_ns else at for at in self._arrivals_ns]
        for number, arrived_ns in self._unread:
            self._queue_call(number, arrived_ns)
        self._unread.clear()
        self._performer.resume()
        if self._held is not None and self._held.is_released:
            self._finish_held_step()
        if not self._turn_due:
            self._schedule_turn()
        return now_ns - self._paused_ns

    def set_disk(self, state: DiskState) -> None:
        disk, performer = self.disk, self._performer
        before_stalled, before_full = disk.stalled, disk.full
        disk.slow_ns, disk.stalled, disk.full = state.slow_ns, state.stalled, state.full
        if before_stalled and not disk.stalled:
            performer.complete_stalled_sync()
        if before_full and not disk.full:
            # A refused write still ends its process.
            performer.exit_if_write_refused()

    def begin_drain(self) -> None:
        """Refuse new operations, and notify the core in its next turn."""
        self.draining = True
        if isinstance(self.core, DrainingCore):
            self._core_to_drain = self.core
            if not self._turn_due and not self.paused:
                self._schedule_turn()

    def exit(self) -> None:
        """Shut the process down cleanly, after syncing all its writes."""
        self._record_event(event_pb2.NodeStopping(reason="shutdown requested"))
        self._performer.sync_all_writes()
        self.kill(is_clean=True)
        self.disk.sync_page_cache()

    @property
    def is_drained(self) -> bool:
        """Whether no client or peer waits for this node, after ``begin_drain``."""
        core = self.core
        if isinstance(core, DrainingCore) and (self._core_to_drain or not core.is_drained()):
            return False
        has_input = self.calls or self._requests or self._frames
        return not (has_input or self._performer.syncing or self._held)

    def exit_on_disk_failure(self) -> None:
        """End the process because its disk is full, so that it cannot keep its guarantees."""
        self._record_event(event_pb2.NodeStopping(reason="the disk is full"))
        self.kill()

    def _record_event(self, payload: Message) -> None:
        event = wrap_event(payload)
        event.monotonic_ns = self.timeline.now_ns
        event.node = self.name
        self.events.append((event.monotonic_ns, self.name, event))

    # Inputs.

    def receive_frame(self, frame: Frame) -> None:
        """Queue a frame (batch) of messages from a peer for processing.

        The frame is dropped if the node is down, has been paused for too long, or has a full inbox.
        """
        if not self.alive:
            return
        now_ns = self.timeline.now_ns
        if self.paused and now_ns - self._paused_ns > self._settings.stall_ns:
            self.dropped += len(frame[1])  # the sender has given up on this connection
            return
        frames = self._frames
        if len(frames) >= self._settings.messages_max:
            self.dropped += len(frame[1])
            return
        frames.append(frame)
        self._arrivals_ns.append(now_ns)
        if not self._turn_due and not self.paused:
            # ``_schedule_turn``, inlined because most turns begin here.
            self._turn_due = True
            timeline = self.timeline
            busy_ns = self._busy_until_ns
            when_ns = (busy_ns if busy_ns > now_ns else now_ns) + self._settings.turn_ns
            heappush(
                timeline.heap, (when_ns, timeline.next_sequence(), self._run_turn, self.incarnation)
            )

    def receive_call(self, call: ClientCall) -> None:
        """Queue a client's request, or reject it if the node is down, stopping or overloaded."""
        now_ns = self.timeline.now_ns
        if not self.alive:
            call.answer(call, now_ns, Unreachable(self.name))
            return
        if self.draining or len(self.calls) >= self._settings.requests_max:
            refusal = (
                TryAgain("the node is stopping", stopping=True) if self.draining else Overloaded()
            )
            call.answer(call, now_ns, refusal)
            return
        number = self._next_request
        self._next_request = number + 1
        self.calls[number] = call
        if self.paused and not self._settings.cancels_requests:
            self._unread.append((number, now_ns))
            return
        self._queue_call(number, now_ns)
        if not self._turn_due and not self.paused:
            self._schedule_turn()

    def _queue_call(self, number: int, arrived_ns: int) -> None:
        """Queue a call that the node reads now, which is when its timeout begins."""
        read_ns = self.clock.monotonic_ns_at(self.timeline.now_ns)
        since_ns = read_ns - (self.timeline.now_ns - arrived_ns)
        self._requests.add(number, since_ns, read_ns + self.calls[number].timeout_ns)

    def on_connection_changed(self, incarnation: int, peer: NodeId, is_open: bool) -> None:
        """Pass the change to the core, if the process ``incarnation`` still runs.

        A paused core gets it too, because it can act on it only in a later turn.
        """
        if incarnation != self.incarnation or not self.alive:
            return
        self.core_changes += 1
        try:
            cast(ConnectionAwareCore, self.core).on_connection_changed(peer, is_open)
            self._wake_ns = cast(Core, self.core).wake_at()
        except Exception as error:
            raise CoreFailed(self.name, error) from error
        self._arm_timer()

    def _schedule_turn(self) -> None:
        self._turn_due = True
        turn_ns = max(self._busy_until_ns, self.timeline.now_ns) + self._settings.turn_ns
        self.timeline.schedule_at(turn_ns, self._run_turn, self.incarnation)

    def _run_turn(self, incarnation: int) -> None:
        """Run one event loop iteration: pass the queued inputs and a due timer to the protocol.

        A turn that was scheduled for an earlier ``incarnation`` of the process does nothing.
        """
        if incarnation != self.incarnation or not self.alive:
            return
        self._turn_due = False
        if self.paused or self._held is not None:
            return
        core = self.core
        assert core is not None, "a running node has a core"
        settings = self._settings
        instant = self.clock.instant(self.timeline.now_ns)
        due = self._wake_ns is not None and self._wake_ns <= instant.monotonic_ns
        cost_ns = 0
        effects: list[Effect] = []
        frames: Sequence[Frame] = ()
        try:
            if self._world.auxiliary is not None and self._turns_until_recovery_check <= 0:
                self._check_recovery(self._world.auxiliary, core, instant)
            led = self._leadership() if self._triggers.armed and self._leadership else None
            if settings.requests_first and self._requests:
                cost_ns = self._submit_requests(core, instant, effects, cost_ns)
            if self._resumed:
                self._resumed = False
                if due and self._rng.random() < 0.5:
                    # After a pause either may come first, the timer or what is in the sockets.
                    effects += core.wake(instant)
                    due = False
            if self._frames:
                frames, self._frames = self._frames, []
                arrivals_ns, self._arrivals_ns = self._arrivals_ns, []
                for (sender, messages), arrived_ns in zip(frames, arrivals_ns, strict=True):
                    for message in messages:
                        effects += core.receive(instant, sender, message)
                        cost_ns += self.costs.message_ns
                    if self._forwarding is not None:
                        self._queue_forwarded(self._forwarding, arrived_ns)
            if not settings.requests_first and self._requests:
                cost_ns = self._submit_requests(core, instant, effects, cost_ns)
            if due:
                effects += core.wake(instant)
            if self._core_to_drain is not None:
                self._core_to_drain.begin_drain(instant)
                self._core_to_drain = None
            self._end_turn(core, instant, effects, cost_ns, frames, led)
        except Exception as error:
            raise CoreFailed(self.name, error) from error
        if self._requests and not self._turn_due:
            self._schedule_turn()

    def _queue_forwarded(self, core: ForwardingCore, arrived_ns: int) -> None:
        for request in core.take_forwarded():
            if len(self._requests) < self._settings.requests_max:
                since_ns = self.clock.monotonic_ns_at(arrived_ns)
                self._requests.add(request, since_ns, since_ns + request.timeout_ns)
            else:
                core.refuse_forwarded(request, Overloaded())

    def _submit_requests(
        self, core: Core, instant: Instant, effects: list[Effect], cost_ns: int
    ) -> int:
        """Pass the admitted requests to the protocol; return the turn's processing time so far."""

        def read_clock() -> int:
            return self.clock.monotonic_ns_at(self.timeline.now_ns + cost_ns)

        decisions = self._requests.take_turn(read_clock, self.busy_ns + cost_ns)
        for waiting, deadline_ns, refusal in decisions:
            if isinstance(waiting, ForwardedRequest):
                assert self._forwarding is not None, "the request was taken from this core"
                if refusal is None:
                    self._forwarding.start_forwarded(instant, waiting, deadline_ns)
                    cost_ns += self.costs.request_ns
                else:
                    self._forwarding.refuse_forwarded(waiting, refusal)
                continue
            number = waiting
            if refusal is not None:
                call = self.calls.pop(number)
                call.answer(call, self.timeline.now_ns + cost_ns, refusal)
                continue
            request = Request(self.calls[number].body, deadline_ns)
            for watcher in self.watchers:
                watcher.submitted(self.name, request.body)
            self._submitted.append((number, request.body))
            effects += core.submit(instant, number, request)
            cost_ns += self.costs.request_ns
        return cost_ns

    def _end_turn(
        self,
        core: Core,
        instant: Instant,
        effects: list[Effect],
        cost_ns: int,
        frames: Sequence[Frame],
        led_before: Leadership | None,
    ) -> None:
        self.core_changes += 1
        effects += core.flush(instant)
        if self._version_changes and self._world.version_reports is not None:
            report = self.timeline.now_ns, self.name, [*self._version_changes]
            self._world.version_reports.append(report)
            self._version_changes.clear()
        settings = self._settings
        for effect in effects:
            if type(effect) is Persist:
                cost_ns += self.costs.entry_ns * len(effect.writes)
            elif type(effect) is Observe:
                cost_ns += settings.event_ns
        self.busy_ns += settings.turn_ns + cost_ns
        self._busy_until_ns = leave_ns = self.timeline.now_ns + cost_ns
        if self._cpu_limit is not None:
            self.busy_ns += self.costs.throttling_ns
            self._busy_until_ns += self._cpu_limit.wait_ns(leave_ns, self.busy_ns)
        turn, self._submitted = Turn(instant.monotonic_ns, frames, self._submitted, effects), []
        self._turns_until_recovery_check -= 1
        for watcher in self.watchers:
            token = watcher.stepped(self.name, core, turn)
            if token is not None:
                # Directly after the last write: a reply in the same step already depends on it.
                position = len(effects)
                while position and type(effects[position - 1]) is not Persist:
                    position -= 1
                # A copy, so that the callback does not become part of ``turn``.
                effects = [*effects]
                released = partial(watcher.released, self.name, core, token)
                effects.insert(position, released)  # type: ignore[arg-type]
        fired = None
        if self._triggers.armed:
            led = self._leadership() if self._leadership else {}
            fired = self._triggers.fire(self.name, Step(frames, effects, led_before or {}, led))
        if fired is not None:
            self._hold_step(*fired)
        elif effects:
            self._performer.perform(effects, leave_ns)
            if self._progress is not None and Persist in map(type, effects):
                self._report_progress(everything=False)
        wake_ns, before_ns = core.wake_at(), self._wake_ns
        self._wake_ns = wake_ns
        # A timer that is set too early stays: a spurious wake-up is cheaper than re-arming it for
        # every message.
        if self._alarm_ns is None or before_ns is None or wake_ns is None or wake_ns < before_ns:
            self._arm_timer()

    def _check_recovery(self, invariants: Invariants[Any], core: Core, now: Instant) -> None:
        """Compare ``core`` with a copy that starts from the disk, if that has all its writes."""
        if self._performer.syncing:
            return
        self._turns_until_recovery_check = RECOVERY_CHECK_TURNS + self.disk.record_count
        restarted = self._world.create_core(self.name, Random(0))
        restarted.start(now, self.disk)
        check_recovery(self.name, invariants.recovered_state(core, restarted))

    # Triggered faults.

    def _hold_step(self, trigger: ArmedTrigger, effects: list[Effect], performed: int) -> None:
        """Perform the first effects of a step, then stop until the trigger's fault is injected."""
        held = self._held = _HeldStep(effects[performed:], trigger)

        def stop() -> None:
            # As a separate action, so that the messages before it have reached their links.
            self.timeline.schedule_at(max(self._busy_until_ns, self.timeline.now_ns), notify)

        def notify(_: None) -> None:
            if self._held is held and self.alive:
                held.waiting_trigger = None
                for link in self.links.values():
                    link.flush()
                trigger.on_stopped(self.name, partial(self.timeline.schedule_after, 0, release))

        def release(_: None) -> None:
            held.is_released = True
            if self._held is held and self.alive and not self.paused:
                self._finish_held_step()

        self._performer.perform([*effects[:performed], stop], self._busy_until_ns)

    def _finish_held_step(self) -> None:
        assert self._held is not None, "a step is held"
        effects, self._held = self._held.effects, None
        try:
            self._performer.perform(effects, self.timeline.now_ns)
        except AssertionError as error:
            raise CoreFailed(self.name, error) from error
        self._report_progress(everything=False)
        if not self._turn_due:
            self._schedule_turn()

    def _report_progress(self, *, everything: bool) -> None:
        """Record which writes this node has, for replication lag, once they are durable."""
        progress = self._progress(everything=everything) if self._progress else ()
        if progress and everything:
            self._record_progress(progress)  # it was read from the disk
        elif progress:
            self._performer.after_writes(partial(self._record_progress, progress))

    def _record_progress(self, progress: Sequence[Progress]) -> None:
        assert self._world.progress is not None, "progress is only requested for recording"
        self._world.progress.append((self.timeline.now_ns, self.name, progress))

    # Time.

    def _arm_timer(self) -> None:
        """Ensure that a timer fires by the wake-up time that the protocol asked for."""
        if self._wake_ns is None:
            return
        now_ns = self.timeline.now_ns
        when_ns = max(self.clock.true_time_of(self._wake_ns), self._busy_until_ns, now_ns)
        if self._alarm_ns is None or when_ns < self._alarm_ns:
            self._alarm_ns = when_ns
            self.timeline.schedule_at(when_ns, self._on_timer, (self.incarnation, when_ns))

    def _on_timer(self, timer: tuple[int, int]) -> None:
        life, when_ns = timer
        if life != self.incarnation or not self.alive or when_ns != self._alarm_ns:
            return
        self._alarm_ns = None
        if self.paused or self._turn_due:
            return  # the next turn checks the timer
        if self._wake_ns is None or self._wake_ns > self.clock.monotonic_ns_at(when_ns):
            self._arm_timer()
        elif self._busy_until_ns > when_ns:
            self._schedule_turn()
        else:
            self._run_turn(life)

    def set_clock(self, fault: ClockFault) -> None:
        self.clock.set_fault(self.timeline.now_ns, fault)
        for watcher in self.watchers:
            watcher.clock_runs(self.name, self.clock.ppm)
        if self.alive and self.core is not None:
            self._wake_ns = self.core.wake_at()
            self._alarm_ns = None
            self._arm_timer()
