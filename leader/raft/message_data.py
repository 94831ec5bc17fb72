"""The replicated data in Raft's messages (``replication.node.arrivals``)."""

from leader.v1 import raft_pb2
from replication.node.arrivals import LOG, SNAPSHOT, DataPart, writes_part


def raft_data_parts(message: raft_pb2.RaftMessage) -> list[DataPart]:
    if message.HasField("append_entries"):
        return [_entry_part(data) for data in message.append_entries.entries]
    if message.install_snapshot.HasField("data"):
        return [DataPart(SNAPSHOT, message.install_snapshot.ByteSize())]
    return []


def _entry_part(data: bytes) -> DataPart:
    entry = raft_pb2.Entry.FromString(data)
    command = entry.WhichOneof("command")
    if command is None or command == "configuration":
        return DataPart(LOG, len(data))
    return writes_part(LOG, len(data), [getattr(entry, command).write_id])
