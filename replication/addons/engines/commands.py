"""Starts subprocesses on the event loop. A cancelled call leaves no process behind."""

import asyncio
import contextlib
import os
import signal
from collections.abc import Mapping
from pathlib import Path
from subprocess import CompletedProcess
from tempfile import TemporaryFile
from types import MappingProxyType
from typing import Any

from replication.addons.engines.sandbox.environment import clean_environment
from replication.running.cluster.cpu_contention import process_tree
from replication.running.cluster.process import process_state
from replication.util.tasks import await_to_completion

POLL_S = 0.001


async def start_subprocess(*command: str, **options: Any) -> asyncio.subprocess.Process:
    """Start a process, with the ``options`` of ``asyncio.create_subprocess_exec``.

    If that function is cancelled, it kills the process but not the children that it already has.
    This one kills them all. The caller must take charge of the process before its next ``await``.
    """
    starting = asyncio.create_task(asyncio.create_subprocess_exec(*command, **options))  # noqa: TID251
    try:
        return await await_to_completion(starting)
    except asyncio.CancelledError:
        if not starting.cancelled() and starting.exception() is None:
            await _kill_process_tree(starting.result())
        raise


async def run_subprocess(
    *command: str,
    stdin_text: str = "",
    folder: Path | None = None,
    environment: Mapping[str, str] = MappingProxyType({}),
) -> CompletedProcess[str]:
    """Run a command to completion. ``environment`` is added to ``clean_environment``."""
    # Input comes from a file: with a pipe, uvloop raises RuntimeError if the program exits before
    # all input is written, even if the input is empty.
    with TemporaryFile() as file:
        file.write(stdin_text.encode())
        file.seek(0)
        process = await start_subprocess(
            *command,
            stdin=file if stdin_text else asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            cwd=folder,
            env=clean_environment(environment),
            start_new_session=True,  # its own process group, so that one signal reaches all of it
        )
    try:
        stdout, stderr = await process.communicate()
    except BaseException:
        await _kill_process_tree(process)
        raise
    assert process.returncode is not None, "the process has exited"
    output, errors = stdout.decode(errors="replace"), stderr.decode(errors="replace")
    return CompletedProcess(command, process.returncode, output, errors)


async def _kill_process_tree(process: asyncio.subprocess.Process) -> None:
    """Kill a process and all its descendants, and wait until they have all exited."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGSTOP)  # so that none forks while they are being listed
    # Once the process has been reaped, its id may belong to another one.
    pids = list(process_tree(process.pid)) if process.returncode is None else []
    for pid in (*pids, -process.pid):  # including orphans in its process group
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    await process.wait()
    while any(process_state(pid) not in "XZ" for pid in pids):  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)
