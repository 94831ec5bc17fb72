"""The operations of the public client: requests, write ids and causal contexts. No I/O."""

import secrets
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypeAlias, TypedDict, get_args

from replication.client.driver import Driver, Steps
from replication.client.requests import parse_consistency
from replication.client.results import ReadResult, WriteResult
from replication.errors import InvalidRequest, NothingRead, OperationError
from replication.protocol import REQUEST_BYTES_MAX, SECOND_NS, size_problem
from replication.v1 import storage_pb2

CONTEXTS_MAX = 10_000  # keys whose causal context one caller remembers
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
        return self._idle.pop() if self._idle else (secrets.token_hex(12), 1)

    def release(self, client_id: str, next_sequence: int) -> None:
        self._idle.append((client_id, next_sequence))


class Operations:
    """The operations of one caller, which is a thread or an asyncio task.

    Callers do not share causal contexts: one would then overwrite what only another has seen.
    """

    def __init__(self, driver: Driver, write_ids: WriteIds, timeout_s: float) -> None:
        self._driver = driver
        self._write_ids = write_ids
        self._timeout_ns = int(timeout_s * SECOND_NS)
        self._contexts: OrderedDict[str, bytes] = OrderedDict()  # least recently used first

    def connect(self) -> Steps[object]:
        return (yield from self._driver.describe(self._driver.now_ns() + self._timeout_ns))

    def get(self, key: str, options: ReadOptions) -> Steps[ReadResult]:
        request = storage_pb2.GetRequest(key=_key(key))
        deadline_ns = self._apply_options(request, options, ReadOptions)
        response, attempts = yield from self._driver.execute(request, deadline_ns)
        self._remember(key, response.context)
        return ReadResult(key, response, attempts)

    def put(self, key: str, value: bytes, options: WriteOptions) -> Steps[WriteResult]:
        context = self._contexts.get(_key(key), b"")
        request = storage_pb2.PutRequest(key=key, value=_value(value), context=context)
        result = yield from self._write(
            request, self._apply_options(request, options, WriteOptions)
        )
        self._remember(key, result.context)
        return result

    def delete(self, key: str, options: WriteOptions) -> Steps[WriteResult]:
        request = storage_pb2.DeleteRequest(key=_key(key), context=self._contexts.get(key, b""))
        deadline_ns = self._apply_options(request, options, WriteOptions)
        if not request.context and options.get("context") is None:
            yield from self._read_context(request, deadline_ns)
        result = yield from self._write(request, deadline_ns)
        self._remember(key, result.context)
        return result

    def increment(self, key: str, amount: int, options: WriteOptions) -> Steps[WriteResult]:
        if not isinstance(amount, int):
            raise TypeError(f"the amount is of type {type(amount).__name__}, expected int")
        return (yield from self.update(storage_pb2.UPDATE_INCREMENT, key, b"%d" % amount, options))

    def update(
        self, update: storage_pb2.Update.ValueType, key: str, value: bytes, options: WriteOptions
    ) -> Steps[WriteResult]:
        request = storage_pb2.PutRequest(key=_key(key), value=_value(value), update=update)
        deadline_ns = self._apply_options(request, options, WriteOptions)
        if update == storage_pb2.UPDATE_REMOVE and options.get("context") is None:
            yield from self._read_context(request, deadline_ns)
        self._contexts.pop(key, None)
        return (yield from self._write(request, deadline_ns))

    def compare_and_set(
        self, key: str, expected: bytes | None, value: bytes, options: Options
    ) -> Steps[WriteResult]:
        request = storage_pb2.CompareAndSetRequest(
            key=_key(key), expected=_optional_value(expected), value=_value(value)
        )
        self._contexts.pop(key, None)
        return (yield from self._write(request, self._apply_options(request, options, Options)))

    def snapshot(self, keys: Sequence[str], options: Options) -> Steps[dict[str, ReadResult]]:
        request = storage_pb2.TransactRequest(reads=map(_key, keys))
        deadline_ns = self._apply_options(request, options, Options)
        response, attempts = yield from self._driver.execute(request, deadline_ns)
        results = {}
        for key, read in zip(keys, response.reads, strict=True):
            read.served.CopyFrom(response.served)
            self._remember(key, read.context)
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
            self._contexts.pop(key, None)
        deadline_ns = self._apply_options(request, options, Options)
        return (yield from self._write(request, deadline_ns, len(writes)))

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

    def _write(self, request: Any, deadline_ns: int, writes: int = 1) -> Steps[WriteResult]:
        client_id, sequence = self._write_ids.take()
        write_id = request.write_id
        write_id.client_id, write_id.sequence = client_id, sequence
        try:
            response, attempts = yield from self._driver.execute(request, deadline_ns)
        finally:
            self._write_ids.release(client_id, sequence + writes)
        return WriteResult(f"{client_id}:{sequence}", response, attempts)

    def _read_context(
        self, write: storage_pb2.PutRequest | storage_pb2.DeleteRequest, deadline_ns: int
    ) -> Steps[None]:
        """Give a removal the context of a new read, if it would otherwise remove nothing."""
        if not (yield from self._driver.describe(deadline_ns)).keeps_siblings:
            return
        is_any = write.consistency == storage_pb2.CONSISTENCY_ANY
        level = storage_pb2.CONSISTENCY_ONE if is_any else write.consistency
        read = storage_pb2.GetRequest(key=write.key, consistency=level, r=write.w)
        try:
            response, _ = yield from self._driver.execute(read, deadline_ns)
        except InvalidRequest:
            raise
        except OperationError as error:
            raise NothingRead(f"the read before this removal failed: {error.message}") from error
        write.context = response.context

    def _remember(self, key: str, context: bytes) -> None:
        self._contexts.pop(key, None)
        if context:
            self._contexts[key] = context
            if len(self._contexts) > CONTEXTS_MAX:
                self._contexts.popitem(last=False)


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
