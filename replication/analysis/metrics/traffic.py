"""Cross-region traffic, which cloud providers charge for."""

from replication.analysis.view import View
from replication.history import SeenVersion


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
