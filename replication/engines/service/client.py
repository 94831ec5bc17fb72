"""Client of the cluster daemon: starts, controls and stops databases for applications.

The daemon (``replication.engines.service.daemon``) owns the cluster. Other processes on this
machine reach it through a socket in the cluster's folder.
"""

import contextlib
import os
import select
import shutil
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from replication.backends.registry import load_backend
from replication.cluster.cpu_contention import descendants
from replication.cluster.process import child_environment
from replication.engines.engine import Engine
from replication.engines.install.preflight import missing
from replication.engines.sandbox.addresses import DOOR, TOLD, take
from replication.engines.sandbox.namespaces import apart, namespaces
from replication.engines.service.client_proxy import LEADER, listening
from replication.engines.service.messages import Asked, DoorAt, Order
from replication.errors import ConfigError, ReplicationError
from replication.protocol import Backend
from replication.system import NodeFailed

SOCKET_FILE = "keeper"
LOG_FILE = "keeper.log"
LEADER_HOUSE = 100  # host number of the address that forwards to the current leader
NODES_MAX = 9  # limit for nodes that share a machine without interfering
START_TIMEOUT_S = 300.0  # longer than each database's own timeout, whose error says more
PREFIX = "replication-"  # of temporary cluster folders


@dataclass(frozen=True, slots=True)
class Kept:
    """A handle on a running cluster, held by the process that started it."""

    folder: Path
    engine: type[Engine]
    hosts: Mapping[str, str]  # address for applications, by node and for LEADER
    ports: Sequence[int]  # client ports, in the order of ``Engine.doors``
    started: int  # pid of the spawned process: the daemon or its parent

    @property
    def pid(self) -> int:
        """The daemon's process id; after it has exited, that of the spawned process."""
        pids = [*descendants(self.started)]
        return pids[1] if namespaces() and len(pids) > 1 else self.started

    def url(self, node: str = LEADER, name: str = "") -> str:
        """Return the connection URL of a node, by default the current leader."""
        return self.engine.url(f"{self.hosts[node]}:{self.ports[0]}", name)


def usable(name: str, nodes: int) -> Backend:
    """Return a backend that applications can use here; raise ConfigError with all problems."""
    backend = load_backend(name)
    if backend.engine is None or backend.engine.site is not None:
        raise ConfigError([f'"{name}" is no database that can be started'])
    if not backend.engine.url("host", ""):
        raise ConfigError([f"{backend.title} can't be used by other programs yet"])
    if not 1 <= nodes <= NODES_MAX:
        raise ConfigError([f"nodes is {nodes}, expected 1 to {NODES_MAX}"])
    if problems := list(missing(backend, nodes)):
        raise ConfigError(problems)
    return backend


def start(name: str, nodes: int, settings: Mapping[str, Any], folder: Path | None = None) -> Kept:
    """Start a database cluster of ``nodes`` nodes; return when it is ready.

    Without ``folder``, it gets a temporary one and stops when this process exits, at the latest.
    """
    backend = usable(name, nodes)
    assert backend.engine is not None, "it is a real database"
    names = [f"n{number}" for number in range(1, nodes + 1)]
    with ExitStack() as stack:
        lifeline = None
        if folder is None:
            _clear()
            folder = Path(tempfile.mkdtemp(prefix=PREFIX))
            lifeline = os.pidfd_open(os.getpid())
            stack.callback(os.close, lifeline)
        commands = stack.enter_context(_commands(folder))
        block, claim = take(sorted({*backend.engine.ports, *backend.engine.doors}))
        stack.enter_context(claim)
        hosts = {
            node: block.address(number, TOLD if namespaces() else DOOR)
            for number, node in enumerate(names, 1)
        }
        hosts[LEADER] = block.address(LEADER_HOUSE)
        ports = [port + block.shift for port in backend.engine.doors]
        listeners = [
            (stack.enter_context(listening(host, port)), port, node)
            for node, host in hosts.items()
            for port in ports
        ]
        order = Order(
            backend=name,
            nodes=names,
            settings=dict(settings),
            folder=str(folder),
            street=block,
            doors=[DoorAt(sock.fileno(), port, node) for sock, port, node in listeners],
            commands=commands.fileno(),
            lifeline=lifeline,
        )
        sockets = [claim, commands, *(sock for sock, _, _ in listeners)]
        descriptors = [sock.fileno() for sock in sockets] + ([] if lifeline is None else [lifeline])
        started = _start_keeper(order, descriptors)
    return Kept(folder, backend.engine, hosts, ports, started)


