"""``Engine``, the interface that the adapter of each real database implements.

An engine defines how to start a node, find the leader, list a node's data, and read and write a
key. Process control, networking, workload and fault evidence are shared
(``replication.addons.engines``).
"""

import asyncio
import signal
import sys
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Coroutine,
    Iterable,
    Mapping,
    Sequence,
)
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, TypeAlias, TypeVar, overload

from replication.addons.engines.commands import run_subprocess
from replication.addons.engines.sandbox.namespaces import supports_namespaces
from replication.addons.engines.sandbox.shared_memory import (
    PRIVATE_SHARED_MEMORY_PREFIX,
    private_shared_memory_prefix,
)
from replication.addons.engines.transaction import Transaction, TransferMode
from replication.compat import with_old_keywords, with_old_members
from replication.errors import Conflict, ReplicationError, Unreachable
from replication.system import NodeFailed
from replication.v1 import control_pb2, storage_pb2

if TYPE_CHECKING:
    from replication.addons.engines.attach.site import Site

_T = TypeVar("_T")

# In a user namespace, programs run as root. Command prefix for those that refuse to.
NON_ROOT_PREFIX = ("unshare", "--user", "--map-user=1000", "--map-group=1000")
LOG_FILE = "node.log"
APPLICATION_DATABASE = "test"  # the same after every reset, so that a URL stays valid
CONCURRENT_CONNECTS_MAX = 4  # concurrent connection attempts per node
ERROR_OUTPUT_CHARS_MAX = 300  # characters of a failed command's output that an error includes
SIMULATED_DISKS_NOTE = (
    "Its disks are simulated and sync instantly, so compare its latencies only with other runs "
    "on simulated disks."
)
# Logback configuration that sends a Java server's output to its node's log.
LOGBACK_CONFIG = """<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%date{ISO8601} %-5level %logger{0}: %msg%n</pattern></encoder>
  </appender>
  <logger name="org.apache.zookeeper.server.NIOServerCnxn" level="WARN"/>
  <root level="INFO"><appender-ref ref="out"/></root>
</configuration>
"""


def non_root_prefix() -> tuple[str, ...]:
    """Return the command prefix for a program that refuses to run as root."""
    return NON_ROOT_PREFIX if supports_namespaces() else ()


class CommandFailed(ReplicationError):
    """A setup or maintenance command of a node failed."""


class NodeExited(NodeFailed):
    """A process of a node exited unexpectedly; its log has the details."""

    def __init__(self, node: str, reason: str, log_path: Path, log_tail: str = "") -> None:
        """Build the error message from ``reason``, the path of the log and ``log_tail``.

        ``reason`` is a complete sentence. ``log_tail`` is appended unchanged.
        """
        super().__init__(node, f"{reason}; see {log_path}{log_tail}")
        self.reason = reason
        self.log_path = log_path


@dataclass(frozen=True, slots=True, kw_only=True)
class Package:
    """The software that a database needs, and the resources that each node uses."""

    programs: tuple[str, ...]  # "etcd"; looked up on the PATH that commands run with
    folder: str = ""  # cache folder for the download; "": the backend's name
    folders: tuple[str, ...] = ()  # other places to search: "/usr/lib/postgresql/*/bin"
    debian: tuple[str, ...] = ()  # Debian packages; "this|that": the first that is available
    # In each source, the first package is the database itself.
    conda: tuple[str, ...] = ()  # conda-forge packages
    pypi: tuple[str, ...] = ()  # requirements without a version: "patroni[etcd3]"
    go: str = ""  # Go module whose root package is the first of ``programs``
    maven: tuple[str, ...] = ()  # "group:artifact:version"; on the CLASSPATH with dependencies
    jar_sha256: str = ""  # checksum of the first of ``maven``
    # Other databases that a node runs, by backend name. Their installations are shared.
    components: tuple[tuple[str, "Package"], ...] = ()
    java: tuple[int, int] | None = None  # the oldest and newest supported Java versions
    drivers: tuple[str, ...] = ()  # Python modules, imported when a cluster starts
    version: tuple[str, ...] = ()  # command that prints the version as its first dotted number
    version_min: tuple[int, ...] = ()
    memory_mb: int  # per node
    disk_mb: int = 5  # per running node
    start_s: float  # startup time of a three-node cluster on an idle machine


