"""The client of the storage API for applications, with threads or with asyncio.

    with replication.connect("127.0.0.1:7000") as store:
        store.put("cart", b"milk")
        print(store.get("cart").value)

A failed operation raises ``OperationError``. If that is ``definite``, it has had no effect.
"""

import asyncio
import threading
import time
from collections.abc import Coroutine, Mapping
from typing import Any, Self, TypeAlias, TypeVar, Unpack
from weakref import WeakKeyDictionary

from replication.client.attempts import Wait
from replication.client.channels import AsyncChannels, Channels
from replication.client.driver import Driver, Rpc, Steps
from replication.client.operations import (
    Consistency,
    Operations,
    Options,
    ReadOptions,
    WriteIds,
    WriteOptions,
    timeout_problem,
)
from replication.client.results import ReadResult, WriteResult
from replication.client.targets import Target, Tls, load_credentials, parse_contacts, parse_token
from replication.errors import ConfigError, Conflict, OperationError, Siblings
from replication.protocol import SECOND_NS
from replication.v1.storage_pb2 import UPDATE_ADD, UPDATE_REMOVE

__all__ = [
    "AsyncStore",
    "Conflict",
    "Consistency",
    "OperationError",
    "ReadResult",
    "Siblings",
    "Store",
    "WriteResult",
    "connect",
    "connect_async",
]

Values: TypeAlias = Mapping[str, bytes | None]  # None: the key is deleted, or missing
_T = TypeVar("_T")


def connect(
    target: Target, *, token: str = "", tls: Tls = False, timeout_s: float = 5.0
) -> "Store":
    """Connect to a cluster of a built-in protocol, and find its other nodes.

    ``target`` is the "host:port" of one or more nodes, or a test's ``Cluster``. ``tls`` is a file
    with the certificates to trust, or True for the public authorities. ``timeout_s`` limits each
    operation with all its retries.

    Raises ConfigError for a wrong argument or token, and OperationError if no node answers.
    """
    driver = Driver(parse_contacts(target), time.monotonic_ns)
    return Store(driver, Channels(parse_token(token), load_credentials(tls)), timeout_s).__enter__()


def connect_async(
    target: Target, *, token: str = "", tls: Tls = False, timeout_s: float = 5.0
) -> "AsyncStore":
    """Like ``connect``, for asyncio. The store connects in ``async with``, or at its first use."""
    driver = Driver(parse_contacts(target), time.monotonic_ns)
    return AsyncStore(driver, AsyncChannels(parse_token(token), load_credentials(tls)), timeout_s)


class _BaseStore:
    def __init__(self, driver: Driver, timeout_s: float) -> None:
        if problem := timeout_problem(timeout_s):
            raise ConfigError([f"connect: {problem}"])
        self._shared = driver, WriteIds(), timeout_s
        self._by_caller: WeakKeyDictionary[object, Operations] = WeakKeyDictionary()

    def _operations(self) -> Operations:
        """Return the operations of the calling task or thread."""
        caller = self._caller()
        return self._by_caller.get(caller) or self._by_caller.setdefault(
            caller, Operations(*self._shared)
        )

    def _caller(self) -> object:
        return threading.current_thread()


def _seconds_until(step: Wait) -> float:
    return max(0, step.until_ns - time.monotonic_ns()) / SECOND_NS


