"""What each fault did: which nodes were down or silent, and which links dropped every message."""

from collections.abc import Mapping
from dataclasses import dataclass
from math import inf

from replication.history import FaultRecord
from replication.plan.model import DiskEffect, ResolvedFault
from tests.support.oracle.observer import NodeRecord


@dataclass(frozen=True)
class Fault:
    kind: str
    start_ns: int
    healing_ns: float  # of a crash: when the first of its nodes ran again
    end_ns: float  # of a crash: when all of them did
    nodes: frozenset[str]
    sides: list[list[str]]
    down: frozenset[str]  # its nodes whose process ended
    paused: frozenset[str]
    stalled: frozenset[str]  # their disks hang
    dropped_links: frozenset[tuple[str, str]]  # source and destination
    is_graceful: bool
    is_healed: bool  # false for a command that stops no node

    @property
    def blocks(self) -> bool:
        """Whether requests may have to wait for its end."""
        return bool(self.down or self.paused or self.stalled or self.dropped_links)

    def is_active(self, time_ns: float) -> bool:
        return self.start_ns <= time_ns < self.end_ns

    def disconnects(self, one: str, other: str) -> bool:
        """Return whether it drops all messages between two endpoints, in either direction."""
        # A client that the load adds, such as "c6.1", has the links of "c6".
        one, other = one.partition(".")[0], other.partition(".")[0]
        return (one, other) in self.dropped_links or (other, one) in self.dropped_links


def observe_fault(
    record: FaultRecord, resolved: ResolvedFault, nodes: Mapping[str, NodeRecord], is_alone: bool
) -> Fault:
    """Return an injected fault. ``is_alone``: the run has no other one to keep its nodes down."""
    planned, targets = resolved.planned, frozenset(record.nodes)
    spec = planned.kind.spec
    end_ns = inf if record.healed_ns is None else record.healed_ns
    restarts_ns = {}
    for node in targets if planned.takes_down or spec.restarts else ():
        roles = nodes[node].role
        # A node with a full disk runs until it has to write.
        down_ns = roles.first(record.injected_ns, lambda role: role.name == "down")
        if down_ns < end_ns:
            restarts_ns[node] = roles.first(down_ns, lambda role: role.name != "down")
    if restarts_ns and is_alone and not spec.changes_members:
        end_ns = max(restarts_ns.values())
    healing_ns = min([end_ns, *restarts_ns.values()])
    if not planned.takes_down and record.healing_ns is not None:
        healing_ns = record.healing_ns
    stalls = planned.disk is not None and planned.disk.effect is DiskEffect.STALL
    dropping = [rule for rule in resolved.links if rule.loss == 1 and not rule.message]
    return Fault(
        record.kind,
        record.injected_ns,
        healing_ns,
        end_ns,
        targets,
        record.sides,
        down=frozenset(restarts_ns),
        paused=targets if spec.pauses else frozenset(),
        stalled=targets if stalls else frozenset(),
        dropped_links=frozenset((rule.source, rule.destination) for rule in dropping),
        is_graceful=spec.is_graceful,
        is_healed=bool(restarts_ns) or not record.momentary,
    )
