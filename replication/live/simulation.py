"""Simulates both clusters of a plan in lockstep, and executes the page's commands."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, TypeAlias

from replication.history import OperationKind
from replication.live.accounts import Accounts
from replication.live.observations import Fact
from replication.live.side import Eyes, Side
from replication.plan.faults import ALL
from replication.plan.hardware import Exponential
from replication.plan.model import (
    ClockFault,
    FaultKind,
    PartitionShape,
    PlannedClient,
    PlannedFault,
    Route,
    Update,
)
from replication.plan.plan import Plan
from replication.plan.transfers import Transfers
from replication.plan.workload import (
    DrawnWorkload,
    ExplicitWorkload,
    Keys,
    OpenArrival,
    Pick,
    Spacing,
)
from replication.protocol import MILLISECOND_NS, Family

Command: TypeAlias = Sequence[Any]  # ["kill", "n3"], ["cut", [["n1", "n2"], ["n3", "n4", "n5"]]]
Moment: TypeAlias = tuple[int, Command]  # a virtual time in ns, and the command given then

SLICE_NS = 10 * MILLISECOND_NS  # the leader side is this much ahead when its faults are resolved
HOURS_NS = 10 * 3600 * 1_000_000_000  # duration of the load: longer than any viewing session
OPERATIONS_PER_S = 8.0
LATE_NS = 500 * MILLISECOND_NS  # added to a message that the user delays
CLOCK_OFFSET_NS = -2_000_000_000
LOG = "log"  # the view that marks a lesson about logs
OFF = (FaultKind.KILL, FaultKind.STOP, FaultKind.PAUSE, FaultKind.WIPE)
CLIENT_DELAY = Exponential(6 * MILLISECOND_NS, 2 * MILLISECOND_NS)
NODE_DELAY = Exponential(12 * MILLISECOND_NS, 4 * MILLISECOND_NS)


class Refused(ValueError):
    """A command that is invalid, or not possible in the current state."""


class Show:
    """Simulates a plan and the user's commands. Times count from the start of the load."""

    def __init__(
        self,
        plan: Plan,
        log: Sequence[Moment] = (),
        until_ns: int = 0,
        families: Sequence[Family] = tuple(Family),
        eyes: Eyes | None = None,
    ) -> None:
        """Replay ``log`` and advance to ``until_ns``."""
        self.plan = plan
        self.log: list[Moment] = []
        self.sides: dict[Family, Side] = {}
        for family in families:
            side_plan = _about_logs(plan) if family is Family.LEADER else plan
            earlier = next((side.resolved for side in self.sides.values()), {})
            self.sides[family] = Side(side_plan, family, earlier, eyes)
        self._now_ns = 0
        self._number = len(plan.faults)
        self._by_hand: dict[int, PlannedFault] = {}  # active faults that the user injected
        for side in self.sides.values():
            side.begin()
        for at_ns, command in log:
            self.run_until(at_ns)
            self.do(command)
        self.run_until(until_ns)

    @property
    def problem(self) -> str:
        """The error that ended one of the sides early, or ""."""
        return next((side.problem for side in self.sides.values() if side.problem), "")

    @property
    def now_ns(self) -> int:
        """The time that both sides have reached."""
        return self._now_ns

    def run_until(self, when_ns: int) -> None:
        """Advance in whole slices, so that results do not depend on the requested intervals."""
        while self._now_ns < when_ns:
            self._play(self._now_ns + self.slice_ns())

    def slice_ns(self) -> int:
        """Return the length of the next time slice."""
        return SLICE_NS

    def _play(self, until_ns: int) -> None:
        for side in self.sides.values():
            side.play(until_ns)
        self._now_ns = until_ns

    def facts(self) -> dict[str, list[Fact]]:
        """Return the facts since the last call, by side."""
        return {family.value: side.facts() for family, side in self.sides.items()}

    def close(self) -> None:
        """End both simulations."""
        for side in self.sides.values():
            side.close()

    # User commands.

    def do(self, command: Command) -> None:
        """Execute a user command now; raise Refused if it is invalid."""
        match command:
            case ["kill" | "pause" as kind, str(node)]:
                if self._off(node):
                    raise Refused(f"{node} is already down or paused")
                self._strike(FaultKind(kind), node)
            case ["start", str(node)]:
                if not (off := self._off(node)):
                    raise Refused(f"{node} is already running")
                self._heal(off)
            case ["clock", str(node)]:
                self._strike(FaultKind.CLOCK, node, clock=ClockFault(CLOCK_OFFSET_NS))
            case ["cut", [[*one], [*other]]] if one and {*one, *other} == {*self.plan.nodes}:
                self._heal(self._in_force(FaultKind.PARTITION))
                shape, sides = PartitionShape.NODES, (tuple(one), tuple(other))
                self._strike(FaultKind.PARTITION, ALL, shape=shape, sides=sides)
            case ["drop" | "delay" as kind, str(side), number] if side in self.sides:
                late_ns = LATE_NS if kind == "delay" else 0
                self.sides[Family(side)].redirect(int(number), late_ns)
            case ["heal"]:
                self._heal(self._in_force(*FaultKind))
            case _:
                nodes = ", ".join(self.plan.nodes)
                raise Refused(f"invalid command {list(command)} for nodes {nodes}")
        self.log.append((self._now_ns, list(command)))

    def _off(self, node: str) -> list[int]:
        """Return the faults that keep a node from running."""
        if node not in self.plan.nodes:
            raise Refused(f"unknown node {node}")
        return self._in_force(*OFF, node=node)

    def _in_force(self, *kinds: FaultKind, node: str = ALL) -> list[int]:
        """Return the numbers of the active faults of these kinds, including planned ones."""
        first = next(iter(self.sides.values()))
        planned = {resolved.planned.number: resolved for resolved in first.in_force()}
        affected = {number: resolved.nodes for number, resolved in planned.items()}
        active = {number: resolved.planned for number, resolved in planned.items()} | self._by_hand
        return [
            number
            for number, fault in active.items()
            if fault.kind in kinds
            and (node == ALL or node in affected.get(number, ()) or node in fault.targets.values())
        ]

    def _strike(self, kind: FaultKind, target: str, **what: Any) -> None:
        self._number += 1
        fault = PlannedFault(
            number=self._number,
            kind=kind,
            at_ns=self._now_ns,
            until_ns=None,
            targets=dict.fromkeys(Family, target),
            shared_target=False,
            **what,
        )
        self._by_hand[self._number] = fault
        for side in self.sides.values():
            side.strike(fault)

    def _heal(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            self._by_hand.pop(number, None)
            for side in self.sides.values():
                side.heal(number)


def _about_logs(plan: Plan) -> Plan:
    """Return the leader side's plan: in a lesson about logs, clients write without reading.

    A read needs a leader with a majority, so with read-modify-write no entry would reach the log of
    a minority leader.
    """
    if LOG not in {show for *_, show in plan.moments}:
        return plan
    assert isinstance(plan.workload, DrawnWorkload), "a lesson about logs lists no operations"
    return replace(plan, workload=replace(plan.workload, update=None))


def staged(plan: Plan) -> Plan:
    """Adapt a plan for viewing: a few clients, and messages slow enough to be seen.

    Operations that a scenario lists one by one stay as they are.
    """
    timing = replace(plan.timing, warmup_ns=0, duration_ns=HOURS_NS)
    network = replace(plan.room.network, within=NODE_DELAY, clients=CLIENT_DELAY, count_bytes=False)
    plan = replace(plan, timing=timing, room=replace(plan.room, network=network), preload=False)
    if isinstance(plan.workload, ExplicitWorkload):
        return plan
    clients = tuple(
        PlannedClient(f"c{number}", node, Route.FOLLOW) for number, node in enumerate(plan.nodes, 1)
    )
    # Every write is a read-modify-write, so there are no conflicts until something fails. The first
    # client and the last share a key.
    workload = DrawnWorkload(
        mix=((OperationKind.PUT, 1.0),),
        keys=Keys(max(1, len(clients) - 1), Pick.OWN),
        arrival=OpenArrival(OPERATIONS_PER_S, Spacing.CONSTANT),
        clients=len(clients),
        value_bytes=0,
        update=Update.REPLACE,
    )
    if isinstance(plan.workload, Transfers):
        mix = ((OperationKind.GET, 0.25), (OperationKind.PUT, 0.75))
        workload = Accounts(mix, workload.keys, workload.arrival, len(clients), value_bytes=0)
    return replace(
        plan,
        clients=clients,
        workload=workload,
        update_kinds=plan.update_kinds if isinstance(workload, Accounts) else {},
        updates_applied=(),
        levels={},
        replica_counts={},
    )
