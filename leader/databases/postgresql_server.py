"""Connections and queries to PostgreSQL servers, shared by all PostgreSQL adapters."""

import asyncio
import contextlib
import hashlib
import signal
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, ClassVar

from leader.databases import postgresql_reset as reset
from leader.databases import postgresql_switchover as switchover
from leader.databases import postgresql_transactions as isolated
from leader.databases.postgresql_monitor import ReplicationState
from leader.databases.postgresql_setup import ServerSetup, parse_setup
from replication.addons.engines.transaction import Transaction
from replication.engines.engine import (
    APPLICATION_DATABASE,
    CommandFailed,
    ConnectionPool,
    Engine,
    Host,
    StoredValue,
)
from replication.errors import ConfigError, NotLeader
from replication.protocol import MILLISECOND_NS
from replication.v1 import control_pb2, event_pb2, storage_pb2

PORT = 5432
APPLY_DELAY = "recovery_min_apply_delay"
# A request opens a connection if none is free, and asyncpg ends that attempt after 60 s.
WRITE_POOL_SIZE, READ_POOL_SIZE = 250, 240  # connection pool sizes per node
CONNECTIONS = WRITE_POOL_SIZE + READ_POOL_SIZE + 10  # the server's max_connections
DATABASE_OID = "SELECT oid FROM pg_database WHERE datname = $1"
# These apply while a new database replicates.
REPLICATION_TIMEOUT_S, REPLICATION_POLL_S = 30.0, 0.01
# In a test cluster, the user's defaults must not apply to the adapter's own statements.
OWN_SESSION_SETTINGS = {
    "application_name": reset.OWN_APPLICATION_NAME,
    "statement_timeout": "0",
    "lock_timeout": "0",
    "default_transaction_isolation": "read committed",  # a standby refuses serializable
}
# For an option that is not given, asyncpg reads a variable such as PGTARGETSESSIONATTRS.
DRIVER_OPTIONS = {
    "user": "lab",
    "ssl": False,
    "direct_tls": False,
    "target_session_attrs": "any",
    "gsslib": "gssapi",
}
# After a restart, a standby's receive position counts from the start of a WAL segment, and is null
# until the standby has replayed its local WAL
# (https://www.postgresql.org/docs/18/functions-admin.html, and RequestXLogStreaming in PostgreSQL's
# walreceiverfuncs.c). An unprivileged user sees only that a WAL receiver exists
# (https://www.postgresql.org/docs/18/monitoring-stats.html).
REPLICATION_STATE_QUERY = """
SELECT NOT pg_is_in_recovery() AS leads,
  CASE WHEN pg_is_in_recovery() THEN coalesce(received_tli, 0)
       ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END AS timeline,
  coalesce(sender_host || ' ' || sender_port, '') AS follows,
  coalesce(status = 'streaming', pid IS NOT NULL) AS streams,
  CASE WHEN pg_has_role('pg_read_all_settings', 'usage')
       THEN current_setting('primary_conninfo') ELSE '' END AS source,
  pg_is_in_recovery()
    AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walreceiver') AS receives,
  CASE WHEN pg_last_wal_receive_lsn() IS NOT NULL
       THEN (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'::pg_lsn)::bigint
       END AS end
FROM (SELECT) AS one LEFT JOIN pg_stat_wal_receiver ON true
"""

# In an attached database, the workload's table has its own schema, dropped once the table is empty.
TEST_SCHEMA = "replication_lab"
SEARCH_PATH = f'{TEST_SCHEMA}, "$user", public'
HAS_TABLE = """
SELECT count(*) = 2 FROM pg_attribute
WHERE attrelid = to_regclass('store') AND attname IN ('key', 'held') AND NOT attisdropped
"""
CREATE_TEST_SCHEMA = f"""
DO $$ BEGIN
  CREATE SCHEMA IF NOT EXISTS {TEST_SCHEMA};
  CREATE TABLE IF NOT EXISTS {TEST_SCHEMA}.store (key text PRIMARY KEY, held text);
END $$
"""
DROP_TEST_SCHEMA = f"""
DO $$ BEGIN
  IF to_regclass('{TEST_SCHEMA}.store') IS NOT NULL THEN
    LOCK TABLE {TEST_SCHEMA}.store;
    IF NOT EXISTS (SELECT FROM {TEST_SCHEMA}.store) THEN
      DROP TABLE {TEST_SCHEMA}.store;
      DROP SCHEMA {TEST_SCHEMA};
    END IF;
  END IF;
END $$
"""


