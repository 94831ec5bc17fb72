"""Runs clusters at the same time, each with a ``driver`` process of its own.

This process only coordinates. It starts all workloads together, and passes the nodes that a
fault hits in one cluster on to the clusters that follow it. It also starts each slice of a load.
When one cluster fails, the others keep running.
"""

import asyncio
import socket
import subprocess
import sys
import time
from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection

from replication.backends.registry import load_addon
from replication.errors import ReplicationError
from replication.running.cluster.driver_messages import Job, SideResult, watch_connection
from replication.running.runner.execute import Progress, ProgressCallback
from replication.running.runner.lockstep import FaultTarget, Proceed, Ready, Start, Waiting
from replication.util.module_path import child_environment

# Not ``multiprocessing``, which would execute the user's script again.
COMMAND = sys.executable, "-m", "replication.running.cluster.driver"
LEAD_IN_NS = 60_000_000  # for all drivers to receive their start time

SideOutcome = SideResult | ReplicationError | OSError


class DriverProcess:
    """The parent's end of a driver process."""

    def __init__(self, *, for_database: bool) -> None:
        self.for_database = for_database
        self.cluster: Hashable = None  # the identity of the cluster that it was asked to keep
        command = load_addon("engines.run_process:driver_command")() if for_database else COMMAND
        ours, theirs = socket.socketpair()
        with ours, theirs:
            self._process = subprocess.Popen(
                command,
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                env=child_environment(),
                # Ctrl-C reaches only this process, which then stops the driver.
                start_new_session=True,
            )
            self.connection = Connection(ours.detach())

    @property
    def is_alive(self) -> bool:
        return self._process.poll() is None

    def send(self, message: Job | Start | Proceed | FaultTarget | None) -> None:
        with suppress(OSError):  # its exit shows when the connection is read
            self.connection.send(message)

    def stop(self) -> None:
        """Ask the process to interrupt its run, stop its nodes and exit."""
        self.send(None)

    def close(self) -> int:
        """Stop the process, and return its exit code."""
        self.stop()
        self.connection.close()
        self.cluster = None
        return self._process.wait()


@dataclass(eq=False, slots=True)
class Assignment:
    """A job, and the process that executes it."""

    driver: DriverProcess
    job: Job
    on_progress: ProgressCallback
    source: "Assignment | None" = None  # chooses the nodes of ``job.followed_faults``
    start_offset_ns: int = 0  # see ``batch.start_offsets``


async def execute_together(
    assignments: Sequence[Assignment],
) -> tuple[list[SideOutcome | None], bool]:
    """Return the outcome of each job, and whether a cancellation (Ctrl-C) has ended them early.

    A job that fails leaves the others running. One that was interrupted before it began has None.
    """
    inbox: asyncio.Queue[tuple[Assignment, object]] = asyncio.Queue()

    def deliver(sender: Assignment, message: object) -> None:
        inbox.put_nowait((sender, message))

    for each in assignments:
        watch_connection(each.driver.connection, partial(deliver, each))
    coordinator = _Coordinator(assignments)
    coordinator.send_jobs()
    try:
        while len(coordinator.outcomes) < len(assignments):
            try:
                coordinator.receive(*await inbox.get())
            except asyncio.CancelledError:
                task = asyncio.current_task()
                assert task is not None, "coroutines run in tasks"
                task.uncancel()
                coordinator.interrupt()
    finally:
        for each in assignments:
            if not each.driver.connection.closed:
                asyncio.get_running_loop().remove_reader(each.driver.connection.fileno())
    return [coordinator.outcomes[each] for each in assignments], coordinator.is_interrupted


class _Coordinator:
    def __init__(self, assignments: Sequence[Assignment]) -> None:
        self.outcomes: dict[Assignment, SideOutcome | None] = {}
        self.is_interrupted = False
        self._assignments = assignments
        self._starting = set(assignments)
        self._unsent = [*assignments]
        self._waiting: dict[Assignment, Waiting] = {}  # in the order of their arrival

    def send_jobs(self) -> None:
        """Start the new clusters first, or the runs on the others would count idle traffic."""
        awaits_new_cluster = any(not each.job.reuses_cluster for each in self._starting)
        for each in [*self._unsent]:
            if not (each.job.reuses_cluster and awaits_new_cluster):
                self._unsent.remove(each)
                each.driver.send(each.job)

    def interrupt(self) -> None:
        self.is_interrupted, self._unsent = True, []
        for each in self._assignments:
            each.driver.stop()

    def receive(self, sender: Assignment, message: object) -> None:
        match message:
            case Progress():
                try:
                    sender.on_progress(message)
                except KeyboardInterrupt:
                    self.interrupt()
            case Ready():
                self._stop_waiting_for(sender)
            case Waiting():
                self._waiting[sender] = message
                self._start_slice()
            case FaultTarget():
                for follower in self._followers(sender):
                    follower.driver.send(message)
            case SideResult() | ReplicationError() | OSError():
                self._finish(sender, message)
            case None if sender not in self.outcomes:
                code, family = sender.driver.close(), sender.job.family.adjective
                problem = f"the load generator of the {family} cluster exited with code {code}"
                self._finish(sender, None if self.is_interrupted else ReplicationError(problem))

    def _followers(self, source: Assignment) -> list[Assignment]:
        return [each for each in self._assignments if each.source is source]

    def _stop_waiting_for(self, assignment: Assignment) -> None:
        was_last = self._starting == {assignment}
        self._starting.discard(assignment)
        self.send_jobs()
        if was_last:
            start_ns = time.monotonic_ns() + LEAD_IN_NS
            for each in self._assignments:
                each.driver.send(Start(start_ns + each.start_offset_ns))
        if not self._starting:
            self._release_followers()

    def _release_followers(self) -> None:
        """Let the clusters whose source has ended choose the nodes of their faults themselves."""
        for each in self._assignments:
            if each.source in self.outcomes and each not in self.outcomes:
                for number in each.job.followed_faults:
                    each.driver.send(FaultTarget(number, None))

    def _finish(self, assignment: Assignment, outcome: SideOutcome | None) -> None:
        self.outcomes[assignment] = outcome
        self._waiting.pop(assignment, None)
        self._stop_waiting_for(assignment)
        self._start_slice()

    def _start_slice(self) -> None:
        """Once no cluster has load, let the first that needs the machine proceed, or else all."""
        if len(self._waiting) + len(self.outcomes) < len(self._assignments):
            return
        in_line = [each for each, message in self._waiting.items() if message.needs_machine]
        for each in in_line[:1] or [*self._waiting]:
            del self._waiting[each]
            each.driver.send(Proceed())
