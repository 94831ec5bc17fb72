"""A control call fails if its node is stopped meanwhile, and the caller is not cancelled."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import grpc.aio
import pytest

from replication.errors import Indefinite
from replication.running.cluster.control import ControlCallFailed, ControlClient
from replication.v1 import control_pb2, control_pb2_grpc

NEVER_S = 30.0


class SilentNode(control_pb2_grpc.ControlServiceServicer):
    """Accepts calls and never responds."""

    def __init__(self) -> None:
        self.called = asyncio.Event()

    async def Status(self, request: object, context: object) -> Any:
        self.called.set()
        await asyncio.Event().wait()

    Command = ListContents = Status  # type: ignore[assignment]


def run_with_silent_node(scenario: Callable[[SilentNode, ControlClient], Awaitable[None]]) -> None:
    async def run() -> None:
        server, silent = grpc.aio.server(), SilentNode()  # type: ignore[abstract]
        control_pb2_grpc.add_ControlServiceServicer_to_server(silent, server)
        port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        control = ControlClient({"n1": f"127.0.0.1:{port}"}, "secret")
        async with asyncio.timeout(60):
            await scenario(silent, control)
        await control.close()
        await server.stop(None)

    asyncio.run(run())


def test_a_connection_that_is_closed_fails_the_call_and_does_not_cancel_the_caller() -> None:
    async def scenario(silent: SilentNode, control: ControlClient) -> None:
        command = control_pb2.CommandRequest()
        for call, error in (
            (control.call("n1", control_pb2.StatusRequest(), NEVER_S), ControlCallFailed),
            (control.contents("n1", NEVER_S), ControlCallFailed),
            (control.command("n1", command, NEVER_S), Indefinite),
        ):
            silent.called.clear()
            task = asyncio.ensure_future(call)
            await silent.called.wait()
            await control.disconnect("n1")
            with pytest.raises(error, match="connection was closed"):
                await task

    run_with_silent_node(scenario)


def test_statuses_leave_out_a_node_that_is_killed_meanwhile() -> None:
    async def scenario(silent: SilentNode, control: ControlClient) -> None:
        task = asyncio.create_task(control.statuses(["n1"], NEVER_S))
        await silent.called.wait()
        await control.disconnect("n1")
        assert await task == {}

    run_with_silent_node(scenario)


def test_cancelling_the_caller_still_cancels_it() -> None:
    async def scenario(silent: SilentNode, control: ControlClient) -> None:
        task = asyncio.create_task(control.statuses(["n1"], NEVER_S))
        await silent.called.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    run_with_silent_node(scenario)
