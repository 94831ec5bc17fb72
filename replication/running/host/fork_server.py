"""Fork server: imports a node's modules once, then forks a node on each launcher request.

``python -m replication.running.host.fork_server DESCRIPTOR BACKEND FOLDER [--temporary]``

Five interpreters that import the same modules at the same time keep two cores busy for half a
second; here only one imports them. gRPC allows a fork as long as none of its objects exists, so
none is created before the fork.

DESCRIPTOR is one end of a Unix socket pair (SOCK_SEQPACKET). Its messages are:

    PATH, and three descriptors    start the node of PATH/config.json, with these as its
                                   standard input, output and error
                                   (``replication.running.host.config``)
    forked PID, and a pidfd        the reply; one per request, in request order
    refused REASON                 the reply when the operating system is out of resources
    ended PID CODE                 a node has exited; CODE is as in ``subprocess``

When the launcher closes the socket, this process kills all nodes with SIGKILL and exits. Its death
kills them too: every node asks the kernel to be killed when its parent dies. With
--temporary it first deletes FOLDER, also if the launcher was killed.
"""

import contextlib
import ctypes
import gc
import os
import select
import shutil
import signal
import socket
import sys
from pathlib import Path

from replication.running.host.config import (
    CONFIG_FILE,
    EXIT_BUG,
    EXIT_OK,
    FORK_MESSAGE_BYTES_MAX,
    TEMPORARY,
)
from replication.running.host.pidfd import open_pidfd
from replication.util.portability import die_with_launcher

_PR_SET_NAME = 15


def main(descriptor: int, backend: str) -> None:
    """Fork a node for each request on the socket ``descriptor``, until it is closed."""
    launcher = socket.socket(fileno=descriptor)
    _preload_modules(backend)
    nodes: dict[int, int] = {}  # pidfd -> process id
    events = select.poll()
    events.register(launcher, select.POLLIN)
    while True:
        for ready, _ in events.poll():
            if ready != descriptor:
                events.unregister(ready)
                _send_to_launcher(launcher, b"ended %d %d" % _reap_node(nodes, ready))
                continue
            folder, streams = _receive_request(launcher)
            if not folder:
                _kill_nodes(nodes)
                return
            if pidfd := _fork_node(launcher, nodes, Path(folder, CONFIG_FILE), streams):
                events.register(pidfd, select.POLLIN)


def _preload_modules(backend: str) -> None:
    """Import a node's modules before forking, and exempt them from garbage collection."""
    from replication.backends.registry import load_backend
    from replication.running.host import main as _main  # noqa: F401
    from replication.running.host import process as _process  # noqa: F401

    # Nodes report a broken backend themselves, each in its log.
    with contextlib.suppress(Exception):
        load_backend(backend)
    gc.collect()
    gc.freeze()


def _fork_node(
    launcher: socket.socket, nodes: dict[int, int], config: Path, streams: list[int]
) -> int:
    """Fork a node, reply to the launcher, and return the node's pidfd; 0 on failure."""
    try:
        pid = os.fork()
        if pid == 0:
            _run_node_in_child(launcher, nodes, config, streams)
        pidfd = open_pidfd(pid)
    except OSError as error:
        _send_to_launcher(launcher, b"refused " + str(error).encode())
        return 0
    finally:
        for stream in streams:
            os.close(stream)
    nodes[pidfd] = pid
    _send_to_launcher(launcher, b"forked %d" % pid, pidfd)
    return pidfd


def _run_node_in_child(
    launcher: socket.socket, nodes: dict[int, int], config: Path, streams: list[int]
) -> None:
    """Run the node in the forked child; never returns."""
    try:
        launcher.close()
        for pidfd in nodes:
            os.close(pidfd)
        for number, stream in enumerate(streams):
            os.dup2(stream, number)
            os.close(stream)
        # Set the name shown by ps and top: all nodes inherit the fork server's command line.
        ctypes.CDLL(None).prctl(_PR_SET_NAME, f"node {config.parent.name}".encode(), 0, 0, 0)
        from replication.running.host.main import run_and_exit

        run_and_exit(str(config))
    finally:
        os._exit(EXIT_BUG)


def _receive_request(launcher: socket.socket) -> tuple[str, list[int]]:
    """Return a node's folder and its stdio descriptors, or no folder if the socket is closed."""
    try:
        request, streams, _, _ = socket.recv_fds(launcher, FORK_MESSAGE_BYTES_MAX, 3)
    except OSError:
        return "", []
    return os.fsdecode(request), streams


def _send_to_launcher(launcher: socket.socket, message: bytes, *descriptors: int) -> None:
    # If the launcher has disconnected, the next poll detects it.
    with contextlib.suppress(OSError):
        socket.send_fds(launcher, [message], descriptors)


def _reap_node(nodes: dict[int, int], pidfd: int) -> tuple[int, int]:
    """Reap a node that has ended; return its process id and exit code."""
    pid = nodes.pop(pidfd)
    os.close(pidfd)
    _, status = os.waitpid(pid, 0)
    return pid, os.waitstatus_to_exitcode(status)


def _kill_nodes(nodes: dict[int, int]) -> None:
    for pid in nodes.values():
        os.kill(pid, signal.SIGKILL)
    for pidfd in list(nodes):
        _reap_node(nodes, pidfd)


if __name__ == "__main__":
    is_temporary = TEMPORARY in sys.argv[4:]
    if not is_temporary:
        die_with_launcher()
    main(int(sys.argv[1]), sys.argv[2])
    if is_temporary:
        shutil.rmtree(sys.argv[3], ignore_errors=True)
    # Everything has ended. Finalising the interpreter would only cost time.
    os._exit(EXIT_OK)
