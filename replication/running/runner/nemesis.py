"""Injects and heals the faults of a plan on schedule.

Roles are resolved to nodes when a fault is due. Every fault leaves evidence: the state of a
process, or counts of dropped or delayed messages. A fault without evidence is marked as not
effective, with the reason. A triggered fault waits for its protocol event (``plan.triggers``).
"""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial

from replication.history import FaultRecord
from replication.plan.fault_kinds import FaultKind, FaultScope
from replication.plan.faults import (
    Action,
    Step,
    UnresolvableTarget,
    parse_target,
    resolve,
    schedule,
)
from replication.plan.model import ClusterView, PartitionShape, PlannedFault, ResolvedFault
from replication.plan.plan import Plan
from replication.plan.trigger_targets import is_triggered_by, with_triggering_node
from replication.plan.triggers import Trigger
from replication.plan.workloads.operations import named_rng
from replication.protocol import Family, NodeId
from replication.running.runner.convergence import fetch_contents
from replication.running.runner.evidence import Disruption, explain_zero_count
from replication.running.runner.faults import HANDLERS, FaultHandler, LinkRuleSet, create_handler
from replication.running.runner.lockstep import Lockstep
from replication.running.runner.node_state import NodeFaultState
from replication.running.runner.operator import COMMANDS, STATUS_TIMEOUT_S, Operator
from replication.system import Evidence, System, TriggerSource
from replication.util.tasks import gather_to_completion
from replication.v1 import event_pb2

RESOLVE_TIMEOUT_NS = 2_000_000_000  # for an election to fill a vacant role
RESOLVE_POLL_S = 0.02
VIEW_TIMEOUT_S_MAX = 2.0


for _kind in FaultKind:
    if _kind.is_command and _kind not in COMMANDS:
        raise NotImplementedError(
            f'fault kind "{_kind}" has no method in COMMANDS of '
            "replication/running/runner/operator.py"
        )
    if _kind.spec.scope is FaultScope.NODES and _kind not in HANDLERS:
        raise NotImplementedError(
            f'fault kind "{_kind}" has no handler in replication/running/runner/faults.py; '
            f"add one with @handles(FaultKind.{_kind.name})"
        )


@dataclass(slots=True)
class _ActiveFault:
    """A fault that has been injected and not yet healed, with its handlers and evidence."""

    record: FaultRecord
    resolved: ResolvedFault
    handlers: list[tuple[FaultHandler, asyncio.Lock]] = field(default_factory=list)  # by node
    evidence: list[Evidence] = field(default_factory=list)

    def add_evidence(self, *evidence: Evidence) -> None:
        self.evidence += evidence

    async def inject(self) -> None:
        await gather_to_completion(_run_injection(*handler) for handler in self.handlers)

    async def heal(self) -> None:
        """Heal the fault. A momentary fault, such as a restart, is injected and healed here."""
        await gather_to_completion(_run_to_completion(*handler) for handler in self.handlers)


async def _run_injection(handler: FaultHandler, lock: asyncio.Lock) -> None:
    async with lock:
        await anext(handler, None)


async def _run_to_completion(handler: FaultHandler, lock: asyncio.Lock) -> None:
    async with lock:
        async for _ in handler:
            pass


