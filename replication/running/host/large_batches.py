"""Parses a large ``PipelineRequest`` one operation at a time.

A message of 32 MiB can have millions of fields, and parsing it in one call would stop the node for
over a second. This module reads only the outer fields, and leaves each operation to protobuf.
"""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice

from google.protobuf.message import DecodeError

from replication.protocol import REQUEST_BYTES_MAX, size_problem
from replication.running.host.message_limits import PIPELINE_OPERATIONS_MAX, too_many_operations
from replication.v1.storage_pb2 import PipelineOperation, PipelineRequest

_VARINT, _LENGTH_DELIMITED = 0, 2  # wire types
_FIXED_BYTES = {1: 8, 5: 4}  # by wire type
_FIELDS_PER_TURN = 4_096
_ENVELOPE_BYTES = 32  # of an operation without its request: number, timeout, tags and a length
_ENVELOPE_FIELDS = 8  # an operation has three


@dataclass(slots=True)
class LargeBatch:
    """A ``PipelineRequest`` whose operations are still encoded."""

    operations: list[memoryview]
    sent_ns: int = 0


async def split_batch(data: bytes) -> LargeBatch:
    """Find the operations of an encoded PipelineRequest, letting other tasks run meanwhile.

    Raises InvalidRequest if it has too many, and DecodeError if it is malformed.
    """
    batch = LargeBatch([])
    for count, (number, value) in enumerate(_fields(memoryview(data)), 1):
        if number == PipelineRequest.OPERATIONS_FIELD_NUMBER and not isinstance(value, int):
            batch.operations.append(value)
        elif number == PipelineRequest.SENT_NS_FIELD_NUMBER and isinstance(value, int):
            batch.sent_ns = value - 2**64 if value >= 2**63 else value
        if len(batch.operations) > PIPELINE_OPERATIONS_MAX:
            raise too_many_operations()
        if not count % _FIELDS_PER_TURN:
            await asyncio.sleep(0)
    return batch


def parse_operation(data: memoryview) -> tuple[PipelineOperation, str | None]:
    """Return an operation and None or, if it is too large, only its number and the reason.

    Raises DecodeError if it is malformed.
    """
    if len(data) <= REQUEST_BYTES_MAX + _ENVELOPE_BYTES:
        return PipelineOperation.FromString(bytes(data)), None
    envelope = dict(islice(_fields(data), _ENVELOPE_FIELDS))
    number = envelope.get(PipelineOperation.NUMBER_FIELD_NUMBER)
    operation = PipelineOperation(number=number if isinstance(number, int) else 0)
    return operation, size_problem("request", len(data), REQUEST_BYTES_MAX)


def _fields(data: memoryview) -> Iterator[tuple[int, int | memoryview]]:
    """Yield the number and the value of each outer field of an encoded message."""
    offset = 0
    while offset < len(data):
        tag, offset = _read_varint(data, offset)
        number, wire_type = divmod(tag, 8)
        if wire_type == _VARINT:
            value, offset = _read_varint(data, offset)
            yield number, value
        elif wire_type == _LENGTH_DELIMITED:
            size, offset = _read_varint(data, offset)
            yield number, data[offset : offset + size]
            offset += size
        elif wire_type in _FIXED_BYTES:  # an unknown field
            yield 0, 0
            offset += _FIXED_BYTES[wire_type]
        else:
            raise DecodeError(f"unsupported wire type {wire_type}")
    if offset > len(data):
        raise DecodeError("the message is truncated")


def _read_varint(data: memoryview, offset: int) -> tuple[int, int]:
    """Return the unsigned 64-bit integer at ``offset``, and the offset after it."""
    value = 0
    for index, byte in enumerate(data[offset : offset + 10]):
        value |= (byte & 0x7F) << 7 * index
        if byte < 0x80:
            return value % 2**64, offset + index + 1
    raise DecodeError("an integer is truncated or too long")
