"""Compares dotted version vectors with causal histories, which they are meant to summarize.

The causal history of a write is the set of writes that its client had seen, directly or through
other writes. A replica must store exactly the writes that it knows of and that are in no other
known write's history. This implies that merging is commutative, associative and idempotent.
"""

from collections import defaultdict

from replication.lab.events import Violation, describe, write_id


def dot_identifies_one_write(run, lab):
    """Which numbers has this replica already used, including those of superseded versions?"""
    writes = {}  # by key and dot
    for event in run.events:
        for _, share in event.sent_of(lab.Share)[:: max(1, len(run.members) - 1)]:
            for version in share.versions:
                first = writes.setdefault((share.key, version.replica, version.number), version)
                if first.value != version.value:
                    raise Violation(
                        event,
                        f"{describe([first.value, version.value])} have the same dot, "
                        f"({version.replica}, {version.number})",
                    )


def siblings_match_causal_histories(run, lab):
    histories = {}  # write -> its causal history
    known = defaultdict(set)  # (node, key) -> the writes that the replica has received
    superseded = defaultdict(set)  # (node, key) -> the union of their histories
    before = {}
    for event in run.events:
        key, learned = "", set()
        if (write := event.request) is not None and write.value is not None:
            seen = [] if write.after is None else write.after.returned
            histories[write.value] = set(seen).union(*(histories[value] for value in seen))
            key, learned = write.key, {write.value}
        elif isinstance(event.message, lab.Share):
            key, learned = event.message.key, {version.value for version in event.message.versions}
        if event.restart is not None and write not in event.answered:
            learned &= set(event.restart.values.get(key, []))  # a crash may lose the others
        for value in learned - known[event.node, key]:
            known[event.node, key].add(value)
            superseded[event.node, key] |= histories.get(value, set())
        if event.crash:
            before.pop(event.node, None)
            continue
        is_changed = event.values is not before.get(event.node)
        before[event.node] = event.values
        for changed in [k for node, k in known if node == event.node] if is_changed else [key]:
            slot = event.node, changed
            _compare(event, changed, known[slot] - superseded[slot], known[slot], histories)
        for read in (operation for operation in event.answered if operation.value is None):
            stored, since = event.values.get(read.key, []), run.events[read.index : event.index + 1]
            states = (each.values.get(read.key, []) for each in since if each.node == event.node)
            if set(read.returned) not in map(set, states):
                raise Violation(
                    event,
                    f"{event.node} stores {describe(stored)}, but a read returned "
                    f"{describe(read.returned)}",
                    "A read returns all siblings.",
                )


def _compare(event, key, expected, known, histories):
    stored = event.values.get(key, [])
    for value in sorted(expected - set(stored), key=write_id):
        raise Violation(
            event,
            f"{event.node} dropped {describe(value)}, one of {len(expected)} concurrent versions "
            "of a key, although no client had seen it when it wrote another one",
            "Only the disk survives a restart."
            if event.kind == "start"
            else "Only a version whose `seen` covers its dot supersedes a version, however many "
            "siblings there are, and even if their data or timestamps are equal. Does a context "
            "cover only what its client has read?",
        )
    for value in stored:
        if successors := [write for write in known if value in histories.get(write, ())]:
            newest = max(successors, key=write_id)
            raise Violation(
                event,
                f"{event.node} stores {describe(value)}, although it knows of {describe(newest)}, "
                "whose client had seen that version or a successor of it",
                "A number in `seen` covers all of that replica's writes up to it, not just one. "
                "Does the context cover all dots and version vectors that the client has read?",
            )
        if stored.count(value) > 1:
            raise Violation(
                event,
                f"{event.node} stores {describe(value)} twice",
                "Two versions with the same dot are the same version.",
            )
