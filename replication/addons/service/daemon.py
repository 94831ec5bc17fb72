"""The cluster daemon: runs one cluster for applications, and injects faults on request.

``replication.addons.service.launcher`` starts it as ``python -m replication.addons.service.daemon
CONFIG LOOKUP``, with the cluster's settings on standard input. LOOKUP is the file descriptor of
``Listener.socket_lookup``. It prints one reply when the cluster is ready or has failed to start. It
then accepts requests on its control socket. It exits on SIGTERM, when its folder is deleted, or
when the process that started it exits without having written a state file. A temporary cluster has
no state file, so it always ends with that process.
"""

import asyncio
import contextlib
import json
import logging
import os
import re
import shutil
import signal
import socket
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import uvloop

from replication.addons.engines.sandbox.relay import Listener
from replication.addons.service.cluster import ManagedCluster
from replication.addons.service.control import SOCKET_FILE
from replication.addons.service.deployment import Deployment
from replication.addons.service.messages import (
    DaemonConfig,
    Reply,
    Request,
    encode_message,
    error_reply,
)
from replication.addons.service.node_folders import release_data_folders, trim_logs
from replication.addons.service.protocol_deployment import ProtocolDeployment
from replication.addons.service.state import STATE_FILE
from replication.backends.registry import load_backend
from replication.errors import ConfigError, ReplicationError
from replication.util.portability import require_open_files

REQUEST_BYTES_MAX = 1 << 30  # a request may contain a database schema
FOLDER_POLL_INTERVAL_S = 0.25
LOG_TRIM_INTERVAL_S = 1.0


def create_deployment(config: DaemonConfig) -> Deployment:
    """Create the nodes' manager without starting them. It needs a running event loop."""
    if load_backend(config.backend).engine is None:
        return ProtocolDeployment(config)
    from replication.addons.service.database_deployment import DatabaseDeployment  # slow to import

    return DatabaseDeployment(config)


def quote_logs(message: str, folder: str) -> str:
    """Replace each reference to a log in ``folder`` with the last lines of that log."""
    from replication.addons.engines.sandbox.processes import read_log_tail  # slow to import

    def quote(match: re.Match[str]) -> str:
        tail = match["tail"] or read_log_tail(Path(match["path"]))
        return f"; its log ends with:{tail}" if tail else ""

    return re.sub(rf"; see (?P<path>{re.escape(folder)}/\S+)(?P<tail>(\n    .*)*)", quote, message)


def _error_reply(config: DaemonConfig, error: ReplicationError) -> Reply:
    """Return the reply for ``error``. It names no log of a temporary cluster, which is deleted."""
    reply = error_reply(error)
    if config.owner_pidfd is not None and reply.error is not None:
        reply.error = quote_logs(reply.error, os.path.realpath(config.folder))
    return reply


async def _wait_until_deleted(path: Path) -> None:
    while True:
        try:
            await asyncio.to_thread(os.lstat, path)
        except (FileNotFoundError, NotADirectoryError):
            return
        except (OSError, RuntimeError):
            pass  # an I/O error, or no thread could be started: the file may well exist
        await asyncio.sleep(FOLDER_POLL_INTERVAL_S)


async def _keep_logs_trimmed(config: DaemonConfig) -> None:
    while True:
        with contextlib.suppress(RuntimeError):  # no thread could be started
            await asyncio.to_thread(trim_logs, Path(config.folder), config.nodes)
        await asyncio.sleep(LOG_TRIM_INTERVAL_S)


async def _serve_request(
    config: DaemonConfig,
    cluster: ManagedCluster,
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
) -> None:
    with contextlib.suppress(ConnectionError), contextlib.closing(writer):
        line = await reader.readline()
        if not line:
            return
        try:
            reply = Reply(await cluster.handle(msgspec.json.decode(line, type=Request)))
        except ReplicationError as error:
            reply = _error_reply(config, error)
        except Exception as error:  # any driver error
            logging.exception("request failed: %s", line)
            reply = Reply(error=f"{type(error).__name__}: {error}")
        writer.write(encode_message(reply))
        await writer.drain()


