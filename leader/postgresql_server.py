"""Client side of a PostgreSQL server, independent of the failover manager."""

import asyncio
import hashlib
import signal
from collections.abc import Collection, Mapping, Sequence
from typing import Any, ClassVar

from leader import postgresql_transactions as isolated
from leader.postgresql_monitor import Seen
from replication.engines.engine import CommandFailed, Connections, Engine, Held, Host
from replication.engines.transaction import Transaction
from replication.errors import ConfigError, NotLeader
from replication.v1 import control_pb2, event_pb2, storage_pb2

PORT = 5432
WRITES, OTHERS = 250, 240  # connection pool sizes per node
CONNECTIONS = WRITES + OTHERS + 10  # the server's max_connections
HAS_DATABASE = "SELECT FROM pg_database WHERE datname = $1"
ARRIVES_S, ARRIVED_POLL_S = 10.0, 0.01  # timeout and poll interval for a new database to replicate
# After a restart, a standby's receive position counts from the start of a WAL segment, and is null
# until the standby has replayed its local WAL
# (https://www.postgresql.org/docs/15/functions-admin.html, and RequestXLogStreaming in PostgreSQL's
# walreceiverfuncs.c). An unprivileged user sees only that a WAL receiver exists
# (https://www.postgresql.org/docs/15/monitoring-stats.html).
SEEN = """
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
ROOM = "replication_lab"
PATH = f'{ROOM}, "$user", public'
HAS_TABLE = """
SELECT count(*) = 2 FROM pg_attribute
WHERE attrelid = to_regclass('store') AND attname IN ('key', 'held') AND NOT attisdropped
"""
MAKE_ROOM = f"""
DO $$ BEGIN
  CREATE SCHEMA IF NOT EXISTS {ROOM};
  CREATE TABLE IF NOT EXISTS {ROOM}.store (key text PRIMARY KEY, held text);
END $$
"""
LEAVE_ROOM = f"""
DO $$ BEGIN
  IF to_regclass('{ROOM}.store') IS NOT NULL THEN
    LOCK TABLE {ROOM}.store;
    IF NOT EXISTS (SELECT FROM {ROOM}.store) THEN
      DROP TABLE {ROOM}.store;
      DROP SCHEMA {ROOM};
    END IF;
  END IF;
