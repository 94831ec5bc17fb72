"""Tests of fencing and leases, with the student's replica (n1) as a backup and as the primary."""

from replication.lab.scripted import HintedFailure, message_step, require, wait_step
from replication.lab.system_model import REACTION_MS
from replication.replica import Value

LEASE_MS = 300
TAKEOVER_WAIT_MAX_MS = 3_000
LATE_EPOCH = 1_000_003  # belongs to n4, and is above any epoch that n1 reaches while it is isolated


def _make_copy(lab, epoch, number, data):
    state = lab.State(epoch, number, {"k": Value(data, "c1", number, number)})
    return lab.Copy(epoch, state, 0)


def _stored_data(node):
    stored = node.values.get("k")
    return stored and stored.data


def _has_follow(sent):
    return any(type(message).__name__ == "Follow" for _, message in sent)


def _of_kind(sent, kind):
    return [message for _, message in sent if isinstance(message, kind)]


def _confirms(sent, lab, epoch):
    return any(copied.epoch == epoch for copied in _of_kind(sent, lab.Copied))


def _start_takeover(node, lab, after_epoch=0):
    """Wait until n1 tries to take over in an epoch above ``after_epoch``; return that epoch."""
    for _ in range(TAKEOVER_WAIT_MAX_MS // 100):
        for takeover in _of_kind(node.advance_time(100), lab.TakeOver):
            if takeover.epoch > after_epoch:
                return takeover.epoch
    raise HintedFailure(
        "n1 heard from no primary for 3 s, and did not try to take over in a new epoch",
        "Is the failover timer running whenever a replica is not the primary?",
    )


def _write(node, lab, data):
    """Submit a write; return its request id and the Copy that n1 sends for it."""
    request, sent = node.put("k", data)
    copies = _of_kind(sent, lab.Copy)
    require(
        copies,
        "The primary n1 received a write, and sent no Copy",
        "The primary sends each write to its backups at once.",
    )
    return request, copies[-1]


def _acknowledge(node, lab, copy):
    for backup in ("n2", "n3"):
        node.deliver(backup, lab.Copied(copy.epoch, copy.state.number, copy.sent_ns))


def _promote_n1(node, lab):
    """Make n1 the primary, with n2 and n3 as backups; return the Copy that it sends them."""
    epoch = _start_takeover(node, lab)
    sent = node.deliver("n2", lab.Follow(epoch, lab.State(0, 0, {})))
    sent += node.deliver("n3", lab.Follow(epoch, lab.State(0, 0, {})))
    copies = [message for _, message in sent if isinstance(message, lab.Copy)]
    require(
        copies,
        f"n2 and n3 follow n1 in epoch {epoch}, but n1 did not become primary and send a Copy",
        "Fencing rejects only earlier epochs. A message from the current one is valid.",
    )
    return copies[0]


def _promote_n1_with_lease(node, lab):
    copy = _promote_n1(node, lab)
    _acknowledge(node, lab, copy)
    return copy


def read_returns_only_replicated_writes(node, lab):
    """Which write does the read return, and which backups store it?"""
    _promote_n1_with_lease(node, lab)
    node.put("k", b"new")
    request, _ = node.get("k")
    assert node.answers.get(request) != b"new", (
        "A read on n1 returned a write that no backup has yet. If n1 crashes now, the value is lost"
    )


def stale_primary_is_fenced(node, lab):
    """Which field of a message shows that its sender was deposed?"""
    node.deliver("n3", _make_copy(lab, 2, 1, b"new"))
    sent = node.deliver("n2", _make_copy(lab, 1, 9, b"old"))
    assert _stored_data(node) == b"new", (
        "n1 is in epoch 2 and accepted a Copy from the primary of epoch 1"
    )
    assert not _confirms(sent, lab, 1), (
        "n1 is in epoch 2 and acknowledged a Copy from the primary of epoch 1"
    )


def fencing_survives_restart(node, lab):
    """What must a backup keep on disk to reject a deposed primary?"""
    node.deliver("n3", _make_copy(lab, 2, 1, b"new"))
    node.restart()
    sent = node.deliver("n2", _make_copy(lab, 1, 9, b"old"))
    assert not _confirms(sent, lab, 1), (
        "n1 was in epoch 2, restarted, and answered the primary of epoch 1"
    )


def backup_honours_lease(node, lab):
    """A backup must reject other candidates for at least as long as the lease lasts."""
    node.deliver("n2", _make_copy(lab, 1, 1, b"a"))
    node.advance_time(LEASE_MS - 5)
    assert not _has_follow(node.deliver("n3", lab.TakeOver(2))), (
        "n1 heard from its primary 295 ms ago and follows a new one. The old primary still serves "
        "reads: its lease has not expired"
    )
    sent = []
    for attempt in range(3):  # a backup may add a margin for clock drift
        node.advance_time(50)
        sent += node.deliver("n4", lab.TakeOver(1003 + 100 * attempt))
    require(
        _has_follow(sent),
        "The lease of n1's primary has expired, but n1 does not follow a new candidate",
        "When does a backup's lease end, and which messages may renew it?",
    )


def lease_survives_restart(node, lab):
    """What does a backup know about the current lease after a restart?"""
    node.deliver("n2", _make_copy(lab, 1, 1, b"a"))
    node.advance_time(20)
    node.deliver("n2", _make_copy(lab, 1, 1, b"a"))  # a heartbeat renews the lease too
    node.restart()
    node.advance_time(LEASE_MS - 5)
    assert not _has_follow(node.deliver("n3", lab.TakeOver(2))), (
        "n1 heard from its primary 295 ms ago, restarted, and follows a new one. It cannot know "
        "when it last granted a lease, but it knows when it started"
    )


def lease_starts_when_copy_is_sent(node, lab):
    """Does the lease start when the Copy is sent, or when the reply arrives?"""
    copy = _promote_n1(node, lab)
    node.advance_time(LEASE_MS - 50)
    _acknowledge(node, lab, copy)
    node.advance_time(50)
    request, _ = node.get("k")
    assert not node.has_succeeded(request), (
        "Two backups acknowledged a Copy that n1 sent 303 ms ago, and nothing since. The lease "
        "has expired, but n1 still served a read"
    )


def primary_serves_reads_during_lease(node, lab):
    """Which backups have granted an unexpired lease? Are they a majority, counting the primary?"""
    _promote_n1_with_lease(node, lab)
    request, sent = node.get("k")
    if request not in node.answers:  # it may confirm the read with a round of messages instead
        for copy in _of_kind(sent + node.advance_time(REACTION_MS), lab.Copy):
            _acknowledge(node, lab, copy)
    assert node.succeeds(request), (
        "n1 is the primary, and two of four backups acknowledge each Copy, but it does not serve "
        "reads"
    )


def duplicate_acknowledgement_counts_once(node, lab):
    """Count replicas, not messages."""
    _promote_n1_with_lease(node, lab)
    request, copy = _write(node, lab, b"new")
    number = copy.state.number
    for _ in range(3):
        node.deliver("n2", lab.Copied(copy.epoch, number, copy.sent_ns))
    assert not node.has_succeeded(request), (
        "n2 acknowledged a write three times, and n1 acknowledged it to the client. Only two of "
        "five replicas store it"
    )
    node.deliver("n3", lab.Copied(copy.epoch, number, copy.sent_ns))
    require(
        node.succeeds(request),
        "n1, n2 and n3 store a write, three of five, but n1 did not acknowledge it",
        "Does the primary count itself? Which waiting requests does a Copied complete?",
    )


def new_primary_adopts_newest_state(node, lab):
    """Majorities overlap: if a majority stores a write, one of the new primary's voters has it."""
    newest = lab.State(2, 5, {"k": Value(b"v", "c1", 1, 1)})
    older = lab.State(2, 2, {}), lab.State(1, 10**12, {})
    for states in (order for old in older for order in ([newest, old], [old, newest])):
        node.reset()
        epoch = _start_takeover(node, lab)
        sent = []
        for backup, state in zip(("n2", "n3"), states, strict=True):
            sent += node.deliver(backup, lab.Follow(epoch, state))
        assert all("k" in copy.state.values for copy in _of_kind(sent, lab.Copy)), (
            "n1 became primary. One of its two voters has a write that n1 lacks. That write may "
            "have been acknowledged, and is lost now"
        )


def overwritten_write_is_not_acknowledged(node, lab):
    """A pending request belongs to one epoch."""
    _promote_n1(node, lab)
    request, _ = node.put("k", b"mine")
    node.deliver("n2", _make_copy(lab, 101, 1, b"other"))
    _promote_n1_with_lease(node, lab)
    for data in (b"a", b"b"):
        _acknowledge(node, lab, _write(node, lab, data)[1])
    assert node.answers.get(request) != b"", (
        "n1 accepted a write and was replaced by a primary that lacked it. Then n1 became primary "
        "again and acknowledged the lost write"
    )


def undecided_write_is_not_refused(node, lab):
    """self.refuse means that the request had no effect and never will."""
    _promote_n1(node, lab)
    request, _ = node.put("k", b"a")
    node.deliver("n4", lab.TakeOver(1003))
    assert not node.has_refused(request), (
        "As primary, n1 sent a write to all backups. Then n4 took over, and n1 refused the write: "
        "n4 may have it and keep it"
    )


def _check_promises(node, lab, sent, what):
    """Test that n1 keeps what its messages ``sent`` promised, after it did ``what``."""
    for message in _of_kind(sent, lab.Copied | lab.Follow | lab.TakeOver)[-1:]:
        promise = f"n1 sent {type(message).__name__} in epoch {message.epoch}, {what}"
        stale = node.deliver("n2", _make_copy(lab, 1, 9, b"old"))
        assert not _confirms(stale, lab, 1), f"{promise}, and answered the primary of epoch 1"
        if isinstance(message, lab.Copied):
            node.advance_time(LEASE_MS + 100)
            for follow in _of_kind(node.deliver("n4", lab.TakeOver(LATE_EPOCH)), lab.Follow):
                assert follow.state.version >= (message.epoch, message.number), (
                    f"{promise}, and no longer has the write {message.number} that it acknowledged"
                )


def promise_is_on_disk_before_it_is_sent(node, lab):
    """What must be on disk before a replica sends Copied, Follow or TakeOver?"""
    copy = message_step("n3", _make_copy(lab, 2, 2, b"new"))
    for earlier in (None, _make_copy(lab, 2, 1, b"a")):
        for step in (copy, message_step("n4", lab.TakeOver(1003)), wait_step(700)):
            node.reset()
            node.advance_time(LEASE_MS + 10)
            if earlier is not None:
                node.deliver("n3", earlier)
                node.advance_time(LEASE_MS + 10)
            for sent in node.crashes(step):
                if _of_kind(sent, lab.Copied):
                    assert not _has_follow(node.deliver("n4", lab.TakeOver(1003))), (
                        "n1 granted a lease, restarted, and follows a new primary at once"
                    )
                _check_promises(node, lab, sent, "restarted")


def epoch_and_state_never_expire(node, lab):
    """Only a lease expires. A deposed primary can come back after any time."""
    sent = node.deliver("n3", _make_copy(lab, 2, 1, b"new"))
    for outage in node.outages():
        assert node.role != "leader", f"n1 {outage}, and became primary without any Follow"
        _check_promises(node, lab, sent, outage)


def silent_backups_still_count(node, lab):
    """However long backups are silent, they may be alive, have the write and follow another."""
    _promote_n1_with_lease(node, lab)
    write, copy = _write(node, lab, b"a")
    for outage in node.outages():
        assert not node.has_refused(write), (
            f"The primary n1 sent a write, {outage}, and refused it: the next primary may have it"
        )
        requests = [write, node.get("k")[0], node.put("k", b"b")[0]]
        node.deliver("n2", lab.Copied(copy.epoch, copy.state.number, copy.sent_ns))
        assert not any(map(node.has_succeeded, requests)), (
            f"The primary n1 {outage}, and answered a request that no majority has confirmed"
        )
