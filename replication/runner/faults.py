"""Fault handlers, which inject and heal each kind of fault.

A handler is an async generator (``Course``): it injects the fault before its ``yield`` and heals it
afterwards. For a momentary fault the second part follows immediately. Each part records evidence
that it worked.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from typing import Protocol, TypeAlias

from replication.plan.faults import wall_error_words
from replication.plan.model import ClockFault, DiskEffect, FaultKind, LinkRule, PlannedFault
from replication.plan.units import duration_text
from replication.protocol import NodeId
from replication.runner.node_state import Machine
from replication.system import Evidence, Link, NoAnswer, System

Course: TypeAlias = AsyncGenerator[None, None]


class Note(Protocol):
    """Collects evidence."""

    def __call__(self, *evidence: Evidence) -> None:
        """Add to the evidence of the fault."""


HandlerFunction: TypeAlias = Callable[[Machine, PlannedFault, Note], Course]

HANDLERS: dict[FaultKind, HandlerFunction] = {}  # of the faults that affect nodes


def handles(kind: FaultKind) -> Callable[[HandlerFunction], HandlerFunction]:
    """Return a decorator that registers a function as the handler of a node fault."""

    def register(handler: HandlerFunction) -> HandlerFunction:
        assert kind not in HANDLERS, f'fault kind "{kind}" has two handlers'
        HANDLERS[kind] = handler
        return handler

    return register


@handles(FaultKind.KILL)
async def kill(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Kill the process; restart it when the fault ends."""
    machine.keep_down(fault.number)
    note(await machine.system.kill(machine.node))
    yield
    note(*await machine.bring_back(fault.number))


