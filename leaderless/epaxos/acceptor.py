"""How a replica answers the requests of coordinators and recoveries.

Requests may be duplicated and reordered. A duplicate gets the same answer, and changes nothing.
"""

from leaderless.epaxos.instances import (
    ACCEPTED,
    COMMITTED,
    INITIAL,
    PRE_ACCEPTED,
    Batch,
    Instance,
    InstanceId,
    includes,
    union,
)
from leaderless.epaxos.peers import DiskStatus
from leaderless.epaxos.replica import Replica
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage


def on_pre_accept(replica: Replica, sender: int, request: epaxos_pb2.PreAccept) -> None:
    """Add the conflicts that this replica knows to the proposed dependencies (lines 11-18)."""
    instance = _open_for_voting(replica, sender, request.instance, 0)
    if instance is None or instance.phase == ACCEPTED:
        return
    if instance.phase == INITIAL:
        batch = Batch(request.batch)
        conflicts = replica.log.dependencies_for(batch.reads, batch.writes)
        replica.learn_batch(instance, batch)
        instance.phase, instance.dependencies = PRE_ACCEPTED, union([batch.dependencies, conflicts])
        replica.log.store_vote(instance)
    answer = epaxos_pb2.PreAcceptOk(instance=instance.id, dependencies=instance.dependencies)
    replica.send([sender], EPaxosMessage(pre_accept_ok=answer))


def on_accept(replica: Replica, sender: int, request: epaxos_pb2.Accept) -> None:
    """Accept a value, unless this replica has joined a higher ballot (lines 26-33)."""
    instance = _open_for_voting(replica, sender, request.instance, request.ballot)
    if instance is None or not _has_value(replica, instance, request):
        return
    instance.ballot = instance.accepted_ballot = request.ballot
    instance.phase, instance.noop = ACCEPTED, request.noop
    instance.dependencies = tuple(request.dependencies)
    replica.log.store_vote(instance)
    answer = epaxos_pb2.AcceptOk(instance=instance.id, ballot=request.ballot)
    replica.send([sender], EPaxosMessage(accept_ok=answer))


def learn_if_excluded(replica: Replica, request: epaxos_pb2.PreAccept) -> None:
    """Keep the batch on a replica that never votes again, which would otherwise fetch it later."""
    if replica.peers.own_disk is DiskStatus.EXCLUDED:
        instance = replica.log.open(request.instance)
        if instance and instance.batch is None and instance.phase != COMMITTED:
            replica.learn_batch(instance, Batch(request.batch))


def on_commit(replica: Replica, commit: epaxos_pb2.Commit) -> None:
    """Learn a decided value (lines 37-42). One whose batch was lost is fetched later."""
    instance = replica.log.open(commit.instance)
    if instance and instance.phase != COMMITTED and _has_value(replica, instance, commit):
        replica.commit(instance, commit.ballot, commit.noop, tuple(commit.dependencies))


def on_recover(replica: Replica, sender: int, request: epaxos_pb2.Recover) -> None:
    """Join the ballot of a recovery, and report this replica's vote (lines 46-49)."""
    instance = _open_for_voting(replica, sender, request.instance, request.ballot)
    if instance is None:
        return
    replica.join_ballot(instance, request.ballot)
    answer = epaxos_pb2.RecoverOk(
        instance=instance.id,
        vote=instance.vote(),
        batch=instance.batch.data if instance.batch else b"",
    )
    replica.send([sender], EPaxosMessage(recover_ok=answer))


def on_validate(replica: Replica, sender: int, request: epaxos_pb2.Validate) -> None:
    """Report the instances that speak against a commit on the fast path (lines 81-87).

    The batch is stored first, so every conflicting instance that arrives later depends on it.
    """
    instance = _open_for_voting(replica, sender, request.instance, request.ballot)
    if instance is None:
        return
    if instance.batch is None:
        replica.learn_batch(instance, Batch(request.batch))
    invalidated, undecided = find_invalidating(replica, instance)
    answer = epaxos_pb2.ValidateOk(
        instance=instance.id, ballot=request.ballot, invalidated=invalidated, undecided=undecided
    )
    replica.send([sender], EPaxosMessage(validate_ok=answer))


def find_invalidating(replica: Replica, instance: Instance) -> tuple[bool, list[InstanceId]]:
    """Look for instances that would violate Visibility if ``instance`` committed as proposed.

    Those conflict with it, are not among its proposed dependencies, and do not depend on it. Return
    whether one is committed, and the ids of the uncommitted ones, which may yet depend on it.
    """
    batch = instance.batch
    assert batch is not None, "only a known batch is validated"
    # The dependencies of an executed instance may be truncated, but are not needed. Had
    # ``instance`` committed as proposed, it would have been executed before a conflicting instance
    # that it does not depend on.
    executed = replica.machine.conflicts(batch.reads, batch.writes)
    if union([batch.dependencies, *executed]) != batch.dependencies:
        return True, []
    undecided = []
    for other_id in sorted(replica.log.pending.conflicts(batch)):
        if other_id == instance.id or includes(batch.dependencies, other_id):
            continue
        other = replica.log.instances[other_id]
        assert other.batch is not None, "the index holds instances with a batch"
        if other.phase != COMMITTED:
            if not includes(other.batch.dependencies, instance.id):
                undecided.append(other_id)
        elif not other.noop and not includes(other.dependencies, instance.id):
            return True, []
    return False, undecided


def _open_for_voting(
    replica: Replica, sender: int, instance_id: InstanceId, ballot: int
) -> Instance | None:
    """Return the instance if this replica may vote in ``ballot``; else tell the sender why not."""
    instance = replica.log.open(instance_id)
    if instance is None:
        refusal = EPaxosMessage(truncated=epaxos_pb2.Truncated(instance=instance_id))
    elif instance.phase == COMMITTED:
        refusal = EPaxosMessage(commit=instance.as_commit())
    elif instance.ballot > ballot:
        preempted = epaxos_pb2.Preempted(instance=instance_id, ballot=instance.ballot)
        refusal = EPaxosMessage(preempted=preempted)
    else:
        return instance
    replica.send([sender], refusal)
    return None


def _has_value(
    replica: Replica, instance: Instance, message: epaxos_pb2.Accept | epaxos_pb2.Commit
) -> bool:
    """Store the batch that ``message`` may carry; return whether its value is now known."""
    if instance.batch is None and message.batch:
        replica.learn_batch(instance, Batch(message.batch))
    return message.noop or instance.batch is not None
