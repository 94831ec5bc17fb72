"""Tests of the student's replica (n1) as coordinator, with reordered or duplicated replies."""

from replication.lab.events import Violation, join_names
from replication.lab.quorums import old_replies_do_not_count
from replication.lab.scheduling.stepped_cluster import Action
from replication.lab.scripted import (
    MEMBERS,
    ClusterFailure,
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
    (write_quorum, write_steps), (read_quorum, read_steps) = fewest.values()
    if len(write_quorum) + len(read_quorum) > len(MEMBERS):
        return
    write_replies = [step for step in write_steps if step.message == stored]
    read_replies = [step for step in read_steps if step.message == nothing]
    [moves] = node.run_sequences([[*requests, *write_replies, *read_replies]])
    # The same code runs on all replicas, so the read is repeated on those that lack the write.
    others = [member for member in reversed(MEMBERS) if member not in write_quorum] or MEMBERS
    moved = dict(zip(dict.fromkeys(["n1", *read_quorum]), others, strict=False))
    actions = []
    _add_request(actions, "write", "n1", [step.command[1] for step in write_replies])
    _add_request(actions, "read", others[0], [moved.get(step.command[1]) for step in read_replies])
    raise ClusterFailure(
        f"n1 acknowledged a write that was stored on {len(write_quorum)} of 5 replicas, and "
        f"answered a read from the values of {len(read_quorum)}. Quorums of these sizes need not "
        f"overlap, so a read on another coordinator can miss such a write. {moves[-1].trace}",
        actions,
        _read_is_not_stale,
    )


def _add_request(actions, kind, coordinator, peers):
    """Append a request and the replies of ``peers``. A peer that is listed twice is duplicated."""
    request, replies = len(actions) + 1, {}
    actions.append(Action(request, kind, coordinator, key="k"))
    for peer in filter(None, peers):
        if peer not in replies:
            replies[peer] = (len(actions) + 1, peer, coordinator, 0)
            asked = (request, coordinator, peer, 0)
            actions.append(Action(len(actions) + 1, "deliver", message=asked))
        actions.append(Action(len(actions) + 1, "deliver", message=replies[peer]))


def _read_is_not_stale(run, lab):
    answered = [(event, request) for event in run.events for request in event.answered]
    if [request.kind for _, request in answered] != ["write", "read"]:
        return
    [(acknowledged, write), (last, read)] = answered
    if acknowledged.index < read.index and not read.returned:
        before = run.events[: acknowledged.index + 1]
        written = {event.node for event in before if event.stored(write.key)}
        replied = {event.sender for event in run.events if isinstance(event.message, lab.Have)}
        asked = {read.node, *replied}
        raise Violation(
            last,
            f"A write of {write.key} was acknowledged when it was stored on {join_names(written)}. "
            f"A later read of {read.key} was answered from the values of {join_names(asked)}, and "
            f"returned nothing. The read is stale: {len(written)} + {len(asked)} is not more than "
            f"{len(run.members)}, so the two quorums need not overlap",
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
