"""Network traffic: the message rate between nodes, and the bytes that cross regions."""

from replication.checker.view import View
from replication.history import SeenVersion
from replication.wording.amounts import SECOND_NS


def messages_per_s(view: View) -> float | None:
    """Return the mean number of messages between nodes per second, or None if none were counted.

    The nodes count messages for as long as they run. The period is therefore the whole run, from
    the first node event to the last observation, including the final reads.
    """
    history = view.history
    times_ns = [
        history.load_start_ns,
        history.settle_end_ns,
        *(event.time_ns for event in view.events[:1]),
        *(sample.time_ns for sample in history.samples[-1:]),
    ]
    duration_ns = max(times_ns) - min(times_ns)
    if not history.links.messages or not duration_ns:
        return None
    return history.links.messages * SECOND_NS / duration_ns


def bytes_between_regions(view: View) -> int:
    """Return the cross-region bytes of node-to-node messages and of client values.

    Client traffic counts only the values, not keys, contexts or protocol overhead.
    """
    region, total = view.history.regions, view.history.links.bytes_between_regions
    for op in view.operations:
        if op.node is not None and region.get(op.client) != region.get(op.node):
            total += len(op.value or "")
            total += sum(_value_length(view, seen) for seen in op.seen)
    return total


def _value_length(view: View, seen: SeenVersion) -> int:
    written = view.writes.get(seen.write_id)
    return len(seen.value or (written.value if written else None) or "")
