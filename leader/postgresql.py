"""PostgreSQL: streaming replication from a primary, and a monitor that promotes a standby.

Guarantees: https://www.postgresql.org/docs/15/warm-standby.html#SYNCHRONOUS-REPLICATION
PostgreSQL leaves failover to the operator; here ``leader/postgresql_monitor.py`` performs it.
"""

import asyncio
import contextlib
import shutil
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from leader import postgresql_transactions as isolated
from leader.postgresql_monitor import Monitor, Seen, is_left_behind
from leader.postgresql_server import CONNECTIONS, PORT, Server
from replication.engines.engine import (
    CommandFailed,
    Host,
    Package,
    Restart,
    Synced,
    not_root,
)
from replication.engines.transaction import KEPT, Isolation
from replication.promises import Promises
from replication.protocol import Backend, Family, setting, setting_duration
from replication.v1 import storage_pb2

SECOND_NS = 1_000_000_000
LOOK_S = 0.1  # poll interval of the monitor
ANSWER_S = 1.0  # timeout for a node's response
LAST_S = 5.0  # how long a node's status stays valid: on a busy machine the next one may be late
COPY_S = 30.0  # how long a node keeps trying to take a base backup from the primary
TAIL = 10_000  # bytes read from the end of a server log; a stuck standby keeps repeating its error
ACCESS = "host all all all trust\nhost replication all all trust\n"
# PostgreSQL's defaults for the overridden settings that affect how soon standbys detect a failed
# primary and find the next one, how much data they have by then, and the cost of a write.
SHIPPED = {
    "synchronous_standby_names": "",
    "synchronous_commit": "on",
    "shared_buffers": "128MB",
    "wal_receiver_timeout": "60s",
    "wal_retrieve_retry_interval": "5s",
}

ASYNCHRONOUS = "https://www.postgresql.org/docs/15/wal-async-commit.html"


