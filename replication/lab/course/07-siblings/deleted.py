"""Tests the extra requirement that a concurrent write wins over a delete's tombstone."""

from replication.replica import Value


def _make_version(lab, data, replica, seen):
    return lab.Version(Value(data, "c1", 1), replica, 1, seen)


def _stored_data(node):
    stored = node.values.get("k", [])
    return [value.data for value in (stored if isinstance(stored, list) else [stored])]


def concurrent_write_hides_tombstone(node, lab):
    node.deliver("n2", lab.Share("k", [_make_version(lab, None, "n2", {})]))
    assert _stored_data(node) == [None], "A cart was deleted, but n1 does not store the tombstone"
    node.deliver("n3", lab.Share("k", [_make_version(lab, b"milk", "n3", {})]))
    assert _stored_data(node) == [b"milk"], (
        f"One client deleted the cart while another added milk, and n1 stores {_stored_data(node)}"
    )


def hidden_tombstone_still_supersedes(node, lab):
    node.deliver("n3", lab.Share("k", [_make_version(lab, b"milk", "n3", {})]))
    node.deliver("n2", lab.Share("k", [_make_version(lab, None, "n2", {"n4": 1})]))
    node.deliver("n4", lab.Share("k", [_make_version(lab, b"eggs", "n4", {})]))
    assert _stored_data(node) == [b"milk"], (
        f"A client read 'eggs' and deleted the cart, but n1 stores {_stored_data(node)}"
    )
