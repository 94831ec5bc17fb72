"""Fault handlers, which inject and heal each kind of fault.

A handler is an async generator (``FaultHandler``): it injects the fault before its ``yield`` and
heals it afterwards. For a momentary fault the second part follows immediately. Each part records
evidence that it worked by calling ``note``. The parameter ``machine`` derives the target node's
state from its active faults, so a handler changes the node only through it.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from inspect import iscoroutinefunction
from typing import Protocol, TypeAlias

from replication.plan.faults import describe_clock_error
from replication.plan.model import ClockFault, DiskEffect, FaultKind, LinkRule, PlannedFault
from replication.plan.units import duration_text
from replication.protocol import NodeId
from replication.running.runner.node_state import NodeFaultState
from replication.system import Evidence, Link, NoAnswer, System
from replication.wording.phrases import pluralize

FaultHandler: TypeAlias = AsyncGenerator[None, None]


class EvidenceRecorder(Protocol):
    """The callback through which a handler records whether its fault took effect."""

    def __call__(self, *evidence: Evidence) -> None:
        """Add these observations to the record of the fault."""


HandlerFunction: TypeAlias = Callable[
    [NodeFaultState, PlannedFault, EvidenceRecorder], FaultHandler
]

HANDLERS: dict[FaultKind, HandlerFunction] = {}  # of the faults that affect nodes


def handles(kind: FaultKind) -> Callable[[HandlerFunction], HandlerFunction]:
    """Return a decorator that registers a function as the handler of a node fault."""

    def register(handler: HandlerFunction) -> HandlerFunction:
        assert kind not in HANDLERS, f'fault kind "{kind}" has two handlers'
        if iscoroutinefunction(handler):
            raise NotImplementedError(
                f'fault kind "{kind}" has no `yield` in its handler, between injecting and healing'
            )
        HANDLERS[kind] = handler
        return handler

    return register


@handles(FaultKind.KILL)
async def kill(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Kill the process; restart it when the fault ends."""
    machine.keep_down(fault.number)
    note(await machine.kill())
    yield
    note(*await machine.release_and_restart(fault.number))


