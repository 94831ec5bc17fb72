"""Replay of a script on one replica, or of a schedule on a cluster, recorded as a trace."""

from collections.abc import Callable, Sequence
from typing import Any

from replication import protocol as seam
from replication.history.steps import Arrow, Row, Trace
from replication.lab.events import describe_write
from replication.lab.scheduling.scheduler import run_schedule
from replication.lab.scheduling.stepped_cluster import (
    START_NS,
    Action,
    RawEvent,
    Schedule,
    SteppedCluster,
)
from replication.lab.scripted import TRACE_PREFIX
from replication.lab.student_code.sandboxed_runs import ErrorResponse, ReplicaHost, StepOutput
from replication.lab.system_model import OUTAGE_MS, OUTAGE_TEXT
from replication.protocol import MILLISECOND_NS
from replication.running.simulation.printing import StateFormatter, state_changes
from replication.wording.amounts import format_duration_ns
from replication.wording.error_location import format_error_location

ROWS_MAX = 12  # a trace shows only the last steps
SCHEDULE_ROWS_MAX = 40
CLIENT = "client"


def replay_script(hosted: ReplicaHost, steps: Sequence[Sequence[Any]], headline: str) -> Trace:
    """Replay ``steps`` on a student's replica, and return a trace of the last few steps.

    The final step is the one at which the test failed.
    """
    return _Replay(hosted).trace(steps, headline.partition(f" {TRACE_PREFIX}")[0])


class _Replay:
    def __init__(self, hosted: ReplicaHost) -> None:
        self.hosted, self.printer = hosted, StateFormatter(data=True)
        self.rows: list[Row] = []
        self.arrows: list[Arrow] = []
        self.idle_ms = 0  # length of the current run of waits without any effect

    def trace(self, steps: Sequence[Sequence[Any]], headline: str) -> Trace:
        self.hosted.begin()
        self.me = self.hosted.core.replica.me
        hidden = max(0, len(steps) - ROWS_MAX)
        for step, *arguments in steps[:hidden]:
            getattr(self.hosted, step)(*arguments)
        for step, *arguments in steps[hidden:]:
            if not self._record_step(step, arguments):
                break
        for arrow in self.arrows:
            if arrow.since == len(self.rows) - 1:
                arrow.kind = "wrong"
        names = {name for arrow in self.arrows for name in (arrow.sender, arrow.receiver)}
        names.add(self.me)
        clients = [CLIENT] if CLIENT in names else []
        nodes = [member for member in self.hosted.core.replica.members if member in names]
        note = f"The last {ROWS_MAX} of {len(steps):,} steps." if hidden else ""
        return Trace(
            headline, headline, [], None, clients, nodes, self.rows, self.arrows, [], note=note
        )

    def _record_step(self, step: str, arguments: Sequence[Any]) -> bool:
        """Execute and record a step; return False if the submission raised an exception."""
        if step == "wait" and self.idle_ms:
            self.rows.pop()
        row, printer = Row(0, self.me, ""), self.printer
        self._record_input(step, arguments, row, len(self.rows))
        self.rows.append(row)
        before = {} if step.startswith("start") else printer.state_entries(self.hosted.core.replica)
        output, raised = StepOutput(), False
        try:
            output = getattr(self.hosted, step)(*arguments)
        except Exception as error:
            raised, row.code = True, format_error_location(error).strip(" ()")
            row.words += f": {type(error).__name__}"
        printer.incarnations.add(self.hosted.core.boot_number)
        replica = self.hosted.core.replica
        row.changes = state_changes(before, printer.state_entries(replica))
        row.state, row.at_ns = printer.state_summary(replica), self.hosted.ms * MILLISECOND_NS
        self._record_output(output, row, len(self.rows) - 1)
        if output.crash:
            row.words += f"; {self.me} crashes {output.crash}"
        idle = step == "wait" and not (output.sent or output.responses or row.changes)
        self.idle_ms = self.idle_ms + arguments[0] if idle else 0
        return not raised

    def _record_input(self, step: str, arguments: Sequence[Any], row: Row, row_index: int) -> None:
        match step, arguments:
            case "receive", (sender, packed):
                message = self.hosted.core.decoder.decode(packed)
                kind, row.content = self.printer.format_message(message)
                row.words = f"{sender} sends {kind}"
                self.arrows.append(Arrow(sender, self.me, kind, None, row_index))
            case "crash", (_, inner, *rest):
                self._record_input(inner, rest, row, row_index)
            case "isolate", _:
                row.words, row.label = f"{self.me} is isolated for {OUTAGE_TEXT}", "isolated"
            case "start_late", _:
                row.words, row.label = f"{self.me} restarts after {OUTAGE_TEXT}", "restarts"
            case "submit", (_, key, value, *_):
                what = "reads" if value is None else f"writes {repr(value)[1:40]}"
                row.words, row.content = f"a client {what}", [("key", key)]
                self.arrows.append(Arrow(CLIENT, self.me, what, None, row_index))
            case "wait", (ms,):
                row.words = row.label = f"{self.idle_ms + ms} ms pass"
            case _:
                row.words, row.label = f"{self.me} restarts: only its disk survives", "restarts"

    def _record_output(self, output: StepOutput, row: Row, row_index: int) -> None:
        """Add the messages and client responses that the replica sent in one step to the trace.

        If one message went to several peers, only the last of its arrows is labelled.
        """
        sent: dict[str, dict[str, Arrow]] = {}
        kinds = {}
        for to, packed in output.sent:
            message = self.hosted.core.decoder.decode(packed)
            text = self.printer.format_value(message)
            kinds[text] = type(message).__name__
            arrow = Arrow(self.me, to, "", row_index, row_index, "answer")
            sent.setdefault(text, {}).setdefault(to, arrow)
        for text, arrows in sent.items():
            [*arrows.values()][-1].words = kinds[text]
            self.arrows += arrows.values()
            row.content.append((f"to {', '.join(arrows)}", text))
        if kinds:
            row.words += f"; {self.me} sends {' and '.join(dict.fromkeys(kinds.values()))}"
        for answer in output.responses.values():
            text = "done" if isinstance(answer, bytes) else "nothing"
            text = answer.error if isinstance(answer, ErrorResponse) else text
            text = repr(answer)[1:] if isinstance(answer, bytes) and answer else text
            self.arrows.append(Arrow(self.me, CLIENT, text, row_index, row_index, "answer"))