class Nemesis:
    """Injects and heals the planned faults on one cluster, and records their effects."""

    def __init__(
        self,
        plan: Plan,
        family: Family,
        has_leader: bool,
        system: System,
        links: LinkRuleSet,
        earlier: Mapping[int, ResolvedFault],
        lockstep: Lockstep | None = None,
    ) -> None:
        """Prepare to inject the faults of ``plan`` into ``system``.

        ``earlier`` holds the faults as resolved for the cluster that ran first in a comparison.
        Their ``planned.at_ns`` is the time at which they were actually injected into that cluster.
        ``lockstep`` exchanges the targets with clusters that run at the same time.
        """
        self.records: list[FaultRecord] = []
        self.resolved: dict[int, ResolvedFault] = {}
        self.healed_ns = 0  # when the last fault was healed
        self._plan = plan
        self._family = family
        self._has_leader = has_leader
        self._system = system
        self._links = links
        self._first_side_faults = earlier
        self._lockstep = lockstep
        self._load_start_ns = 0
        self._active: dict[int, _ActiveFault] = {}
        # The faults that are active at the end of the load last until the runner sets this.
        self.requests_ended = asyncio.Event()
        self._machines = {
            node: NodeFaultState(system, node) for node in (*plan.nodes, *plan.spares)
        }
        self.operator = Operator(system, plan.nodes, self._machines)
        if (model := plan.model(family)) and model.leaves_on_stop:
            for machine in self._machines.values():
                machine.departures = self.operator

    async def run(self, load_start_ns: int) -> None:
        """Inject and heal all planned faults on schedule, and return when the last is healed.

        The faults of a load in steps or slices stay until ``heal_lasting_faults``. Raises
        NodeFailed if a node fails to restart.
        """
        self._load_start_ns = load_start_ns
        timing = self._plan.timing
        self.operator.load_end_ns = load_start_ns + timing.duration_ns
        self.operator.settle_end_ns = self.operator.load_end_ns + timing.settle_ns
        # Steps that are due at the same time keep their order in the schedule.
        steps = [(self._due_ns(step), step) for step in schedule(self._plan, self._family)]
        steps.sort(key=lambda timed_step: timed_step[0])
        if self._plan.has_lasting_faults:
            steps = [(at_ns, step) for at_ns, step in steps if step.action is Action.INJECT]
        injected: dict[int, asyncio.Task[None]] = {}
        try:
            async with asyncio.TaskGroup() as tasks:
                for at_ns, step in steps:
                    await self._system.clock.sleep_until(load_start_ns + at_ns)
                    number = step.fault.number
                    if step.fault.trigger is not None:
                        tasks.create_task(self._inject_on_trigger(step.fault, step.fault.trigger))
                    elif step.action is Action.INJECT:
                        injected[number] = tasks.create_task(self.inject(step.fault))
                    else:
                        if at_ns >= timing.duration_ns:
                            await self.requests_ended.wait()
                        tasks.create_task(self.heal_after_injection(injected[number], number))
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None

    async def heal_lasting_faults(self) -> None:
        """Heal the faults that ``run`` has left active."""
        await gather_to_completion(self._heal(number) for number in sorted(self._active))

    def active_faults(self) -> list[ResolvedFault]:
        return [active.resolved for active in self._active.values()]

    def describe_active_faults(self) -> str:
        return "; ".join(resolved.words for resolved in self.active_faults())

    def _due_ns(self, step: Step) -> int:
        """Return when ``step`` is due, in nanoseconds after the start of the workload.

        If both clusters of a comparison share a fault's target, the second cluster gets the fault
        at the time at which the first actually got it.
        """
        fault, before = step.fault, self._first_side_faults.get(step.fault.number)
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
                for handler, _ in active.handlers:
                    await handler.aclose()
            else:
                await active.heal()
            self._complete_record(self._active.pop(number))
        for record in self.records:
            if record.injected_ns is None and record.problem is None:
                record.problem = "the run ended before the fault was injected"

    # One fault.

    async def inject(self, fault: PlannedFault) -> None:
        """Resolve a fault's targets and inject it; return once it is in effect."""
        record = self._add_record(fault)
        resolution = await self._resolve(fault, record)
        if self._lockstep is not None:
            self._lockstep.announce(fault.number, resolution[0] if resolution else None)
        if resolution is not None:
            await self._inject_resolved(record, *resolution)

    async def _inject_on_trigger(self, fault: PlannedFault, trigger: Trigger) -> None:
        """Wait for the fault's protocol event, inject the fault within that step, and heal it."""
        system, start_ns = self._system, self._load_start_ns
        assert isinstance(system, TriggerSource), "real systems refuse plans with triggers"
        record = self._add_record(fault)
        record.problem = f"its event did not happen: it waited until its target {trigger.action}"
        record.untriggered = True
        is_fixed = trigger.for_ns is None and fault.until_ns is not None
        end_ns = start_ns + ((fault.until_ns or 0) if is_fixed else self._plan.timing.duration_ns)
        # Not by the fault's number, so that removing another fault leaves this one unchanged.
        rng = named_rng(self._plan.seed, "trigger", fault.at_ns)
        try:
            async with asyncio.timeout((end_ns - self._now_ns()) / 1e9):
                accepts = partial(self._can_trigger, fault)
                node, release = await system.wait_for_event(trigger, accepts, rng)
        except TimeoutError:
            return
        record.planned_ns, record.problem, record.untriggered = self._now_ns(), None, False
        if fault.kind.is_momentary or fault.kind.spec.is_graceful:
            release()  # these need the node to run
        try:
            view = await self._cluster_view(fault, STATUS_TIMEOUT_S)
            triggered = with_triggering_node(fault, self._family, node)
            resolved = resolve(triggered, view, rng)
            words = f"{resolved.words}, just after {node} {trigger.action}"
            # In a sharded cluster, a command goes first to the leader that had the event.
            leader = node if node in view.leaders and not self._has_leader else view.leader
            await self._inject_resolved(record, replace(resolved, words=words), leader)
        except UnresolvableTarget as problem:
            record.problem = str(problem)
        finally:
            release()
        if fault.number in self._active:
            if trigger.for_ns is not None:
                end_ns = record.planned_ns + trigger.for_ns
            await self._wait_for_end(end_ns)
            await self._heal(fault.number)

    async def _wait_for_end(self, end_ns: int) -> None:
        """Wait until a triggered fault ends, which is at the latest after the last request."""
        load_end_ns = self._load_start_ns + self._plan.timing.duration_ns
        await self._system.clock.sleep_until(min(end_ns, load_end_ns))
        if end_ns == load_end_ns:
            await self.requests_ended.wait()
        elif end_ns > load_end_ns and not self.requests_ended.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout((end_ns - self._now_ns()) / 1e9):
                    await self.requests_ended.wait()

    def _can_trigger(self, fault: PlannedFault, node: NodeId, is_leader: bool) -> bool:
        # A node that another fault is stopping cannot be faulted at this instant.
        if node not in self.operator.members or self._machines[node].lock.locked():
            return False
        return is_triggered_by(fault, self._family, node, is_leader, self._plan.placement)

    def _add_record(self, fault: PlannedFault) -> FaultRecord:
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
            is_one_way=fault.shape is PartitionShape.ONE_WAY,
            power_loss=fault.is_power_loss,
        )
        self.records.append(record)
        return record

    async def _inject_resolved(
        self, record: FaultRecord, resolved: ResolvedFault, leader: NodeId | None
    ) -> None:
        fault = resolved.planned
        record.words, record.nodes = resolved.words, list(resolved.nodes)
        record.sides = [list(side) for side in resolved.sides]
        active = self._active[fault.number] = _ActiveFault(record, resolved)
        record.injected_ns = self._now_ns()
        at_ns = record.injected_ns - self._load_start_ns
        self.resolved[fault.number] = replace(resolved, planned=replace(fault, at_ns=at_ns))
        if fault.kind.is_command:
            await COMMANDS[fault.kind](self.operator, resolved, leader, active.add_evidence)
        elif fault.kind.affects_links:
            handler = self._links.inject(fault.number, resolved.links, active.add_evidence)
            active.handlers = [(handler, asyncio.Lock())]
            await active.inject()
            # Messages passed until every node had the rules, so operations acknowledged before now
            # say nothing about the fault.
            record.injected_ns = self._now_ns()
        else:
            machines = [self._machines[node] for node in resolved.nodes]
            active.handlers = [
                (create_handler(machine, fault, active.add_evidence), machine.lock)
                for machine in machines
            ]
            await (active.heal() if fault.kind.is_momentary else active.inject())
        if fault.kind.is_momentary:
            self._complete_record(self._active.pop(fault.number))

    async def heal_after_injection(self, injection: asyncio.Task[None], number: int) -> None:
        """Wait for the task ``injection`` to finish, then heal the fault with this ``number``."""
        await injection
        await self._heal(number)

    async def _heal(self, number: int) -> None:
        active = self._active.get(number)
        if active is None:
            return
        active.record.healing_ns = self._now_ns()
        # Some links carry messages again from here on, so operations acknowledged after now say
        # nothing about the fault.
        ended_ns = self._now_ns() if active.resolved.links else None
        await active.heal()
        # Removed only after healing: a run that ends meanwhile has to heal what is left.
        del self._active[number]
        self._complete_record(active, ended_ns)

    def _complete_record(self, active: _ActiveFault, ended_ns: int | None = None) -> None:
        record = active.record
        self.healed_ns = self._now_ns()
        is_change = active.resolved.planned.kind.spec.changes_members
        if not is_change or record.number in self.operator.ended_changes:
            record.healed_ns = self.healed_ns if ended_ns is None else ended_ns
        span_ns = record.injected_ns or 0, record.healing_ns or self.healed_ns
        others = self._disruptions_except(record)
        evidence = [explain_zero_count(each, *span_ns, others) for each in active.evidence]
        record.evidence = [each.description for each in evidence]
        doubts = [each.description for each in evidence if not each.confirmed]
        record.effective = bool(active.evidence) and not doubts
        if doubts:
            record.problem = "; ".join(doubts)
        elif not active.evidence:
            record.problem = "the run ended before there was evidence that the fault took effect"

    def _disruptions_except(self, own: FaultRecord) -> list[Disruption]:
        disruptions: list[Disruption] = []
        for record in self.records:
            if record is own or record.injected_ns is None:
                continue
            fault = self.resolved[record.number].planned
            if fault.kind.spec.removes_member:
                disruptions.append((record.injected_ns, self._now_ns(), record.nodes))
            elif fault.disrupts_nodes:
                end_ns = record.healed_ns or self._now_ns()
                disruptions.append((record.injected_ns, end_ns, record.nodes))
        return disruptions

    # Targets.

    async def _resolve(
        self, fault: PlannedFault, record: FaultRecord
    ) -> tuple[ResolvedFault, NodeId | None] | None:
        """Resolve a fault's target to nodes, and return the resolved fault and the current leader.

        Retries while no node matches the target, for example during an election. Returns None if
        that times out, with the reason in ``record.problem``.
        """
        give_up_ns = self._now_ns() + RESOLVE_TIMEOUT_NS
        if fault.until_ns is not None:
            # The rest of a long fault still shows its effect, so wait for a slow election.
            half_ns = (fault.at_ns + fault.until_ns) // 2
            give_up_ns = max(give_up_ns, self._load_start_ns + half_ns)
            give_up_ns = min(give_up_ns, self._load_start_ns + fault.until_ns)
        rng, earlier = self._plan.fault_rng(fault), self._first_side_faults.get(fault.number)
        timeout_s = STATUS_TIMEOUT_S
        while True:
            view = await self._cluster_view(fault, timeout_s)
            if self._lockstep is not None:  # the other cluster has taken its view meanwhile
                earlier = earlier or await self._lockstep.followed_fault(fault.number)
            # On a busy machine the leader may need longer to say that it leads.
            timeout_s = min(2 * timeout_s, VIEW_TIMEOUT_S_MAX)
            try:
                return resolve(fault, view, rng, earlier), view.leader
            except UnresolvableTarget as problem:
                if self._now_ns() >= give_up_ns:
                    record.problem = str(problem)
                    return None
            await asyncio.sleep(RESOLVE_POLL_S)

    async def _cluster_view(self, fault: PlannedFault, timeout_s: float) -> ClusterView:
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
            for contents in (await fetch_contents(system, statuses)).values():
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
            placement=self._plan.placement,
            round_trips=self._plan.round_trips,
            arbiters=self._plan.arbiters(self._family),
            spares=tuple(self._plan.spares),
            leaders=frozenset(node for _, node in leaders),
            previous_targets=next((last.nodes for last in reversed(self.resolved.values())), ()),
        )

    def _now_ns(self) -> int:
        return self._system.clock.now_ns()
