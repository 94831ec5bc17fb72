"""The client of the storage API for applications, with threads or with asyncio.

    with replication.connect("127.0.0.1:7000") as store:
        store.put("cart", b"milk")
        print(store.get("cart").value)

Options
-------
Every method takes ``timeout_s`` and a consistency level, such as ``consistency="local-quorum"``.
For Dynamo, ``get`` takes the quorum sizes ``r`` and ``pr``, and puts, deletes and updates take
``w`` and ``pw``. The comments in ``replication/v1/storage.proto`` explain the levels, and which
protocols offer counters, sets and transactions.

Siblings
--------
If two clients write a key without having read each other's value, Dynamo keeps both values as
siblings. The ``value`` of such a result raises ``Siblings``, unless the values are equal or the
cluster's setting ``resolve`` merges them. Merge the result's ``values`` yourself, and put the
merged value. A concurrent delete does not appear among the values, so a write wins over a delete.

A put replaces only the versions that the same thread or asyncio task last read or wrote, so read a
key before you overwrite it. Each thread or task remembers these versions for 10,000 keys. If
another thread did the read, pass ``context=result.context`` to the put. ``delete`` and ``remove``
read the key for you if necessary.

Failed operations
-----------------
A failed operation raises ``OperationError``. If that is ``definite``, it has had no effect.
Otherwise its outcome is unknown, and if you call the method again, a write may be applied twice. A
write that you cancel, or interrupt with Ctrl-C, may also take effect. All errors can be pickled,
and ``replication.errors`` has their classes, such as ``Indefinite`` and ``Expired``.

The client itself resends a write with an unknown outcome only if the cluster deduplicates it, as
Raft, sharded Raft and EPaxos do. A ``Conflict`` is definite even after such a resend. The client
does not resend the write in these cases:

- The cluster is Dynamo, where an increment could count twice. A write can therefore raise
  ``Indefinite`` even during a graceful rolling restart, if it arrives just as a node closes its
  port.
- Raft's ``sessions`` are off, or its ``session_timeout`` is less than twice the timeout of the
  operation.
- The cluster was restarted with ``up``, reconfigured or renewed, and the old cluster may have
  received the write. Later operations use the new cluster.

A store has at most 128 operations in flight. Further operations wait, and raise the definite error
``Expired`` if their ``timeout_s`` passes first.
"""

import asyncio
import threading
import time
from collections.abc import Coroutine, Mapping
from typing import Any, Generic, Self, TypeAlias, TypeVar, Unpack, cast
from weakref import WeakKeyDictionary

from replication.errors import ConfigError, Conflict, OperationError, Siblings
from replication.running.client.channels import (
    AsyncChannels,
    Channels,
    is_main_thread,
    process_identity,
)
from replication.running.client.contexts import Contexts
from replication.running.client.driver import Admission, Driver, Rpc, Steps
from replication.running.client.operations import (
    Consistency,
    Operations,
    Options,
    ReadOptions,
    WriteIds,
    WriteOptions,
    timeout_problem,
)
from replication.running.client.permits import TaskPermits, ThreadPermits, seconds_until
from replication.running.client.results import ReadResult, WriteResult
from replication.running.client.targets import (
    Target,
    Tls,
    load_credentials,
    parse_contacts,
    parse_token,
)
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
_ChannelsT = TypeVar("_ChannelsT", bound=Channels | AsyncChannels)


