"""ZooKeeper: a leader orders all writes, and any member serves possibly stale local reads.

Guarantees: https://zookeeper.apache.org/doc/r3.9.6/zookeeperInternals.html
"""

import asyncio
import contextlib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, unquote

from leader.databases.zookeeper_multi_read import MultiRead
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.transaction import Transaction
from replication.engines.engine import (
    LOGBACK_CONFIG,
    Engine,
    Host,
    Package,
    StoredValue,
    await_callback,
)
from replication.errors import Conflict, InvalidRequest, Unreachable
from replication.promises import Promises
from replication.protocol import Backend, Family, format_exact_duration, setting
from replication.v1 import control_pb2, event_pb2, storage_pb2

CLIENT_PORT, PEER_PORT, ELECTION_PORT = 2181, 2888, 3888
REQUEST_BYTES_MAX = 0xFFFFF  # jute.maxbuffer; a member disconnects a client that sends more
FRAME_BYTES = 47  # size of a create request, excluding its path and data
TICK_MS, DEFAULT_TICK_MS = 100, 2000
RESERVED_ZNODE = "zookeeper"  # znode reserved for ZooKeeper's own metadata
PING_XID = b"\xff\xff\xff\xfe"  # xid of a ping response
ANY_VERSION = -1  # the expected version of an unconditional write
SESSION_S = 10.0  # an idle client drops its connection after two thirds of this without an answer
CONNECT_S = 15.0  # the driver's default timeout
POLL_S = 0.01
# Reconnect without end, because members drop all clients whenever they have no leader. Kazoo
# derives each delay from the last one, so with jitter it would drift between 0 and 60 s.
CONNECTION_RETRY = {"max_tries": -1, "delay": 0.05, "backoff": 1, "max_jitter": 0}
# The limits have no built-in default; these are the values of conf/zoo_sample.cfg.
DEFAULT_CONFIGURATION = {
    "tickTime": DEFAULT_TICK_MS,
    "initLimit": 10,
    "syncLimit": 5,
    "maxSessionTimeout": 20 * DEFAULT_TICK_MS,
    "admin.enableServer": "true",
    "4lw.commands.whitelist": "srvr",
    "JVM options": "-Xmx1000m",
}
DEPLOYMENT_SETTINGS = "dataDir", "clientPort", "clientPortAddress"
# -UsePerfData: the JVM's performance data file would stay in /tmp after a kill.
JVM_OPTIONS = "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"


@dataclass(frozen=True, slots=True)
class ZookeeperSettings:
    """Settings of a ZooKeeper cluster: failure detection and read consistency."""

    silence_ns: int = setting(
        1000 * 1_000_000,
        "time without a response before leader and follower disconnect (tickTime times syncLimit)",
    )
    sync_reads: bool = setting(
        False, "whether a member catches up with the leader before each read (sync)"
    )

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each setting that ZooKeeper can't run with."""
        if self.silence_ns < 5 * TICK_MS * 1_000_000:
            yield f"silence (the failure timeout) is too short, expected at least {5 * TICK_MS}ms"

    def summary(self, members: int) -> list[str]:
        timeout = f"failure timeout {format_exact_duration(self.silence_ns)}"
        return ["sync reads", timeout] if self.sync_reads else [timeout]


