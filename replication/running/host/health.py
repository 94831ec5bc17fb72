"""The standard gRPC health service (``grpc.health.v1``).

The asynchronous servicer of grpcio 1.76 is not used, because it stops updating all watchers of a
service when one of them leaves.
"""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import grpc
from grpc_health.v1 import health_pb2
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse


class HealthService:
    """Reports the status of one service, and under the empty name that of the process."""

    def __init__(self, service: str) -> None:
        self._service = service
        self._is_serving = False
        self._is_stopping = False
        self._changed = asyncio.Event()  # replaced at every change

    def set_serving(self, is_serving: bool) -> None:
        self._is_serving = is_serving
        self._changed.set()
        self._changed = asyncio.Event()

    def begin_drain(self) -> None:
        """Report NOT_SERVING from now on, also for the process."""
        self._is_stopping = True
        self.set_serving(False)

    async def Check(self, request: HealthCheckRequest, context: Any) -> HealthCheckResponse:
        response = self._response(request.service)
        if response.status == HealthCheckResponse.SERVICE_UNKNOWN:
            await context.abort(grpc.StatusCode.NOT_FOUND, f'expected "" or "{self._service}"')
        return response

    async def List(self, _request: Any, _context: Any) -> Any:
        """Return the status of every service. Only later releases of grpcio have this call."""
        statuses = {name: self._response(name) for name in ("", self._service)}
        return health_pb2.HealthListResponse(statuses=statuses)

    async def Watch(
        self, request: HealthCheckRequest, _context: Any
    ) -> AsyncIterator[HealthCheckResponse]:
        """Yield the status and its changes. A slow watcher skips to the latest status."""
        while True:
            response = self._response(request.service)
            yield response
            while self._response(request.service) == response:
                await self._changed.wait()

    def _response(self, service: str) -> HealthCheckResponse:
        if service not in ("", self._service):
            return HealthCheckResponse(status=HealthCheckResponse.SERVICE_UNKNOWN)
        if self._is_stopping or (service and not self._is_serving):
            return HealthCheckResponse(status=HealthCheckResponse.NOT_SERVING)
        return HealthCheckResponse(status=HealthCheckResponse.SERVING)