@dataclass(frozen=True, slots=True)
class PostgresqlSettings:
    """Settings for synchronous replication, failure detection, durability and isolation."""

    copies: int | None = setting(
        None, "number of standbys that must confirm a write; default: 1 with 3 nodes, 2 with 5", 1
    )
    failover_after_ns: int = setting(
        SECOND_NS, "how long the primary must be unreachable before a standby is promoted"
    )
    synced: bool = setting(
        True, "whether a write is synced to disk before it is acknowledged (synchronous_commit)"
    )
    isolation: Isolation = setting(isolated.SHIPPED, isolated.ISOLATION)

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each invalid setting."""
        if not 0 <= self.waits_for(members) < members:
            yield f"copies is {self.copies}, expected 0 to {members - 1}"
        if self.failover_after_ns < SECOND_NS // 10:
            yield "failover_after is too short, expected at least 100ms"

    def waits_for(self, members: int) -> int:
        """Return how many standbys confirm a write before it is acknowledged."""
        return members // 2 if self.copies is None else self.copies

    def summary(self, members: int) -> list[str]:
        """Return the settings shown in column headers."""
        standbys = self.waits_for(members) if self.synced else 0
        return [
            f"sync to {standbys} of {members - 1} standbys" if standbys else "async",
            f"failover after {setting_duration(self.failover_after_ns)}",
        ]


class Postgresql(Server):
    """PostgreSQL adapter: one server per node, with failover by the project's monitor."""

    package = Package(
        programs=("postgres", "initdb", "pg_basebackup"),
        folders=("/usr/lib/postgresql/*/bin",),
        debian=("postgresql",),
        conda=("postgresql",),
        drivers=("asyncpg",),
        version=("postgres", "--version"),
        version_min=(13,),
        memory_mb=40,
        disk_mb=50,
        start_s=8,
    )
    ports: ClassVar[Sequence[int]] = (PORT,)
    product = "PostgreSQL"
    durable_with = "synchronous_standby_names"
    together = False  # standbys start from a base backup of the primary
    copies_first = True

    def __init__(self, settings: PostgresqlSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._copies = settings.waits_for(len(hosts))
        timeout_s = settings.failover_after_ns / SECOND_NS
        self._monitor = Monitor(next(iter(hosts)), len(hosts), self._copies, timeout_s)
        self.failover = (
            f"PostgreSQL has no automatic failover; our monitor promotes a standby {timeout_s:g} "
            "s after a majority has lost contact with the primary. The monitor cannot fence an "
            "isolated primary, so reads there may be stale."
        )
        self._formed = False
        self._left_behind: set[str] = set()  # nodes to rebuild from a base backup at next start

    @classmethod
    def synced(cls, settings: PostgresqlSettings) -> Synced:
        if settings.synced:
            return Synced(0, "synchronous_commit on", ASYNCHRONOUS)
        return Synced(0.6, "synchronous_commit off", ASYNCHRONOUS)

    async def prepare(self, host: Host) -> None:
        self._seen.pop(host.node, None)
        data = host.folder / "data"
        if self._leads(host) and not self._formed:
            options = (
                "--username=lab",
                "--no-locale",
                "--encoding=UTF8",
                "--wal-segsize=1",
                "--no-sync",
            )
            await host.run(*not_root(), "initdb", "--pgdata", "data", *options)
            (data / "pg_hba.conf").write_text(ACCESS)
            with (data / "postgresql.conf").open("a") as file:
                file.writelines(
                    f"{name} = '{value}'\n" for name, value in self._configuration().items()
                )
        elif self._is_outdated(host):
            await self._copy(host)
        self._follow(host, self._source(host))

    def _leads(self, host: Host) -> bool:
        """Whether the monitor has designated this node as the primary."""
        return host.node == self._monitor.primary

    def _is_outdated(self, host: Host) -> bool:
        """Whether the node needs a base backup: its data is missing or unusable for a standby."""
        data = host.folder / "data"
        if self._leads(host):
            return not data.exists()
        return host.node in self._left_behind or not (data / "standby.signal").exists()

    async def _copy(self, host: Host) -> None:
        """Rebuild a node as a standby from a base backup, as soon as it reaches the primary.

        This follows https://www.postgresql.org/docs/15/warm-standby-failover.html, which suggests
        pg_rewind for clusters so large that a base backup takes too long.
        """
        self._monitor.forget(host.node)
        data, copy = host.folder / "data", host.folder / "copy"
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + COPY_S
        while True:
            try:
                await self._reach_primary(host)
                await asyncio.to_thread(shutil.rmtree, copy, ignore_errors=True)
                options = ("--pgdata", copy.name, "--checkpoint=fast", "--no-sync")
                source = self._reaches(self.hosts[self._monitor.primary])
                await host.run(*not_root(), "pg_basebackup", *source, *options)
                break
            except CommandFailed:
                if not self._formed or loop.time() > deadline_s:
                    raise
                await asyncio.sleep(LOOK_S)
        # Keep the old data until the backup is complete: the primary may crash during it.
        await asyncio.to_thread(shutil.rmtree, data, ignore_errors=True)
        copy.rename(data)
        (data / "standby.signal").touch()
        self._left_behind.discard(host.node)

    async def _reach_primary(self, host: Host) -> None:
        """Raise CommandFailed unless the primary is promoted and reachable from this node."""
        primary = self.hosts[self._monitor.primary]
        if primary.node not in self._seen or not self._seen[primary.node].leads:
            raise CommandFailed(f"{primary.node} has not been promoted yet")
        await host.run("pg_isready", *self._reaches(primary), "--timeout", "1")

    def _reaches(self, host: Host) -> tuple[str, ...]:
        """Return the arguments with which PostgreSQL's tools on other nodes reach a server."""
        return "--host", host.address, "--port", str(host.port(PORT)), "--username", "lab"

    def _configuration(self) -> dict[str, object]:
        standby_names = f"ANY {self._copies} ({', '.join(self.hosts)})" if self._copies else ""
        return {
            "unix_socket_directories": "",
            "max_connections": CONNECTIONS,
            "shared_buffers": "16MB",
            "wal_keep_size": "64MB",
            "wal_sender_timeout": "1s",
            "wal_receiver_timeout": "1s",
            "wal_retrieve_retry_interval": "100ms",
            "synchronous_standby_names": standby_names,
            "synchronous_commit": "on" if self.settings.synced else "off",
            "include": "follow.conf",
        }

    def changed(self) -> Iterable[tuple[str, object, object]]:
        configuration = self._configuration()
        for name, default in SHIPPED.items():
            yield name, configuration[name], default

    def _source(self, host: Host) -> str:
        """Return the node's primary_conninfo; "" for the primary itself."""
        if self._leads(host):
            return ""
        primary = self.hosts[self._monitor.primary]
        address = f"host={primary.address} port={primary.port(PORT)}"
        return f"{address} user=lab application_name={host.node}"

    def _follow(self, host: Host, source: str) -> None:
        """Write the primary_conninfo that the node uses when it is a standby."""
        (host.folder / "data" / "follow.conf").write_text(f"primary_conninfo = '{source}'\n")

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        listen = ("-h", host.binds, "-p", str(host.port(PORT)))
        unsynced = () if host.synced else ("-F",)
        return [[*not_root(), "postgres", "-D", "data", *listen, *unsynced]]

    async def form(self) -> None:
        await super().form()
        self._formed = True

    # Failover.

    async def _look(self, host: Host) -> Seen:
        state = await super()._look(host)
        self._monitor.look(self._seen)
        return state

    async def operate(self, restart: Restart) -> None:
        async with asyncio.TaskGroup() as renewals:
            renewing: dict[str, asyncio.Task[None]] = {}
            while True:
                await asyncio.sleep(LOOK_S)
                now_s = asyncio.get_running_loop().time()
                seen = {node: e for node, e in self._seen.items() if now_s < e.at_s + LAST_S}
                lost = self._monitor.lost(now_s, seen)
                if lost and (successor := self._monitor.heir(seen)):
                    self._monitor.replace(successor)
                    self._left_behind.clear()  # the new primary may have the WAL that they lack
                    lost = set()
                await asyncio.gather(
                    *(self._direct(node, seen[node], node in lost) for node in seen)
                )
                for node in self._left_behind & seen.keys():
                    if node not in renewing or renewing[node].done():
                        renewing[node] = renewals.create_task(self._renew(node, restart))

    async def _direct(self, node: str, seen: Seen, is_lost: bool) -> None:
        """Reconcile a node with the current primary: promote, repoint or mark for rebuild."""
        host = self.hosts[node]
        # A standby that is detached before it has replayed its local WAL would never report its WAL
        # position.
        source = "" if is_lost and seen.end is not None else self._source(host)
        with contextlib.suppress(Exception):  # any driver error: retry in the next round
            async with asyncio.timeout(ANSWER_S):
                if self._leads(host):
                    if not seen.leads:
                        await self._ask(host, "SELECT pg_promote()")
                elif seen.leads:
                    self._left_behind.add(node)
                elif seen.source != source:
                    self._follow(host, source)
                    await self._ask(host, "SELECT pg_reload_conf()")
                elif source and not seen.streams and is_left_behind(_last_words(host)):
                    self._left_behind.add(node)

    async def _renew(self, node: str, restart: Restart) -> None:
        """Restart a node, which rebuilds it as a standby, once it reaches the primary."""
        with contextlib.suppress(Exception):  # a driver error, or a fault has killed the node
            async with asyncio.timeout(ANSWER_S):
                await self._look(self.hosts[node])
            await self._reach_primary(self.hosts[node])
            await restart(node)


def _last_words(host: Host) -> str:
    with host.log.open("rb") as log:
        log.seek(max(0, host.log.stat().st_size - TAIL))
        return log.read().decode(errors="replace")


def promises(settings: PostgresqlSettings, members: int) -> Promises:
    """Return PostgreSQL's guarantees with these settings and the project's monitor."""
    durable = settings.waits_for(members) > 0 and settings.synced  # else replication is async
    durability = (
        "An acknowledged write survives a failover"
        if durable
        else "A failover loses acknowledged writes that had not reached the new primary"
    )
    isolation = isolated.KEEPS[settings.isolation]
    return Promises(
        f"{durability}. An isolated primary keeps serving reads. {KEPT[isolation]}",
        one_order=True,
        durable=durable,
        synced=settings.synced,
        converges=True,
        transactions=True,
        isolation=isolation,
        open_transactions=True,
        has_leader=True,
    )


backend = Backend(
    name="postgresql",
    family=Family.LEADER,
    title="PostgreSQL with our monitor",  # data loss and stale reads depend on the monitor
    settings_type=PostgresqlSettings,
    summary=PostgresqlSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Postgresql,
)
