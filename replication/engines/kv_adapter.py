"""Translates storage API requests into reads and writes of strings in a real database.

Each stored string names its writer, so every read identifies the write that it observed: ``P
c1:7|value``. A delete stores a tombstone (``D c1:7``), so its outcome can be checked as on the
built-in clusters.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Protocol, TypeAlias

from replication.client.session import Attempt, Sink
from replication.engines.engine import Held, Host
from replication.engines.transaction import Transaction
from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    OperationError,
    Unreachable,
)
from replication.protocol import KeyRequest, NodeId, StorageResponse
from replication.v1 import storage_pb2

CHANGED = "the key has a different value"
SEEN = b"seen"  # causal context: marks a write as having seen the preceding read's result


def text_of(request: KeyRequest) -> str:
    """Return the string that a write stores under its key."""
    assert not isinstance(request, storage_pb2.GetRequest), "only writes store a value"
    writer = f"{request.write_id.client_id}:{request.write_id.sequence}"
    if isinstance(request, storage_pb2.DeleteRequest):
        return f"D {writer}|"
    return f"P {writer}|{request.value.decode()}"


def version_of(held: Held) -> storage_pb2.Version:
    """Parse a stored string into a version."""
    head, _, value = held.text.partition("|")
    client, _, sequence = head[2:].rpartition(":")
    return storage_pb2.Version(
        value=value.encode(),
        tombstone=head.startswith("D"),
        write_id=storage_pb2.WriteId(client_id=client, sequence=int(sequence)),
        timestamp_ns=held.timestamp_ns,
    )


def value_of(request: KeyRequest) -> str:
    """Return the string to store if applications share the database: the bare value."""
    if isinstance(request, storage_pb2.DeleteRequest):
        raise InvalidRequest(
            "delete is not supported on a real database; use the database's own client"
        )
    assert not isinstance(request, storage_pb2.GetRequest), "only writes store a value"
    return request.value.decode()


def plain_version(held: Held) -> storage_pb2.Version:
    """Return the version for a bare value, whose writer is unknown."""
    return storage_pb2.Version(value=held.text.encode(), timestamp_ns=held.timestamp_ns)


class Store(Protocol):
    """The key-value operations that ``Work`` needs from an ``engine.Engine`` or another store."""

    @property
    def hosts(self) -> Mapping[str, Host]:
        """All nodes in order."""

    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> Held | None:
        """Return the value of ``key``, or None if it has none."""

    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        """Set ``key`` to ``text``."""

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        """Compare-and-set ``key`` from ``old`` to ``new``; return whether it was set."""


Transact: TypeAlias = Callable[[Host, Transaction], Awaitable[Sequence[Held | None]]]


class Work:
    """Sends client attempts to the nodes (``cluster.links.Nodes``), each in its own task."""

    def __init__(
        self,
        engine: Store,
        prefix: str,
        answers: Callable[[NodeId], bool],
        *,
        contexts: bool,
        shared: bool = False,
        transact: Transact | None = None,
    ) -> None:
        """``answers`` returns whether a node is up.

        With ``contexts``, writers declare what they have read; this is for databases that order
        writes by timestamp (last-write-wins). With ``shared``, applications use the same keys, so
        only bare values are stored. ``transact`` is the engine's method, if it has transactions.
        """
        self._engine = engine
        self._at_once = transact
        self._prefix = prefix
        self._answers = answers
        self._context = SEEN if contexts else b""
        self._text_of, self._version_of = (
            (value_of, plain_version) if shared else (text_of, version_of)
        )
        self._tasks: set[asyncio.Task[None]] = set()

    def submit(self, attempt: Attempt, sink: Sink) -> bool:
        """Start the attempt; return False if its node is not up and nothing was sent."""
        if not self._answers(attempt.node):
            return False
        task = asyncio.create_task(self._attempt(attempt, sink))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return True

    async def close(self) -> None:
        """Cancel all pending attempts."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _attempt(self, attempt: Attempt, sink: Sink) -> None:
        result: StorageResponse | OperationError
        try:
            async with asyncio.timeout(attempt.node_timeout_ns / 1e9):
                result = await self._answer(attempt)
        except OperationError as error:
            result = error
        except ConnectionRefusedError:
            result = Unreachable(attempt.node)
        except TimeoutError:
            result = Indefinite("TIMEOUT", f"{attempt.node} did not respond in time")
        except Exception as error:  # any other driver error: it may have taken effect
            result = Indefinite(type(error).__name__, str(error))
        sink.answered(attempt, result)

    async def _answer(self, attempt: Attempt) -> StorageResponse:
        request = attempt.request
        if not isinstance(request, storage_pb2.TransactRequest):
            return await self._perform(attempt.node, request)
        response = storage_pb2.TransactResponse(served=storage_pb2.Served(node=attempt.node))
        if request.writes:
            await self._write_all(attempt.node, request, attempt.stays_open)
            return response
        keys = self._keys(request.reads)
        reads = Transaction(keys, request.consistency, client=attempt.stays_open)
        for stored in await self._transact(attempt.node, reads):
            versions = [] if stored is None else [self._version_of(stored)]
            response.reads.add(versions=versions, context=self._context)
        return response

    async def _write_all(
        self, node: NodeId, request: storage_pb2.TransactRequest, stays_open: str
    ) -> None:
        """Check the expected values, then have the database compare the full strings.

        This works as in ``_swap``. An open transaction needs no checks: the database tracks its
        reads.
        """
        requested = () if stays_open else request.checks
        keys = self._keys(check.key for check in requested)
        current = await self._transact(node, Transaction(keys)) if keys else ()
        checks = {}
        for key, check, stored in zip(keys, requested, current, strict=True):
            self._want(stored, check.expected if check.HasField("expected") else None)
            checks[key] = None if stored is None else stored.text
        texts = map(self._text_of, _one_by_one(request))
        writes = dict(zip(self._keys(write.key for write in request.writes), texts, strict=True))
        transaction = Transaction((), request.consistency, checks, writes, stays_open)
        await self._transact(node, transaction)

    def _keys(self, names: Iterable[str]) -> list[str]:
        return [self._prefix + name for name in names]

    async def _transact(self, node: NodeId, asked: Transaction) -> Sequence[Held | None]:
        if self._at_once is None:
            raise InvalidRequest(
                "multi-key transactions are not supported here; use the database's own client"
            )
        return await self._at_once(self._engine.hosts[node], asked)

    async def _perform(self, node: NodeId, request: KeyRequest) -> StorageResponse:
        engine, host = self._engine, self._engine.hosts[node]
        key, served = self._prefix + request.key, storage_pb2.Served(node=node)
        match request:
            case storage_pb2.GetRequest():
                stored = await engine.read(host, key, request.consistency)
                versions = [] if stored is None else [self._version_of(stored)]
                return storage_pb2.GetResponse(
                    versions=versions, served=served, context=self._context
                )
            case storage_pb2.CompareAndSetRequest():
                await self._swap(node, key, request)
                return storage_pb2.CompareAndSetResponse(served=served)
        await engine.write(host, key, self._text_of(request), request.consistency)
        if isinstance(request, storage_pb2.DeleteRequest):
            return storage_pb2.DeleteResponse(served=served, context=self._context)
        return storage_pb2.PutResponse(served=served, context=self._context)

    async def _swap(
        self, node: NodeId, key: str, request: storage_pb2.CompareAndSetRequest
    ) -> None:
        """Check the value, then have the database compare the full string, writer included."""
        host = self._engine.hosts[node]
        stored = await self._engine.read(host, key, request.consistency)
        self._want(stored, request.expected if request.HasField("expected") else None)
        old = None if stored is None else stored.text
        if not await self._engine.swap(host, key, old, self._text_of(request)):
            raise Conflict(CHANGED)

    def _want(self, held: Held | None, expected: bytes | None) -> None:
        """Raise Conflict unless ``held`` has the value ``expected``; None means absent."""
        version = None if held is None else self._version_of(held)
        if expected != (None if version is None or version.tombstone else version.value):
            raise Conflict(CHANGED)


def _one_by_one(request: storage_pb2.TransactRequest) -> Iterable[KeyRequest]:
    """Yield each write of a transaction as a separate request."""
    first = request.write_id
    for offset, write in enumerate(request.writes):
        writer = storage_pb2.WriteId(client_id=first.client_id, sequence=first.sequence + offset)
        if write.HasField("value"):
            yield storage_pb2.PutRequest(key=write.key, value=write.value, write_id=writer)
        else:
            yield storage_pb2.DeleteRequest(key=write.key, write_id=writer)
