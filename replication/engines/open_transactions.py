"""Interactive transactions, which stay open while the client decides what to write.

An application reads, computes and writes in one transaction, and the database's isolation level
decides what may interleave. So a transaction keeps its connection from its reads to its writes.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeAlias

from replication.engines.engine import Held, Host
from replication.engines.transaction import Transaction
from replication.errors import Conflict

Found: TypeAlias = Sequence[Held | None]
Writes: TypeAlias = Mapping[str, str]
# Given what was read, returns what to write.
Decide: TypeAlias = Callable[[Found], Awaitable[Writes]]
# Begins a transaction, reads, calls ``Decide``, writes and commits; returns the values read. It
# rolls back if ``Decide`` raises.
Perform: TypeAlias = Callable[[Host, Transaction, Decide], Awaitable[Found]]


class _Left(Exception):
    """The client has abandoned its transaction."""


@dataclass(slots=True)
class _Open:
    """A transaction between its reads and its writes."""

    found: asyncio.Future[Found] = field(default_factory=asyncio.Future)
    writes: asyncio.Future[Writes | None] = field(default_factory=asyncio.Future)  # None: abort

    async def decide(self, found: Found) -> Writes:
        """Pass the values read to the client, and wait for its writes."""
        if not self.found.done():
            self.found.set_result(found)
        writes = await self.writes
        if writes is None:
            raise _Left
        return writes


class OpenTransactions:
    """The open transactions of all clients, at most one per client."""

    def __init__(self, perform: Perform) -> None:
        """``perform`` executes one transaction with the database's driver."""
        self._perform = perform
        self._open: dict[str, tuple[_Open, asyncio.Future[Found]]] = {}  # by client

    async def transact(self, host: Host, asked: Transaction) -> Found:
        """See ``Engine.transact``."""

        async def decide(_: Found) -> Writes:
            return asked.writes

        if not asked.client:
            return await self._perform(host, asked, decide)
        if asked.writes:
            return await self._go_on(asked.client, asked.writes)
        return await self._begin(host, asked)

    async def _begin(self, host: Host, asked: Transaction) -> Found:
        if asked.client in self._open:  # the client has abandoned its previous transaction
            self._open.pop(asked.client)[0].writes.set_result(None)
        begun = _Open()
        task = asyncio.ensure_future(self._perform(host, asked, begun.decide))
        task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
        self._open[asked.client] = begun, task
        await asyncio.wait((task, begun.found), return_when=asyncio.FIRST_COMPLETED)
        return begun.found.result() if begun.found.done() else task.result()

    async def _go_on(self, client: str, writes: Writes) -> Found:
        if client not in self._open:
            raise Conflict("the transaction is no longer open")
        begun, task = self._open.pop(client)
        begun.writes.set_result(writes)
        return await asyncio.shield(task)
