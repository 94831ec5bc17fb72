"""Invariants of quorum replication. They hold for any R and W with R + W > N."""

from collections import defaultdict

from replication.lab.events import Violation, is_older, join_names
from replication.lab.quorums import PROMPT_NS, track_replies


def quorums_overlap(run, lab):
    """Count distinct replicas. The coordinator counts only if its own disk has the write, or its
    own value is among those that the read compares. Does a read return the newest of them?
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
                    f"A write was acknowledged when it was on {join_names(write)}, and a read "
                    f"was answered from the values of {join_names(read)}. {len(write)} + "
                    f"{len(read)} is not more than {len(run.members)}, so a read can miss a write",
                )


def request_with_all_replies_is_answered(run, lab):
    """Several requests are in flight at once. Does each keep its own state until it is answered?"""
    pending = defaultdict(list)  # by coordinator
    for event, replies in track_replies(run, lab):
        if event.kind == "start" or event.crash:
            pending[event.node] = []
            continue
        if event.request is None:  # a read may write its result back before it is answered
            keys = {store.key for _, store in event.sent_of(lab.Store)}
            pending[event.node] = [
                request for request in pending[event.node] if request.key not in keys
            ]
        waiting = [*pending[event.node], *filter(None, [event.request])]
        pending[event.node] = [request for request in waiting if request not in event.answered]
        for request in pending[event.node]:
            is_recent = event.at_ns < run.events[request.index].at_ns + PROMPT_NS
            if is_recent and len(replies[request]) == len(run.members) - 1:
                raise Violation(
                    event,
                    f"All replicas replied to a {request.kind} of {request.key}, but its "
                    f"coordinator {event.node} did not answer the client",
                )