@handles(FaultKind.STOP)
async def stop(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Shut the node down gracefully; start it again when the fault ends."""
    machine.keep_down(fault.number)
    if machine.system.is_running(machine.node):
        note(await machine.system.terminate(machine.node))
    else:
        note(Evidence(f"{machine.node} was not running", False))
    yield
    note(*await machine.bring_back(fault.number))


@handles(FaultKind.WIPE)
async def wipe(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Kill the process and erase its disk; restart it empty when the fault ends."""
    machine.keep_down(fault.number)
    note(await machine.system.kill(machine.node))
    note(await machine.system.wipe(machine.node))
    yield
    note(*await machine.bring_back(fault.number))


@handles(FaultKind.RESTART)
async def restart(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Shut the node down gracefully and restart it immediately."""
    if not machine.system.is_running(machine.node):
        note(Evidence(f"{machine.node} was not running", False))
        return
    note(await machine.system.terminate(machine.node))
    yield
    note(*await machine.bring_back(fault.number))


@handles(FaultKind.PAUSE)
async def pause(machine: Machine, _: PlannedFault, note: Note) -> Course:
    """Suspend the process; resume it when the fault ends."""
    note(await machine.system.pause(machine.node))
    yield
    note(await machine.system.resume(machine.node))


@handles(FaultKind.STUTTER)
async def stutter(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Pause the process repeatedly, like long garbage collections or a noisy neighbour."""
    stops = 0

    async def pause_repeatedly() -> None:
        nonlocal stops
        while True:
            async with machine.busy:
                if (await machine.system.pause(machine.node)).shown:
                    await asyncio.sleep(fault.delay_ns / 1e9)
                    stops += (await machine.system.resume(machine.node)).shown
            await asyncio.sleep(fault.delay_ns / 1e9)

    stuttering = asyncio.create_task(pause_repeatedly())
    yield
    # The caller holds ``machine.busy`` while healing, so the process is not paused now.
    stuttering.cancel()
    await asyncio.wait((stuttering,))
    if not stuttering.cancelled():
        stuttering.result()
    message = f"{machine.node} was paused {stops} times for {duration_text(fault.delay_ns)}"
    note(Evidence(message, stops > 0))


@handles(FaultKind.CLOCK)
async def clock(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Skew the node's clocks; correct them when the fault ends."""
    skew = fault.clock
    assert skew is not None, "a clock fault has an offset or a drift"
    errors_ns = await machine.set_clock(fault.number, skew)
    note(_clock_evidence(machine.node, errors_ns, skew, healed=False))
    yield
    errors_ns = await machine.set_clock(fault.number, None)
    note(_clock_evidence(machine.node, errors_ns, skew, healed=True))


def _clock_evidence(
    node: NodeId, errors_ns: tuple[int, int] | NoAnswer, fault: ClockFault, *, healed: bool
) -> Evidence:
    if isinstance(errors_ns, NoAnswer):
        return Evidence(str(errors_ns), False)
    before_ns, after_ns = errors_ns
    if not healed:
        shown = not fault.offset_ns or (after_ns - before_ns) * fault.offset_ns > 0
    else:
        # Drift is visible as accumulated error; a strobing clock may be correct at this instant.
        shown = not fault.drift_ppm or before_ns != 0
    before, after = wall_error_words(before_ns), wall_error_words(after_ns)
    when = "again" if healed else "now"
    return Evidence(f"the wall clock of {node} was {before} and is {after} {when}", shown)


async def delay_syncs(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Slow down or stall every sync."""
    assert fault.disk is not None, "a disk fault has an effect"
    before = await machine.set_disk(fault.number, fault.disk)
    yield
    after = await machine.set_disk(fault.number, None)
    if isinstance(before, NoAnswer) or isinstance(after, NoAnswer):
        note(Evidence(str(before if isinstance(before, NoAnswer) else after), False))
        return
    if fault.disk.effect is DiskEffect.STALL:
        count, effect = after.stalled - before.stalled, "were blocked"
    else:
        count = after.slowed - before.slowed
        effect = f"took {duration_text(fault.disk.slow_ns)} longer"
    note(Evidence(f"{count} syncs of {machine.node} {effect}", count > 0))


async def fill_disk(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Fail every write, which makes most nodes exit; then free the disk and restart the node."""
    before = await machine.set_disk(fault.number, fault.disk)
    yield
    after = await machine.set_disk(fault.number, None)
    if machine.system.is_running(machine.node):
        refused = 0
        if not isinstance(before, NoAnswer) and not isinstance(after, NoAnswer):
            refused = after.refused - before.refused
        message = f"{machine.node} wrote nothing while its disk was full"
        if refused:
            message = f"the full disk of {machine.node} refused {refused} writes"
        note(Evidence(message, refused > 0))
    else:
        note(machine.system.refused_write(machine.node))
        note(*await machine.bring_back(fault.number))


async def cut_power(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Kill the process and drop its unsynced writes; restart it when the fault ends."""
    assert fault.disk is not None, "a disk fault has an effect"
    machine.keep_down(fault.number)
    note(*await machine.system.cut_power(machine.node, torn=fault.disk.torn))
    yield
    note(*await machine.bring_back(fault.number))


_DISKS = {
    DiskEffect.SLOW: delay_syncs,
    DiskEffect.STALL: delay_syncs,
    DiskEffect.FULL: fill_disk,
    DiskEffect.LOSE_UNSYNCED: cut_power,
}


@handles(FaultKind.DISK)
def disk_fault(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Return the handler for the effect of a disk fault."""
    assert fault.disk is not None, "a disk fault has an effect"
    return _DISKS[fault.disk.effect](machine, fault, note)


def course(machine: Machine, fault: PlannedFault, note: Note) -> Course:
    """Return the handler of a fault on ``machine``, not yet started."""
    return HANDLERS[fault.kind](machine, fault, note)


LINKS_NAMED_MAX = 6


class Links:
    """The link rules of one system: each fault adds its own and removes them when healed."""

    def __init__(self, system: System, clients: Iterable[str]) -> None:
        self._system = system
        self._clients = frozenset(clients)
        self._rules: dict[int, Sequence[LinkRule]] = {}
        self._changing = asyncio.Lock()

    async def add(self, number: int, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Add rules; return the system's evidence once they apply on every node."""
        async with self._changing:
            self._rules[number] = rules
            return await self._apply()

    async def strike(self, number: int, rules: Sequence[LinkRule], note: Note) -> Course:
        """Apply rules; when the fault ends, remove them and record the affected messages."""
        if not rules:
            note(Evidence("no link was affected", False))
            return
        verb = rules[0].verb
        links = sorted({(rule.source, rule.destination) for rule in rules})
        before = await self._system.struck(verb, links)
        evidence = await self.add(number, rules)
        note(*evidence)
        yield
        after = await self._system.struck(verb, links)
        async with self._changing:
            del self._rules[number]
            note(*await self._apply())
        counts = {link: after[link] - before[link] for link in links}
        if not evidence:
            note(self._evidence(verb, counts))

    async def _apply(self) -> Sequence[Evidence]:
        rules = [rule for rules in self._rules.values() for rule in rules]
        return await self._system.set_links(rules)

    def _evidence(self, verb: str, counts: Mapping[Link, int]) -> Evidence:
        affected = {link: count for link, count in counts.items() if count > 0}
        if not affected:
            return Evidence(f"no message was {verb} on {len(counts)} links", False)
        between = sum(count for link, count in affected.items() if self._clients.isdisjoint(link))
        with_clients = sum(affected.values()) - between
        busiest = sorted(affected, key=lambda link: -affected[link])[:LINKS_NAMED_MAX]
        named = ", ".join(f"{source} to {to}: {affected[source, to]}" for source, to in busiest)
        message = f"{between} messages between nodes"
        if with_clients:
            message += f" and {with_clients} between clients and nodes"
        return Evidence(
            f"{message} {verb} on {len(affected)} of {len(counts)} links ({named})", True
        )
