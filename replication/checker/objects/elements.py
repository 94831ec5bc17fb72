"""Checks shared by lists and sets: every element that is read must have been added.

They run first, because they need no search.
"""

from collections.abc import Hashable, Iterable, Sequence
from functools import partial

from replication.checker.findings import Witness
from replication.checker.objects.calls import (
    Call,
    LazyWitness,
    build_witness,
    describe_call,
    describe_process,
    format_line_numbers,
    key_phrase,
)
from replication.checker.objects.values import format_value
from replication.history import Outcome


class ElementAdditionIndex:
    """The calls on one list or set: its additions indexed by element, and its completed reads."""

    def __init__(self, calls: Sequence[Call], name: str, start: Iterable[Hashable]) -> None:
        self.start = tuple(start)
        self.reads = [call for call in calls if call.is_completed_read]
        self.by_element: dict[Hashable, list[Call]] = {}
        self.failed: dict[Hashable, Call] = {}
        for call in calls:
            if call.name == name:
                if call.outcome is Outcome.FAIL:
                    self.failed.setdefault(call.argument, call)
                else:
                    self.by_element.setdefault(call.argument, []).append(call)

    def find_unexpected_element(self) -> LazyWitness | None:
        """Return a violation if a read returned an element that was never successfully added."""
        known = self.by_element.keys() | set(self.start)
        for read in self.reads:
            if not known.issuperset(read.result):
                element = next(item for item in read.result if item not in known)
                return partial(_unexpected_element_witness, read, element, self.failed.get(element))
        return None

    def unobserved_additions(self, seen: Iterable[Hashable]) -> list[Call]:
        """Return the acknowledged additions whose elements are not in ``seen``.

        No read observed these additions, so they must be ordered after every read.
        """
        observed = set(seen)
        return [
            call
            for element, calls in self.by_element.items()
            if element not in observed
            for call in calls
            if call.complete_ns is not None
        ]


def _unexpected_element_witness(read: Call, element: Hashable, failed: Call | None) -> Witness:
    subject = describe_element_read(read, element)
    if failed is None:
        return build_witness(f"{subject}, which was never added.", [read])
    verb = "appending" if failed.name == "append" else "adding"
    text = f"{subject}, although {verb} it had failed ({format_line_numbers(failed)})."
    return build_witness(text, [read, failed])


def describe_element_read(read: Call, element: Hashable) -> str:
    """Describe a read of one element, as in 'process 3 read 5 in "x" (lines 17, 20)'."""
    value = f"{format_value(element)}{key_phrase(' in', read)}"
    return f"{describe_process(read)} read {value} ({format_line_numbers(read)})"


def real_time_witness(before: Call, after: Call, revealing_read: Call | None) -> Witness:
    """Return a witness for two calls whose required order contradicts real time.

    The results require ``before`` to precede ``after``, but ``after`` completed before ``before``
    was invoked. If both are additions, ``revealing_read`` is the read that reveals their order.
    """
    if before.name == "read":
        if after.name == "read":
            present = set(before.result)
            missing = next((element for element in after.result if element not in present), None)
            proof = f"{describe_process(after)} had read it before that"
            proof += f" ({format_line_numbers(after)})"
        else:
            missing = after.argument
            proof = f"{describe_call(after, past_perfect=True)} before that"
        text = f"{describe_call(before)} without {format_value(missing)}, although {proof}."
        return build_witness(text, [before, after])
    if after.name == "read":
        text = (
            f"{describe_element_read(after, before.argument)} before {describe_process(before)} "
            f"began to add it ({format_line_numbers(before)})."
        )
        return build_witness(text, [after, before])
    assert revealing_read is not None, "only a read reveals the order of additions"
    lacks = after.argument not in revealing_read.result
    element = format_value(after.argument)
    clause = f"without {element}" if lacks else f"and {element} after it"
    text = (
        f"{describe_element_read(revealing_read, before.argument)} {clause}, although "
        f"{describe_call(after, past_perfect=True)} before "
        f"{describe_process(before)} began to add {format_value(before.argument)} "
        f"({format_line_numbers(before)})."
    )
    return build_witness(text, [revealing_read, after, before])
