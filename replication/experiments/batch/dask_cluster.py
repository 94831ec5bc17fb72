"""The connection to a Dask cluster, whose workers must have the same code as this machine.

Dask's own calls wait without limit for a frozen worker or scheduler, so each has a deadline here. A
job may take any time; meanwhile the deadline applies to the heartbeats of the workers.
"""

import asyncio
import logging
import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import CancelledError, Executor, Future, InvalidStateError
from contextlib import closing, contextmanager, suppress
from functools import partial
from platform import node
from threading import Event, Lock, Thread
from typing import Any, TypeVar

from replication.backends.packages import install_command
from replication.errors import ConfigError, ReplicationError
from replication.experiments.batch.digests import HASH_SEED, code_digest, code_digests
from replication.version import VERSION

CONNECT_S = 10
ANSWER_S = 20.0  # a worker's first call imports this project
POLL_S = 1.0  # between two checks of the heartbeats
R = TypeVar("R")


class DaskClusterLost(ReplicationError):
    """The scheduler or a worker has stopped answering, or a job was lost with too many workers."""


@contextmanager
def dask_client(address: str, backends: Iterable[str] = ()) -> Iterator[Any]:
    """Connect to the scheduler at ``address``, and yield its ``distributed.Client``.

    Raises ConfigError if it is unreachable, has no workers, or has one that does not answer or
    whose code differs from this machine's, for this project or for ``backends``.
    """
    try:
        from distributed import Client
    except ImportError:
        install = install_command("cluster")
        raise ConfigError([f"{address}: a Dask cluster needs more packages: {install}"]) from None
    # Dask would print a traceback for each failure that is also raised, and reported by the caller.
    logging.getLogger("distributed.client").setLevel(logging.CRITICAL)

    class TimedClient(Client):
        """A client whose handshake has a deadline: ``timeout`` covers only the TCP connection."""

        def start(self, **options: Any) -> None:
            options["callback_timeout"] = CONNECT_S + ANSWER_S
            super().start(**options)  # type: ignore[no-untyped-call]

    connect: Callable[..., Any] = TimedClient
    try:
        client = connect(address, timeout=CONNECT_S, set_as_default=False)
    except TimeoutError:
        raise ConfigError([f"the Dask scheduler {address} did not answer"]) from None
    except (OSError, TypeError) as error:  # TypeError: tls:// without certificates
        raise ConfigError([f"{address}: cannot connect to a Dask scheduler ({error})"]) from None
    try:
        if not (workers := sorted(list_workers(client))):
            raise ConfigError([f"{address} has no workers; start one: dask worker {address}"])
        errors = run_on_workers(client, workers, _code_check(backends))
        if problems := [_refusal(*each) for each in errors.items() if each[1]]:
            raise ConfigError(problems)
        yield client
    finally:
        with suppress(TimeoutError):
            client.close(timeout=CONNECT_S)


def list_workers(client: Any) -> dict[str, dict[str, Any]]:
    """Return the scheduler's description of each worker, by address.

    Raises DaskClusterLost if the scheduler does not answer within ANSWER_S.
    """
    scheduler = client.scheduler  # None once the client has given up reconnecting
    name = "the Dask scheduler" + (f" {scheduler.address}" if scheduler else "")
    try:
        if scheduler is not None:
            identity = client.sync(scheduler.identity, n_workers=-1, callback_timeout=ANSWER_S)
            return dict(identity["workers"])
    except TimeoutError:
        raise DaskClusterLost(f"{name} did not answer for {ANSWER_S:g} s") from None
    except (OSError, RuntimeError):  # RuntimeError: the client's connections are closed
        pass
    raise DaskClusterLost(f"{name} was lost")


def run_on_workers(
    client: Any, workers: Sequence[str], function: Callable[..., Any], *arguments: object
) -> dict[str, Any]:
    """Call ``function`` on all ``workers`` at once; return each one's result or exception.

    Raises ConfigError that names each worker that does not answer within ANSWER_S, and
    DaskClusterLost if the scheduler is the cause.
    """

    async def call(worker: str) -> Any:
        async with asyncio.timeout(ANSWER_S):
            results = await client.run(function, *arguments, workers=[worker], on_error="return")
        return results[worker]

    async def call_all() -> list[Any]:
        return await asyncio.gather(*map(call, workers), return_exceptions=True)

    results = dict(zip(workers, client.sync(call_all), strict=True))
    problems = [
        _silence(worker) if isinstance(result, TimeoutError) else _unreachable(worker, result)
        for worker, result in results.items()
        if isinstance(result, OSError)
    ]
    if problems:
        list_workers(client)
        raise ConfigError(problems)
    return results


def _silence(worker: str) -> str:
    return f"the Dask worker {worker} did not answer for {ANSWER_S:g} s; restart or stop it"


def _unreachable(worker: str, error: OSError) -> str:
    return f"the call to the Dask worker {worker} failed ({error})"


def _refusal(worker: str, error: Exception) -> str:
    if isinstance(error, ConfigError):
        return f"the Dask worker {worker} is refused: {error}"
    return (
        f"the Dask worker {worker} is refused: it lacks this version of replication ({error}); "
        f"install version {VERSION}, and restart the worker"
    )


