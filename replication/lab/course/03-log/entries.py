"""Tests of log replication, with the student's replica (n1) as a follower and as the leader."""

from replication.lab.elections import start_election
from replication.lab.fault_model import OUTAGE_MS
from replication.lab.scripted import (
    RESTART_STEP,
    HintedFailure,
    message_step,
    require,
    step_sequences,
)
from replication.replica import MS, Value

BATCH_MS = 60  # a leader may hold an entry back until its next heartbeat
LATE_TERM = 1_000_000  # above any term that n1 reaches while it is isolated
WRITERS = 1_200


def _make_entry(lab, term, data, writer="c1", number=1):
    return lab.Entry(term, "k", Value(data, writer, number))


def _stored_data(node):
    stored = node.values.get("k")
    return stored and stored.data


def _grant_votes(node, lab):
    """Let n1 start an election and receive three votes; return its term."""
    term = start_election(node)
    for voter in ("n2", "n3", "n4"):
        node.deliver(voter, lab.Vote(term))
    return term


def _elect_n1(node, lab):
    """Make n1 the leader; return its term."""
    term = _grant_votes(node, lab)
    require(
        node.role == "leader",
        f"n1 has four votes of five in term {term} and did not become leader",
        "The election is that of lab 2. Which part of it have you changed?",
    )
    return term


def _write(node, lab, data, key="k"):
    """Submit a write to the leader n1; return its request id and the index of its entry.

    A leader may send the entry only with a heartbeat, or once the earlier entries are confirmed.
    """
    request, sent = node.put(key, data)
    for _ in range(3):
        appends = [m for _, m in [*sent, *node.advance_time(BATCH_MS)] if isinstance(m, lab.Append)]
        for append in appends:
            for index, entry in enumerate(append.entries, append.previous_index + 1):
                if entry.value is not None and entry.value.data == data:
                    return request, index
        sent = []
        for append in appends[-1:]:
            sent = _confirm(node, lab, append.term, append.previous_index + len(append.entries))
    raise HintedFailure(
        "The leader n1 accepted a write, and sent no Append that contains it",
        "A leader appends a request to its log, and sends the entry to its followers.",
    )


def _confirm(node, lab, term, index):
    """Let n2 and n3 confirm the entries up to ``index``; return the messages that n1 sends."""
    return [sent for peer in ("n2", "n3") for sent in node.deliver(peer, lab.Appended(term, index))]


def majority_is_three_distinct_replicas(node, lab):
    """Count the distinct replicas that store the entry, including the leader."""
    term = _elect_n1(node, lab)
    request, last = _write(node, lab, b"a")
    for _ in range(2):
        node.deliver("n2", lab.Appended(term, last))
        assert not node.has_succeeded(request), (
            "n1 acknowledged an entry that only n1 and n2 store. Two of five are not a majority, "
            "however often n2 replies"
        )
    node.deliver("n3", lab.Appended(term, last))
    assert node.has_succeeded(request), (
        "The leader n1, n2 and n3 store an entry. That is a majority of five, but n1 did not "
        "commit it: does it count itself?"
    )


def read_waits_for_majority(node, lab):
    """How can a leader confirm that it has not been deposed?"""
    _elect_n1(node, lab)
    request, _ = node.get("k")
    assert not node.has_succeeded(request), (
        "n1 answered a read although no follower has replied since its election. It cannot know "
        "whether it is still the leader"
    )


def uncommitted_entry_is_not_applied(node, lab):
    """Raft figure 2, AppendEntries rule 5: apply entries only up to the leader's commit index."""
    node.deliver("n2", lab.Append(1, 0, 0, [_make_entry(lab, 1, b"a")], 0))
    assert _stored_data(node) is None, "n1 applied an entry beyond the leader's commit index"
    node.deliver("n2", lab.Append(1, 1, 1, [], 1))
    require(
        _stored_data(node) == b"a",
        "n1 did not apply an entry that the leader had committed",
        "Where does a follower advance its commit index, and apply the entries up to it?",
    )


def delayed_append_does_not_truncate(node, lab):
    """Raft figure 2, AppendEntries rule 3: truncate the log only at a conflicting entry."""
    first, second = _make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", number=2)
    node.deliver("n2", lab.Append(1, 0, 0, [first, second], 0))
    node.deliver("n2", lab.Append(1, 0, 0, [first], 0))
    node.deliver("n2", lab.Append(1, 2, 1, [], 2))
    assert _stored_data(node) == b"b", (
        "n1 had acknowledged two entries. A delayed Append with only the first made it truncate "
        "the second"
    )


