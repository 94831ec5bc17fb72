"""TCP proxy between nodes, which injects network partitions where namespaces are unavailable.

Every node binds one address and advertises a second. The proxy listens on the same ports at the
advertised address and forwards the traffic. A connection does not identify its source node, so the
proxy finds the owning process in /proc: every process of a node runs in the node's folder.

On a partitioned link the proxy holds back everything sent in that direction: data, connection
attempts and closes. It delivers them when the link heals, as TCP retransmission would.

``python -m replication.addons.engines.sandbox.partition_proxy ARGUMENTS`` runs the proxy. It is a
separate process because a driver may block the runner. Each input line lists the partitioned links
and the nodes that have just started. Each output line reports how often traffic was held back on
each link so far. It exits when standard input closes.
"""

import asyncio
import os
import re
import socket
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import uvloop

from replication.addons.engines.commands import start_subprocess
from replication.addons.engines.host import ERROR_OUTPUT_CHARS_MAX
from replication.addons.engines.sandbox.addresses import (
    ADVERTISED_OCTET,
    BIND_OCTET,
    CLIENT_PROXY_OCTET,
    AddressBlock,
)
from replication.addons.engines.sandbox.relay import Listener, bind_socket, connect_to_node, relay
from replication.addons.engines.tasks import BackgroundTasks
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed
from replication.util.module_path import child_environment

PROXY_COMMAND = sys.executable, "-m", "replication.addons.engines.sandbox.partition_proxy"
RECONNECT_INTERVAL_S = 0.05  # interval between connection attempts to a node that is down
UNKNOWN_SOURCE: Final = ""  # a source that closed its connection before it was identified
CLIENT_SOURCE: Final = "client"  # a source that is not a node


class PartitionProxy:
    """Starts and controls the TCP proxy process that injects partitions between nodes."""

    def __init__(
        self,
        nodes: Sequence[str],
        folder: Path,
        ports: Sequence[int],
        address_block: AddressBlock = AddressBlock(),  # noqa: B008
        client_ports: Sequence[int] = (),
        unix_sockets: Mapping[int, str] | None = None,
    ) -> None:
        """Configure the proxy without starting it.

        ``folder`` contains the nodes' folders, and nodes reach one another at ``ports``.
        Connections from external applications to ``client_ports`` are forwarded to the client proxy
        in ``address_block``. ``unix_sockets`` has the ports for which a node listens on a Unix
        socket instead, as ``Engine.unix_sockets``. Other users cannot use either kind of port.
        """
        self._arguments = _ProxyArguments(
            str(folder),
            list(nodes),
            [port + address_block.port_offset for port in ports],
            address_block,
            [port + address_block.port_offset for port in client_ports],
            {port + address_block.port_offset: name for port, name in (unix_sockets or {}).items()},
        )
        self._process: asyncio.subprocess.Process | None = None
        self._exchange_lock = asyncio.Lock()
        self._unread_answers = 0
        self._blocked_links: list[Link] = []

    @property
    def pid(self) -> int | None:
        """The process id of the proxy, or None before it is started.

        The proxy is monitored for CPU contention, because all traffic between nodes waits for it.
        """
        return None if self._process is None else self._process.pid

    def address(self, node: str) -> str:
        """Return the proxy address at which the other nodes reach ``node``."""
        return self._arguments.address(node, ADVERTISED_OCTET)

    def bind_address(self, node: str) -> str:
        """Return the address at which ``node`` listens."""
        return self._arguments.address(node, BIND_OCTET)

    def command_prefix(self, node: str) -> tuple[str, ...]:
        """Return an empty prefix: commands run on this machine."""
        return ()

    async def start(self) -> None:
        """Start the proxy; return when it is listening."""
        self._process = await start_subprocess(
            *(*PROXY_COMMAND, msgspec.json.encode(self._arguments).decode()),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=child_environment(),
        )
        await self._sync_with_proxy()

    async def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Partition the links whose rule has total loss, and heal all other links.

        Rules for links between clients and nodes are ignored.
        """
        links = [(rule.source, rule.destination) for rule in rules if rule.loss >= 1]
        self._blocked_links = [link for link in links if set(link) <= set(self._arguments.nodes)]
        await self._sync_with_proxy()

    async def affected_message_counts(self, effect: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many times a partition has held back traffic on each link so far."""
        counts = await self._sync_with_proxy()
        return {link: counts.get(link, 0) for link in links}

    async def accept_connections_to(self, node: str) -> None:
        """Return once the proxy accepts connections to ``node``, which has just started.

        On its own, the proxy would refuse them for up to ``RECONNECT_INTERVAL_S`` longer.
        """
        await self._sync_with_proxy([node])

    async def _sync_with_proxy(self, started: Sequence[str] = ()) -> dict[Link, int]:
        """Send one input line to the proxy; return its counts of held-back traffic."""
        process = self._process
        assert process is not None, "the proxy was started"
        assert process.stdin is not None, "stdin is a pipe"
        assert process.stdout is not None, "stdout is a pipe"
        assert process.stderr is not None, "stderr is a pipe"
        async with self._exchange_lock:
            if not process.stdin.is_closing():  # it is closing if the proxy has exited
                process.stdin.write(msgspec.json.encode((self._blocked_links, started)) + b"\n")
            # A caller that was cancelled has left its answer unread.
            self._unread_answers += 1
            while self._unread_answers:
                answer = await process.stdout.readline()
                self._unread_answers -= 1
        if not answer:
            stderr = (await process.stderr.read()).decode().strip()
            raise NodeFailed("", f"the partition proxy exited: {stderr[-ERROR_OUTPUT_CHARS_MAX:]}")
        counts = msgspec.json.decode(answer, type=list[tuple[str, str, int]])
        return {(source, destination): count for source, destination, count in counts}

    async def stop(self) -> None:
        """Kill the proxy, which closes all connections between nodes."""
        if self._process is not None:
            with suppress(ProcessLookupError):  # it has already exited
                self._process.kill()
            await self._process.wait()


