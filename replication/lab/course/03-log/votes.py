"""Tests of Raft's election restriction: a replica votes only for an up-to-date log (§5.4.1)."""

from replication.lab.elections import (
    one_vote_in_each_term,
    vote_never_expires,
    vote_survives_every_crash,
)
from replication.lab.scripted import message_step, require

LATE_TERM = 1_000_000  # above any term that n1 reaches while it is isolated


def _append_two_entries(node, lab):
    """Deliver two entries of term 2; return whether n1 confirmed them."""
    sent = node.deliver("n2", lab.Append(2, 0, 0, [lab.Entry(2), lab.Entry(2)], 0))
    return ("n2", lab.Appended(2, 2)) in sent


def _has_vote(sent):
    return any(type(message).__name__ == "Vote" for _, message in sent)


def _election_messages(lab):
    """Return functions that build a vote request and a heartbeat for a term."""
    return lambda term: lab.Ask(term, 9, 9), lambda term: lab.Append(term, 0, 0, [], 0)


def shorter_log_gets_no_vote(node, lab):
    """Raft §5.4.1: if the last terms are equal, the longer log is more up to date."""
    has_confirmed = _append_two_entries(node, lab)
    has_voted = _has_vote(node.deliver("n3", lab.Ask(3, last_index=1, last_term=2)))
    require(
        has_confirmed or not has_voted,
        "n1 has an empty log, and did not confirm the first two entries that a leader sent",
        "The placeholder at index 0 always matches. Does a follower append the entries after it?",
    )
    assert not has_voted, (
        "n1 has two entries of term 2 and voted for n3, which has only one. "
        "If the second was committed, it is lost now"
    )


def longer_log_of_earlier_term_gets_no_vote(node, lab):
    """Raft §5.4.1: compare the terms of the last entries first."""
    _append_two_entries(node, lab)
    assert not _has_vote(node.deliver("n3", lab.Ask(3, last_index=5, last_term=1))), (
        "n1 has an entry of term 2 and voted for n3, whose last entry is of term 1. "
        "n3 has more entries, but none that were committed in term 2"
    )


def up_to_date_log_gets_vote(node, lab):
    """Raft §5.4.1: vote if the candidate's log is at least as up to date as your own."""
    _append_two_entries(node, lab)
    assert _has_vote(node.deliver("n3", lab.Ask(3, last_index=2, last_term=2))), (
        "n1 did not vote for n3, whose log is as up to date as its own. No leader can be elected "
        "this way"
    )
    assert _has_vote(node.deliver("n4", lab.Ask(4, last_index=1, last_term=3))), (
        "n1 did not vote for n4, whose last entry has a later term than its own"
    )


def log_survives_restart(node, lab):
    """A follower must write entries to disk before it acknowledges them."""
    _append_two_entries(node, lab)
    node.restart()
    assert not _has_vote(node.deliver("n3", lab.Ask(3, last_index=1, last_term=2))), (
        "n1 acknowledged two entries, restarted, and voted for n3, which has only one. If the "
        "second was committed, it is lost now"
    )


def no_interleaving_yields_second_vote(node, lab):
    """An up-to-date log is not enough for a vote. One vote per term still applies."""
    one_vote_in_each_term(node, *_election_messages(lab))


def vote_is_on_disk_before_it_is_sent(node, lab):
    """Which two values must be on disk before a replica sends Ask or Vote?"""
    vote_survives_every_crash(node, *_election_messages(lab))


def vote_lasts_as_long_as_its_term(node, lab):
    """Only a later term allows a new vote. Neither an Append nor the passing of time does."""
    vote_never_expires(node, *_election_messages(lab))


def entries_are_on_disk_before_they_are_confirmed(node, lab):
    """Appended promises that the entries and the term survive a crash."""
    first, second = lab.Entry(2), lab.Entry(2)
    for log in ([], [first], [lab.Entry(1)] * 3):
        node.reset()
        if log:
            node.deliver("n2" if log[0] == first else "n4", lab.Append(log[0].term, 0, 0, log, 0))
        for sent in node.crashes(message_step("n2", lab.Append(2, 0, 0, [first, second], 0))):
            if ("n2", lab.Appended(2, 2)) in sent:
                replies = node.deliver("n4", lab.Append(1, 0, 0, [], 0))
                assert ("n4", lab.Appended(1, 0)) not in replies, (
                    "n1 acknowledged entries of term 2, restarted, and follows the leader of term 1"
                )
                assert not _has_vote(node.deliver("n3", lab.Ask(3, last_index=1, last_term=2))), (
                    "n1 acknowledged two entries, restarted, and voted for n3, which has only one"
                )


def log_never_expires(node, lab):
    """An entry may be committed although this replica has not heard so. Only a conflicting entry
    removes it.
    """
    _append_two_entries(node, lab)
    for outage in node.outages():
        assert not _has_vote(node.deliver("n3", lab.Ask(LATE_TERM, last_index=1, last_term=2))), (
            f"n1 acknowledged two entries, {outage}, and voted for n3, which has only one"
        )
