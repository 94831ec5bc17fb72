"""Finds the key ranges that lose their leader in a fault, if each range has its own leader."""

from bisect import bisect_right

import numpy as np

from replication.analysis.metrics.availability.leadership import affected_nodes, disables_nodes
from replication.checker.view import Mask, View
from replication.history import Operation, Outcome
from replication.promises import DEFAULT_LEVEL


def requests_to_lost_ranges(view: View) -> dict[int, Mask]:
    """Return the requests to the ranges whose leaders a fault hits, by the number of that fault.

    The leader of a range is the last node that served one of its writes or leader reads before the
    fault. A range without such a request is left out, and so is a fault that hits no range or all
    of them. Call this through ``View.cached``.
    """
    election, columns = view.history.promises.election, view.columns
    if election is None or not election.first_keys:
        return {}
    by_leader = np.flatnonzero([_shows_leader(view, op) for op in columns.operations])
    by_leader = by_leader[np.argsort(columns.complete[by_leader], kind="stable")]
    found = {}
    for window in view.faults:
        nodes = affected_nodes(view, window)
        # A fault that affects every node also hits the ranges whose leaders are unknown.
        if not disables_nodes(window.fault) or {*nodes} >= {*view.history.nodes}:
            continue
        first_keys = sorted({*election.first_keys, *_split_keys(view, window.start_ns)})
        ranges = [bisect_right(first_keys, operation.key) for operation in columns.operations]
        earlier = by_leader[columns.complete[by_leader] < window.start_ns]
        leaders = {ranges[position]: columns.operations[position].node for position in earlier}
        is_lost = np.isin(ranges, [number for number, node in leaders.items() if node in nodes])
        if is_lost.any() and not is_lost.all():
            found[window.fault.number] = is_lost
    return found


def _shows_leader(view: View, operation: Operation) -> bool:
    """Return whether the node that answered an operation must have led the range of its key."""
    # The node that acknowledges a transaction need not lead the ranges of all its keys.
    if operation.outcome is not Outcome.OK or operation.transaction is not None:
        return False
    if operation.kind.is_write:
        return True
    promises = view.history.promises
    level = operation.consistency or DEFAULT_LEVEL
    return level != "local" and level not in promises.follower_read_levels


def _split_keys(view: View, before_ns: int) -> list[str]:
    splits = view.events_named("range_split")
    return [str(event.fields["at"]) for event in splits if event.time_ns < before_ns]
