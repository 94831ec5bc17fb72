"""Translates storage API requests into reads and writes of strings in a real database.

Each stored string names its writer, so every read identifies the write that it observed: ``P
c1:7|value``. A delete stores a tombstone (``D c1:7``), so its outcome can be checked as on the
built-in clusters.
"""

import asyncio
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Protocol, TypeAlias

from replication.addons.engines.engine import StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.tasks import BackgroundTasks
from replication.addons.engines.transaction import Transaction
from replication.errors import Conflict, Indefinite, InvalidRequest, OperationError, Unreachable
from replication.protocol import KeyRequest, NodeId, StorageResponse
from replication.running.client.attempts import Attempt, AttemptSink
from replication.v1 import control_pb2, storage_pb2

VALUE_MISMATCH_MESSAGE = "the key has a different value"
SEEN_CONTEXT = b"seen"  # causal context: marks a write as having seen the preceding read's result


def encode_with_write_id(request: KeyRequest) -> str:
    """Return ``P client:sequence|value`` for a put, and ``D client:sequence|`` for a delete."""
    assert not isinstance(request, storage_pb2.GetRequest), "only writes store a value"
    writer = f"{request.write_id.client_id}:{request.write_id.sequence}"
    if isinstance(request, storage_pb2.DeleteRequest):
        return f"D {writer}|"
    return f"P {writer}|{request.value.decode()}"


def decode_version(stored: StoredValue) -> storage_pb2.Version:
    """Parse a string written by ``encode_with_write_id`` into a value and its write id."""
    head, _, value = stored.text.partition("|")
    client, _, sequence = head[2:].rpartition(":")
    return storage_pb2.Version(
        value=value.encode(),
        tombstone=head.startswith("D"),
        write_id=storage_pb2.WriteId(client_id=client, sequence=int(sequence)),
        timestamp_ns=stored.timestamp_ns,
    )


def key_contents(
    key: str, owners: Iterable[str], stored: Iterable[StoredValue]
) -> control_pb2.KeyContents:
    """Return the writes that a replica has for ``key``, without their values."""
    versions = [*map(decode_version, stored)]
    for version in versions:
        version.ClearField("value")
    return control_pb2.KeyContents(key=key, owners=owners, versions=versions)


def encode_bare_value(request: KeyRequest) -> str:
    """Return a write's value as the string to store, without the id of the write.

    This form is used when applications read the same keys. Raises InvalidRequest for a delete.
    """
    if isinstance(request, storage_pb2.DeleteRequest):
        raise InvalidRequest(
            "delete is not supported on a real database; use the database's own client"
        )
    assert not isinstance(request, storage_pb2.GetRequest), "only writes store a value"
    return request.value.decode()


def decode_bare_version(stored: StoredValue) -> storage_pb2.Version:
    """Wrap a stored string that has no write id in a ``Version`` message."""
    return storage_pb2.Version(value=stored.text.encode(), timestamp_ns=stored.timestamp_ns)


class Store(Protocol):
    """The key-value operations that ``KvAdapter`` needs from an ``Engine`` or another store."""

    hosts: Mapping[str, Host]  # by node name, in node order

    @abstractmethod
    async def read(
        self, host: Host, key: str, level: storage_pb2.Consistency.ValueType
    ) -> StoredValue | None:
        """Return the value of ``key``, or None if it has none."""

    @abstractmethod
    async def write(
        self, host: Host, key: str, text: str, level: storage_pb2.Consistency.ValueType
    ) -> None:
        """Set ``key`` to ``text``."""

    @abstractmethod
    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        """Compare-and-set ``key`` from ``old`` to ``new``; return whether it was set."""


Transact: TypeAlias = Callable[[Host, Transaction], Awaitable[Sequence[StoredValue | None]]]