def conflict_truncates_later_entries(node, lab):
    """Raft figure 2, AppendEntries rule 3: delete the conflicting entry and all that follow it."""
    old = [_make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", number=2)]
    node.deliver("n2", lab.Append(1, 0, 0, old, 0))
    node.deliver("n3", lab.Append(2, 0, 0, [_make_entry(lab, 2, b"c", writer="c2")], 0))
    node.deliver("n3", lab.Append(2, 2, 1, [], 2))
    assert _stored_data(node) is None, (
        "n1 replaced its first entry with a new leader's entry, but kept the second, which "
        "followed the replaced one"
    )


def append_requires_matching_previous_entry(node, lab):
    """Raft figure 2, AppendEntries rule 2: the previous entry must match in index and term."""
    node.deliver("n2", lab.Append(1, 0, 0, [_make_entry(lab, 1, b"a")], 0))
    for index, term in ((1, 2), (5, 1)):
        entry = _make_entry(lab, 3, b"c", writer="c2")
        sent = node.deliver("n3", lab.Append(3, index, term, [entry], 0))
        assert not any(isinstance(message, lab.Appended) for _, message in sent), (
            f"n1 has one entry, of term 1. A leader sent entries that follow index {index} of term "
            f"{term}, and n1 accepted them"
        )


def unverified_entries_are_not_confirmed(node, lab):
    """Up to which index does this message prove that the two logs match?"""
    old = [_make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", number=2)]
    node.deliver("n2", lab.Append(1, 0, 0, old, 0))
    sent = node.deliver("n3", lab.Append(2, 1, 1, [], 0))
    confirmed = [message.index for _, message in sent if isinstance(message, lab.Appended)]
    assert max(confirmed, default=0) <= 1, (
        "The leader of term 2 checked only entry 1. n1 replied that its log matches up to entry "
        f"{confirmed[0]}, but entry 2 came from an earlier leader"
    )


def unverified_entries_are_not_committed(node, lab):
    """Raft figure 2, AppendEntries rule 5: the last new entry caps the commit index."""
    old = [_make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", number=2)]
    node.deliver("n2", lab.Append(1, 0, 0, old, 0))
    node.deliver("n3", lab.Append(2, 1, 1, [], 2))
    assert _stored_data(node) == b"a", (
        "The leader of term 2 has commit index 2, but checked only entry 1 of n1's log. n1 "
        "applied its own entry 2, which may differ from the leader's"
    )


def retried_write_is_applied_once(node, lab):
    """`value.writer` and `value.number` identify a write."""
    a, b = _make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", writer="c2")
    node.deliver("n2", lab.Append(1, 0, 0, [a, b, a], 3))
    assert _stored_data(node) == b"b", (
        "c1 wrote a, c2 wrote b, and then c1 retried its write because it got no response. n1 "
        "applied it twice, and b was lost"
    )


def every_interleaving_yields_same_state(node, lab):
    """Which of these steps loses data? Only the disk survives a restart."""
    a, b = _make_entry(lab, 1, b"a"), _make_entry(lab, 1, b"b", writer="c2")
    steps = (
        message_step("n2", lab.Append(1, 0, 0, [a], 0)),
        message_step("n2", lab.Append(1, 1, 1, [b, a], 1)),
        message_step("n2", lab.Append(1, 3, 1, [], 3)),
        RESTART_STEP,
    )
    last = message_step("n2", lab.Append(1, 0, 0, [a, b, a], 3))
    for moves in node.run_sequences((*sequence, last) for sequence in step_sequences(steps, 3)):
        stored = getattr(moves[-1].values.get("k"), "data", None)
        assert stored == b"b", (
            "c1 wrote a, c2 wrote b, and c1 retried its write. All entries are committed, but n1 "
            f"stores {stored} instead of b'b'. {moves[-1].trace}"
        )


def leader_persists_own_entries(node, lab):
    """A leader counts itself toward the majority. What must it do first?"""
    term = _elect_n1(node, lab)
    _, last = _write(node, lab, b"a")
    node.restart()
    sent = node.deliver("n3", lab.Ask(term + 1, last - 1, term))
    assert not any(isinstance(message, lab.Vote) for _, message in sent), (
        "As leader, n1 appended an entry and counted itself as storing it. Then it restarted and "
        "voted for n3, which lacks the entry"
    )


def overwritten_entry_is_not_acknowledged(node, lab):
    """A request waits for its own entry, not for an index."""
    term = _elect_n1(node, lab)
    request, last = _write(node, lab, b"mine")
    others = [
        _make_entry(lab, term + 1, b"other", writer="c2", number=i) for i in range(1, last + 1)
    ]
    node.deliver("n2", lab.Append(term + 1, 0, 0, others, last))
    assert node.answers.get(request) != b"", (
        f"n1 appended a write at index {last} and was deposed. The new leader committed a "
        "different entry at that index, and n1 acknowledged the overwritten write"
    )


def undecided_write_is_not_refused(node, lab):
    """self.refuse means that the request had no effect and never will."""
    term = _elect_n1(node, lab)
    request, _ = node.put("k", b"a")
    node.deliver("n2", lab.Ask(term + 1, 9, 9))
    assert request not in node.answers, (
        "As leader, n1 sent an entry to all followers. Then n2 requested votes in a later term, "
        "and n1 refused the write: n2 may have the entry and commit it"
    )


def earlier_term_entry_is_not_committed_by_counting(node, lab):
    """Raft §5.4.2, figure 8."""
    node.deliver("n2", lab.Append(2, 0, 0, [_make_entry(lab, 2, b"a")], 0))
    term = _grant_votes(node, lab)
    for follower in ("n2", "n3"):
        node.deliver(follower, lab.Appended(term, 1))
    assert _stored_data(node) is None, (
        f"n1 is leader in term {term} and committed an entry of term 2 because three of five store "
        "it. A node with an entry of term 3 could still be elected and overwrite it (figure 8)"
    )
    _, last = _write(node, lab, b"b", "other")
    _confirm(node, lab, term, last)
    assert _stored_data(node) == b"a", (
        "Three of five replicas store an entry of the leader's current term, but n1 did not "
        "commit the entry before it"
    )


def restarted_leader_is_follower(node, lab):
    """Which role does a replica have after a restart? Replies to its earlier messages may still
    arrive.
    """
    term = _grant_votes(node, lab)
    node.restart()
    for follower in ("n2", "n3"):
        node.deliver(follower, lab.Appended(term, 1))
    assert node.role == "follower", (
        "n1 was leader, restarted, and is not a follower although no new election took place"
    )


def read_needs_confirmations_newer_than_itself(node, lab):
    """A reply shows only that n1 was the leader when the reply was sent. Which replies cannot have
    been sent before the read arrived?
    """
    for state in ("on its way", "already committed"):
        node.reset()
        term = _elect_n1(node, lab)
        _, last = _write(node, lab, b"a")
        if state == "already committed":
            _confirm(node, lab, term, last)
        request, _ = node.get("k")
        _confirm(node, lab, term, last)
        assert not node.has_succeeded(request), (
            f"A read arrived when entry {last} was {state}. n1 answered it although n2 and n3 "
            "confirmed nothing later. They may have sent those replies before the read began, and "
            "elected another leader since: the read may be stale"
        )


def retry_waits_for_commit(node, lab):
    """An entry in the log may still be overwritten. When may a retry be acknowledged?"""
    _elect_n1(node, lab)
    first, _ = node.put("k", b"a")
    retry, _ = node.retry(first, "k", b"a")
    assert not node.has_succeeded(retry), (
        "A client retried a write that is in the log of the leader n1, but on no follower. n1 "
        "acknowledged the retry, although the write is not committed"
    )


def late_retry_is_applied_once(node, lab):
    """A retry can arrive after any time and any number of other writes. Each writer's last number
    must be kept for good.
    """
    a = _make_entry(lab, 1, b"a")
    others = [_make_entry(lab, 1, b"b", writer=f"w{number}") for number in range(WRITERS)]
    node.deliver("n2", lab.Append(1, 0, 0, [a, *others, a], WRITERS + 2))
    assert _stored_data(node) == b"b", (
        f"c1 wrote a, {WRITERS:,} other clients wrote b, and c1 retried. n1 applied a twice"
    )
    node.reset()
    node.deliver("n2", lab.Append(1, 0, 0, [a, others[0]], 2))
    retry = lab.Entry(LATE_TERM, "k", Value(b"a", "c1", 1, OUTAGE_MS * MS))
    for outage in node.outages():
        node.deliver("n2", lab.Append(LATE_TERM, 2, 1, [retry], 3))
        assert _stored_data(node) == b"b", (
            f"c1 wrote a, another client wrote b, and n1 {outage}. Then c1 retried its write, and "
            f"n1 stores {_stored_data(node)} instead of b'b'"
        )


def silent_followers_still_count(node, lab):
    """However long followers are silent, they may be alive, have the entry and elect a leader."""
    term = _elect_n1(node, lab)
    write, last = _write(node, lab, b"a")
    read, _ = node.get("k")
    for outage in node.outages():
        assert not node.has_refused(write), (
            f"The leader n1 sent an entry, {outage}, and refused the write: it may be committed"
        )
        requests = [write, read]
        if node.role == "leader":
            requests += [node.put("k", b"b")[0], node.get("k")[0]]
            node.deliver("n2", lab.Appended(term, last))
        has_committed = _stored_data(node) or any(map(node.has_succeeded, requests))
        assert not has_committed, (
            f"The leader n1 {outage}, and committed or answered a request without a majority"
        )
