"""Checks of hinted handoff, with n1 as the fallback node for n3 and as a coordinator."""

from replication.lab.scripted import (
    MEMBERS,
    RESTART_STEP,
    message_step,
    require,
    step_sequences,
    wait_step,
)
from replication.replica import Value

OLD, NEW = Value(b"old", "c1", 1, 1), Value(b"new", "c1", 2, 2)


def _values_sent_to_n3(sent):
    return [message.value for to, message in sent if to == "n3" and hasattr(message, "value")]


def handoff_is_retried_until_acknowledged(node, lab):
    """Which message lets a fallback node delete a hint?"""
    node.deliver("n2", lab.Store(1, "k", OLD, "n3"))
    require(
        OLD in _values_sent_to_n3(node.advance_time(300)),
        "n1 stored a hint for n3 and did not hand it off",
        "Is a Store for another node kept as a hint, and which timer sends the hints?",
    )
    require(
        OLD in _values_sent_to_n3(node.advance_time(300)),
        "n1 sent its hint to n3 once. n3 was down and received nothing, and n1 did not retry",
        "Is the timer set again? A hint may be deleted only when its home node replies.",
    )
    node.deliver("n3", lab.Brought("k", OLD))
    assert not _values_sent_to_n3(node.advance_time(300)), (
        "n3 acknowledged the hint, but n1 keeps sending it"
    )


def hint_survives_restart(node, lab):
    """Where must a hint be stored to survive a restart?"""
    node.deliver("n2", lab.Store(1, "k", OLD, "n3"))
    node.restart()
    assert OLD in _values_sent_to_n3(node.advance_time(300)), (
        "n1 acknowledged a hint for n3, restarted, and has forgotten it"
    )


def delayed_acknowledgement_keeps_newer_hint(node, lab):
    """Which value did the home node acknowledge, and which one does the hint hold now?"""
    node.deliver("n2", lab.Store(1, "k", OLD, "n3"))
    node.advance_time(300)
    node.deliver("n2", lab.Store(2, "k", NEW, "n3"))
    node.deliver("n3", lab.Brought("k", OLD))
    assert NEW in _values_sent_to_n3(node.advance_time(300)), (
        "n3 acknowledged the old value when n1 already had a newer hint for it. n1 dropped both"
    )


def write_waits_for_two_home_nodes(node, lab):
    """Count distinct home nodes, not messages."""
    key = next(
        key for key in map(str, range(9)) if "n1" not in lab.ring_order(key, MEMBERS)[: lab.N]
    )
    first, second, _ = lab.ring_order(key, MEMBERS)[: lab.N]
    request, sent = node.put(key, b"v")
    number = next(message.request for _, message in sent if isinstance(message, lab.Store))
    for _ in range(2):
        node.deliver(first, lab.Stored(number, first))
        assert not node.has_succeeded(request), (
            f"Only {first} stores a write, and n1 acknowledged it"
        )
    node.deliver(second, lab.Stored(number, second))
    assert node.has_succeeded(request), (
        f"{first} and {second} store a write, but n1 did not acknowledge it"
    )


def two_hints_on_one_node_count_once(node, lab):
    """A fallback node for two home nodes is still only one copy of the write."""
    key = next(
        key for key in map(str, range(9)) if "n1" not in lab.ring_order(key, MEMBERS)[: lab.N]
    )
    request, sent = node.put(key, b"v")
    sent += node.advance_time(60)
    assert not node.has_succeeded(request), (
        "No home node has replied, but n1 acknowledged the write"
    )
    other = next(peer for peer in lab.ring_order(key, MEMBERS)[lab.N :] if peer != "n1")
    hints = [message for to, message in sent if to == other and isinstance(message, lab.Store)]
    later = node.advance_time(200)
    if any(to != "n1" and isinstance(message, lab.Bring) for to, message in later):
        return  # n1 stores a hint too, so there are two copies
    for hint in hints:
        node.deliver(other, lab.Stored(hint.request, hint.home))
    assert not node.has_succeeded(request), (
        f"No home node has replied. {other} is the fallback node for "
        f"{' and '.join(hint.home for hint in hints)}, and n1 acknowledged the write: it is on "
        "only one disk"
    )


def each_silent_home_node_gets_a_hint(node, lab):
    """Which home nodes have not replied after 50 ms? Each needs a fallback node of its own."""
    keys = {lab.ring_order(key, MEMBERS): key for key in map(str, range(9))}
    for order, key in keys.items():
        if "n1" in order[: lab.N]:
            node.reset()
            request, sent = node.put(key, b"v")
            sent += node.advance_time(150)
            hints = [(to, m) for to, m in sent if isinstance(m, lab.Store) and to != m.home]
            silent = [home for home in order[: lab.N] if home != "n1"]
            missing = [home for home in silent if all(hint.home != home for _, hint in hints)]
            assert not missing, (
                f"The home nodes {' and '.join(silent)} did not acknowledge a write for 150 ms, "
                f"and n1 sent no fallback node a hint for {' or '.join(missing)}"
            )
            for to, hint in hints:
                node.deliver(to, lab.Stored(hint.request, hint.home))
            require(
                node.has_succeeded(request),
                "n1 and both fallback nodes store a write, but n1 did not acknowledge it",
                "Does the coordinator still know the request when the fallback nodes reply?",
            )


def newest_value_wins_in_every_interleaving(node, lab):
    """A home node keeps the newest value in `self.values` and on disk. Messages may be late."""
    key = next(key for key in map(str, range(9)) if "n1" in lab.ring_order(key, MEMBERS)[: lab.N])
    old = message_step("n2", lab.Store(1, key, OLD, "n1"))
    new = message_step("n2", lab.Store(2, key, NEW, "n1"))
    late = message_step("n3", lab.Bring(key, OLD))
    sequences = step_sequences((old, late, RESTART_STEP), 2)
    for moves in node.run_sequences((new, *sequence) for sequence in sequences):
        stored = getattr(moves[-1].values.get(key), "data", None)
        assert stored == b"new", (
            f"n1 is a home node of the key and stores {stored} instead of b'new'. {moves[-1].trace}"
        )


def newest_hint_wins_in_every_interleaving(node, lab):
    """A fallback node keeps the newest hint of a key, in any order of arrival."""
    old = message_step("n2", lab.Store(1, "k", OLD, "n3"))
    new = message_step("n2", lab.Store(2, "k", NEW, "n3"))
    sequences = step_sequences((old, RESTART_STEP), 2)
    for moves in node.run_sequences((new, *sequence, wait_step(300)) for sequence in sequences):
        assert NEW in _values_sent_to_n3(moves[-1].sent), (
            f"n1 does not hand off 'new' to n3. {moves[-1].trace}"
        )
