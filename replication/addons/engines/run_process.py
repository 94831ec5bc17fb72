"""The subprocess that executes runs with real databases, in its own namespaces if possible.

``python -m replication.addons.engines.run_process [CLUSTERS]``

Each line on its standard input names a run's folder and sides. It reads the plan in that folder,
executes the sides, writes their histories there, and reports progress on standard output. With the
folder CLUSTERS, it keeps a cluster running there for the next run.

It is PID 1 of its namespace, so when it exits for any reason, the kernel kills all databases. It
exits when its standard input closes, which means that the parent has stopped waiting.
"""

import asyncio
import contextlib
import os
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import mkdtemp

import msgspec
import uvloop

from replication.addons.engines.attach.run import AttachedCluster
from replication.addons.engines.reuse import ReusedCluster, left_cluster_healthy
from replication.addons.engines.sandbox.namespaces import enable_loopback, isolation_prefix
from replication.addons.engines.system import DatabaseCluster
from replication.addons.engines.transaction import TransferMode
from replication.backends.registry import load_backend
from replication.cluster import execute
from replication.cluster.process import child_environment
from replication.errors import DiskFull, ReplicationError
from replication.history import History
from replication.history.files import read_history
from replication.plan.load import PLAN_FILE, read_plan
from replication.plan.plan import Plan
from replication.plan.transfers import TransferWorkload
from replication.plan.workload import named_rng
from replication.protocol import Family
from replication.runner.execute import Progress, ProgressCallback
from replication.system import System

_REQUEST_LINE = msgspec.json.Decoder(tuple[str, list[Family]])
# Text is the message of a DiskFull, and None ends the run.
_PROGRESS_LINE = msgspec.json.Decoder(Progress | str | None)
COMMAND = sys.executable, "-m", "replication.addons.engines.run_process"
END_TIMEOUT_S = 30.0  # to stop the databases and write the histories


async def execute_with_databases(
    plan: Plan, families: Sequence[Family], folder: Path, on_progress: ProgressCallback | None
) -> Mapping[Family, History]:
    """Execute a plan in which a side is a database; in the subprocess, unless it is attached."""
    engines = [load_backend(plan.backends[family].path).engine for family in families]
    if any(engine is not None and engine.site is None for engine in engines):
        with DatabaseProcess() as process:
            return await process(plan, families, folder, on_progress)
    return await execute.execute_and_save(plan, families, folder, on_progress, create_system)


def create_system(plan: Plan, family: Family, folder: Path) -> System:
    """Create, but do not start, the cluster of one side, which may be a real database."""
    choice = plan.backends[family]
    engine = load_backend(choice.path).engine
    if engine is None:
        return execute.create_system(plan, family, folder)
    system_type = DatabaseCluster if engine.site is None else AttachedCluster
    return system_type(
        plan.nodes,
        choice,
        folder / family.value,
        named_rng(plan.seed, "wires", family.value),
        transacting=family in plan.transacting,
        transfer_mode=_transfer_mode(plan, family),
        disks=plan.has_disk_faults(family),
    )


def _transfer_mode(plan: Plan, family: Family) -> TransferMode | None:
    """Return the transfer client of a side; None unless it runs transfers as transactions."""
    if not isinstance(plan.workload, TransferWorkload) or family not in plan.transacting:
        return None
    return TransferMode.RECOMMENDED if family in plan.recommended_transfers else TransferMode.NAIVE


class DatabaseProcess:
    """The parent's end of the subprocess. Calling it executes a run; leaving ``with`` ends it."""

    def __init__(self, clusters: Path | None = None) -> None:
        """With ``clusters``, all runs must have one side and the same ``cluster_identity``."""
        self._arguments = [str(clusters)] if clusters else []
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "DatabaseProcess":
        return self

    def __exit__(self, *_: object) -> None:
        if self._process is not None:
            process, self._process = self._process, None
            process.communicate()

    def _spawn(self) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            [*isolation_prefix(), *COMMAND, *self._arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
            env=child_environment(),
            start_new_session=True,  # Ctrl-C reaches only this process, which then stops the child
        )

    async def __call__(
        self,
        plan: Plan,
        families: Sequence[Family],
        folder: Path,
        on_progress: ProgressCallback | None,
    ) -> dict[Family, History]:
        """Execute the plan in ``folder``; return each cluster's history.

        As in ``execute_both``, a cancellation ends the run early and is swallowed, and the last
        history is marked as interrupted. Without any history, it raises KeyboardInterrupt.
        """
        process = self._process = self._process or self._spawn()
        assert process.stdin is not None, "stdin is a pipe"
        assert process.stdout is not None, "stdout is a pipe"
        with contextlib.suppress(BrokenPipeError):  # the exit code is reported below
            process.stdin.write(msgspec.json.encode((str(folder), families)) + b"\n")
        listening = asyncio.create_task(_forward_progress(process.stdout.fileno(), on_progress))
        interrupted = False
        try:
            if not await asyncio.shield(listening):
                self.__exit__()
                code = process.returncode
                message = f"the subprocess that runs the databases exited with code {code}"
                raise ReplicationError(message)
        except asyncio.CancelledError:
            interrupted = True
            process.stdin.close()
            process.stdin = None
            await listening
            task = asyncio.current_task()
            assert task is not None, "coroutines run in tasks"
            task.uncancel()
        histories = {
            family: read_history(folder / family.value)
            for family in families
            if (folder / family.value / "history.jsonl").exists()
        }
        # The child cannot tell if the signal came before its run began or after it ended.
        if interrupted and not histories:
            raise KeyboardInterrupt
        if interrupted:
            histories[[*histories][-1]].interrupted = True
        return histories


