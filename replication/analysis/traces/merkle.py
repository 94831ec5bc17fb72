"""Selects one comparison of two Merkle trees, from their roots down to a key that differed."""

from collections import Counter
from collections.abc import Iterator
from itertools import islice

from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import Example, events_of, fault_events, faults_between
from replication.analysis.traces.repair import select_write_left_behind
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import NodeEvent, Outcome
from replication.values.tokens import partition_of

_DESCENTS_MAX = 50  # that are examined; each takes a few passes over the events and the keys
_KEYS_MAX = 4


def select_tree_comparison(view: View) -> Example | None:
    """Return one descent from the root of a Merkle tree to a key that anti-entropy then sent.

    The repair of a node that had a fault comes before that of a write that was merely late. Among
    those, the descent that skips a subtree on the most levels is chosen.
    """
    syncs = view.events_named("replica_synced")
    if not syncs:
        return select_write_left_behind(view)
    after_faults = [sync for sync in syncs if _outages(view, sync)]
    for candidates in (after_faults, syncs):
        pairs = ((sync, key) for sync in candidates for key in sync.fields["keys"])
        examples = [
            _repair_example(view, sync, descent)
            for sync, key in islice(pairs, _DESCENTS_MAX)
            if (descent := _descent(view, sync, key))
        ]
        if examples:
            return max(examples, key=_count_levels_with_skips)
    return _repair_example(view, syncs[0], [])


def _count_levels_with_skips(example: Example) -> int:
    return sum(bool(event.fields.get("skipped_keys")) for event in example.events)


def _outages(view: View, sync: NodeEvent) -> list[FaultWindow]:
    return faults_between(view, 0, sync.time_ns, [sync.node])[-1:]


def _descent(view: View, sync: NodeEvent, key: str) -> list[NodeEvent]:
    """Return the differences from the root to the leaf with ``key``, before ``sync``; or []."""
    pair = {sync.node, sync.fields["peer"]}
    path: list[NodeEvent] = []
    for event in reversed(view.events_named("hashes_differed")):
        fields = event.fields
        if event.time_ns > sync.time_ns or {event.node, fields["peer"]} != pair:
            continue
        if not path:
            path += [event] if key in fields["keys"] else []
            continue
        child = path[-1].fields
        place = event.node, fields["partition"], fields["tree_node"]
        if place == (child["peer"], child["partition"], child["parent"]):
            path.append(event)
            if fields["parent"] is None:
                return path[::-1]
    return []


def _skipped_keys(view: View, parent: NodeEvent) -> Counter[int]:
    """Return the number of keys in each child of ``parent`` that the peer found to be equal.

    Tree nodes are numbered as in a heap, and each level divides the key range evenly among them
    (``leaderless.dynamo.merkle``). A key counts once a write of it has been acknowledged.
    """
    fields = parent.fields
    fanout, level = fields["hashes_sent"], fields["level"] + 1
    first_child = fields["tree_node"] * fanout + 1
    equal = {first_child + place for place in fields.get("nonempty", ())}
    equal -= {*_differing_children(view, parent)}
    width = fanout**level
    first_of_level = (width - 1) // (fanout - 1)
    counts: Counter[int] = Counter()
    for key, operations in view.by_key.items():
        slot = partition_of(key, fields.get("partitions", 1) * width)
        partition, place = divmod(slot, width)
        if partition == fields["partition"] and first_of_level + place in equal:
            writes = (op for op in operations if op.kind.is_write and op.outcome is Outcome.OK)
            if any(end_ns(write) < parent.time_ns for write in writes):
                counts[first_of_level + place] += 1
    return counts


def _differing_children(view: View, parent: NodeEvent) -> Iterator[int]:
    """Yield the children of ``parent`` that its receiver descended into, in the same comparison."""
    pair = {parent.node, parent.fields["peer"]}
    for event in view.events_named("hashes_differed"):
        fields = event.fields
        if event.time_ns <= parent.time_ns or {event.node, fields["peer"]} != pair:
            continue
        if fields["partition"] != parent.fields["partition"]:
            continue
        if event.node != parent.node and fields["parent"] == parent.fields["tree_node"]:
            yield fields["tree_node"]
        elif event.node == parent.node and fields["tree_node"] == parent.fields["tree_node"]:
            return


def _repair_example(view: View, sync: NodeEvent, descent: list[NodeEvent]) -> Example:
    node, peer, keys = sync.node, sync.fields["peer"], sync.fields["keys"]
    events = [*fault_events(view, _outages(view, sync), sync.time_ns)]
    key = next(key for key in keys if not descent or key in descent[-1].fields["keys"])
    refusals = [
        event
        for event in view.events_named("hint_refused")
        if (event.fields["key"], event.fields["target"]) == (key, node)
        and event.time_ns < (descent or [sync])[0].time_ns
    ]
    if refusals:
        fields = {"key": key, "reason": refusals[-1].fields["reason"]}
        events.append(
            TraceEvent(refusals[-1].time_ns, "hint-refused", refusals[-1].node, [node], fields)
        )
    for level, event in enumerate(descent):
        names = ("partition", "tree_node", "level", "hash", "peer_hash", "hashes_sent")
        fields = {name: event.fields[name] for name in names} | {"is_leaf": event is descent[-1]}
        if level:
            skipped = _skipped_keys(view, descent[level - 1])
            fields |= {"skipped_subtrees": len(skipped), "skipped_keys": skipped.total()}
        events.append(
            TraceEvent(event.time_ns, "hashes-differed", event.node, [event.fields["peer"]], fields)
        )
    others = [other for other in keys if other != key]
    fields = {"keys": [key, *others][:_KEYS_MAX], "count": len(keys), "is_traced": bool(descent)}
    events.append(TraceEvent(sync.time_ns, "keys-received", node, [peer], fields))
    repairs = [*events_of(view, "replica_synced", node)]
    repaired = len({key for event in repairs for key in event.fields["keys"]})
    if repaired > len(keys):
        events.append(TraceEvent(repairs[-1].time_ns, "repaired", node, [], {"count": repaired}))
    outcome = TraceOutcome.TREES_COMPARED if descent else TraceOutcome.KEYS_SENT
    return Example(outcome, events, {"target": node, "repaired": repaired})
