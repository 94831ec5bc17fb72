"""Invariants of Raft's leader election (§5.2), for the labs on elections and on the log.

A replica's term is inferred from its messages, so it does not matter how a solution stores it.
"""

from collections import defaultdict

from replication.lab.events import Violation, join_names


def _leader_message(lab):
    return vars(lab).get("Heartbeat") or lab.Append


def one_vote_per_term(run, lab):
    """When may a replica forget its vote? Only a later term allows a new one, restart or not."""
    votes = {}  # by voter and term
    for event in run.events:
        for to, message in event.sent:
            if isinstance(message, lab.Ask | lab.Vote):
                candidate = event.node if isinstance(message, lab.Ask) else to
                first = votes.setdefault((event.node, message.term), candidate)
                if first != candidate:
                    raise Violation(
                        event,
                        f"{event.node} voted for {first} and for {candidate} in term "
                        f"{message.term}",
                    )


def term_never_decreases(run, lab):
    """Is the term on disk? Is every message from an earlier term ignored?"""
    terms = defaultdict(int)
    binding = lab.Ask | lab.Vote | _leader_message(lab) | getattr(lab, "Appended", lab.Vote)
    for event in run.events:
        node = event.node
        if isinstance(event.message, _leader_message(lab)) and not event.crash:
            terms[node] = max(terms[node], event.message.term)
        for _, message in event.sent:
            if isinstance(message, binding):
                if message.term < terms[node]:
                    raise Violation(
                        event,
                        f"{node} was in term {terms[node]} and then sent "
                        f"{type(message).__name__} for term {message.term}",
                    )
                terms[node] = message.term


def leader_has_majority_of_its_term(run, lab):
    """Count each voter once, and compare with the number of members."""
    candidacies = {}  # node -> the term of its latest Ask
    voters = defaultdict(set)  # by candidate and term
    leaders = set()
    for event in run.events:
        node = event.node
        for _, ask in event.sent_of(lab.Ask):
            candidacies[node] = ask.term
        if isinstance(event.message, lab.Vote):
            voters[node, event.message.term].add(event.sender)
        if event.role != "leader":
            leaders.discard(node)
        elif node not in leaders:
            leaders.add(node)
            term = candidacies.get(node, 0)
            if len(voters[node, term]) + 1 < run.majority:
                raise _too_few_votes(run, event, term, voters)
        for _, message in event.sent_of(_leader_message(lab)):
            if len(voters[node, message.term]) + 1 < run.majority:
                raise Violation(
                    event,
                    f"{node} sent {type(message).__name__} in term {message.term}, which it did "
                    "not win",
                    "Which timer runs on a leader, and where is it stopped?",
                )


def _too_few_votes(run, event, term, voters):
    node = event.node
    message = (
        f"{node} became leader in term {term} with the votes of "
        f"{join_names({node, *voters[node, term]})} only, out of {len(run.members)} replicas"
    )
    earlier = {voter for past in range(term) for voter in voters[node, past]} - voters[node, term]
    if not earlier:
        return Violation(event, message)
    return Violation(
        event,
        f"{message}. {join_names(earlier)} had voted for it in an earlier term",
        "A vote counts only in its own term. Does each election start with an empty set of "
        "votes, and is a delayed Vote ignored?",
    )


def majority_elects_candidate(run, lab):
    """Where does a candidate forget the votes that it has received?"""
    elections = {}  # candidate -> its term and its voters
    for event in run.events:
        node = event.node
        if isinstance(event.message, lab.Vote) and node in elections:
            term, voters = elections[node]
            if event.message.term == term:
                voters.add(event.sender)
            if len(voters) >= run.majority and event.role == "candidate":
                raise Violation(
                    event,
                    f"{node} has the votes of {join_names(voters)} in term {term}, a majority of "
                    f"{len(run.members)}, and did not become leader",
                )
        if event.role != "candidate":
            elections.pop(node, None)
        for _, ask in event.sent_of(lab.Ask):
            if elections.get(node, (0,))[0] != ask.term:
                elections[node] = ask.term, {node}


def current_leader_is_followed(run, lab):
    """A candidate that hears from the leader of its own term has lost the election. It becomes a
    follower, and passes the leader to self.become.
    """
    highest = dict.fromkeys(run.members, 0)  # the highest term that a replica can know of
    roles = {}
    for event in run.events:
        node, message = event.node, event.message
        if event.cause is not None:
            term = highest[event.sender] if message is None else message.term
            highest[node] = max(highest[node], term)
        highest[node] = max([highest[node], *(ask.term for _, ask in event.sent_of(lab.Ask))])
        is_current = isinstance(message, _leader_message(lab)) and message.term == highest[node]
        if is_current and (event.role, event.leader) != ("follower", event.sender):
            raise Violation(
                event,
                f"{node} was a {roles[node]} and received {type(message).__name__} from "
                f"{event.sender}, the leader of the current term {message.term}, but does not "
                "follow it",
            )
        roles[node] = event.role
