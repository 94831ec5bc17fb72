"""TCP proxy between nodes, which injects network partitions where namespaces are unavailable.

Every node binds one address and advertises a second. The proxy listens on the same ports at the
advertised address and forwards the traffic. A connection does not identify its source node, so the
proxy finds the owning process in /proc: every process of a node runs in the node's folder.

On a partitioned link the proxy holds back everything sent in that direction: data, connection
attempts and closes. It delivers them when the link heals, as TCP retransmission would.

``python -m replication.engines.sandbox.partition_proxy ARGUMENTS`` runs the proxy. It is a separate
process because a driver may block the runner. Each input line lists the partitioned links, and each
output line reports how often traffic was held back on each link so far. It exits when standard
input closes.
"""

import asyncio
import os
import re
import socket
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import uvloop

from replication.cluster.process import child_environment
from replication.engines.engine import WORDS_MAX
from replication.engines.sandbox.addresses import BOUND, DOOR, Street
from replication.engines.sandbox.relay import BackgroundTasks, Listener, bind_socket, relay
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed

LOOK_S = 0.05  # interval between connection attempts to a node that is down
GONE: Final = ""  # a source that closed its connection before it was identified
CLIENT: Final = "client"  # a source that is not a node


class Proxy:
    """The runner's handle on the proxy process of one cluster."""

    def __init__(
        self,
        nodes: Sequence[str],
        folder: Path,
        ports: Sequence[int],
        street: Street = Street(),  # noqa: B008
        doors: Sequence[int] = (),
    ) -> None:
        """``folder`` contains the node folders; nodes reach one another at ``ports``.

        Connections from external applications to the client ports (``doors``), if any, are
        forwarded to the client proxy in the same address block (``street``).
        """
        self._places = _places(nodes, street)
        arguments = _Arguments(
            str(folder),
            list(nodes),
            [port + street.shift for port in ports],
            street,
            [port + street.shift for port in doors],
        )
        self._arguments = msgspec.json.encode(arguments).decode()
        self._process: asyncio.subprocess.Process | None = None
        self._telling = asyncio.Lock()
        self._cuts: list[Link] = []

    @property
    def pid(self) -> int | None:
        """Return the process id of the proxy, which needs CPU as promptly as the nodes do."""
        return None if self._process is None else self._process.pid

    def address(self, node: str) -> str:
        """Return the address at which the others reach ``node``."""
        return self._places[node][0]

    def binds(self, node: str) -> str:
        """Return the address at which ``node`` listens."""
        return self._places[node][1]

    def entrance(self, node: str) -> tuple[str, ...]:
        """Return an empty prefix: commands run on this machine."""
        return ()

    async def start(self) -> None:
        """Start the proxy; return when it is listening."""
        self._process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "replication.engines.sandbox.partition_proxy", self._arguments),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=child_environment(),
        )
        await self._tell()

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Partition exactly the links with total loss; rules for client links are ignored."""
        links = [(rule.source, rule.destination) for rule in rules if rule.loss >= 1]
        self._cuts = [link for link in links if self._places.keys() >= set(link)]
        await self._tell()

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how often traffic was held back on each link so far."""
        counts = await self._tell()
        return {link: counts.get(link, 0) for link in links}

    async def _tell(self) -> dict[Link, int]:
        """Send the partitioned links to the proxy; return its counts of held-back traffic."""
        process = self._process
        assert process is not None, "it was started"
        assert process.stdin is not None, "it is a pipe"
        assert process.stdout is not None, "it is a pipe"
        assert process.stderr is not None, "it is a pipe"
        async with self._telling:
            if not process.stdin.is_closing():  # it is closing if the proxy has exited
                process.stdin.write(msgspec.json.encode(self._cuts) + b"\n")
            answer = await process.stdout.readline()
        if not answer:
            stderr = (await process.stderr.read()).decode().strip()
            raise NodeFailed("", f"the partition proxy exited: {stderr[-WORDS_MAX:]}")
        counts = msgspec.json.decode(answer, type=list[tuple[str, str, int]])
        return {(source, destination): count for source, destination, count in counts}

    async def stop(self) -> None:
        """Kill the proxy, which closes all connections between nodes."""
        if self._process is not None:
            with suppress(ProcessLookupError):  # it has already exited
                self._process.kill()
            await self._process.wait()


class _Arguments(msgspec.Struct):
    """Startup arguments of the proxy process."""

    folder: str
    nodes: list[str]
    ports: list[int]
    street: Street
    doors: list[int]


