"""Batches the effects of all groups in a turn into one message per peer and a single write."""

from collections.abc import Iterable, Mapping, Sequence

from leader.sharded.store import shared
from leader.v1 import raft_pb2, sharded_pb2
from replication.protocol import Effect, NodeId, Persist, Send, Write


class Post:
    """The messages of one turn, one for each receiver."""

    def __init__(self, life: int) -> None:
        self._life = life
        self._messages: dict[NodeId, sharded_pb2.ShardedMessage] = {}

    def to(self, node: NodeId) -> sharded_pb2.ShardedMessage:
        """Return the message for ``node``, which the caller fills in."""
        message = self._messages.get(node)
        if message is None:
            message = self._messages[node] = sharded_pb2.ShardedMessage(life=self._life)
        return message

    def effects(self) -> list[Effect]:
        """Return the messages as effects."""
        return [Send(node, message) for node, message in self._messages.items()]


def join(
    turns: Iterable[tuple[str, Sequence[Effect]]],
    life: int,
    sleeps: Mapping[NodeId, Sequence[sharded_pb2.Sleep]],
    everybody: Iterable[NodeId] = (),
    heartbeat: sharded_pb2.ShardedMessage | None = None,
    dismissals: Iterable[tuple[NodeId, sharded_pb2.Members]] = (),
    letters: Iterable[tuple[NodeId, sharded_pb2.Transaction]] = (),
) -> list[Effect]:
    """Merge the effects of the named groups, preserving the order that each group relies on.

    Effects that precede a group's first write are emitted at once, so entries are replicated while
    the leader writes them. The rest wait for the combined write: one sync for many groups. The
    nodes in ``everybody`` get the node's ``heartbeat``, piggybacked on other messages if there are
    any. ``dismissals`` notify nodes of their removal from a group; ``letters`` are transaction
    steps.
    """
    writes: list[Write] = []
    before, after = Post(life), Post(life)
    others_before: list[Effect] = []
    others_after: list[Effect] = []
    for name, effects in turns:
        post, others = before, others_before
        for effect in effects:
            if isinstance(effect, Persist):
                writes += shared(name, effect.writes)
                post, others = after, others_after
            elif isinstance(effect, Send):
                assert isinstance(effect.message, raft_pb2.RaftMessage), "expected a RaftMessage"
                post.to(effect.to).groups.add(group=name, message=effect.message)
            else:
                others.append(effect)
    for node, notices in sleeps.items():
        after.to(node).sleeps.extend(notices)
    for node in everybody:
        before.to(node).MergeFrom(heartbeat or sharded_pb2.ShardedMessage())
    for node, dismissal in dismissals:
        after.to(node).members.append(dismissal)
    for node, step in letters:
        after.to(node).transactions.append(step)
    result = others_before + before.effects()
    if writes:
        result.append(Persist(writes))
    return result + others_after + after.effects()
