"""Configuration and commands for Redis servers, shared by the two Redis adapters."""

import asyncio
import contextlib
import re
import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, ClassVar

from leader.databases import redis_reset
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.transaction import Transaction
from replication.engines.engine import Engine, Host, Package, StoredValue, SyncPolicy
from replication.errors import Conflict, NotLeader, QuorumUnreachable
from replication.protocol import MILLISECOND_NS, format_exact_duration, setting
from replication.v1 import storage_pb2

PORT, SENTINEL_PORT = 6379, 26379
WRONG_MODE_ADVICE = {  # by the mode that an attached server reports
    "sentinel": "is a Sentinel, not a data node; list it under sentinels in the cluster file",
    "cluster": 'runs in cluster mode; set engine = "redis_cluster" in the cluster file',
    "standalone": 'does not run in cluster mode; set engine = "redis" in the cluster file',
}
# Per node: the server's default maxclients. The driver's own limit of 100 would fail requests that
# the server accepts, such as those of all the clients that have waited for a failover.
CONNECTIONS_MAX = 10_000
DELETE_BATCH_SIZE = 1000  # keys per DEL command
FLUSH_WAIT_MS = 1000  # how long to wait for replicas to apply a FLUSHALL
# Multi-key compare-and-set. Scripts run atomically:
# https://redis.io/docs/latest/develop/programmability/eval-intro/
# Writes the remaining keys if the first ARGV[1] keys have the expected values. An expected value is
# "" for a missing key, and otherwise has the prefix "=".
COMPARE_AND_SET_SCRIPT = """
local checks = tonumber(ARGV[1])
for i = 1, checks do
  local old = ARGV[i + 1]
  if redis.call('GET', KEYS[i]) ~= (old ~= '' and string.sub(old, 2)) then return 0 end
end
for i = checks + 1, #KEYS do redis.call('SET', KEYS[i], ARGV[i + 1]) end
return 1
"""
PACKAGE = Package(
    folder="redis",
    programs=("redis-server", "redis-cli"),
    debian=("redis-server",),
    conda=("redis-server",),
    drivers=("redis",),
    version=("redis-server", "--version"),
    version_min=(6, 2),
    memory_mb=25,
    start_s=3,
)


class Sync(StrEnum):
    """When the append-only file is synced to disk (appendfsync)."""

    ALWAYS = "always"
    EVERYSEC = "everysec"
    NO = "no"


SYNC_DELAY_S = {Sync.ALWAYS: 0, Sync.EVERYSEC: 1, Sync.NO: 30}
DEFAULT_CONFIGURATION = {
    "appendonly": "no",
    "appendfsync": "everysec",
    "save": "3600 1 300 100 60 10000",
    "repl-diskless-sync-delay": 5,
    "min-replicas-to-write": 0,
    "cluster-node-timeout": 15_000,
}
DEPLOYMENT_SETTINGS = (
    *("port", "bind", "protected-mode", "replicaof", "replica-announce-ip"),
    *("cluster-enabled", "cluster-announce-ip"),
)
PERSISTENCE_DOCS_URL = "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/"


@dataclass(frozen=True, slots=True)
class ServerSettings:
    """Settings of a Redis server: failure detection, write confirmation and fsync policy."""

    down_after_ns: int = setting(
        1000 * MILLISECOND_NS, "time without a response before a master is considered down"
    )
    copies: int = setting(0, "number of replicas that must confirm a write (WAIT)")
    synced: Sync = setting(Sync.EVERYSEC, "when a write is synced to disk (appendfsync)")
    min_replicas: int = setting(
        0,
        "a master refuses writes unless this many replicas have responded within the last 10 s "
        "(min-replicas-to-write)",
    )

    def problems(self, members: int) -> Iterable[str]:
        if self.down_after_ns < 100 * MILLISECOND_NS:
            yield "down_after is too short, expected at least 100ms"
        for name, count in (("copies", self.copies), ("min_replicas", self.min_replicas)):
            if not 0 <= count < members:
                yield f"{name} is {count}, expected 0 to {members - 1}"

    def summary(self, members: int) -> list[str]:
        return [
            f"WAIT {self.copies}" if self.copies else "async",
            *([f"min-replicas-to-write {self.min_replicas}"] if self.min_replicas else []),
            f"fsync {self.synced}",
            f"failover after {format_exact_duration(self.down_after_ns)}",
        ]


