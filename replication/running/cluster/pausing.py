"""Pauses and resumes a node's processes, and confirms that in /proc."""

import asyncio
import ctypes
import re
import signal
from collections.abc import Callable, Sequence
from pathlib import Path

import psutil

from replication.running.host.procfs import has_exited, process_state
from replication.system import Evidence

STATE_POLL_INTERVAL_S = 0.001


def is_stopped(pid: int) -> bool:
    """Return whether a process is stopped by a signal.

    A thread that is blocked in I/O stops when that returns, before it runs any code of its own.
    """
    state = process_state(pid)
    if state != "D":
        return state == "T"
    states = {process_state(thread) for thread in _threads(pid)}
    return states <= set("TDXZ") and ("T" in states or _has_pending_stop(pid))


async def pause_or_resume_processes(
    node: str,
    number: signal.Signals,
    list_pids: Callable[[], Sequence[int]],
    send: Callable[[Sequence[int]], None],
    timeout_s: float,
) -> Evidence:
    """Pause (SIGSTOP) or resume (SIGCONT) a node's processes, and confirm the change in /proc.

    ``list_pids`` returns the processes, the main one first. ``send`` sends them the signal.
    """
    is_pause = number == signal.SIGSTOP
    name = "paused" if is_pause else "running"
    pending = list_pids()
    try:
        async with asyncio.timeout(timeout_s):
            # Repeat, since a process may have forked just before it stopped.
            while pending:
                send(pending)
                for pid in pending:
                    if is_pause and process_state(pid) == "D":
                        _stop_each_thread(pid)
                pids = [pid for pid in list_pids() if not has_exited(pid)]
                pending = [pid for pid in pids if is_stopped(pid) != is_pause]
                if pending:
                    await asyncio.sleep(STATE_POLL_INTERVAL_S)
    except TimeoutError:
        state = process_state(pending[0])
        return Evidence(
            f"{node} (pid {pending[0]}) is not {name}: its process state is {state}", False
        )
    pids = [pid for pid in list_pids() if not has_exited(pid)]
    if not pids:
        return Evidence(f"{node} was not running", False)
    count = f", {len(pids)} processes" if len(pids) > 1 else ""
    return Evidence(f"{node} (pid {pids[0]}{count}) is {name}", True)


def _stop_each_thread(pid: int) -> None:
    """Stop a process whose main thread is blocked in I/O, as on a stalled disk.

    Linux gives a signal for the process to that thread, so the others would run until it wakes.
    """
    tgkill = getattr(ctypes.CDLL(None), "tgkill", None)  # since glibc 2.30
    if tgkill is not None:
        for thread in _threads(pid):
            tgkill(pid, thread, int(signal.SIGSTOP))


def _threads(pid: int) -> list[int]:
    try:
        return [thread.id for thread in psutil.Process(pid).threads()]
    except psutil.NoSuchProcess:
        return []


def _has_pending_stop(pid: int) -> bool:
    try:
        status = Path(f"/proc/{pid}/status").read_bytes()
    except OSError:
        return False
    masks = re.findall(rb"^(?:Sig|Shd)Pnd:\s*(\w+)", status, re.MULTILINE)
    return any(int(mask, 16) & (1 << (signal.SIGSTOP - 1)) for mask in masks)
