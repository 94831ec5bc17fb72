"""Limits on the size of gRPC messages, which a node enforces for every backend.

A node runs on one thread. While it parses or copies a huge message it sends no heartbeats, and its
peers would elect another leader. ``protocol.validate_request`` limits the individual fields.
"""

from base64 import b64encode
from collections.abc import Callable
from typing import Any

from replication.errors import InvalidRequest, OperationError
from replication.protocol import REQUEST_BYTES_MAX, Response, size_problem
from replication.v1 import storage_pb2

PIPELINE_OPERATIONS_MAX = 65_536  # in one PipelineRequest
# With the results that share its PipelineResponse, a reply stays below ``MESSAGE_BYTES_MAX``.
REPLY_BYTES_MAX = 30 * 1024 * 1024
_ERROR_CONTEXT_BYTES_MAX = 3_000  # gRPC clients accept 8 KiB of metadata by default


def limit_request_size(deserialize: Callable[[bytes], Any] | None) -> Callable[[bytes], Any]:
    """Wrap a deserializer to return an InvalidRequest, without parsing, for too many bytes."""

    def deserialize_within_limit(data: bytes) -> Any:
        if problem := size_problem("request", len(data), REQUEST_BYTES_MAX):
            return InvalidRequest(problem)
        return data if deserialize is None else deserialize(data)

    return deserialize_within_limit


def too_many_operations() -> InvalidRequest:
    limit = f"the limit of {PIPELINE_OPERATIONS_MAX} operations"
    return InvalidRequest(f"the message has more than {limit}; none of them was executed")


def parse_small_batch(data: bytes) -> storage_pb2.PipelineRequest | bytes:
    """Parse a PipelineRequest, unless it is large enough to be left to ``large_batches``."""
    return data if len(data) > REQUEST_BYTES_MAX else storage_pb2.PipelineRequest.FromString(data)


def limit_reply_size(result: Response | OperationError) -> tuple[Response | OperationError, int]:
    """Return ``result``, or an error if it is too large to send, and its size in bytes.

    Only reads can be too large, so the error is definite.
    """
    if isinstance(result, OperationError):
        return result, len(result.message)
    if type(result) is storage_pb2.TransactResponse:
        size = 0
        for read in result.reads:  # ByteSize() copies the message, so stop at the limit
            size += read.ByteSize()
            if size > REPLY_BYTES_MAX:
                return _reply_too_large("read fewer keys at a time", {}), 0
        return result, size
    size = result.ByteSize()
    if size <= REPLY_BYTES_MAX or type(result) is not storage_pb2.GetResponse:
        return result, size
    if len(result.context) > _ERROR_CONTEXT_BYTES_MAX:
        return _reply_too_large(f"the key has {len(result.versions)} siblings", {}), 0
    advice = f"to replace the {len(result.versions)} siblings, write with this error's context"
    return _reply_too_large(advice, {"context": b64encode(result.context).decode()}), 0


def _reply_too_large(advice: str, metadata: dict[str, str]) -> InvalidRequest:
    message = f"the reply would have more than the limit of {REPLY_BYTES_MAX} bytes; {advice}"
    return InvalidRequest(message, metadata)
