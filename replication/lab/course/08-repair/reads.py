"""Checks of quorum reads and read repair, with n1 as the coordinator."""

from replication.lab.scripted import MEMBERS
from replication.replica import Value

OLD, NEW = Value(b"old", "c1", 1, 1), Value(b"new", "c1", 2, 2)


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


def fallback_node_does_not_count_for_reads(node, lab):
    """What does a node know about a key if it is not in the key's preference list?"""
    key, (first, *_), others = _key_without_n1(lab)
    request, sent = node.get(key)
    number = sent[0][1].request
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
    key, (first, second, third), _ = _key_without_n1(lab)
    request, asked = node.get(key)
    number = asked[0][1].request
    sent = node.deliver(first, lab.Have(number, OLD))
    sent += node.deliver(second, lab.Have(number, NEW))
    answer = node.answers.get(request)
    assert answer == b"new", (
        f"{first} had an old value and {second} a newer one, and n1 returned {answer}"
    )
    assert _values_sent_to(sent, first) == [NEW], (
        f"{first} had an old value and {second} a newer one. n1 answered the client, and sent "
        f"{first} {_values_sent_to(sent, first) or 'nothing'} as read repair"
    )
    assert not _values_sent_to(sent, second), (
        f"{second} already had the newest value, but n1 sent it a repair"
    )
    sent = node.deliver(third, lab.Have(number, None))
    assert _values_sent_to(sent, third) == [NEW], (
        f"{third} had no value and replied after the client got its response. n1 did not repair it"
    )
