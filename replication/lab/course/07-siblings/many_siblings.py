"""Tests that the student's replica (n1) keeps concurrent writes: any number, for any time."""

from replication.lab.scripted import MEMBERS, require, write_step
from replication.replica import Value

WRITES_PER_REPLICA = 25
WRITE = 101  # a request id


def all_concurrent_writes_stay(node, lab):
    """Only a version whose `seen` covers its dot supersedes a version, however many there are."""
    for peer in MEMBERS[1:]:
        versions = [
            lab.Version(Value(f"{peer}.{n}".encode(), f"{peer}.{n}", 1, n), peer, n, {})
            for n in range(1, WRITES_PER_REPLICA + 1)
        ]
        node.deliver(peer, lab.Share("k", versions))
    node.put("k", b"milk")
    count, stored = WRITES_PER_REPLICA * len(MEMBERS[1:]) + 1, len(_stored_data(node))
    assert stored == count, (
        f"{count} clients wrote to one cart without reading it, so all writes are concurrent, but "
        f"n1 stores {stored} siblings"
    )
    read, _ = node.get("k")
    node.succeeds(read)
    node.put("k", b"all", after=read)
    require(
        _stored_data(node) == [b"all"],
        f"A client read {count} siblings from five replicas and merged them, but n1 stores "
        f"{len(_stored_data(node))} versions",
        "A number in `seen` covers all of that replica's writes up to it, not just one. "
        "Does the context cover every version that the client has read?",
    )


def _dots(sent, data):
    versions = [version for _, share in sent for version in share.versions]
    return {(version.replica, version.number) for version in versions if version.value.data == data}


def _stored_data(node):
    stored = node.values.get("k", [])
    return sorted(value.data for value in (stored if isinstance(stored, list) else [stored]))


def write_is_on_disk_before_it_leaves(node, lab):
    """What must be on disk before a write is acknowledged, and before its dot is sent?"""
    for sent in node.crashes(write_step(WRITE, b"milk")):
        assert not node.has_succeeded(WRITE) or _stored_data(node) == [b"milk"], (
            "n1 acknowledged a write, restarted, and has lost it"
        )
        assert not _dots(sent, b"milk") & _dots(node.put("k", b"eggs")[1], b"eggs"), (
            "n1 sent a write to a peer, restarted, and gave its next write the same dot"
        )


def sibling_never_expires(node, lab):
    """Only a version whose `seen` covers its dot supersedes a version, however old that is."""
    milk, tea = (
        lab.Version(Value(data, peer, 1, 1), peer, 1, {})
        for data, peer in ((b"milk", "n2"), (b"tea", "n3"))
    )
    node.deliver("n2", lab.Share("k", [milk]))
    node.put("k", b"eggs")
    for outage in node.outages():
        assert _dots(node.advance_time(1_000), b"eggs"), (
            f"n1 accepted a write, {outage}, and no longer sends it to its peers"
        )
        node.put("k", b"bread")
        node.deliver("n3", lab.Share("k", [tea]))
        assert _stored_data(node) == [b"bread", b"eggs", b"milk", b"tea"], (
            f"n1 stored 'milk' and 'eggs', {outage}, and received 'bread' and 'tea'. All four are "
            f"concurrent, but n1 stores {_stored_data(node)}"
        )