class _ProxyArguments(msgspec.Struct):
    """Startup arguments of the proxy process."""

    folder: str
    nodes: list[str]
    ports: list[int]
    address_block: AddressBlock
    client_ports: list[int]
    unix_sockets: dict[int, str]

    def address(self, node: str, second_octet: int) -> str:
        return self.address_block.address(self.nodes.index(node) + 1, second_octet)


class _ProxyServer:
    """The server inside the proxy process, which relays all traffic between nodes."""

    def __init__(self, arguments: _ProxyArguments) -> None:
        self._folder = f"{arguments.folder}/"
        self._nodes = arguments.nodes
        self._address = arguments.address
        self._client_ports = frozenset(arguments.client_ports)
        self._unix_sockets = arguments.unix_sockets
        # The event of a partitioned link is set when the link heals.
        self._blocked_links: dict[Link, asyncio.Event] = {}
        self._held_back_counts: Counter[Link] = Counter()
        self._refusing_listeners: set[Listener] = set()  # listeners whose nodes are down
        self._start_counts: Counter[str] = Counter()
        self._tasks = BackgroundTasks()

    def set_blocked_links(self, links: Iterable[Link]) -> list[tuple[str, str, int]]:
        """Partition ``links`` and heal all others; return how often each has held back traffic."""
        wanted = set(links)
        # Unknown sources are blocked too.
        wanted |= {(UNKNOWN_SOURCE, destination) for _, destination in wanted}
        for link in self._blocked_links.keys() - wanted:
            self._blocked_links.pop(link).set()
        for link in wanted - self._blocked_links.keys():
            self._blocked_links[link] = asyncio.Event()
        return [(*link, count) for link, count in self._held_back_counts.items()]

    def on_node_started(self, node: str) -> None:
        """Accept connections to ``node`` again."""
        self._start_counts[node] += 1
        for listener in [each for each in self._refusing_listeners if each.node == node]:
            self._reopen(listener)

    def _reopen(self, listener: Listener) -> None:
        listener.open(self._on_accept)
        self._refusing_listeners.discard(listener)

    async def listen(self, port: int) -> None:
        """Listen on ``port`` at the advertised address of each node."""
        # The other ports are open at the bind address anyway, and ZooKeeper closes a connection to
        # one of them before its owner could be checked.
        is_public = port not in self._client_ports and port not in self._unix_sockets
        for node in self._nodes:
            advertised = self._address(node, ADVERTISED_OCTET)
            Listener(bind_socket(advertised, port), port, node, is_public).open(self._on_accept)

    def _server_address(self, node: str, port: int) -> str:
        """Return the IP address or the Unix socket at which ``node`` serves ``port``."""
        if name := self._unix_sockets.get(port):
            return f"{self._folder}{node}/{name.format(port=port)}"
        return self._address(node, BIND_OCTET)

    def _on_accept(self, listener: Listener, client: socket.socket) -> None:
        self._tasks.spawn(self._relay_connection(listener, client))

    async def _relay_connection(self, listener: Listener, client: socket.socket) -> None:
        """Relay an accepted connection to its node until both directions are closed."""
        node, port = listener.node, listener.port
        try:
            caller = self._identify_source(client.getpeername(), client.getsockname())
        except OSError:  # the connection was reset before it could be inspected
            client.close()
            return
        reader, writer = await asyncio.open_connection(sock=client)
        if caller == CLIENT_SOURCE and port not in self._client_ports:
            caller = UNKNOWN_SOURCE
        outbound, inbound = (caller, node), (node, caller)
        target = self._server_address(node, port)
        if caller == CLIENT_SOURCE:
            target = self._address(node, CLIENT_PROXY_OCTET)
        # The source address that the destination sees.
        source = (self._address(caller, ADVERTISED_OCTET), 0) if caller in self._nodes else None
        with closing(writer):
            await self._wait_for_link(outbound)
            start_count = self._start_counts[node]
            try:
                node_reader, node_writer = await connect_to_node(target, port, source)
            except OSError:  # the node is down
                await self._wait_for_link(inbound)
                if port in self._client_ports:
                    self._tasks.spawn(self._refuse_while_node_is_down(listener, start_count))
                return
            with closing(node_writer):
                await asyncio.gather(
                    relay(reader, node_writer, partial(self._wait_for_link, outbound)),
                    relay(node_reader, writer, partial(self._wait_for_link, inbound)),
                )

    async def _refuse_while_node_is_down(self, listener: Listener, start_count: int) -> None:
        """Make the listener of a node that is down refuse connections, as the node would.

        The listener accepts again once the node is back or a link to the node is partitioned.
        ``start_count`` is how often the node had started when it was found to be down.
        """
        if listener in self._refusing_listeners or start_count != self._start_counts[listener.node]:
            return
        self._refusing_listeners.add(listener)
        listener.refuse_connections()
        address = self._server_address(listener.node, listener.port)
        while all(listener.node != destination for _, destination in self._blocked_links):
            try:
                _, writer = await connect_to_node(address, listener.port)
            except OSError:
                await asyncio.sleep(RECONNECT_INTERVAL_S)
            else:
                writer.close()
                break
        self._reopen(listener)

    async def _wait_for_link(self, link: Link) -> None:
        while link in self._blocked_links:
            self._held_back_counts[link] += 1
            await self._blocked_links[link].wait()

    def _identify_source(self, source: tuple[str, int], destination: tuple[str, int]) -> str:
        """Return the node that connected from the address ``source`` to ``destination``.

        Returns CLIENT_SOURCE if a process other than a node opened it, and UNKNOWN_SOURCE if the
        socket was closed before its owner was found.
        """
        end = _find_socket_id(source, destination)
        if end is None:
            return UNKNOWN_SOURCE
        if node := self._node_owning_socket(end):
            return node
        # If the socket was closed during the search, its owner may have been a node.
        return CLIENT_SOURCE if _find_socket_id(source, destination) == end else UNKNOWN_SOURCE

    def _node_owning_socket(self, socket_id: str) -> str:
        """Return the node that has ``socket_id`` open, or UNKNOWN_SOURCE if none does."""
        for process in filter(str.isdigit, os.listdir("/proc")):
            cwd = _read_symlink(f"/proc/{process}/cwd")
            if cwd.startswith(self._folder) and socket_id in _open_files(process):
                return cwd.removeprefix(self._folder).partition("/")[0]
        return UNKNOWN_SOURCE