class PostgresqlServer(Engine):
    """Base of the PostgreSQL adapters: connections, node status and workload operations."""

    client_ports: ClassVar[Sequence[int]] = (PORT,)
    accepts: ClassVar[Collection[str]] = ("user", "password_from", "database", "tls", "tls.verify")

    transfer_client = isolated.TRANSFER_CLIENT
    transfer_isolation = "snapshot-isolation"  # transfers hold locks, and a sum is one statement
    supports_load_script = True
    wire_protocol = "postgresql"
    takes_server_settings = True
    shutdown_signal = signal.SIGINT  # fast shutdown, which doesn't wait for clients to disconnect

    def __init__(self, settings: Any, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._nodes = {f"{host.address} {host.port(PORT)}": host.node for host in hosts.values()}
        is_closed, close = (lambda conn: conn.is_closed()), (lambda conn: conn.terminate())
        # Separate pools: writes block while no standby is available, but reads and status polls
        # must continue.
        self._write_pool = ConnectionPool(
            self._open_connection, is_closed, close, max_per_node=WRITE_POOL_SIZE
        )
        self._read_pool = ConnectionPool(
            self._open_connection, is_closed, close, max_per_node=READ_POOL_SIZE
        )
        self._states: dict[str, ReplicationState] = {}
        self._setup: ServerSetup | None = None  # set if the cluster is for applications
        self._transactions = isolated.create_transaction_runner(
            settings.isolation, self._write_pool, self._read_pool, self._not_leader_error
        )
        self.level = settings.isolation.describe(isolated.DEFAULT_ISOLATION)

    async def _open_connection(self, host: Host, database: str = "postgres") -> Any:
        import asyncpg

        options: dict[str, Any] = {**DRIVER_OPTIONS, "database": database, "port": host.port(PORT)}
        if self._setup is not None:
            options |= {"password": self._setup.password, "server_settings": OWN_SESSION_SETTINGS}
        if self.site is not None:
            options |= self.site.login_arguments()
            options["server_settings"] = {"search_path": SEARCH_PATH}
        else:
            options.setdefault("password", "")
        if host.shares_network:
            with host.socket_folder() as folder:
                return await asyncpg.connect(host=folder, **options)
        return await asyncpg.connect(host=host.binds, **options)

    async def connect(self, host: Host) -> None:
        self._write_pool.close(host.node)
        self._read_pool.close(host.node)
        await self._poll_replication_state(host)

    def schema(self) -> Sequence[str]:
        return ["CREATE TABLE store (key text PRIMARY KEY, held text)"]

    async def form(self) -> None:
        leaders = [
            host for host in self.hosts.values() if (await self._poll_replication_state(host)).leads
        ]
        for query in self.schema():
            await self._query(leaders[0], query)
        if self._setup is not None:
            password = _quote_literal(self._setup.password) if self._setup.password else "NULL"
            rights = "SUPERUSER CREATEDB CREATEROLE REPLICATION BYPASSRLS LOGIN"
            await self._query(leaders[0], f"CREATE ROLE postgres {rights} PASSWORD {password}")
            await self._wait_for_standbys(leaders[0], "SELECT to_regrole('postgres')::oid")

    def add_alias(self, node: str, address: str, port: int) -> None:
        self._nodes[f"{address} {port}"] = node

    async def create_test_table(self, host: Host) -> None:
        state = await self._poll_replication_state(host)
        if state.leads and not (await self._query(host, HAS_TABLE))[0][0]:
            await self._query(host, CREATE_TEST_SCHEMA, writes=True)

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        # An abandoned write may still be waiting for standbys.
        await self._write_pool.wait_until_idle()
        await self._query(host, "DELETE FROM store WHERE starts_with(key, $1)", prefix, writes=True)

    def delete_prefix_command(self, prefix: str) -> str:
        delete = f"DELETE FROM store WHERE starts_with(key, {_quote_literal(prefix)})"
        return f"SET search_path = {SEARCH_PATH}; {delete}"

    async def drop_test_table(self, host: Host) -> None:
        if (await self._poll_replication_state(host)).leads:
            await self._query(host, DROP_TEST_SCHEMA, writes=True)

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"postgresql://lab@{place}/{name or 'postgres'}"

    def serve_applications(self, server_settings: Mapping[str, Any]) -> None:
        self._setup = parse_setup(server_settings)

    async def server_state(self, host: Host) -> Mapping[str, object]:
        template = await self._open_connection(host, "template1")
        try:
            objects = {text for (text,) in await template.fetch(reset.OBJECTS_QUERY)}
        finally:
            await template.close()
        state = await reset.read_state(partial(self._query, host))
        return {**state, "objects in the database template1": objects}

    async def undo_changes(self, host: Host, initial: Mapping[str, Any]) -> None:
        await reset.undo_changes(partial(self._query, host), self.hosts)

    async def reset_database(self, host: Host, script: str) -> str:
        """Replace the application's database with a new one, and run ``script`` in it.

        The result of a script is kept as a template, which later calls copy instead.
        """
        template = reset.TEMPLATE_PREFIX + hashlib.sha256(script.encode()).hexdigest()[:16]
        is_cached = bool(await self._query(host, DATABASE_OID, template))
        source = template if is_cached else "template1"
        await self._query(host, f"DROP DATABASE IF EXISTS {APPLICATION_DATABASE} WITH (FORCE)")
        await self._query(host, f"CREATE DATABASE {APPLICATION_DATABASE} TEMPLATE {source}")
        if script and not is_cached:
            await self._load_script(host, script, template)
        ((position,),) = await self._query(host, "SELECT pg_current_wal_flush_lsn()::text")
        replayed = f"NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '{position}'"
        await self._wait_for_standbys(host, f"SELECT {replayed}")
        await self._wait_for_standbys(host, DATABASE_OID, APPLICATION_DATABASE)
        return APPLICATION_DATABASE

    async def _wait_for_standbys(self, primary: Host, query: str, *values: object) -> None:
        """Wait until ``query`` has the same result on all nodes as on the primary."""
        expected = await self._query(primary, query, *values)
        async with asyncio.timeout(REPLICATION_TIMEOUT_S):
            for member in self.hosts.values():
                while await self._query(member, query, *values) != expected:  # noqa: ASYNC110
                    await asyncio.sleep(REPLICATION_POLL_S)

    async def _load_script(self, host: Host, script: str, template: str) -> None:
        """Run ``script`` in the application's database; raise ConfigError if it fails.

        The database is then copied to ``template``, unless the script has an effect outside it,
        such as a new role, which a copy would lack, or reads other files, which may change.
        """
        import asyncpg

        assert self._setup is not None, "the cluster is for applications"
        before = await self.server_state(host)
        url = self.url(f"{host.address}:{host.port(PORT)}", APPLICATION_DATABASE)
        client = replace(host, environment={**host.environment, "PGPASSWORD": self._setup.password})
        options = ("--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--file=-")
        try:
            await client.run("psql", *options, url, given=script)
        except CommandFailed as error:
            raise ConfigError([f"load: {error}"]) from None
        if not script.startswith("\\cd ") and await self.server_state(host) == before:
            copy = f"{template} TEMPLATE {APPLICATION_DATABASE} ALLOW_CONNECTIONS false"
            with contextlib.suppress(asyncpg.ObjectInUseError):  # the application has reconnected
                await self._query(host, f"CREATE DATABASE {copy}")

    async def start_lag(self, host: Host, delay_ns: int | None) -> None:
        """Hold back the replay of WAL. The standby still receives WAL, and so confirms commits."""
        query = partial(self._query, host)
        if delay_ns is None:
            await query("SELECT pg_wal_replay_pause()")
        else:
            await switchover.alter_system(query, {APPLY_DELAY: f"{delay_ns // MILLISECOND_NS}ms"})

    async def end_lag(self, host: Host) -> None:
        query = partial(self._query, host)
        await switchover.reset_system(query, APPLY_DELAY)
        await query("SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()")

    async def wait_for_follower(self, leader: Host, follower: Host) -> None:
        primary, standby = partial(self._query, leader), partial(self._query, follower)
        await switchover.wait_for_replay(primary, standby)

    async def close(self) -> None:
        self._write_pool.close()
        self._read_pool.close()

    async def _query(self, host: Host, query: str, *values: object, writes: bool = False) -> Any:
        import asyncpg

        connections = self._write_pool if writes else self._read_pool
        try:
            return await connections.use(host, lambda connection: connection.fetch(query, *values))
        except asyncpg.ReadOnlySQLTransactionError:
            raise self._not_leader_error(host) from None

    def _not_leader_error(self, host: Host) -> NotLeader:
        state = self._states.get(host.node)
        return NotLeader(state.follows, state.timeline) if state else NotLeader("", 0)

    async def _poll_replication_state(self, host: Host) -> ReplicationState:
        row = dict((await self._query(host, REPLICATION_STATE_QUERY))[0])
        row["follows"] = self._nodes.get(row["follows"], "")
        state = ReplicationState(asyncio.get_running_loop().time(), **row)
        self._states[host.node] = state
        return state

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        state = await self._poll_replication_state(host)
        newest = max((other.timeline for other in self._states.values() if other.leads), default=0)
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if state.leads else event_pb2.ROLE_FOLLOWER,
            # A former primary reports itself as leader until it learns of the new one.
            serving=state.timeline == newest if state.leads else state.streams,
            term=state.timeline,
            leader=host.node if state.leads else state.follows,
        )

    async def contents(self, host: Host, prefix: str) -> Mapping[str, StoredValue]:
        query = "SELECT key, held FROM store WHERE starts_with(key, $1)"
        return {key: StoredValue(text) for key, text in await self._query(host, query, prefix)}

    # Workload.

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        query = "SELECT pg_is_in_recovery(), (SELECT held FROM store WHERE key = $1)"
        standby, text = (await self._query(host, query, key))[0]
        if standby and level != storage_pb2.CONSISTENCY_LOCAL:
            raise self._not_leader_error(host)
        return None if text is None else StoredValue(text)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        query = "INSERT INTO store VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET held = $2"
        await self._query(host, query, key, text, writes=True)

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        if old is None:
            query = "INSERT INTO store VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING key"
            return bool(await self._query(host, query, key, new, writes=True))
        query = "UPDATE store SET held = $2 WHERE key = $1 AND held = $3 RETURNING key"
        return bool(await self._query(host, query, key, new, old, writes=True))

    async def transact(self, host: Host, asked: Transaction) -> Sequence[StoredValue | None]:
        return await self._transactions.transact(host, asked, self.transfer_mode)


def _quote_literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
