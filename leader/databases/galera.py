"""MariaDB Galera: multi-leader, with totally ordered writes; the first committer wins.

See https://mariadb.com/docs/galera-cluster/galera-architecture/certification-based-replication
"""

import asyncio
import re
import shutil
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar

from leader.databases import galera_reset
from replication.addons.engines.configuration import with_defaults
from replication.addons.engines.open_transactions import (
    ComputeWrites,
    OpenTransactions,
    ReadResults,
)
from replication.addons.engines.transaction import ISOLATION_DESCRIPTIONS, Isolation, Transaction
from replication.engines.engine import (
    APPLICATION_DATABASE,
    CommandFailed,
    ConnectionPool,
    Engine,
    Host,
    Package,
    StoredValue,
    SyncPolicy,
    non_root_prefix,
)
from replication.errors import Conflict, InvalidRequest, QuorumUnreachable
from replication.promises import Promises
from replication.protocol import SECOND_NS, Backend, Family, format_exact_duration, setting
from replication.v1 import control_pb2, event_pb2, storage_pb2

_T = TypeVar("_T")

PORT = 3306
GROUP_PORT, CATCH_UP_PORT = 4567, 4568  # group communication; incremental state transfer (IST)
CONFLICT_CODES = 1213, 1205, 1020  # error codes of write conflicts
NOT_READY_CODE = 1047
CONNECTIONS = 150  # per node; the server's default limit is one higher
TOO_LARGE_CODES = 1406, 1153  # error codes: too large for the column; for max_allowed_packet
DEFAULT_ISOLATION = Isolation.REPEATABLE_READ
# According to the documentation, the second of two transactions that change the same row is aborted
# if they run on different nodes but not if they run on the same node, and serializable holds only
# within one node: https://galeracluster.com/library/documentation/isolation-levels.html. Lost
# updates also occur across nodes, if the second transaction reads before the first one is
# replicated and writes afterwards: https://jepsen.io/blog/2026-03-16-mariadb-galera-cluster-12.1.2
GUARANTEED_ISOLATION = {
    Isolation.READ_COMMITTED: "read-committed",
    Isolation.REPEATABLE_READ: "read-atomic",
    Isolation.SERIALIZABLE: "read-atomic",
}
INSERT = "INSERT INTO lab.store VALUES (%s, %s)"
UPSERT = f"{INSERT} ON DUPLICATE KEY UPDATE held = VALUES(held)"
PROVIDER = "usr/lib/galera/libgalera_smm.so"
# These apply while a starting node looks for its peers.
PEER_POLL_S, PEER_TIMEOUT_S = 0.1, 1.0
SYNC_DELAY_S = {0: 1, 1: 0, 2: 1}  # by innodb_flush_log_at_trx_commit
DEFAULT_OPTIONS = {
    "gcache.size": "128M",
    "evs.suspect_timeout": "PT5S",
    "evs.inactive_timeout": "PT15S",
    "evs.install_timeout": "PT7.5S",
    "evs.join_retrans_period": "PT1S",
    "evs.inactive_check_period": "PT0.5S",
    "evs.keepalive_period": "PT1S",
    "skip-name-resolve": "OFF",
    "skip-grant-tables": "OFF",
    "binlog-format": "MIXED",
    "innodb-autoinc-lock-mode": 1,
    "innodb-buffer-pool-size": "128M",
    "innodb-log-file-size": "96M",
    "innodb-flush-log-at-trx-commit": 1,
    "innodb-snapshot-isolation": "OFF before 11.6.2, then ON",
    "wsrep-sst-method": "rsync",
    "wsrep-retry-autocommit": 1,
    "wsrep-sync-wait": 0,
}
DEPLOYMENT_OPTIONS = (
    *("basedir", "lc-messages-dir", "plugin-dir", "datadir", "socket", "pid-file"),
    *("bind-address", "port", "gmcast.listen_addr", "ist.recv_addr", "ist.recv_bind"),
    *("wsrep-on", "wsrep-provider", "wsrep-cluster-address", "wsrep-node-address"),
    "wsrep-sst-receive-address",
)
ALLOW_REMOTE_ROOT = (
    "INSERT INTO mysql.global_priv SELECT '%', User, Priv FROM mysql.global_priv "
    "WHERE User = 'root' AND Host = 'localhost';\n"
)
FLUSH_DOCS_URL = (
    "https://mariadb.com/docs/server/server-usage/storage-engines/innodb/innodb-system-variables"
)


