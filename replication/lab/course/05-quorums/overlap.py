"""Tests of the student's replica (n1) as coordinator, with reordered or duplicated replies."""

from replication.lab.quorums import old_replies_do_not_count
from replication.lab.scripted import (
    MEMBERS,
    message_step,
    read_step,
    require,
    step_sequences,
    write_step,
)
from replication.replica import Value

WRITE, READ = 101, 102  # request ids
INITIAL = Value(b"initial", "c1", 1, 1)


def _reset_with_value(node, lab):
    """Reset n1 and store the value that the reads will ask for."""
    node.reset()
    node.deliver("n5", lab.Store(0, "r", INITIAL))


def _request_id(lab, sent, kind):
    """Return the request id in the first sent message of type ``kind``."""
    ids = [message.request for _, message in sent if isinstance(message, kind)]
    require(
        ids,
        f"n1 received a client's request, and sent no {kind.__name__} to its peers",
        "A coordinator sends Store for a write, and Ask for a read, to each of self.peers.",
    )
    return ids[0]


def read_returns_newest_reply(node, lab):
    """Which value is the newest, regardless of the order of the replies?"""
    _reset_with_value(node, lab)
    number = _request_id(lab, node.get("r")[1], lab.Ask)
    values = {"n2": Value(b"newest", "c2", 1, 3), "n3": Value(b"newer", "c3", 1, 2), "n4": None}
    steps = [message_step(peer, lab.Have(number, value)) for peer, value in values.items()]
    _reset_with_value(node, lab)
    sequences = ((read_step(READ, "r"), *sequence) for sequence in step_sequences(steps, 3))
    for moves in node.run_sequences(sequences):
        newest = INITIAL
        for move in moves:
            value = getattr(move.step.message, "value", None)
            newest = max(filter(None, (newest, value)), key=lambda version: version.time_ns)
            answer = move.answers.get(READ, newest.data)
            assert answer == newest.data, (
                f"n1 knew of {newest.data.decode()!r} but returned {answer and answer.decode()!r}. "
                f"{move.trace}"
            )


def read_and_write_quorums_overlap(node, lab):
    """Count distinct replicas: a message may be duplicated. The coordinator counts only if it
    stores the write itself.
    """
    _reset_with_value(node, lab)
    stored = lab.Stored(_request_id(lab, node.put("w", b"new")[1], lab.Store))
    nothing = lab.Have(_request_id(lab, node.get("r")[1], lab.Ask), None)
    steps = [
        message_step(peer, message) for peer in ("n2", "n3", "n4") for message in (stored, nothing)
    ]
    _reset_with_value(node, lab)
    requests = (write_step(WRITE, b"new", "w"), read_step(READ, "r"))
    # A coordinator that needs four replies never responds in these orders; a quorum of 5 is safe.
    fewest = {WRITE: (MEMBERS, []), READ: (MEMBERS, [])}
    sequences = ((*requests, *sequence) for sequence in step_sequences(steps, 3))
    for moves in node.run_sequences(sequences):
        for request, message in ((WRITE, stored), (READ, nothing)):
            quorum = _quorum_of_response(moves, request, message)
            if quorum and len(quorum[0]) < len(fewest[request][0]):
                fewest[request] = quorum
    (write_quorum, _), (read_quorum, _) = fewest.values()
    if len(write_quorum) + len(read_quorum) <= len(MEMBERS):
        _, steps = min(fewest.values(), key=lambda quorum: len(quorum[0]))
        [moves] = node.run_sequences([steps])
        raise AssertionError(
            f"n1 acknowledged a write stored on {_join_names(write_quorum)}, and answered a read "
            f"with replies from {_join_names(read_quorum)}. {len(write_quorum)} + "
            f"{len(read_quorum)} is not more than 5, so the read can miss the write. "
            f"{moves[-1].trace}"
        )


def request_needs_its_own_replies(node, lab):
    """Each request needs replies to its own messages. `request.id` is unique across restarts."""
    old_replies_do_not_count(node, lab)


def _quorum_of_response(moves, request, message):
    """Return the replicas that n1 had counted when it answered ``request``, and the steps so far.

    Returns None if n1 did not answer the request in ``moves``.
    """
    replicas = set()
    for count, move in enumerate(moves, 1):
        if move.step.message == message:
            replicas.add(move.step.command[1])
        if request in move.answers:
            written = getattr(move.values.get("w"), "data", None) == b"new"
            if written if request == WRITE else move.answers[READ] == INITIAL.data:
                replicas.add("n1")
            return sorted(replicas), [earlier.step for earlier in moves[:count]]
    return None


def _join_names(replicas):
    return " and ".join(replicas) or "no replica"
