"""Finds the items that clients removed from sets, and those that merging siblings brought back.

Clients merge siblings by their union. So an item that one sibling has removed returns with another
that still has it (Dynamo §4.4).
"""

from dataclasses import dataclass, field

from replication.checker.view import View, by_invocation
from replication.history import Operation, Outcome
from replication.plan.client_policy import ITEMS_MAX


@dataclass(slots=True)
class Removals:
    """The items that the writes of a run left out of the sets that their clients had read."""

    possible: set[str] = field(default_factory=set)  # by writes that may have taken effect
    acknowledged: set[str] = field(default_factory=set)
    # A read returned them together with their acknowledged removal, or a successor of that write.
    resurrected: set[str] = field(default_factory=set)


def find_removals(view: View) -> Removals | None:
    """Return the removals; None if the workload has none. Call this through ``View.cached``."""
    if ITEMS_MAX not in view.history.client_policy:
        return None
    removals = Removals()
    removed_up_to: dict[str | None, set[str]] = {}  # by a write and its ancestors

    def removed_before(read: Operation) -> set[str]:
        return {item for seen in read.live for item in removed_up_to.get(seen.write_id, ())}

    last_reads: dict[tuple[str, str], Operation] = {}
    reads = []
    for operation in sorted(view.operations, key=by_invocation):
        place = operation.client, operation.key
        if not operation.kind.is_write:
            last_reads[place] = operation
            reads.append(operation)
        elif operation.outcome is not Outcome.FAIL and (read := last_reads.get(place)):
            removed = _items(read) - {*(operation.value or "").split(",")}
            removals.possible |= removed
            removed_up_to[operation.write_id] = removed_before(read)
            if operation.outcome is Outcome.OK:
                removals.acknowledged |= removed
                removed_up_to[operation.write_id] |= removed
    removals.resurrected = {item for read in reads for item in _items(read) & removed_before(read)}
    return removals


def _items(read: Operation) -> set[str]:
    return {item for version in read.live if version.value for item in version.value.split(",")}
