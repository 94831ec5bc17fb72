"""Authenticates a node's gRPC calls, and is the only place where errors become gRPC statuses."""

import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, TypeAlias

import grpc
import grpc.aio

from replication.errors import (
    ERROR_DOMAIN,
    InvalidRequest,
    OperationError,
    encode_operation_error,
)
from replication.running.host.authentication import (
    CHALLENGE_METADATA,
    PROOF_METADATA,
    TOKEN_METADATA,
    bearer,
    control_challenge,
    control_proof,
    matches,
)
from replication.running.host.message_limits import limit_request_size, parse_small_batch

_CONTROL_PREFIX = "/replication.v1.ControlService/"
_STORAGE_PREFIX = "/replication.v1.StorageService/"
_PIPELINE_METHOD = f"{_STORAGE_PREFIX}Pipeline"
_DETAILS_METADATA = "grpc-status-details-bin"

# Quoted: generic in the type stubs alone.
_Handler: TypeAlias = "grpc.RpcMethodHandler[Any, Any] | None"
_Continuation: TypeAlias = Callable[[grpc.HandlerCallDetails], Awaitable[_Handler]]


class AuthAndErrorInterceptor(grpc.aio.ServerInterceptor):
    """Guards the control and storage services, and maps errors of unary calls to statuses.

    Control calls must prove the cluster ``secret``. Storage calls need ``token``, unless it is
    empty. Health checks and reflection need neither.
    """

    def __init__(self, secret: str, token: str = "") -> None:
        self._secret = secret
        self._authorization = bearer(token).encode() if token else b""
        self._process_key = secrets.token_hex()
        self._handlers: dict[str, _Handler] = {}  # cache

    async def intercept_service(
        self, continuation: _Continuation, details: grpc.HandlerCallDetails
    ) -> _Handler:
        method = details.method
        if self._authorization and method.startswith(_STORAGE_PREFIX):
            presented = dict(details.invocation_metadata).get(TOKEN_METADATA, "")
            if not matches(presented, self._authorization):
                return _MISSING_TOKEN_HANDLER
        known = self._handlers.get(method)
        if known is not None:
            return known
        handler = _with_error_mapping(await continuation(details))
        if handler is None:
            return None
        if method == _PIPELINE_METHOD:
            assert handler.stream_stream is not None, "Pipeline streams in both directions"
            handler = grpc.stream_stream_rpc_method_handler(
                handler.stream_stream, parse_small_batch, handler.response_serializer
            )
        elif method.startswith(_CONTROL_PREFIX):
            handler = self._with_proof_required(handler)
        self._handlers[method] = handler
        return handler

    def _with_proof_required(self, handler: Any) -> _Handler:
        """Wrap a control handler to check the proof before the request is parsed."""

        async def call(data: bytes, context: Any) -> Any:
            await self._require_proof(context)
            return await handler.unary_unary(handler.request_deserializer(data), context)

        async def stream(data: bytes, context: Any) -> AsyncIterator[Any]:
            await self._require_proof(context)
            async for response in handler.unary_stream(handler.request_deserializer(data), context):
                yield response

        if handler.response_streaming:
            return grpc.unary_stream_rpc_method_handler(stream, None, handler.response_serializer)
        return grpc.unary_unary_rpc_method_handler(call, None, handler.response_serializer)

    async def _require_proof(self, context: Any) -> None:
        challenge = control_challenge(self._process_key, context.peer())
        presented = dict(context.invocation_metadata()).get(PROOF_METADATA, b"")
        if not matches(presented, control_proof(self._secret, challenge)):
            problem = f"metadata {PROOF_METADATA} does not prove the cluster secret"
            trailers = ((CHALLENGE_METADATA, challenge),)
            await context.abort(grpc.StatusCode.UNAUTHENTICATED, problem, trailers)


async def _refuse_missing_token(_requests: Any, context: Any) -> None:
    problem = f'the metadata must have the token of the cluster: "{TOKEN_METADATA}: Bearer TOKEN"'
    await context.abort(grpc.StatusCode.UNAUTHENTICATED, problem)


# A streaming handler rejects any kind of call at once; a unary handler would wait for the request
# first.
_MISSING_TOKEN_HANDLER: _Handler = grpc.stream_stream_rpc_method_handler(_refuse_missing_token)


def _with_error_mapping(handler: _Handler) -> _Handler:
    """Wrap a unary handler to turn OperationErrors into gRPC statuses; return others as is.

    The wrapped handler also refuses an oversized request.
    """
    if handler is None or handler.unary_unary is None:
        return handler
    inner = handler.unary_unary

    async def call(request: Any, context: Any) -> Any:
        try:
            if isinstance(request, InvalidRequest):  # it was too large to parse
                raise request
            return await inner(request, context)
        except OperationError as error:
            details = ((_DETAILS_METADATA, encode_error_details(error)),)
            await context.abort(grpc.StatusCode[error.grpc_status], error.message, details)

    return grpc.unary_unary_rpc_method_handler(
        call, limit_request_size(handler.request_deserializer), handler.response_serializer
    )


def encode_error_details(error: OperationError) -> bytes:
    """Serialise an error as a google.rpc.Status."""
    # Imported at the first failed operation, to keep start-up fast.
    from google.rpc import error_details_pb2, status_pb2

    code = grpc.StatusCode[error.grpc_status].value[0]
    status = status_pb2.Status(code=code, message=error.message)
    reason, metadata = encode_operation_error(error)
    status.details.add().Pack(
        error_details_pb2.ErrorInfo(reason=reason, domain=ERROR_DOMAIN, metadata=metadata)
    )
    if error.retry_after_ms is not None:
        retry = error_details_pb2.RetryInfo()
        retry.retry_delay.FromMilliseconds(error.retry_after_ms)
        status.details.add().Pack(retry)
    data: bytes = status.SerializeToString()
    return data
