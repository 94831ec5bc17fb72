"""ZooKeeper: a leader orders all writes, and any member answers reads with what it has by then.

https://zookeeper.apache.org/doc/r3.9.4/zookeeperInternals.html says what it promises.
"""

import asyncio
import contextlib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, unquote

from replication.engines.engine import LOGBACK, Engine, Held, Host, Package, called_back, seconds
from replication.engines.transaction import Transaction
from replication.errors import Conflict, InvalidRequest, Unreachable
from replication.promises import Promises
from replication.protocol import Backend, Family, setting, setting_duration
from replication.v1 import control_pb2, event_pb2, storage_pb2

CLIENT_PORT, PEER_PORT, ELECTION_PORT = 2181, 2888, 3888
REQUEST_BYTES_MAX = 0xFFFFF  # jute.maxbuffer; a member hangs up on whoever sends more
FRAME_BYTES = 47  # of a request to create a node, without its path and its text
TICK_MS = 100
OWN_NODE = "zookeeper"  # where it keeps its own things
PONG = b"\xff\xff\xff\xfe"  # the number of its answer to a sign of life
SESSION_S = 10.0
CONNECT_S = 15.0  # as long as its driver would wait
POLL_S = 0.01


@dataclass(frozen=True, slots=True)
class ZookeeperSettings:
    """When members give one another up."""

    silence_ns: int = setting(
        1000 * 1_000_000, "after which leader and followers part (tickTime times syncLimit)"
    )

    def problems(self, members: int) -> Iterable[str]:
        """Yield what ZooKeeper would not bear."""
        if self.silence_ns < 5 * TICK_MS * 1_000_000:
            yield f"silence is too short, expected at least {5 * TICK_MS}ms"

    def summary(self, members: int) -> list[str]:
        """Return the settings that column heads show."""
        return [f"failure timeout {setting_duration(self.silence_ns)}"]


