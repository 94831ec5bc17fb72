"""The stored data that arrives on the links of a restarted or new node.

The bytes of a catch-up are computed from it. The host records it, so a retransmission counts like
the original, and the protocol does nothing that it would not do unobserved.
"""

from collections.abc import Iterable, Sequence
from functools import singledispatch
from typing import NamedTuple, TypeAlias

from google.protobuf.message import Message

from replication.protocol import NodeId
from replication.v1 import storage_pb2, versions_pb2

LOG, SNAPSHOT, HINTS, MERKLE, STREAMING = "log", "snapshot", "hints", "merkle", "streaming"
READ_REPAIR = "read repair"


class DataPart(NamedTuple):
    """A part of a peer message that replicates data: a log entry, a key, a chunk or digests."""

    mechanism: str
    bytes: int  # as encoded in the message
    write_ids: Sequence[str] = ()  # those in a chunk are not listed


Arrival: TypeAlias = tuple[int, NodeId, Sequence[DataPart]]  # with its time and its receiver


@singledispatch
def data_parts(message: Message) -> list[DataPart]:
    """Return the data in a peer message. A protocol registers a function for its message type."""
    return []


def writes_part(mechanism: str, size: int, write_ids: Iterable[storage_pb2.WriteId]) -> DataPart:
    names = [f"{each.client_id}:{each.sequence}" for each in write_ids if each.client_id]
    return DataPart(mechanism, size, names)


def siblings_part(mechanism: str, size: int, siblings: bytes) -> DataPart:
    """Return the part that carries the encoded ``siblings`` of one key."""
    versions = versions_pb2.Siblings.FromString(siblings).versions
    return writes_part(mechanism, size, [version.write_id for version in versions])
