"""Builds a short trace of a recorded run: the few steps that explain a violation.

1. Follow the effects of the relevant requests: the step that received a request, the steps that
   received its messages, and so on, up to the incorrect response.
2. Add background work started by timers: each step that changed the relevant versions on a queried
   replica, and the origin of its message.
3. Drop the steps that did not contribute. A duplicate of a message is merged with the first
   delivery, unless it is the one that was answered.
4. Add the messages that were lost, or still in flight at the time of the incorrect response.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Literal

from replication.history import Operation
from replication.history.steps import Message, Step

CHAIN_LENGTH_MAX = 4  # maximum length of a followed message chain
ROWS_MAX = 15
UNDELIVERED_MAX = 6
NODES_MAX = 7


@dataclass(slots=True)
class ContextEvent:
    """An event on a node, such as a crash, a partition or its election as leader."""

    at_ns: int
    node: str
    text: str
    down: bool | None = None  # whether the node is down from then on; None: unchanged
    kind: Literal["", "isolated", "elected"] = ""  # set if the effect outlasts the event


@dataclass(frozen=True, slots=True)
class Conflict:
    """Two versions of a key, of which a replica kept only one."""

    loser: str  # write id
    winner: str
    reported: tuple[int, str] | None = None  # (time, node) of the first report by a replica


@dataclass(slots=True)
class TraceFocus:
    """The violation or failure to explain, with the operations and nodes involved."""

    headline: str
    description: str
    causes: list[str]
    until_ns: int  # time of the violation
    key: str | None = None
    operations: list[Operation] = field(default_factory=list)  # the last to end is the violation
    role_changes: list[tuple[int, str]] = field(default_factory=list)  # steps: (time, node)
    context_events: list[ContextEvent] = field(default_factory=list)
    nodes: list[str] = field(default_factory=list)  # replicas whose versions of the key matter
    versions: dict[str, str] = field(default_factory=dict)  # id -> "missed" | "found", oldest first
    version_dropped: bool = False  # if set, the operations are all writes of the key
    conflict: Conflict | None = None  # in which the version was dropped, if the history shows it
    unserved: bool = False  # a request was not served, so steps without effect are shown too
    failed: bool = False  # the last recorded step raised an exception
    endless: bool = False  # one event caused an unbounded cascade of steps
    fallback: "TraceFocus | None" = None  # replaces this focus if no core fails in the replay


@dataclass(frozen=True, slots=True)
class VersionDrop:
    """The step in which a replica dropped the version ``lost`` and kept the version ``kept``."""

    step: Step
    lost: str
    kept: str


@dataclass(slots=True)
class StepSelection:
    """The steps chosen for a trace, with the step that sent each message and the lost messages."""

    steps: list[Step]
    sources: dict[int, int]  # message -> the step to draw it from
    undelivered: list[Message]  # messages that were lost or late
    drop: VersionDrop | None = None


def select_steps(steps: Sequence[Step], focus: TraceFocus) -> StepSelection:
    """Choose the few recorded steps that explain the failure in ``focus``, in time order."""
    return _StepSelector(steps, focus).select()


class _StepSelector:
    def __init__(self, steps: Sequence[Step], focus: TraceFocus) -> None:
        self.steps = [step for step in steps if step.at_ns <= focus.until_ns]
        self.focus = focus
        self.receiving_steps: dict[int, list[Step]] = defaultdict(list)
        self.sending_step: dict[int, Step] = {}
        for step in self.steps:
            if step.received is not None:
                self.receiving_steps[step.received.number].append(step)
            for message in (*step.sent, *step.answers):
                self.sending_step[message.number] = step
        self.start_ns = min([op.invoke_ns for op in focus.operations], default=0)
        self.ranks: dict[int, int] = {}  # step number -> relevance; 0 is the highest
        self.followed: set[int] = set()
        self.request_spans: list[tuple[Step, Step | None]] = []  # (request step, response step)

    def select(self) -> StepSelection:
        by_number = {step.number: step for step in self.steps}
        drop = self._find_drop() if self.focus.version_dropped else None
        operations = self.focus.operations
        if drop is not None:
            traced = {*self.focus.versions, drop.lost, drop.kept}
            operations = [operation for operation in operations if operation.write_id in traced]
            self._end_at_drop(drop, operations)
        for operation in operations:
            self._follow_operation(operation)
        self._keep_role_changes()
        if self.focus.endless and self.steps:
            self._follow_messages([self._busiest_root_step()])
        if self.focus.failed and self.steps:
            self._keep_with_causes(self.steps[-1], 0)
        self._keep_version_changes()
        self._keep_contributing_steps(by_number)
        if not self.ranks:  # no step is relevant, so show the last ones
            self.ranks = {step.number: 0 for step in self.steps[-ROWS_MAX:]}
        shown = [by_number[number] for number in self._most_relevant_steps(by_number)]
        sources = {m: self._first_delivery(step).number for m, step in self.sending_step.items()}
        undelivered = [*self._undelivered_messages(shown)][:UNDELIVERED_MAX]
        return StepSelection(shown, sources, undelivered, drop)

    def _most_relevant_steps(self, by_number: dict[int, Step]) -> list[int]:
        """Return the numbers of the most relevant steps that fit ``ROWS_MAX`` and ``NODES_MAX``.

        Ties go to the earliest steps if a request was not served, and otherwise to the latest.
        """
        direction = 1 if self.focus.unserved else -1
        nodes: set[str] = set()
        chosen: list[int] = []
        for number in sorted(self.ranks, key=lambda n: (self.ranks[n], direction * n)):
            step = by_number[number]
            source = self._source_of(step)
            with_step = nodes | {step.node} | ({source.node} if source else set())
            if len(chosen) < ROWS_MAX and len(with_step) <= NODES_MAX:
                nodes = with_step
                chosen.append(number)
        return sorted(chosen)

    def _keep_role_changes(self) -> None:
        """Add to the trace the relevant role changes and the steps from candidacy to election."""
        wanted = {*self.focus.role_changes}
        role_steps = [
            step for step in self.steps if step.role and (step.at_ns, step.node) in wanted
        ]
        for position, step in enumerate(role_steps):
            self._keep_with_causes(step, 0)
            later = (other for other in role_steps[position + 1 :] if other.node == step.node)
            next_role = next(later, None)
            if next_role is not None or (self.focus.unserved and not position):
                self.request_spans.append((step, next_role))
                self._follow_messages([step])
        if role_steps and not self.focus.unserved:
            self.steps = [step for step in self.steps if step.number <= role_steps[-1].number]

    def _source_of(self, step: Step) -> Step | None:
        return self.sending_step.get(step.received.number) if step.received else None

    def _busiest_root_step(self) -> Step:
        """Return the client request or timer step that caused the largest number of later steps."""
        roots: dict[int, Step] = {}
        for step in self.steps:
            source = self._source_of(step)
            roots[step.number] = roots.get(source.number, step) if source else step
        counts = Counter(root.number for root in roots.values())
        return max(roots.values(), key=lambda root: (counts[root.number], -root.number))

    def _find_drop(self) -> VersionDrop | None:
        """Find the step in which a node dropped the traced version, or a version based on it."""
        conflict = self.focus.conflict
        if conflict is not None and conflict.reported is not None:
            # A version that loses on arrival is never stored, so only the report shows the step.
            at_ns, node = conflict.reported
            for step in reversed(self.steps):
                if step.node == node and step.at_ns <= at_ns:
                    return VersionDrop(step, conflict.loser, conflict.winner)
        based = {op.write_id: {*op.based_on} for op in self.focus.operations}
        alive = {*self.focus.versions} if conflict is None else {conflict.loser}
        for step, before, now in self._version_changes():
            alive |= {version for version in now if alive & based.get(version, set())}
            lost = sorted(before & alive - now)
            if lost and now and not now & alive:
                return VersionDrop(step, lost[0], sorted(now)[0])
        return None

    def _end_at_drop(self, drop: VersionDrop, operations: Sequence[Operation]) -> None:
        """End the trace at ``drop``, or at the acknowledgement of a lost write if that is later."""
        lost = [op for op in operations if self.focus.versions.get(op.write_id or "") == "missed"]
        answers = (self._find_answer(operation) for operation in lost)
        last = max(step.number for step in (drop.step, *answers) if step is not None)
        self.steps = [step for step in self.steps if step.number <= last]
        self.sending_step = {
            message: step for message, step in self.sending_step.items() if step.number <= last
        }
        for receivers in self.receiving_steps.values():
            receivers[:] = [step for step in receivers if step.number <= last]
        self._keep_with_causes(drop.step, 0)

    def _keep_with_causes(self, step: Step, rank: int) -> None:
        """Add ``step`` to the trace, along with the chain of steps whose messages led to it.

        ``rank`` is the step's relevance, where 0 is the highest.
        """
        self.ranks[step.number] = min(rank, self.ranks.get(step.number, rank))
        for _ in range(CHAIN_LENGTH_MAX):
            source = self._source_of(step)
            if source is None or source.at_ns < self.start_ns:
                return
            step = self._first_delivery(source)
            if step.number in self.ranks:
                return
            self.ranks[step.number] = rank + 1

    def _first_delivery(self, step: Step) -> Step:
        """Return the step that first received the message of ``step``, so duplicates are skipped.

        Return ``step`` itself if it received no message or is already in the trace.
        """
        if step.received is None or step.number in self.ranks:
            return step
        return self.receiving_steps[step.received.number][0]

    def _find_answer(self, operation: Operation) -> Step | None:
        end_ns = operation.complete_ns or self.focus.until_ns
        for step in self.steps:
            for message in step.answers:
                if message.receiver == operation.client and end_ns in message.arrivals:
                    return step
        return None

    def _follow_operation(self, operation: Operation) -> None:
        """Add an operation's request and response steps to the trace, and follow its messages.

        Of an operation that was answered, only the last attempt is added.
        """
        end_ns = operation.complete_ns or self.focus.until_ns
        answer = self._find_answer(operation)
        request_steps = [
            step
            for step in self.steps
            if step.received is not None
            and step.received.sender == operation.client
            and operation.key in step.received.keys
            and operation.invoke_ns <= step.received.left_ns <= end_ns
        ]
        for step in request_steps if answer is None else request_steps[-1:]:
            self.ranks[step.number] = 0
            self.request_spans.append((step, answer))
        if answer is not None:
            self._keep_with_causes(answer, 0)
        self._follow_messages(request_steps)

    def _follow_messages(self, steps: Sequence[Step]) -> None:
        queue = [(step, 0) for step in steps]
        while queue:
            step, depth = queue.pop(0)
            if step.number not in self.followed and depth <= CHAIN_LENGTH_MAX:
                self.followed.add(step.number)
                queue += [
                    (to, depth + 1) for m in step.sent for to in self.receiving_steps[m.number]
                ]

    def _keep_version_changes(self) -> None:
        """Add to the trace each step in which a node stored or removed a traced version."""
        focus = self.focus
        for step, before, now in self._version_changes():
            # Ignore a step that replaces a relevant version with an unrelated one.
            changed = {*focus.versions} & (now - before or before - now)
            inside = step.at_ns >= self.start_ns > 0 and step.node in focus.nodes
            if inside and (changed or step.is_startup):
                self._keep_with_causes(step, 1)

    def _version_changes(self) -> Iterator[tuple[Step, set[str], set[str]]]:
        """Yield (step, versions before, versions after) for each change of the key on a node."""
        stored: dict[str, set[str]] = {}
        for step in self.steps:
            versions = step.version_changes.get((step.node, self.focus.key or ""))
            if versions is not None:
                yield step, stored.get(step.node, set()), {*versions}
                stored[step.node] = {*versions}

    def _keep_contributing_steps(self, by_number: dict[int, Step]) -> None:
        """Add to the trace the steps that a request caused and that contributed to its response."""
        delivered: set[tuple[str, str, bytes]] = set()
        counted = set()
        for number in sorted(self.followed):
            step = by_number[number]
            if step.received is not None and self._may_have_contributed(step):
                delivery = (step.node, step.received.sender, step.received.content)
                if delivery not in delivered:
                    counted.add(number)
                delivered.add(delivery)
        for number in sorted(self.followed, reverse=True):
            step = by_number[number]
            contributed = any(
                to.number in self.ranks for m in step.sent for to in self.receiving_steps[m.number]
            )
            if contributed or number in counted or self.focus.unserved:
                self.ranks.setdefault(self._first_delivery(step).number, 2)

    def _may_have_contributed(self, step: Step) -> bool:
        """Return whether ``step`` ran on a node that had a request still waiting for a reply."""
        return any(
            step.node == request.node
            and request.number < step.number
            and (answer is None or step.number < answer.number)
            for request, answer in self.request_spans
        )

    def _undelivered_messages(self, shown: Iterable[Step]) -> Iterator[Message]:
        """Yield the lost or late messages, one per sender and receiver."""
        answered = {answer.node for _, answer in self.request_spans if answer is not None}
        reported: set[tuple[str, str]] = set()
        for step in [*shown][:-1]:  # the last step's messages arrive after the trace ends
            if step.number not in self.followed:
                continue
            for message in step.sent:
                link = message.sender, message.receiver
                late = not message.arrivals or min(message.arrivals) > self.focus.until_ns
                # A node that is down receives nothing; show that only if the focus needs it.
                wanted = self.focus.unserved or message.receiver in self.focus.nodes
                unprocessed = not late and wanted and not self.receiving_steps[message.number]
                unreported = link not in reported and message.receiver not in answered
                if message.has_left and unreported and (late or unprocessed):
                    reported.add(link)
                    yield message
