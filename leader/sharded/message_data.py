"""The replicated data in the messages of sharded Raft (``replication.node.arrivals``)."""

from leader.raft.message_data import raft_data_parts
from leader.v1 import sharded_pb2
from replication.node.arrivals import DataPart


def sharded_data_parts(message: sharded_pb2.ShardedMessage) -> list[DataPart]:
    parts = []
    for group in message.groups:
        parts += raft_data_parts(group.message)
    return parts
