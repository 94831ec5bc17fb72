"""Replays one side of a failed run on the live page, starting just before the failure.

The plan is not slowed down or simplified, so this is exactly the run that failed. A ``Replica``
also shows its fields and messages. The steps are those of the trace
(``replication.history.steps``).
"""

import re
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from replication.addons.live.commands import TimedCommand
from replication.addons.live.observations import (
    Fact,
    colour_name_of_write,
    describe_stale_read,
    key_label,
    replace_ids_with_display_labels,
)
from replication.addons.live.simulation import SLICE_NS, SimulatedSession
from replication.errors import ConfigError
from replication.history.steps import Row, Trace, without_marks
from replication.lab.checking.explanation import explain_failure
from replication.lab.checking.failure_time import find_failure_point
from replication.lab.checking.graded_parts import PartResult, read_source
from replication.lab.definition.catalogue import Lab
from replication.lab.student_code.sandboxed_runs import load_submission
from replication.plan.moments import CHANGED, Moment
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS, Core, Family
from replication.replica import ReplicaCore
from replication.running.simulation.printing import StateFormatter

FINE_NS = MILLISECOND_NS // 10  # sampling interval near a step
NEAR_NS = MILLISECOND_NS
AFTER_NS = 100 * MILLISECOND_NS
PARTS_MAX = 5  # entries shown per field: that of the key, and the last ones
START_CAPTION = (
    "Paused just before the incorrect response. Step with ◀ and ▶. Click a replica to see its "
    "state, or a message to drop or delay it."
)
_KEY_OR_WRITE = re.compile(r"\bk\d{4}\b|\bc\d+:\d+\b")
BRANCHED_CAPTION = "You have changed the run from this point on. Does it still fail?"


