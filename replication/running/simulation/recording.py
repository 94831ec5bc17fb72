"""Records the steps of a run, and which message caused which.

A ``Recorder`` is passed to ``simulate``; without one, none of this code runs. It wraps each core
(``replication.protocol.Core``) and sees the messages (``TrafficObserver`` in
``replication.running.simulation.invariants``). Equal runs have equal steps, so a first recording
finds the steps that matter, and a second one inspects the replicas in those steps only: printing
their fields at every step would take seconds.
"""

import linecache
import sys
from collections import OrderedDict, deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from pathlib import PurePath
from random import Random
from types import FrameType
from typing import Any

from google.protobuf.message import Message as Body
from google.protobuf.wrappers_pb2 import BytesValue

from replication.history.steps import Message, Step
from replication.node.connections import ConnectionAwareCore
from replication.node.events import event_record
from replication.node.forwarded import ForwardingCore
from replication.node.invariants import Result
from replication.node.progress import get_progress_reporter
from replication.protocol import (
    Core,
    Effect,
    Instant,
    Membership,
    NodeId,
    Observe,
    Reply,
    Request,
    RequestBody,
    Saved,
    Send,
    request_keys,
)
from replication.replica import Replica, ReplicaCore
from replication.running.simulation.printing import StateFormatter, stored_write_ids
from replication.running.simulation.triggers import get_leadership_reporter
from replication.v1.control_pb2 import CommandRequest
from replication.wording.error_location import format_error_location

STEPS_MAX = 200_000  # the last ones are kept
MESSAGES_MAX = 2 * STEPS_MAX
_REPLY_METHODS = {Replica.answer.__code__, Replica.refuse.__code__}
CoreFactory = Callable[[Membership, Any, Random], Core]


@dataclass(slots=True)
class StepInspection:
    """The state of a replica before and after one step, formatted as text for a trace."""

    before: dict[str, str] = field(default_factory=dict)
    after: dict[str, str] = field(default_factory=dict)
    state: list[tuple[str, str]] = field(default_factory=list)  # summary after the step
    code: str = ""  # the line that answered, or raised
    raised: str = ""  # the class of the error


class Recorder:
    """Records the most recent steps of a simulation, and each node's versions of chosen keys."""

    def __init__(
        self,
        keys: Collection[str] = (),
        inspected_steps: Collection[int] = (),
        steps_max: int | None = None,
        until_ns: int | None = None,
    ) -> None:
        """Create a recorder that tracks the versions of ``keys``.

        The replica's state is captured at the step numbers in ``inspected_steps``. The run is
        aborted after ``steps_max`` steps, and interrupted once it has passed ``until_ns``.
        """
        self.steps_max = steps_max
        self.until_ns = until_ns
        self.keys = keys
        self.steps: deque[Step] = deque(maxlen=STEPS_MAX)
        self.inspections = {number: StepInspection() for number in inspected_steps}
        self.printer = StateFormatter()
        self.now_ns: Callable[[], int] = lambda: 0  # virtual time
        self.count = 0
        self.core_failed = False  # whether an exception in a core ended the run
        self.nodes: list[NodeId] = []
        self.cores: dict[NodeId, _RecordingCore] = {}  # the latest core of each node
        self._messages: OrderedDict[tuple[int, str], Message] = OrderedDict()
        self._next_message_number = 0

    def wrap_factory(self, create: CoreFactory) -> CoreFactory:
        """Wrap the factory ``create`` so that the state machines it creates record their steps."""

        def create_recorded(membership: Membership, settings: Any, random: Random) -> Core:
            self.nodes = self.nodes or [*membership.members]
            core = create(membership, settings, random)
            recorded = self.cores[membership.node] = _RecordingCore(core, membership.node, self)
            return recorded

        return create_recorded

    # The ``TrafficObserver`` interface. Messages travel as objects, so object identity matches a
    # send to its receipt.

    def on_peer_messages(
        self, sender: NodeId, receiver: NodeId, messages: Sequence[Body], at_ns: int | None
    ) -> None:
        for body in messages:
            self._record_departure(self._messages.get((id(body), receiver)), at_ns)

    def on_client_request(
        self, client: str, node: NodeId, body: RequestBody, at_ns: int | None
    ) -> None:
        request = self.record_message(client, node, body)
        request.keys = () if isinstance(body, CommandRequest) else request_keys(body)
        self._record_departure(request, at_ns)

    def on_client_response(
        self, node: NodeId, client: str, result: Result, leave_ns: int, at_ns: int | None
    ) -> None:
        answer = self._messages.get((id(result), ""))
        if answer is not None:
            answer.receiver, answer.left_ns = client, leave_ns
            self._record_departure(answer, at_ns)

    def _record_departure(self, message: Message | None, at_ns: int | None) -> None:
        if message is not None:
            message.has_left = True
            if at_ns is not None:
                message.arrivals.append(at_ns)

    def record_message(self, sender: str, receiver: str, body: Any) -> Message:
        """Return a new record, which refers to ``body`` so that Python cannot reuse its ``id``."""
        message = Message(self._next_message_number, sender, receiver, self.now_ns(), body)
        self._next_message_number += 1
        self._messages[id(body), receiver] = message
        if len(self._messages) > MESSAGES_MAX:
            self._messages.popitem(last=False)
        return message

    def decode_body(self, body: Any) -> Any:
        """Return a message body, decoded if it comes from a ``Replica``."""
        core = next(iter(self.cores.values())).core
        packed = isinstance(core, ReplicaCore) and isinstance(body, BytesValue)
        return core.decoder.decode(body.value) if packed else body  # type: ignore[attr-defined]

    def find_delivered(self, node: NodeId, body: Any) -> Message | None:
        return self._messages.get((id(body), node))


