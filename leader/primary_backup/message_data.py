"""The replicated data in the primary's messages (``replication.node.arrivals``)."""

from leader.v1 import primary_backup_pb2
from replication.node.arrivals import LOG, SNAPSHOT, DataPart, writes_part


def primary_backup_data_parts(message: primary_backup_pb2.PrimaryBackupMessage) -> list[DataPart]:
    if message.HasField("resync_chunk"):
        return [DataPart(SNAPSHOT, message.resync_chunk.ByteSize())]
    parts = []
    for data in message.replicate.records:
        changes = primary_backup_pb2.LogRecord.FromString(data).changes
        parts.append(writes_part(LOG, len(data), [each.version.write_id for each in changes]))
    return parts
