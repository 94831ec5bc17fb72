"""Check that gossip terminates when n1 receives the same rumour repeatedly."""

from replication.lab.scripted import MEMBERS, message_step
from replication.replica import Value


def known_rumour_is_not_forwarded(node, lab):
    """What should a replica do with a rumour that it already knows?"""
    rumour = lab.Rumour("k", Value(b"v", "c1", 1, 1))
    [moves] = node.run_sequences([[message_step(peer, rumour) for peer in MEMBERS[1:]]])
    forwarded = [any(isinstance(message, lab.Rumour) for _, message in move.sent) for move in moves]
    assert not all(forwarded), (
        f"n1 received the same rumour {len(forwarded)} times and forwarded it each time. If all "
        f"replicas do so, the number of messages grows without bound. {moves[-1].trace}"
    )
