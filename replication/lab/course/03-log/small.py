"""Tests the extra requirement that the leader sends a long log in small batches."""

from replication.lab.elections import start_election
from replication.lab.system_model import REACTION_MS


def long_log_is_sent_in_batches(node, lab):
    term = start_election(node)
    for voter in ("n2", "n3", "n4"):
        node.deliver(voter, lab.Vote(term))
    for number in range(10):
        node.put(f"k{number}", b"v")
    match_index, keys = 0, set()
    for _ in range(20):
        reply = lab.Appended(term, match_index) if match_index else lab.Differs(term, 1)
        sent = node.deliver("n2", reply)
        sent += node.advance_time(REACTION_MS)
        to_n2 = [message for to, message in sent if to == "n2" and isinstance(message, lab.Append)]
        longest = max((len(message.entries) for message in to_n2), default=0)
        assert longest <= 3, f"n1 sent {longest} entries in one message"
        match_index = max(
            [match_index, *(append.previous_index + len(append.entries) for append in to_n2)]
        )
        keys |= {entry.key for append in to_n2 for entry in append.entries if entry.value}
        if len(keys) == 10:
            return
    raise AssertionError(f"n2 has {len(keys)} of 10 writes, and n1 stopped sending")