class Zookeeper(Engine):
    """One member a node, each with a session of ours."""

    package = Package(
        programs=("java",),
        folders=("/usr/lib/jvm/*/bin",),
        debian=("default-jre-headless",),
        maven=(
            "org.apache.zookeeper:zookeeper:3.9.4",
            # Its server needs them, and does not say so.
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "commons-cli:commons-cli:1.5.0",
            "ch.qos.logback:logback-classic:1.3.15",
        ),
        drivers=("kazoo",),
        memory_mb=80,
        start_s=5,
    )
    failover = "Its members elect a leader."
    ports = PEER_PORT, ELECTION_PORT
    doors = (CLIENT_PORT,)
    lapses = "Sessions with a shorter timeout are gone, and what was ephemeral in them."

    def __init__(self, settings: ZookeeperSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._clients: dict[str, Any] = {}

    async def prepare(self, host: Host) -> None:
        configuration = {
            "tickTime": TICK_MS,
            "initLimit": 100,
            "syncLimit": self.settings.silence_ns // 1_000_000 // TICK_MS,
            "maxSessionTimeout": round(1000 * SESSION_S),
            "dataDir": "data",
            "clientPort": host.port(CLIENT_PORT),
            "clientPortAddress": host.binds,
            "admin.enableServer": "false",
            "4lw.commands.whitelist": "srvr",
        }
        # A member listens where its own name leads, and tells the others that name.
        for number, node in enumerate(self.hosts, 1):
            configuration[f"server.{number}"] = (
                f"{node}:{host.port(PEER_PORT)}:{host.port(ELECTION_PORT)}"
            )
        places = [
            f"{each.binds if each is host else each.address} {each.node}\n"
            for each in self.hosts.values()
        ]
        (host.folder / "hosts").write_text("".join(places))
        lines = [f"{name}={value}\n" for name, value in configuration.items()]
        (host.folder / "zoo.cfg").write_text("".join(lines))
        (host.folder / "logback.xml").write_text(LOGBACK)
        (host.folder / "data").mkdir(exist_ok=True)
        (host.folder / "data" / "myid").write_text(str(list(self.hosts).index(host.node) + 1))

    def changed(self) -> Iterable[tuple[str, object, object]]:
        yield "tickTime times syncLimit", seconds(self.settings.silence_ns), "10 s"

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        # What it would tell of its performance stays in /tmp once it is killed.
        machine = ("-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData")
        log = f"-Dlogback.configurationFile={host.folder}/logback.xml"
        names = f"-Djdk.net.hosts.file={host.folder}/hosts"
        main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
        return [["java", *machine, log, names, main, "zoo.cfg"]]

    async def connect(self, host: Host) -> None:
        from kazoo.client import KazooClient

        await self.status(host)
        old = self._clients.pop(host.node, None)
        if old is not None:
            await asyncio.to_thread(_stop, old)
        # It connects again by itself: members let all go whenever they have no leader.
        again = {"max_tries": -1, "delay": 0.05, "backoff": 1}
        client = KazooClient(
            f"{host.binds}:{host.port(CLIENT_PORT)}", timeout=SESSION_S, connection_retry=again
        )
        self._clients[host.node] = client
        client.start_async()  # a thread that waits in ``start`` can't be cancelled
        async with asyncio.timeout(CONNECT_S):
            while not client.connected:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)

    async def forget(self, host: Host, prefix: str) -> None:
        from kazoo.exceptions import NoNodeError

        for key in await self.contents(host, prefix):
            with contextlib.suppress(NoNodeError):
                await self._ask(host, "delete", _path(key))

    def how_to_forget(self, prefix: str) -> str:
        found = "$(zkCli.sh ls / | tail -1 | tr -d '[],')"
        ours = f"case $each in {quote(prefix, safe='')}*) zkCli.sh deleteall /$each;; esac"
        return f"for each in {found}; do {ours}; done"

    async def close(self) -> None:
        for client in self._clients.values():
            await asyncio.to_thread(_stop, client)

    async def _ask(self, host: Host, name: str, *arguments: object) -> Any:
        """Let a member do something, unless there is no connection to it."""
        return await self._do(host, lambda client: getattr(client, f"{name}_async")(*arguments))

    async def _do(self, host: Host, ask: Callable[[Any], Any]) -> Any:
        """Return the result of what ``ask`` begins with the client of a member."""
        client = self._clients[host.node]
        if not client.connected:
            raise Unreachable(host.node)

        def begin(done: Callable[[Any], None], failed: Callable[[BaseException], None]) -> None:
            ask(client).rawlink(
                lambda result: (
                    done(result.value) if result.exception is None else failed(result.exception)
                )
            )

        return await called_back(begin)

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return place

    async def renew(self, host: Host, script: str) -> str:
        client = self._clients[host.node]
        for name in await self._ask(host, "get_children", "/"):
            if name != OWN_NODE:
                await asyncio.to_thread(client.delete, f"/{name}", recursive=True)
        return ""

    @staticmethod
    def is_answer(said: bytes) -> bool:
        """Return whether it is more than a sign of life."""
        return said[4:8] != PONG

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        reader, writer = await asyncio.open_connection(host.binds, host.port(CLIENT_PORT))
        try:
            writer.write(b"srvr")
            told = (await reader.read()).decode()
        finally:
            writer.close()
        leads = "Mode: leader" in told
        number = re.search(r"Zxid: 0x([0-9a-f]+)", told)
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=leads or "Mode: follower" in told,
            term=int(number[1], 16) >> 32 if number else 0,
        )

    async def contents(self, host: Host, prefix: str) -> Mapping[str, Held]:
        names = await self._ask(host, "get_children", "/")
        keys = [key for key in map(unquote, names) if key.startswith(prefix)]
        found = await asyncio.gather(*(self._get(host, key) for key in keys))
        return {key: Held(each[0]) for key, each in zip(keys, found, strict=True) if each}

    async def _get(self, host: Host, key: str) -> tuple[str, int] | None:
        """Return the text of a key and how often it was written; None if there is none."""
        from kazoo.exceptions import NoNodeError

        try:
            text, state = await self._ask(host, "get", _path(key))
        except NoNodeError:
            return None
        return text.decode(), state.version

    def _want_small(self, key: str, text: str) -> None:
        """Refuse what is too large for the members that we start; others may take more."""
        size = FRAME_BYTES + len(_path(key)) + len(text.encode())
        if self.site is None and size > REQUEST_BYTES_MAX:
            words = f"the request has {size} bytes, jute.maxbuffer is {REQUEST_BYTES_MAX}"
            raise InvalidRequest(words)

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> Held | None:
        found = await self._get(host, key)
        return Held(found[0]) if found else None

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        from kazoo.exceptions import NodeExistsError, NoNodeError

        self._want_small(key, text)
        try:
            await self._ask(host, "set", _path(key), text.encode())
        except NoNodeError:
            try:
                await self._ask(host, "create", _path(key), text.encode())
            except NodeExistsError:  # somebody was faster
                await self._ask(host, "set", _path(key), text.encode())

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        from kazoo.exceptions import BadVersionError, NodeExistsError

        self._want_small(key, new)
        found = await self._get(host, key)
        if (found and found[0]) != old:
            return False
        try:
            if found is None:
                await self._ask(host, "create", _path(key), new.encode())
            else:
                await self._ask(host, "set", _path(key), new.encode(), found[1])
        except (BadVersionError, NodeExistsError):
            return False
        return True

    async def transact(self, host: Host, asked: Transaction) -> Sequence[Held | None]:
        """Read each key by itself, or write all of them if none has changed meanwhile."""
        keys = asked.reads or list(dict.fromkeys((*asked.checks, *asked.writes)))
        held = await asyncio.gather(*(self._get(host, key) for key in keys))
        found = dict(zip(keys, held, strict=True))
        if asked.reads:
            return [None if each is None else Held(each[0]) for each in found.values()]
        texts = {key: None if each is None else each[0] for key, each in found.items()}
        if any(texts[key] != old for key, old in asked.checks.items()):
            raise Conflict("a key holds another value")

        def commit(client: Any) -> Any:
            multi = client.transaction()
            for key, held in found.items():
                text = asked.writes.get(key)
                if held is None and text is not None:
                    multi.create(_path(key), text.encode())
                elif held is not None and text is not None:
                    multi.set_data(_path(key), text.encode(), held[1])
                elif held is not None:
                    multi.check(_path(key), held[1])
                else:  # there is no other check that it still does not exist
                    multi.create(_path(key))
                    multi.delete(_path(key))
            return multi.commit_async()

        self._want_small("".join(asked.writes), "".join(asked.writes.values()))
        done = await self._do(host, commit)
        if any(isinstance(each, Exception) for each in done):
            raise Conflict("a key has changed")
        return ()


def _path(key: str) -> str:
    return "/" + quote(key, safe="")


def _stop(client: Any) -> None:
    client.stop()
    client.close()


def promises(settings: ZookeeperSettings, members: int) -> Promises:
    """Return what ZooKeeper says of itself."""
    return Promises(
        "Writes are linearizable, and an acknowledged write survives the loss of any minority of "
        "the nodes. A read may be older than the last write. Transactions write all or nothing, "
        "and read each key by itself.",
        one_order=True,
        durable=True,
        converges=True,
        # https://zookeeper.apache.org/doc/r3.8.8/apidocs/zookeeper-server/org/apache/zookeeper/class-use/Transaction.html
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
