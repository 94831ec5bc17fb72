"""Checks of dotted version vectors: which versions n1 keeps as siblings, and which it drops."""

from replication.lab.scripted import require
from replication.replica import Value


def _share(node, lab, replica, data, number, seen=None):
    version = lab.Version(Value(data, "c1", number), replica, number, seen or {})
    node.deliver(replica, lab.Share("k", [version]))


def _stored_data(node):
    stored = node.values.get("k", [])
    return sorted(value.data for value in (stored if isinstance(stored, list) else [stored]))


def _read(node):
    """Return the id of a read that n1 has answered."""
    request, _ = node.get("k")
    require(
        node.succeeds(request), "n1 did not answer a read", "A read waits for no other replica."
    )
    return request


def seen_version_is_superseded(node, lab):
    """The version vector `seen` says which versions this one supersedes, whenever they arrive."""
    _share(node, lab, "n2", b"milk", 1)
    _share(node, lab, "n3", b"milk, eggs", 1, {"n2": 1})
    assert _stored_data(node) == [b"milk, eggs"], (
        f"The client that wrote 'milk, eggs' had seen 'milk', but n1 stores {_stored_data(node)}"
    )
    _share(node, lab, "n2", b"milk", 1)
    assert _stored_data(node) == [b"milk, eggs"], (
        f"A delayed message brought back a superseded version: n1 stores {_stored_data(node)}"
    )


def unseen_version_stays_as_sibling(node, lab):
    """`seen` is only what the client had read, and numbers start at 1."""
    _share(node, lab, "n2", b"milk", 1)
    node.put("k", b"eggs")
    assert _stored_data(node) == [b"eggs", b"milk"], (
        "n1 stored 'milk', and a client wrote 'eggs' without reading first. The client had not "
        f"seen 'milk', so the two are siblings, but n1 stores {_stored_data(node)}"
    )


def blind_writes_on_one_replica_are_concurrent(node, lab):
    """Each write needs a new number. `seen` is what the client had read, not what is stored."""
    node.put("k", b"milk")
    node.put("k", b"eggs")
    assert _stored_data(node) == [b"eggs", b"milk"], (
        "Two clients wrote through n1, one after the other, without reading first. Neither had "
        f"seen the other's write, but n1 stores {_stored_data(node)}"
    )


def write_supersedes_its_context(node, lab):
    """The context that you pass to `answer` comes back as `request.context`."""
    _share(node, lab, "n2", b"milk", 1)
    read = _read(node)
    _share(node, lab, "n3", b"eggs", 1)
    node.put("k", b"milk, bread", after=read)
    assert _stored_data(node) == [b"eggs", b"milk, bread"], (
        "A client read 'milk' and wrote 'milk, bread'. Meanwhile another client had written "
        f"'eggs'. n1 stores {_stored_data(node)}"
    )


def write_supersedes_all_siblings_read(node, lab):
    """The context is the pointwise maximum of all version vectors and dots that were read."""
    for one, other in (("n2", "n3"), ("n3", "n2")):
        node.reset()
        _share(node, lab, one, b"milk", 3)
        _share(node, lab, other, b"eggs", 1, {one: 1})
        read = _read(node)
        node.put("k", b"milk, eggs", after=read)
        assert _stored_data(node) == [b"milk, eggs"], (
            f"n1 stored 'milk' (write 3 of {one}) and 'eggs', whose client had seen write 1 of "
            f"{one}. A client read both and wrote 'milk, eggs', but n1 stores {_stored_data(node)}"
        )


def superseding_is_transitive(node, lab):
    """A client that has seen a version has also seen everything that it superseded."""
    _share(node, lab, "n3", b"milk, eggs", 1, {"n2": 1})
    read = _read(node)
    node.put("k", b"milk, eggs, bread", after=read)
    _share(node, lab, "n2", b"milk", 1)
    assert _stored_data(node) == [b"milk, eggs, bread"], (
        "'milk, eggs' superseded 'milk', and a client read it and wrote 'milk, eggs, bread'. Then "
        f"a delayed message brought 'milk' again, and n1 stores {_stored_data(node)}"
    )


def _numbers(sent, data):
    """Return the numbers of the dots with which n1 has sent ``data``."""
    versions = [version for _, share in sent for version in share.versions]
    return {version.number for version in versions if version.value.data == data}


def _write(node, data):
    """Submit a blind write; return its number, which n1 sends at once or with its next timer."""
    numbers = _numbers(node.put("k", data)[1], data) or _numbers(node.advance_time(200), data)
    require(
        numbers,
        f"A client wrote {data.decode()!r}, and n1 did not send that version to its peers",
        "Does the new version get a number that no version vector covers yet, and is it stored?",
    )
    return max(numbers)


def dot_is_never_reused(node, lab):
    """Which numbers has this replica already used, including those of superseded versions?"""
    first = _write(node, b"milk")
    _share(node, lab, "n2", b"milk, eggs", 1, {"n1": first})
    assert _write(node, b"bread") != first, (
        "n1 accepted a write, which n2 superseded, and gave its next write the same number. Other "
        "replicas will treat the new write as superseded"
    )


def sequential_updates_leave_one_version(node, lab):
    """Which numbers has this replica already used, including those of superseded versions?"""
    for data in (b"milk", b"milk, eggs", b"milk, eggs, bread"):
        read = _read(node)
        _, sent = node.put("k", data, after=read)
        assert _stored_data(node) == [data], (
            f"A client read the cart and wrote {data.decode()!r}, "
            f"and n1 stores {_stored_data(node)}. The "
            f"number that n1 gave that write is {max(_numbers(sent, data), default='missing')}"
        )


def dot_is_not_reused_after_restart(node, lab):
    """What must be on disk before a write is acknowledged?"""
    first = _write(node, b"milk")
    node.restart()
    assert _write(node, b"eggs") != first, (
        "n1 accepted a write, restarted, and gave its next write the same number. Other replicas "
        "cannot tell the two apart"
    )
