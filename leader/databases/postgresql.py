"""PostgreSQL: streaming replication from a primary, and a monitor that promotes a standby.

Guarantees: https://www.postgresql.org/docs/18/warm-standby.html#SYNCHRONOUS-REPLICATION
PostgreSQL leaves failover to the operator; here ``postgresql_monitor`` performs it.
"""

import asyncio
import contextlib
import shutil
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

from leader.databases import postgresql_switchover as switchover
from leader.databases import postgresql_transactions as isolated
from leader.databases.postgresql_monitor import (
    FailoverMonitor,
    ReplicationState,
    cannot_follow_primary,
)
from leader.databases.postgresql_server import CONNECTIONS, PORT, PostgresqlServer
from leader.databases.postgresql_setup import (
    ServerSetup,
    check_settings,
    create_data_folder,
    format_settings,
    run_initdb,
    server_prefix,
    shared_memory_settings,
)
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.transaction import ISOLATION_DESCRIPTIONS, Isolation
from replication.engines.engine import (
    CommandFailed,
    Host,
    Package,
    Restart,
    SyncPolicy,
    non_root_prefix,
)
from replication.errors import ConfigError
from replication.promises import Promises
from replication.protocol import SECOND_NS, Backend, Family, format_exact_duration, setting
from replication.v1 import control_pb2, event_pb2, storage_pb2

MONITOR_POLL_S = 0.1
RESPONSE_TIMEOUT_S = 1.0
# A node's status stays valid this long, because on a busy machine the next one may be late.
STATUS_TTL_S = 5.0
BASE_BACKUP_TIMEOUT_S = 30.0  # how long a node keeps trying to take a base backup from the primary
# The end of a server's log is enough, because a stuck standby keeps repeating its error.
LOG_TAIL_BYTES = 10_000
DEFAULT_CONFIGURATION = {
    "max_connections": 100,
    "shared_buffers": "128MB",
    "wal_keep_size": 0,
    "wal_sender_timeout": "60s",
    "wal_receiver_timeout": "60s",
    "wal_retrieve_retry_interval": "5s",
    "synchronous_standby_names": "",
    "synchronous_commit": "on",
    "fsync": "on",
    "wal-segsize": 16,
}
DEPLOYMENT_SETTINGS = "unix_socket_directories", "include"
INITDB_OPTIONS = {"wal-segsize": 1}  # megabytes; small segments make a base backup quick
INITDB_ARGUMENTS = "--username=lab", "--encoding=UTF8", "--no-sync"

ASYNC_COMMIT_DOCS_URL = "https://www.postgresql.org/docs/18/wal-async-commit.html"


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
    isolation: Isolation = setting(isolated.DEFAULT_ISOLATION, isolated.ISOLATION_HELP)

    def problems(self, members: int) -> Iterable[str]:
        if not 0 <= self.sync_standby_count(members) < members:
            yield f"copies is {self.copies}, expected 0 to {members - 1}"
        if self.failover_after_ns < SECOND_NS // 10:
            yield "failover_after is too short, expected at least 100ms"

    def sync_standby_count(self, members: int) -> int:
        """Return how many standbys confirm a write before it is acknowledged."""
        return members // 2 if self.copies is None else self.copies

    def summary(self, members: int) -> list[str]:
        standbys = self.sync_standby_count(members) if self.synced else 0
        noun = "standby" if members == 2 else "standbys"
        return [
            f"sync to {standbys} of {members - 1} {noun}" if standbys else "async",
            f"failover after {format_exact_duration(self.failover_after_ns)}",
        ]


