"""One node: a core, its disk, its clock and one thread of processing, in virtual time.

It fulfils the four duties of ``replication.protocol`` as the real host does: a turn processes all
inputs that have arrived, asks the core to flush, and performs the effects in order.
"""

from collections.abc import Callable, Sequence
from functools import partial
from heapq import heappush
from typing import TYPE_CHECKING, TypeAlias

from google.protobuf.message import Message

from replication.errors import Indefinite, Overloaded, Unreachable
from replication.node.admission import refusal
from replication.node.clock import ClockFault, FaultyClock
from replication.node.messages import event_of
from replication.node.progress import Progress, ReportsProgress, progress_of
from replication.plan.workload import stream
from replication.protocol import Core, Effect, Instant, Membership, NodeId, Persist, Request
from replication.simulation.disk import Disk
from replication.simulation.effects import VirtualPerformer
from replication.simulation.invariants import Call, CoreFailed
from replication.simulation.network import VirtualLink
from replication.system import DiskState
from replication.v1 import event_pb2

if TYPE_CHECKING:
    from replication.simulation.world import World

# An arbitrary fixed time: a deterministic simulation must not read the real clock.
WALL_START_NS = 1_700_000_000 * 1_000_000_000

Frame: TypeAlias = tuple[NodeId, Sequence[Message]]


