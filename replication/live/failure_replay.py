"""Replays one side of a failed run on the live page, starting just before the failure.

The plan is not slowed down or simplified, so this is exactly the run that failed. A ``Replica``
also shows its fields and messages. The steps are those of the trace
(``replication.history.steps``).
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

from google.protobuf.message import Message

from replication.history.steps import Row, Trace
from replication.live.observations import Fact, colour, named, of_the_past, thing
from replication.live.simulation import SLICE_NS, Moment, Show
from replication.plan.plan import Plan
from replication.protocol import MILLISECOND_NS, Core, Family
from replication.replica import ReplicaCore
from replication.simulation.printing import Printer

FINE_NS = MILLISECOND_NS // 10  # sampling interval near a step
NEAR_NS = MILLISECOND_NS
AFTER_NS = 100 * MILLISECOND_NS
PARTS_MAX = 5  # entries shown per field: that of the key, and the last ones
BEGINNING = (
    "Paused just before the incorrect response. Step with ◀ and ▶. Click a replica to see its "
    "state, or a message to drop or delay it."
)

CHANGED = "You have changed the run from this point on. Does it still fail?"


@dataclass(frozen=True)
class Failure:
    """A failure to replay; ``at_ns`` counts from the start of the load."""

    plan: Plan
    family: Family
    at_ns: int
    words: str
    trace: Trace | None = None

    @property
    def rows(self) -> list[tuple[int, Row]]:
        """The steps that led to the failure, with their times since the start of the load."""
        if self.trace is None:
            return []
        return [(row.at_ns - self.trace.origin_ns, row) for row in self.trace.rows]

    def show(self, log: Sequence[Moment], until_ns: int) -> Show:
        """Replay the run up to ``until_ns``, or if that is 0, until shortly after the failure."""
        return Closely(self, log, until_ns or self.at_ns + AFTER_NS)

    def about(self, sides: Mapping[str, Sequence[Fact]], log: Sequence[Moment]) -> dict[str, Any]:
        """Return the page's start time, the caption of each step, and the relevant messages.

        Captions end at the first command in ``log``, since the run may diverge from there.
        """
        key = thing((self.trace and self.trace.key) or "")
        # The effect of a step becomes visible at the next sample.
        times = [at_ns for at_ns, _ in self.rows]
        visible_ns = [min(at + 2 * FINE_NS, max(at, after - 2)) for at, after in pairwise(times)]
        steps = [
            (at, _plain(row.words), "", key, row.node)
            for at, (_, row) in zip(visible_ns, self.rows, strict=False)
        ]
        from_ns = steps[0][0] if steps else self.at_ns
        before_ns = steps[-1][0] if steps else self.at_ns - 2 * NEAR_NS
        # Close enough to the failure that fields are shown and the request is in flight.
        begin_ns = max(1, (before_ns + self.at_ns) // 2, self.at_ns - 2 * FINE_NS)
        node = self.rows[-1][1].node if self.rows else self.plan.nodes[0]
        steps = [*steps, (begin_ns, BEGINNING, "", key, node)]
        headline = self.trace.headline if self.trace else self.words
        heard_ns = self._heard_ns(sides)
        kinds = self.trace.versions if self.trace else {}
        missed = [colour(write) for write, kind in kinds.items() if kind == "missed"]
        for fact in sides[self.family.value]:
            # A read may miss several writes: name the one that the trace explains.
            if missed and (fact["t"], fact.get("kind")) == (heard_ns, "stale_read"):
                fact |= of_the_past(fact["old"], missed[0])
        steps.append((heard_ns + 1, _plain(headline), "", key, node))
        if log:
            steps = [step for step in steps if step[0] <= log[0][0]]
            steps.append((log[0][0] + 1, CHANGED, "", key, node))
        return {
            "begin": begin_ns,
            "from": max(1, min(from_ns, begin_ns) - 5 * NEAR_NS),
            "moments": steps,
            "matters": self._matters(),
            "keys": [key],
        }

    def _heard_ns(self, sides: Mapping[str, Sequence[Fact]]) -> int:
        """Return when the client received the wrong answer, shortly after the node sent it."""
        arrows = self.trace.arrows if self.trace else ()
        client = next((arrow.receiver for arrow in arrows if arrow.kind == "wrong"), "")
        ended = [fact for fact in sides[self.family.value] if fact["f"] == "ended"]
        heard = [fact["t"] for fact in ended if fact["c"] == client and fact["t"] >= self.at_ns]
        return min(heard, default=self.at_ns + 2 * FINE_NS)

    def _matters(self) -> list[tuple[str, str, int | None, int | None, str]]:
        """Return sender, receiver, send and receive times, and label of each relevant message.

        A message may depart later than it was sent, if its link is busy.
        """
        times = [at_ns for at_ns, _ in self.rows]
        return [
            (
                arrow.sender,
                arrow.receiver,
                None if arrow.since is None else times[arrow.since],
                None if arrow.until is None else times[arrow.until],
                _plain(arrow.words),
            )
            for arrow in (self.trace.arrows if self.trace else ())
        ]


class Closely(Show):
    """A ``Show`` of one side that uses short time slices near the steps of the trace."""

    def __init__(self, failure: Failure, log: Sequence[Moment], until_ns: int) -> None:
        self._steps = sorted([at_ns for at_ns, _ in failure.rows] or [failure.at_ns])
        self._eyes = Eyes((failure.trace and failure.trace.key) or "")
        super().__init__(failure.plan, log, until_ns, (failure.family,), self._eyes)

    def slice_ns(self) -> int:
        """Return the length of the next time slice."""
        place = bisect_left(self._steps, self.now_ns - NEAR_NS)
        left_ns = self._steps[place] - NEAR_NS - self.now_ns if place < len(self._steps) else None
        self._eyes.open = left_ns is not None and left_ns <= 0
        if self._eyes.open:
            return FINE_NS
        return SLICE_NS if left_ns is None else min(SLICE_NS, left_ns)


class Eyes:
    """Formats the fields and messages of a ``Replica``, while ``open`` is set."""

    def __init__(self, key: str) -> None:
        self.open = False
        self._key = key
        self._printer = Printer()

    def fields(self, core: Core) -> list[tuple[str, str]]:
        """Return a replica's fields as (name, text) pairs."""
        if not self.open or not isinstance(core, ReplicaCore):
            return []
        self._printer.lives.add(core.life)
        by_field: dict[str, list[tuple[str, str]]] = {}
        for name, text in self._printer.parts(core.replica).items():
            by_field.setdefault(name.partition("[")[0], []).append((_plain(name), _plain(text)))
        first = f"[{thing(self._key)}]"
        for parts in by_field.values():
            parts.sort(key=lambda part: not part[0].endswith(first))
        return [
            part for parts in by_field.values() for part in (parts[0], *parts[1:][1 - PARTS_MAX :])
        ]

    def message(self, core: Core | None, message: Message) -> tuple[str, str]:
        """Return a message's type name and its formatted fields."""
        if not self.open or not isinstance(core, ReplicaCore):
            return "", ""
        type_name, fields = self._printer.message(
            core.decoder.decode(getattr(message, "value", b""))
        )
        return type_name, _plain(", ".join(f"{name} {text}" for name, text in fields))


def _plain(text: str) -> str:
    """Return a text with the names that the page uses."""
    return named(text).replace("⟦", "").replace("⟧", "")
