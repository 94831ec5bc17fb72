"""A driver process: it runs the workload and the faults of one cluster at a time.

``python -m replication.running.cluster.driver``

Its standard input is a socket to the parent (``together``), which carries pickled messages. For
each ``Job`` it sends progress, the messages of ``runner.lockstep``, and finally a history or an
error. None, or the parent's death, interrupts the run, stops the nodes and ends the process.
"""

import asyncio
import gc
import io
import os
import sys
import threading
from contextlib import redirect_stderr, suppress
from multiprocessing.connection import Connection
from pathlib import Path
from tempfile import mkdtemp
from typing import NoReturn

import uvloop

from replication.backends.registry import load_addon, load_backend
from replication.errors import ReplicationError
from replication.plan.plan import Plan
from replication.running.cluster.driver_messages import Job, SideResult, watch_connection
from replication.running.cluster.execute import create_system, execute_side
from replication.running.cluster.fork_servers import keeping_fork_servers
from replication.running.cluster.reuse import ReusableSystem, ReusedProcessSystem, has_recovered
from replication.running.runner.lockstep import FaultTarget, Lockstep, Proceed, Start

END_TIMEOUT_S = 30.0  # to stop the nodes and write the history


class _Driver:
    def __init__(self, parent: Connection) -> None:
        self._parent = parent
        self._ending = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._lockstep = Lockstep(self._send, ())
        self._cluster: ReusableSystem | None = None
        self._earlier_runs = 0  # of that cluster

    async def serve(self) -> None:
        watch_connection(self._parent, self._receive)
        await self._ending.wait()
        threading.Timer(END_TIMEOUT_S, os._exit, (1,)).start()
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])
        await self._shut_down()

    def _receive(self, message: Job | Start | Proceed | FaultTarget | None) -> None:
        if message is None:
            self._ending.set()
        elif isinstance(message, Job):
            self._lockstep = Lockstep(self._send, message.followed_faults, message.takes_turns)
            self._task = asyncio.create_task(self._answer(message))
        else:
            self._lockstep.receive(message)

    def _send(self, message: object) -> None:
        with suppress(ConnectionError):  # the parent is gone, so the shutdown follows
            self._parent.send(message)

    async def _answer(self, job: Job) -> None:
        try:
            self._send(await self._execute(job))
        except (ReplicationError, OSError) as error:
            self._send(error)
        except Exception:
            sys.excepthook(*sys.exc_info())
            os._exit(1)

    async def _execute(self, job: Job) -> SideResult:
        # The parent has printed the warnings about the scenario and the backend.
        with redirect_stderr(io.StringIO()):
            plan = job.plan or _read_plan(job.folder)
            load_backend(plan.backends[job.family].path)
        await self._prepare_cluster(plan, job)
        result = await execute_side(
            plan,
            job.family,
            self._cluster or create_system(plan, job.family, job.folder, job.cores),
            job.folder,
            job.earlier,
            self._send,
            lockstep=self._lockstep,
            concurrent_with=job.concurrent_with,
            earlier_runs=self._earlier_runs,
        )
        if not (job.clusters and has_recovered(result.history)):
            # An interruption must not cost the finished run.
            with suppress(asyncio.CancelledError):
                await self._shut_down()
        return result

    async def _prepare_cluster(self, plan: Plan, job: Job) -> None:
        """Keep the cluster if it fits and still serves; create one if a later run will need it."""
        cluster = self._cluster if job.reuses_cluster else None
        if cluster and not (await cluster.unavailability_reason(plan.nodes) or cluster.failures):
            self._earlier_runs += 1
            cluster.begin_run(plan, job.family, self._earlier_runs + 1)
            return
        await self._shut_down()
        if job.clusters:
            backend = load_backend(plan.backends[job.family].path)
            job.clusters.mkdir(exist_ok=True)
            folder = Path(mkdtemp(prefix=f"{backend.name}-", dir=job.clusters))
            create = backend.engine and load_addon("engines.reuse:ReusedCluster")
            self._cluster = (create or ReusedProcessSystem)(plan, job.family, folder)

    async def _shut_down(self) -> None:
        cluster, self._cluster, self._earlier_runs = self._cluster, None, 0
        if cluster is not None:
            await cluster.shut_down()


def _read_plan(folder: Path) -> Plan:
    from replication.plan.load import PLAN_FILE, read_plan  # slow to import

    return read_plan(folder / PLAN_FILE)


def main() -> NoReturn:
    parent = Connection(os.dup(sys.stdin.fileno()))
    # No node may inherit the socket, and a database's driver may not print among the results.
    os.dup2(os.open(os.devnull, os.O_RDONLY), sys.stdin.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    gc.freeze()

    async def serve() -> None:
        with keeping_fork_servers():
            await _Driver(parent).serve()

    uvloop.run(serve())
    # Everything has ended. Finalising the interpreter would only cost time.
    os._exit(0)


if __name__ == "__main__":
    main()
