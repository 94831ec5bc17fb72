"""The subprocess that executes a run with real databases, in its own namespaces if possible.

``python -m replication.addons.engines.run_process FOLDER FAMILY...``

It reads the plan in FOLDER, executes the given sides and writes their histories there. It reports
progress on standard output. It is PID 1 of its namespace, so when it exits for any reason, the
kernel kills all databases. It exits when its standard input closes, which means that the parent has
stopped waiting.
"""

import asyncio
import contextlib
import os
import sys
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec
import uvloop

from replication.addons.engines.attach.run import AttachedCluster
from replication.addons.engines.sandbox.namespaces import isolation_prefix
from replication.addons.engines.system import DatabaseCluster
from replication.addons.engines.transaction import TransferMode
from replication.backends.registry import load_backend
from replication.cluster import execute
from replication.cluster.process import child_environment
from replication.errors import DiskFull, ReplicationError
from replication.history import History
from replication.history.files import read_history
from replication.host.parent_watch import watch_stdin
from replication.plan.load import PLAN_FILE, read_plan
from replication.plan.plan import Plan
from replication.plan.transfers import TransferWorkload
from replication.plan.workload import named_rng
from replication.protocol import Family
from replication.runner.execute import Progress, ProgressCallback
from replication.system import System

_PROGRESS_LINE = msgspec.json.Decoder(Progress | str)  # text is the message of a DiskFull
COMMAND = sys.executable, "-m", "replication.addons.engines.run_process"
END_TIMEOUT_S = 30.0  # to stop the databases and write the histories


async def execute_with_databases(
    plan: Plan, families: Sequence[Family], folder: Path, on_progress: ProgressCallback | None
) -> Mapping[Family, History]:
    """Execute a plan in which a side is a database; in the subprocess, unless it is attached."""
    engines = [load_backend(plan.backends[family].path).engine for family in families]
    if any(engine is not None and engine.site is None for engine in engines):
        return await execute_in_subprocess(folder, families, on_progress)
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
        disks=any(fault.disk is not None and family in fault.targets for fault in plan.faults),
    )


def _transfer_mode(plan: Plan, family: Family) -> TransferMode | None:
    """Return the transfer client of a side; None unless it runs transfers as transactions."""
    if not isinstance(plan.workload, TransferWorkload) or family not in plan.transacting:
        return None
    return TransferMode.RECOMMENDED if family in plan.recommended_transfers else TransferMode.NAIVE


async def execute_in_subprocess(
    folder: Path, families: Sequence[Family], on_progress: ProgressCallback | None
) -> dict[Family, History]:
    """Execute the plan in ``folder`` in a subprocess; return each cluster's history.

    As in ``execute_both``, a cancellation ends the run early and is swallowed.
    """
    process = await asyncio.create_subprocess_exec(
        *(*isolation_prefix(), *COMMAND, str(folder), *families),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        env=child_environment(),
        start_new_session=True,  # Ctrl-C reaches only this process, which then stops the child
    )
    assert process.stdin is not None, "stdin is a pipe"
    listening = asyncio.create_task(_forward_progress(process, on_progress))
    try:
        await asyncio.shield(listening)
    except asyncio.CancelledError:
        process.stdin.close()
        await listening
        task = asyncio.current_task()
        assert task is not None, "coroutines run in tasks"
        task.uncancel()
    finally:
        if process.returncode is None:
            process.kill()
        code = await process.wait()
    if code:
        raise ReplicationError(f"the subprocess that runs the databases exited with code {code}")
    return {
        family: read_history(folder / family.value)
        for family in families
        if (folder / family.value / "history.jsonl").exists()
    }


async def _forward_progress(
    process: asyncio.subprocess.Process, on_progress: ProgressCallback | None
) -> None:
    assert process.stdout is not None, "stdout is a pipe"
    async for line in process.stdout:
        progress = _PROGRESS_LINE.decode(line)
        if isinstance(progress, str):
            raise DiskFull(progress)
        if on_progress is not None:
            on_progress(progress)
    await process.wait()


async def _execute(folder: Path, families: Sequence[Family]) -> None:
    task = asyncio.current_task()
    assert task is not None, "coroutines run in tasks"

    def on_parent_exit() -> None:
        task.cancel()
        watchdog = threading.Timer(END_TIMEOUT_S, os._exit, (1,))
        watchdog.daemon = True
        watchdog.start()

    watch_stdin(asyncio.get_running_loop(), on_parent_exit)
    plan = read_plan(folder / PLAN_FILE)
    progress_fd = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keep driver output out of the protocol

    def report_progress(progress: Progress | str) -> None:
        with contextlib.suppress(BrokenPipeError):  # the parent is gone, so shutdown follows
            os.write(progress_fd, msgspec.json.encode(progress) + b"\n")

    try:
        await execute.execute_and_save(plan, families, folder, report_progress, create_system)
    except DiskFull as error:
        report_progress(str(error))


if __name__ == "__main__":
    uvloop.run(_execute(Path(sys.argv[1]), [Family(name) for name in sys.argv[2:]]))