class Postgresql(PostgresqlServer):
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
    unix_sockets: ClassVar = {PORT: ".s.PGSQL.{port}"}
    product = "PostgreSQL"
    durable_with = "synchronous_standby_names"
    starts_in_parallel = False  # standbys start from a base backup of the primary
    starts_first_node_alone = True
    switchover_note = "is read-only and keeps its connections"

    def __init__(self, settings: PostgresqlSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._copies = settings.sync_standby_count(len(hosts))
        timeout_s = settings.failover_after_ns / SECOND_NS
        self._monitor = FailoverMonitor(next(iter(hosts)), len(hosts), self._copies, timeout_s)
        self.failover = (
            f"PostgreSQL has no automatic failover; our monitor promotes a standby {timeout_s:g} "
            "s after a majority has lost contact with the primary. The monitor cannot fence an "
            "isolated primary, so reads there may be stale."
        )
        self._formed = False
        self.fenced_nodes: set[str] = set()
        self._read_only_nodes: set[str] = set()  # fenced, or released and not yet rebuilt
        self._role_lock = asyncio.Lock()  # keeps the monitor from interfering with a switchover
        # These nodes are rebuilt from a base backup at their next start.
        self._nodes_to_rebuild: set[str] = set()

    @classmethod
    def synced(cls, settings: PostgresqlSettings) -> SyncPolicy:
        if settings.synced:
            return SyncPolicy(0, "synchronous_commit on", ASYNC_COMMIT_DOCS_URL)
        return SyncPolicy(0.6, "synchronous_commit off", ASYNC_COMMIT_DOCS_URL)

    @classmethod
    def detection_timeout(cls, settings: PostgresqlSettings) -> tuple[str, int]:
        return "failover_after", settings.failover_after_ns

    async def prepare(self, host: Host) -> None:
        self._states.pop(host.node, None)
        self.fenced_nodes.discard(host.node)
        self._read_only_nodes.discard(host.node)
        if self._is_primary(host) and not self._formed:
            await self._create_primary(host)
        elif self._needs_base_backup(host):
            await self._rebuild_from_base_backup(host)
        self._write_primary_conninfo(host, self._primary_conninfo(host))

    async def _create_primary(self, host: Host) -> None:
        sizes = (f"--{name}={size}" for name, size in INITDB_OPTIONS.items())
        options = (*INITDB_ARGUMENTS, *sizes)
        if self._setup is None:
            await run_initdb(host, "--pgdata", "data", "--no-locale", *options)
        else:
            await create_data_folder(host, "data", self._setup, *options)
        data, setup = host.folder / "data", self._setup or ServerSetup()
        (data / "pg_hba.conf").write_text("".join(f"{line}\n" for line in setup.pg_hba_lines))
        with (data / "postgresql.conf").open("a") as file:
            file.write(format_settings(self._configuration()))
        self._write_primary_conninfo(host, "")
        await check_settings(host, "data", setup, self.settings)

    def _is_primary(self, host: Host) -> bool:
        return host.node == self._monitor.primary

    def _needs_base_backup(self, host: Host) -> bool:
        data = host.folder / "data"
        if self._is_primary(host):
            return not data.exists()
        return host.node in self._nodes_to_rebuild or not (data / "standby.signal").exists()

    async def _rebuild_from_base_backup(self, host: Host) -> None:
        """Rebuild a node as a standby from a base backup, retrying until it reaches the primary.

        This follows https://www.postgresql.org/docs/18/warm-standby-failover.html, which suggests
        pg_rewind for clusters so large that a base backup takes too long.
        """
        self._monitor.forget_standby(host.node)
        data, copy = host.folder / "data", host.folder / "copy"
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + BASE_BACKUP_TIMEOUT_S
        while True:
            try:
                # A new cluster has no faults, and on a busy machine the probe can time out.
                if self._formed:
                    await self._require_primary_reachable(host)
                await asyncio.to_thread(shutil.rmtree, copy, ignore_errors=True)
                options = ("--pgdata", copy.name, "--checkpoint=fast", "--no-sync")
                source = self._client_tool_options(self.hosts[self._monitor.primary])
                await host.run(*non_root_prefix(), "pg_basebackup", *source, *options)
                break
            except CommandFailed:
                if not self._formed or loop.time() > deadline_s:
                    raise
                await asyncio.sleep(MONITOR_POLL_S)
        # Keep the old data until the backup is complete: the primary may crash during it.
        await asyncio.to_thread(shutil.rmtree, data, ignore_errors=True)
        copy.rename(data)
        (data / "standby.signal").touch()
        self._nodes_to_rebuild.discard(host.node)

    async def _require_primary_reachable(self, host: Host) -> None:
        """Raise CommandFailed unless the primary is promoted and reachable from this node."""
        primary = self.hosts[self._monitor.primary]
        if primary.node not in self._states or not self._states[primary.node].leads:
            raise CommandFailed(f"{primary.node} has not been promoted yet")
        await host.run("pg_isready", *self._client_tool_options(primary), "--timeout", "1")

    def _client_tool_options(self, host: Host) -> tuple[str, ...]:
        """Return the options that connect a tool to ``host``, at its address for other nodes."""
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
            "fsync": "on" if self.first_host.synced else "off",
            "include": "follow.conf",
        }

    def changed(self) -> Iterable[tuple[str, object, object]]:
        written = self._configuration() | INITDB_OPTIONS
        return with_defaults(written, DEFAULT_CONFIGURATION, DEPLOYMENT_SETTINGS)

    def _primary_conninfo(self, host: Host) -> str:
        if self._is_primary(host):
            return ""
        primary = self.hosts[self._monitor.primary]
        address = f"host={primary.address} port={primary.port(PORT)}"
        return f"{address} user=lab application_name={host.node}"

    def _write_primary_conninfo(self, host: Host, conninfo: str) -> None:
        (host.folder / "data" / "follow.conf").write_text(f"primary_conninfo = '{conninfo}'\n")

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        # The socket's folder is relative to the data folder: an absolute path may be too long.
        place = ("-h", "", "-k", "..") if host.shares_network else ("-h", host.binds)
        listen = (*place, "-p", str(host.port(PORT)))
        memory = (f"--{name}={value}" for name, value in shared_memory_settings(host).items())
        return [[*server_prefix(host), "postgres", "-D", "data", *listen, *memory]]

    async def form(self) -> None:
        await super().form()
        self._formed = True

    # Failover.

    async def _poll_replication_state(self, host: Host) -> ReplicationState:
        state = await super()._poll_replication_state(host)
        self._monitor.record_streaming_standbys(self._states)
        return state

    async def operate(self, restart: Restart) -> None:
        async with asyncio.TaskGroup() as renewals:
            renewing: dict[str, asyncio.Task[None]] = {}
            while True:
                await asyncio.sleep(MONITOR_POLL_S)
                async with self._role_lock:
                    seen = await self._assign_roles()
                for node in self._nodes_to_rebuild & seen.keys():
                    if node not in renewing or renewing[node].done():
                        renewal = self._restart_as_standby(node, restart)
                        renewing[node] = renewals.create_task(renewal)

    async def _assign_roles(self) -> Mapping[str, ReplicationState]:
        """Run one round of the monitor; return the states of the nodes that have responded."""
        now_s = asyncio.get_running_loop().time()
        seen = {node: e for node, e in self._states.items() if now_s < e.at_s + STATUS_TTL_S}
        lost = self._monitor.standbys_due_for_failover(now_s, seen)
        if lost and (successor := self._monitor.choose_standby_to_promote(seen)):
            self._monitor.set_primary(successor)
            # The new primary may have the WAL that they lack.
            self._nodes_to_rebuild.clear()
            lost = set()
        await asyncio.gather(
            *(self._apply_assigned_role(node, seen[node], node in lost) for node in seen)
        )
        return seen

    async def _apply_assigned_role(
        self, node: str, state: ReplicationState, has_lost_primary: bool
    ) -> None:
        """Bring a node, which last reported ``state``, in line with the monitor's choice.

        A standby that has lost the primary is detached from it.
        """
        host = self.hosts[node]
        # A standby that is detached before it has replayed its local WAL would never report its WAL
        # position.
        source = "" if has_lost_primary and state.end is not None else self._primary_conninfo(host)
        with contextlib.suppress(Exception):  # any driver error: retry in the next round
            async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                if self._is_primary(host):
                    if not state.leads:
                        await self._query(host, "SELECT pg_promote()")
                elif node in self.fenced_nodes:
                    await self._query(host, switchover.TERMINATE_WRITERS)
                elif state.leads:
                    self._nodes_to_rebuild.add(node)
                elif state.source != source:
                    self._write_primary_conninfo(host, source)
                    await self._query(host, "SELECT pg_reload_conf()")
                elif source and not state.streams and cannot_follow_primary(_read_log_tail(host)):
                    self._nodes_to_rebuild.add(node)

    async def _restart_as_standby(self, node: str, restart: Restart) -> None:
        """Restart a node to rebuild it as a standby, provided that it can reach the primary."""
        with contextlib.suppress(Exception):  # a driver error, or a fault has killed the node
            async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                await self._poll_replication_state(self.hosts[node])
            await self._require_primary_reachable(self.hosts[node])
            await restart(node)

    # Switchover.

    async def switch_over(self, leader: Host, candidates: Sequence[Host]) -> Host:
        """Fence the primary and promote a standby, as ``postgresql_switchover`` describes."""
        if self.settings.synced and self._copies > len(self.hosts) - 2:
            problem = (
                f"a switchover needs at least {self._copies + 2} nodes with copies={self._copies}, "
                "because the old primary confirms no writes; add a node or lower copies"
            )
            raise ConfigError([problem])
        successor = candidates[0]
        old, new = partial(self._query, leader), partial(self._query, successor)
        others = [host for host in self.hosts.values() if host not in (leader, successor)]
        async with self._role_lock:
            self.fenced_nodes.add(leader.node)  # first, so that the proxy admits no new writers
            try:
                await switchover.fence(old)
                for host in others:
                    await self._detach_standby(host)
                await switchover.wait_for_replay(old, new)
            except BaseException:  # the monitor attaches the standbys again
                self.fenced_nodes.discard(leader.node)
                await asyncio.wait_for(switchover.unfence(old), STATUS_TTL_S)
                raise
            self._read_only_nodes.add(leader.node)
            self._monitor.set_primary(successor.node)  # the monitor promotes it
        while not (await self._poll_replication_state(successor)).leads:  # noqa: ASYNC110
            await asyncio.sleep(switchover.POLL_S)
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
        await switchover.wait_until_true(new, f"({streaming}) >= {len(others)}")
        return successor

    async def _detach_standby(self, host: Host) -> None:
        self._write_primary_conninfo(host, "")
        await self._query(host, "SELECT pg_reload_conf()")
        while (await self._poll_replication_state(host)).receives:  # noqa: ASYNC110
            await asyncio.sleep(switchover.POLL_S)

    def release_fenced_nodes(self) -> None:
        """Let the monitor rebuild the fenced nodes, like any former primary."""
        self.fenced_nodes.clear()

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        status = await super().status(host)
        if host.node in self._read_only_nodes:
            status.role, status.leader = event_pb2.ROLE_FOLLOWER, self._monitor.primary
        return status


