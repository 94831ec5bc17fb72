"""Replays a failing seed to find the steps that explain the failure and trace them."""

from collections.abc import Callable, Iterable, Sequence

from replication.errors import OperationError
from replication.experiments.replay.selection import (
    ContextEvent,
    StepSelection,
    TraceFocus,
    VersionDrop,
    select_steps,
)
from replication.history.steps import Arrow, Message, Row, Step, Trace
from replication.protocol import SECOND_NS, StorageRequest, is_read, request_keys
from replication.running.simulation.printing import state_changes, truncate_text
from replication.running.simulation.recording import Recorder, StepInspection
from replication.v1 import storage_pb2
from replication.wording.phrases import join_names

RecordedRun = Callable[[Recorder], bool]

# A message leaves its node only after the disk write before it, and its fate is recorded then.
DEPARTURE_NS_MAX = SECOND_NS


def replay_and_trace(
    run: RecordedRun,
    focuses: Sequence[TraceFocus],
    write_quorum: int = 0,
    steps_max: int | None = None,
) -> tuple[int, Trace] | None:
    """Replay a simulated run and return the shortest trace that explains its failure.

    Each of ``focuses`` is one candidate explanation. The result is (index of the chosen focus,
    trace), or None if the run was not reproduced or no focus has any steps.

    ``run`` simulates the seed with a recorder, and returns whether the run was reproduced.
    ``write_quorum`` is the quorum size W. ``steps_max`` limits how many steps are recorded, for
    runs that never end.

    The replay stops soon after the failure. That saves time, and the later steps of a long run
    would displace the relevant ones from the recorder.
    """
    keys = dict.fromkeys(focus.key for focus in focuses if focus.key is not None)
    until_ns = None
    if not any(focus.failed for focus in focuses):  # the time of an exception is unknown
        until_ns = max((focus.until_ns for focus in focuses), default=0) + DEPARTURE_NS_MAX
    first = Recorder([*keys], steps_max=steps_max, until_ns=until_ns)
    if not run(first):
        return None
    if not first.core_failed:
        focuses = [focus.fallback or focus for focus in focuses]
    steps = [*first.steps]
    selections = [select_steps(steps, focus) for focus in focuses]
    sizes = {
        index: len(selection.steps) + len(selection.undelivered) + len(focus.context_events)
        for index, (selection, focus) in enumerate(zip(selections, focuses, strict=True))
        if selection.steps
    }
    if not sizes:
        return None
    index = min(sizes, key=sizes.__getitem__)
    focus, selection = focuses[index], selections[index]
    last_row_ns = max([selection.steps[-1].at_ns, *(event.at_ns for event in focus.context_events)])
    second = Recorder([*keys], [step.number for step in selection.steps], steps_max, last_row_ns)
    run(second)
    return index, _TraceBuilder(second, selection, focus, len(steps)).build_trace(write_quorum)


def _read_results_in_response(response: object) -> Sequence[storage_pb2.GetResponse]:
    """Return the read results in a response; empty for an error or a write's acknowledgement."""
    if isinstance(response, storage_pb2.GetResponse):
        return [response]
    return getattr(response, "reads", ())


