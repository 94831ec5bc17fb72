"""TCP proxy between nodes, which injects network partitions where namespaces are unavailable.

Every node listens on Unix sockets in its private folder, and advertises an IP address. The proxy
listens at that address, and forwards the connections of this user. A connection does not identify
its source node, so the proxy finds the owning process in /proc: every process of a node runs in
the node's folder.

On a partitioned link the proxy holds back everything sent in that direction: data, connection
attempts and closes. It delivers them when the link heals, as TCP retransmission would.

``python -m replication.addons.engines.sandbox.partition_proxy ARGUMENTS`` runs the proxy. It is a
separate process because a driver may block the runner. Each input line lists the partitioned links.
Each output line reports how often traffic was held back on each link so far. It exits when standard
input closes.
"""

import asyncio
import socket
import sys
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import psutil
import uvloop

from replication.addons.engines.commands import start_subprocess
from replication.addons.engines.host import ERROR_OUTPUT_CHARS_MAX
from replication.addons.engines.sandbox.addresses import ADVERTISED_OCTET, BIND_OCTET, AddressBlock
from replication.addons.engines.sandbox.relay import Listener, bind_socket, connect_to_node, relay
from replication.addons.engines.tasks import BackgroundTasks
from replication.plan.model import LinkRule
from replication.system import Link, NodeFailed
from replication.util.module_path import child_environment

PROXY_COMMAND = sys.executable, "-m", "replication.addons.engines.sandbox.partition_proxy"
UNKNOWN_SOURCE: Final = ""  # not a node, or it closed its connection before it was identified


class PartitionProxy:
    """Starts and controls the TCP proxy process that injects partitions between nodes."""

    def __init__(
        self,
        nodes: Sequence[str],
        folder: Path,
        unix_sockets: Mapping[int, str],
        address_block: AddressBlock = AddressBlock(),  # noqa: B008
    ) -> None:
        """Configure the proxy without starting it.

        ``folder`` contains the nodes' folders. ``unix_sockets`` is ``Engine.unix_sockets``: the
        ports at which nodes reach one another, with the socket that serves each of them.
        """
        sockets = {port + address_block.port_offset: name for port, name in unix_sockets.items()}
        self._arguments = _ProxyArguments(str(folder), list(nodes), address_block, sockets)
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
        """Return an address of ``node`` at which nothing listens (``Host.shares_network``)."""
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

    async def _sync_with_proxy(self) -> dict[Link, int]:
        """Send one input line to the proxy; return its counts of held-back traffic."""
        process = self._process
        assert process is not None, "the proxy was started"
        assert process.stdin is not None, "stdin is a pipe"
        assert process.stdout is not None, "stdout is a pipe"
        assert process.stderr is not None, "stderr is a pipe"
        async with self._exchange_lock:
            if not process.stdin.is_closing():  # it is closing if the proxy has exited
                process.stdin.write(msgspec.json.encode(self._blocked_links) + b"\n")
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
    address_block: AddressBlock
    unix_sockets: dict[int, str]

    def address(self, node: str, second_octet: int) -> str:
        return self.address_block.address(self.nodes.index(node) + 1, second_octet)


class _ProxyServer:
    """The server inside the proxy process, which relays all traffic between nodes."""

    def __init__(self, arguments: _ProxyArguments) -> None:
        self._folder = f"{arguments.folder}/"
        self._nodes = arguments.nodes
        self._address = arguments.address
        self._unix_sockets = arguments.unix_sockets
        # The event of a partitioned link is set when the link heals.
        self._blocked_links: dict[Link, asyncio.Event] = {}
        self._held_back_counts: Counter[Link] = Counter()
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

    def listen(self, port: int) -> None:
        """Listen on ``port`` at the advertised address of each node."""
        for node in self._nodes:
            advertised = self._address(node, ADVERTISED_OCTET)
            Listener(bind_socket(advertised, port), port, node).open(self._on_accept)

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
        outbound, inbound = (caller, node), (node, caller)
        path = f"{self._folder}{node}/{self._unix_sockets[port].format(port=port)}"
        with closing(writer):
            await self._wait_for_link(outbound)
            try:
                node_reader, node_writer = await connect_to_node(path, port)
            except OSError:  # the node is down
                await self._wait_for_link(inbound)
                return
            with closing(node_writer):
                await asyncio.gather(
                    relay(reader, node_writer, partial(self._wait_for_link, outbound)),
                    relay(node_reader, writer, partial(self._wait_for_link, inbound)),
                )

    async def _wait_for_link(self, link: Link) -> None:
        while link in self._blocked_links:
            self._held_back_counts[link] += 1
            await self._blocked_links[link].wait()

    def _identify_source(self, source: tuple[str, int], destination: tuple[str, int]) -> str:
        """Return the node that connected from ``source`` to ``destination``, or UNKNOWN_SOURCE.

        No traffic is relayed meanwhile, so the table of sockets is read only once. Reading it for
        each of PostgreSQL's hundreds of processes can take longer than a node waits to connect.
        """
        for each in psutil.net_connections("tcp4"):
            if (each.laddr, each.raddr) == (source, destination) and each.pid:
                with suppress(psutil.Error):
                    folder: str = psutil.Process(each.pid).cwd()
                    if folder.startswith(self._folder):
                        return folder.removeprefix(self._folder).partition("/")[0]
        return UNKNOWN_SOURCE


async def _serve(arguments: _ProxyArguments) -> None:
    links = _ProxyServer(arguments)
    try:
        for port in arguments.unix_sockets:
            links.listen(port)
    except OSError as error:  # another cluster may be using the address
        sys.exit(str(error))
    lines = asyncio.StreamReader()
    protocol = partial(asyncio.StreamReaderProtocol, lines)
    await asyncio.get_running_loop().connect_read_pipe(protocol, sys.stdin)
    async for line in lines:
        counts = links.set_blocked_links(msgspec.json.decode(line, type=list[Link]))
        sys.stdout.buffer.write(msgspec.json.encode(counts) + b"\n")
        sys.stdout.flush()


if __name__ == "__main__":
    uvloop.run(_serve(msgspec.json.decode(sys.argv[1], type=_ProxyArguments)))
