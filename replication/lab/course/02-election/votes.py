"""Tests of how the student's replica (n1) grants votes and counts them."""

from replication.lab.elections import one_vote_in_each_term


def _has_vote(sent):
    return any(type(message).__name__ == "Vote" for _, message in sent)


def one_vote_per_term(node, lab):
    """What must a replica remember about the vote that it granted?"""
    assert _has_vote(node.deliver("n2", lab.Ask(2))), (
        "n2 requested n1's vote in term 2, and n1 did not grant it"
    )
    assert not _has_vote(node.deliver("n3", lab.Ask(2))), "n1 voted for n2 and for n3 in term 2"
    assert _has_vote(node.deliver("n3", lab.Ask(3))), (
        "n1 voted for n2 in term 2 and then rejected n3 in term 3. A vote is valid for one term "
        "only"
    )


def vote_survives_restart(node, lab):
    """What must be on disk before a replica answers Ask (RequestVote)?"""
    node.deliver("n2", lab.Ask(2))
    node.restart()
    assert not _has_vote(node.deliver("n3", lab.Ask(2))), (
        "n1 voted for n2 in term 2, restarted, and voted for n3 in term 2"
    )


def stale_vote_request_is_rejected(node, lab):
    """Ignore every message from an earlier term."""
    node.deliver("n2", lab.Heartbeat(5))
    assert not _has_vote(node.deliver("n3", lab.Ask(4))), (
        "n1 was in term 5 and voted for n3 in term 4"
    )


def _start_election(node):
    """Advance time until n1 requests votes; return its term."""
    for _ in range(100):
        requests = [
            message for _, message in node.advance_time(100) if type(message).__name__ == "Ask"
        ]
        if requests:
            return requests[-1].term
    raise AssertionError("n1 received no heartbeat for 10 s and did not become a candidate")


def majority_is_three_distinct_voters(node, lab):
    """Votes may be duplicated. Count distinct voters, and compare with the number of members."""
    term = _start_election(node)
    node.deliver("n2", lab.Vote(term))
    assert node.role != "leader", (
        f"n1 became leader in term {term} with two votes of five, its own and n2's. The other "
        "three could elect another leader"
    )
    node.deliver("n2", lab.Vote(term))
    assert node.role != "leader", (
        f"n2's vote in term {term} arrived twice, and n1 counted it twice: it became leader with "
        "two votes of five"
    )
    node.deliver("n3", lab.Vote(term))
    assert node.role == "leader", (
        f"n1 has three votes of five in term {term} and did not become leader"
    )


def stale_votes_do_not_count(node, lab):
    """Messages may be delayed. Which term was the vote for?"""
    first = _start_election(node)
    second = _start_election(node)
    for voter in ("n2", "n3"):
        node.deliver(voter, lab.Vote(first))
    assert node.role != "leader", f"n1 became leader in term {second} with votes from term {first}"


def no_interleaving_yields_second_vote(node, lab):
    """A candidate votes for itself. Which two values must be on disk, and when?"""
    one_vote_in_each_term(node, lab.Ask, lab.Heartbeat)


def stale_heartbeat_is_ignored(node, lab):
    """Ignore every message from an earlier term."""
    _start_election(node)
    term = _start_election(node)
    node.deliver("n2", lab.Heartbeat(term - 1))
    assert node.role == "candidate", (
        f"n1 was a candidate in term {term}, and stepped down for a heartbeat from term {term - 1}"
    )


def deposed_leader_steps_down(node, lab):
    """Which timer runs on a leader, and where is it stopped?"""
    term = _start_election(node)
    for voter in ("n2", "n3"):
        node.deliver(voter, lab.Vote(term))
    node.deliver("n4", lab.Heartbeat(term + 1))
    assert node.role != "leader", (
        f"n1 was leader in term {term} and did not step down for n4, the leader of term {term + 1}"
    )
    sent = node.advance_time(150)
    assert not any(isinstance(message, lab.Heartbeat) for _, message in sent), (
        f"n1 was leader in term {term}. n4 is leader in term {term + 1}, and n1 still sends "
        "heartbeats"
    )