@dataclass(frozen=True, slots=True)
class GaleraSettings:
    """Settings for failure detection, retries, read consistency, durability and isolation."""

    silence_ns: int = setting(
        SECOND_NS, "time without a response before a node is suspected (evs.suspect_timeout)"
    )
    retries: int = setting(
        1, "how many times a node retries a write that lost a conflict (wsrep_retry_autocommit)"
    )
    sync_reads: bool = setting(
        False, "whether a read waits until all acknowledged writes are applied (wsrep_sync_wait)"
    )
    synced: int = setting(
        1,
        "when a write is synced to disk: 1 before it is acknowledged, 0 and 2 every second "
        "(innodb_flush_log_at_trx_commit)",
    )
    isolation: Isolation = setting(
        DEFAULT_ISOLATION, "transaction isolation level (transaction_isolation)"
    )
    snapshot_isolation: bool | None = setting(
        None,
        "whether a transaction is aborted if a row that it changes is newer than its snapshot "
        "(innodb_snapshot_isolation); default: the server's, on since MariaDB 11.6.2",
        True,
    )

    def problems(self, members: int) -> Iterable[str]:
        if self.silence_ns < SECOND_NS // 2:
            yield "silence (the failure timeout) is too short, expected at least 500ms"
        if self.retries < 0:
            yield f"retries is {self.retries}, expected 0 or more"
        if self.synced not in SYNC_DELAY_S:
            yield f"synced is {self.synced}, expected 0, 1 or 2"

    def summary(self, members: int) -> list[str]:
        return [
            "sync reads" if self.sync_reads else "no sync wait",
            f"suspect timeout {format_exact_duration(self.silence_ns)}",
        ]


