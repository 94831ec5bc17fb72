"""The operations of the public client: their requests and write ids. No I/O."""

import contextlib
import secrets
from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypeAlias, TypedDict, get_args

from replication.errors import Expired, InvalidRequest, NothingRead, OperationError, WrongCluster
from replication.protocol import REQUEST_BYTES_MAX, SECOND_NS, size_problem
from replication.running.client.contexts import Contexts
from replication.running.client.driver import Admission, Driver, Steps
from replication.running.client.requests import parse_consistency
from replication.running.client.results import ReadResult, WriteResult
from replication.v1 import storage_pb2

TIMEOUT_S_MAX = 86_400

Consistency: TypeAlias = Literal[
    "linearizable",
    "lease",
    "local",
    "one",
    "quorum",
    "all",
    "any",
    "local-one",
    "local-quorum",
    "each-quorum",
]
_LEVELS = get_args(Consistency)
_WriteWithContext: TypeAlias = storage_pb2.PutRequest | storage_pb2.DeleteRequest


class Options(TypedDict, total=False):
    """The keyword arguments of every operation."""

    consistency: Consistency | None  # None: the cluster's default
    timeout_s: float  # for all attempts together


class ReadOptions(Options, total=False):
    """The keyword arguments of ``get``; the numbers are those of a Dynamo quorum."""

    r: int
    pr: int


class WriteOptions(Options, total=False):
    """The keyword arguments of puts, deletes and updates."""

    w: int
    pw: int
    context: bytes | None  # None: that of the caller's last read or write of the key


def timeout_problem(timeout_s: object) -> str | None:
    if isinstance(timeout_s, (int, float)) and 0 < timeout_s <= TIMEOUT_S_MAX:
        return None
    return f"timeout_s is {timeout_s!r}, expected seconds above 0, and at most {TIMEOUT_S_MAX}"


class WriteIds:
    """A pool of client ids, since a cluster expects one write in flight for each of them."""

    def __init__(self) -> None:
        self._idle: list[tuple[str, int]] = []

    def take(self) -> tuple[str, int]:
        """Return an idle client id and its next sequence number."""
        try:
            return self._idle.pop()  # atomic, so that a signal handler needs no lock
        except IndexError:
            return secrets.token_hex(12), 1

    def release(self, client_id: str, next_sequence: int) -> None:
        self._idle.append((client_id, next_sequence))


