"""A leader that replicates its writes in one order answers all of them."""

from functools import partial

from replication.lab.events import Violation, describe
from replication.replica import MS

WAIT_NS = 1_000 * MS  # a leader may give up on a request that is older


def _ends(write, event):
    """Return whether the leader owes no response to ``write`` after ``event``."""
    is_retried = event.request is not None and event.request.value == write.value
    return write in event.answered + event.refused or event.role != "leader" or is_retried


def leader_answers_writes_in_order(run, lab):
    """A confirmation covers all earlier writes too. Where is a waiting request forgotten?"""
    waiting = {node: [] for node in run.members}  # first attempts since it became the leader
    attempted = set()
    for event in run.events:
        writes = waiting[event.node] if event.role == "leader" and event.kind != "start" else []
        if event.request is not None and (value := event.request.value) is not None:
            for queue in waiting.values():  # only a client's last attempt needs a response
                queue[:] = [write for write in queue if write.value != value]
            writes += [] if value in attempted else [event.request]
            attempted.add(value)
        acknowledged = [write for write in writes if write in event.answered]
        finished = event.answered + event.refused
        waiting[event.node] = [write for write in writes if write not in finished]
        for skipped in waiting[event.node] if acknowledged else ():
            is_recent = event.now_ns < run.events[skipped.index].now_ns + WAIT_NS
            is_overtaken = is_recent and skipped.index < acknowledged[-1].index
            if is_overtaken and (late := run.missed_deadline(event, partial(_ends, skipped))):
                raise Violation(
                    late,
                    f"The leader {event.node} accepted {describe(skipped.value)} and then "
                    f"{describe(acknowledged[-1].value)}. It acknowledged the second write, but "
                    "not the first",
                )