class Galera(Engine):
    """Galera adapter: one MariaDB server per node."""

    wire_protocol = "mysql"
    package = Package(
        programs=("mariadbd", "mariadb-install-db", "rsync"),
        debian=("mariadb-server", "galera-4", "rsync"),
        drivers=("aiomysql",),
        version=("mariadbd", "--version"),
        version_min=(10, 5),
        memory_mb=120,
        disk_mb=100,
        start_s=12,
    )
    failover = "Every node accepts writes, so there is no failover."
    client_ports = (PORT,)
    transfer_client = (
        "`SELECT ... FOR UPDATE`",
        "https://mariadb.com/docs/galera-cluster/reference/mariadb-galera-cluster-known-limitations",
    )
    # Row locks order the transfers on one node, and the first committer wins between nodes.
    transfer_isolation = "snapshot-isolation"
    accepts = "user", "password_from", "tls", "tls.verify"
    # The first node bootstraps the cluster, and the others get a state transfer.
    starts_in_parallel = False

    def __init__(self, settings: GaleraSettings, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._connections = ConnectionPool(
            self._open_connection,
            lambda connection: connection.closed,
            lambda connection: connection.close(),
            max_per_node=CONNECTIONS,
        )
        self._transactions = OpenTransactions(self._run_transaction)
        self.level = settings.isolation.describe(DEFAULT_ISOLATION)
        # This node bootstraps the cluster at its next start; "" if none does.
        self._bootstrap_node = next(iter(hosts))
        # Recovered replication position of each node that is about to restart.
        self._positions: dict[str, str] = {}
        self._checks_privileges = False  # otherwise CREATE USER and GRANT fail

    @classmethod
    def synced(cls, settings: GaleraSettings) -> SyncPolicy:
        how = f"innodb_flush_log_at_trx_commit {settings.synced}"
        return SyncPolicy(SYNC_DELAY_S[settings.synced], how, FLUSH_DOCS_URL)

    async def _open_connection(self, host: Host) -> Any:
        import aiomysql

        login = {"user": "root"} | (self.site.login_arguments() if self.site else {})
        return await aiomysql.connect(
            host=host.binds, port=host.port(PORT), autocommit=True, **login
        )

    async def prepare(self, host: Host) -> None:
        data = host.folder / "data"
        if self._bootstrap_node == host.node and not data.exists():
            paths = (f"--basedir={host.root}/usr", f"--datadir={data}")
            install = (*non_root_prefix(), "mariadb-install-db", "--no-defaults", *paths)
            login = "--auth-root-authentication-method=normal"
            await host.run(*install, login, "--skip-test-db", "--skip-name-resolve")
            if self._checks_privileges:
                bootstrap = ("--bootstrap", "--wsrep-on=OFF", "--wsrep-provider=none")
                await host.run(*self._server_command(host), *bootstrap, given=ALLOW_REMOTE_ROOT)
            return
        position = await self._recover_position(host)
        if position is None:  # start empty and get a full state transfer
            await asyncio.to_thread(shutil.rmtree, data, ignore_errors=True)
            data.mkdir()
        self._positions[host.node] = position or ""
        await self._wait_for_cluster_or_bootstrap(host)

    async def _recover_position(self, host: Host) -> str | None:
        """Run crash recovery on a stopped node and return its last replication position.

        Returns "" if recovery reports no position, and None if the node has no usable data. Data
        can be unusable after a power loss, because a state transfer that has just arrived is not
        synced to disk.
        """
        if not (host.folder / "data" / "ibdata1").exists():
            return None
        recover = (*self._server_command(host), "--wsrep-recover")
        try:
            output = await host.run("sh", "-c", 'exec "$@" 2>&1', "", *recover)
        except CommandFailed:
            return None
        positions = re.findall(r"Recovered position: (\S+)", output)
        return positions[-1] if positions else ""

    async def _wait_for_cluster_or_bootstrap(self, host: Host) -> None:
        """Wait until there is a cluster to join, or this node is chosen to bootstrap it.

        After a full outage, an operator bootstraps from the most advanced node and marks it as safe
        to bootstrap in grastate.dat (https://mariadb.com/docs/galera-cluster/high-availability/
        understanding-quorum-monitoring-and-recovery).
        """
        others = [member for member in self.hosts.values() if member is not host]
        while not any(await asyncio.gather(*map(self._is_responding, others))):
            if (
                self._positions.keys() == self.hosts.keys()
                and self._most_advanced_node() == host.node
            ):
                state = host.folder / "data" / "grastate.dat"
                if state.exists():
                    text = state.read_text()
                    state.write_text(text.replace("safe_to_bootstrap: 0", "safe_to_bootstrap: 1"))
                self._bootstrap_node = host.node
                return
            await asyncio.sleep(PEER_POLL_S)

    async def _is_responding(self, host: Host) -> bool:
        try:
            async with asyncio.timeout(PEER_TIMEOUT_S):
                await self.status(host)
        except Exception:  # any driver error
            return False
        return True

    def _most_advanced_node(self) -> str:
        """Return the node with the highest position; all must have recovered theirs."""
        return max(self.hosts, key=lambda node: int(self._positions[node].partition(":")[2] or -1))

    @classmethod
    def detection_timeout(cls, settings: GaleraSettings) -> tuple[str, int]:
        return "evs.suspect_timeout", settings.silence_ns

    def _provider_options(self, host: Host) -> dict[str, object]:
        silence_s = self.settings.silence_ns / SECOND_NS
        return {
            "gcache.size": "16M",
            "gmcast.listen_addr": f"tcp://{host.binds}:{host.port(GROUP_PORT)}",
            "ist.recv_addr": f"{host.address}:{host.port(CATCH_UP_PORT)}",
            "ist.recv_bind": f"{host.binds}:{host.port(CATCH_UP_PORT)}",
            "evs.suspect_timeout": f"PT{silence_s:g}S",
            # The timers have the proportions of the defaults. But with less than 5 s to agree on
            # the new membership, the surviving nodes split up too.
            "evs.inactive_timeout": f"PT{max(5, 3 * silence_s):g}S",
            "evs.install_timeout": f"PT{max(5, 1.5 * silence_s):g}S",
            "evs.join_retrans_period": f"PT{silence_s / 5:g}S",
            "evs.inactive_check_period": f"PT{silence_s / 10:g}S",
            "evs.keepalive_period": f"PT{silence_s / 5:g}S",
        }

    def _server_options(self, host: Host) -> dict[str, object]:
        members = ",".join(map(_group_address, self.hosts.values()))
        options: dict[str, object] = {
            "basedir": host.root / "usr",
            "lc-messages-dir": host.root / "usr/share/mysql",
            "plugin-dir": host.root / "usr/lib/mysql/plugin",
            "datadir": host.folder / "data",
            "socket": "../socket",  # relative to datadir: an absolute path may be too long
            "pid-file": host.folder / "pid",
            "bind-address": host.binds,
            "port": host.port(PORT),
            "skip-name-resolve": "ON",
            "skip-grant-tables": "OFF" if self._checks_privileges else "ON",
            "binlog-format": "ROW",
            "innodb-autoinc-lock-mode": 2,
            "innodb-buffer-pool-size": "16M",
            "innodb-log-file-size": "8M",
            "wsrep-on": "ON",
            "wsrep-provider": host.root / PROVIDER,
            "wsrep-cluster-address": f"gcomm://{members}",
            "wsrep-node-address": _group_address(host),
            "wsrep-sst-method": "rsync",
            "wsrep-sst-receive-address": host.binds,  # only a group member sends state there
            "wsrep-retry-autocommit": self.settings.retries,
            "wsrep-sync-wait": int(self.settings.sync_reads),
            "innodb-flush-log-at-trx-commit": self.settings.synced,
        }
        if (snapshot_isolation := self.settings.snapshot_isolation) is not None:
            options["innodb-snapshot-isolation"] = "ON" if snapshot_isolation else "OFF"
        return options

    def _server_command(self, host: Host) -> list[str]:
        provider = (f"{name}={value}" for name, value in self._provider_options(host).items())
        options = self._server_options(host) | {"wsrep-provider-options": ";".join(provider)}
        arguments = [f"--{name}={value}" for name, value in options.items()]
        return [*non_root_prefix(), "mariadbd", "--no-defaults", *arguments]

    def changed(self) -> Iterable[tuple[str, object, object]]:
        written = self._provider_options(self.first_host) | self._server_options(self.first_host)
        return with_defaults(written, DEFAULT_OPTIONS, DEPLOYMENT_OPTIONS)

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        options = ["--wsrep-new-cluster"] if self._bootstrap_node == host.node else []
        if position := self._positions.get(host.node):
            options.append(f"--wsrep-start-position={position}")
        return [[*self._server_command(host), *options]]

    async def connect(self, host: Host) -> None:
        self._connections.close(host.node)
        status = await self.status(host)
        if not status.serving:
            raise ConnectionError(f"{host.node} has not joined the cluster yet")
        self._positions.pop(host.node, None)
        if self._bootstrap_node == host.node:
            self._bootstrap_node = ""

    def schema(self) -> Sequence[str]:
        table = "lab.store (name VARBINARY(2048) PRIMARY KEY, held MEDIUMTEXT COLLATE utf8mb4_bin)"
        return ["CREATE DATABASE lab", f"CREATE TABLE {table}"]

    async def form(self) -> None:
        for query in self.schema():
            await self._query(self.first_host, query)

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        query = "DELETE FROM lab.store WHERE LEFT(name, %s) = %s"
        await self._query(host, query, len(prefix.encode()), prefix)

    def delete_prefix_command(self, prefix: str) -> str:
        text = prefix.replace("\\", "\\\\").replace("'", "''")
        return f"DELETE FROM lab.store WHERE LEFT(name, {len(prefix.encode())}) = '{text}'"

    async def close(self) -> None:
        self._connections.close()

    async def _query(self, host: Host, query: str, *values: object) -> tuple[list[Any], int]:
        return await self._with_connection(
            host, lambda connection: _execute(connection, query, *values)
        )

    async def _with_connection(
        self, host: Host, work: Callable[[Any], Coroutine[Any, Any, _T]]
    ) -> _T:
        """Run ``work`` on a pooled connection. Driver errors with an unknown outcome propagate."""
        from pymysql import MySQLError

        try:
            return await self._connections.use(host, work)
        except MySQLError as error:
            if error.args[0] in CONFLICT_CODES:
                raise Conflict("a concurrent write to the key committed first") from None
            if error.args[0] == NOT_READY_CODE:
                raise QuorumUnreachable(len(self.hosts) // 2 + 1, 0) from None
            raise

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"mysql://root@{place}/{name}"

    def serve_applications(self, server_settings: Mapping[str, Any]) -> None:
        self._checks_privileges = True

    async def server_state(self, host: Host) -> Mapping[str, object]:
        return await galera_reset.read_state(partial(self._query, host))

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        await galera_reset.undo_changes(partial(self._query, host), initial)

    async def reset_database(self, host: Host, script: str) -> str:
        await self._query(host, f"DROP DATABASE IF EXISTS {APPLICATION_DATABASE}")
        await self._query(host, f"CREATE DATABASE {APPLICATION_DATABASE}")
        for member in self.hosts.values():
            await self._query(member, galera_reset.CATCH_UP)
        return APPLICATION_DATABASE

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        ready, _ = await self._query(host, "SHOW STATUS LIKE 'wsrep_ready'")
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_REPLICA, serving=bool(ready) and ready[0][1] == "ON"
        )

    async def needs_restart(self, host: Host) -> bool:
        """Return whether the node was voted out because it could not apply a transaction."""
        state, _ = await self._query(host, "SHOW STATUS LIKE 'wsrep_local_state_comment'")
        return bool(state) and state[0][1] == "Inconsistent"

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        query = "SELECT name, held FROM lab.store WHERE LEFT(name, %s) = %s"
        rows, _ = await self._query(host, query, len(prefix.encode()), prefix)
        return {name.decode(): StoredValue(text) for name, text in rows}

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        rows, _ = await self._query(host, "SELECT held FROM lab.store WHERE name = %s", key)
        return StoredValue(rows[0][0]) if rows else None

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        await self._query(host, "REPLACE INTO lab.store VALUES (%s, %s)", key, text)

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        from pymysql import IntegrityError

        if old is None:
            try:
                await self._query(host, INSERT, key, new)
            except IntegrityError:  # the key exists
                return False
            return True
        query = "UPDATE lab.store SET held = %s WHERE name = %s AND held = %s"
        return bool((await self._query(host, query, new, key, old))[1])

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        return await self._transactions.transact(host, asked, self.transfer_mode)

    async def _run_transaction(
        self, host: Host, transaction: Transaction, compute_writes: ComputeWrites
    ) -> ReadResults:
        """Implement ``RunTransaction``, with rows in key order to avoid deadlocks."""
        from pymysql import IntegrityError

        async def read(connection: Any) -> dict[str, StoredValue]:
            if not transaction.reads:
                return {}
            placeholders = ", ".join(["%s"] * len(transaction.reads))
            lock = " ORDER BY name FOR UPDATE" if transaction.for_update else ""
            query = f"SELECT name, held FROM lab.store WHERE name IN ({placeholders}){lock}"
            rows, _ = await _execute(connection, query, *transaction.reads)
            return {name.decode(): StoredValue(text) for name, text in rows}

        async def perform(connection: Any) -> ReadResults:
            level = self.settings.isolation.sql_name
            await _execute(connection, f"SET TRANSACTION ISOLATION LEVEL {level}")
            await connection.begin()
            try:
                values = await read(connection)
                results = [values.get(key) for key in transaction.reads]
                for key, text in sorted((await compute_writes(results)).items()):
                    is_new = transaction.for_update and key not in values
                    await _execute(connection, INSERT if is_new else UPSERT, key, text)
                await connection.commit()
            except BaseException:
                if not connection.closed:
                    await connection.rollback()
                raise
            return results

        try:
            return await self._with_connection(host, perform)
        except IntegrityError:
            raise Conflict("another transaction created the key first") from None


async def _execute(connection: Any, query: str, *values: object) -> tuple[list[Any], int]:
    """Execute a query; return the rows and the number of affected rows."""
    from pymysql import MySQLError

    async with connection.cursor() as cursor:
        try:
            changed = await cursor.execute(query, values)
        except MySQLError as error:
            if error.args[0] not in TOO_LARGE_CODES:
                raise
            connection.close()  # the server may have closed it already
            raise InvalidRequest(error.args[1]) from None
        return list(await cursor.fetchall()), changed


def _group_address(host: Host) -> str:
    return f"{host.address}:{host.port(GROUP_PORT)}"


def promises(settings: GaleraSettings, members: int) -> Promises:
    """Return Galera's guarantees with these settings."""
    fresh = "" if settings.sync_reads else " Reads may be stale."
    second = "retried, and aborted if it conflicts again" if settings.retries else "aborted"
    isolation = GUARANTEED_ISOLATION[settings.isolation]
    return Promises(
        f"Every node accepts writes. Of two concurrent writes to a key, the second is {second}. "
        f"An acknowledged write survives the loss of any minority of the nodes.{fresh} "
        f"{ISOLATION_DESCRIPTIONS[isolation]}",
        one_order=True,
        durable=True,
        write_copies=members // 2 + 1,
        # The other nodes of the primary component have received a write, but commit it later.
        synced_copies=1,
        synced=settings.synced == 1,
        fresh=settings.sync_reads,
        converges=True,
        transactions=True,
        isolation=isolation,
        open_transactions=True,
    )


backend = Backend(
    name="galera",
    family=Family.LEADER,
    title="MariaDB Galera",
    settings_type=GaleraSettings,
    summary=GaleraSettings.summary,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    engine=Galera,
)