async def _open_reader(descriptor: int) -> tuple[asyncio.StreamReader, asyncio.BaseTransport]:
    """Return a reader of a pipe, and a transport whose ``close`` leaves the pipe open."""
    reader, pipe = asyncio.StreamReader(), os.fdopen(os.dup(descriptor), "rb")
    connect = asyncio.get_running_loop().connect_read_pipe
    transport, _ = await connect(lambda: asyncio.StreamReaderProtocol(reader), pipe)
    return reader, transport


async def _forward_progress(descriptor: int, on_progress: ProgressCallback | None) -> bool:
    """Return True when the run has ended, and False if the subprocess exits first."""
    reader, transport = await _open_reader(descriptor)
    with contextlib.closing(transport):
        async for line in reader:
            progress = _PROGRESS_LINE.decode(line)
            if progress is None:
                return True
            if isinstance(progress, str):
                raise DiskFull(progress)
            if on_progress is not None:
                on_progress(progress)
    return False


class _Server:
    """The child's end: executes the requested runs one after another."""

    def __init__(self, clusters: Path | None) -> None:
        self._clusters = clusters
        self._cluster: ReusedCluster | None = None
        self._progress_fd = os.dup(sys.stdout.fileno())
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keep driver output out of the protocol

    async def serve(self) -> None:
        requests, _ = await _open_reader(sys.stdin.fileno())
        runs: list[asyncio.Task[None]] = []
        async for line in requests:
            folder, families = _REQUEST_LINE.decode(line)
            runs = [asyncio.create_task(self._execute(Path(folder), families))]
        watchdog = threading.Timer(END_TIMEOUT_S, os._exit, (1,))
        watchdog.daemon = True
        watchdog.start()
        for run in runs:
            run.cancel()
            await asyncio.wait([run])
        await self._shut_down()

    async def _execute(self, folder: Path, families: Sequence[Family]) -> None:
        create = self._reused_cluster if self._clusters else create_system
        try:
            plan = read_plan(folder / PLAN_FILE)
            histories = await execute.execute_and_save(plan, families, folder, self._report, create)
            if not all(map(left_cluster_healthy, histories.values())):
                await self._shut_down()
        except DiskFull as error:
            self._report(str(error))
        except Exception:
            # The parent waits for this run, so the process must not wait for the next one.
            sys.excepthook(*sys.exc_info())
            os._exit(1)
        self._report(None)

    def _reused_cluster(self, plan: Plan, family: Family, folder: Path) -> System:
        choice, rng = plan.backends[family], named_rng(plan.seed, "wires", family.value)
        if self._cluster is None:
            assert self._clusters is not None, "clusters are kept"
            self._clusters.mkdir(exist_ok=True)
            nodes = mkdtemp(prefix=f"{load_backend(choice.path).name}-", dir=self._clusters)
            self._cluster = ReusedCluster(plan.nodes, choice, Path(nodes), rng)
        else:
            self._cluster.begin_run(choice, rng)
        return self._cluster

    async def _shut_down(self) -> None:
        if self._cluster is not None:
            await self._cluster.shut_down()
            self._cluster = None

    def _report(self, progress: Progress | str | None) -> None:
        with contextlib.suppress(BrokenPipeError):  # the parent is gone, so shutdown follows
            os.write(self._progress_fd, msgspec.json.encode(progress) + b"\n")


if __name__ == "__main__":
    enable_loopback()
    uvloop.run(_Server(Path(sys.argv[1]) if sys.argv[1:] else None).serve())
