"""A listener knows the owner of a connection, and keeps its address while it refuses them."""

import asyncio
import os
import socket

import pytest

from replication.addons.engines.sandbox.relay import Listener, bind_socket
from replication.util.portability import is_connection_from_same_user


@pytest.mark.parametrize(
    "family", [socket.AF_INET, pytest.param(socket.AF_INET6, marks=pytest.mark.needs("ipv6"))]
)
def test_a_connection_is_the_users_until_its_client_is_closed(family: int) -> None:
    """Java connects to IPv4 addresses with IPv6 sockets."""
    with socket.socket(family) as client, socket.create_server(("127.0.0.1", 0)) as server:
        host, port = server.getsockname()
        client.connect((host if family == socket.AF_INET else f"::ffff:{host}", port))
        with server.accept()[0] as connection:
            assert is_connection_from_same_user(connection)
            client.shutdown(socket.SHUT_WR)
            assert is_connection_from_same_user(connection)
            client.close()
            assert not is_connection_from_same_user(connection), "the kernel reports uid 0"


@pytest.mark.needs("root")
@pytest.mark.parametrize(
    ("server_uid", "client_uid", "is_accepted"),
    [(0, 1001, False), (1000, 1001, False), (1000, 1000, True), (1000, 0, True)],
)
def test_only_the_owner_and_root_are_accepted(
    server_uid: int, client_uid: int, is_accepted: bool
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        try:
            os.seteuid(client_uid)
            client = socket.socket()
            client.connect(server.getsockname())
            os.seteuid(0)
            os.seteuid(server_uid)
            connection, _ = server.accept()
        finally:
            os.seteuid(0)
        with client, connection:
            assert is_connection_from_same_user(connection) is is_accepted


def test_no_other_program_can_take_the_address_of_a_node_that_is_down() -> None:
    with socket.create_server(("127.0.0.1", 0)) as free:
        host, port = free.getsockname()

    async def run() -> None:
        listener = Listener(bind_socket(host, port), port, "n1")
        listener.open(lambda *_: None)
        listener.refuse_connections()
        with pytest.raises(OSError, match="in use"):
            bind_socket(host, port).close()
        listener.open(lambda *_: None)
        socket.create_connection((host, port)).close()
        listener.close()

    asyncio.run(run())
