"""Tests the extra requirement that tombstones expire after a minute."""

from replication.replica import Value

START_MS = 1_000  # the time at which a script's clock starts


def tombstone_expires_after_one_minute(node, lab):
    delete = Value(None, "c1", 1, 1)  # at time 0, so it is START_MS old when it arrives
    node.deliver("n2", lab.Rumour("k", delete))
    node.advance_time(59_000 - START_MS)
    assert "k" in node.values, (
        "k was deleted 59 seconds ago, and n1 has already purged the tombstone"
    )
    node.advance_time(3000)
    assert "k" not in node.values, "k was deleted 62 seconds ago, and n1 still stores the tombstone"
    node.deliver("n3", lab.Values(lab.leaf_of("k"), {"k": delete}))
    assert "k" not in node.values, "n1 purged a tombstone and then accepted it again from n3"


def live_value_never_expires(node, lab):
    node.deliver("n2", lab.Rumour("k", Value(b"v", "c1", 1, 1)))
    node.advance_time(61_000)
    assert "k" in node.values, "k was written a minute ago, and n1 has purged it"
