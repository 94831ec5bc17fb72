"""Invariants of sloppy quorums, hinted handoff and read repair."""

from collections import defaultdict

from replication.lab.events import Violation, describe, is_older, join_names
from replication.lab.quorums import PROMPT_NS, track_replies
from replication.replica import MS

HANDOFF_NS = 1_000 * MS  # after healing, all hints are handed off within this time


def _homes(run, lab, key):
    return lab.ring_order(key, run.members)[: lab.N]


def handoff_acknowledgement_means_stored(run, lab):
    """Brought lets a fallback node delete its hint. What must the home node do first?"""
    for event in run.events:
        for _, brought in event.sent_of(lab.Brought):
            if is_older(event.kept(brought.key), brought.value):
                raise Violation(
                    event,
                    f"{event.node} replied Brought for {describe(brought.value)}, but stores "
                    f"{describe(event.kept(brought.key))}",
                )


def acknowledged_write_is_on_two_nodes(run, lab):
    """Count distinct nodes that have the value or a hint on disk. If the coordinator is a fallback
    node itself, does it keep that hint until it is handed off?
    """
    for event, replies in track_replies(run, lab):
        for write in (operation for operation in event.answered if operation.value is not None):
            holders = set(replies[write])
            if event.node in _homes(run, lab, write.key):
                is_counted = not is_older(event.kept(write.key), write.value)
            else:
                is_counted = _may_hold_hint(run, lab, event, write, holders)
            holders |= {event.node} if is_counted else set()
            if len(holders) < lab.W:
                raise Violation(
                    event,
                    f"{event.node} acknowledged {describe(write.value)} when only "
                    f"{join_names(holders)} had confirmed it",
                )


def _may_hold_hint(run, lab, acknowledgement, write, holders):
    """Return whether the coordinator may have stored a hint itself, which no message shows.

    It has if it hands the write off at some time. It need not if another node confirms the write.
    """
    for event in run.events[write.index :]:
        if event.node != write.node:
            continue
        for message in [event.message, *(message for _, message in event.sent)]:
            is_handoff = isinstance(message, lab.Bring | lab.Brought) and message.key == write.key
            if is_handoff and not is_older(message.value, write.value):
                return True
        store = event.cause.message if isinstance(event.message, lab.Stored) else None
        if getattr(store, "value", None) == write.value and event.sender not in holders:
            return True
    return not run.healed


def read_returns_newest_of_two_home_nodes(run, lab):
    """Which replies count toward the read quorum, and which of their values is the newest?"""
    for event, replies in track_replies(run, lab):
        for read in (operation for operation in event.answered if operation.value is None):
            returned = next(iter(read.returned), None)
            known = {node: values[0] for node, values in replies[read].items()}
            known[event.node] = run.events[read.index].stored(read.key)
            homes = [node for node in _homes(run, lab, read.key) if node in known]
            covered = [node for node in homes if not is_older(returned, known[node])]
            if len(covered) < lab.R:
                had = "; ".join(f"{node} had {describe(known[node])}" for node in homes)
                raise Violation(
                    event,
                    f"{event.node} returned {describe(returned)}. Of the home nodes, "
                    + (had or "none had replied"),
                )


def request_with_all_replies_is_finished(run, lab):
    """Several requests are in flight at once. Does each keep its own state until the last reply?"""
    pending = defaultdict(list)  # by coordinator
    answered = set()
    repairs = defaultdict(list)  # (coordinator, home node, key) -> the values sent
    for event, replies in track_replies(run, lab):
        node = event.node
        answered.update(event.answered)
        for to, message in event.sent:
            if isinstance(message, lab.Bring | lab.Store):
                repairs[node, to, message.key].append(message.value)
        pending[node] = [
            request
            for request in [*pending[node], *filter(None, [event.request])]
            if event.kind != "start" and event.at_ns < run.events[request.index].at_ns + PROMPT_NS
        ]
        for request in () if event.crash else pending[node]:
            homes = _homes(run, lab, request.key)
            if not {*homes} <= {node, *replies[request]}:
                continue
            if request not in answered:
                raise Violation(
                    event,
                    f"All home nodes replied to a {request.kind} of {request.key}, but its "
                    f"coordinator {node} did not answer the client",
                )
            for returned, home in ((value, home) for value in request.returned for home in homes):
                had = event.stored(request.key) if home == node else replies[request][home][-1]
                if all(is_older(v, returned) for v in [had, *repairs[node, home, request.key]]):
                    raise Violation(
                        event,
                        f"A read on {node} returned {describe(returned)}. The home node {home} "
                        f"had {describe(had)}, and was not repaired",
                        "Read repair updates each home node that lacks the newest value: also "
                        "the one that replies last, and the coordinator itself.",
                    )


def every_hint_is_handed_off(run, lab):
    """A hint stays on disk until its own home node confirms that value or a newer one. Can a
    restart, another hint or another node's reply remove it?
    """
    last = run.last
    for event in run.events if run.healed else ():
        store = event.message
        if isinstance(store, lab.Store) and store.home != event.node and event.sent_of(lab.Stored):
            stored = last[store.home].stored(store.key)
            if event.index < run.healed[0].index and is_older(stored, store.value):
                raise Violation(
                    run.healed[-1],
                    f"{event.node} acknowledged {describe(store.value)} as a hint for "
                    f"{store.home}. All faults ended, but {store.home} stores {describe(stored)}",
                )


def handoff_ends(run, lab):
    """A home node replies Brought to every Bring, and that reply deletes the hint."""
    for event in run.healed:
        if event.at_ns > run.healed[0].at_ns + HANDOFF_NS:
            for to, bring in event.sent_of(lab.Bring):
                raise Violation(
                    event,
                    f"A second after all faults ended, {event.node} still sends {to} its hint "
                    f"{describe(bring.value)}",
                )
