"""Tests that a deleted key stays deleted when a replica later receives an old value for it."""

from replication.lab.scripted import RESTART_STEP, message_step, step_sequences
from replication.replica import Value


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
