"""Compares each replica with a model: a last-write-wins register per key, with tombstones."""

from collections import defaultdict

from replication.lab.crash_points import CRASH_HINT
from replication.lab.events import Violation, describe, is_older


def _data(value):
    return None if value is None else value.data


def _live(value):
    """Return None for a tombstone, which a replica may keep elsewhere than in ``self.values``."""
    return None if _data(value) is None else value


def _received(lab, event):
    """Return by key the values that a step has received."""
    if event.request is not None and event.request.value is not None:
        return {event.request.key: event.request.value}
    if isinstance(event.message, lab.Rumour):
        return {event.message.key: event.message.value}
    return event.message.values if isinstance(event.message, lab.Values) else {}


def replica_stores_newest_write_received(run, lab):
    # By node and key: the newest writes or deletes that it has received. Several have a tie.
    newest = defaultdict(lambda: defaultdict(list))
    unsure = defaultdict(list)  # (node, key) -> unacknowledged writes of a step that crashed
    before = {}
    for event in run.events:
        received, known = _received(lab, event), newest[event.node]
        if event.crash and event.request not in event.answered:
            for key, value in received.items():
                unsure[event.node, key].append(value)
            continue
        for key, value in received.items():
            if not known[key] or is_older(known[key][0], value):
                known[key] = [value]
            elif not is_older(value, known[key][0]) and value not in known[key]:
                known[key].append(value)
        for key in received if event.values is before.get(event.node) else known:
            first = known[key][0]
            newer = [value for value in unsure[event.node, key] if not is_older(value, first)]
            if _live(event.kept(key)) not in map(_live, (*known[key], *newer)):
                raise Violation(
                    event,
                    f"The newest write to {key} that {event.node} has received is "
                    f"{describe(first)}, but it stores {describe(event.kept(key))}",
                    _hint(event, first, event.kept(key)),
                )
        before[event.node] = event.values


def _hint(event, newest, stored):
    if event.crash:
        return CRASH_HINT
    if event.kind == "start":
        return "Only the disk survives a restart. Are values and tombstones on it?"
    if newest.data is None:
        return "Without a tombstone, a replica treats a peer's old value as a new write."
    if _data(stored) == newest.data:
        return "A write with the same data is still newer. Which write would now replace it?"
    return "The newer value must win, whether it comes from a client, a rumour or anti-entropy."


def ties_are_broken_alike(run, lab):
    """Of two writes with the same timestamp, every replica must choose the same one, in either
    order of arrival. Does your comparison tell any two writes apart?
    """
    winners, before = {}, defaultdict(dict)
    for event in run.events:
        for key, value in _received(lab, event).items() if not event.crash else ():
            [held] = before[event.node].get(key, [None])
            if held is None or held.time_ns != value.time_ns or held.data == value.data:
                continue
            winner = _data(event.stored(key))
            if winners.setdefault(frozenset((held, value)), winner) != winner:
                raise Violation(
                    event,
                    f"{describe([held, value])} have the same timestamp. {event.node} chose "
                    f"{describe(event.stored(key))}, but another replica chose the other one",
                )
        before[event.node] = event.values


def different_data_has_different_digests(run, lab):
    """A digest must depend on all keys and values below its tree node."""
    states = {}  # root digest -> the first event that sent it
    for event in run.events:
        for _, digest in event.sent_of(lab.Digest):
            if digest.node != 1:
                continue
            first = states.setdefault(digest.digest, event)
            for key in (
                sorted({*first.values, *event.values}) if first.values != event.values else ()
            ):
                if _data(first.stored(key)) != _data(event.stored(key)):
                    raise Violation(
                        event,
                        f"{first.node} stored {describe(first.stored(key))} for {key} (leaf "
                        f"{lab.leaf_of(key)}), and {event.node} {describe(event.stored(key))}, but "
                        "they sent the same root digest",
                    )
