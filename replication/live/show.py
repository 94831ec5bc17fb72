"""Both clusters of a plan in step, and what a page may ask of them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, TypeAlias

from replication.history import OperationKind
from replication.live.facts import Fact
from replication.live.money import Accounts
from replication.live.side import Eyes, Side
from replication.plan.faults import ALL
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
from replication.plan.room import Exponential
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
Moment: TypeAlias = tuple[int, Command]  # in virtual ns, and what was done then

SLICE_NS = 10 * MILLISECOND_NS  # the leader side is this much ahead when its faults are resolved
HOURS_NS = 10 * 3600 * 1_000_000_000  # of load: nobody looks on for longer
OPERATIONS_PER_S = 8.0
LATE_NS = 500 * MILLISECOND_NS  # of a message that is delayed by hand
CLOCK_OFFSET_NS = -2_000_000_000
LOG = "log"  # what nodes show in such a lesson
OFF = (FaultKind.KILL, FaultKind.STOP, FaultKind.PAUSE, FaultKind.WIPE)
CLIENT_DELAY = Exponential(6 * MILLISECOND_NS, 2 * MILLISECOND_NS)
NODE_DELAY = Exponential(12 * MILLISECOND_NS, 4 * MILLISECOND_NS)


class Refused(ValueError):
    """A command that makes no sense, or not now."""


class Show:
    """Plays a plan and whatever is done to it by hand. Times count from the start of the load."""

    def __init__(
        self,
        plan: Plan,
        log: Sequence[Moment] = (),
        until_ns: int = 0,
        families: Sequence[Family] = tuple(Family),
        eyes: Eyes | None = None,
    ) -> None:
        """Replay ``log`` and go on to ``until_ns``."""
        self.plan = plan
        self.log: list[Moment] = []
        self.sides: dict[Family, Side] = {}
        for family in families:
            own = _about_logs(plan) if family is Family.LEADER else plan
            earlier = next((each.resolved for each in self.sides.values()), {})
            self.sides[family] = Side(own, family, earlier, eyes)
        self._now_ns = 0
        self._number = len(plan.faults)
        self._by_hand: dict[int, PlannedFault] = {}  # faults in force that nobody planned
        for side in self.sides.values():
            side.begin()
        for at_ns, command in log:
            self.run_until(at_ns)
            self.do(command)
        self.run_until(until_ns)

    @property
    def problem(self) -> str:
        """What ended one of the sides before its time, "" if nothing did."""
        return next((each.problem for each in self.sides.values() if each.problem), "")

    @property
    def now_ns(self) -> int:
        """The moment that both sides have come to."""
        return self._now_ns

    def run_until(self, when_ns: int) -> None:
        """Let time pass, in whole slices: however it is asked for, the same happens."""
        while self._now_ns < when_ns:
            self._play(self._now_ns + self.slice_ns())

    def slice_ns(self) -> int:
        """Return how long the sides are left alone now."""
        return SLICE_NS

    def _play(self, until_ns: int) -> None:
        for side in self.sides.values():
            side.play(until_ns)
        self._now_ns = until_ns

    def facts(self) -> dict[str, list[Fact]]:
        """Return what has happened since this was asked last, by side."""
        return {family.value: side.facts() for family, side in self.sides.items()}

    def close(self) -> None:
        """End it."""
        for side in self.sides.values():
            side.close()

    # By hand.

    def do(self, command: Command) -> None:
        """Do something to both clusters now; raise Refused when it makes no sense."""
        match command:
            case ["kill" | "pause" as kind, str(node)]:
                if self._off(node):
                    raise Refused(f"{node} is off already")
                self._strike(FaultKind(kind), node)
            case ["start", str(node)]:
                if not (off := self._off(node)):
                    raise Refused(f"{node} runs")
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
                raise Refused(f"{list(command)} is no command for {', '.join(self.plan.nodes)}")
        self.log.append((self._now_ns, list(command)))

    def _off(self, node: str) -> list[int]:
        """Return the faults that keep a node from running."""
        if node not in self.plan.nodes:
            raise Refused(f"there is no {node}")
        return self._in_force(*OFF, node=node)

    def _in_force(self, *kinds: FaultKind, node: str = ALL) -> list[int]:
        """Return the numbers of the faults in force, planned ones too."""
        first = next(iter(self.sides.values()))
        planned = {each.planned.number: each for each in first.in_force()}
        hit = {number: each.nodes for number, each in planned.items()}
        found = {number: each.planned for number, each in planned.items()} | self._by_hand
        return [
            number
            for number, fault in found.items()
            if fault.kind in kinds
            and (node == ALL or node in hit.get(number, ()) or node in fault.targets.values())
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
    """Return the plan for the side with logs: in a lesson about them nobody reads before a write.

    A read needs a leader with a majority: no entry would get into the log of one without.
    """
    if LOG not in {show for *_, show in plan.moments}:
        return plan
    assert isinstance(plan.workload, DrawnWorkload), "a lesson about logs lists no operations"
    return replace(plan, workload=replace(plan.workload, update=None))


def staged(plan: Plan) -> Plan:
    """Return the plan as it can be watched: a few clients, and messages slow enough to be seen.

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
    # Whoever writes has read before, so nothing is in conflict until something fails. The first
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