class _TraceBuilder:
    """Turns the selected steps into the rows and arrows of a trace."""

    def __init__(
        self, recorder: Recorder, selection: StepSelection, focus: TraceFocus, steps: int
    ) -> None:
        self.recorder, self.selection, self.focus, self.steps = recorder, selection, focus, steps
        self.row_of_step: dict[int, int] = {}  # step -> row
        self.arrows: list[Arrow] = []
        self.deliveries: set[tuple[str, str, bytes]] = set()
        self.read_results: set[int] = set()  # indexes of the arrows that return a read's result

    def build_trace(self, write_quorum: int) -> Trace:
        focus = self.focus
        leads = {(step.at_ns, step.node) for step in self.selection.steps if step.role}
        news = [e for e in focus.context_events if e.at_ns and (e.at_ns, e.node) not in leads]
        drop = self.selection.drop
        if drop is not None:
            self._describe_drop(drop)
            news = []
        timeline: list[Step | ContextEvent] = sorted(
            [*self.selection.steps, *news],
            key=lambda item: (item.at_ns, isinstance(item, ContextEvent)),
        )
        rows = []
        for item in timeline:
            if isinstance(item, ContextEvent):
                rows.append(Row(item.at_ns, item.node, f"{item.node} {item.text}", item.text))
                rows[-1].down = item.down
            else:
                self.row_of_step[item.number] = len(rows)
                rows.append(self._build_row(item, len(rows)))
        self._add_undelivered_arrows()
        if drop is not None and drop.step.number in self.row_of_step:
            row = rows[self.row_of_step[drop.step.number]]
            row.label = f"drops ⟦{drop.lost}⟧"
            row.words += f"; {row.node} keeps ⟦{drop.kept}⟧ and {row.label}"
        wrong = {
            index: arrow
            for index, arrow in enumerate(self.arrows)
            if arrow.kind == "answer" and arrow.since == len(rows) - 1
        }
        for index, arrow in wrong.items():
            arrow.kind = "wrong"
            if index in self.read_results:
                arrow.words = f"answers {arrow.words}"
        groups = self._quorum_groups(write_quorum)
        columns = [*dict.fromkeys(name for _, _, names in groups for name in names)]
        split = len(groups[0][2]) if groups else 0
        shown = dict.fromkeys(
            name for arrow in self.arrows for name in (arrow.sender, arrow.receiver)
        )
        shown |= dict.fromkeys(row.node for row in rows)
        nodes = [name for name in self.recorder.nodes if name in shown and name not in columns]
        clients = [name for name in shown if name not in self.recorder.nodes]
        return Trace(
            focus.headline, focus.description, focus.causes, focus.key, clients,
            [*columns[:split], *nodes, *columns[split:]],
            rows, self.arrows, self._version_changes(rows), focus.versions, groups,
            breaks=not focus.unserved or bool(wrong),
            note=f"{len(rows)} of the first {self.steps:,} steps.",
            down=[item.node for item in focus.context_events if not item.at_ns],
        )  # fmt: skip

    def _describe_drop(self, drop: VersionDrop) -> None:
        """Add the versions of ``drop`` to the focus, and say how they relate to the lost write."""
        focus = self.focus
        lost = next(iter(focus.versions))
        if focus.conflict is None:
            focus.headline = f"⟦{lost}⟧ was lost: the concurrent write ⟦{drop.kept}⟧ overwrote it"
        if drop.lost not in focus.versions:
            focus.causes = [f"⟦{drop.lost}⟧ was based on ⟦{lost}⟧.", *focus.causes]
        if focus.conflict is not None and drop.kept not in focus.versions:
            later = f"{drop.step.node} received ⟦{drop.kept}⟧, whose timestamp is higher still."
            focus.causes = [*focus.causes, later]
        focus.versions = {**focus.versions, drop.lost: "missed", drop.kept: "found"}

    def _build_row(self, step: Step, row_index: int) -> Row:
        """Return the diagram row for a step, and record the arrows that start or end in it."""
        look = self.recorder.inspections.get(step.number) or StepInspection()
        row = Row(step.at_ns, step.node, f"{step.node} starts", state=look.state, code=look.code)
        row.changes = state_changes(look.before, look.after, self.focus.key)
        node_is_subject = True  # of ``row.words``
        if step.is_startup:
            row.down, row.label = False, "starts"
        elif step.received is None:
            timers = " and ".join(step.timers)
            if timers:
                row.label, row.words = f"timer {timers}", f"{step.node}'s timer {timers} fires"
            else:
                row.label, row.words = "timeout", f"{step.node} wakes up on a timeout"
            node_is_subject = not timers
        else:
            row.words = self._add_arrival(step, step.received, row_index, row)
            node_is_subject = step.received.sender in self.recorder.nodes
        actions = []
        if step.role:
            row.label = step.role
            actions.append(step.role)
        if look.raised:
            row.label = f"raises {look.raised}"
            actions.append(row.label)
        clients = {operation.client for operation in self.focus.operations}
        for answer in step.answers:
            if answer.receiver and (not clients or answer.receiver in clients):
                text = self._describe_response(answer)
                verb = (
                    "returns an error to" if isinstance(answer.body, OperationError) else "answers"
                )
                actions.append(f"{verb} {answer.receiver}: {text}")
                if _read_results_in_response(answer.body):
                    self.read_results.add(len(self.arrows))
                self.arrows.append(
                    Arrow(step.node, answer.receiver, text, row_index, row_index, "answer")
                )
        if actions:
            separator = ", and " if node_is_subject else f"; {step.node} "
            row.words += separator + ", and ".join(actions)
        return row

    def _add_arrival(self, step: Step, received: Message, row_index: int, row: Row) -> str:
        body = self.recorder.decode_body(received.body)
        if received.sender not in self.recorder.nodes:
            text = self._describe_request(body)
            self.arrows.append(Arrow(received.sender, step.node, text, None, row_index))
            return f"{received.sender} asks {step.node}: {text} {join_names(received.keys)}"
        kind, row.content = self.recorder.printer.format_message(body)
        source = self.row_of_step.get(self.selection.sources.get(received.number, -1))
        label = self._message_label(kind, row.content)
        self.arrows.append(Arrow(received.sender, step.node, label, source, row_index))
        text = f"{step.node} receives {kind} from {received.sender}"
        delivery = step.node, received.sender, received.content
        again = delivery in self.deliveries
        self.deliveries.add(delivery)
        return f"{text} again" if again else text

    def _message_label(self, kind: str, content: Iterable[tuple[str, str]]) -> str:
        """Return the label of a message arrow: the message type and any traced write ids in it."""
        text = " ".join(value for _, value in content)
        carried = (f"⟦{version}⟧" for version in self.focus.versions if f"⟦{version}⟧" in text)
        return " ".join([kind, *carried])

    def _describe_request(self, body: StorageRequest) -> str:
        if is_read(body):
            return "read"
        assert not isinstance(body, storage_pb2.GetRequest), "a GetRequest is a read"
        verb = "delete" if isinstance(body, storage_pb2.DeleteRequest) else "write"
        first, count = body.write_id, len(request_keys(body))
        numbers = range(first.sequence, first.sequence + count)
        return " ".join([verb, *(f"⟦{first.client_id}:{number}⟧" for number in numbers)])

    def _describe_response(self, answer: Message) -> str:
        body = answer.body
        if isinstance(body, OperationError):
            return truncate_text(str(body))
        reads = _read_results_in_response(body)
        if not reads:
            return "done"
        versions = [version for read in reads for version in read.versions if not version.tombstone]
        names = [
            f"{version.write_id.client_id}:{version.write_id.sequence}" for version in versions
        ]
        if len(reads) > 1:  # omit the versions of other keys
            names = [name for name in names if name in self.focus.versions]
        return " ".join(f"⟦{name}⟧" for name in names) or "nothing"

    def _add_undelivered_arrows(self) -> None:
        """Add arrows for lost and late messages; identical lost messages share one label."""
        lost_arrows: dict[tuple[int | None, str], list[Arrow]] = {}
        for message in self.selection.undelivered:
            since = self.row_of_step.get(self.selection.sources[message.number])
            body = self.recorder.decode_body(message.body)
            text = self._message_label(*self.recorder.printer.format_message(body))
            late_ns = min(message.arrivals, default=0) - self.focus.until_ns
            arrow = Arrow(message.sender, message.receiver, text, since, None, "late", late_ns)
            if late_ns <= 0:
                arrow.kind = "lost"
                lost_arrows.setdefault((since, text), []).append(arrow)
            self.arrows.append(arrow)
        for (_, text), arrows in lost_arrows.items():
            receivers = [lost.receiver for lost in arrows]
            for lost in arrows:
                lost.words = ""
            arrows[-1].words = f"{text} to {join_names(receivers)}: lost"

    def _quorum_groups(self, write_quorum: int) -> list[tuple[str, str, list[str]]]:
        """Return the write quorum and the read quorum as (label, style, nodes), for highlighting.

        Return [] unless the read missed the write and the two quorums have no node in common.
        """
        operations = self.focus.operations
        versions = self.focus.versions
        missed = next((name for name, kind in versions.items() if kind == "missed"), None)
        if len(operations) < 2 or missed is None or self.focus.version_dropped:
            return []
        write, read = operations[-2], operations[-1]
        wrote, answered = (
            [*dict.fromkeys(filter(None, [operation.node, *operation.replicas]))]
            for operation in (write, read)
        )
        if {*wrote} & {*answered} or not (write.replicas and read.replicas):
            return []
        few = len(wrote) < write_quorum
        for arrow in self.arrows if few else ():
            if (arrow.sender, arrow.receiver, arrow.kind) == (write.node, write.client, "answer"):
                arrow.kind, arrow.words = "early", "acknowledged too early"
        label = f"only {len(wrote)} of W = {write_quorum} had" if few else "acknowledged"
        return [
            (f"{label} ⟦{missed}⟧", "early" if few else "missed", wrote),
            ("answered the read", "found", [*answered[1:], answered[0]]),
        ]

    def _version_changes(self, rows: Sequence[Row]) -> list[tuple[int, str, list[str]]]:
        """Return (row, node, versions) for each change of the versions that a node stores."""
        changes: list[tuple[int, str, list[str]]] = []
        before: dict[str, tuple[int, str, list[str]]] = {}
        for step in self.recorder.steps:
            if step.at_ns > rows[-1].at_ns:
                break
            for (node, key), versions in step.version_changes.items():
                place = self.row_of_step.get(step.number)
                if place is None:
                    place = sum(row.at_ns <= step.at_ns for row in rows) - 1
                if key == self.focus.key and place < 0:
                    before[node] = (place, node, [*versions])
                elif key == self.focus.key:
                    changes.append((place, node, [*versions]))
        return [*before.values(), *changes]