class Store(_BaseStore):
    """A connection to a cluster, which threads may share. ``connect`` creates it."""

    def __init__(self, driver: Driver, channels: Channels, timeout_s: float) -> None:
        super().__init__(driver, timeout_s)
        self._channels = channels
        self._lock = threading.Lock()  # held between calls, never during one

    def get(self, key: str, **options: Unpack[ReadOptions]) -> ReadResult:
        """Read ``key``. A missing key is a result whose ``value`` is None."""
        return self._run(self._operations().get(key, options))

    def put(self, key: str, value: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Store ``value``.

        On a cluster that keeps siblings, it replaces only the versions that this thread or task
        last read or wrote, or those of ``context``.
        """
        return self._run(self._operations().put(key, value, options))

    def delete(self, key: str, **options: Unpack[WriteOptions]) -> WriteResult:
        """Delete what ``put`` would replace; without a causal context, what a read finds."""
        return self._run(self._operations().delete(key, options))

    def compare_and_set(
        self, key: str, expected: bytes | None, value: bytes, **options: Unpack[Options]
    ) -> WriteResult:
        """Store ``value`` if the key holds ``expected`` (None: is missing), or raise Conflict."""
        return self._run(self._operations().compare_and_set(key, expected, value, options))

    def increment(self, key: str, amount: int = 1, **options: Unpack[WriteOptions]) -> WriteResult:
        """Add ``amount``, which may be negative, to a counter."""
        return self._run(self._operations().increment(key, amount, options))

    def add(self, key: str, element: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Add ``element``, which must not contain a comma, to a set."""
        return self._run(self._operations().update(UPDATE_ADD, key, element, options))

    def remove(self, key: str, element: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Remove ``element`` from a set."""
        return self._run(self._operations().update(UPDATE_REMOVE, key, element, options))

    def snapshot(self, *keys: str, **options: Unpack[Options]) -> dict[str, ReadResult]:
        """Read several keys atomically."""
        return self._run(self._operations().snapshot(keys, options))

    def transact(
        self, writes: Values, expected: Values | None = None, **options: Unpack[Options]
    ) -> WriteResult:
        """Write several keys atomically if the ``expected`` values hold, or raise Conflict."""
        return self._run(self._operations().transact(writes, expected or {}, options))

    def close(self) -> None:
        """Close the connections. Operations in progress fail."""
        self._channels.close()

    def __enter__(self) -> Self:
        try:
            self._run(self._operations().connect())
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(self, steps: Steps[_T]) -> _T:
        result: object = None
        try:
            while True:
                with self._lock:
                    step = steps.send(result)
                if isinstance(step, Rpc):
                    result = self._channels.call(step)
                else:
                    time.sleep(_seconds_until(step))
        except StopIteration as end:
            value: _T = end.value
            return value
        except BaseException:
            with self._lock:
                steps.close()
            raise


class AsyncStore(_BaseStore):
    """A ``Store`` for the tasks of one event loop. ``connect_async`` creates it.

    An operation has the causal contexts of the task that calls its method, even if ``gather`` or
    ``wait_for`` then runs it in another one. A cancelled write may still take effect.
    """

    def __init__(self, driver: Driver, channels: AsyncChannels, timeout_s: float) -> None:
        super().__init__(driver, timeout_s)
        self._channels = channels

    def get(self, key: str, **options: Unpack[ReadOptions]) -> Coroutine[Any, Any, ReadResult]:
        """See ``Store.get``."""
        return self._run(self._operations().get(key, options))

    def put(
        self, key: str, value: bytes, **options: Unpack[WriteOptions]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.put``."""
        return self._run(self._operations().put(key, value, options))

    def delete(self, key: str, **options: Unpack[WriteOptions]) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.delete``."""
        return self._run(self._operations().delete(key, options))

    def compare_and_set(
        self, key: str, expected: bytes | None, value: bytes, **options: Unpack[Options]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.compare_and_set``."""
        return self._run(self._operations().compare_and_set(key, expected, value, options))

    def increment(
        self, key: str, amount: int = 1, **options: Unpack[WriteOptions]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.increment``."""
        return self._run(self._operations().increment(key, amount, options))

    def add(
        self, key: str, element: bytes, **options: Unpack[WriteOptions]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.add``."""
        return self._run(self._operations().update(UPDATE_ADD, key, element, options))

    def remove(
        self, key: str, element: bytes, **options: Unpack[WriteOptions]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.remove``."""
        return self._run(self._operations().update(UPDATE_REMOVE, key, element, options))

    def snapshot(
        self, *keys: str, **options: Unpack[Options]
    ) -> Coroutine[Any, Any, dict[str, ReadResult]]:
        """See ``Store.snapshot``."""
        return self._run(self._operations().snapshot(keys, options))

    def transact(
        self, writes: Values, expected: Values | None = None, **options: Unpack[Options]
    ) -> Coroutine[Any, Any, WriteResult]:
        """See ``Store.transact``."""
        return self._run(self._operations().transact(writes, expected or {}, options))

    async def close(self) -> None:
        """Close the connections. Operations in progress fail or are cancelled."""
        await self._channels.close()

    async def __aenter__(self) -> Self:
        try:
            await self._run(self._operations().connect())
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _caller(self) -> object:
        try:
            return asyncio.current_task() or super()._caller()
        except RuntimeError:  # the caller will pass the coroutine to a loop
            return super()._caller()

    async def _run(self, steps: Steps[_T]) -> _T:
        result: object = None
        try:
            while True:
                step = steps.send(result)
                if isinstance(step, Rpc):
                    result = await self._channels.call(step)
                else:
                    await asyncio.sleep(_seconds_until(step))
        except StopIteration as end:
            value: _T = end.value
            return value
        finally:
            steps.close()
