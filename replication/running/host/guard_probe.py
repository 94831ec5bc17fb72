"""Tries the owner guard in a subprocess, if grpcio is newer than the releases that were tested.

The guard fills a private structure of gRPC's C core. If a release changes that structure, a node
would crash without a message, or would stop checking its connections.
"""

import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from importlib.metadata import version

from replication.errors import ConfigError
from replication.util.module_path import child_environment

NEWEST_TESTED_GRPCIO = 1, 86
PROBE_TIMEOUT_S = 60.0
PROBE_PROGRAM = f"import {__name__} as probe; probe.try_guard()"


@cache
def require_working_guard() -> None:
    """Raise ConfigError if the installed grpcio does not show its connections to the guard."""
    installed = version("grpcio")
    if tuple(map(int, re.findall(r"\d+", installed)[:2])) <= NEWEST_TESTED_GRPCIO:
        return
    command = [sys.executable, "-c", PROBE_PROGRAM]
    try:
        subprocess.run(
            command,
            env=child_environment(),
            capture_output=True,
            timeout=PROBE_TIMEOUT_S,
            check=True,
        )
    except subprocess.SubprocessError:
        tested = ".".join(map(str, NEWEST_TESTED_GRPCIO))
        problem = f"grpcio {installed} cannot keep other users out of the nodes"
        raise ConfigError([f"{problem}; install grpcio {tested} or an earlier release"]) from None


def try_guard() -> None:
    """Connect to a guarded server, and exit with an error unless the guard sees the connection."""
    import grpc

    from replication.running.host.owner_guard import OWNER_GUARD

    server = grpc.server(ThreadPoolExecutor(1), options=[OWNER_GUARD.server_option])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.recv(1)  # the server sends its HTTP/2 settings once it has accepted
    server.stop(None)
    if not OWNER_GUARD.connection_count:
        sys.exit("the guard did not see the connection")
