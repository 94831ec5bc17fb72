"""The rules that each node of a sharded cluster must follow: Raft's, in each of its groups.

A group sleeps only while it has nothing to do. A restart also restores each group's key range,
locks and commit decisions. See ``replication.node.invariants``.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from leader.raft.auxiliary_invariants import RaftNodeInvariants, recovered_raft_state
from leader.raft.core import RaftCore
from leader.sharded.core import ShardedCore
from leader.sharded.ranges import RangeMachine
from leader.sharded.settings import ShardedSettings
from leader.v1.sharded_pb2 import ShardedMessage
from replication.node.invariants import Frame, Invariants, RecoveredPart, Turn
from replication.protocol import NodeId


class ShardedAuxiliaryInvariants(Invariants[ShardedCore]):
    def __init__(self, settings: ShardedSettings, nodes: Sequence[NodeId]) -> None:
        self._settings = settings
        # By node and group: the checker, and the core that it observes.
        self._checkers: dict[NodeId, dict[str, tuple[RaftNodeInvariants, RaftCore]]] = {}

    def started(self, node: NodeId, core: ShardedCore) -> None:
        before = self._checkers.get(node, {})
        self._checkers[node] = {
            group.name: before[group.name] for group in core.groups if group.name in before
        }

    def stepped(self, node: NodeId, core: ShardedCore, turn: Turn) -> None:
        checkers = self._checkers[node]
        for request_id, body in turn.requests:
            for checker, _ in checkers.values():
                checker.submitted(request_id, body)
        frames: defaultdict[str, list[Frame]] = defaultdict(list)
        for sender, message in turn.received(ShardedMessage):
            for envelope in message.groups:
                frames[envelope.group].append((sender, [envelope.message]))
        for group, effects in core.groups.turn_effects:
            known = checkers.get(group.name)
            checker, observed = known or (RaftNodeInvariants(self._settings), None)
            if observed is group.core:
                now_ns = group.core.replica.now_ns  # the group's clock stops while it sleeps
                checker.stepped(group.core, Turn(now_ns, frames[group.name], (), effects))
            else:  # created by a restart, a split or a message in this turn
                checkers[group.name] = checker, group.core
                checker.started(group.core)
        if self._settings.sleep_after_ns:
            _check_sleeping_groups(core)

    def recovered_state(self, core: ShardedCore, restarted: ShardedCore) -> Iterator[RecoveredPart]:
        for group in core.groups:
            replica, recovered = group.core.replica, restarted.groups.find_by_name(group.name)
            if recovered is None:
                yield f"term in range {group.name!r}", replica.term, 0
                continue
            for name, value, after in recovered_raft_state(replica, recovered.core.replica):
                yield f"{name} in range {group.name!r}", value, after
            yield f"state of range {group.name!r}", _range(group.machine), _range(recovered.machine)


def _check_sleeping_groups(core: ShardedCore) -> None:
    suspected = core._peers.suspected
    for group in core.groups:
        if not group.is_asleep or not group.is_member:
            continue
        leader, replica = group.core.leader, group.core.replica
        assert group.core.known_leader not in suspected, (
            f"A group sleeps only while its leader is up: {replica.node} suspects the leader of "
            f"range {group.name!r}"
        )
        if leader is None:
            continue
        for peer in core._peers:
            follower = leader.followers.get(peer)
            is_behind = follower is not None and follower.match_index < replica.log.last_index
            assert peer in suspected or not is_behind, (
                f"A group sleeps only while its followers are up to date: {replica.node} lets "
                f"range {group.name!r} sleep, and {peer} is behind"
            )


def _range(machine: RangeMachine) -> dict[str, object]:
    transactions = machine.transactions
    return {
        "keys": machine.keys,
        "members": machine._members,
        "locks": {name: prepared.step for name, prepared in transactions.prepared.items()},
        "decisions": transactions.decided,
    }


invariants = ShardedAuxiliaryInvariants
