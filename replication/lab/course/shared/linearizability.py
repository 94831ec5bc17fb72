"""Each key behaves like a single register. This needs no knowledge of the lab's messages.

Every write can be identified, so a write and the reads that return it form a cluster. A history is
linearizable unless two clusters must each come before the other (Gibbons and Korach 1997).
"""

from collections import defaultdict

from replication.lab.events import Violation, describe

NEVER = float("inf")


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
                    raise Violation(
                        event,
                        f"A read of {operation.key} on {event.node} returned {describe(value)}, "
                        f"although a client had already seen the later write {describe(other)}",
                    )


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