def _read_log_tail(host: Host) -> str:
    with host.log.open("rb") as log:
        log.seek(max(0, host.log.stat().st_size - LOG_TAIL_BYTES))
        return log.read().decode(errors="replace")


def promises(settings: PostgresqlSettings, members: int) -> Promises:
    """Return the guarantees of PostgreSQL with these settings and our failover monitor."""
    # Replication is asynchronous unless both conditions hold.
    durable = settings.sync_standby_count(members) > 0 and settings.synced
    durability = (
        "An acknowledged write survives a failover"
        if durable
        else "A failover loses acknowledged writes that had not reached the new primary"
    )
    sentence = f"{durability}. An isolated primary keeps serving reads."
    standbys = settings.sync_standby_count(members) if durable else 0
    return server_promises(sentence, settings.isolation, standbys=standbys, synced=settings.synced)


def server_promises(sentence: str, level: Isolation, *, standbys: int, synced: bool) -> Promises:
    """Return the guarantees of PostgreSQL under a failover tool that ``sentence`` describes.

    A commit waits for that many ``standbys``.
    """
    isolation = isolated.GUARANTEED_ISOLATION[level]
    return Promises(
        f"{sentence} {ISOLATION_DESCRIPTIONS[isolation]}",
        one_order=True,
        durable=standbys > 0,
        write_copies=1 + standbys,
        synced=synced,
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
