"""Replays a failing seed to find the steps that explain the failure and trace them."""

from collections.abc import Callable, Iterable, Sequence

from replication.analysis.phrases import listed
from replication.errors import OperationError
from replication.history.steps import Arrow, Message, Row, Step, Trace
from replication.protocol import StorageRequest, is_read, keys_of
from replication.simulation.printing import cut, differences
from replication.simulation.recording import Look, Recorder
from replication.trace.selection import Focus, News, Story, choose
from replication.v1 import storage_pb2

Run = Callable[[Recorder], bool]


def retell(
    run: Run, focuses: Sequence[Focus], acknowledge: int = 0, most: int | None = None
) -> tuple[int, Trace] | None:
    """Return the index and trace of the focus with the fewest steps; None if none has steps.

    ``run`` simulates the seed with a recorder, and returns whether the run was reproduced.
    ``acknowledge`` is the write quorum (W); ``most`` limits the steps recorded of an endless run.
    """
    keys = dict.fromkeys(focus.key for focus in focuses if focus.key is not None)
    first = Recorder([*keys], most=most)
    if not run(first):
        return None
    if not first.core_failed:
        focuses = [focus.fallback or focus for focus in focuses]
    steps = [*first.steps]
    selections = [choose(steps, focus) for focus in focuses]
    sizes = {
        index: len(selection.steps) + len(selection.loose) + len(focus.news)
        for index, (selection, focus) in enumerate(zip(selections, focuses, strict=True))
        if selection.steps
    }
    if not sizes:
        return None
    index = min(sizes, key=sizes.__getitem__)
    focus, selection = focuses[index], selections[index]
    second = Recorder([*keys], [step.number for step in selection.steps], most)
    run(second)
    return index, _Picture(second, selection, focus, len(steps)).trace(acknowledge)


def _reads_in(response: object) -> Sequence[storage_pb2.GetResponse]:
    """Return the read results in a response; empty for an error or a write's acknowledgement."""
    if isinstance(response, storage_pb2.GetResponse):
        return [response]
    return getattr(response, "reads", ())


