"""The replicated data in the messages between leaders (``replication.node.arrivals``)."""

from leader.raft.message_data import raft_data_parts
from leader.v1 import multi_leader_pb2, raft_pb2
from replication.node.arrivals import LOG, SNAPSHOT, DataPart, siblings_part


def multi_leader_data_parts(message: multi_leader_pb2.MultiLeaderMessage) -> list[DataPart]:
    if message.HasField("raft"):
        return raft_data_parts(raft_pb2.RaftMessage.FromString(message.raft))
    if message.HasField("page"):
        return [DataPart(SNAPSHOT, message.page.ByteSize())]
    return [siblings_part(LOG, each.ByteSize(), each.siblings) for each in message.news.records]