def connect(
    target: Target, *, token: str = "", tls: Tls = False, timeout_s: float = 5.0
) -> "Store":
    """Connect to a cluster of a built-in protocol, and find its other nodes.

    ``target`` is the "host:port" of a node, a list of such addresses, or a test's ``Cluster``.
    ``token`` is that of a cluster that was started with ``--listen``. ``tls`` is a PEM file with
    the certificates to trust, or True for the public authorities. ``timeout_s`` limits each
    operation with all its retries.

    The client sends each request to the leader or to a replica of its key. A read that followers
    can serve goes to the node that the client first contacted. The client routes around a node that
    does not answer, as the clients of scenarios do. Behind a proxy or a port mapping, it can use
    only the addresses in ``target``, so list several.

    If a node does not answer, a read goes to another node after 250 ms, or after three times the
    recent latency if that is longer. So does a write that can be resent. This timeout doubles with
    each attempt up to a cap, and the last attempt gets all the remaining time. If the caller
    cancels a call, its wait counts as time in which the node did not answer.

    A connection that is silent for 1.5 s gets no new calls, and a handshake that takes more than
    20 s is started again. If the leader's advertised address is unreachable, as through a tunnel to
    one node, a follower forwards the requests.

    A forked process gets its own connections and write ids, but gRPC does not survive every fork:

    - If an asyncio store was open, the child's stores raise RuntimeError. With grpcio 1.80 or
      later, only its asyncio stores do.
    - If another thread was in a call, the child's stores raise RuntimeError. With grpcio 1.80 or
      later they work, but gRPC sometimes crashes the child or the parent.
    - The calls of other gRPC clients cause the same problems, and the store cannot detect them.

    To be safe in the workers of gunicorn or ``multiprocessing``, fork before you connect, or use
    the start method "spawn" or "forkserver".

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


class _ProcessState(Generic[_ChannelsT]):
    """The part of a store that a forked process must not share with its parent."""

    def __init__(self, driver: Driver, channels: _ChannelsT) -> None:
        self.driver = driver
        self.channels: _ChannelsT = channels
        self.write_ids = WriteIds()
        self.driver_lock = threading.Lock()  # held between calls, never during one
        self.busy_threads: set[int] = set()
        self.task_permits = TaskPermits()
        self.thread_permits = ThreadPermits()

    def for_child(self) -> "_ProcessState[_ChannelsT]":
        channels = cast(_ChannelsT, self.channels.without_connections())
        return _ProcessState(self.driver.without_state(), channels)


class _BaseStore(Generic[_ChannelsT]):
    def __init__(self, driver: Driver, channels: _ChannelsT, timeout_s: float) -> None:
        if problem := timeout_problem(timeout_s):
            raise ConfigError([f"connect: {problem}"])
        self._timeout_s = timeout_s
        # A child keeps its parent's entry, so that it never closes the parent's connections.
        self._by_process: dict[object, _ProcessState[_ChannelsT]] = {}
        self._by_process[process_identity()] = _ProcessState(driver, channels)
        self._by_caller: WeakKeyDictionary[object, Contexts] = WeakKeyDictionary()

    def _state(self) -> _ProcessState[_ChannelsT]:
        process = process_identity()
        state = self._by_process.get(process)
        if state is None:
            parent = [*self._by_process.values()][-1]
            state = self._by_process.setdefault(process, parent.for_child())
        return state

    def _operations(self) -> Operations:
        """Return the operations of the calling task or thread."""
        state, caller = self._state(), self._caller()
        contexts = self._by_caller.get(caller) or self._by_caller.setdefault(caller, Contexts())
        driver = state.driver
        if threading.get_ident() in state.busy_threads:
            # A signal handler has interrupted an operation, which may be changing the driver.
            driver = driver.without_state()
        return Operations(driver, state.write_ids, contexts, self._timeout_s)

    def _caller(self) -> object:
        return threading.current_thread()


class Store(_BaseStore[Channels]):
    """A connection to a cluster. ``connect`` creates it.

    Threads, signal handlers and forked processes may share it. A signal handler may use or close it
    even during one of its calls. After a KeyboardInterrupt it still works in all threads, but the
    interrupted write may have taken effect.
    """

    def get(self, key: str, **options: Unpack[ReadOptions]) -> ReadResult:
        """Read ``key``. A missing key is a result that is false, and whose ``value`` is None."""
        return self._run(self._operations().get(key, options))

    def put(self, key: str, value: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Store ``value``.

        On a cluster that keeps siblings, it replaces only the versions that this thread or task
        last read or wrote, or those of ``context``.

        A compare-and-set, an update and a write with an unknown outcome return no context. After
        one of those, a put reads the key first, so that it replaces the caller's own version or the
        whole counter or set. It keeps the earlier context if that read fails, or finds a value that
        the caller has not seen.
        """
        return self._run(self._operations().put(key, value, options))

    def delete(self, key: str, **options: Unpack[WriteOptions]) -> WriteResult:
        """Delete the value that this thread or task last read or put; else what a read finds."""
        return self._run(self._operations().delete(key, options))

    def compare_and_set(
        self, key: str, expected: bytes | None, value: bytes, **options: Unpack[Options]
    ) -> WriteResult:
        """Store ``value`` if the key holds ``expected`` (None: is missing), or raise Conflict."""
        return self._run(self._operations().compare_and_set(key, expected, value, options))

    def increment(self, key: str, amount: int = 1, **options: Unpack[WriteOptions]) -> WriteResult:
        """Add ``amount``, which may be negative, to a counter. ``get`` reads its new ``count``."""
        return self._run(self._operations().increment(key, amount, options))

    def add(self, key: str, element: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Add ``element``, which must not contain a comma, to a set."""
        return self._run(self._operations().update(UPDATE_ADD, key, element, options))

    def remove(self, key: str, element: bytes, **options: Unpack[WriteOptions]) -> WriteResult:
        """Remove ``element`` from a set. On a cluster that keeps siblings, this reads it first."""
        return self._run(self._operations().update(UPDATE_REMOVE, key, element, options))

    def snapshot(self, *keys: str, **options: Unpack[Options]) -> dict[str, ReadResult]:
        """Read several keys atomically, and return their results by key."""
        return self._run(self._operations().snapshot(keys, options))

    def transact(
        self, writes: Values, expected: Values | None = None, **options: Unpack[Options]
    ) -> WriteResult:
        """Write several keys atomically if the ``expected`` values hold, or raise Conflict.

        Writing None deletes a key, and expecting None requires that the key is missing.
        """
        return self._run(self._operations().transact(writes, expected or {}, options))

    def close(self) -> None:
        """Close the connections. Operations in progress fail."""
        self._state().channels.close()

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
        state, thread = self._state(), threading.get_ident()
        is_reentrant = thread in state.busy_threads
        lock = threading.Lock() if is_reentrant else state.driver_lock  # it has its own driver
        has_permit = False
        result: object = None
        try:
            state.busy_threads.add(thread)
            while True:
                with lock:
                    step = steps.send(result)
                if isinstance(step, Rpc):
                    result = state.channels.call(step)
                elif not isinstance(step, Admission):
                    time.sleep(seconds_until(step.until_ns))
                elif not is_main_thread():  # an interrupt could make that thread lose a permit
                    state.thread_permits.acquire(step.deadline_ns)
                    has_permit = True
        except StopIteration as end:
            value: _T = end.value
            return value
        except BaseException:
            with lock:
                steps.close()
            raise
        finally:
            if not is_reentrant:
                state.busy_threads.discard(thread)
            if has_permit:
                state.thread_permits.release()


class AsyncStore(_BaseStore[AsyncChannels]):
    """A ``Store`` for the tasks of one event loop. ``connect_async`` creates it.

    An operation has the causal contexts of the task that calls its method, even if ``gather`` or
    ``wait_for`` then runs it in another one. A cancelled write may still take effect.
    """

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
        await self._state().channels.close()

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
        state = self._state()
        has_permit = False
        result: object = None
        try:
            while True:
                step = steps.send(result)
                if isinstance(step, Rpc):
                    result = await state.channels.call(step)
                elif isinstance(step, Admission):
                    await state.task_permits.acquire(step.deadline_ns)
                    has_permit = True
                else:
                    await asyncio.sleep(seconds_until(step.until_ns))
        except StopIteration as end:
            value: _T = end.value
            return value
        finally:
            steps.close()
            if has_permit:
                state.task_permits.release()