class _Picture:
    """Turns the selected steps into the rows and arrows of a trace."""

    def __init__(self, recorder: Recorder, story: Story, focus: Focus, steps: int) -> None:
        self.recorder, self.story, self.focus, self.steps = recorder, story, focus, steps
        self.places: dict[int, int] = {}  # step -> row
        self.arrows: list[Arrow] = []
        self.heard: set[tuple[str, str, bytes]] = set()
        self.read_results: set[int] = set()  # indexes of the arrows that return a read's result

    def trace(self, acknowledge: int) -> Trace:
        focus = self.focus
        leads = {(step.at_ns, step.node) for step in self.story.steps if step.role}
        news = [item for item in focus.news if item.at_ns and (item.at_ns, item.node) not in leads]
        if self.story.dropped is not None:
            lost, kept = self.story.dropped
            [requested] = focus.versions
            if lost != requested:
                focus.causes = [f"⟦{lost}⟧ was based on {requested}.", *focus.causes]
            focus.versions = {lost: "missed", kept: "found"}
            focus.headline = f"⟦{lost}⟧ was lost: the concurrent write ⟦{kept}⟧ overwrote it"
            news = []
        timeline: list[Step | News] = sorted(
            [*self.story.steps, *news],
            key=lambda item: (item.at_ns, isinstance(item, News)),
        )
        rows = []
        for item in timeline:
            if isinstance(item, News):
                rows.append(Row(item.at_ns, item.node, f"{item.node} {item.words}", item.words))
                rows[-1].down = item.down
            else:
                self.places[item.number] = len(rows)
                rows.append(self._row(item, len(rows)))
        self._loose()
        if self.story.dropped is not None:
            rows[-1].label = f"drops ⟦{self.story.dropped[0]}⟧"
            rows[-1].words += f", and {rows[-1].label}"
        wrong = {
            index: arrow
            for index, arrow in enumerate(self.arrows)
            if arrow.kind == "answer" and arrow.since == len(rows) - 1
        }
        for index, arrow in wrong.items():
            arrow.kind = "wrong"
            if index in self.read_results:
                arrow.words = f"answers {arrow.words}"
        groups = self._groups(acknowledge)
        columns = [*dict.fromkeys(name for _, _, names in groups for name in names)]
        split = len(groups[0][2]) if groups else 0
        shown = dict.fromkeys(
            name for arrow in self.arrows for name in (arrow.sender, arrow.receiver)
        )
        shown |= dict.fromkeys(row.node for row in rows)
        nodes = [name for name in self.recorder.nodes if name in shown and name not in columns]
        clients = [name for name in shown if name not in self.recorder.nodes]
        return Trace(
            focus.headline, focus.words, focus.causes, focus.key, clients,
            [*columns[:split], *nodes, *columns[split:]],
            rows, self.arrows, self._holds(rows), focus.versions, groups,
            breaks=not focus.unserved or bool(wrong),
            note=f"{len(rows)} of {self.steps:,} steps.",
            down=[item.node for item in focus.news if not item.at_ns],
        )  # fmt: skip

    def _row(self, step: Step, place: int) -> Row:
        """Return a step as a row, and add the arrows that end or begin there."""
        look = self.recorder.looks.get(step.number) or Look()
        row = Row(step.at_ns, step.node, f"{step.node} starts", state=look.state, code=look.code)
        row.changes = differences(look.before, look.after, self.focus.key)
        node_is_subject = True  # of ``row.words``
        if step.starts:
            row.down, row.label = False, "starts"
        elif step.took is None:
            timers = " and ".join(step.timers)
            row.label = f"timer {timers}" if timers else "timeout"
            row.words = (
                f"{step.node}'s timer {timers} fires"
                if timers
                else f"{step.node} wakes up on a timeout"
            )
            node_is_subject = not timers
        else:
            row.words = self._arrival(step, step.took, place, row)
            node_is_subject = step.took.sender in self.recorder.nodes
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
                text = self._answered(answer)
                verb = (
                    "returns an error to" if isinstance(answer.body, OperationError) else "answers"
                )
                actions.append(f"{verb} {answer.receiver}: {text}")
                if _reads_in(answer.body):
                    self.read_results.add(len(self.arrows))
                self.arrows.append(Arrow(step.node, answer.receiver, text, place, place, "answer"))
        if actions:
            separator = ", and " if node_is_subject else f"; {step.node} "
            row.words += separator + ", and ".join(actions)
        return row

    def _arrival(self, step: Step, took: Message, place: int, row: Row) -> str:
        body = self.recorder.content(took.body)
        if took.sender not in self.recorder.nodes:
            text = self._asked(body)
            self.arrows.append(Arrow(took.sender, step.node, text, None, place))
            return f"{took.sender} asks {step.node}: {text} {listed(took.keys)}"
        kind, row.content = self.recorder.printer.message(body)
        source = self.places.get(self.story.sources.get(took.number, -1))
        self.arrows.append(
            Arrow(took.sender, step.node, self._short(kind, row.content), source, place)
        )
        text = f"{step.node} receives {kind} from {took.sender}"
        delivery = step.node, took.sender, took.content
        again = delivery in self.heard
        self.heard.add(delivery)
        return f"{text} again" if again else text

    def _short(self, kind: str, content: Iterable[tuple[str, str]]) -> str:
        """Return a message's name, with the versions under investigation that it carries."""
        text = " ".join(value for _, value in content)
        carried = (f"⟦{version}⟧" for version in self.focus.versions if f"⟦{version}⟧" in text)
        return " ".join([kind, *carried])

    def _asked(self, body: StorageRequest) -> str:
        if is_read(body):
            return "read"
        assert not isinstance(body, storage_pb2.GetRequest), "a GetRequest is a read"
        verb = "delete" if isinstance(body, storage_pb2.DeleteRequest) else "write"
        first, count = body.write_id, len(keys_of(body))
        numbers = range(first.sequence, first.sequence + count)
        return " ".join([verb, *(f"⟦{first.client_id}:{number}⟧" for number in numbers)])

    def _answered(self, answer: Message) -> str:
        body = answer.body
        if isinstance(body, OperationError):
            return cut(str(body))
        reads = _reads_in(body)
        if not reads:
            return "done"
        versions = [version for read in reads for version in read.versions if not version.tombstone]
        names = [
            f"{version.write_id.client_id}:{version.write_id.sequence}" for version in versions
        ]
        if len(reads) > 1:  # omit the versions of other keys
            names = [name for name in names if name in self.focus.versions]
        return " ".join(f"⟦{name}⟧" for name in names) or "nothing"

    def _loose(self) -> None:
        """Add arrows for lost and late messages; identical lost messages share one label."""
        lost_arrows: dict[tuple[int | None, str], list[Arrow]] = {}
        for message in self.story.loose:
            since = self.places.get(self.story.sources[message.number])
            body = self.recorder.content(message.body)
            text = self._short(*self.recorder.printer.message(body))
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
            arrows[-1].words = f"{text} to {listed(receivers)}: lost"

    def _groups(self, acknowledge: int) -> list[tuple[str, str, list[str]]]:
        """Return the write's replicas and the read's replicas, if the two sets are disjoint."""
        operations = self.focus.operations
        missed = next(
            (version for version, kind in self.focus.versions.items() if kind == "missed"), None
        )
        if len(operations) < 2 or missed is None:
            return []
        write, read = operations[-2], operations[-1]
        wrote, answered = (
            [*dict.fromkeys(filter(None, [operation.node, *operation.replicas]))]
            for operation in (write, read)
        )
        if {*wrote} & {*answered} or not (write.replicas and read.replicas):
            return []
        few = len(wrote) < acknowledge
        for arrow in self.arrows if few else ():
            if (arrow.sender, arrow.receiver, arrow.kind) == (write.node, write.client, "answer"):
                arrow.kind, arrow.words = "early", "acknowledged too early"
        label = f"only {len(wrote)} of W = {acknowledge} had" if few else "acknowledged"
        return [
            (f"{label} ⟦{missed}⟧", "early" if few else "missed", wrote),
            ("answered the read", "found", [*answered[1:], answered[0]]),
        ]

    def _holds(self, rows: Sequence[Row]) -> list[tuple[int, str, list[str]]]:
        """Return (row, node, versions) for each change of the versions that a node stores."""
        changes: list[tuple[int, str, list[str]]] = []
        before: dict[str, tuple[int, str, list[str]]] = {}
        for step in self.recorder.steps:
            if step.at_ns > rows[-1].at_ns:
                break
            for (node, key), versions in step.holds.items():
                place = self.places.get(step.number)
                if place is None:
                    place = sum(row.at_ns <= step.at_ns for row in rows) - 1
                if key == self.focus.key and place < 0:
                    before[node] = (place, node, [*versions])
                elif key == self.focus.key:
                    changes.append((place, node, [*versions]))
        return [*before.values(), *changes]
