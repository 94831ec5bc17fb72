"""Tests that a deleted key stays deleted when a replica later receives an old value for it."""

from replication.lab.scripted import MEMBERS, RESTART_STEP, message_step, step_sequences
from replication.replica import Value

TOMBSTONES = 300


def deleted_key_stays_deleted_in_every_interleaving(node, lab):
    """Without a tombstone, a replica treats a peer's old value as a new write."""
    leaf = lab.leaf_of("k")
    old, delete = {"k": Value(b"old", "c1", 1, 1)}, {"k": Value(None, "c1", 2, 2)}
    deletes = (
        message_step("n2", lab.Rumour("k", delete["k"])),
        message_step("n3", lab.Values(leaf, delete)),
    )
    late = (
        message_step("n4", lab.Rumour("k", old["k"])),
        message_step("n5", lab.Values(leaf, old)),
    )
    for moves in node.run_sequences(step_sequences((*deletes, *late, RESTART_STEP), 3)):
        deleted = False
        for move in moves:
            deleted = deleted or move.step in deletes
            stored = getattr(move.values.get("k"), "data", None)
            assert not (deleted and stored), (
                f"n1 had learned that k was deleted, and stores {stored.decode()!r} again. "
                f"{move.trace}"
            )


def _live_keys(node):
    return sorted(key for key, value in node.values.items() if value.data is not None)


def tombstone_never_expires(node, lab):
    """A peer can come back with the old value after any time, and a delete can arrive as late."""
    old, delete = Value(b"old", "c1", 1, 1), Value(None, "c1", 2, 2)
    for key, value in (("deleted", delete), ("live", old), ("late", old)):
        node.deliver("n2", lab.Rumour(key, value))
    for outage in node.outages():
        assert any(isinstance(message, lab.Digest) for _, message in node.advance_time(1_000)), (
            f"n1 {outage}, and no longer compares its Merkle tree with its peers"
        )
        assert "live" in _live_keys(node), f"n1 stored a value, {outage}, and has lost it"
        for key, value in (("deleted", old), ("late", delete)):
            node.deliver("n3", lab.Values(lab.leaf_of(key), {key: value}))
        assert "deleted" not in _live_keys(node), (
            f"n1 learned of a delete and {outage}. Then a peer sent the old value, and the deleted "
            "key is back"
        )
        assert "late" not in _live_keys(node), (
            f"n1 {outage}, and ignored a delete that it had missed"
        )


def any_number_of_tombstones_is_kept(node, lab):
    """A peer can come back with the old value after any number of other deletes."""
    leaves = {}
    for number in range(TOMBSTONES):
        key = f"k{number}"
        leaves.setdefault(lab.leaf_of(key), {})[key] = Value(None, "c1", number + 2, number + 2)
    for leaf, deletes in leaves.items():
        node.deliver("n2", lab.Values(leaf, deletes))
    node.advance_time(101)
    for leaf, deletes in leaves.items():
        node.deliver("n3", lab.Values(leaf, dict.fromkeys(deletes, Value(b"old", "c1", 1, 1))))
    assert not _live_keys(node), (
        f"n1 learned of {TOMBSTONES:,} deletes. Then a peer sent the old values, and "
        f"{len(_live_keys(node)):,} deleted keys are back"
    )


def tombstone_outlives_agreement(node, lab):
    """Even if all peers have the tombstone, the old value may still be on its way."""
    delete = Value(None, "c1", 2, 2)
    for peer in MEMBERS[1:] * 3:
        node.deliver(peer, lab.Rumour("k", delete))
        node.deliver(peer, lab.Values(lab.leaf_of("k"), {"k": delete}))
        for _, digest in node.advance_time(101)[-1:]:
            node.deliver(peer, digest)
    node.deliver("n2", lab.Rumour("k", Value(b"old", "c1", 1, 1)))
    assert not _live_keys(node), (
        "All peers showed n1 that they know of a delete. Then a delayed rumour brought the old "
        "value, and the deleted key is back"
    )