def replay_schedule(backend: seam.Backend, schedule: Schedule, headline: str) -> Trace:
    """Replay a failed schedule on a student's replicas, and return a trace of its last steps.

    It shows only the messages that arrived and those of the last step, and omits idle timers.
    """
    cluster = _RecordedCluster(backend, schedule)
    run_schedule(cluster, schedule)
    events = cluster.events
    steps = range(min(schedule.size, len(events) - 1), len(events))
    shown = [index for index in steps[:-1] if not cluster.is_idle(index)]
    shown = [*shown, steps[-1]][-SCHEDULE_ROWS_MAX:]
    row_numbers = {index: number for number, index in enumerate(shown)}
    rows, arrows = [cluster.rows[index] for index in shown], []
    for index, number in row_numbers.items():
        event = events[index]
        if event.received is not None:
            cause, packed = event.received
            kind, since = cluster.type_name(event.node, packed), row_numbers.get(cause)
            arrows.append(Arrow(events[cause].node, event.node, kind, since, number))
        if event.request is not None:
            arrows.append(Arrow(CLIENT, event.node, event.request.kind, None, number))
        for _, error, _ in event.responses:
            arrows.append(Arrow(event.node, CLIENT, error or "done", number, number, "answer"))
    last = len(rows) - 1
    for to, packed in events[-1].sent:
        kind = cluster.type_name(events[-1].node, packed)
        arrows.append(Arrow(events[-1].node, to, kind, last, last, "answer"))
    clients = [CLIENT] if any(CLIENT in (each.sender, each.receiver) for each in arrows) else []
    note = f"{len(rows)} of {len(steps):,} steps." if len(steps) > len(rows) else ""
    return Trace(
        headline, headline, [], None, clients, [*cluster.members], rows, arrows, [], note=note
    )


