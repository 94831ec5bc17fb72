"""The replicated data in Dynamo's messages (``replication.node.arrivals``)."""

from leaderless.v1 import dynamo_pb2
from replication.node.arrivals import HINTS, MERKLE, READ_REPAIR, STREAMING, DataPart, siblings_part


def dynamo_data_parts(message: dynamo_pb2.DynamoMessage) -> list[DataPart]:
    """Return the data for the receiver's own store.

    A hint is the same message as a coordinator's write, so both are listed as hints.
    """
    parts = []
    if message.HasField("batch"):
        batch = message.batch
        for store in batch.stores:
            if not store.hint_for:
                parts.append(siblings_part(HINTS, store.ByteSize(), store.siblings))
        for store in batch.repairs:
            parts.append(siblings_part(READ_REPAIR, store.ByteSize(), store.siblings))
    elif message.HasField("anti_entropy"):
        for sync in message.anti_entropy.syncs:
            parts.append(siblings_part(MERKLE, sync.ByteSize(), sync.siblings))
        digest_bytes = message.anti_entropy.ByteSize() - sum(part.bytes for part in parts)
        parts.append(DataPart(MERKLE, digest_bytes))
    elif message.movement.HasField("chunk"):
        parts.append(DataPart(STREAMING, message.movement.chunk.ByteSize()))
    return parts
