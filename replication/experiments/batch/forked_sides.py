"""Simulates and analyses the two sides of one run on two cores.

The leaderless side needs only the faults of the leader side. So a child process simulates the
leader side, and this process starts the other one as soon as the last fault has been injected. The
child is forked, because a new interpreter would spend most of the gain on imports.
"""

import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from multiprocessing import get_context
from typing import TYPE_CHECKING

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings
from replication.experiments.batch.source_files import PROJECT_PACKAGES
from replication.history import History
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.util.garbage_collection import gc_paused
from replication.util.portability import (
    can_fork_to_another_core,
    defer_interrupts,
    die_with_launcher,
    sigterm_interrupts,
)

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

AnalysedSide = tuple[History, SideFindings]


def can_fork_sides(plan: Plan) -> bool:
    """Return whether ``simulate_forked`` can run the plan.

    A user's protocol stays in this process, where its output is in order and a debugger works.
    """
    packages = {choice.path.partition(".")[0] for choice in plan.backends.values()}
    return packages <= {*PROJECT_PACKAGES} and can_fork_to_another_core()


@gc_paused()
def simulate_forked(
    plan: Plan, while_waiting: Callable[[], None]
) -> dict[Family, AnalysedSide] | None:
    """Return the histories of ``simulate_both``, each with its findings.

    Return None if the child gave no result. The caller then simulates in its own process, which
    also raises any error there. ``while_waiting`` is called before the leaderless side can start.
    """
    assert sys.platform == "linux"
    context = get_context("fork")
    receiver, sender = context.Pipe(duplex=False)
    child = context.Process(target=_simulate_leader_side, args=(plan, sender))
    with receiver:
        # Signals wait until the child has installed its handlers.
        defer_interrupts(True)
        try:
            with sender:
                child.start()
        except OSError:
            return None
        finally:
            defer_interrupts(False)
        try:
            return _collect_sides(plan, receiver, while_waiting, child.terminate)
        except EOFError:
            return None
        finally:
            child.kill()
            child.join()


def _collect_sides(
    plan: Plan,
    receiver: "Connection",
    while_waiting: Callable[[], None],
    interrupt_child: Callable[[], None],
) -> dict[Family, AnalysedSide]:
    second: dict[Family, AnalysedSide] = {}
    faults, is_interrupted = None, False
    try:
        while_waiting()
        faults = receiver.recv()
        history = simulate(plan, Family.LEADERLESS, resolved=faults, closely=True).history
        if history.interrupted:
            is_interrupted = True
            interrupt_child()
        second[Family.LEADERLESS] = history, analyse(history, time.perf_counter)
        receiver.poll(None)
    except KeyboardInterrupt:
        is_interrupted = True
        interrupt_child()
    try:
        if faults is None:
            receiver.recv()
        history, findings = receiver.recv()
    except EOFError:
        if is_interrupted:
            raise KeyboardInterrupt from None
        raise
    if history.interrupted or history.problems:
        return {Family.LEADER: (history, findings)}
    if is_interrupted and not any(side.interrupted for _, side in second.values()):
        raise KeyboardInterrupt
    return {Family.LEADER: (history, findings), **second}


def _simulate_leader_side(plan: Plan, sender: "Connection") -> None:
    """Send the resolved faults, and then the history with its findings.

    Only the parent interrupts this process, with SIGTERM, and only while it simulates.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: None)  # SIG_IGN would discard a waiting signal
    die_with_launcher()
    with suppress(Exception, KeyboardInterrupt):
        with sigterm_interrupts():
            defer_interrupts(False)
            history = simulate(plan, Family.LEADER, closely=True, on_resolved=sender.send).history
        sender.send((history, analyse(history, time.perf_counter)))
