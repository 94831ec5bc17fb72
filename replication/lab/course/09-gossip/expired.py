"""Tests the extra requirement that tombstones expire after a minute."""

from replication.replica import Value


def tombstone_expires_after_one_minute(node, lab):
    delete = Value(None, "c1", 1, 1)
    node.deliver("n2", lab.Rumour("k", delete))
    node.advance_time(59_000)
    assert "k" in node.values, (
        "k was deleted 59 seconds ago, and n1 has already purged the tombstone"
    )
    node.advance_time(2000)
    assert "k" not in node.values, "k was deleted 61 seconds ago, and n1 still stores the tombstone"
    node.deliver("n3", lab.Values(lab.leaf_of("k"), {"k": delete}))
    assert "k" not in node.values, "n1 purged a tombstone and then accepted it again from n3"


def live_value_never_expires(node, lab):
    node.deliver("n2", lab.Rumour("k", Value(b"v", "c1", 1, 1)))
    node.advance_time(61_000)
    assert "k" in node.values, "k was written a minute ago, and n1 has purged it"