class Operations:
    """The operations of one caller, which is a thread or an asyncio task."""

    def __init__(
        self, driver: Driver, write_ids: WriteIds, contexts: Contexts, timeout_s: float
    ) -> None:
        self._driver = driver
        self._write_ids = write_ids
        self._contexts = contexts
        self._timeout_ns = int(timeout_s * SECOND_NS)

    def connect(self) -> Steps[object]:
        return (yield from self._driver.describe(self._driver.now_ns() + self._timeout_ns))

    def get(self, key: str, options: ReadOptions) -> Steps[ReadResult]:
        request = storage_pb2.GetRequest(key=_key(key))
        deadline_ns = yield from self._begin(request, options, ReadOptions)
        response, attempts = yield from self._read(request, deadline_ns)
        self._contexts.record_read(key, response)
        return ReadResult(key, response, attempts)

    def put(self, key: str, value: bytes, options: WriteOptions) -> Steps[WriteResult]:
        known = self._contexts.of(_key(key))
        request = storage_pb2.PutRequest(key=key, value=_value(value), context=known.context)
        deadline_ns = yield from self._begin(request, options, WriteOptions)
        if not known.is_complete and options.get("context") is None:
            # If the read fails, the write still gets half of the time, and adds a sibling at worst.
            with contextlib.suppress(OperationError):
                halfway_ns = (self._driver.now_ns() + deadline_ns) // 2
                read = yield from self._read_before(request, halfway_ns)
                if read is not None and read.versions and known.knows_all(read):
                    request.context = read.context
        return (yield from self._write_key(request, deadline_ns))

    def delete(self, key: str, options: WriteOptions) -> Steps[WriteResult]:
        known = self._contexts.of(_key(key))
        request = storage_pb2.DeleteRequest(key=key, context=known.context)
        deadline_ns = yield from self._begin(request, options, WriteOptions)
        covers_value = known.context and known.is_complete and not known.is_deleted
        reads_first = not covers_value and options.get("context") is None
        return (yield from self._write_key(request, deadline_ns, reads_first=reads_first))

    def increment(self, key: str, amount: int, options: WriteOptions) -> Steps[WriteResult]:
        if not isinstance(amount, int):
            raise TypeError(f"the amount is of type {type(amount).__name__}, expected int")
        return (yield from self.update(storage_pb2.UPDATE_INCREMENT, key, b"%d" % amount, options))

    def update(
        self, update: storage_pb2.Update.ValueType, key: str, value: bytes, options: WriteOptions
    ) -> Steps[WriteResult]:
        request = storage_pb2.PutRequest(key=_key(key), value=_value(value), update=update)
        deadline_ns = yield from self._begin(request, options, WriteOptions)
        reads_first = update == storage_pb2.UPDATE_REMOVE and options.get("context") is None
        return (yield from self._write_key(request, deadline_ns, reads_first=reads_first))

    def compare_and_set(
        self, key: str, expected: bytes | None, value: bytes, options: Options
    ) -> Steps[WriteResult]:
        request = storage_pb2.CompareAndSetRequest(
            key=_key(key), expected=_optional_value(expected), value=_value(value)
        )
        deadline_ns = yield from self._begin(request, options, Options)
        return (yield from self._write_key(request, deadline_ns))

    def snapshot(self, keys: Sequence[str], options: Options) -> Steps[dict[str, ReadResult]]:
        request = storage_pb2.TransactRequest(reads=map(_key, keys))
        deadline_ns = yield from self._begin(request, options, Options)
        response, attempts = yield from self._read(request, deadline_ns)
        results = {}
        for key, read in zip(keys, response.reads, strict=True):
            read.served.CopyFrom(response.served)
            self._contexts.record_read(key, read)
            results[key] = ReadResult(key, read, attempts)
        return results

    def transact(
        self,
        writes: Mapping[str, bytes | None],
        expected: Mapping[str, bytes | None],
        options: Options,
    ) -> Steps[WriteResult]:
        request = storage_pb2.TransactRequest()
        for key, value in expected.items():
            request.checks.add(key=_key(key), expected=_optional_value(value))
        for key, value in writes.items():
            request.writes.add(key=_key(key), value=_optional_value(value))
            self._contexts.forget(key)
        deadline_ns = yield from self._begin(request, options, Options)
        return (yield from self._write(request, deadline_ns, sequences=max(len(writes), 1)))

    def _begin(self, request: Any, options: Mapping[str, Any], known: type) -> Steps[int]:
        """Apply ``options``, wait until the operation may begin, and return its deadline."""
        deadline_ns = self._apply_options(request, options, known)
        yield Admission(deadline_ns)
        if self._driver.now_ns() >= deadline_ns:
            raise Expired()
        return deadline_ns

    def _apply_options(self, request: Any, options: Mapping[str, Any], known: type) -> int:
        """Copy ``options`` into ``request``, and return the operation's deadline."""
        timeout_ns = self._timeout_ns
        for name, value in options.items():
            if name not in known.__annotations__:
                expected = ", ".join(known.__annotations__)
                raise TypeError(f"unknown keyword argument {name!r}; expected {expected}")
            if name == "timeout_s":
                if problem := timeout_problem(value):
                    raise InvalidRequest(problem)
                timeout_ns = int(value * SECOND_NS)
            elif name == "consistency":
                if value is not None and value not in _LEVELS:
                    raise InvalidRequest(f"consistency is {value!r}, expected {', '.join(_LEVELS)}")
                request.consistency = parse_consistency(value)
            elif value is not None:
                setattr(request, name, value)
        if problem := size_problem("request", request.ByteSize(), REQUEST_BYTES_MAX):
            raise InvalidRequest(problem)
        return self._driver.now_ns() + timeout_ns

    def _read(self, request: Any, deadline_ns: int) -> Steps[tuple[Any, int]]:
        while True:
            with contextlib.suppress(WrongCluster):
                return (yield from self._driver.execute(request, deadline_ns))

    def _write_key(
        self, request: Any, deadline_ns: int, *, reads_first: bool = False
    ) -> Steps[WriteResult]:
        """Execute a write of one key, and update the caller's context of that key."""
        is_update = bool(getattr(request, "update", 0))
        try:
            result = yield from self._write(request, deadline_ns, reads_first=reads_first)
        except (OperationError, GeneratorExit) as error:
            if not (isinstance(error, OperationError) and error.definite):
                self._record_write_without_context(request, is_update=is_update)
            raise
        if is_update or isinstance(request, storage_pb2.CompareAndSetRequest):
            self._record_write_without_context(request, is_update=is_update)
        else:
            is_delete = isinstance(request, storage_pb2.DeleteRequest)
            self._contexts.record_write(
                request.key, request.write_id, result.context, is_delete=is_delete
            )
        return result

    def _record_write_without_context(self, request: Any, *, is_update: bool) -> None:
        if self._driver.keeps_siblings:
            self._contexts.record_write_without_context(
                request.key, request.write_id, is_update=is_update
            )
        elif is_update or isinstance(request, storage_pb2.CompareAndSetRequest):
            self._contexts.forget(request.key)

    def _write(
        self, request: Any, deadline_ns: int, *, sequences: int = 1, reads_first: bool = False
    ) -> Steps[WriteResult]:
        """Execute a write that takes ``sequences`` sequence numbers."""
        client_id, sequence = self._write_ids.take()
        write_id = request.write_id
        write_id.client_id, write_id.sequence = client_id, sequence
        try:
            while True:
                if reads_first:
                    yield from self._read_context(request, deadline_ns)
                # This error is definite. The new cluster may need a read where the old one did not.
                with contextlib.suppress(WrongCluster):
                    response, attempts = yield from self._driver.execute(request, deadline_ns)
                    return WriteResult(f"{client_id}:{sequence}", response, attempts)
        finally:
            self._write_ids.release(client_id, sequence + sequences)

    def _read_context(self, write: _WriteWithContext, deadline_ns: int) -> Steps[None]:
        """Give a removal the context of a new read, if it would otherwise remove nothing."""
        yield from self._driver.describe(deadline_ns)
        try:
            read = yield from self._read_before(write, deadline_ns)
        except InvalidRequest:
            raise
        except OperationError as error:
            why = f"the read before this removal failed: {error.message}; nothing was sent"
            raise NothingRead(why) from error
        if read is not None:
            write.context = read.context

    def _read_before(
        self, write: _WriteWithContext, deadline_ns: int
    ) -> Steps[storage_pb2.GetResponse | None]:
        """Read the key of ``write`` from as many replicas; None if the cluster has no siblings."""
        if not (yield from self._driver.describe(deadline_ns)).keeps_siblings:
            return None
        is_any = write.consistency == storage_pb2.CONSISTENCY_ANY
        level = storage_pb2.CONSISTENCY_ONE if is_any else write.consistency
        read = storage_pb2.GetRequest(key=write.key, consistency=level, r=write.w)
        response: storage_pb2.GetResponse = (yield from self._read(read, deadline_ns))[0]
        return response


def _key(key: str) -> str:
    if not isinstance(key, str):
        raise TypeError(f"the key is of type {type(key).__name__}, expected str")
    return key


def _value(value: bytes) -> bytes:
    if not isinstance(value, bytes):
        raise TypeError(f"the value is of type {type(value).__name__}, expected bytes")
    return value


def _optional_value(value: bytes | None) -> bytes | None:
    return None if value is None else _value(value)