END $$
"""


class Server(Engine):
    """Base of the PostgreSQL adapters: connections, node status and workload operations."""

    doors: ClassVar[Sequence[int]] = (PORT,)
    accepts: ClassVar[Collection[str]] = ("user", "password_from", "database", "tls", "tls.verify")

    loads = True
    ends_by = signal.SIGINT  # fast shutdown, which doesn't wait for clients to disconnect

    def __init__(self, settings: Any, hosts: Mapping[str, Host]) -> None:
        super().__init__(settings, hosts)
        self._nodes = {f"{host.address} {host.port(PORT)}": host.node for host in hosts.values()}
        is_closed, close = (lambda conn: conn.is_closed()), (lambda conn: conn.terminate())
        # Separate pools: writes block while no standby is available, but reads and status polls
        # must continue.
        self._writes = Connections(self._open, is_closed, close, most=WRITES)
        self._others = Connections(self._open, is_closed, close, most=OTHERS)
        self._seen: dict[str, Seen] = {}
        self._given, self._renewals = "", 0  # an application's database, and the count so far
        self._transactions = isolated.transactions(
            settings.isolation, self._writes, self._others, self._elsewhere
        )
        self.level = settings.isolation.told(isolated.SHIPPED)

    async def _open(self, host: Host) -> Any:
        import asyncpg

        options: dict[str, Any] = {"user": "lab", "database": "postgres", "ssl": False}
        if self.site is not None:
            options |= self.site.login()
            options["server_settings"] = {"search_path": PATH}
        return await asyncpg.connect(host=host.binds, port=host.port(PORT), **options)

    async def connect(self, host: Host) -> None:
        self._writes.close(host.node)
        self._others.close(host.node)
        await self._look(host)

    def schema(self) -> Sequence[str]:
        return ["CREATE TABLE store (key text PRIMARY KEY, held text)"]

    async def form(self) -> None:
        leaders = [host for host in self.hosts.values() if (await self._look(host)).leads]
        for query in self.schema():
            await self._ask(leaders[0], query)

    async def move_in(self, host: Host) -> None:
        if (await self._look(host)).leads and not (await self._ask(host, HAS_TABLE))[0][0]:
            await self._ask(host, MAKE_ROOM, writes=True)

    async def forget(self, host: Host, prefix: str) -> None:
        await self._writes.idle()  # an abandoned write may still be waiting for standbys
        await self._ask(host, "DELETE FROM store WHERE starts_with(key, $1)", prefix, writes=True)

    def how_to_forget(self, prefix: str) -> str:
        delete = f"DELETE FROM store WHERE starts_with(key, {_quoted(prefix)})"
        return f"SET search_path = {PATH}; {delete}"

    async def move_out(self, host: Host) -> None:
        if (await self._look(host)).leads:
            await self._ask(host, LEAVE_ROOM, writes=True)

    @classmethod
    def url(cls, place: str, name: str) -> str:
        return f"postgresql://lab@{place}/{name or 'postgres'}"

    async def renew(self, host: Host, script: str) -> str:
        """Create a fresh database; with a script, clone a template that the script has set up."""
        template = "template1"
        if script:
            template = f"loaded_{hashlib.sha256(script.encode()).hexdigest()[:16]}"
            if not await self._ask(host, HAS_DATABASE, template):
                await self._load(host, template, script)
        if self._given:
            await self._ask(host, f'DROP DATABASE IF EXISTS "{self._given}" WITH (FORCE)')
        self._renewals += 1
        self._given = f"test{self._renewals}"
        await self._ask(host, f'CREATE DATABASE "{self._given}" TEMPLATE "{template}"')
        async with asyncio.timeout(ARRIVES_S):  # wait until the standbys have it too
            for member in self.hosts.values():
                while not await self._ask(member, HAS_DATABASE, self._given):  # noqa: ASYNC110
                    await asyncio.sleep(ARRIVED_POLL_S)
        return self._given

    async def _load(self, host: Host, name: str, script: str) -> None:
        """Create the database ``name`` from a script; if the script fails, it does not exist."""
        await self._ask(host, f'DROP DATABASE IF EXISTS "{name}_raw" WITH (FORCE)')
        await self._ask(host, f'CREATE DATABASE "{name}_raw"')
        server = ("--host", host.binds, "--port", str(host.port(PORT)), "--username", "lab")
        options = ("--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1", "--file=-", f"{name}_raw")
        try:
            await host.run("psql", *server, *options, given=script)
        except CommandFailed as error:
            raise ConfigError([f"load: {error}"]) from None
        await self._ask(host, f'ALTER DATABASE "{name}_raw" RENAME TO "{name}"')

    async def close(self) -> None:
        self._writes.close()
        self._others.close()

    async def _ask(self, host: Host, query: str, *values: object, writes: bool = False) -> Any:
        """Execute a query on a node and return the rows."""
        import asyncpg

        connections = self._writes if writes else self._others
        try:
            return await connections.use(host, lambda connection: connection.fetch(query, *values))
        except asyncpg.ReadOnlySQLTransactionError:
            raise self._elsewhere(host) from None

    def _elsewhere(self, host: Host) -> NotLeader:
        """Return the error with which a standby redirects clients to the primary."""
        state = self._seen.get(host.node)
        return NotLeader(state.follows, state.timeline) if state else NotLeader("", 0)

    async def _look(self, host: Host) -> Seen:
        row = dict((await self._ask(host, SEEN))[0])
        row["follows"] = self._nodes.get(row["follows"], "")
        state = Seen(asyncio.get_running_loop().time(), **row)
        self._seen[host.node] = state
        return state

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        state = await self._look(host)
        newest = max((other.timeline for other in self._seen.values() if other.leads), default=0)
        return control_pb2.NodeStatus(
            role=event_pb2.ROLE_LEADER if state.leads else event_pb2.ROLE_FOLLOWER,
            # A former primary reports itself as leader until it learns of the new one.
            serving=state.timeline == newest if state.leads else state.streams,
            term=state.timeline,
            leader=host.node if state.leads else state.follows,
        )

    async def contents(self, host: Host, prefix: str) -> Mapping[str, Held]:
        query = "SELECT key, held FROM store WHERE starts_with(key, $1)"
        return {key: Held(text) for key, text in await self._ask(host, query, prefix)}

    # Workload.

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> Held | None:
        query = "SELECT pg_is_in_recovery(), (SELECT held FROM store WHERE key = $1)"
        standby, text = (await self._ask(host, query, key))[0]
        if standby and level != storage_pb2.CONSISTENCY_LOCAL:
            raise self._elsewhere(host)
        return None if text is None else Held(text)

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        query = "INSERT INTO store VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET held = $2"
        await self._ask(host, query, key, text, writes=True)

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        if old is None:
            query = "INSERT INTO store VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING key"
            return bool(await self._ask(host, query, key, new, writes=True))
        query = "UPDATE store SET held = $2 WHERE key = $1 AND held = $3 RETURNING key"
        return bool(await self._ask(host, query, key, new, old, writes=True))

    async def transact(self, host: Host, asked: Transaction) -> Sequence[Held | None]:
        return await self._transactions.transact(host, asked)


def _quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
