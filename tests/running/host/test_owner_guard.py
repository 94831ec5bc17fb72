"""A node executes nothing for another user, also if the request arrives before the check."""

import asyncio
import contextlib
import select
import socket
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.running.host import owner_guard
from replication.v1 import storage_pb2
from tests.support.harness.host_cluster import Client, Nodes, run_on_one_node

pytestmark = pytest.mark.processes
DATA, HEADERS, SETTINGS = 0, 1, 4  # types of HTTP/2 frames
END_STREAM, END_HEADERS = 1, 4


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def whole_call(request: storage_pb2.PutRequest) -> bytes:
    """Return all that a client sends for a put if it does not wait for the server (RFC 9113)."""
    fields = {":method": "POST", ":scheme": "http", ":path": "/replication.v1.StorageService/Put"}
    fields |= {":authority": "node", "content-type": "application/grpc", "te": "trailers"}
    headers = b"".join(
        b"\0%c%s%c%s" % (len(name), name.encode(), len(value), value.encode())
        for name, value in fields.items()
    )
    message = request.SerializeToString()
    return b"".join(
        (
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            frame(SETTINGS, 0, 0, b""),
            frame(HEADERS, END_HEADERS, 1, headers),
            frame(DATA, END_STREAM, 1, b"\0" + len(message).to_bytes(4) + message),
        )
    )


@pytest.mark.parametrize("is_owner", [True, False])
def test_only_the_owners_request_is_executed(
    is_owner: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def check_after_the_request(connection: socket.socket) -> bool:
        select.select([connection], [], [], 30)
        return is_owner

    async def scenario(nodes: Nodes, client: Client) -> None:
        await client.storage.Put(client.put_request("first"))  # the owner is now connected
        monkeypatch.setattr(owner_guard, "is_connection_from_same_user", check_after_the_request)
        host, _, port = nodes.processes["n1"]._config.address.rpartition(":")
        reader, writer = await asyncio.open_connection(host, int(port))
        writer.write(whole_call(client.put_request("second")))
        with contextlib.closing(writer):
            if is_owner:
                await reader.readuntil(b"grpc-status")
            else:
                assert await reader.read(1) == b""
        found = await client.storage.Get(storage_pb2.GetRequest(key="second"))
        assert bool(found.versions) is is_owner

    run_on_one_node(tmp_path, scenario)


def test_a_refused_connection_has_nothing_left_for_grpc_to_read() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
        server.accept()[0] as connection,
    ):
        client.sendall(b"delete")
        select.select([connection], [], [], 30)
        owner_guard._disconnect(connection)
        assert connection.recv(1) == b""


def test_a_node_does_not_start_if_grpc_ignores_the_guard(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        pytest.fail("the node has started")

    monkeypatch.setattr(owner_guard.OwnerGuard, "server_option", ("grpc.unknown", 1))
    with pytest.raises(ConfigError, match="cannot keep other users out"):
        run_on_one_node(tmp_path, scenario)
