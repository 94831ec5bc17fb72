"""A cluster of a real database as a ``replication.system.System``, for one side of a run.

The cluster is observed as a black box: through its clients, and by polling each node's role.
"""

import asyncio
import contextlib
import logging
import shutil
import socket
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random

from replication.backends.registry import load_backend
from replication.client.session import Sink
from replication.cluster.cpu_contention import Waiting
from replication.cluster.links import ClientLink, ClientLinks
from replication.cluster.processes import measure_fdatasync
from replication.cluster.timers import Timers
from replication.engines.attach.system import AttachedNode
from replication.engines.disk.control import Disks
from replication.engines.engine import CommandFailed, Engine, Host
from replication.engines.install.packages import find
from replication.engines.kv_adapter import Work, version_of
from replication.engines.sandbox.addresses import Street, take
from replication.engines.sandbox.namespaces import Addresses, Network, namespaces
from replication.engines.sandbox.partition_proxy import Proxy
from replication.engines.sandbox.processes import DatabaseNode
from replication.errors import InvalidRequest
from replication.history import NodeEvent
from replication.node.events import event_record
from replication.plan.model import BackendChoice, ClockFault, LinkRule
from replication.protocol import NodeId
from replication.system import (
    Account,
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    NodeFailed,
    not_serving,
)
from replication.tasks import even_if_one_fails, until_one_fails
from replication.v1 import control_pb2, event_pb2

_NOT_OURS = "this operation is not supported on a real database"
PREFIX = "replication/"  # of every key that is written
LOOK_S = 0.05  # role polling interval, which limits the precision of event times
POLL_S = 0.05
LOOK_TIMEOUT_S = 0.5
CONNECT_TIMEOUT_S = 30.0
CONTENTS_TIMEOUT_S = 10.0
CLOSE_TIMEOUT_S = 2.0
PATIENCE = 10  # startup timeout, as a multiple of the startup time on an idle machine
START_S_MIN = 60.0


@dataclass(slots=True)
class Cluster:
    """The parts of a cluster that exist once its network is set up."""

    engine: Engine
    nodes: dict[NodeId, DatabaseNode | AttachedNode]
    work: Work
    clients: ClientLinks


