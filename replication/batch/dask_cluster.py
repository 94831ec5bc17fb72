"""The connection to a Dask cluster, whose workers must have the same code as this machine."""

import logging
import os
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError, Executor, Future
from contextlib import contextmanager
from functools import partial
from platform import node
from typing import Any, TypeVar

from replication.backends.packages import install_command
from replication.batch.digests import code_digest, code_digests
from replication.errors import ConfigError, ReplicationError
from replication.version import VERSION

CONNECT_S = 10
R = TypeVar("R")


class DaskClusterLost(ReplicationError):
    """The scheduler has become unreachable, or a job was lost with too many workers."""


@contextmanager
def dask_client(address: str, backends: Iterable[str] = ()) -> Iterator[Any]:
    """Connect to the scheduler at ``address``, and yield its ``distributed.Client``.

    Raises ConfigError if it is unreachable, has no workers, or has one whose code differs from this
    machine's, for this project or for ``backends``.
    """
    try:
        from distributed import Client
    except ImportError:
        install = install_command("cluster")
        raise ConfigError([f"{address}: a Dask cluster needs more packages: {install}"]) from None
    # Dask would print a traceback for each failure that is also raised, and reported by the caller.
    logging.getLogger("distributed.client").setLevel(logging.CRITICAL)
    try:
        client = Client(address, timeout=CONNECT_S, set_as_default=False)
    except (OSError, TypeError) as error:  # TypeError: tls:// without certificates
        raise ConfigError([f"{address}: cannot connect to a Dask scheduler ({error})"]) from None
    with client:
        by_worker = client.run(_require_same_code, code_digests(backends), on_error="return")
        if not by_worker:
            raise ConfigError([f"{address} has no workers; start one: dask worker {address}"])
        if problems := [_refusal(*each) for each in sorted(by_worker.items()) if each[1]]:
            advice = f"Install the same code as here (version {VERSION}), and restart the worker."
            raise ConfigError([*problems, advice])
        yield client


def _refusal(worker: str, error: Exception) -> str:
    if isinstance(error, ConfigError):
        return f"the Dask worker {worker} is refused: {error}"
    if isinstance(error, OSError):
        return f"the Dask worker {worker} does not answer ({error})"
    return f"the Dask worker {worker} is refused: it lacks this version of replication ({error})"


@contextmanager
def dask_executor(
    address: str, backends: Iterable[str]
) -> Iterator[tuple[Executor, Callable[[], int]]]:
    """Yield an executor on a Dask cluster, and a function that counts the cluster's threads."""
    with dask_client(address, backends) as client:
        from distributed import KilledWorker
        from distributed.client import ClosedClientError

        def count_threads() -> int:
            try:
                return sum(client.nthreads().values())
            except (OSError, AttributeError) as error:  # a closed client has no scheduler
                raise CancelledError(str(error)) from None

        try:
            yield _DaskExecutor(client, code_digests(backends)), count_threads
        except KilledWorker as error:
            raise DaskClusterLost(f"{address}: the Dask cluster aborted a job: {error}") from None
        except (CancelledError, ClosedClientError):
            raise DaskClusterLost(f"{address}: the Dask scheduler was lost") from None


class _DaskExecutor(Executor):
    """A Dask executor, which reruns a job if its worker was lost.

    Each worker verifies its code before its first job, since workers may join later.
    """

    def __init__(self, client: Any, code: dict[str, str]) -> None:
        self._executor: Executor = client.get_executor(pure=False)
        self._code = code

    def submit(self, fn: Callable[..., R], /, *args: Any, **kwargs: Any) -> "Future[R]":
        return self._executor.submit(_run_verified_job, self._code, partial(fn, *args, **kwargs))


def _run_verified_job(code: dict[str, str], work: Callable[[], R]) -> R:
    _require_same_code(code)
    return work()


def _require_same_code(code: dict[str, str]) -> None:
    """Raise ConfigError if this worker's code differs from the Dask client's."""
    for name, digest in code.items():
        if code_digest(name) != digest:
            where = f"{node()} (process {os.getpid()}, version {VERSION})"
            raise ConfigError([f"{name} differs between this machine and {where}"])
