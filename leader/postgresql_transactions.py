"""Interactive PostgreSQL transactions that read, compute and write, as an application does.

Isolation levels: https://www.postgresql.org/docs/15/transaction-iso.html. Read committed, the
default, allows lost updates: two transactions read the same balance and both overwrite it.
"""

from collections.abc import Callable
from typing import Any

from replication.engines.engine import Connections, Held, Host
from replication.engines.open_transactions import Decide, Found, OpenTransactions
from replication.engines.transaction import Isolation, Transaction
from replication.errors import Conflict, InvalidRequest, NotLeader

ISOLATION = "transaction isolation level (default_transaction_isolation)"
SHIPPED = Isolation.READ_COMMITTED
KEEPS = {
    Isolation.READ_COMMITTED: "read-committed",
    Isolation.REPEATABLE_READ: "snapshot-isolation",
    Isolation.SERIALIZABLE: "serializable",
}
READ = """
SELECT pg_is_in_recovery(), array_agg(key), array_agg(held) FROM store WHERE key = ANY($1)
"""
WRITE = """
INSERT INTO store SELECT * FROM unnest($1::text[], $2::text[])
ON CONFLICT (key) DO UPDATE SET held = excluded.held
"""


def transactions(
    level: Isolation,
    writes: Connections,
    others: Connections,
    elsewhere: Callable[[Host], NotLeader],
) -> OpenTransactions:
    """Return a cluster's transaction runner; ``elsewhere`` builds a standby's redirect error."""

    async def perform(host: Host, asked: Transaction, decide: Decide) -> Found:
        import asyncpg

        async def run(connection: Any) -> Found:
            # The driver's transaction object would still count as open after a standby rejects it.
            await connection.execute(f"BEGIN ISOLATION LEVEL {level.words}")
            try:
                standby, *columns = await connection.fetchrow(READ, asked.reads)
                if standby and not asked.local:
                    raise elsewhere(host)
                values = dict(zip(*(column or () for column in columns), strict=True))
                results = [Held(values[key]) if key in values else None for key in asked.reads]
                if texts := await decide(results):
                    # Write in key order to avoid deadlocks.
                    await connection.execute(WRITE, *zip(*sorted(texts.items()), strict=True))
                await connection.execute("COMMIT")
            except BaseException:
                if not connection.is_closed():
                    await connection.execute("ROLLBACK")
                raise
            return results

        try:
            return await (writes if asked.writes or asked.client else others).use(host, run)
        except (asyncpg.SerializationError, asyncpg.DeadlockDetectedError) as error:
            raise Conflict(str(error)) from None
        except asyncpg.FeatureNotSupportedError as error:  # standbys don't support serializable
            raise (InvalidRequest(str(error)) if asked.local else elsewhere(host)) from None

    return OpenTransactions(perform)
