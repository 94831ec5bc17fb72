"""Finds the clock drifts of a plan that add up, because they overlap on one node."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.plan.faults import TargetRole, parse_target
from replication.plan.model import PlannedFault
from replication.plan.placement import Placement
from replication.protocol import Family, NodeId


@dataclass(frozen=True, slots=True)
class DriftOverlap:
    """The drifts of one node from ``at_ns`` on, in parts per million by fault number."""

    node: NodeId
    at_ns: int
    certain: dict[int, int]
    # These faults target a role such as "leader", or wait for a trigger, so only the run decides.
    possible: dict[int, int]

    @property
    def drifts_ppm(self) -> list[int]:
        return [*self.certain.values(), *self.possible.values()]


def drift_overlaps(
    faults: Sequence[PlannedFault],
    family: Family,
    nodes: Sequence[NodeId],
    placement: Placement,
) -> Iterator[DriftOverlap]:
    """Yield the drifts of each node at each time at which one begins or ends, in order of time."""
    drifts = []
    times_ns: set[int] = set()
    for fault in faults:
        if fault.clock is not None and fault.clock.drift_ppm and family in fault.targets:
            targets = _known_targets(fault.targets[family], nodes, placement)
            drifts.append((fault, fault.clock.drift_ppm, targets))
            times_ns.update((fault.at_ns, fault.until_ns or fault.at_ns))
    for at_ns in sorted(times_ns):
        for node in nodes:
            overlap = DriftOverlap(node, at_ns, {}, {})
            for fault, drift_ppm, targets in drifts:
                if at_ns < fault.at_ns or (targets is not None and node not in targets):
                    continue
                if fault.trigger is not None:
                    overlap.possible[fault.number] = drift_ppm
                elif fault.until_ns is None or at_ns < fault.until_ns:
                    group = overlap.possible if targets is None else overlap.certain
                    group[fault.number] = drift_ppm
            yield overlap


def _known_targets(
    expression: str, nodes: Sequence[NodeId], placement: Placement
) -> Sequence[NodeId] | None:
    """Return the nodes of a target expression, or None if they depend on the run."""
    target = parse_target(expression)
    if target.role is TargetRole.NAMED:
        return placement.expand(target.arguments, nodes)
    return nodes if target.role is TargetRole.ALL else None