@dataclass(frozen=True, slots=True)
class Host:
    """The environment in which one database node runs: its addresses, ports and folder."""

    node: str  # "n1"
    address: str  # used by the other nodes; the database may choose any port
    binds: str  # listen address, used by clients; equals ``address`` unless there is a proxy
    folder: Path  # absolute path of the node's data folder, which outlives the process
    root: Path = Path("/")  # installation root of the database's packages
    entrance: tuple[str, ...] = ()  # prefix that runs a command on this host
    environment: Mapping[str, str] = field(default_factory=dict)
    shift: int = 0  # offset added to the default ports
    ports: Mapping[int, int] = field(default_factory=dict)  # overrides: default port -> actual port
    synced: bool = True  # whether stored data has to be synced to disk
    # Default port -> address, for a part of an attached node that runs elsewhere.
    port_addresses: Mapping[int, str] = field(default_factory=dict)

    def port(self, usual: int) -> int:
        """Return the port that this node uses in place of the default port ``usual``."""
        return self.ports.get(usual, usual + self.shift)

    @property
    def log(self) -> Path:
        """The file that receives the output of this node's processes."""
        return self.folder / LOG_FILE

    @property
    def shared_memory_prefix(self) -> tuple[str, ...]:
        """The command prefix that gives a program its own /dev/shm; empty if that is impossible."""
        return private_shared_memory_prefix(self.folder, self.root)

    async def run(self, *command: str, given: str = "") -> str:
        """Run a command on this host to completion and return its standard output.

        Raises CommandFailed with the end of its error output.
        """
        result = await run_subprocess(
            *self.entrance,
            *command,
            stdin_text=given,
            folder=self.folder,
            environment=self.environment,
        )
        if result.exit_code:
            output = (result.stderr or result.stdout).strip()[-ERROR_OUTPUT_CHARS_MAX:]
            for prefix in (PRIVATE_SHARED_MEMORY_PREFIX, NON_ROOT_PREFIX):
                if command[: len(prefix)] == tuple(prefix):
                    command = command[len(prefix) :]
            raise CommandFailed(f"{command[0]} failed on {self.node}: {output}")
        return result.stdout


@with_old_members
@dataclass(frozen=True, slots=True)
class SyncPolicy:
    """When a write reaches the disk, according to the database's documentation."""

    within_s: float  # maximum delay after the acknowledgement; 0: synced before it
    setting: str  # the setting that controls this, with its value
    page: str

    @property
    def description(self) -> str:
        """Return the sync policy as a sentence for reports."""
        late = f"{self.within_s:g} s"
        when = (
            f"up to {late} after it is acknowledged, so up to {late} of writes are lost on power "
            "loss"
            if self.within_s
            else "before it is acknowledged"
        )
        return f"A write is synced {when} ({self.setting}, {self.page})."


def format_seconds(duration_ns: int) -> str:
    """Format a duration in seconds, such as "0.1 s", for a report's list of settings."""
    return f"{duration_ns / 1e9:g} s"


@dataclass(frozen=True, slots=True)
class StoredValue:
    """The value stored under a key, with its timestamp if the database uses last-write-wins."""

    text: str
    timestamp_ns: int = 0  # Unix time


@with_old_keywords
async def await_callback(
    send_request: Callable[[Callable[[Any], None], Callable[[BaseException], None]], object],
) -> Any:
    """Await the result that a driver delivers by callback from its own thread.

    ``send_request`` sends the request; it receives a success callback and an error callback.
    """
    loop = asyncio.get_running_loop()
    answer: asyncio.Future[Any] = loop.create_future()

    def complete_future(act: Callable[[Any], None], found: Any) -> None:
        loop.call_soon_threadsafe(lambda: None if answer.done() else act(found))

    send_request(
        partial(complete_future, answer.set_result), partial(complete_future, answer.set_exception)
    )
    return await answer


