"""Invariants of sloppy quorums, hinted handoff and read repair."""

from functools import partial

from replication.lab.events import Violation, describe, is_older, join_names
from replication.lab.quorums import complete_requests, track_replies
from replication.lab.system_model import REACTION_MS
from replication.replica import MS

BATCH = 10  # a node with more hints may hand them off in several rounds
HANDOFF_NS = 700 * MS  # after healing, all hints are handed off within this time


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
    """Count distinct nodes that have the value or a hint on disk."""
    for event, write, holders in _acknowledgements(run, lab):
        is_home = event.node in _homes(run, lab, write.key)
        # No message shows a coordinator's own hint. `every_hint_is_handed_off` checks it.
        is_counted = not is_home or not is_older(event.kept(write.key), write.value)
        if len(holders) + is_counted < lab.W:
            holders |= {event.node} if is_counted else set()
            raise Violation(
                event,
                f"{event.node} acknowledged {describe(write.value)} when only "
                f"{join_names(holders)} had confirmed it",
            )


def _acknowledgements(run, lab):
    """Yield each acknowledged write with its event, and the peers that had confirmed it."""
    for event, replies in track_replies(run, lab):
        for write in (operation for operation in event.answered if operation.value is not None):
            yield event, write, set(replies[write])


def coordinator_keeps_its_own_hint(run, lab):
    """Count distinct nodes that have the value or a hint on disk. If the coordinator is a fallback
    node itself, is its hint on disk, and does it keep the hint until it is handed off?
    """
    gap_ns = _allowed_gap_ns(run, lab)
    for event, write, holders in _acknowledgements(run, lab):
        if len(holders) >= lab.W or event.node in _homes(run, lab, write.key):
            continue
        since_ns, late = event.now_ns, run.events[-1] if run.has_healed else None
        for later in (each for each in run.events[write.index :] if each.node == event.node):
            key, shown = _confirmation(lab, later) or ("", None)
            is_other = later.sender not in holders or isinstance(later.message, lab.Brought)
            if key == write.key and is_other and not is_older(shown, write.value):
                late = None
                break
            sent = [bring.value for _, bring in later.sent_of(lab.Bring) if bring.key == write.key]
            if sent or later.kind == "start" or later.is_late or later.crash:
                since_ns = max(since_ns, later.now_ns)
            elif later.now_ns > since_ns + gap_ns:
                late = later
                break
        if late is not None:
            raise Violation(
                late,
                f"{event.node} acknowledged {describe(write.value)} when only "
                f"{join_names(holders)} had confirmed it, and has no hint of its own to hand off",
            )


def _allowed_gap_ns(run, lab):
    """Return how long a hint may wait. With many writes, a node may hand hints off in batches."""
    writes = sum(event.kind == "request" for event in run.events)
    return lab.HANDOFF_INTERVAL * (1 + (writes // 100) ** 2) + REACTION_MS * MS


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
    answered_at = {request: event.index for event in run.events for request in event.answered}
    for event, request, replies in complete_requests(run, lab, partial(_homes, run, lab)):
        at = answered_at.get(request, len(run.events))
        if late := run.missed_deadline(event, lambda each, at=at: each.index >= at):
            raise Violation(
                late,
                f"All home nodes replied to a {request.kind} of {request.key}, but its "
                f"coordinator {event.node} did not answer the client",
            )
        for returned in request.returned:
            for home in _homes(run, lab, request.key):
                had = event.stored(request.key) if home == event.node else replies[home][-1]
                if is_older(had, returned):
                    since = run.events[max(at, event.index)]
                    _require_repair(run, lab, since, request, home, had)


def _require_repair(run, lab, since, read, home, had):
    [returned] = read.returned

    def repairs(event):
        sent = [
            m for to, m in event.sent_of(lab.Bring | lab.Store) if (to, m.key) == (home, read.key)
        ]
        values = [event.stored(read.key)] if home == event.node else [each.value for each in sent]
        key, shown = _confirmation(lab, event) or ("", None)
        values += [shown] if (event.sender, key) == (home, read.key) else []
        return any(not is_older(value, returned) for value in values)

    earlier = (event for event in run.events[: since.index] if event.node == read.node)
    if (late := run.missed_deadline(since, repairs)) and not any(map(repairs, earlier)):
        raise Violation(
            late,
            f"A read on {read.node} returned {describe(returned)}. The home node {home} had "
            f"{describe(had)}, and was not repaired",
            "Read repair updates each home node that lacks the newest value: also the one that "
            "replies last, and the coordinator itself.",
        )


def _confirmation(lab, event):
    """Return the key and the value that the sender of a message has shown to have, or None."""
    message, cause = event.message, event.cause and event.cause.message
    if isinstance(message, lab.Brought):
        return message.key, message.value
    if isinstance(message, lab.Have) and isinstance(cause, lab.Ask):
        return cause.key, message.value
    if isinstance(message, lab.Stored) and isinstance(cause, lab.Store):
        return cause.key, cause.value
    return None


def every_hint_is_handed_off(run, lab):
    """A hint stays on disk until its own home node confirms that value or a newer one. Can a
    restart, another hint or the reply for another write remove it?
    """
    # By fallback node, home node and key: the newest hint, and since when it is due to be sent.
    hints = {node: {} for node in run.members}
    confirmed = {}  # by the same three: the newest value that the home node has confirmed
    for event in run.events:
        node, store, due = event.node, event.message, hints[event.node]
        if (shown := _confirmation(lab, event)) is not None:
            slot = event.sender, shown[0]
            if is_older(confirmed.get((node, *slot)), shown[1]):
                confirmed[node, *slot] = shown[1]
            if slot in due and not is_older(shown[1], due[slot][0]):
                del due[slot]
        elif isinstance(store, lab.Store) and store.home != node and event.sent_of(lab.Stored):
            slot = store.home, store.key
            known = due[slot][0] if slot in due else confirmed.get((node, *slot))
            if is_older(known, store.value):
                due[slot] = store.value, event.now_ns
        for to, bring in event.sent_of(lab.Bring):
            if (to, bring.key) in due and not is_older(bring.value, due[to, bring.key][0]):
                due[to, bring.key] = due[to, bring.key][0], event.now_ns
        is_excused = event.kind == "start" or event.is_late or event.crash or len(due) > BATCH
        for (home, key), (value, since_ns) in [*due.items()]:
            if is_excused:
                due[home, key] = value, event.now_ns
            elif event.now_ns > since_ns + lab.HANDOFF_INTERVAL + REACTION_MS * MS:
                raise _abandoned(event, node, home, value)
    for node, due in hints.items() if run.has_healed else ():
        for (home, _), (value, _) in due.items():
            raise _abandoned(run.events[-1], node, home, value)


def _abandoned(event, node, home, value):
    return Violation(
        event,
        f"{node} acknowledged {describe(value)} as a hint for {home}. It no longer sends that "
        f"hint, although {home} has never confirmed it",
    )


def handoff_ends(run, lab):
    """A home node replies Brought to every Bring, and that reply deletes the hint."""
    allowed_ns = HANDOFF_NS + _allowed_gap_ns(run, lab)
    for event in run.healed:
        if event.at_ns > run.healed[0].at_ns + allowed_ns:
            for to, bring in event.sent_of(lab.Bring):
                raise Violation(
                    event,
                    f"Long after all faults ended, {event.node} still sends {to} its hint "
                    f"{describe(bring.value)}",
                )
