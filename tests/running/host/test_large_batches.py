"""A batch that is parsed one operation at a time equals the batch that protobuf parses at once."""

import asyncio

import pytest
from google.protobuf.message import DecodeError

from replication.errors import InvalidRequest
from replication.running.host import large_batches
from replication.v1.storage_pb2 import PipelineRequest

OPERATIONS = [{}, {"number": 2**64 - 1, "put": {"key": "k", "value": bytes(300)}}]
# Field 9 as a varint, as 64 bits, as a string and as 32 bits.
UNKNOWN_FIELDS = b"\x48\x01" + b"\x49" + bytes(8) + b"\x4a\x01x" + b"\x4d" + bytes(4)


def parse(data: bytes) -> PipelineRequest:
    batch = asyncio.run(large_batches.split_batch(data))
    operations = [large_batches.parse_operation(part)[0] for part in batch.operations]
    return PipelineRequest(operations=operations, sent_ns=batch.sent_ns)


@pytest.mark.parametrize("sent_ns", [0, 300, -1, 2**63 - 1])
def test_operations_and_send_time_are_found(sent_ns: int) -> None:
    batch = PipelineRequest(operations=OPERATIONS, sent_ns=sent_ns)
    assert parse(UNKNOWN_FIELDS + batch.SerializeToString()) == batch


@pytest.mark.parametrize("data", [b"\x0a", b"\x0a\x05ab", b"\x10" + b"\xff" * 11, b"\x0f", b"\x4d"])
def test_a_malformed_batch_is_rejected(data: bytes) -> None:
    for parser in (parse, PipelineRequest.FromString):
        with pytest.raises(DecodeError):
            parser(data)


def test_too_many_operations_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(large_batches, "PIPELINE_OPERATIONS_MAX", 2)
    assert len(parse(b"\x0a\x00" * 2).operations) == 2
    with pytest.raises(InvalidRequest, match="none of them was executed"):
        parse(b"\x0a\x00" * 3)
