"""The updates that clients lose by continuing from only one of several siblings.

The siblings of a set or a list have a union. Those of a counter or a balance cannot be merged
(Dynamo §4.4 leaves that to the application), so a store that keeps every write still loses updates.
"""

from replication.checker.view import View
from replication.history import Operation

# Their clients use the first sibling that a read returns. Those of a counter use the greatest.
_FIRST_SIBLING_WORKLOADS = ("transfers", "on-call")


def clients_drop_siblings(view: View) -> bool:
    """Return whether a client that reads siblings continues from only one of them."""
    return view.history.workload in ("counter", *_FIRST_SIBLING_WORKLOADS)


def writes_behind_first_siblings(view: View) -> list[Operation]:
    """Return the writes on which no final value rests, if clients use the first sibling."""
    if view.history.workload not in _FIRST_SIBLING_WORKLOADS:
        return []
    used = set()
    for key in view.by_key:
        pending = view.source_writes(view.final_versions(key) or ())[:1]
        while pending and pending[0].index not in used:
            used.add(pending[0].index)
            read = view.update_reads.get(pending[0].index)
            pending = view.source_writes(read.live[:1] if read else ())
    return [write for write in view.writes.values() if write.index not in used]