class _RecordedCluster(SteppedCluster):
    """A cluster that describes each step, and the replica's state after it, in a row."""

    def __init__(self, backend: seam.Backend, schedule: Schedule) -> None:
        super().__init__(backend, schedule)
        self.rows: list[Row] = []
        self._after_faults: set[int] = set()  # the rows that mention a pause or a clock change
        self._printer = StateFormatter(data=True)
        self._unmentioned: list[str] = []  # pauses and clock changes that no row mentions yet

    def apply(self, action: Action) -> None:
        first = len(self.rows)
        super().apply(action)
        if action.wait_ns == OUTAGE_MS * MILLISECOND_NS:
            self._unmentioned.append(f"{OUTAGE_TEXT.capitalize()} pass")
        elif action.wait_ns:
            self._unmentioned.append(f"All replicas pause for {format_duration_ns(action.wait_ns)}")
        if offset_ns := action.wall_offset_ns:
            error = f"{format_duration_ns(abs(offset_ns))} {'ahead' if offset_ns > 0 else 'behind'}"
            self._unmentioned.append(f"The wall clock of {action.node} is set {error}")
        if self._unmentioned and self.rows[first:]:
            self.rows[first].words = ". ".join([*self._unmentioned, self.rows[first].words])
            self._unmentioned = []
            self._after_faults.add(first)

    def is_idle(self, index: int) -> bool:
        """Return whether a step is a timer that had no effect, and that no fault preceded."""
        event = self.events[index]
        has_effect = event.sent or event.responses or event.crash or self.rows[index].changes
        return event.kind == "timer" and not has_effect and index not in self._after_faults

    def type_name(self, node: str, packed: bytes) -> str:
        return type(self.cores[node].decoder.decode(packed)).__name__

    def step(self, event: RawEvent, call: Callable[[seam.Instant], list[seam.Effect]]) -> None:
        core, printer = self.cores[event.node], self._printer
        row = self._describe_input(event)
        self.rows.append(row)
        before = {} if event.kind == "start" else printer.state_entries(core.replica)
        role = core.replica.role
        try:
            super().step(event, call)
        finally:
            row.at_ns = event.at_ns - START_NS
        printer.incarnations.add(core.boot_number)
        row.changes = state_changes(before, printer.state_entries(core.replica))
        row.state = printer.state_summary(core.replica)
        if role and event.role != role:
            row.words += f" and becomes {event.role}"
        elif event.kind == "timer" and event.sent:
            row.words += f" and sends {self.type_name(event.node, event.sent[0][1])}"
        if any(not error for _, error, _ in event.responses):
            row.words += ", and answers the client"
        if event.is_late and event.kind != "timer":
            row.words += ", before its overdue timers"
        if event.crash:
            row.words += f"; it crashes {event.crash}"
        for to, packed in event.sent:
            row.content.append((f"to {to}", printer.format_value(core.decoder.decode(packed))))

    def _describe_input(self, event: RawEvent) -> Row:
        node, request = event.node, event.request
        if event.received is not None:
            message = self.cores[node].decoder.decode(event.received[1])
            kind, content = self._printer.format_message(message)
            sender = self.events[event.received[0]].node
            return Row(0, node, f"{node} receives {kind} from {sender}", content=content)
        if request is not None:
            what = f"{request.kind}s"
            if request.kind == "write":
                what = f"writes {describe_write(request.data, request.writer, request.number)} to"
            basis = ", with the context of a read" if request.after else ""
            return Row(0, node, f"A client {what} {request.key} on {node}{basis}")
        if event.kind == "timer":
            return Row(0, node, f"{node} handles a timer", "timer")
        return Row(0, node, f"{node} restarts", "restarts")