class _RecordingCore:
    """A wrapper around a node's protocol state machine that reports every step to a recorder."""

    def __init__(self, core: Core, node: NodeId, recorder: Recorder) -> None:
        self.core, self._node, self._recorder = core, node, recorder
        self._replica = core.replica if isinstance(core, ReplicaCore) else None
        self._last_versions: dict[str, tuple[str, ...]] = {}
        self._last_values: dict[str, object] = {}
        self.wake_at, self.status, self.contents = core.wake_at, core.status, core.contents
        self.replication_progress = get_progress_reporter(core)
        self.report_versions = getattr(core, "report_versions", None)
        self.leadership = get_leadership_reporter(core)
        if isinstance(core, ForwardingCore):
            self.take_forwarded, self.refuse_forwarded = core.take_forwarded, core.refuse_forwarded
            self.start_forwarded = core.start_forwarded
        if isinstance(core, ConnectionAwareCore):
            self.on_connection_changed = core.on_connection_changed

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        return self._record_step(lambda: self.core.start(now, saved), starts=True)

    def receive(self, now: Instant, sender: NodeId, message: Body) -> list[Effect]:
        received = self._recorder.find_delivered(self._node, message)
        return self._record_step(lambda: self.core.receive(now, sender, message), received)

    def submit(self, now: Instant, request_id: int, request: Request) -> list[Effect]:
        received = self._recorder.find_delivered(self._node, request.body)
        return self._record_step(lambda: self.core.submit(now, request_id, request), received)

    def wake(self, now: Instant) -> list[Effect]:
        timers = self.core.runtime.timers if isinstance(self.core, ReplicaCore) else {}
        due = sorted(str(name) for name, at in timers.items() if at <= now.monotonic_ns)
        return self._record_step(lambda: self.core.wake(now), timers=tuple(due))

    def flush(self, now: Instant) -> list[Effect]:
        effects = self.core.flush(now)
        if effects:  # they belong to the previous step
            self._record_effects(self._last, effects)
        return effects

    def _record_step(
        self,
        call: Callable[[], list[Effect]],
        received: Message | None = None,
        timers: tuple[str, ...] = (),
        starts: bool = False,
    ) -> list[Effect]:
        recorder = self._recorder
        step = self._last = Step(
            recorder.count, recorder.now_ns(), self._node, received, timers, starts
        )
        recorder.count += 1
        assert recorder.steps_max is None or recorder.count <= recorder.steps_max, (
            "the step limit is reached"
        )
        recorder.steps.append(step)
        effects = self._run_inspected(step, call) if step.number in recorder.inspections else call()
        self._record_effects(step, effects)
        return effects

    def _record_effects(self, step: Step, effects: list[Effect]) -> None:
        recorder = self._recorder
        if step.is_startup and isinstance(self.core, ReplicaCore):
            recorder.printer.incarnations.add(self.core.boot_number)
        for effect in effects:
            if type(effect) is Send:
                step.sent.append(recorder.record_message(self._node, effect.to, effect.message))
            elif type(effect) is Reply:
                step.answers.append(recorder.record_message(self._node, "", effect.result))
            elif type(effect) is Observe and effect.event.HasField("role_changed"):
                changed = event_record(effect.event)[1]
                verb = {"leader": "leads", "candidate": "is a candidate in"}.get(changed["role"])
                step.role = f"{verb} term {changed['term']}" if verb else ""
        if self._replica:
            self.record_stored_versions(step)
        elif step.number in recorder.inspections:  # listing a core's contents is slow
            for other in recorder.cores.values():
                other.record_stored_versions(step)

    def record_stored_versions(self, step: Step) -> None:
        """Record in ``step`` the versions that this node stores, if they have changed."""
        for key in self._recorder.keys:
            if self._replica:
                values = self._replica.values
                stored = values.get(key) if isinstance(values, dict) else None
                if stored is self._last_values.get(key) and not (
                    step.is_startup or isinstance(stored, list)
                ):
                    continue  # values are immutable
                self._last_values[key] = stored
            versions = stored_write_ids(stored) if self._replica else self._stored_versions(key)
            if step.is_startup or versions != self._last_versions.get(key, ()):
                self._last_versions[key] = step.version_changes[self._node, key] = versions

    def _stored_versions(self, key: str) -> tuple[str, ...]:
        contents = next((entry for entry in self.core.contents() if entry.key == key), None)
        write_ids = [version.write_id for version in contents.versions] if contents else []
        return tuple(f"{write_id.client_id}:{write_id.sequence}" for write_id in write_ids)

    def _run_inspected(self, step: Step, call: Callable[[], list[Effect]]) -> list[Effect]:
        """Run a step and capture the replica's state before and after, even if it raises."""
        printer, subject = self._recorder.printer, self._replica or self.core.status()
        look = StepInspection(printer.state_entries(subject))
        self._recorder.inspections[step.number] = look

        def capture_reply_line(frame: FrameType, event: str, _: object) -> None:
            if event == "call" and frame.f_code in _REPLY_METHODS and frame.f_back is not None:
                look.code = format_frame_line(frame.f_back)

        sys.setprofile(capture_reply_line)
        try:
            return call()
        except Exception as error:
            look.raised, look.code = type(error).__name__, format_error_location(error).strip(" ()")
            raise
        finally:
            sys.setprofile(None)
            subject = self._replica or self.core.status()
            look.after, look.state = printer.state_entries(subject), printer.state_summary(subject)


def format_frame_line(frame: FrameType) -> str:
    """Format a stack frame's current line, such as "quorum.py, line 89: self.answer(request)"."""
    name, number = frame.f_code.co_filename, frame.f_lineno
    return f"{PurePath(name).name}, line {number}: {linecache.getline(name, number).strip()}"