class Databases:
    """Runs one database server per node, in ``folder``. Construct it in a running event loop."""

    simulated = False

    def __init__(
        self,
        nodes: Sequence[NodeId],
        choice: BackendChoice,
        folder: Path,
        chance: Random,
        street: Street | None = None,
        *,
        transacting: bool = False,
        synced: bool = True,
        disks: bool = False,
    ) -> None:
        """``chance`` is the random generator for faults on client links.

        ``street``: an address block in which external applications reach the nodes.
        ``transacting``: clients use transactions. Without ``synced``, stored data survives every
        fault except a power loss. With ``disks``, each node has a simulated disk that can lose
        unsynced writes.
        """
        self.clock = Timers()
        self.failures: list[NodeFailed] = []
        self.failed = asyncio.Event()
        self.roles: dict[NodeId, event_pb2.RoleChanged] = {}  # as last reported by each node
        self._nodes = nodes
        self._choice = choice
        self._transacting = transacting
        self._backend = load_backend(self._choice.path)
        self._folder = folder.resolve()
        assert self._backend.engine is not None, "the backend is a real database"
        self._kind = self._backend.engine
        self._street = street or Street()
        self._claim: socket.socket | None = None  # reserves the address block
        self._network = self._lay_network(street)
        self._prefix = PREFIX
        self._chance = chance
        self._rules: Sequence[LinkRule] = ()
        self._made: Cluster | None = None
        self._launching = {node: asyncio.Lock() for node in nodes}
        self._answering: set[NodeId] = set()  # nodes connected to since their last start
        self._events: list[NodeEvent] = []
        self._synced = synced
        self._disks = Disks({node: self._folder / node for node in nodes if disks})
        self._sync_ns: tuple[int, int] | None = None
        # A database's many threads wait for a core at once, so the sum would be meaningless.
        self._waiting = Waiting(tuple, self._helpers)
        self.waits_for = ""  # the latest reason why the cluster was not ready
        self._stopping = False
        self._tasks: list[asyncio.Task[None]] = []  # background tasks, cancelled by ``stop``

    def _lay_network(self, street: Street | None) -> Network | Proxy | Addresses:
        if namespaces():
            return Network(self._nodes, self._folder, street)
        ports = sorted({*self._kind.ports, *self._kind.doors})
        if street is None:
            self._street, self._claim = take(ports)
        client_ports = () if street is None else self._kind.doors
        return Proxy(self._nodes, self._folder, ports, self._street, client_ports)

    def _helpers(self) -> list[int]:
        return [] if self._network.pid is None else [self._network.pid]

    @property
    def engine(self) -> Engine:
        """The database adapter; available once the cluster has been started."""
        return self._cluster.engine

    @property
    def _cluster(self) -> Cluster:
        assert self._made is not None, "the cluster was started"
        return self._made

    def _node(self, node: NodeId) -> DatabaseNode | AttachedNode:
        return self._cluster.nodes[node]

    # Lifecycle.

    async def start(self) -> None:
        """Start all nodes and form the cluster; raise NodeFailed if it does not become ready."""
        # Silence drivers' warnings about lost connections, which faults cause on purpose.
        logging.getLogger().addHandler(logging.NullHandler())
        self._folder.mkdir(parents=True, exist_ok=True)
        self._want_room()
        if self._synced:
            self._sync_ns = await asyncio.to_thread(measure_fdatasync, self._folder)
        await self._network.start()
        await self._network.set_rules(self._rules)
        self._made = self._make()
        engine = self._made.engine
        limit_s = self._start_limit_s
        try:
            async with asyncio.timeout(limit_s):
                await self._form(engine)
                self._tasks += map(asyncio.create_task, (self._watch(), self._operate()))
                await self.until_whole()
                # Setup skips some syncs to save time, so mark its writes as durable.
                await self._disks.settle(self._nodes)
        except TimeoutError:
            message = (
                f"{self._backend.title} is not available after {limit_s:g} s: {self.waits_for}"
            )
            raise NodeFailed("", message) from None
        except CommandFailed as error:
            raise NodeFailed("", str(error)) from None

    async def _form(self, engine: Engine) -> None:
        """Start all nodes and form the cluster."""
        for nodes in self._in_turn(engine):
            await until_one_fails(map(self._launch, nodes))
        await engine.form()

    @property
    def _start_limit_s(self) -> float:
        return max(START_S_MIN, PATIENCE * self._cluster.engine.package.start_s)

    def _in_turn(self, engine: Engine) -> Iterable[Sequence[NodeId]]:
        """Return the startup order, as batches of nodes that start in parallel."""
        if engine.together:
            return [self._nodes]
        if engine.copies_first:
            return [self._nodes[:1], self._nodes[1:]]
        return [[node] for node in self._nodes]

    def _want_room(self) -> None:
        """Raise NodeFailed if there is too little free disk space for the nodes."""
        needed_mb = len(self._nodes) * self._kind.package.disk_mb
        free_mb = shutil.disk_usage(self._folder).free >> 20
        if free_mb < needed_mb:
            nodes = f"{len(self._nodes)} nodes of {self._backend.title}"
            message = (
                f"{nodes} need {needed_mb} MB of disk space, but only {free_mb} MB are free in "
                f"{self._folder}"
            )
            raise NodeFailed("", message)

    async def _operate(self) -> None:
        """Run the engine's operator, and record a failure if it crashes."""
        try:
            await self._cluster.engine.operate(self._restart)
        except (
            Exception
        ) as error:  # a bug in the adapter: the cluster continues without an operator
            self._on_end(
                NodeFailed("", f"the failover monitor of {self._backend.title} crashed: {error!r}")
            )

    async def _restart(self, name: NodeId) -> None:
        """Kill and restart a node, unless it is down or paused by now."""
        if self.is_up(name):
            await self.kill(name)
            await self._launch(name)

    def _make(self) -> Cluster:
        backend, settings = self._backend, self._choice.settings
        installation = find(backend.name, self._kind.package)
        hosts = {}
        for node in self._nodes:
            folder = self._folder / node
            hosts[node] = Host(
                node=node,
                address=self._network.address(node),
                binds=self._network.binds(node),
                folder=folder,
                root=installation.root,
                entrance=self._network.entrance(node),
                # Servers in separate namespaces may share a PID, and so file names in /tmp.
                environment={**installation.environment, "TMPDIR": str(folder)},
                shift=self._street.shift,
                ports=self._ports(node),
                synced=self._synced,
            )
            folder.mkdir(exist_ok=True)
        engine = self._kind(settings, hosts)
        one_order = backend.promises(settings, len(hosts)).one_order
        work = Work(
            engine, self._prefix, self.is_up, contexts=not one_order, transact=engine.transact
        )
        clients = ClientLinks(work, self.clock, self._chance)
        clients.set_rules(self._of_clients(self._rules))
        nodes = {node: self._machine(host) for node, host in hosts.items()}
        return Cluster(engine, nodes, work, clients)

    def _ports(self, node: NodeId) -> Mapping[int, int]:
        """Return a node's port overrides, keyed by default port."""
        return {}

    def _machine(self, host: Host) -> DatabaseNode | AttachedNode:
        return DatabaseNode(host, self._kind.ends_by, self._on_end)

    async def _launch(self, name: NodeId) -> None:
        """Start a node and return once there is a connection to it."""
        async with self._launching[name]:  # a fault and the operator may both start the node
            await self._launch_alone(name)

    async def _launch_alone(self, name: NodeId) -> None:
        engine, node = self._cluster.engine, self._node(name)
        if not node.is_running:
            is_new = await self._disks.mount(name)
            await engine.prepare(node.host)
            if is_new:  # the database is not responsible for syncing the files we prepared
                await self._disks.settle([name])
            await node.start(engine.commands(node.host))
        while name not in self._answering:
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_S):
                    # A separate task, so that a driver's own cancellations don't affect this one.
                    await asyncio.create_task(engine.connect(node.host))
                self._answering.add(name)
            except Exception as error:  # any driver error, until the node listens
                if (task := asyncio.current_task()) and task.cancelling():
                    raise asyncio.CancelledError from error  # the driver masked our cancellation
                cause = error.__cause__ or error
                self.waits_for = f"{name} reports: {str(cause).rstrip('.') or type(cause).__name__}"
                if not node.is_running:
                    raise NodeFailed(name, node.words_of_end()) from error
                await asyncio.sleep(POLL_S)

    async def missing(self, members: Sequence[NodeId]) -> str:
        """Return why ``members`` are not fully available to clients, or "" if they are."""
        return not_serving(members, await self.statuses(members))

    async def until_whole(self) -> None:
        """Wait until all nodes are fully available to clients."""
        while missing := await self.missing(self._nodes):
            self.waits_for = missing
            await asyncio.sleep(POLL_S)

    async def stop(self) -> None:
        """Release all nodes, disks, connections and the network; the node logs remain."""
        self._stopping = True
        for task in self._tasks:
            task.cancel()
        try:
            if self._made is not None:
                await even_if_one_fails(node.release() for node in self._made.nodes.values())
                await self._disks.end()
                await self._let_go(self._made)
        finally:
            await self._network.stop()
            if self._claim is not None:
                self._claim.close()
            self.clock.close()

    async def _let_go(self, made: Cluster) -> None:
        """Close the connections, with a timeout: some drivers wait forever for a dead peer."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(CLOSE_TIMEOUT_S):
                await made.work.close()
                await made.engine.close()
                await asyncio.gather(*self._tasks, return_exceptions=True)

    def _on_end(self, failure: NodeFailed) -> None:
        self._answering.discard(failure.node)
        if self._disks.is_full(failure.node):  # most databases exit when the disk is full
            return
        self.failures.append(failure)
        self.failed.set()

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        """Return whether the node's process exists, paused or not."""
        return self._node(node).is_running

    def is_up(self, node: NodeId) -> bool:
        """Return whether the node can respond: it has finished starting and is not paused."""
        return node in self._answering and not self._node(node).paused

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down; return when it responds.

        Raises NodeFailed on timeout: it may be waiting for nodes that another fault keeps down.
        """
        if self.is_running(node):
            return Evidence(f"{node} is already running", False)
        limit_s = self._start_limit_s
        try:
            async with asyncio.timeout(limit_s):
                await self._launch(node)
        except TimeoutError:
            message = f"{node} does not respond after {limit_s:g} s: {self.waits_for}"
            raise NodeFailed(node, message) from None
        pid = self._node(node).pid
        return Evidence(f"{node} restarted" + (f" as pid {pid}" if pid else ""), True)

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a node with SIGKILL; its page cache survives."""
        self._answering.discard(node)
        return await self._node(node).kill()

    async def terminate(self, node: NodeId) -> Evidence:
        """Shut a node down gracefully, by default with SIGTERM."""
        self._answering.discard(node)
        return await self._node(node).terminate()

    async def wipe(self, node: NodeId) -> Evidence:
        """Delete all files of a node that is down, except its log."""
        evidence = await asyncio.to_thread(self._node(node).wipe)
        await self._disks.settle([node])
        return evidence

    async def pause(self, node: NodeId) -> Evidence:
        """Stop a node with SIGSTOP."""
        return await self._node(node).pause()

    async def resume(self, node: NodeId) -> Evidence:
        """Resume a node with SIGCONT."""
        return await self._node(node).resume()

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Kill a node and discard its unsynced writes, or with ``torn`` only some of them."""
        return [await self.kill(node), *await self._disks.cut(node, torn=torn)]

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Replace the active link rules; return when they apply everywhere."""
        self._rules = rules
        if self._made is None:
            return ()
        self._made.clients.set_rules(self._of_clients(rules))
        await self._network.set_rules(rules)
        return ()

    def _of_clients(self, rules: Iterable[LinkRule]) -> list[LinkRule]:
        nodes = frozenset(self._nodes)
        return [rule for rule in rules if not nodes.issuperset((rule.source, rule.destination))]

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many inter-node packets or client attempts were "dropped" or "delayed"."""
        gates = self._cluster.clients.gates
        counted = await self._network.struck(verb, links)
        return {
            link: getattr(gates[link], verb) if link in gates else count
            for link, count in counted.items()
        }

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        """Raise NoAnswer: all nodes share this machine's clock."""
        raise NoAnswer(_NOT_OURS)

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        """Make a node's disk slow, full or stalled. The node may exit while the disk is full."""
        return await self._disks.set(node, state, is_running=self.is_running(node))

    def refused_write(self, node: NodeId) -> Evidence:
        """Return evidence of whether a node exited while its disk was full."""
        return self._disks.refused_write(node)

    # Monitoring.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status that each node reports, omitting nodes that do not respond."""
        up = [node for node in nodes if self.is_up(node)]
        answers = await asyncio.gather(*(self._status(node, timeout_s) for node in up))
        return {
            node: status for node, status in zip(up, answers, strict=True) if status is not None
        }

    async def _status(self, node: NodeId, timeout_s: float) -> control_pb2.NodeStatus | None:
        engine = self._cluster.engine
        try:
            async with asyncio.timeout(timeout_s):
                status = await engine.status(engine.hosts[node])
        except Exception:  # any driver error: the node does not respond
            return None
        status.node, status.backend = node, self._backend.name
        return status

    async def _watch(self) -> None:
        """Poll the role of each node and record the changes."""
        await asyncio.gather(*map(self._watch_node, self._nodes))

    async def _watch_node(self, node: NodeId) -> None:
        previous: event_pb2.RoleChanged | None = None
        while not self._stopping:  # a driver may turn a cancellation into its own error
            status = await self._status(node, LOOK_TIMEOUT_S) if self.is_up(node) else None
            if status is not None:
                current = event_pb2.RoleChanged(
                    role=status.role, term=status.term, leader=status.leader
                )
                if current != previous:
                    self.roles[node] = current
                    name, fields = event_record(event_pb2.Event(role_changed=current))
                    self._events.append(NodeEvent(self.clock.now_ns(), node, name, fields))
                    previous = current
            await asyncio.sleep(LOOK_S)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return every key that a replica stores, without the values. Raises NoAnswer."""
        engine = self._cluster.engine
        try:
            async with asyncio.timeout(CONTENTS_TIMEOUT_S):
                values = await engine.contents(engine.hosts[node], self._prefix)
        except Exception as error:  # any driver error
            raise NoAnswer(f"cannot read the contents of {node}: {error!r}") from None
        contents = []
        for key, value in sorted(values.items()):
            version = version_of(value)
            version.ClearField("value")
            contents.append(
                control_pb2.KeyContents(
                    key=key.removeprefix(self._prefix),
                    owners=engine.owners(key),
                    versions=[version],
                )
            )
        return contents

    async def watch_machine(self, until_ns: int) -> None:
        """Measure until ``until_ns`` how long this process and the proxy, if any, wait for CPU."""
        await self._waiting.watch_load(until_ns + self.clock.zero_ns)

    def account(self) -> Account:
        """Return the black-box observations; the database's own metrics are not collected."""
        nodes = self._made.nodes if self._made else {}
        p50_ns, p99_ns = self._sync_ns or (None, None)
        return Account(
            events=sorted(self._events, key=lambda event: event.time_ns),
            cpu_seconds={node: round(process.cpu_seconds, 3) for node, process in nodes.items()},
            machine=self._waiting.report(),
            conditions=self._conditions() if self._made else "",
            polled_every_ns=round(LOOK_S * 1e9),
            simulated_disks=self._disks.are_there,
            sync_ns_p50=p50_ns,
            sync_ns_p99=p99_ns,
        )

    def _conditions(self) -> str:
        engine = self._cluster.engine
        title, disks = self._backend.title, self._disks.are_there
        return engine.conditions(title, transacting=self._transacting, disks=disks)

    # Workload.

    def connect(self, client: str, sink: Sink) -> ClientLink:
        """Return the link through which ``client`` reaches the nodes."""
        return self._cluster.clients.connect(client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Raise InvalidRequest: a real database is administered with its own tools."""
        raise InvalidRequest(_NOT_OURS)
