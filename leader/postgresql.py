"""PostgreSQL: a primary that streams its log to standbys, and a monitor that promotes one of them.

https://www.postgresql.org/docs/15/warm-standby.html#SYNCHRONOUS-REPLICATION says what it promises.
Who replaces a primary is an operator's matter: ``leader/postgresql_monitor.py`` is ours.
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
LOOK_S = 0.1  # how often the monitor looks
ANSWER_S = 1.0  # how long it waits for a node
LAST_S = 5.0  # how long an answer counts: on a busy machine the next one may be late
COPY_S = 30.0  # how long a node looks for a primary that it can copy
TAIL = 10_000  # bytes at the end of a log: who can't follow says so again and again
ACCESS = "host all all all trust\nhost replication all all trust\n"
# Of the settings below those that decide how soon standbys notice that a primary is gone, find the
# next one, what they have by then, and what a write costs.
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
    """What an acknowledgement waits for, and when a primary counts as gone."""

    copies: int | None = setting(
        None, "standbys that a write waits for; by default 1 with 3 nodes, 2 with 5", 1
    )
    failover_after_ns: int = setting(
        SECOND_NS, "how long standbys are without a primary before one leads"
    )
    synced: bool = setting(
        True, "whether a write is on disks before it is acknowledged (synchronous_commit)"
    )
    isolation: Isolation = setting(isolated.SHIPPED, isolated.ISOLATION)

    def problems(self, members: int) -> Iterable[str]:
        """Yield what does not fit together."""
        if not 0 <= self.waits_for(members) < members:
            yield f"copies is {self.copies}, expected 0 to {members - 1}"
        if self.failover_after_ns < SECOND_NS // 10:
            yield "failover_after is too short, expected at least 100ms"

    def waits_for(self, members: int) -> int:
        """Return how many standbys confirm a write before it is acknowledged."""
        return members // 2 if self.copies is None else self.copies

    def summary(self, members: int) -> list[str]:
        """Return the settings that column heads show."""
        standbys = self.waits_for(members) if self.synced else 0
        return [
            f"sync to {standbys} of {members - 1} standbys" if standbys else "async",
            f"failover after {setting_duration(self.failover_after_ns)}",
        ]


class Postgresql(Server):
    """One server a node, and our monitor."""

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
    together = False  # standbys begin with a copy of the primary
    copies_first = True

    def __init__(self, settings: PostgresqlSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._copies = settings.waits_for(len(hosts))
        patience_s = settings.failover_after_ns / SECOND_NS
        self._monitor = Monitor(next(iter(hosts)), len(hosts), self._copies, patience_s)
        self.failover = (
            "It leaves a failover to its operator, here a monitor of ours that promotes a standby "
            f"{patience_s:g} s after most have lost the primary. It can't stop a primary that is "
            "cut off, so reads there may be old."
        )
        self._formed = False
        self._left_behind: set[str] = set()  # who begins anew when it starts

    @classmethod
    def synced(cls, settings: PostgresqlSettings) -> Synced:
        if settings.synced:
            return Synced(0, "synchronous_commit on", ASYNCHRONOUS)
        return Synced(0.6, "synchronous_commit off", ASYNCHRONOUS)

    async def prepare(self, host: Host) -> None:
        self._seen.pop(host.node, None)
        data = host.folder / "data"
        if self._leads(host) and not self._formed:
            how = (
                "--username=lab",
                "--no-locale",
                "--encoding=UTF8",
                "--wal-segsize=1",
                "--no-sync",
            )
            await host.run(*not_root(), "initdb", "--pgdata", "data", *how)
            (data / "pg_hba.conf").write_text(ACCESS)
            with (data / "postgresql.conf").open("a") as file:
                file.writelines(
                    f"{name} = '{value}'\n" for name, value in self._configuration().items()
                )
        elif self._is_outdated(host):
            await self._copy(host)
        self._follow(host, self._source(host))

    def _leads(self, host: Host) -> bool:
        """Whether it is the one that is to lead."""
        return host.node == self._monitor.primary

    def _is_outdated(self, host: Host) -> bool:
        """Whether what a node has is no use to a standby. A primary without files is one, too."""
        data = host.folder / "data"
        if self._leads(host):
            return not data.exists()
        return host.node in self._left_behind or not (data / "standby.signal").exists()

    async def _copy(self, host: Host) -> None:
        """Make a node a new standby as soon as it reaches the primary.

        So does the documentation (https://www.postgresql.org/docs/15/warm-standby-failover.html),
        which has pg_rewind for clusters so large that this takes too long.
        """
        self._monitor.forget(host.node)
        data, copy = host.folder / "data", host.folder / "copy"
        clock = asyncio.get_running_loop()
        until_s = clock.time() + COPY_S
        while True:
            try:
                await self._reach_primary(host)
                await asyncio.to_thread(shutil.rmtree, copy, ignore_errors=True)
                how = ("--pgdata", copy.name, "--checkpoint=fast", "--no-sync")
                source = self._reaches(self.hosts[self._monitor.primary])
                await host.run(*not_root(), "pg_basebackup", *source, *how)
                break
            except CommandFailed:
                if not self._formed or clock.time() > until_s:
                    raise
                await asyncio.sleep(LOOK_S)
        # What it had stays until then: the primary may die while it is copied.
        await asyncio.to_thread(shutil.rmtree, data, ignore_errors=True)
        copy.rename(data)
        (data / "standby.signal").touch()
        self._left_behind.discard(host.node)

    async def _reach_primary(self, host: Host) -> None:
        """Raise CommandFailed unless the primary leads already and answers to this node."""
        primary = self.hosts[self._monitor.primary]
        if primary.node not in self._seen or not self._seen[primary.node].leads:
            raise CommandFailed(f"{primary.node} does not lead yet")
        await host.run("pg_isready", *self._reaches(primary), "--timeout", "1")

    def _reaches(self, host: Host) -> tuple[str, ...]:
        """Return how programs of PostgreSQL on other nodes are told where a server is."""
        return "--host", host.address, "--port", str(host.port(PORT)), "--username", "lab"

    def _configuration(self) -> dict[str, object]:
        waits = f"ANY {self._copies} ({', '.join(self.hosts)})" if self._copies else ""
        return {
            "unix_socket_directories": "",
            "max_connections": CONNECTIONS,
            "shared_buffers": "16MB",
            "wal_keep_size": "64MB",
            "wal_sender_timeout": "1s",
            "wal_receiver_timeout": "1s",
            "wal_retrieve_retry_interval": "100ms",
            "synchronous_standby_names": waits,
            "synchronous_commit": "on" if self.settings.synced else "off",
            "include": "follow.conf",
        }

    def changed(self) -> Iterable[tuple[str, object, object]]:
        value = self._configuration()
        for name, shipped in SHIPPED.items():
            yield name, value[name], shipped

    def _source(self, host: Host) -> str:
        """Return how a node is told to reach the primary; "" for the primary itself."""
        if self._leads(host):
            return ""
        primary = self.hosts[self._monitor.primary]
        where = f"host={primary.address} port={primary.port(PORT)}"
        return f"{where} user=lab application_name={host.node}"

    def _follow(self, host: Host, source: str) -> None:
        """Write down whose log a node is to receive, should it be a standby."""
        (host.folder / "data" / "follow.conf").write_text(f"primary_conninfo = '{source}'\n")

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        where = ("-h", host.binds, "-p", str(host.port(PORT)))
        unsynced = () if host.synced else ("-F",)
        return [[*not_root(), "postgres", "-D", "data", *where, *unsynced]]

    async def form(self) -> None:
        await super().form()
        self._formed = True

    # Failing over.

    async def _look(self, host: Host) -> Seen:
        seen = await super()._look(host)
        self._monitor.look(self._seen)
        return seen

    async def operate(self, restart: Restart) -> None:
        async with asyncio.TaskGroup() as renewals:
            renewing: dict[str, asyncio.Task[None]] = {}
            while True:
                await asyncio.sleep(LOOK_S)
                now_s = asyncio.get_running_loop().time()
                seen = {node: e for node, e in self._seen.items() if now_s < e.at_s + LAST_S}
                lost = self._monitor.lost(now_s, seen)
                if lost and (heir := self._monitor.heir(seen)):
                    self._monitor.replace(heir)
                    self._left_behind.clear()  # it may have what they lack
                    lost = set()
                await asyncio.gather(
                    *(self._direct(node, seen[node], node in lost) for node in seen)
                )
                for node in self._left_behind & seen.keys():
                    if node not in renewing or renewing[node].done():
                        renewing[node] = renewals.create_task(self._renew(node, restart))

    async def _direct(self, node: str, seen: Seen, is_lost: bool) -> None:
        """Let a node do its part under the present primary."""
        host = self.hosts[node]
        # Who hasn't read all that it has yet would not say how long its log is.
        source = "" if is_lost and seen.end is not None else self._source(host)
        with contextlib.suppress(Exception):  # a driver's: then the next time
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
        """Let a node begin anew, once it reaches the primary."""
        with contextlib.suppress(Exception):  # a driver's, or a fault has ended it meanwhile
            async with asyncio.timeout(ANSWER_S):
                await self._look(self.hosts[node])
            await self._reach_primary(self.hosts[node])
            await restart(node)


def _last_words(host: Host) -> str:
    with host.log.open("rb") as log:
        log.seek(max(0, host.log.stat().st_size - TAIL))
        return log.read().decode(errors="replace")


def promises(settings: PostgresqlSettings, members: int) -> Promises:
    """Return what PostgreSQL gives with these settings and our monitor."""
    durable = settings.waits_for(members) > 0 and settings.synced  # else it waits for nobody
    kept = (
        "An acknowledged write survives a failover"
        if durable
        else "A failover loses the acknowledged writes that the new primary had not got"
    )
    isolation = isolated.KEEPS[settings.isolation]
    return Promises(
        f"{kept}. A primary that is cut off goes on answering reads. {KEPT[isolation]}",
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
    title="PostgreSQL with our monitor",  # whose failovers decide what is lost or old
    settings_type=PostgresqlSettings,
    summary=PostgresqlSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Postgresql,
)
