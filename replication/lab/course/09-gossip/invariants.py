"""Compares each replica with a model: a last-write-wins register per key, with tombstones."""

from collections import defaultdict

from replication.lab.events import Violation, describe, is_older
from replication.lab.fault_model import CRASH_HINT


def _data(value):
    return None if value is None else value.data


def replica_stores_newest_write_received(run, lab):
    newest = defaultdict(dict)  # node -> key -> the newest write or delete that it has received
    unsure = defaultdict(list)  # (node, key) -> unacknowledged writes of a step that crashed
    before = {}
    for event in run.events:
        received, known = {}, newest[event.node]
        if event.request is not None and event.request.value is not None:
            received = {event.request.key: event.request.value}
        elif isinstance(event.message, lab.Rumour):
            received = {event.message.key: event.message.value}
        elif isinstance(event.message, lab.Values):
            received = event.message.values
        if event.crash and event.request not in event.answered:
            for key, value in received.items():
                unsure[event.node, key].append(value)
            continue
        known |= {key: value for key, value in received.items() if is_older(known.get(key), value)}
        for key in received if event.values is before.get(event.node) else known:
            newer = [value for value in unsure[event.node, key] if is_older(known[key], value)]
            if _data(event.kept(key)) not in [value.data for value in (known[key], *newer)]:
                raise Violation(
                    event,
                    f"The newest write to {key} that {event.node} has received is "
                    f"{describe(known[key])}, but it stores {describe(event.kept(key))}",
                    _hint(event, known[key]),
                )
        before[event.node] = event.values


def _hint(event, newest):
    if event.crash:
        return CRASH_HINT
    if event.kind == "start":
        return "Only the disk survives a restart. Are values and tombstones on it?"
    if newest.data is None:
        return "Without a tombstone, a replica treats a peer's old value as a new write."
    return "The newer value must win, whether it comes from a client, a rumour or anti-entropy."


def different_data_has_different_digests(run, lab):
    """A digest must depend on all keys and values below its tree node."""
    states = {}  # root digest -> the first event that sent it
    for event in run.events:
        for _, digest in event.sent_of(lab.Digest):
            if digest.node != 1:
                continue
            first = states.setdefault(digest.digest, event)
            for key in sorted({*first.values, *event.values}):
                if _data(first.stored(key)) != _data(event.stored(key)):
                    raise Violation(
                        event,
                        f"{first.node} stored {describe(first.stored(key))} for {key} (leaf "
                        f"{lab.leaf_of(key)}), and {event.node} {describe(event.stored(key))}, but "
                        "they sent the same root digest",
                    )
