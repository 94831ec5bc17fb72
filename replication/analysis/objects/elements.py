"""Checks shared by lists and sets: every element that is read must have been added.

They run first, because they need no search.
"""

from collections.abc import Hashable, Iterable, Sequence
from functools import partial
from typing import Any

from replication.analysis.findings import Witness
from replication.analysis.objects.calls import Call, Told, lines, on, told, who, witness
from replication.analysis.objects.values import in_words
from replication.history import Outcome


class Added:
    """The additions to one object, by element."""

    def __init__(self, calls: Sequence[Call], name: str, start: Iterable[Hashable]) -> None:
        self.start = tuple(start)
        self.reads = [call for call in calls if call.reads]
        self.by_element: dict[Hashable, list[Call]] = {}
        self.failed: dict[Hashable, Call] = {}
        for call in calls:
            if call.name == name:
                if call.outcome is Outcome.FAIL:
                    self.failed.setdefault(call.argument, call)
                else:
                    self.by_element.setdefault(call.argument, []).append(call)

    def from_nowhere(self) -> Told | None:
        """Return a violation if a read has an element that was never added, or failed to be."""
        known = self.by_element.keys() | set(self.start)
        for read in self.reads:
            if not known.issuperset(read.result):
                element = next(item for item in read.result if item not in known)
                return partial(_from_nowhere, read, element, self.failed.get(element))
        return None

    def unseen(self, seen: Iterable[Hashable]) -> list[Call]:
        """Return the acknowledged additions that no read observed; they must follow every read."""
        observed = set(seen)
        return [
            call
            for element, calls in self.by_element.items()
            if element not in observed
            for call in calls
            if call.complete_ns is not None
        ]


def _from_nowhere(read: Call, element: Hashable, failed: Call | None) -> Witness:
    if failed is None:
        return witness(f"{read_of(read, element)}, which was never added.", [read])
    verb = "appending" if failed.name == "append" else "adding"
    text = f"{read_of(read, element)}, although {verb} it had failed ({lines(failed)})."
    return witness(text, [read, failed])


def read_of(read: Call, element: Hashable) -> str:
    """Return 'process 3 read 5 in "x" (lines 17, 20)'."""
    return f"{who(read)} read {in_words(element)}{on(' in', read)} ({lines(read)})"


def contradiction(before: Call, after: Call, shows: Call | None) -> Witness:
    """Explain a real-time violation: ``after`` completed before ``before`` was invoked.

    ``shows`` is a read that establishes the order of two additions.
    """
    if before.name == "read" and after.name != "read":
        text = (
            f"{who(before)} read {in_words(before.result)}{on(' from', before)} ({lines(before)}) "
            f"without {in_words(after.argument)}, although {told(after, had=True)} before that."
        )
        return witness(text, [before, after])
    if before.name == "read":
        missing = _first_missing(after.result, before.result)
        text = (
            f"{who(before)} read {in_words(before.result)}{on(' from', before)} ({lines(before)}) "
            f"without {in_words(missing)}, although {who(after)} had read it before that "
            f"({lines(after)})."
        )
        return witness(text, [before, after])
    if after.name == "read":
        text = (
            f"{read_of(after, before.argument)} before {who(before)} began to add it "
            f"({lines(before)})."
        )
        return witness(text, [after, before])
    assert shows is not None, "only a read reveals the order of additions"
    lacks = after.argument not in shows.result
    clause = (
        f"without {in_words(after.argument)}"
        if lacks
        else f"and {in_words(after.argument)} after it"
    )
    text = (
        f"{read_of(shows, before.argument)} {clause}, although {told(after, had=True)} before "
        f"{who(before)} began to add {in_words(before.argument)} ({lines(before)})."
    )
    return witness(text, [shows, after, before])


def _first_missing(more: Any, less: Any) -> Hashable:
    present = set(less)
    return next((element for element in more if element not in present), None)
