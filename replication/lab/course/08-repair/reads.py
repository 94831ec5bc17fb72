"""Checks of quorum reads and read repair, with n1 as the coordinator."""

from replication.lab.events import describe
from replication.lab.quorums import old_replies_do_not_count
from replication.lab.scripted import MEMBERS, require
from replication.lab.system_model import REACTION_MS
from replication.replica import Value

OLD, NEW = Value(b"old", "c1", 1, 1), Value(b"new", "c1", 2, 2)
DEADLINE_MS = 10_000  # of a script's requests


def _key_without_n1(lab):
    """Return a key whose preference list excludes n1, that list, and the key's fallback nodes."""
    for number in range(9):
        key = f"k{number}"
        order = lab.ring_order(key, MEMBERS)
        if "n1" not in order[: lab.N]:
            return key, order[: lab.N], order[lab.N :]
    raise LookupError("n1 is in the preference list of every key")


def _values_sent_to(sent, home):
    return [message.value for to, message in sent if to == home and hasattr(message, "value")]


def _read(node, lab, key):
    """Submit a read; return its request id, the id in n1's messages, and those messages."""
    request, sent = node.get(key)
    asks = [message for _, message in sent if isinstance(message, lab.Ask)]
    require(
        asks,
        "n1 received a read of a key that it does not store, and sent no Ask",
        "A coordinator sends Ask to each home node of the key.",
    )
    return request, asks[0].request, sent


def fallback_node_does_not_count_for_reads(node, lab):
    """What does a node know about a key if it is not in the key's preference list?"""
    key, (first, *_), others = _key_without_n1(lab)
    request, number, sent = _read(node, lab, key)
    sent += node.advance_time(300)
    node.deliver(first, lab.Have(number, None))
    for other in {to for to, message in sent if to in others and isinstance(message, lab.Ask)}:
        node.deliver(other, lab.Have(number, None))
    assert not node.has_succeeded(request), (
        "One of three home nodes and a fallback node had no value, and n1 returned an empty "
        "result. The other two home nodes may store an acknowledged write"
    )


def read_repairs_stale_replicas(node, lab):
    """The client gets the newest value. Which home nodes need it too (read repair)?"""
    key, (first, second, _), _ = _key_without_n1(lab)
    request, number, _ = _read(node, lab, key)
    sent = node.deliver(first, lab.Have(number, OLD))
    sent += node.deliver(second, lab.Have(number, NEW))
    sent += node.advance_time(REACTION_MS)
    answer = node.answers.get(request)
    assert answer == b"new", (
        f"{first} had an old value and {second} a newer one, and n1 returned {answer}"
    )
    assert NEW in _values_sent_to(sent, first), (
        f"{first} had an old value and {second} a newer one. n1 answered the client, and sent "
        f"{first} {describe(_values_sent_to(sent, first))} as read repair within {REACTION_MS} ms"
    )
    assert not _values_sent_to(sent, second), (
        f"{second} already had the newest value, but n1 sent it a repair"
    )


def read_repairs_replica_that_replies_last(node, lab):
    """The client gets its response after two replies. What happens with the third?"""
    key, (first, second, third), _ = _key_without_n1(lab)
    _, number, sent = _read(node, lab, key)
    for home, value in ((first, NEW), (second, NEW), (third, None)):
        sent += node.deliver(home, lab.Have(number, value))
    assert NEW in _values_sent_to(sent + node.advance_time(REACTION_MS), third), (
        f"{third} had no value and replied after the client got its response. n1 did not repair it"
    )


def request_needs_its_own_replies(node, lab):
    """Each request needs replies to its own messages. `request.id` is unique across restarts."""
    old_replies_do_not_count(node, lab)


def waiting_does_not_shrink_read_quorum(node, lab):
    """A read needs two home nodes, however long the others are silent."""
    key, (first, *_), _ = _key_without_n1(lab)
    request, number, _ = _read(node, lab, key)
    node.deliver(first, lab.Have(number, OLD))
    node.advance_time(DEADLINE_MS)
    assert not node.has_succeeded(request), (
        f"Only the home node {first} replied to a read, and after a while n1 answered it"
    )