@dataclass(frozen=True)
class Failure:
    """A failed run to replay on the live page.

    ``at_ns`` is the time of the failure, counted from the start of the workload.
    """

    plan: Plan
    family: Family
    at_ns: int
    message: str
    trace: Trace | None = None

    @property
    def rows(self) -> list[tuple[int, Row]]:
        """The trace rows that led to the failure, as (ns since the workload started, row)."""
        if self.trace is None:
            return []
        return [(row.at_ns - self.trace.origin_ns, row) for row in self.trace.rows]

    def replay(self, log: Sequence[TimedCommand], until_ns: int) -> SimulatedSession:
        """Return a session that has replayed the run and the commands in ``log`` to ``until_ns``.

        If ``until_ns`` is 0, the replay stops shortly after the failure.
        """
        return FailureSession(self, log, until_ns or self.at_ns + AFTER_NS)

    def playback_fields(self, sides: Mapping[str, Sequence[Fact]]) -> dict[str, Any]:
        """Return the extra response fields that the live page needs to present the failure.

        They give the time at which playback starts, a caption for each step, and the messages that
        led to the failure. Captions end at the user's first command, since the run may diverge
        from the trace after it.
        """
        key = key_label((self.trace and self.trace.key) or "")

        def step(at_ns: int, text: str, node: str, *, is_changed: bool = False) -> dict[str, Any]:
            caption = _with_both_names(text)
            moment = Moment(caption, show=key, conditions={CHANGED: is_changed}, at_ns=at_ns)
            return asdict(moment) | {"node": node}

        # The effect of a step becomes visible at the next sample.
        times = [at_ns for at_ns, _ in self.rows]
        visible_ns = [min(at + 2 * FINE_NS, max(at, after - 2)) for at, after in pairwise(times)]
        steps = [
            step(at, row.words, row.node)
            for at, (_, row) in zip(visible_ns, self.rows, strict=False)
        ]
        from_ns = visible_ns[0] if steps else self.at_ns
        before_ns = visible_ns[-1] if steps else self.at_ns - 2 * NEAR_NS
        # Close enough to the failure that fields are shown and the request is in flight.
        begin_ns = max(1, (before_ns + self.at_ns) // 2, self.at_ns - 2 * FINE_NS)
        node = self.rows[-1][1].node if self.rows else self.plan.nodes[0]
        headline = self.trace.headline if self.trace else self.message
        heard_ns = self._response_received_ns(sides)
        kinds = self.trace.versions if self.trace else {}
        missed = [colour_name_of_write(write) for write, kind in kinds.items() if kind == "missed"]
        for fact in sides[self.family.value]:
            # A read may miss several writes: name the one that the trace explains.
            if missed and (fact["t"], fact.get("kind")) == (heard_ns, "stale_read"):
                fact |= describe_stale_read(fact["old"], missed[0])
        if self.trace and self.trace.key and self.trace.key not in headline:
            headline = f"{self.trace.key}: {headline}"
        steps += [
            step(begin_ns, f"{headline}. {START_CAPTION}", node),
            step(heard_ns + 1, headline, node),
            step(0, BRANCHED_CAPTION, node, is_changed=True),
        ]
        return {
            "begin": begin_ns,
            "from": max(1, min(from_ns, begin_ns) - 5 * NEAR_NS),
            "moments": steps,
            "matters": self._trace_messages(),
            "keys": [key],
        }

    def _response_received_ns(self, sides: Mapping[str, Sequence[Fact]]) -> int:
        """Return when the client received the wrong answer, shortly after the node sent it."""
        arrows = self.trace.arrows if self.trace else ()
        client = next((arrow.receiver for arrow in arrows if arrow.kind == "wrong"), "")
        ended = [fact for fact in sides[self.family.value] if fact["f"] == "ended"]
        heard = [fact["t"] for fact in ended if fact["c"] == client and fact["t"] >= self.at_ns]
        return min(heard, default=self.at_ns + 2 * FINE_NS)

    def _trace_messages(self) -> list[tuple[str, str, int | None, int | None, str]]:
        """Return each message in the failure's trace as (sender, receiver, sent, received, label).

        Times are nanoseconds since the workload started, or None if the trace does not show that
        end of the message.

        A message may depart later than it was sent, if its link is busy.
        """
        times = [at_ns for at_ns, _ in self.rows]
        return [
            (
                arrow.sender,
                arrow.receiver,
                None if arrow.since is None else times[arrow.since],
                None if arrow.until is None else times[arrow.until],
                _apply_display_labels(arrow.words),
            )
            for arrow in (self.trace.arrows if self.trace else ())
        ]


def load_failure(lab: Lab, result: PartResult, folder: Path) -> Failure:
    """Load the student's protocol and its failed run; raise ConfigError if there is no run."""
    source, _ = read_source(folder / lab.file)
    result.failure, trace = explain_failure(lab, result, source)
    moment = find_failure_point(lab, result)
    if moment is None:
        raise ConfigError([f"part {result.number} has no run to watch: {result.failure.message}"])
    load_submission(source)
    plan = make_plan(read_scenario(moment.scenario, source.module, source.name), moment.seed)
    return Failure(plan, Family(lab.side), moment.at_ns, result.failure.message, trace)


class FailureSession(SimulatedSession):
    """A simulation of the cluster that failed, sampled more finely around each traced step."""

    def __init__(self, failure: Failure, log: Sequence[TimedCommand], until_ns: int) -> None:
        self._steps = sorted([at_ns for at_ns, _ in failure.rows] or [failure.at_ns])
        self._key = (failure.trace and failure.trace.key) or ""
        self._inspector = ReplicaInspector(self._key)
        super().__init__(failure.plan, log, until_ns, (failure.family,), self._inspector)

    def facts(self) -> dict[str, list[Fact]]:
        """Omit the events of the workload's other keys, which would pass for the failure."""
        sides = super().facts()
        for facts in sides.values() if self._key else ():
            facts[:] = [fact for fact in facts if not self._is_about_another_key(fact)]
        return sides

    def _is_about_another_key(self, fact: Fact) -> bool:
        is_of_workload = fact["f"] == "event" and fact.get("request") is None
        return is_of_workload and fact.get("key") not in (key_label(self._key), "", None)

    def slice_ns(self) -> int:
        """Return how far to advance virtual time next: less when a traced step is near."""
        place = bisect_left(self._steps, self.now_ns - NEAR_NS)
        left_ns = self._steps[place] - NEAR_NS - self.now_ns if place < len(self._steps) else None
        self._inspector.enabled = left_ns is not None and left_ns <= 0
        if self._inspector.enabled:
            return FINE_NS
        return SLICE_NS if left_ns is None else min(SLICE_NS, left_ns)


class ReplicaInspector:
    """Formats the fields and messages of a ``Replica`` for display on the live page.

    Its methods return empty results unless ``enabled`` is set.
    """

    def __init__(self, key: str) -> None:
        self.enabled = False
        self._key = key
        self._printer = StateFormatter()

    def fields(self, core: Core) -> list[tuple[str, str]]:
        """Return a replica's fields as (name, text) pairs."""
        if not self.enabled or not isinstance(core, ReplicaCore):
            return []
        self._printer.incarnations.add(core.boot_number)
        by_field: dict[str, list[tuple[str, str]]] = {}
        for name, text in self._printer.state_entries(core.replica).items():
            by_field.setdefault(name.partition("[")[0], []).append(
                (_apply_display_labels(name), _apply_display_labels(text))
            )
        first = f"[{key_label(self._key)}]"
        for parts in by_field.values():
            parts.sort(key=lambda part: not part[0].endswith(first))
        return [
            part for parts in by_field.values() for part in (parts[0], *parts[1:][1 - PARTS_MAX :])
        ]

    def message(self, core: Core | None, message: Message) -> tuple[str, str]:
        """Return a message's type name and its formatted fields."""
        if not self.enabled or not isinstance(core, ReplicaCore):
            return "", ""
        type_name, fields = self._printer.format_message(
            core.decoder.decode(getattr(message, "value", b""))
        )
        return type_name, _apply_display_labels(
            ", ".join(f"{name} {text}" for name, text in fields)
        )


def _apply_display_labels(text: str) -> str:
    return without_marks(replace_ids_with_display_labels(text))


def _with_both_names(caption: str) -> str:
    """Name each key and write as the failure's message does, and then as the page draws it."""

    def name(match: re.Match[str]) -> str:
        label = replace_ids_with_display_labels(match[0])
        return label if label == match[0] else f"{match[0]} ({label})"

    return _KEY_OR_WRITE.sub(name, without_marks(caption))