@with_old_members
class ConnectionPool:
    """A pool of connections per node, each handling one request at a time; it grows on demand.

    A node keeps executing a request after the caller has stopped waiting. The connection therefore
    stays reserved until the node responds, and is then reused. Cancelling the request would change
    its result: a write that is waiting for replicas would become visible without them.
    """

    @with_old_keywords
    def __init__(
        self,
        connect: Callable[[Host], Awaitable[Any]],
        is_closed: Callable[[Any], bool],
        close: Callable[[Any], None],
        *,
        max_per_node: int = sys.maxsize,
    ) -> None:
        """Create an empty pool that opens at most ``max_per_node`` connections to each node.

        ``connect``, ``is_closed`` and ``close`` are the driver's operations on one connection.
        """
        self._connect = connect
        self._is_closed = is_closed
        self._close = close
        self._max_per_node = max_per_node
        self._idle: dict[str, list[Any]] = {}  # by node
        self._busy: dict[str, list[Any]] = {}
        self._opening: dict[str, asyncio.Semaphore] = {}
        self._opening_counts: Counter[str] = Counter()  # connections being opened, by node
        self._tasks: set[asyncio.Task[Any]] = set()  # tasks that open or use a connection

    @overload
    def use(
        self, host: Host, work: Callable[[Any], Coroutine[Any, Any, _T]]
    ) -> Coroutine[Any, Any, _T]: ...

    @overload
    def use(self, host: Host) -> AbstractAsyncContextManager[Any]: ...

    def use(self, host: Host, work: Callable[[Any], Coroutine[Any, Any, _T]] | None = None) -> Any:
        """Run ``work`` on an idle connection and return its result.

        Raises Unreachable if no connection is available, since nothing was sent.

        Without ``work``, ``async with pool.use(host) as connection`` borrows a connection. That
        form closes the connection if the caller is cancelled.
        """
        return self._borrow(host) if work is None else self._run(host, work)

    @asynccontextmanager
    async def _borrow(self, host: Host) -> AsyncIterator[Any]:
        connection = await self._acquire(host)
        self._busy.setdefault(host.node, []).append(connection)
        try:
            yield connection
        except asyncio.CancelledError:  # the node is still busy with the request
            self._close(connection)
            raise
        finally:
            self._release(host, connection)

    def _release(self, host: Host, connection: Any) -> None:
        self._busy[host.node].remove(connection)
        if not self._is_closed(connection):
            self._idle.setdefault(host.node, []).append(connection)

    async def _run(self, host: Host, work: Callable[[Any], Coroutine[Any, Any, _T]]) -> _T:
        connection = await self._acquire(host)
        self._busy.setdefault(host.node, []).append(connection)

        async def finish() -> _T:
            try:
                return await work(connection)
            finally:
                self._release(host, connection)

        return await asyncio.shield(self._start_task(finish()))

    def _start_task(self, work: Coroutine[Any, Any, _T]) -> "asyncio.Task[_T]":
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _acquire(self, host: Host) -> Any:
        """Return an idle connection to ``host``, opening a new one if there is none.

        If the caller is cancelled, a connection that is still opening joins the pool later.
        """
        while True:
            idle = self._idle.get(host.node, [])
            while idle:
                if not self._is_closed(connection := idle.pop()):
                    return connection
            try:
                await asyncio.shield(self._start_task(self._open(host)))
            except Exception as error:  # any driver error
                raise Unreachable(host.node) from error

    async def _open(self, host: Host) -> None:
        """Add a new connection to the pool, unless another has become idle in the meantime."""
        # Opening many at once slows the node down, which raises the demand for connections.
        async with self._opening.setdefault(host.node, asyncio.Semaphore(CONCURRENT_CONNECTS_MAX)):
            if self._idle.get(host.node):
                return
            if (
                len(self._busy.get(host.node, ())) + self._opening_counts[host.node]
                >= self._max_per_node
            ):
                raise Unreachable(host.node)
            self._opening_counts[host.node] += 1
            try:
                connection = await self._connect(host)
            finally:
                self._opening_counts[host.node] -= 1
            self._idle.setdefault(host.node, []).append(connection)

    async def wait_until_idle(self) -> None:
        """Wait until no request or connection attempt is in flight."""
        while self._tasks:
            await asyncio.wait(self._tasks)

    def close(self, node: str | None = None) -> None:
        """Close all connections to one node, or to all nodes."""
        if node is None:
            for task in self._tasks:
                task.cancel()
        for name in {*self._idle, *self._busy} if node is None else {node}:
            for connection in (*self._idle.pop(name, ()), *self._busy.get(name, ())):
                self._close(connection)