class Zookeeper(Engine):
    """ZooKeeper adapter: one member per node, with one client session to each."""

    package = Package(
        programs=("java",),
        folders=("/usr/lib/jvm/*/bin",),
        debian=("default-jre-headless",),
        maven=(
            "org.apache.zookeeper:zookeeper:3.9.6",
            # Undeclared dependencies of the server.
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "commons-cli:commons-cli:1.5.0",
            "ch.qos.logback:logback-classic:1.3.15",
        ),
        jar_sha256="09bdf93be7c0b5b7cd9fe51bee6abe424796cd5aaf75cf0c10bbd6f1273562ee",
        drivers=("kazoo",),
        version_min=(3, 8),
        memory_mb=80,
        start_s=5,
    )
    failover = "The members elect a new leader."
    client_ports = (CLIENT_PORT,)
    transfer_client = (
        "`multi` with versions, and `multiRead` for reads",
        "https://zookeeper.apache.org/doc/current/apidocs/zookeeper-server/org/apache/zookeeper/ZooKeeper.html",
    )
    expiry_note = (
        "Sessions with a shorter timeout have expired, and their ephemeral znodes are deleted."
    )

    def __init__(self, settings: ZookeeperSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._clients: dict[str, Any] = {}

    @classmethod
    def detection_timeout(cls, settings: ZookeeperSettings) -> tuple[str, int]:
        return "tickTime times syncLimit", settings.silence_ns

    def _configuration(self, host: Host) -> dict[str, object]:
        silence_ms = self.settings.silence_ns // 1_000_000
        ticks, rest_ms = divmod(silence_ms, DEFAULT_TICK_MS)
        tick_ms = DEFAULT_TICK_MS if ticks >= 5 and not rest_ms else TICK_MS
        return {
            "tickTime": tick_ms,
            "initLimit": max(10, 10_000 // tick_ms),
            "syncLimit": silence_ms // tick_ms,
            "maxSessionTimeout": max(round(1000 * SESSION_S), 20 * tick_ms),
            "dataDir": "data",
            "clientPort": host.port(CLIENT_PORT),
            "clientPortAddress": host.binds,
            "admin.enableServer": "false",
            "4lw.commands.whitelist": "srvr",
        }

    async def prepare(self, host: Host) -> None:
        configuration = self._configuration(host)
        # A member binds to the address that its own name resolves to, and advertises that name.
        for number, node in enumerate(self.hosts, 1):
            configuration[f"server.{number}"] = (
                f"{node}:{host.port(PEER_PORT)}:{host.port(ELECTION_PORT)}"
            )
        entries = [
            f"{member.binds if member is host else member.address} {member.node}\n"
            for member in self.hosts.values()
        ]
        (host.folder / "hosts").write_text("".join(entries))
        lines = [f"{name}={value}\n" for name, value in configuration.items()]
        (host.folder / "zoo.cfg").write_text("".join(lines))
        (host.folder / "logback.xml").write_text(LOGBACK_CONFIG)
        (host.folder / "data").mkdir(exist_ok=True)
        (host.folder / "data" / "myid").write_text(str(list(self.hosts).index(host.node) + 1))

    def changed(self) -> Iterable[tuple[str, object, object]]:
        written = self._configuration(self.first_host) | {"JVM options": " ".join(JVM_OPTIONS)}
        return with_defaults(written, DEFAULT_CONFIGURATION, DEPLOYMENT_SETTINGS)

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        log = f"-Dlogback.configurationFile={host.folder}/logback.xml"
        names = f"-Djdk.net.hosts.file={host.folder}/hosts"
        main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
        return [["java", *JVM_OPTIONS, log, names, main, "zoo.cfg"]]

    async def connect(self, host: Host) -> None:
        from kazoo.client import KazooClient

        await self.status(host)
        old = self._clients.pop(host.node, None)
        if old is not None:
            await asyncio.to_thread(_stop_client, old)
        client = KazooClient(
            f"{host.binds}:{host.port(CLIENT_PORT)}",
            timeout=SESSION_S,
            connection_retry=CONNECTION_RETRY,
        )
        self._clients[host.node] = client
        client.start_async()  # a thread that waits in ``start`` can't be cancelled
        async with asyncio.timeout(CONNECT_S):
            while not client.connected:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        from kazoo.exceptions import NoNodeError

        for key in await self.contents(host, prefix):
            with contextlib.suppress(NoNodeError):
                await self._call_client_method(host, "delete", _znode_path(key))

    def delete_prefix_command(self, prefix: str) -> str:
        children = "$(zkCli.sh ls / | tail -1 | tr -d '[],')"
        delete = f"case $znode in {quote(prefix, safe='')}*) zkCli.sh deleteall /$znode;; esac"
        return f"for znode in {children}; do {delete}; done"

    async def close(self) -> None:
        for client in self._clients.values():
            await asyncio.to_thread(_stop_client, client)

    async def _call_client_method(self, host: Host, name: str, *arguments: object) -> Any:
        return await self._call_client(
            host, lambda client: getattr(client, f"{name}_async")(*arguments)
        )

    async def _call_client(self, host: Host, send_request: Callable[[Any], Any]) -> Any:
        """Await the request that ``send_request`` makes with a member's Kazoo client."""
        client = self._clients[host.node]
        if not client.connected:
            raise Unreachable(host.node)

        def begin(done: Callable[[Any], None], failed: Callable[[BaseException], None]) -> None:
            send_request(client).rawlink(
                lambda result: (
                    done(result.value) if result.exception is None else failed(result.exception)
                )
            )

        return await await_callback(begin)

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return place

    async def reset_database(self, host: Host, script: str) -> str:
        client = self._clients[host.node]
        for name in await self._call_client_method(host, "get_children", "/"):
            if name != RESERVED_ZNODE:
                await asyncio.to_thread(client.delete, f"/{name}", recursive=True)
        return ""

    @staticmethod
    def is_answer(said: bytes) -> bool:
        """Return whether the bytes are a response to a request, not to a ping."""
        return said[4:8] != PING_XID

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        reader, writer = await asyncio.open_connection(host.binds, host.port(CLIENT_PORT))
        try:
            writer.write(b"srvr")
            output = (await reader.read()).decode()
        finally:
            writer.close()
        is_leader = "Mode: leader" in output or "Mode: standalone" in output
        zxid = re.search(r"Zxid: 0x([0-9a-f]+)", output)
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if is_leader else event_pb2.ROLE_FOLLOWER,
            serving=is_leader or "Mode: follower" in output,
            term=int(zxid[1], 16) >> 32 if zxid else 0,
        )

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        names = await self._call_client_method(host, "get_children", "/")
        keys = [key for key in map(unquote, names) if key.startswith(prefix)]
        znodes = await asyncio.gather(*(self._get(host, key) for key in keys))
        return {
            key: StoredValue(znode[0]) for key, znode in zip(keys, znodes, strict=True) if znode
        }

    async def _get(self, host: Host, key: str) -> tuple[str, int] | None:
        """Return the value and version of a key; None if it does not exist."""
        from kazoo.exceptions import NoNodeError

        try:
            text, state = await self._call_client_method(host, "get", _znode_path(key))
        except NoNodeError:
            return None
        return text.decode(), state.version

    def _check_request_size(self, key: str, text: str) -> None:
        """Raise InvalidRequest if writing ``text`` would exceed ZooKeeper's size limit.

        Attached clusters are not checked, since they may be configured with a higher limit.
        """
        size = FRAME_BYTES + len(_znode_path(key)) + len(text.encode())
        if self.site is None and size > REQUEST_BYTES_MAX:
            message = (
                f"the request has {size} bytes, but jute.maxbuffer allows only {REQUEST_BYTES_MAX}"
            )
            raise InvalidRequest(message)

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        if self.settings.sync_reads:
            await self._call_client_method(host, "sync", "/")
        znode = await self._get(host, key)
        return StoredValue(znode[0]) if znode else None

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        from kazoo.exceptions import NodeExistsError, NoNodeError

        self._check_request_size(key, text)
        try:
            await self._call_client_method(host, "set", _znode_path(key), text.encode())
        except NoNodeError:
            try:
                await self._call_client_method(host, "create", _znode_path(key), text.encode())
            except NodeExistsError:  # another client created it first
                await self._call_client_method(host, "set", _znode_path(key), text.encode())

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        from kazoo.exceptions import BadVersionError, NodeExistsError

        self._check_request_size(key, new)
        znode = await self._get(host, key)
        if (znode and znode[0]) != old:
            return False
        try:
            if znode is None:
                await self._call_client_method(host, "create", _znode_path(key), new.encode())
            else:
                await self._call_client_method(
                    host, "set", _znode_path(key), new.encode(), znode[1]
                )
        except (BadVersionError, NodeExistsError):
            return False
        return True

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        """Execute a transaction that either reads or writes; return the values read.

        Reads are one ``multiRead``. Writes are one ``multi``, which raises Conflict if a check
        fails, or if another client creates one of the keys in the meantime.
        """
        if asked.reads:
            request = MultiRead([_znode_path(key) for key in asked.reads])
            values = await self._call_client(host, request.send)
            return [None if data is None else StoredValue(data.decode()) for data in values]
        keys = list(dict.fromkeys((*asked.checks, *asked.writes)))
        fetched = await asyncio.gather(*(self._get(host, key) for key in keys))
        znodes = dict(zip(keys, fetched, strict=True))
        texts = {key: None if znode is None else znode[0] for key, znode in znodes.items()}
        if any(texts[key] != old for key, old in asked.checks.items()):
            raise Conflict("a key has a different value")

        def commit(client: Any) -> Any:
            multi = client.transaction()
            for key, znode in znodes.items():
                text = asked.writes.get(key)
                if znode is None and text is not None:
                    multi.create(_znode_path(key), text.encode())
                elif znode is not None and text is not None:
                    version = znode[1] if key in asked.checks else ANY_VERSION
                    multi.set_data(_znode_path(key), text.encode(), version)
                elif znode is not None:
                    multi.check(_znode_path(key), znode[1])
                else:  # the only way to check that the znode still does not exist
                    multi.create(_znode_path(key))
                    multi.delete(_znode_path(key))
            return multi.commit_async()

        self._check_request_size("".join(asked.writes), "".join(asked.writes.values()))
        results = await self._call_client(host, commit)
        if any(isinstance(result, Exception) for result in results):
            raise Conflict("another client changed a key during the transaction")
        return ()


def _znode_path(key: str) -> str:
    return "/" + quote(key, safe="")


def _stop_client(client: Any) -> None:
    client.stop()
    client.close()


def promises(settings: ZookeeperSettings, members: int) -> Promises:
    """Return ZooKeeper's documented guarantees."""
    return Promises(
        "Writes are linearizable, and an acknowledged write survives the loss of any minority of "
        "the nodes. Reads may be stale. Transactions write atomically.",
        one_order=True,
        durable=True,
        write_copies=members // 2 + 1,
        converges=True,
        # https://zookeeper.apache.org/doc/r3.9.6/apidocs/zookeeper-server/org/apache/zookeeper/class-use/Transaction.html
        transactions=True,
        isolation="read-committed",
        has_leader=True,
        forwards=True,
    )


backend = Backend(
    name="zookeeper",
    family=Family.LEADER,
    title="ZooKeeper",
    settings_type=ZookeeperSettings,
    summary=ZookeeperSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Zookeeper,
)
