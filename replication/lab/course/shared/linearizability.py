"""Each key behaves like a single register. This needs no knowledge of the lab's messages.

Every write can be identified, so a write and the reads that return it form a cluster. A history is
linearizable unless two clusters must each come before the other (Gibbons and Korach 1997).
"""

from collections import defaultdict

from replication.lab.events import Event, Operation, Run, Violation, describe
from replication.replica import Value

NEVER = float("inf")
INVERSION_HINT = (
    "This is a read inversion. A read may return a value only if every later read will find it, "
    "or a newer one. "
)
WRITE_BACK_HINT = (
    "Does a read write its value back to the replicas, and answer only when a write quorum has "
    "acknowledged that?"
)
COMMIT_HINT = "Was the write committed when the first read returned it? Can it be lost after that?"


def _stale_read(run: Run, event: Event, read: Operation, newer: Value, seen_at: int) -> Violation:
    """Return the violation of a read that missed ``newer``, first seen in event ``seen_at``."""
    message = f"A read of {read.key} on {event.node} returned {describe(read.returned)}, although "
    earlier = run.events[: read.index]
    if any(write.value == newer for step in earlier for write in step.answered):
        return Violation(
            event, f"{message}a client had already seen the later write {describe(newer)}"
        )
    has_leader = any(step.role == "leader" for step in earlier)
    return Violation(
        event,
        f"{message}an earlier read on {run.events[seen_at].node} had returned the later write "
        f"{describe(newer)}, which was not acknowledged yet",
        INVERSION_HINT + (COMMIT_HINT if has_leader else WRITE_BACK_HINT),
    )


def history_is_linearizable(run, lab):
    """Could another replica have a newer write than the one that answered? Can a write be lost, or
    take effect twice?
    """
    # By key and value: the index of the first response, and that of the last invocation.
    clusters = defaultdict(lambda: {None: [-1, -1]})
    deleted = set()
    for event in run.events:
        if (request := event.request) is not None and request.value is not None:
            clusters[request.key].setdefault(request.value, [NEVER, event.index])
            deleted |= {request.key} if request.kind == "delete" else set()
        for operation in event.answered:
            value = operation.value or next(iter(operation.returned), None)
            if value is None and operation.key in deleted:
                continue  # it may have observed any of the deletes
            known = clusters[operation.key]
            if value not in known or len(operation.returned) > 1:
                returned = describe(operation.returned)
                raise Violation(event, f"A read of {operation.key} returned {returned}")
            cluster = known[value]
            cluster[0] = min(cluster[0], event.index)
            if operation.value is not None:
                continue
            cluster[1] = max(cluster[1], operation.index)
            for other, (responded, invoked) in known.items():
                if other != value and responded < cluster[1] and cluster[0] < invoked:
                    raise _stale_read(run, event, operation, other, responded)


def refused_write_has_no_effect(run, lab):
    """self.refuse means that the request had no effect and never will."""
    attempts = defaultdict(set)  # of each write: those that were not refused
    returned = set()
    for event in run.events:
        if event.request is not None and event.request.value is not None:
            attempts[event.request.value].add(event.request)
        for write in event.refused:
            attempts[write.value].discard(write)
        seen = [value for read in event.answered for value in read.returned]
        returned.update(seen)
        for value in [*seen, *(write.value for write in event.refused)]:
            if value in returned and not attempts[value]:
                raise Violation(event, f"{describe(value)} was refused, but a read returned it")
