"""Invariants of quorum replication. They hold for any R and W with R + W > N."""

from functools import partial

from replication.lab.events import Violation, is_older
from replication.lab.quorums import complete_requests, track_replies


def quorums_overlap(run, lab):
    """Count distinct replicas. The coordinator counts only if its own disk has the write, or its
    own value is among those that the read compares. Does a read return the newest of them? Does
    every request get its own quorum, even a write of the data that is already stored?
    """
    smallest = {}  # "write" or "read" -> the smallest quorum so far
    for event, replies in track_replies(run, lab):
        for operation in event.answered:
            quorum = set(replies[operation])
            if operation.value is not None:
                is_counted = not is_older(event.kept(operation.key), operation.value)
            else:
                own = run.events[operation.index].stored(operation.key)
                returned = next(iter(operation.returned), None)
                # A reply that is newer than the result came after the quorum, or was ignored.
                quorum = {n for n in quorum if not is_older(returned, replies[operation][n][0])}
                is_counted = not is_older(returned, own)
            quorum |= {event.node} if is_counted else set()
            smallest[operation.kind] = min(quorum, smallest.get(operation.kind, quorum), key=len)
            if len(smallest) == 2 and sum(map(len, smallest.values())) <= len(run.members):
                write, read = smallest["write"], smallest["read"]
                raise Violation(
                    event,
                    f"A write was acknowledged when it was on {len(write)} of {len(run.members)} "
                    f"replicas, and a read was answered from the values of {len(read)}. Quorums "
                    "of these sizes need not overlap, so a read can miss a write",
                )


def _is_answered(lab, request, event):
    """A read may write its result back first, and then waits for more replies."""
    is_written_back = any(store.key == request.key for _, store in event.sent_of(lab.Store))
    return request in event.answered or (is_written_back and event.request is None)


def request_with_all_replies_is_answered(run, lab):
    """Several requests are in flight at once. Does each keep its own state until it is answered?"""
    for event, request, _ in complete_requests(run, lab, lambda key: run.members):
        is_answered = partial(_is_answered, lab, request)
        earlier = (
            each for each in run.events[request.index : event.index] if each.node == event.node
        )
        if not any(map(is_answered, earlier)) and (late := run.missed_deadline(event, is_answered)):
            raise Violation(
                late,
                f"All replicas replied to a {request.kind} of {request.key}, but its "
                f"coordinator {event.node} did not answer the client",
            )