Restart: TypeAlias = Callable[[str], Awaitable[None]]  # restarts a node, including ``prepare``


@with_old_members
class Engine(ABC):
    """Base class of database adapters: starts one cluster's nodes and sends them requests.

    An adapter must not import its driver before ``connect`` is called.

    Raise errors from ``replication.errors`` only when the outcome is known: NotLeader,
    QuorumUnreachable, Unreachable and the other definite errors mean that an operation did not and
    never will take effect. Let all other driver errors propagate: they count as indefinite. An
    engine never retries, and disables its driver's retries.
    """

    package: ClassVar[Package]
    cannot: ClassVar[Mapping[str, str]] = {}  # fault kind -> why this database does not support it
    site: ClassVar["Site | None"] = None  # set if the cluster is attached
    accepts: ClassVar[
        Collection[str]
    ] = ()  # the keys from ``Site.optional_settings_in_use`` that its driver supports
    failover: str = ""  # one sentence on how a failed leader is replaced
    product: ClassVar[str] = ""  # the plain product name, if the backend's title adds to it
    # The setting, if any, that acknowledged writes need to survive a failover. An attached cluster
    # may or may not have it enabled.
    durable_with: ClassVar[str] = ""
    level: str = ""  # one sentence on the isolation level, if the database has several
    # The way to transfer money that the documentation recommends: a phrase, and the page's URL.
    transfer_client: ClassVar[tuple[str, str]] = ("", "")
    # The isolation level that transfers get from that client, if it exceeds ``Promises.isolation``.
    transfer_isolation: ClassVar[str] = ""
    transfer_mode: TransferMode | None = None  # set before the start if the workload is transfers
    shutdown_signal: ClassVar[signal.Signals] = signal.SIGTERM  # the signal for a graceful shutdown
    ports: ClassVar[Sequence[int]] = ()  # inter-node ports, if nodes can run without namespaces
    client_ports: ClassVar[Sequence[int]] = ()  # client ports; the first is the one in ``url``
    sentinel_master_name: ClassVar[str] = ""  # set if the second client port is a Redis Sentinel's
    supports_load_script: ClassVar[bool] = False  # whether ``reset_database`` takes a script
    # The protocol of applications, if ``kill(at=...)`` can parse it: postgresql, redis or mysql.
    wire_protocol: ClassVar[str] = ""
    takes_server_settings: ClassVar[bool] = False  # whether a test cluster accepts other settings
    # One sentence on what expires when a client is unreachable, if anything does.
    expiry_note: ClassVar[str] = ""
    # What a switchover does to the old leader and its clients: "is read-only".
    switchover_note: ClassVar[str] = "is a follower and keeps its connections"
    fenced_nodes: Collection[str] = ()  # old leaders that a switchover left outside replication
    starts_in_parallel: ClassVar[bool] = (
        True  # start in parallel; else each once the previous one responds
    )
    starts_first_node_alone: ClassVar[bool] = (
        False  # start the first node, then all others in parallel
    )

    def __init__(self, settings: Any, hosts: Mapping[str, Host]) -> None:
        """Store the database's ``settings`` and the ``hosts`` of all nodes, in node order.

        ``settings`` is an instance of the backend's ``settings_type``.
        """
        self.settings = settings
        self.hosts = hosts

    @property
    def first_host(self) -> Host:
        """The host of the first node."""
        return next(iter(self.hosts.values()))

    def changed(self) -> Iterable[tuple[str, object, object]]:
        """Yield (name, value, default) for each setting that affects the results of a run.

        Derive them from what ``commands`` and ``prepare`` write, with
        ``configuration.with_defaults``. Reports omit settings that are at their default. If an
        adapter does not override this method, its settings are unknown and reports say nothing
        about them.
        """
        return ()

    def non_default_settings(self) -> list[str]:
        """Describe each setting that differs from the database's default, with that default."""
        return [
            f"{name} {value} (default {'none' if default == '' else default})"
            for name, value, default in self.changed()
            if value != default
        ]

    def conditions(self, title: str, *, transacting: bool = False, disks: bool = False) -> str:
        """Return a paragraph for reports that describes how the database was configured.

        The paragraph begins with ``title``. With ``transacting`` it names the isolation level. With
        ``disks`` the nodes use simulated disks (``replication.addons.engines.disk``), and it says
        when writes are synced. Returns "" if there is nothing to describe.
        """
        if changed := self.non_default_settings():
            settings_text = f"Non-default settings: {', '.join(changed)}."
        elif type(self).changed is Engine.changed:
            settings_text = ""  # the adapter does not report its settings
        else:
            settings_text = "All settings that affect the results are at their defaults."
        level = self.level if transacting else ""
        synced = self.synced(self.settings) if disks else None
        syncs = (
            f"{synced.description} {SIMULATED_DISKS_NOTE}"
            if synced
            else SIMULATED_DISKS_NOTE
            if disks
            else ""
        )
        text = " ".join(filter(None, (self.failover, level, syncs, settings_text)))
        return f"{title}: {text}" if text else ""

    @classmethod
    def synced(cls, settings: Any) -> "SyncPolicy | None":
        """Return the database's policy for syncing writes to disk; None if it is unknown."""
        return None

    @classmethod
    def detection_timeout(cls, settings: Any) -> tuple[str, int] | None:
        """Return the name and value, in nanoseconds, of the timeout that detects a silent node.

        Returns None if the database has no failover, or the adapter does not know the timeout.
        """
        return None

    @classmethod
    def failover_time_ns(cls, settings: Any) -> int:
        """Return how long a failover may take after the leader's machine is lost.

        0 means a few seconds, about as long as faults last in scenarios.
        """
        return 0

    # Nodes.

    async def prepare(self, host: Host) -> None:  # noqa: B027
        """Create the files of a node before each start or restart."""

    @abstractmethod
    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        """Return a node's command lines, the database first. They must stay in the foreground."""

    @abstractmethod
    async def connect(self, host: Host) -> None:
        """Connect to a node that has just been started.

        Raise any exception if the node does not respond yet. The caller then retries.
        """

    def schema(self) -> Sequence[str]:
        """Return the statements that create the tables which the workload needs.

        They are shown to users whose attached cluster lacks those tables.
        """
        return ()

    async def form(self) -> None:  # noqa: B027
        """Form the cluster and create the tables, once all nodes respond for the first time."""

    def add_alias(self, node: str, address: str, port: int) -> None:  # noqa: B027
        """Learn an address by which the servers of an attached cluster may refer to ``node``."""

    async def create_test_table(self, host: Host) -> None:  # noqa: B027
        """Create the workload's table in an attached cluster, if the table is missing.

        This is called for every node. Do nothing on a node that cannot create it, such as a
        standby.
        """

    async def delete_prefix(self, host: Host, prefix: str) -> None:  # noqa: B027
        """Delete all keys that begin with ``prefix``. Errors are reported as in ``write``."""

    def delete_prefix_command(self, prefix: str) -> str:
        """Return a command with which a user can delete all keys that begin with ``prefix``.

        Returns "" if the adapter cannot delete keys by prefix. Cleanup is then skipped.
        """
        return ""

    async def drop_test_table(self, host: Host) -> None:  # noqa: B027
        """Remove what ``create_test_table`` created."""

    async def operate(self, restart: Restart) -> None:  # noqa: B027
        """Run in the background and perform failovers, for a database that has none built in.

        ``restart`` restarts the node with the given name. By default this method does nothing.
        """

    async def close(self) -> None:  # noqa: B027
        """Close all connections."""

    # Access by external applications, offered if the engine defines ``url``.

    @classmethod
    def url(cls, place: str, name: str) -> str:
        """Return the connection URL that applications use for the database ``name``.

        ``place`` is the host:port to connect to, and ``name`` comes from ``reset_database``. The
        default, "", means that applications cannot connect to this database.
        """
        return ""

    def serve_applications(self, server_settings: Mapping[str, Any]) -> None:  # noqa: B027
        """Configure a cluster for applications instead of for a run, before its start.

        ``server_settings`` are the user's settings that the backend does not declare. They are
        empty unless ``takes_server_settings``. Raises ConfigError if one is invalid.
        """

    async def server_state(self, host: Host) -> Mapping[str, object]:
        """Return what applications can change on a node and ``reset_database`` does not erase.

        The keys name aspects such as "users". The values must not depend on the node's role or on
        restarts: if they differ from those of the new cluster, the cluster is started again.
        """
        return {}

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:  # noqa: B027
        """Undo the common changes to a node, whose ``server_state`` was ``initial`` when new."""

    async def enable_failover(self, host: Host) -> str:
        """Make a serving node take part in the next failover; return why it would not, or ""."""
        return ""

    async def reset_database(self, host: Host, script: str) -> str:
        """Erase all application data on the leader; return the name of the fresh database.

        ``script`` creates the initial contents, in the database's own language. Raises ConfigError
        if it is invalid.
        """
        raise NotImplementedError

    async def prepare_switchover(self, leader: Host) -> None:  # noqa: B027
        """Wait until nothing in a healthy cluster would undo a switchover from ``leader``."""

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        """Make one of ``candidates``, by preference the first, the leader, and return it.

        The cluster is healthy, and no acknowledged write may be lost. Raises ConfigError if no
        candidate is eligible, and NotImplementedError if the database has no switchover.
        """
        raise NotImplementedError

    def release_fenced_nodes(self) -> None:  # noqa: B027
        """Let the ``fenced_nodes`` rejoin the cluster as followers."""

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        """Make a follower apply writes ``delay_ns`` late or, for None, not at all.

        Raises NotImplementedError if the database cannot hold a follower back.
        """
        raise NotImplementedError

    async def end_lag(self, host: Host) -> None:
        """Undo ``start_lag``, also if the node has since been restarted or promoted."""
        raise NotImplementedError

    async def wait_for_follower(self, leader: Host, follower: Host) -> None:
        """Wait until a follower has applied the leader's writes so far; needed only for lag."""
        raise NotImplementedError

    @staticmethod
    def is_answer(said: bytes) -> bool:
        """Return whether the bytes ``said``, sent by a node, contain a response to a request.

        Protocol overhead, such as a ping, is not a response.
        """
        return True

    # Monitoring. Called often, possibly for a dead node: fail fast, with any exception.

    @abstractmethod
    async def status(self, host: Host) -> control_pb2.NodeStatus:
        """Return the node's role, whether it serves requests, and its term and leader if any."""

    @abstractmethod
    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        """Return this node's local values for all keys that begin with ``prefix``."""

    async def needs_restart(self, host: Host) -> bool:
        """Return whether a running node has left the cluster until an operator restarts it."""
        return False

    def owners(self, key: str) -> Sequence[str]:
        """Return the nodes that should store ``key``."""
        return list(self.hosts)

    # Operations on one node. ``level`` is one that the backend offers, or CONSISTENCY_UNSPECIFIED.

    @abstractmethod
    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        """Return the value of ``key``, or None if it has none."""

    @abstractmethod
    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        """Set ``key`` to ``text``; return when the database has acknowledged the write."""

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        """Set ``key`` to ``new`` if its value is ``old``; return whether it was set.

        This is an atomic compare-and-set. If ``old`` is None, the key must not exist.
        """
        try:
            await self.transact(host, Transaction(checks={key: old}, writes={key: new}))
        except Conflict:
            return False
        return True

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        """Execute a transaction atomically; return the values of the keys that it reads.

        Needed only if the guarantees include transactions. Raises Conflict if it was aborted
        because of another transaction or a failed check.
        """
        raise NotImplementedError