class KvAdapter:
    """Executes client requests against a real database, each in its own asyncio task.

    It implements ``AttemptTransport``.
    """

    def __init__(
        self,
        engine: Store,
        prefix: str,
        is_up: Callable[[NodeId], bool],
        *,
        contexts: bool,
        shared: bool = False,
        transact: Transact | None = None,
    ) -> None:
        """Create an adapter that stores all keys in ``engine`` under ``prefix``.

        ``is_up`` returns whether a node is up. With ``contexts``, responses carry a causal context
        with which writers declare what they have read. Databases that order writes by timestamp
        (last-write-wins) need this. With ``shared``, applications use the same keys, so values are
        stored without write ids. ``transact`` is the engine's transaction method, if it has one.
        """
        self._engine = engine
        self._engine_transact = transact
        self._prefix = prefix
        self.is_reachable = is_up  # requests for other nodes are not sent
        # It is applied to each error message, in which a server may repeat a login.
        self.redact: Callable[[str], str] = str
        self._context = SEEN_CONTEXT if contexts else b""
        self._encode = encode_bare_value if shared else encode_with_write_id
        self._decode = decode_bare_version if shared else decode_version
        self._tasks = BackgroundTasks()
        self.written_bytes = 0  # of all requests but single reads: more than the nodes store

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        """Send a client's request to its node; the result is delivered to ``sink`` later.

        Returns False, without sending anything, if the node is not connected.
        """
        if not self.is_reachable(attempt.node):
            return False
        if not isinstance(attempt.request, storage_pb2.GetRequest):
            self.written_bytes += attempt.request.ByteSize()
        self._tasks.spawn(self._run_attempt(attempt, sink))
        return True

    async def close(self) -> None:
        """Cancel all pending attempts."""
        await self._tasks.cancel_all()

    async def _run_attempt(self, attempt: Attempt, sink: AttemptSink) -> None:
        result: StorageResponse | OperationError
        try:
            async with asyncio.timeout(attempt.node_timeout_ns / 1e9):
                result = await self._execute_request(attempt)
        except OperationError as error:
            result = error
        except TimeoutError:
            result = Indefinite("TIMEOUT", f"{attempt.node} did not respond in time")
        except Exception as error:  # any other driver error: it may have taken effect
            result = Indefinite(type(error).__name__, str(error))
            # Nothing was sent if the connection was refused. A driver may wrap that error.
            if any(isinstance(each, ConnectionRefusedError) for each in (error, error.__context__)):
                result = Unreachable(attempt.node)
        if isinstance(result, OperationError):
            result.message = self.redact(result.message)
        sink.on_result(attempt, result)

    async def _execute_request(self, attempt: Attempt) -> StorageResponse:
        request = attempt.request
        if not isinstance(request, storage_pb2.TransactRequest):
            return await self._execute_key_request(attempt.node, request)
        response = storage_pb2.TransactResponse(served=storage_pb2.Served(node=attempt.node))
        if request.writes:
            await self._commit_writes(attempt.node, request, attempt.stays_open)
            return response
        keys = self._prefixed_keys(request.reads)
        reads = Transaction(
            keys,
            request.consistency,
            client=attempt.stays_open,
            timeout_s=attempt.operation_left_ns / 1e9 or None,
        )
        for stored in await self._transact(attempt.node, reads):
            versions = [] if stored is None else [self._decode(stored)]
            response.reads.add(versions=versions, context=self._context)
        return response

    async def _commit_writes(
        self, node: NodeId, request: storage_pb2.TransactRequest, stays_open: str
    ) -> None:
        """Commit the writes of a transaction; raise Conflict if an expected value differs.

        The expected values are first read and checked here. The database then verifies atomically
        that the stored strings, write ids included, have not changed since. ``stays_open`` names
        the client if its transaction has been open since its reads. Such a transaction needs no
        checks, because the database tracks its reads.
        """
        requested = () if stays_open else request.checks
        keys = self._prefixed_keys(check.key for check in requested)
        current = await self._transact(node, Transaction(keys, is_precheck=True)) if keys else ()
        checks = {}
        for key, check, stored in zip(keys, requested, current, strict=True):
            self._require_value(stored, check.expected if check.HasField("expected") else None)
            checks[key] = None if stored is None else stored.text
        texts = map(self._encode, _split_writes(request))
        written_keys = self._prefixed_keys(write.key for write in request.writes)
        writes = dict(zip(written_keys, texts, strict=True))
        transaction = Transaction((), request.consistency, checks, writes, stays_open)
        await self._transact(node, transaction)

    def _prefixed_keys(self, names: Iterable[str]) -> list[str]:
        return [self._prefix + name for name in names]

    async def _transact(
        self, node: NodeId, transaction: Transaction
    ) -> Sequence[StoredValue | None]:
        if self._engine_transact is None:
            raise InvalidRequest(
                "multi-key transactions are not supported here; use the database's own client"
            )
        return await self._engine_transact(self._engine.hosts[node], transaction)

    async def _execute_key_request(self, node: NodeId, request: KeyRequest) -> StorageResponse:
        engine, host = self._engine, self._engine.hosts[node]
        key, served = self._prefix + request.key, storage_pb2.Served(node=node)
        match request:
            case storage_pb2.GetRequest():
                stored = await engine.read(host, key, request.consistency)
                versions = [] if stored is None else [self._decode(stored)]
                return storage_pb2.GetResponse(
                    versions=versions, served=served, context=self._context
                )
            case storage_pb2.CompareAndSetRequest():
                await self._compare_and_set(node, key, request)
                return storage_pb2.CompareAndSetResponse(served=served)
        await engine.write(host, key, self._encode(request), request.consistency)
        if isinstance(request, storage_pb2.DeleteRequest):
            return storage_pb2.DeleteResponse(served=served, context=self._context)
        return storage_pb2.PutResponse(served=served, context=self._context)

    async def _compare_and_set(
        self, node: NodeId, key: str, request: storage_pb2.CompareAndSetRequest
    ) -> None:
        """Execute a compare-and-set; raise Conflict if the key has a different value.

        The value is first read and checked here. The database then swaps it only if the whole
        stored string, write id included, has not changed since.
        """
        host = self._engine.hosts[node]
        stored = await self._engine.read(host, key, request.consistency)
        self._require_value(stored, request.expected if request.HasField("expected") else None)
        old = None if stored is None else stored.text
        if not await self._engine.swap(host, key, old, self._encode(request)):
            raise Conflict(VALUE_MISMATCH_MESSAGE)

    def _require_value(self, stored: StoredValue | None, expected: bytes | None) -> None:
        """Raise Conflict unless ``stored`` has the value ``expected``; None means absent."""
        version = None if stored is None else self._decode(stored)
        if expected != (None if version is None or version.tombstone else version.value):
            raise Conflict(VALUE_MISMATCH_MESSAGE)


def _split_writes(request: storage_pb2.TransactRequest) -> Iterable[KeyRequest]:
    first = request.write_id
    for offset, write in enumerate(request.writes):
        writer = storage_pb2.WriteId(client_id=first.client_id, sequence=first.sequence + offset)
        if write.HasField("value"):
            yield storage_pb2.PutRequest(key=write.key, value=write.value, write_id=writer)
        else:
            yield storage_pb2.DeleteRequest(key=write.key, write_id=writer)
