"""A server of Redis, whoever chooses the master."""

import asyncio
import contextlib
import re
import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, ClassVar

from replication.engines.engine import Engine, Held, Host, Package, Synced
from replication.engines.transaction import Transaction
from replication.errors import Conflict, NotLeader
from replication.protocol import MILLISECOND_NS, setting, setting_duration
from replication.v1 import storage_pb2

PORT, SENTINEL_PORT = 6379, 26379
BUS_PORT = 16379  # at which the nodes of a cluster speak with one another
FORGOTTEN_AT_ONCE = 1000  # keys
RENEWED_MS = 1000  # that copies have to forget everything too
# https://redis.io/docs/latest/develop/programmability/eval-intro/: nothing else happens meanwhile.
# Writes the last keys if the first ones, as many as the first argument says, hold what is given:
# "" stands for nothing, and "=" is before every text.
SWAP = """
local checks = tonumber(ARGV[1])
for each = 1, checks do
  local old = ARGV[each + 1]
  if redis.call('GET', KEYS[each]) ~= (old ~= '' and string.sub(old, 2)) then return 0 end
end
for each = checks + 1, #KEYS do redis.call('SET', KEYS[each], ARGV[each + 1]) end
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
    """When the log of writes is on the disk (appendfsync)."""

    ALWAYS = "always"
    EVERYSEC = "everysec"
    NO = "no"


SYNCED_S = {Sync.ALWAYS: 0, Sync.EVERYSEC: 1, Sync.NO: 30}
PERSISTENCE = "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/"


@dataclass(frozen=True, slots=True)
class ServerSettings:
    """When a master counts as gone, and how many copies a write waits for."""

    down_after_ns: int = setting(
        1000 * MILLISECOND_NS, "silence after which a master counts as dead"
    )
    copies: int = setting(0, "replicas that a write waits for (WAIT)")
    synced: Sync = setting(Sync.EVERYSEC, "when a write is synced to disk (appendfsync)")

    def problems(self, members: int) -> Iterable[str]:
        """Yield what does not fit together."""
        if self.down_after_ns < 100 * MILLISECOND_NS:
            yield "down_after is too short, expected at least 100ms"
        if not 0 <= self.copies < members:
            yield f"copies is {self.copies}, expected 0 to {members - 1}"

    def summary(self, members: int) -> list[str]:
        """Return the settings that column heads show."""
        return [
            f"WAIT {self.copies}" if self.copies else "async",
            f"fsync {self.synced}",
            f"failover after {setting_duration(self.down_after_ns)}",
        ]


class Server(Engine):
    """What all servers have in common, whoever chooses the master."""

    package = PACKAGE
    accepts: ClassVar[Collection[str]] = ("user", "password_from", "database", "tls", "tls.verify")
    ports = PORT, SENTINEL_PORT, BUS_PORT
    _to_read: tuple[str, ...] = ()  # what a copy has to be told before it shows a value

    def __init__(self, settings: ServerSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._clients: dict[tuple[str, int], Any] = {}
        self._replaced: list[Any] = []  # their last operations may still be under way
        self._nodes = {place(host): node for node, host in hosts.items()}

    @classmethod
    def synced(cls, settings: ServerSettings) -> Synced:
        how = f"appendfsync {settings.synced}"
        return Synced(SYNCED_S[settings.synced], how, PERSISTENCE)

    async def prepare(self, host: Host) -> None:
        """Write its configuration once: Redis itself keeps it up to date."""
        file = host.folder / "redis.conf"
        if not file.exists():
            common = {
                "port": host.port(PORT),
                "bind": host.binds,
                "protected-mode": "no",
                "appendonly": "yes",
                "appendfsync": self.settings.synced,
                "save": '""',
                "repl-diskless-sync-delay": 0,
                "replica-announce-ip": host.address,
            }
            file.write_text(lines(common | self._configuration(host)))

    def _configuration(self, host: Host) -> dict[str, object]:
        raise NotImplementedError

    def changed(self) -> Iterable[tuple[str, object, object]]:
        yield "appendonly", "yes", "no"
        yield "appendfsync", self.settings.synced, "everysec"
        yield "WAIT", self.settings.copies, 0

    def _connect(self, host: Host, port: int) -> Any:
        from redis.asyncio import Redis
        from redis.asyncio.retry import Retry
        from redis.backoff import NoBackoff

        once = Retry(NoBackoff(), 0)  # by itself it would try again, and write twice
        there = self._login() if port == PORT else {}
        client = Redis(
            host=host.binds, port=host.port(port), decode_responses=True, retry=once, **there
        )
        if (host.node, port) in self._clients:
            self._replaced.append(self._clients[host.node, port])
        self._clients[host.node, port] = client
        return client

    def _login(self) -> dict[str, Any]:
        """Return who we are in a cluster that is not ours."""
        if self.site is None:
            return {}
        named = {
            "username": self.site.user,
            "password": self.site.password,
            "db": self.site.database,
        }
        found: dict[str, Any] = {key: value for key, value in named.items() if value}
        if self.site.tls is None:
            return found
        ca, key, certificate = (each or None for each in self.site.tls.files)
        found |= {"ssl": True, "ssl_check_hostname": self.site.tls.verify}
        found["ssl_cert_reqs"] = "required" if self.site.tls.verify else "none"
        return found | {"ssl_ca_certs": ca, "ssl_keyfile": key, "ssl_certfile": certificate}

    async def connect(self, host: Host) -> None:
        await self._connect(host, PORT).ping()
        if self.site is not None:
            await self._resolve()

    async def _resolve(self) -> None:
        """Know nodes by their numbers too: servers speak of one another so."""
        loop = asyncio.get_running_loop()
        for each in self.hosts.values():
            with contextlib.suppress(OSError):
                for *_, found in await loop.getaddrinfo(each.address, None):
                    self._nodes.setdefault(f"{found[0]} {each.port(PORT)}", each.node)

    async def close(self) -> None:
        for client in (*self._clients.values(), *self._replaced):
            await client.aclose()

    def _key(self, key: str) -> str:
        return key

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"redis://{place}/0"

    async def renew(self, host: Host, script: str) -> str:
        """Let all masters forget everything."""
        for each in self.hosts.values():
            client = self._clients[each.node, PORT]
            role = await client.execute_command("ROLE")
            if role[0] == "master":
                pipeline = client.pipeline(transaction=False)
                pipeline.flushall()
                await pipeline.wait(len(role[2]), RENEWED_MS).execute()
        return ""

    async def contents(self, host: Host, prefix: str) -> Mapping[str, Held]:
        client, start = self._clients[host.node, PORT], self._key(prefix)
        pattern = _escaped(start) + "*"
        keys = [each async for each in client.scan_iter(match=pattern, count=1000)]
        if not keys:
            return {}
        pipeline = client.pipeline(transaction=False)
        if self._to_read:
            pipeline.execute_command(*self._to_read)
        texts = (await pipeline.mget(keys).execute())[-1]
        return {
            prefix + key.removeprefix(start): Held(text)
            for key, text in zip(keys, texts, strict=True)
            if text is not None
        }

    async def forget(self, host: Host, prefix: str) -> None:
        keys = [self._key(key) for key in await self.contents(host, prefix)]
        for first in range(0, len(keys), FORGOTTEN_AT_ONCE):
            await self._ask(host, "DEL", *keys[first : first + FORGOTTEN_AT_ONCE])

    def how_to_forget(self, prefix: str) -> str:
        pattern = shlex.quote(_escaped(self._key(prefix)) + "*")
        return f"redis-cli --scan --pattern {pattern} | xargs redis-cli del"

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> Held | None:
        text = await self._ask(host, "GET", self._key(key))
        return None if text is None else Held(text)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        await self._ask(host, "SET", self._key(key), text)

    async def transact(self, host: Host, asked: Transaction) -> Sequence[Held | None]:
        if asked.reads:
            found = await self._ask(host, "MGET", *map(self._key, asked.reads))
            return [None if text is None else Held(text) for text in found]
        keys = [self._key(key) for key in (*asked.checks, *asked.writes)]
        held = ["" if text is None else f"={text}" for text in asked.checks.values()]
        given = (len(keys), *keys, len(held), *held, *asked.writes.values())
        if not await self._ask(host, "EVAL", SWAP, *given):
            raise Conflict("a key holds another value")
        return ()

    async def _ask(self, host: Host, *command: object) -> Any:
        """Let a master do something, and wait for as many copies as the settings ask for."""
        from redis.exceptions import ClusterDownError, MovedError, ReadOnlyError

        client = self._clients[host.node, PORT]
        try:
            if command[0] in ("GET", "MGET") or not self.settings.copies:
                return await client.execute_command(*command)
            pipeline = client.pipeline(transaction=False)  # it waits for writes of its connection
            pipeline.execute_command(*command)
            done, _ = await pipeline.wait(self.settings.copies, 0).execute()
        except MovedError as error:
            raise NotLeader(self._nodes.get(f"{error.host} {error.port}", ""), 0) from None
        except (ClusterDownError, ReadOnlyError):
            raise NotLeader("", 0) from None
        return done


def place(host: Host) -> str:
    return f"{host.address} {host.port(PORT)}"


def _escaped(text: str) -> str:
    """Return the pattern that stands for this text alone."""
    return re.sub(r"([*?[\]\\])", r"\\\1", text)


def lines(configuration: Mapping[str, object]) -> str:
    return "".join(f"{name} {value}\n" for name, value in configuration.items())