def _find_socket_id(local_address: tuple[str, int], remote_address: tuple[str, int]) -> str | None:
    """Return the id, "socket:[INODE]", of the socket from ``local_address`` to ``remote_address``.

    Returns None if that socket has been closed.
    """
    ends = re.compile(
        rf"{_proc_net_address(*local_address)} "
        rf"\w*{_proc_net_address(*remote_address)}(?: +\S+){{6}} +(\d+)"
    )
    for table in Path("/proc/net").glob("tcp*"):
        if match := ends.search(table.read_text()):
            return f"socket:[{match[1]}]" if int(match[1]) else None
    return None


def _proc_net_address(address: str, port: int) -> str:
    """Format an address and port as in /proc/net/tcp."""
    return f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}:{port:04X}"


def _open_files(process: str) -> Iterator[str]:
    folder = f"/proc/{process}/fd"
    with suppress(OSError):
        for descriptor in os.listdir(folder):
            yield _read_symlink(f"{folder}/{descriptor}")


def _read_symlink(link: str) -> str:
    try:
        return os.readlink(link)
    except OSError:
        return ""


async def _serve(arguments: _ProxyArguments) -> None:
    links = _ProxyServer(arguments)
    try:
        for port in arguments.ports:
            await links.listen(port)
    except OSError as error:  # another cluster may be using the address
        sys.exit(str(error))
    lines = asyncio.StreamReader()
    protocol = partial(asyncio.StreamReaderProtocol, lines)
    await asyncio.get_running_loop().connect_read_pipe(protocol, sys.stdin)
    async for line in lines:
        blocked, started = msgspec.json.decode(line, type=tuple[list[Link], list[str]])
        for node in started:
            links.on_node_started(node)
        counts = links.set_blocked_links(blocked)
        sys.stdout.buffer.write(msgspec.json.encode(counts) + b"\n")
        sys.stdout.flush()


if __name__ == "__main__":
    uvloop.run(_serve(msgspec.json.decode(sys.argv[1], type=_ProxyArguments)))