class VirtualNode:
    """One node of the cluster. It outlives its processes; ``life`` counts their starts."""

    def __init__(self, name: NodeId, world: "World") -> None:
        settings, seed = world.settings, world.seed
        self.name = name
        self.disk = Disk(settings.disk, stream(seed, f"disk:{name}"))
        rng = stream(seed, f"clock:{name}")
        offset_ns, ppm = settings.clock.offset_ns_max, settings.clock.drift_ppm_max
        self.clock = FaultyClock(
            WALL_START_NS + rng.randint(-offset_ns, offset_ns), rng.randint(-ppm, ppm)
        )
        self.links: dict[NodeId, VirtualLink] = {}
        self.life = 0
        self.alive = False
        self.paused = False
        self.core: Core | None = None
        self.busy_ns = 0  # total processing time, across restarts
        self.refused = 0  # operations rejected because of overload or shutdown
        self.dropped = 0  # peer messages dropped because of a full inbox or a long pause
        self.timeline, self.events, self.watcher = world.timeline, world.events, world.watcher
        self._settings = settings.processor
        self._rng = stream(seed, f"host:{name}")
        self._world = world
        self._performer: VirtualPerformer | None = None
        self._progress: ReportsProgress | None = None
        self._paused_ns = 0
        self._forget()

    def _forget(self) -> None:
        """Reset the memory of a process."""
        self._frames: list[Frame] = []  # wait for the next turn
        self._requests: list[tuple[int, Request, int]] = []  # likewise, with arrival times
        self.calls: dict[int, Call] = {}  # accepted and not yet answered
        self._next_request = 1
        self._turn_due = False
        self._busy_until_ns = 0
        self._wake_ns: int | None = None  # on the core's clock
        self._alarm_ns: int | None = None  # when the timer fires, in true virtual time
        self._resumed = False
        self.draining = False  # takes no new operations; those in flight may end

    # Process lifecycle.

    def start(self) -> None:
        """Start a process on the contents of the disk."""
        assert not self.alive, f"{self.name} is already running"
        self.life += 1
        self.alive = True
        self._forget()
        self._observe(event_pb2.NodeStarted(recovered_records=self.disk.records))
        spec, rng = self._world.spec, stream(self._world.seed, f"node:{self.name}:{self.life}")
        assert spec.backend.create is not None, "real databases are never simulated"
        membership = Membership(self.name, spec.nodes)
        core = self.core = spec.backend.create(membership, spec.settings, rng)
        self._performer = VirtualPerformer(self)
        self._progress = None if self._world.progress is None else progress_of(core)
        instant = self.clock.instant(self.timeline.now_ns)
        if self.watcher is not None:
            self.watcher.clock_runs(self.name, self.clock.ppm)
        try:
            effects = core.start(instant, self.disk)
            if self.watcher is not None:
                self.watcher.started(self.name, core)
            self._end_turn(core, instant, effects, 0)
            self._report_progress(everything=True)
        except Exception as error:
            raise CoreFailed(self.name, error) from error

    def kill(self, lose_unsynced: bool = False, torn: bool = True) -> int:
        """End the process at once; return how many commits its disk lost (see ``Disk.crash``).

        Waiting clients see a broken connection; peers are not notified.
        """
        assert self.alive, f"{self.name} is not running"
        assert self._performer is not None, "a running node has an effect queue"
        self.alive = False
        self.paused = False
        self.core = None
        self._performer.closed = True
        calls = [*self.calls.values()]
        for link in self.links.values():
            link.reset()
        self._forget()
        lost = self.disk.crash(lose_unsynced, torn)
        if self.watcher is not None:
            self.watcher.stopped(self.name, wiped=False)
        for call in calls:
            broken = Indefinite("UNAVAILABLE", "the connection broke")
            call.answer(call, self.timeline.now_ns, broken)
        return lost

    def freeze_for_good(self) -> None:
        """Freeze the node at the end of the simulation: no more inputs or outputs."""
        self.alive = False
        if self._performer is not None:
            self._performer.closed = True

    def wipe(self) -> int:
        """Replace the disk by an empty one while no process runs; return how many pairs it held."""
        assert not self.alive, "only a stopped node's disk can be wiped"
        if self.watcher is not None:
            self.watcher.stopped(self.name, wiped=True)
        return self.disk.wipe()

    def pause(self) -> None:
        """Pause the process; time and the network continue, and inputs queue up."""
        assert self._performer is not None, "a running node has an effect queue"
        self.paused = True
        self._paused_ns = self.timeline.now_ns
        self._performer.frozen = True

    def resume(self) -> int:
        """Resume the process: all queued inputs arrive at once, and overdue timers fire.

        Returns how long it was paused.
        """
        assert self._performer is not None, "a running node has an effect queue"
        self.paused = False
        self._resumed = True
        self._performer.thaw()
        if not self._turn_due:
            self._plan_turn()
        return self.timeline.now_ns - self._paused_ns

    def set_disk(self, state: DiskState) -> None:
        """Inject or heal a disk fault."""
        disk, performer = self.disk, self._performer
        before_stalled, before_full = disk.stalled, disk.full
        disk.slow_ns, disk.stalled, disk.full = state.slow_ns, state.stalled, state.full
        if performer is not None and before_stalled and not disk.stalled:
            performer.unstall()
        if performer is not None and before_full and not disk.full:
            # A refused write still ends its process.
            performer.fail_if_refused()

    def exit(self) -> None:
        """End the process cleanly: everything that was written is synced."""
        assert self._performer is not None, "a running node has an effect queue"
        self._observe(event_pb2.NodeStopping(reason="shutdown requested"))
        self._performer.finish()
        self.kill()

    @property
    def idle(self) -> bool:
        """Whether no operation, message or write is pending."""
        assert self._performer is not None, "a running node has an effect queue"
        return not (self.calls or self._frames or self._performer.syncing)

    # For probes.

    @property
    def next_turn_ns(self) -> int:
        """When the core would process an input that arrives now."""
        return max(self._busy_until_ns, self.timeline.now_ns) + self._settings.turn_ns

    @property
    def last_sync(self) -> tuple[int, int]:
        """When this process's last sync began and ended; now for both if syncing is off."""
        if self._performer is None or not self.disk.syncs:
            return self.timeline.now_ns, self.timeline.now_ns
        return self._performer.last_sync

    def after_writes(self, call: Callable[[], None]) -> None:
        """Run ``call`` once all writes made so far are durable, in order with the effects."""
        assert self._performer is not None, "a running node has an effect queue"
        self._performer.after_writes(call)

    def disk_failed(self) -> None:
        """End a process that cannot write: it could not keep its guarantees."""
        self._observe(event_pb2.NodeStopping(reason="the disk is full"))
        self.kill()

    def _observe(self, happened: Message) -> None:
        event = event_of(happened)
        event.monotonic_ns = self.timeline.now_ns
        event.node = self.name
        self.events.append((event.monotonic_ns, self.name, event))

    # Inputs.

    def take_frame(self, frame: Frame) -> None:
        """Queue a frame of peer messages for the next turn, or drop it."""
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
        if not self._turn_due and not self.paused:
            # ``_plan_turn``, inlined because most turns begin here.
            self._turn_due = True
            timeline = self.timeline
            busy_ns = self._busy_until_ns
            when_ns = (busy_ns if busy_ns > now_ns else now_ns) + self._settings.turn_ns
            heappush(timeline.heap, (when_ns, timeline.next_sequence(), self._turn, self.life))

    def take_call(self, call: Call) -> None:
        """Queue a client's operation for the next turn, or reject it."""
        now_ns = self.timeline.now_ns
        if not self.alive:
            call.answer(call, now_ns, Unreachable(self.name))
            return
        if self.draining or len(self.calls) >= self._settings.requests_max:
            self.refused += 1
            refusal = Overloaded("the node is stopping") if self.draining else Overloaded()
            call.answer(call, now_ns, refusal)
            return
        number = self._next_request
        self._next_request = number + 1
        self.calls[number] = call
        deadline_ns = self.clock.local_ns(now_ns) + call.timeout_ns
        self._requests.append((number, Request(call.body, deadline_ns), now_ns))
        if not self._turn_due and not self.paused:
            self._plan_turn()

    def _plan_turn(self) -> None:
        """Schedule a turn; it processes all inputs that arrive until then."""
        self._turn_due = True
        self.timeline.at(self.next_turn_ns, self._turn, self.life)

    def _turn(self, life: int) -> None:
        """Pass all queued inputs to the core, and wake it if its timer is due."""
        if life != self.life or not self.alive:
            return
        self._turn_due = False
        if self.paused:
            return
        core = self.core
        assert core is not None, "a running node has a core"
        settings = self._settings
        instant = self.clock.instant(self.timeline.now_ns)
        due = self._wake_ns is not None and self._wake_ns <= instant.monotonic_ns
        cost_ns = 0
        effects: list[Effect] = []
        try:
            if self._resumed:
                self._resumed = False
                if due and self._rng.random() < 0.5:
                    # After a pause either may come first, the timer or what is in the sockets.
                    effects += core.wake(instant)
                    due = False
            if self._frames:
                frames, self._frames = self._frames, []
                for sender, messages in frames:
                    for message in messages:
                        effects += core.receive(instant, sender, message)
                        cost_ns += settings.message_ns
            if self._requests:
                requests, self._requests = self._requests, []
                for number, request, since_ns in requests:
                    if self._refuses(number, request, since_ns, cost_ns):
                        continue
                    if self.watcher is not None:
                        self.watcher.submitted(self.name, request.body)
                    effects += core.submit(instant, number, request)
                    cost_ns += settings.request_ns
            if due:
                effects += core.wake(instant)
            self._end_turn(core, instant, effects, cost_ns)
        except Exception as error:
            raise CoreFailed(self.name, error) from error

    def _refuses(self, number: int, request: Request, since_ns: int, cost_ns: int) -> bool:
        """Refuse an operation that has waited for too long, ``cost_ns`` after the turn began."""
        now_ns = self.timeline.now_ns + cost_ns
        refused = refusal(now_ns - since_ns, request.deadline_ns - self.clock.local_ns(now_ns))
        if refused is None:
            return False
        self.refused += 1
        call = self.calls.pop(number)
        call.answer(call, now_ns, refused)
        return True

    def _end_turn(self, core: Core, instant: Instant, effects: list[Effect], cost_ns: int) -> None:
        effects += core.flush(instant)
        self.busy_ns += self._settings.turn_ns + cost_ns
        self._busy_until_ns = leave_ns = self.timeline.now_ns + cost_ns
        if self.watcher is not None:
            token = self.watcher.stepped(self.name, core, effects)
            if token is not None:
                # Directly after the last write: a reply in the same step already depends on it.
                position = len(effects)
                while position and type(effects[position - 1]) is not Persist:
                    position -= 1
                released = partial(self.watcher.released, self.name, core, token)
                effects.insert(position, released)  # type: ignore[arg-type]
        if effects:
            self._performer.perform(effects, leave_ns)  # type: ignore[union-attr]
            if self._progress is not None and Persist in map(type, effects):
                self._report_progress(everything=False)
        wake_ns, before_ns = core.wake_at(), self._wake_ns
        self._wake_ns = wake_ns
        # A timer that is set too early stays: a spurious wake-up is cheaper than re-arming it for
        # every message.
        if self._alarm_ns is None or before_ns is None or wake_ns is None or wake_ns < before_ns:
            self._arm()

    def _report_progress(self, *, everything: bool) -> None:
        """Record the core's replication progress when the writes of this turn are durable."""
        if self._progress is not None and (progress := self._progress(everything=everything)):
            self.after_writes(partial(self._record_progress, progress))

    def _record_progress(self, progress: Sequence[Progress]) -> None:
        assert self._world.progress is not None, "progress is only requested for recording"
        self._world.progress.append((self.timeline.now_ns, self.name, progress))

    # Time.

    def _arm(self) -> None:
        """Make sure that a timer fires no later than the core's wake-up time."""
        if self._wake_ns is None:
            return
        now_ns = self.timeline.now_ns
        when_ns = max(self.clock.when(self._wake_ns), self._busy_until_ns, now_ns)
        if self._alarm_ns is None or when_ns < self._alarm_ns:
            self._alarm_ns = when_ns
            self.timeline.at(when_ns, self._alarm, (self.life, when_ns))

    def _alarm(self, which: tuple[int, int]) -> None:
        life, when_ns = which
        if life != self.life or not self.alive or when_ns != self._alarm_ns:
            return
        self._alarm_ns = None
        if self.paused or self._turn_due:
            return  # the next turn checks the timer
        if self._wake_ns is None or self._wake_ns > self.clock.local_ns(when_ns):
            self._arm()
        elif self._busy_until_ns > when_ns:
            self._plan_turn()
        else:
            self._turn(life)

    def set_clock(self, fault: ClockFault) -> None:
        """Inject or heal a clock fault, and re-arm the timer for the new clock rate."""
        self.clock.set(self.timeline.now_ns, fault)
        if self.watcher is not None:
            self.watcher.clock_runs(self.name, self.clock.ppm)
        if self.alive and self.core is not None:
            self._wake_ns = self.core.wake_at()
            self._alarm_ns = None
            self._arm()