def _start_keeper(order: Order, handed: Sequence[int]) -> int:
    """Spawn the daemon with the descriptors ``handed``; return the pid when it is ready."""
    folder = Path(order.folder)
    log = folder / LOG_FILE
    reader, writer = os.pipe()
    command = [
        *apart(),
        *(
            sys.executable,
            "-m",
            "replication.engines.service.daemon",
            msgspec.json.encode(order).decode(),
        ),
    ]
    program = shutil.which(command[0])
    assert program is not None, "it was tried before"
    try:
        # Not subprocess.Popen, which expects to reap its children.
        started = os.posix_spawn(
            program,
            command,
            dict(child_environment()),
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_DUP2, writer, 1),
                (os.POSIX_SPAWN_OPEN, 2, str(log), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600),
                *((os.POSIX_SPAWN_DUP2, descriptor, descriptor) for descriptor in handed),
            ],
            setsid=True,  # Ctrl-C in the terminal must not reach the daemon
        )
    finally:
        os.close(writer)
    try:
        with open(reader, "rb") as pipe:
            ready, _, _ = select.select([pipe], [], [], START_TIMEOUT_S)
            line = pipe.readline() if ready else b""
        if line:
            _result(line)
            return started
        tail = "".join(f"\n    {log_line}" for log_line in log.read_text().splitlines()[-5:])
        raise NodeFailed("", f"{order.backend} did not start{tail}")
    except BaseException:
        end(started)
        if order.lifeline is not None:
            shutil.rmtree(folder, ignore_errors=True)
        raise


def end(started: int) -> None:
    """Kill a daemon, and with it the whole cluster."""
    for pid in [*descendants(started)][:2]:  # the ``unshare`` wrapper and the daemon
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(started, 0)


def stop(kept: Kept) -> None:
    """Stop a cluster that this process owns; return when it is completely removed."""
    with contextlib.suppress(ProcessLookupError):
        os.kill(kept.pid, signal.SIGTERM)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(kept.started, 0)
    # The daemon also removes the folder, unless it was killed.
    shutil.rmtree(kept.folder, ignore_errors=True)


# The daemon's control socket.


@contextlib.contextmanager
def _address(folder: Path) -> Iterator[str]:
    """Yield a short path to the folder's socket: the full path may be too long for AF_UNIX."""
    descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{descriptor}/{SOCKET_FILE}"
    finally:
        os.close(descriptor)


def _commands(folder: Path) -> socket.socket:
    """Create the listening control socket for the daemon of ``folder``."""
    new = folder / f"{SOCKET_FILE}.new"
    new.unlink(missing_ok=True)
    sock = socket.socket(socket.AF_UNIX)
    with _address(folder) as address:
        sock.bind(f"{address}.new")
    new.chmod(0o600)
    sock.listen()
    new.rename(folder / SOCKET_FILE)  # only once it is listening: see ``_clear``
    return sock


def ask(folder: Path, do: str, nodes: Sequence[str] = (), **more: Any) -> Any:
    """Send a command (``Asked``) to a cluster's daemon; return its reply or raise its error."""
    with socket.socket(socket.AF_UNIX) as link:
        try:
            with _address(folder) as address:
                link.connect(address)
            link.sendall(msgspec.json.encode(Asked(do, list(nodes), **more)) + b"\n")
            with link.makefile("rb") as answers:
                line = answers.readline()
        except OSError as error:
            raise NodeFailed("", f"the cluster in {folder} is gone: {error.strerror}") from None
    if not line:
        raise NodeFailed("", f"the cluster in {folder} ended before it could {do}")
    return _result(line)


def raw(text: str) -> bytes:
    """Decode bytes from a daemon's reply, where they are base64."""
    return msgspec.convert(text, bytes)


def _result(line: bytes) -> Any:
    answer = msgspec.json.decode(line)
    if "refused" in answer:
        raise ConfigError(answer["refused"])
    if "error" in answer:
        raise ReplicationError(answer["error"])
    return answer["ok"]


def _clear() -> None:
    """Remove temporary folders left by daemons that exited without cleaning up."""
    for folder in Path(tempfile.gettempdir()).glob(f"{PREFIX}*"):
        with socket.socket(socket.AF_UNIX) as link:
            try:
                with _address(folder) as address:
                    link.connect(address)
            except ConnectionRefusedError:
                shutil.rmtree(folder, ignore_errors=True)
            except OSError:  # it belongs to another user, is about to start, or is gone
                continue
