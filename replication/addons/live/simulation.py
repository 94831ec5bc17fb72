"""Simulates both clusters of a plan in lockstep, and executes the page's commands."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from replication.addons.live.accounts import NamedAccountsWorkload
from replication.addons.live.carts import is_cart_plan
from replication.addons.live.commands import (
    Command,
    InvalidCommand,
    TimedCommand,
    is_partition,
    parse_request,
)
from replication.addons.live.observations import Fact
from replication.addons.live.side import Inspector, SimulatedClusterObserver
from replication.history import OperationKind
from replication.plan.fault_kinds import fault_spec
from replication.plan.faults import ALL_TARGETS
from replication.plan.hardware import ExponentialDelay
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
from replication.plan.resolution.model_settings import subtable
from replication.plan.workloads.keys import KeyDistribution, KeySpace
from replication.plan.workloads.operations import (
    ExplicitWorkload,
    GeneratedWorkload,
    OpenArrival,
    Spacing,
)
from replication.plan.workloads.transfers import TransferWorkload
from replication.protocol import MILLISECOND_NS, Family

SLICE_NS = 10 * MILLISECOND_NS  # the leader side is this much ahead when its faults are resolved
LOAD_DURATION_NS = 10 * 3600 * 1_000_000_000  # longer than any viewing session
OPERATIONS_PER_S = 8.0
CART_ITEMS_PER_S = 1.5  # few enough for a node to show each item that a partition affects
MESSAGE_DELAY_NS = 500 * MILLISECOND_NS  # added to a message that the user delays
CLOCK_OFFSET_NS = -2_000_000_000
LOG = "log"  # the view that marks a lesson about logs
# The faults that the command "start" ends. A replaced node stays down.
STOPPING_FAULTS = [
    kind for kind in FaultKind if (kind.spec.takes_down or kind.spec.pauses) and not kind.is_command
]
CLIENT_DELAY = ExponentialDelay(6 * MILLISECOND_NS, 2 * MILLISECOND_NS)
NODE_DELAY = ExponentialDelay(12 * MILLISECOND_NS, 4 * MILLISECOND_NS)
UNSHARED_KEYS = (KeyDistribution.OWN, KeyDistribution.UNIQUE)
START_NS = 350 * MILLISECOND_NS  # of a restarted node


class SimulatedSession:
    """A live page session that simulates the clusters of a plan and applies user commands.

    All times count from the start of the workload.
    """

    def __init__(
        self,
        plan: Plan,
        log: Sequence[TimedCommand] = (),
        until_ns: int = 0,
        families: Sequence[Family] = tuple(Family),
        inspector: Inspector | None = None,
    ) -> None:
        """Start the clusters, replay the user commands in ``log``, and run to ``until_ns``.

        A command that is not possible is skipped, and ``skipped`` says why. That can happen to a
        log from another release, in whose run a lesson's fault hit another node.
        """
        self.plan = plan
        self.skipped: list[str] = []
        self.sides: dict[Family, SimulatedClusterObserver] = {}
        for family in families:
            side_plan = _leader_side_plan(plan) if family is Family.LEADER else plan
            earlier = next((side.resolved_faults for side in self.sides.values()), {})
            self.sides[family] = SimulatedClusterObserver(side_plan, family, earlier, inspector)
        self._now_ns = 0
        self._number = len(plan.faults)
        self._request_count = 0
        self._manual_faults: dict[int, PlannedFault] = {}  # active faults that the user injected
        for side in self.sides.values():
            side.start()
        for at_ns, command in log:
            self.run_until(at_ns)
            try:
                self.do(command)
            except InvalidCommand as error:
                self.skipped.append(f"at {at_ns / 1e9:.2f} s, {error}")
        self.run_until(until_ns)

    @property
    def problem(self) -> str:
        """The error that ended the simulation of a cluster early, or "" if there was none."""
        return next((side.problem for side in self.sides.values() if side.problem), "")

    @property
    def now_ns(self) -> int:
        """The virtual time up to which all clusters have been simulated."""
        return self._now_ns

    def run_until(self, when_ns: int) -> None:
        """Simulate the clusters at least up to ``when_ns``.

        Time advances in whole slices, so results do not depend on the intervals that callers
        request.
        """
        while self._now_ns < when_ns:
            until_ns = self._now_ns + self.slice_ns()
            for side in self.sides.values():
                side.run_until(until_ns)
            self._now_ns = until_ns

    def slice_ns(self) -> int:
        """Return how far to advance virtual time before the clusters are polled again."""
        return SLICE_NS

    def facts(self) -> dict[str, list[Fact]]:
        """Return each cluster's new observations since the last call, keyed by family name."""
        return {family.value: side.facts() for family, side in self.sides.items()}

    def close(self) -> None:
        """End both simulations."""
        for side in self.sides.values():
            side.close()

    # User commands.

    def do(self, command: Command) -> None:
        """Execute a user's command now; raise InvalidCommand if it is invalid."""
        match command:
            case ["read" | "write", *_]:
                request = parse_request(command, self.plan.nodes, self._request_count + 1)
                self._request_count += 1
                for observer in self.sides.values():
                    observer.send_request(request)
            case ["background", "on" | "off" as state]:
                for observer in self.sides.values():
                    observer.set_background(state == "on")
            case [str(kind), str(node)] if fault_spec(kind).process_action:
                if self._stopping_faults(node):
                    raise InvalidCommand(f"{node} is already down or paused")
                self._inject(FaultKind(kind), node)
            case ["start", str(node)]:
                if not (off := self._stopping_faults(node)):
                    raise InvalidCommand(f"{node} is already running")
                self._heal(off)
            case ["clock", str(node)] if node in self.plan.nodes:
                self._inject(FaultKind.CLOCK, node, clock=ClockFault(CLOCK_OFFSET_NS))
            case ["cut", [[*one], [*other]]] if is_partition(one, other, self.plan.nodes):
                self._heal(self._active_faults(FaultKind.PARTITION))
                shape, sides = PartitionShape.NODES, (tuple(one), tuple(other))
                self._inject(FaultKind.PARTITION, ALL_TARGETS, shape=shape, sides=sides)
            case ["drop" | "delay" as kind, str(side), number] if (
                side in self.sides and str(number).isdecimal()
            ):
                late_ns = MESSAGE_DELAY_NS if kind == "delay" else 0
                self.sides[Family(side)].delay_or_drop_frame(int(number), late_ns)
            case ["heal"]:
                self._heal(self._active_faults(*FaultKind))
            case _:
                nodes = ", ".join(self.plan.nodes)
                raise InvalidCommand(f"invalid command {list(command)} for nodes {nodes}")

    def _stopping_faults(self, node: str) -> list[int]:
        """Return the numbers of the active faults that keep ``node`` down or paused."""
        if node not in self.plan.nodes:
            raise InvalidCommand(f"unknown node {node}")
        return self._active_faults(*STOPPING_FAULTS, node=node)

    def _active_faults(self, *kinds: FaultKind, node: str = ALL_TARGETS) -> list[int]:
        """Return the numbers of the active faults of these kinds, including planned ones."""
        first = next(iter(self.sides.values()))
        resolved = first.active_faults()
        affected = {fault.planned.number: fault.nodes for fault in resolved}
        active = {fault.planned.number: fault.planned for fault in resolved} | self._manual_faults
        return [
            number
            for number, fault in active.items()
            if fault.kind in kinds
            and (
                node == ALL_TARGETS
                or node in affected.get(number, ())
                or node in fault.targets.values()
            )
        ]

    def _inject(self, kind: FaultKind, target: str, **what: Any) -> None:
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
        self._manual_faults[self._number] = fault
        for side in self.sides.values():
            side.inject(fault)

    def _heal(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            self._manual_faults.pop(number, None)
            for side in self.sides.values():
                side.heal(number)


def _leader_side_plan(plan: Plan) -> Plan:
    """Return the plan for the leader-based cluster, with blind writes if the page shows logs.

    A read needs a leader with a majority. If clients read before each write, no entry would reach
    the log of a minority leader, and the page would have nothing to show.
    """
    if LOG not in {table.get("show") for table in plan.scenario.get("moment", ())}:
        return plan
    assert isinstance(plan.workload, GeneratedWorkload), (
        "a plan that shows logs generates its workload"
    )
    return replace(plan, workload=replace(plan.workload, update=None, read_before_write=False))


def adapt_for_viewing(plan: Plan) -> Plan:
    """Adapt a plan for viewing: a few clients, and messages and restarts slow enough to be seen.

    Operations that a scenario lists one by one stay as they are. There is no preload.
    """
    timing = replace(plan.timing, warmup_ns=0, duration_ns=LOAD_DURATION_NS)
    network = replace(plan.room.network, within=NODE_DELAY, clients=CLIENT_DELAY, count_bytes=False)
    processor = plan.room.processor
    if "start" not in subtable(plan.scenario, "simulation", "processor"):
        processor = replace(processor, start_ns=START_NS)
    room = replace(plan.room, network=network, processor=processor)
    plan = replace(plan, timing=timing, room=room, preload=False)
    if isinstance(plan.workload, ExplicitWorkload):
        return plan
    is_cart, homes = is_cart_plan(plan), plan.nodes
    if is_cart:  # two clients on opposite sides of the ring share one cart
        homes = plan.nodes[0], plan.nodes[(len(plan.nodes) + 1) // 2 % len(plan.nodes)]
    clients = tuple(
        PlannedClient(f"c{number}", node, Route.FOLLOW) for number, node in enumerate(homes, 1)
    )
    # Every write is a read-modify-write, so there are no conflicts until something fails. The first
    # client and the last share a key, unless the scenario's clients share none.
    shares_keys = is_cart or plan.workload.keys.pick not in UNSHARED_KEYS
    workload = GeneratedWorkload(
        mix=((OperationKind.PUT, 1.0),),
        keys=KeySpace(
            max(1, len(clients) - 1) if shares_keys else len(clients), KeyDistribution.OWN
        ),
        arrival=OpenArrival(CART_ITEMS_PER_S if is_cart else OPERATIONS_PER_S, Spacing.CONSTANT),
        clients=len(clients),
        value_bytes=0,
        update=Update.ADD if is_cart else Update.REPLACE,
        read_before_write=getattr(plan.workload, "read_before_write", False),
    )
    is_bank = isinstance(plan.workload, TransferWorkload)
    if is_bank:
        mix = ((OperationKind.GET, 0.25), (OperationKind.PUT, 0.75))
        workload = NamedAccountsWorkload(
            mix, workload.keys, workload.arrival, len(clients), value_bytes=0
        )
    return replace(
        plan,
        clients=clients,
        adds_clients=False,
        workload=workload,
        update_kinds=plan.update_kinds if is_bank or is_cart else {},
        updates_applied=(),
        levels={},
        replica_counts={},
    )