@contextmanager
def dask_executor(
    address: str, backends: Iterable[str]
) -> Iterator[tuple[Executor, Callable[[], int]]]:
    """Yield an executor on a Dask cluster, and a function that counts the cluster's threads."""
    with dask_client(address, backends) as client:
        from distributed import KilledWorker
        from distributed.client import ClosedClientError

        with closing(_DaskExecutor(client, _code_check(backends))) as executor:
            try:
                yield executor, lambda: executor.thread_count
            except KilledWorker as error:
                message = f"{address}: the Dask cluster aborted a job: {error}"
                raise DaskClusterLost(message) from None
            except (CancelledError, ClosedClientError):
                message = executor.failure or f"the Dask scheduler {address} was lost"
                raise DaskClusterLost(message) from None


class _DaskExecutor(Executor):
    """A Dask executor, which reruns a job if its worker has exited.

    Each worker verifies its code before its first job, since workers may join later. If a worker or
    the scheduler misses its deadline, ``failure`` names it, and all jobs raise CancelledError.
    """

    def __init__(self, client: Any, check_code: Callable[[], None]) -> None:
        self.failure = ""
        self.thread_count = _count_threads(list_workers(client))
        self._client = client
        self._executor: Executor = client.get_executor(pure=False)
        self._check_code = check_code
        self._unfinished: set[Future[Any]] = set()
        self._lock = Lock()  # no job is added to ``_unfinished`` after a failure
        self._is_closed = Event()
        Thread(target=self._watch, daemon=True).start()

    def submit(self, fn: Callable[..., R], /, *args: Any, **kwargs: Any) -> "Future[R]":
        # A future of our own, because only Dask may complete those that it returns.
        result: Future[R] = Future()
        with self._lock:
            if self.failure:
                raise CancelledError
            self._unfinished.add(result)
        work = partial(fn, *args, **kwargs)
        job = self._executor.submit(_run_verified_job, self._check_code, work)
        job.add_done_callback(partial(_copy_outcome, result))
        result.add_done_callback(self._unfinished.discard)
        result.add_done_callback(lambda _: result.cancelled() and job.cancel())
        return result

    def close(self) -> None:
        self._is_closed.set()

    def _watch(self) -> None:
        try:
            self._check_heartbeats()
        except DaskClusterLost as error:
            with self._lock:
                self.failure = str(error)
            for result in self._unfinished.copy():
                with suppress(InvalidStateError):  # it has just finished
                    result.set_exception(CancelledError())

    def _check_heartbeats(self) -> None:
        """Return after ``close``; raise DaskClusterLost when a deadline is missed.

        Polls are counted instead of seconds, so that suspending this process blames no worker.
        """
        heartbeats: dict[str, tuple[float, int]] = {}  # the latest, and the poll that first saw it
        poll = last_poll_with_workers = 0
        while not self._is_closed.wait(POLL_S):
            poll += 1
            workers = list_workers(self._client)
            self.thread_count = _count_threads(workers)
            overdue = poll - ANSWER_S / POLL_S
            for address, worker in workers.items():
                last_poll_with_workers = poll
                if address not in heartbeats or heartbeats[address][0] != worker["last_seen"]:
                    heartbeats[address] = worker["last_seen"], poll
            if silent := [address for address in workers if heartbeats[address][1] <= overdue]:
                raise DaskClusterLost("; ".join(map(_silence, sorted(silent))))
            if last_poll_with_workers <= overdue:
                raise DaskClusterLost(f"the Dask cluster has had no worker for {ANSWER_S:g} s")


def _count_threads(workers: dict[str, dict[str, Any]]) -> int:
    return sum(worker["nthreads"] for worker in workers.values())


def _copy_outcome(result: "Future[R]", job: "Future[R]") -> None:
    with suppress(InvalidStateError):  # it was cancelled, or the cluster has failed
        if error := CancelledError() if job.cancelled() else job.exception():
            result.set_exception(error)
        else:
            result.set_result(job.result())


def _run_verified_job(check_code: Callable[[], None], work: Callable[[], R]) -> R:
    check_code()
    return work()


def _code_check(backends: Iterable[str]) -> Callable[[], None]:
    """Return a function with which a worker compares its code with this machine's."""
    return partial(_require_same_code, code_digests(backends), os.environ.get(HASH_SEED, ""))


def _require_same_code(digests: dict[str, str], hash_seed: str) -> None:
    """Raise ConfigError if this worker's code or hash seed differs from the Dask client's."""
    for name, digest in digests.items():
        if code_digest(name) != digest:
            raise ConfigError([_describe_difference(name, hash_seed)])


def _describe_difference(name: str, hash_seed: str) -> str:
    """Say how this worker's module or setting ``name`` differs, and what to do about it."""
    where = f"{node()} (process {os.getpid()}, version {VERSION})"
    if name == HASH_SEED:
        if not hash_seed.isdecimal():
            return f"{name} is random on this machine; set the same number here and on {where}"
        return f"{name} is not {hash_seed} on {where}; restart the worker with {name}={hash_seed}"
    if not code_digest(name):
        return (
            f"the module {name} is missing on {where}; copy it to a folder on the worker's "
            "PYTHONPATH, and restart the worker"
        )
    return (
        f"{name} differs between this machine and {where}; install the same code as here, and "
        "restart the worker"
    )