async def run_cluster(config: DaemonConfig, on_ready: Callable[[], None]) -> None:
    """Run a cluster until shutdown; raise ReplicationError if it does not start."""
    loop = asyncio.get_running_loop()
    stop_requested = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop_requested.set)

    def on_launcher_exit(pidfd: int) -> None:
        loop.remove_reader(pidfd)
        if not os.path.exists(Path(config.folder) / STATE_FILE):
            stop_requested.set()

    for pidfd in (config.owner_pidfd, config.launcher_pidfd):
        if pidfd is not None:
            loop.add_reader(pidfd, on_launcher_exit, pidfd)
    cluster = ManagedCluster(config, create_deployment(config))
    stopping = asyncio.create_task(stop_requested.wait())
    # Without its socket, no command could reach the daemon any more.
    deletion = asyncio.create_task(_wait_until_deleted(Path(config.folder) / SOCKET_FILE))
    deletion.add_done_callback(lambda _: stop_requested.set())
    try:
        starting = asyncio.create_task(cluster.start())
        await asyncio.wait((starting, stopping), return_when=asyncio.FIRST_COMPLETED)
        if not starting.done():
            starting.cancel()
            await asyncio.wait((starting,))
            return
        await starting
        monitoring = asyncio.create_task(cluster.monitor())
        trimming = asyncio.create_task(_keep_logs_trimmed(config))
        # Newer Pythons would look for the socket at the path that it had before its rename.
        options: dict[str, Any] = {"cleanup_socket": False} if sys.version_info >= (3, 13) else {}
        server = await asyncio.start_unix_server(
            lambda *ends: _serve_request(config, cluster, *ends),
            sock=socket.socket(fileno=config.control_socket),
            limit=REQUEST_BYTES_MAX,
            **options,
        )
        on_ready()
        await stopping
        server.close()
        monitoring.cancel()
        trimming.cancel()
    finally:
        await cluster.stop()


def main() -> int:
    """Run the daemon; return its exit code."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(message)s")
    logging.getLogger("replication.addons.service").setLevel(logging.INFO)
    config = msgspec.convert(json.loads(sys.argv[1]), DaemonConfig)
    if config.folder_lock is not None:
        os.set_inheritable(config.folder_lock, False)
    config.settings = msgspec.json.decode(sys.stdin.buffer.read())
    if config.listeners:
        Listener.socket_lookup = socket.socket(fileno=int(sys.argv[2]))
    reply_fd = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keep driver output out of the protocol
    has_replied = False

    def reply_to_launcher(reply: Reply) -> None:
        nonlocal has_replied
        if not has_replied:
            has_replied = True
            with contextlib.suppress(BrokenPipeError):  # the launcher has stopped waiting
                os.write(reply_fd, encode_message(reply))
            os.close(reply_fd)

    failure = None
    try:
        require_open_files(len(config.nodes))
        uvloop.run(run_cluster(config, lambda: reply_to_launcher(Reply())))
    except ReplicationError as error:
        logging.error("%s", error)
        failure = _error_reply(config, error)
    finally:  # before the error is reported, since the launcher then kills this process
        _remove_runtime_files(config)
    if failure is None:
        return 0
    reply_to_launcher(failure)
    return 1


def _remove_runtime_files(config: DaemonConfig) -> None:
    """Remove the control socket and the state file, or the whole folder if it is temporary."""
    folder = Path(config.folder)
    for name in (SOCKET_FILE, STATE_FILE):
        (folder / name).unlink(missing_ok=True)
    if config.owner_pidfd is not None:
        shutil.rmtree(folder, ignore_errors=True)
    else:
        with contextlib.suppress(OSError, ConfigError):  # the folder may have been deleted
            release_data_folders(folder, config.nodes)


if __name__ == "__main__":
    sys.exit(main())
