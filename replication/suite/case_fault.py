"""The fault of a case as data, by which a report groups and names its runs."""

from dataclasses import dataclass
from typing import Literal

from replication.plan.faults import PLACE_ROLES, parse_target
from replication.plan.model import FaultKind, PartitionShape
from replication.plan.plan import Plan
from replication.protocol import Family

Scope = Literal["node", "zone", "region", "nodes"]
SEVERAL = "several"  # instead of a kind, if a case has more than one fault
ISOLATION = "isolation"  # likewise, for a partition that isolates its target with its clients


@dataclass(frozen=True, slots=True)
class CaseFault:
    """What a fault does, and to how much of the cluster. Each run records its own nodes."""

    kind: str  # a ``FaultKind``, ``ISOLATION`` or ``SEVERAL``
    scope: Scope = "nodes"
    role: str = ""  # the ``TargetRole`` that selects the nodes; "" if the target names them
    name: str = ""  # the node, zone or region that the target names
    delay_ns: int = 0  # 0: the fault has no delay


def planned_fault(plan: Plan, family: Family) -> CaseFault | None:
    """Return the fault of one side of a plan; None if it has none."""
    faults = [fault for fault in plan.faults if family in fault.targets]
    # A bandwidth limit next to another fault is a part of the environment.
    faults = [fault for fault in faults if fault.kind is not FaultKind.BANDWIDTH] or faults
    if len(faults) != 1:
        return CaseFault(SEVERAL) if faults else None
    [fault] = faults
    target, placement = parse_target(fault.targets[family]), plan.member_placement
    name = target.arguments[0] if len(target.arguments) == 1 and not target.role else ""
    scope: Scope = "nodes" if target.has_several_nodes else "node"
    if target.role in PLACE_ROLES:
        scope = PLACE_ROLES[target.role]
    elif name in placement.places and name not in plan.nodes:
        scope = "zone" if name in placement.zones.values() else "region"
    kind = ISOLATION if fault.shape is PartitionShape.ISOLATE else fault.kind.value
    return CaseFault(kind, scope, target.role.value, name, fault.delay_ns)
