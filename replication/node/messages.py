"""Protobuf envelopes for events, and for operations and their results.

Operations and results travel between clients and nodes (``Pipeline``) and from node to node.
"""

from typing import Any, Final, Protocol

from google.protobuf.message import Message

from replication.errors import Indefinite, OperationError, operation_error
from replication.protocol import Response, StorageRequest, StorageResponse
from replication.v1 import event_pb2, storage_pb2

FIELDS: Final[dict[type[Message], str]] = {
    storage_pb2.GetRequest: "get",
    storage_pb2.PutRequest: "put",
    storage_pb2.DeleteRequest: "delete",
    storage_pb2.CompareAndSetRequest: "compare_and_set",
    storage_pb2.TransactRequest: "transact",
    storage_pb2.GetResponse: "get",
    storage_pb2.PutResponse: "put",
    storage_pb2.DeleteResponse: "delete",
    storage_pb2.CompareAndSetResponse: "compare_and_set",
    storage_pb2.TransactResponse: "transact",
}

_EVENTS: Final[dict[Any, str]] = {
    field.message_type: field.name
    for field in event_pb2.Event.DESCRIPTOR.oneofs_by_name["kind"].fields
}


def event_of(happened: Message) -> event_pb2.Event:
    """Wrap an event payload, such as a ``PeerTrusted``, in an ``Event``."""
    fields: dict[str, Any] = {_EVENTS[happened.DESCRIPTOR]: happened}
    return event_pb2.Event(**fields)


class Answer(Protocol):
    """A message with a field for each kind of result, and ``failure``."""

    @property
    def failure(self) -> storage_pb2.OperationFailure: ...

    def WhichOneof(self, oneof_group: Any) -> Any: ...


def numbered(number: int, request: StorageRequest) -> storage_pb2.PipelineOperation:
    fields: dict[str, Any] = {FIELDS[type(request)]: request}
    return storage_pb2.PipelineOperation(number=number, **fields)


def fill(answer: Answer, result: Response | OperationError) -> None:
    """Put a result into an empty message."""
    if isinstance(result, OperationError):
        failure = answer.failure
        failure.reason, failure.message = result.reason, result.message
        failure.metadata.update(result.metadata)
    else:
        getattr(answer, FIELDS[type(result)]).CopyFrom(result)


def result_of(answer: Answer) -> StorageResponse | OperationError:
    """Return the result that ``fill`` has put into a message."""
    kind = answer.WhichOneof("result")
    if kind is None:
        return Indefinite("UNKNOWN", "the node answered without a result")
    if kind == "failure":
        failure = answer.failure
        return operation_error(failure.reason, failure.message, failure.metadata)
    response: StorageResponse = getattr(answer, kind)
    return response