class RedisServer(Engine):
    """Base of the Redis adapters: configuration, connections and workload operations."""

    wire_protocol = "redis"
    package = PACKAGE
    accepts: ClassVar[Collection[str]] = ("user", "password_from", "database", "tls", "tls.verify")
    # The manual offers WATCH/MULTI/EXEC and scripts, and calls scripts simpler and faster.
    transfer_client = (
        "a Lua script that compares and writes",
        "https://redis.io/docs/latest/develop/using-commands/transactions/",
    )
    mode = "standalone"  # as in INFO SERVER
    # A replica needs this command before it serves reads.
    _redirects_replica_reads = False  # unless the connection is in READONLY mode

    def __init__(self, settings: ServerSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._clients: dict[tuple[str, int], Any] = {}
        # Replaced clients stay open, because their last operations may still be in flight.
        self._old_clients: list[Any] = []
        self._nodes = {server_address(host): node for node, host in hosts.items()}

    @classmethod
    def synced(cls, settings: ServerSettings) -> SyncPolicy:
        how = f"appendfsync {settings.synced}"
        return SyncPolicy(SYNC_DELAY_S[settings.synced], how, PERSISTENCE_DOCS_URL)

    async def prepare(self, host: Host) -> None:
        """Write the node's redis.conf unless it exists, since Redis updates that file itself."""
        file = host.folder / "redis.conf"
        if not file.exists():
            file.write_text(format_config(self._server_configuration(host)))

    def _server_configuration(self, host: Host) -> dict[str, object]:
        return {
            "port": host.port(PORT),
            "bind": host.binds,
            "protected-mode": "no",
            "appendonly": "yes",
            "appendfsync": self.settings.synced,
            "save": '""',
            "repl-diskless-sync-delay": 0,
            "min-replicas-to-write": self.settings.min_replicas,
            "replica-announce-ip": host.address,
            **self._configuration(host),
        }

    def _configuration(self, host: Host) -> dict[str, object]:
        raise NotImplementedError

    def changed(self) -> Iterable[tuple[str, object, object]]:
        written = self._server_configuration(self.first_host)
        yield from with_defaults(written, DEFAULT_CONFIGURATION, DEPLOYMENT_SETTINGS)
        yield "WAIT", self.settings.copies, 0

    def _connect(self, host: Host, port: int) -> Any:
        from redis.asyncio import Redis
        from redis.asyncio.retry import Retry
        from redis.backoff import NoBackoff
        from redis.maint_notifications import MaintNotificationsConfig

        no_retry = Retry(NoBackoff(), 0)  # a retry by the driver could apply a write twice
        login = self._login_options() if port == PORT else {}
        if port == SENTINEL_PORT and self.site is not None and self.site.sentinel_password:
            login = {"password": self.site.sentinel_password}
        address = host.port_addresses.get(port, host.binds)
        client = Redis(
            host=address,
            port=host.port(port),
            decode_responses=True,
            retry=no_retry,
            max_connections=CONNECTIONS_MAX,
            # Only the caller's deadline ends a request. The driver's timeouts are 5 s by default,
            # and a maintenance notification would set them to 10 s. Its TCP keepalive still
            # closes a connection after 45 s without an answer from the node's kernel.
            socket_timeout=None,
            socket_connect_timeout=None,
            maint_notifications_config=MaintNotificationsConfig(enabled=False),
            **login,
        )
        if (host.node, port) in self._clients:
            self._old_clients.append(self._clients[host.node, port])
        self._clients[host.node, port] = client
        return client

    def _login_options(self) -> dict[str, Any]:
        """Return the driver's login and TLS options, which only an attached cluster has."""
        if (site := self.site) is None:
            return {}
        credentials = {"username": site.user, "password": site.password, "db": site.database}
        options: dict[str, Any] = {key: value for key, value in credentials.items() if value}
        if site.tls is None:
            return options
        ca, key, certificate = (path or None for path in site.tls.files)
        options |= {"ssl": True, "ssl_check_hostname": site.tls.verify}
        options["ssl_cert_reqs"] = "required" if site.tls.verify else "none"
        return options | {"ssl_ca_certs": ca, "ssl_keyfile": key, "ssl_certfile": certificate}

    async def connect(self, host: Host) -> None:
        await self._connect(host, PORT).ping()
        if self.site is not None:
            await self._confirm_mode(host)
            await self._index_nodes_by_ip()

    async def _confirm_mode(self, host: Host) -> None:
        """Raise ConnectionError if an attached server runs in a mode other than ``mode``."""
        from redis.exceptions import ResponseError

        with contextlib.suppress(ResponseError):  # the user may not be allowed to run INFO
            server = await self._clients[host.node, PORT].info("server")
            mode = server.get("redis_mode") or server.get("server_mode")  # the latter in Valkey
            if mode != self.mode and mode in WRONG_MODE_ADVICE:
                raise ConnectionError(f"{host.address}:{host.port(PORT)} {WRONG_MODE_ADVICE[mode]}")

    def add_alias(self, node: str, address: str, port: int) -> None:
        self._nodes[f"{address} {port}"] = node

    async def _index_nodes_by_ip(self) -> None:
        """Resolve the nodes' host names, since Redis servers refer to one another by IP address."""
        loop = asyncio.get_running_loop()
        for host in self.hosts.values():
            with contextlib.suppress(OSError):
                for *_, sockaddr in await loop.getaddrinfo(host.address, None):
                    self._nodes.setdefault(f"{sockaddr[0]} {host.port(PORT)}", host.node)

    async def close(self) -> None:
        for client in (*self._clients.values(), *self._old_clients):
            await client.aclose()

    def _redis_key(self, key: str) -> str:
        return key

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"redis://{place}/0"

    async def server_state(self, host: Host) -> Mapping[str, object]:
        return await redis_reset.read_server_state(self._clients[host.node, PORT])

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        await redis_reset.undo_server_changes(self._clients[host.node, PORT], initial)

    async def reset_database(self, host: Host, script: str) -> str:
        """Delete all keys and functions on all masters."""
        for member in self.hosts.values():
            client = self._clients[member.node, PORT]
            role = await client.execute_command("ROLE")
            if role[0] == "master":
                await redis_reset.delete_functions(client)
                pipeline = client.pipeline(transaction=False)
                pipeline.flushall()
                await pipeline.wait(len(role[2]), FLUSH_WAIT_MS).execute()
        return ""

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        client, start = self._clients[host.node, PORT], self._redis_key(prefix)
        pattern = _escape_glob(start) + "*"
        keys = [key async for key in client.scan_iter(match=pattern, count=1000)]
        if not keys:
            return {}
        if self._redirects_replica_reads:
            # The connection returns to the pool, where READONLY would make clients' reads stale.
            pipeline = client.pipeline(transaction=False)
            pipeline.execute_command("READONLY")
            pipeline.mget(keys)
            pipeline.execute_command("READWRITE")
            _, texts, _ = await pipeline.execute()
        else:
            texts = await client.mget(keys)
        return {
            prefix + key.removeprefix(start): StoredValue(text)
            for key, text in zip(keys, texts, strict=True)
            if text is not None
        }

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        keys = [self._redis_key(key) for key in await self.contents(host, prefix)]
        for first in range(0, len(keys), DELETE_BATCH_SIZE):
            await self._run_command(host, "DEL", *keys[first : first + DELETE_BATCH_SIZE])

    def delete_prefix_command(self, prefix: str) -> str:
        pattern = shlex.quote(_escape_glob(self._redis_key(prefix)) + "*")
        return f"redis-cli --scan --pattern {pattern} | xargs redis-cli del"

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        text = await self._run_read(host, level, "GET", self._redis_key(key))
        return None if text is None else StoredValue(text)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        await self._run_command(host, "SET", self._redis_key(key), text)

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        if asked.reads:
            keys_read = map(self._redis_key, asked.reads)
            texts = await self._run_read(host, asked.level, "MGET", *keys_read)
            return [None if text is None else StoredValue(text) for text in texts]
        keys = [self._redis_key(key) for key in (*asked.checks, *asked.writes)]
        expected = ["" if text is None else f"={text}" for text in asked.checks.values()]
        arguments = (len(keys), *keys, len(expected), *expected, *asked.writes.values())
        if not await self._run_command(host, "EVAL", COMPARE_AND_SET_SCRIPT, *arguments):
            raise Conflict("a key has a different value")
        return ()

    async def _run_read(
        self, host: Host, level: storage_pb2.Consistency.ValueType, *command: object
    ) -> Any:
        """Run a command that reads. At the level LOCAL, a replica serves it too."""
        if level == storage_pb2.CONSISTENCY_LOCAL:
            return await self._clients[host.node, PORT].execute_command(*command)
        return await self._run_command(host, *command)

    async def _run_command(self, host: Host, *command: object) -> Any:
        """Run a Redis command on a master and return the reply.

        After a write, WAIT blocks until the configured number of replicas have confirmed it. Raises
        NotLeader if the node is not the master for the key.
        """
        from redis.exceptions import ClusterDownError, MovedError, ReadOnlyError, ResponseError

        client = self._clients[host.node, PORT]
        try:
            if command[0] in ("GET", "MGET") or not self.settings.copies:
                return await client.execute_command(*command)
            pipeline = client.pipeline(transaction=False)  # WAIT applies to its own connection
            pipeline.execute_command(*command)
            result, _ = await pipeline.wait(self.settings.copies, 0).execute()
        except MovedError as error:
            raise NotLeader(self._nodes.get(f"{error.host} {error.port}", ""), 0) from None
        except (ClusterDownError, ReadOnlyError):
            raise NotLeader("", 0) from None
        except ResponseError as error:
            if "NOREPLICAS" not in str(error):  # a refusal because of min-replicas-to-write
                raise
            raise QuorumUnreachable(1 + self.settings.min_replicas, 1) from None
        return result


def server_address(host: Host) -> str:
    return f"{host.address} {host.port(PORT)}"


def _escape_glob(text: str) -> str:
    return re.sub(r"([*?[\]\\])", r"\\\1", text)


def format_config(configuration: Mapping[str, object]) -> str:
    return "".join(f"{name} {value}\n" for name, value in configuration.items())
