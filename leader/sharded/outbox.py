"""Merges the effects of all Raft groups into batched messages and a single disk write."""

from collections.abc import Iterable, Mapping, Sequence

from leader.sharded.store import prefix_writes_with_group
from leader.v1 import raft_pb2, sharded_pb2
from replication.node.flow_control import MESSAGE_BYTES_MIN
from replication.protocol import Effect, NodeId, Persist, Send, Write

# Every full message of a transfer is at least this large.
LARGE_MESSAGE_BYTES = MESSAGE_BYTES_MIN // 2


class MessageBatch:
    """Outgoing messages of one flush, combined into a single message per recipient.

    Only a large Raft message is not followed by another. Otherwise a transfer's whole window would
    arrive at once, after a long silence, and the link would be idle until it is acknowledged.
    """

    def __init__(self, boot_number: int) -> None:
        self._boot_number = boot_number
        self._messages: dict[NodeId, sharded_pb2.ShardedMessage] = {}
        self._full_messages: list[Effect] = []

    def message_for(self, node: NodeId) -> sharded_pb2.ShardedMessage:
        """Return the message for ``node``, which the caller fills in."""
        message = self._messages.get(node)
        if message is None:
            message = self._messages[node] = sharded_pb2.ShardedMessage(life=self._boot_number)
        return message

    def add_raft_message(self, node: NodeId, group: str, message: raft_pb2.RaftMessage) -> None:
        groups = self.message_for(node).groups
        if groups and groups[-1].ByteSize() >= LARGE_MESSAGE_BYTES:
            self._full_messages.append(Send(node, self._messages.pop(node)))
            groups = self.message_for(node).groups
        groups.add(group=group, message=message)

    def effects(self) -> list[Effect]:
        last = [Send(node, message) for node, message in self._messages.items()]
        return [*self._full_messages, *last]


def merge_effects(
    turns: Iterable[tuple[str, Sequence[Effect]]],
    boot_number: int,
    sleeps: Mapping[NodeId, Sequence[sharded_pb2.Sleep]],
    heartbeats: Iterable[tuple[NodeId, sharded_pb2.ShardedMessage]] = (),
    configurations: Iterable[tuple[NodeId, sharded_pb2.Members]] = (),
    transaction_steps: Iterable[tuple[NodeId, sharded_pb2.Transaction]] = (),
) -> list[Effect]:
    """Merge the effects of several Raft groups into batched messages and one disk write.

    ``turns`` holds the name and the effects of each group. Effects that precede a group's first
    write are emitted before the combined write, so entries are replicated while the leader writes
    them. The other effects follow the combined write, which needs one sync for all groups.

    This node's own messages are given by recipient, and are piggybacked on those of the groups.
    """
    writes: list[Write] = []
    before, after = MessageBatch(boot_number), MessageBatch(boot_number)
    others_before: list[Effect] = []
    others_after: list[Effect] = []
    for name, effects in turns:
        post, others = before, others_before
        for effect in effects:
            if isinstance(effect, Persist):
                writes += prefix_writes_with_group(name, effect.writes)
                post, others = after, others_after
            elif isinstance(effect, Send):
                assert isinstance(effect.message, raft_pb2.RaftMessage), "expected a RaftMessage"
                post.add_raft_message(effect.to, name, effect.message)
            else:
                others.append(effect)
    for node, notices in sleeps.items():
        after.message_for(node).sleeps.extend(notices)
    for node, heartbeat in heartbeats:
        before.message_for(node).MergeFrom(heartbeat)
    for node, members in configurations:
        after.message_for(node).members.append(members)
    for node, step in transaction_steps:
        after.message_for(node).transactions.append(step)
    result = others_before + before.effects()
    if writes:
        result.append(Persist(writes))
    return result + others_after + after.effects()