@handles(FaultKind.STOP)
async def stop(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Shut the node down gracefully; restart it when the fault ends."""
    machine.keep_down(fault.number)
    note(await machine.shut_down())
    yield
    note(*await machine.release_and_restart(fault.number))


@handles(FaultKind.WIPE)
async def wipe(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Kill the process and erase its disk; restart it empty when the fault ends."""
    machine.keep_down(fault.number)
    note(await machine.kill())
    note(await machine.wipe())
    yield
    note(*await machine.release_and_restart(fault.number))


@handles(FaultKind.RESTART)
async def restart(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Shut the node down gracefully and restart it immediately."""
    note(await machine.shut_down())
    yield
    note(*await machine.release_and_restart(fault.number))


@handles(FaultKind.PAUSE)
async def pause(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Suspend the process; resume it when the fault ends."""
    note(*await machine.pause(fault.number))
    yield
    note(*await machine.resume(fault.number))


@handles(FaultKind.STUTTER)
async def stutter(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Pause the process repeatedly, like long garbage collections or a noisy neighbour."""
    stops, is_paused = 0, False

    async def resume() -> None:
        nonlocal stops, is_paused
        evidence = await machine.resume(fault.number)
        stops += is_paused and all(each.confirmed for each in evidence)
        is_paused = False

    async def pause_repeatedly() -> None:
        nonlocal is_paused
        while True:
            async with machine.lock:
                is_paused = await machine.pause_briefly(fault.number)
            await asyncio.sleep(fault.delay_ns / 1e9)
            async with machine.lock:
                await resume()
            await asyncio.sleep(fault.delay_ns / 1e9)

    stuttering = asyncio.create_task(pause_repeatedly())
    yield
    # The caller holds ``machine.lock`` while healing, so this interrupts no call to the system.
    stuttering.cancel()
    await asyncio.wait((stuttering,))
    if not stuttering.cancelled():
        stuttering.result()
    await resume()
    times = pluralize(stops, "time")
    message = f"{machine.node} was paused {times} for {duration_text(fault.delay_ns)}"
    note(_count_evidence(machine, message, stops))


def _count_evidence(machine: NodeFaultState, message: str, count: int) -> Evidence:
    return Evidence(message, count > 0, counted_at=[[machine.node]])


@handles(FaultKind.CLOCK)
async def clock(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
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
    before, after = describe_clock_error(before_ns), describe_clock_error(after_ns)
    when = "again" if healed else "now"
    return Evidence(f"the wall clock of {node} was {before} and is {after} {when}", shown)


async def delay_syncs(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Slow down or stall every disk sync of the node until the fault ends."""
    assert fault.disk is not None, "a disk fault has an effect"
    was_stalled = machine.disk_state.stalled
    before = await machine.set_disk(fault.number, fault.disk)
    yield
    after = await machine.set_disk(fault.number, None)
    node, started = machine.node, await machine.reconcile()
    if isinstance(before, NoAnswer) or isinstance(after, NoAnswer):
        note(Evidence(str(before if isinstance(before, NoAnswer) else after), False))
    elif fault.disk.effect is DiskEffect.SLOW:
        count, delay = after.slowed - before.slowed, duration_text(fault.disk.slow_ns)
        note(_count_evidence(machine, f"{count} syncs of {node} took {delay} longer", count))
    elif started:
        note(Evidence(f"{node} was down, and could not start with a stalled disk", True))
    elif was_stalled:
        note(Evidence(f"the disk of {node} was already stalled", True))
    else:
        count = after.stalled - before.stalled
        note(_count_evidence(machine, f"{count} syncs of {node} were blocked", count))
    note(*started)


async def fill_disk(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Simulate a full disk, on which a write that needs space fails and most nodes then exit.

    When the fault ends, the disk is freed and the node is restarted if it has exited.
    """
    before = await machine.set_disk(fault.number, fault.disk)
    yield
    after = await machine.set_disk(fault.number, None)
    if machine.was_taken_down:
        note(Evidence(f"{machine.node} was down, and could not start with a full disk", True))
    elif not machine.system.is_running(machine.node):
        note(machine.system.full_disk_evidence(machine.node))
    elif isinstance(before, NoAnswer) or isinstance(after, NoAnswer):
        note(Evidence(str(before if isinstance(before, NoAnswer) else after), False))
    else:
        refused = after.refused - before.refused
        message = f"the full disk of {machine.node} refused no write: none needed more space"
        if refused:
            message = f"the full disk of {machine.node} refused {pluralize(refused, 'write')}"
        note(_count_evidence(machine, message, refused))
    note(*await machine.release_and_restart(fault.number))


async def cut_power(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Kill the process and drop its unsynced writes; restart it when the fault ends."""
    assert fault.disk is not None, "a disk fault has an effect"
    machine.keep_down(fault.number)
    note(*await machine.cut_power(torn=fault.disk.torn))
    yield
    note(*await machine.release_and_restart(fault.number))


_DISK_HANDLERS = {
    DiskEffect.SLOW: delay_syncs,
    DiskEffect.STALL: delay_syncs,
    DiskEffect.FULL: fill_disk,
    DiskEffect.LOSE_UNSYNCED: cut_power,
}


@handles(FaultKind.DISK)
def disk_fault(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Return the handler for the effect of a disk fault."""
    assert fault.disk is not None, "a disk fault has an effect"
    return _DISK_HANDLERS[fault.disk.effect](machine, fault, note)


def create_handler(
    machine: NodeFaultState, fault: PlannedFault, note: EvidenceRecorder
) -> FaultHandler:
    """Return the async generator that injects and then heals ``fault`` on one node."""
    return HANDLERS[fault.kind](machine, fault, note)


LINKS_NAMED_MAX = 6


class LinkRuleSet:
    """The active rules that drop or delay messages in one cluster, grouped by fault number."""

    def __init__(self, system: System, clients: Iterable[str]) -> None:
        self._system = system
        self._clients = frozenset(clients)
        self._rules: dict[int, Sequence[LinkRule]] = {}
        self._lock = asyncio.Lock()

    async def add(self, number: int, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Apply the ``rules`` of fault ``number``, and wait until every node enforces them.

        Returns the system's evidence that the rules are in effect, if it has any.
        """
        async with self._lock:
            self._rules[number] = rules
            return await self._apply()

    async def inject(
        self, number: int, rules: Sequence[LinkRule], note: EvidenceRecorder
    ) -> FaultHandler:
        """Apply ``rules`` until the fault ends, then record how many messages they affected."""
        if not rules:
            note(Evidence("no link was affected", False))
            return
        verb = rules[0].effect_name
        links = sorted({(rule.source, rule.destination) for rule in rules})
        before = await self._system.affected_message_counts(verb, links)
        evidence = await self.add(number, rules)
        note(*evidence)
        yield
        after = await self._system.affected_message_counts(verb, links)
        async with self._lock:
            del self._rules[number]
            note(*await self._apply())
        counts = {link: after[link] - before[link] for link in links}
        if not evidence:
            note(self._message_count_evidence(verb, counts))

    async def _apply(self) -> Sequence[Evidence]:
        rules = [rule for rules in self._rules.values() for rule in rules]
        return await self._system.set_links(rules)

    def _message_count_evidence(self, effect: str, counts: Mapping[Link, int]) -> Evidence:
        affected = {link: count for link, count in counts.items() if count > 0}
        if not affected:
            message = f"no message was {effect} on {len(counts)} links"
            return Evidence(message, False, counted_at=[*counts])
        between = sum(count for link, count in affected.items() if self._clients.isdisjoint(link))
        with_clients = sum(affected.values()) - between
        busiest = sorted(affected, key=lambda link: -affected[link])[:LINKS_NAMED_MAX]
        named = ", ".join(f"{source} to {to}: {affected[source, to]}" for source, to in busiest)
        message = f"{pluralize(between, 'message')} between nodes"
        if with_clients:
            message += f" and {with_clients} between clients and nodes"
        return Evidence(
            f"{message} {effect} on {len(affected)} of {len(counts)} links ({named})", True
        )
