"""Injects and heals the faults of a plan on schedule.

Roles are resolved to nodes when a fault is due. Every fault leaves evidence: the state of a
process, or counts of dropped or delayed messages. A fault without evidence is marked as not
effective, with the reason.
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from replication.history import FaultRecord
from replication.plan.faults import Action, Step, Unresolvable, parse_target, resolve, schedule
from replication.plan.model import ClusterView, FaultKind, PlannedFault, ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.runner.convergence import all_contents
from replication.runner.faults import HANDLERS, Course, Links, course
from replication.runner.node_state import Machine
from replication.runner.operator import COMMAND_KINDS, VIEW_TIMEOUT_S, Operator
from replication.system import Evidence, System
from replication.tasks import even_if_one_fails
from replication.v1 import event_pb2

RESOLVE_TIMEOUT_NS = 2_000_000_000  # for an election to fill a vacant role
RESOLVE_POLL_S = 0.02
VIEW_TIMEOUT_S_MAX = 2.0


def _require_handlers() -> None:
    """Raise NotImplementedError if a kind of fault could be planned but not injected."""
    for kind in FaultKind:
        if not (kind.is_of_links or kind in (COMMAND_KINDS if kind.is_command else HANDLERS)):
            module = "operator" if kind.is_command else "faults"
            raise NotImplementedError(
                f'fault kind "{kind}" has no handler in replication/runner/{module}.py; '
                "see docs/extend.md"
            )


_require_handlers()


@dataclass(slots=True)
class _Active:
    """A fault from its injection to its healing."""

    record: FaultRecord
    resolved: ResolvedFault
    courses: list[tuple[Course, asyncio.Lock]] = field(default_factory=list)  # one for each node
    evidence: list[Evidence] = field(default_factory=list)

    def note(self, *evidence: Evidence) -> None:
        self.evidence += evidence

    async def begin(self) -> None:
        await even_if_one_fails(_begin(*handler) for handler in self.courses)

    async def end(self) -> None:
        """Heal the fault; inject it first, if it is momentary."""
        await even_if_one_fails(_end(*handler) for handler in self.courses)


async def _begin(course: Course, busy: asyncio.Lock) -> None:
    async with busy:
        await anext(course, None)


async def _end(course: Course, busy: asyncio.Lock) -> None:
    async with busy:
        async for _ in course:
            pass


class Nemesis:
    """All faults of one side of a run."""

    def __init__(
        self,
        plan: Plan,
        family: Family,
        has_leader: bool,
        system: System,
        links: Links,
        earlier: Mapping[int, ResolvedFault],
    ) -> None:
        """``earlier`` holds the faults as resolved by the side that ran first.

        Their ``planned.at_ns`` is the time at which they were actually injected on that side.
        """
        self.records: list[FaultRecord] = []
        self.resolved: dict[int, ResolvedFault] = {}
        self.healed_ns = 0  # when the last fault was healed
        self._plan = plan
        self._family = family
        self._has_leader = has_leader
        self._system = system
        self._links = links
        self._earlier = earlier
        self._load_start_ns = 0
        self._active: dict[int, _Active] = {}
        self._machines = {node: Machine(system, node) for node in (*plan.nodes, *plan.spares)}
        self.operator = Operator(system, plan.nodes, self._machines)

    async def run(self, load_start_ns: int) -> None:
        """Carry out the whole schedule; return when everything is healed.

        Raises NodeFailed when a node does not come back.
        """
        self._load_start_ns = load_start_ns
        # Steps that are due at the same time keep their order in the schedule.
        steps = [(self._due_ns(step), step) for step in schedule(self._plan, self._family)]
        steps.sort(key=lambda timed_step: timed_step[0])
        injected: dict[int, asyncio.Task[None]] = {}
        try:
            async with asyncio.TaskGroup() as tasks:
                for at_ns, step in steps:
                    await self._system.clock.sleep_until(load_start_ns + at_ns)
                    number = step.fault.number
                    if step.action is Action.INJECT:
                        injected[number] = tasks.create_task(self.inject(step.fault))
                    else:
                        tasks.create_task(self.heal_after(injected[number], number))
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None

    def in_force(self) -> list[ResolvedFault]:
        """Return the active faults."""
        return [active.resolved for active in self._active.values()]

    def words(self) -> str:
        """Describe the active faults."""
        return "; ".join(resolved.words for resolved in self.in_force())

    def _due_ns(self, step: Step) -> int:
        """Return when a step is due; a shared fault is injected as late as on the first side."""
        fault, before = step.fault, self._earlier.get(step.fault.number)
        if step.action is Action.HEAL or before is None or not fault.shared_target:
            return step.at_ns
        until_ns = self._plan.timing.duration_ns if fault.until_ns is None else fault.until_ns
        return min(before.planned.at_ns, until_ns - 1)

    async def heal_all(self) -> None:
        """Heal all active faults when a run ends early.

        Nodes that are down stay down: the cluster is about to be stopped.
        """
        for number in sorted(self._active):
            active = self._active[number]
            if active.resolved.planned.takes_down:
                for handler, _ in active.courses:
                    await handler.aclose()
            else:
                await active.end()
            self._close(self._active.pop(number))
        for record in self.records:
            if record.injected_ns is None and record.problem is None:
                record.problem = "the run ended before it was injected"

    # One fault.

    async def inject(self, fault: PlannedFault) -> None:
        """Resolve a fault's targets and inject it; return once it is in effect."""
        record = FaultRecord(
            number=fault.number,
            kind=fault.kind.value,
            words=f"{fault.kind.value} {fault.targets[self._family]}",
            planned_ns=self._load_start_ns + fault.at_ns,
            injected_ns=None,
            healed_ns=None,
            takes_down=fault.takes_down,
            momentary=fault.kind.is_momentary,
            deafens=fault.deafens,
        )
        self.records.append(record)
        resolution = await self._resolve(fault, record)
        if resolution is None:
            return
        resolved, leader = resolution
        record.words, record.nodes = resolved.words, list(resolved.nodes)
        record.sides = [list(side) for side in resolved.sides]
        active = self._active[fault.number] = _Active(record, resolved)
        record.injected_ns = self._now_ns()
        at_ns = record.injected_ns - self._load_start_ns
        self.resolved[fault.number] = replace(resolved, planned=replace(fault, at_ns=at_ns))
        if fault.kind.is_command:
            await self.operator.carry_out(resolved, leader, active.note)
        elif fault.kind.is_of_links:
            handler = self._links.strike(fault.number, resolved.links, active.note)
            active.courses = [(handler, asyncio.Lock())]
            await active.begin()
            # Messages passed until every node had the rules, so operations acknowledged before now
            # say nothing about the fault.
            record.injected_ns = self._now_ns()
        else:
            machines = [self._machines[node] for node in resolved.nodes]
            active.courses = [
                (course(machine, fault, active.note), machine.busy) for machine in machines
            ]
            await (active.end() if fault.kind.is_momentary else active.begin())
        if fault.kind.is_momentary:
            self._close(self._active.pop(fault.number))

    async def heal_after(self, injection: asyncio.Task[None], number: int) -> None:
        """Undo the fault of that number once its injection is done."""
        await injection
        active = self._active.get(number)
        if active is None:
            return
        # Some links carry messages again from here on, so operations acknowledged after now say
        # nothing about the fault.
        ended_ns = self._now_ns() if active.resolved.links else None
        await active.end()
        # Removed only after healing: a run that ends meanwhile has to heal what is left.
        del self._active[number]
        self._close(active, ended_ns)

    def _close(self, active: _Active, ended_ns: int | None = None) -> None:
        record = active.record
        self.healed_ns = self._now_ns()
        record.healed_ns = self.healed_ns if ended_ns is None else ended_ns
        record.evidence = [evidence.words for evidence in active.evidence]
        doubts = [evidence.words for evidence in active.evidence if not evidence.shown]
        record.effective = bool(active.evidence) and not doubts
        if doubts:
            record.problem = "; ".join(doubts)
        elif not active.evidence:
            record.problem = "the run ended before there was evidence that it took effect"

    # Targets.

    async def _resolve(
        self, fault: PlannedFault, record: FaultRecord
    ) -> tuple[ResolvedFault, NodeId | None] | None:
        """Return the targets of a fault and the leader; None if a role stays vacant."""
        give_up_ns = self._now_ns() + RESOLVE_TIMEOUT_NS
        if fault.until_ns is not None:
            # The rest of a long fault still shows its effect, so wait for a slow election.
            half_ns = (fault.at_ns + fault.until_ns) // 2
            give_up_ns = max(give_up_ns, self._load_start_ns + half_ns)
            give_up_ns = min(give_up_ns, self._load_start_ns + fault.until_ns)
        rng = self._plan.fault_random(fault)
        timeout_s = VIEW_TIMEOUT_S
        while True:
            view = await self._view(fault, timeout_s)
            # On a busy machine the leader may need longer to say that it leads.
            timeout_s = min(2 * timeout_s, VIEW_TIMEOUT_S_MAX)
            try:
                return resolve(fault, view, rng, self._earlier.get(fault.number)), view.leader
            except Unresolvable as problem:
                if self._now_ns() >= give_up_ns:
                    record.problem = str(problem)
                    return None
            await asyncio.sleep(RESOLVE_POLL_S)

    async def _view(self, fault: PlannedFault, timeout_s: float) -> ClusterView:
        system, members = self._system, tuple(self.operator.members)
        up = [node for node in members if system.is_up(node)]
        statuses = await system.statuses(up, timeout_s)
        leaders = [
            (status.term, node)
            for node, status in statuses.items()
            if status.role == event_pb2.ROLE_LEADER
        ]
        owners: dict[str, tuple[NodeId, ...]] = {}
        of_key = parse_target(fault.targets[self._family]).key is not None
        if of_key and not self._has_leader:
            for contents in (await all_contents(system, statuses)).values():
                for entry in contents or ():
                    owners.setdefault(entry.key, tuple(entry.owners))
        return ClusterView(
            family=self._family,
            has_leader=self._has_leader,
            nodes=members,
            alive=frozenset(up),
            leader=max(leaders)[1] if leaders else None,
            clients={client.name: client.home for client in self._plan.clients},
            owners=owners,
            regions=self._plan.placement,
            leaders=frozenset(node for _, node in leaders),
        )

    def _now_ns(self) -> int:
        return self._system.clock.now_ns()