class _Links:
    """All links of the cluster, inside the proxy process."""

    def __init__(self, arguments: _Arguments) -> None:
        self._folder = f"{arguments.folder}/"
        self._places = _places(arguments.nodes, arguments.street)
        self._doors = {
            node: arguments.street.address(number, DOOR)
            for number, node in enumerate(arguments.nodes, 1)
        }
        self._have_doors = frozenset(arguments.doors)
        self._cuts: dict[Link, asyncio.Event] = {}  # partitioned links; set when each heals
        self._kept: Counter[Link] = Counter()
        self._resting: set[Listener] = set()  # listeners whose nodes are down
        self._tasks = BackgroundTasks()

    def cut(self, links: Iterable[Link]) -> list[tuple[str, str, int]]:
        """Partition exactly these links; return how often traffic was held back on each link."""
        wanted = set(links)
        # Unknown sources are blocked too.
        wanted |= {(GONE, destination) for _, destination in wanted}
        for link in self._cuts.keys() - wanted:
            self._cuts.pop(link).set()
        for link in wanted - self._cuts.keys():
            self._cuts[link] = asyncio.Event()
        return [(*link, count) for link, count in self._kept.items()]

    async def listen(self, port: int) -> None:
        """Listen on ``port`` at the advertised address of each node."""
        for node, (advertised, _) in self._places.items():
            Listener(bind_socket(advertised, port), port, node).open(self._enter)

    def _enter(self, listener: Listener, client: socket.socket) -> None:
        self._tasks.spawn(self._join(listener, client))

    async def _join(self, listener: Listener, client: socket.socket) -> None:
        """Relay an accepted connection to its node until both directions are closed."""
        node, port = listener.node, listener.port
        try:
            caller = self._owner(client.getpeername(), client.getsockname())
        except OSError:  # the connection was reset before it could be inspected
            client.close()
            return
        reader, writer = await asyncio.open_connection(sock=client)
        if caller == CLIENT and port not in self._have_doors:
            caller = GONE
        outbound, inbound = (caller, node), (node, caller)
        target = self._doors[node] if caller == CLIENT else self._places[node][1]
        # The source address that the destination sees.
        source = (self._places[caller][0], 0) if caller in self._places else None
        with closing(writer):
            await self._passes(outbound)
            try:
                node_reader, node_writer = await asyncio.open_connection(
                    target, port, local_addr=source
                )
            except OSError:  # the node is down
                await self._passes(inbound)
                if port in self._have_doors:
                    self._tasks.spawn(self._rest(listener))
                return
            with closing(node_writer):
                await asyncio.gather(
                    relay(reader, node_writer, partial(self._passes, outbound)),
                    relay(node_reader, writer, partial(self._passes, inbound)),
                )

    async def _rest(self, listener: Listener) -> None:
        """Refuse connections until the node listens again or a link to it is partitioned."""
        if listener in self._resting:
            return
        self._resting.add(listener)
        listener.refuse_connections()
        while all(listener.node != destination for _, destination in self._cuts):
            try:
                _, writer = await asyncio.open_connection(
                    self._places[listener.node][1], listener.port
                )
            except OSError:
                await asyncio.sleep(LOOK_S)
            else:
                writer.close()
                break
        listener.open(self._enter)
        self._resting.discard(listener)

    async def _passes(self, link: Link) -> None:
        """Wait until ``link`` is not partitioned."""
        while link in self._cuts:
            self._kept[link] += 1
            await self._cuts[link].wait()

    def _owner(self, near: tuple[str, int], far: tuple[str, int]) -> str:
        """Return the node that owns the ``near`` end of a connection, or CLIENT or GONE."""
        end = _socket(near, far)
        if end is None:
            return GONE
        # If the socket was closed during the search, its owner may have been a node.
        return self._holder(end) or (CLIENT if _socket(near, far) == end else GONE)

    def _holder(self, end: str) -> str:
        """Return the node that has the socket ``end`` open, or GONE if none does."""
        for process in filter(str.isdigit, os.listdir("/proc")):
            cwd = _target(f"/proc/{process}/cwd")
            if cwd.startswith(self._folder) and end in _open(process):
                return cwd.removeprefix(self._folder).partition("/")[0]
        return GONE


def _places(nodes: Sequence[str], street: Street) -> dict[str, tuple[str, str]]:
    """Return the advertised address and the bind address of each node."""
    return {
        node: (street.address(number), street.address(number, BOUND))
        for number, node in enumerate(nodes, 1)
    }


def _socket(near: tuple[str, int], far: tuple[str, int]) -> str | None:
    """Return the socket at the ``near`` end of a connection, None once it is closed."""
    ends = re.compile(rf"{_hexadecimal(*near)} \w*{_hexadecimal(*far)}(?: +\S+){{6}} +(\d+)")
    for table in Path("/proc/net").glob("tcp*"):
        if match := ends.search(table.read_text()):
            return f"socket:[{match[1]}]" if int(match[1]) else None
    return None


def _hexadecimal(address: str, port: int) -> str:
    """Format an address and port as in /proc/net/tcp."""
    return f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{port:04X}"


def _open(process: str) -> Iterator[str]:
    """Yield the files and sockets that a process has open."""
    folder = f"/proc/{process}/fd"
    with suppress(OSError):
        for descriptor in os.listdir(folder):
            yield _target(f"{folder}/{descriptor}")


def _target(link: str) -> str:
    """Return the target of a symlink, or "" if it is gone or not readable."""
    try:
        return os.readlink(link)
    except OSError:
        return ""


async def _serve(arguments: _Arguments) -> None:
    links = _Links(arguments)
    try:
        for port in arguments.ports:
            await links.listen(port)
    except OSError as error:  # another cluster may be using the address
        sys.exit(str(error))
    lines = asyncio.StreamReader()
    protocol = partial(asyncio.StreamReaderProtocol, lines)
    await asyncio.get_running_loop().connect_read_pipe(protocol, sys.stdin)
    async for line in lines:
        counts = links.cut(msgspec.json.decode(line, type=list[Link]))
        sys.stdout.buffer.write(msgspec.json.encode(counts) + b"\n")
        sys.stdout.flush()


if __name__ == "__main__":
    uvloop.run(_serve(msgspec.json.decode(sys.argv[1], type=_Arguments)))
