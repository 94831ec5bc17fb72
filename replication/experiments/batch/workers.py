"""Executors for independent jobs: the cores of this machine, or a Dask cluster.

Callers pass their jobs to ``submit_in_order``. A job is a module-level function and an argument,
both picklable, and depends on nothing else. So it does not matter where it runs, or whether it runs
twice because a worker was lost.
"""

import pickle
import signal
import traceback
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Executor, Future, wait
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from functools import partial
from math import ceil
from multiprocessing import get_context
from multiprocessing.process import BaseProcess
from queue import SimpleQueue
from threading import Thread
from time import monotonic
from typing import Any, TypeVar

from replication.errors import ReplicationError
from replication.experiments.batch.dask_cluster import dask_executor
from replication.util.garbage_collection import WORKER_ALLOCATIONS_PER_COLLECTION, collect_rarely
from replication.util.module_path import inherited_by_children
from replication.util.portability import (
    die_with_launcher,
    leave_process_group,
    sigint_blocked,
    sigterm_interrupts,
    usable_cores,
    usable_workers,
)

# Jobs are submitted ahead, so that a slow job does not stall the others.
JOBS_AHEAD_PER_WORKER = 4
JOBS_AHEAD_MIN = 8
STOP_TIMEOUT_S = 1.0  # for an interrupted job to end, before its worker is killed
ISOLATED_STOP_TIMEOUT_S = 5.0  # such a job has nodes to stop

WorkerSpec = int | str | None  # a process count, a Dask scheduler's address, or None: one per core
J = TypeVar("J")
R = TypeVar("R")


@dataclass(frozen=True, slots=True)
class Workers:
    """An executor, and the number of jobs that it runs concurrently."""

    executor: Executor
    count: Callable[[], int]


def submit_in_order(
    workers: Workers, work: Callable[[J], R], jobs: Iterable[J]
) -> Iterator[tuple[J, "Future[R]"]]:
    """Yield each job with the future of its result, in the order of ``jobs``.

    ``jobs`` is consumed lazily, a few jobs ahead, so later jobs may depend on earlier results.
    Closing the iterator early cancels the jobs that have not started.
    """
    remaining = iter(jobs)
    in_flight: deque[tuple[J, Future[R]]] = deque()
    try:
        while True:
            ahead = max(JOBS_AHEAD_MIN, JOBS_AHEAD_PER_WORKER * workers.count())
            while len(in_flight) < ahead and (job := next(remaining, None)) is not None:
                in_flight.append((job, workers.executor.submit(work, job)))
            if not in_flight:
                return
            yield in_flight.popleft()
    finally:
        for _, future in in_flight:
            future.cancel()


def first_finished(futures: Collection["Future[R]"]) -> "Future[R]":
    """Wait until one of ``futures`` has a result, and return it."""
    first = next(iter(futures))
    if isinstance(first, _LazyFuture):
        return first
    finished = wait(futures, return_when=FIRST_COMPLETED).done
    return next(future for future in futures if future in finished)


@contextmanager
def open_workers(
    worker_spec: WorkerSpec,
    jobs: int,
    backends: Iterable[str] = (),
    *,
    isolated: bool = False,
) -> Iterator[Workers]:
    """Open a pool of workers: local processes, or the Dask cluster that ``worker_spec`` names.

    No more local processes are started than there are ``jobs``. Dask workers must have the same
    code as this machine, both for this project and for ``backends``. Raises ConfigError if their
    code differs or the Dask cluster is unreachable.

    With ``isolated``, each job gets a new process, so that leftover state cannot affect the next
    one. Such jobs may start nodes. Jobs that still run when the pool closes are interrupted.
    """
    if isinstance(worker_spec, str):
        with dask_executor(worker_spec, backends) as (dask, count_threads):
            yield Workers(dask, count_threads)
        return
    count = usable_workers(min(worker_spec or ceil(usable_cores()), max(jobs, 1)))
    is_inline = count == 1 and not isolated
    with _InlineExecutor() if is_inline else _ProcessExecutor(count, isolated) as executor:
        yield Workers(executor, lambda: count)


