"""The acknowledged writes among the log entries that a node truncated."""

from replication.checker.view import View
from replication.history import NodeEvent, Operation, Outcome


def truncated_acknowledged_writes(view: View, event: NodeEvent) -> list[Operation]:
    """Return the acknowledged writes that a node removed in a log truncation ``event``."""
    writes = (view.writes.get(write_id) for write_id in event.fields.get("write_ids", ()))
    return [write for write in writes if write is not None and _is_acknowledged_entry(write, event)]


def _is_acknowledged_entry(write: Operation, event: NodeEvent) -> bool:
    """Return whether the log truncation ``event`` removed the acknowledged entry of ``write``.

    A retried write has several log entries. The truncated entry may be an unacknowledged one, while
    the acknowledged entry survives in a later leader's log. That entry may be of an earlier term,
    at the same index (Raft figure 8).
    """
    if write.outcome is not Outcome.OK or write.complete_ns is None:
        return False
    if last_term := event.number("last_term"):
        known = [entry.get("write_id") for entry in event.fields.get("acknowledged", ())]
        is_ambiguous = write.attempts > 1 and write.write_id not in known
        term = last_term if write.term is None else write.term
        another = term > last_term or (term < last_term and is_ambiguous)
    elif write.node == event.node:
        another = write.complete_ns > event.time_ns
    else:
        another = write.attempts > 1
    if another:
        return False
    first = event.number("from_index")
    return write.log_index is None or first <= write.log_index < first + event.number("entries")