class _ProcessExecutor(Executor):
    """A pool of local worker processes, each with its own pipe and a thread that serves it.

    Unlike in a ``ProcessPoolExecutor``, a running job can be interrupted, and a worker that dies
    fails only its own job, with a ReplicationError.
    """

    def __init__(self, count: int, isolated: bool) -> None:
        self._isolated = isolated
        self._jobs: SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = SimpleQueue()
        self._busy: set[BaseProcess] = set()
        self._is_stopping = False
        self._threads = [Thread(target=self._serve, daemon=True) for _ in range(count)]
        for thread in self._threads:
            thread.start()

    def submit(self, fn: Callable[..., R], /, *args: Any, **kwargs: Any) -> "Future[R]":
        future: Future[R] = Future()
        self._jobs.put((future, partial(fn, *args, **kwargs)))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = True) -> None:
        self._is_stopping = True
        for _ in self._threads:
            self._jobs.put(None)
        for process in [*self._busy]:
            process.terminate()
        deadline_s = monotonic() + (ISOLATED_STOP_TIMEOUT_S if self._isolated else STOP_TIMEOUT_S)
        for thread in self._threads:
            thread.join(max(0.0, deadline_s - monotonic()))
            while thread.is_alive():
                for process in [*self._busy]:
                    process.kill()
                thread.join(STOP_TIMEOUT_S)

    def _serve(self) -> None:
        worker = None
        while job := self._jobs.get():
            future, work = job
            if self._is_stopping or not future.set_running_or_notify_cancel():
                continue
            try:
                worker = worker or _Worker(self._isolated)
                self._busy.add(worker.process)
                future.set_result(worker.call(work))
            except BaseException as error:
                future.set_exception(error)
            if worker and (self._isolated or not worker.process.is_alive()):
                self._close(worker)
                worker = None
            elif worker:
                self._busy.discard(worker.process)
        if worker:
            self._close(worker)

    def _close(self, worker: "_Worker") -> None:
        self._busy.add(worker.process)  # ``shutdown`` kills it if it does not exit
        worker.close()
        self._busy.discard(worker.process)


class _Worker:
    """A process that runs one job at a time. It is killed when the thread that started it ends."""

    def __init__(self, isolated: bool) -> None:
        # Spawned rather than forked: the caller may hold threads or gRPC state.
        context = get_context("spawn")
        self._pipe, other_end = context.Pipe()
        self.process = context.Process(target=_work, args=(other_end, isolated))
        # A terminal sends Ctrl-C to the whole process group, but only the parent should handle it.
        # An isolated worker leaves the group instead, because its nodes would inherit the mask.
        with other_end, inherited_by_children(), nullcontext() if isolated else sigint_blocked():
            self.process.start()

    def call(self, work: Callable[[], Any]) -> Any:
        try:
            self._pipe.send(work)
            result, error = self._pipe.recv()
        except (EOFError, OSError):
            self.close()
            hint = "if no error is shown above, it was killed, perhaps for lack of memory"
            raise ReplicationError(f"a worker process exited unexpectedly; {hint}") from None
        if error is not None:
            raise error
        return result

    def close(self) -> None:
        self._pipe.close()
        self.process.join()


def _work(pipe: Any, isolated: bool) -> None:
    die_with_launcher()
    if isolated:
        leave_process_group()
    else:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # Windows has no signal mask
        collect_rarely(WORKER_ALLOCATIONS_PER_COLLECTION)
    with suppress(EOFError, ConnectionError, KeyboardInterrupt), sigterm_interrupts():
        while True:
            job = pipe.recv_bytes()
            try:
                pipe.send((pickle.loads(job)(), None))
            except Exception as error:
                if not isinstance(error, ReplicationError):
                    error.add_note(f"In a worker process:\n{traceback.format_exc()}")
                pipe.send((None, error))


class _InlineExecutor(Executor):
    """An in-process executor that runs a job when its result is requested."""

    def submit(self, fn: Callable[..., R], /, *args: Any, **kwargs: Any) -> "Future[R]":
        return _LazyFuture(partial(fn, *args, **kwargs))


class _LazyFuture(Future[R]):
    def __init__(self, work: Callable[[], R]) -> None:
        super().__init__()
        self._work = work

    def result(self, timeout: float | None = None) -> R:
        if not self.done():
            self.set_result(self._work())
        return super().result()
