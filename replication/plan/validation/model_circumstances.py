"""Finds the circumstances of a plan in which a product differs from its model.

``models.toml`` names them in the ``explains`` and ``when`` of a model's gaps.
"""

from collections import Counter
from enum import StrEnum
from math import ceil, inf

from replication.backends.models import Limits, Model
from replication.history import OperationKind
from replication.plan.guarantees import effective_quorums
from replication.plan.model import FaultKind, PlannedFault
from replication.plan.plan import Plan
from replication.plan.validation.failed_nodes import (
    affected_nodes_max,
    faults_of,
    possible_roles,
    simultaneous_failures,
)
from replication.plan.workloads.keys import KeyDistribution
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival, SteppedArrival
from replication.promises import Promises
from replication.protocol import SECOND_NS, Family

# A capacity unit of DynamoDB or Keyspaces pays for this many bytes of an item.
WRITE_UNIT_BYTES = 1024
READ_UNIT_BYTES = 4096
_KEY_SAMPLES = 2000
_STALENESS_METRICS = ("stale-", "time-travels")  # parts of their names


class Circumstance(StrEnum):
    """Something that may be true of a run."""

    LEADER_DOWN = "leader down"
    LOST_MAJORITY = "lost majority"
    ALL_CRASH = "all crash"
    UNSYNCED_WRITES = "unsynced writes"
    EARLY_RESTART = "early restart"
    POWER_LOSS = "power loss"
    LOCAL_READS = "local reads"
    STALE_READS = "stale reads"
    LARGE_VALUES = "large values"
    HOT_KEY = "hot key"
    PARTIAL_REPLICATION = "partial replication"
    UNSPREAD_REPLICAS = "unspread replicas"
    TWO_NODES = "two nodes"
    OVER_THREE_NODES = "over three nodes"
    EVEN_SIZE = "even size"


# The circumstances that a gap can explain. Each text completes "The model does not cover ...".
DESCRIPTIONS = {
    Circumstance.LOST_MAJORITY: "the loss of a majority of the nodes",
    Circumstance.ALL_CRASH: "a crash of all nodes",
    Circumstance.UNSYNCED_WRITES: "a crash of every node that acknowledged a write",
    Circumstance.EARLY_RESTART: "a leader that restarts before it is replaced",
    Circumstance.STALE_READS: "the number of stale reads",
    Circumstance.LARGE_VALUES: "values of this size",
    Circumstance.HOT_KEY: "this much load on one key",
}


def find_circumstances(
    plan: Plan, family: Family, model: Model, promises: Promises
) -> set[Circumstance]:
    """Return the circumstances that can occur in the run of the side ``family``."""
    size = len(plan.nodes)
    groups = simultaneous_failures(plan, family)
    failed_max = max((affected_nodes_max(plan, family, group) for group in groups), default=0)
    kills = [[fault for fault in group if fault.kind is FaultKind.KILL] for group in groups]
    read_quorum, write_quorum = effective_quorums(plan, family, promises)
    read_level = plan.consistency(family, OperationKind.GET) or promises.read_level
    has_local_reads = OperationKind.GET in plan.workload.operation_kinds and (
        read_level == "local" if family is Family.LEADER else read_quorum == 1
    )
    is_partial = family is Family.LEADERLESS and promises.n < size
    stated = {**model.presets, **plan.model_changes.get(family, {})}
    is_spread = promises.n_per_region > 0 or stated.get("spread_replicas", False)
    asks_for_staleness = any(part in name for name in plan.measures for part in _STALENESS_METRICS)
    holds = {
        Circumstance.LEADER_DOWN: any(_may_hit_leader(group[-1], family) for group in groups),
        Circumstance.LOST_MAJORITY: 2 * failed_max >= size,
        Circumstance.ALL_CRASH: any(affected_nodes_max(plan, family, k) == size for k in kills),
        Circumstance.UNSYNCED_WRITES: _may_kill_all_acknowledgers(
            plan, family, model, write_quorum
        ),
        Circumstance.EARLY_RESTART: _may_restart_leader_early(plan, family, promises),
        Circumstance.POWER_LOSS: any(fault.is_power_loss for fault in faults_of(plan, family)),
        Circumstance.LOCAL_READS: has_local_reads,
        Circumstance.STALE_READS: has_local_reads and asks_for_staleness,
        Circumstance.LARGE_VALUES: _value_bytes(plan) >= model.limits.value_bytes,
        Circumstance.HOT_KEY: _exceeds_capacity_of_a_key(plan, model.limits, has_local_reads),
        Circumstance.PARTIAL_REPLICATION: is_partial,
        Circumstance.UNSPREAD_REPLICAS: is_partial and not is_spread,
        Circumstance.TWO_NODES: size == 2,
        Circumstance.OVER_THREE_NODES: size > 3,
        Circumstance.EVEN_SIZE: size % 2 == 0,
    }
    return {circumstance for circumstance, is_true in holds.items() if is_true}


def _may_hit_leader(fault: PlannedFault, family: Family) -> bool:
    return "leader" in possible_roles(fault, family)


def _may_kill_all_acknowledgers(
    plan: Plan, family: Family, model: Model, write_quorum: int
) -> bool:
    """Return whether all nodes that acknowledged a write may crash before any has saved it.

    With asynchronous replication, the leader alone acknowledges. Its followers get a write at once,
    so the leader's log matters only if some of them fail too.
    """
    if not any(kind.is_write for kind in plan.workload.operation_kinds):
        return False
    if family is Family.LEADER:
        return any(
            fault.kind is FaultKind.KILL and _may_hit_leader(fault, family)
            for group in simultaneous_failures(plan, family)
            if affected_nodes_max(plan, family, group) > 1
            for fault in group
        )
    kills = [fault for fault in faults_of(plan, family) if fault.kind is FaultKind.KILL]
    for first in kills:
        end_ns = first.at_ns + model.unsynced_s * SECOND_NS
        # The time of a triggered fault is unknown.
        close = [
            kill
            for kill in kills
            if first.trigger or kill.trigger or first.at_ns <= kill.at_ns <= end_ns
        ]
        if affected_nodes_max(plan, family, close) >= write_quorum:
            return True
    return False


def _may_restart_leader_early(plan: Plan, family: Family, promises: Promises) -> bool:
    """Return whether a crashed leader may be back before its failure is detected."""
    detection_ns = promises.election.timeout_min_ns if promises.election else 0
    return any(
        (fault.until_ns or inf) - fault.at_ns < detection_ns
        for fault in faults_of(plan, family)
        if fault.kind is FaultKind.KILL and _may_hit_leader(fault, family)
    )


def _value_bytes(plan: Plan) -> int:
    workload = plan.workload
    return len(workload.written_value("c1", 1)) if isinstance(workload, GeneratedWorkload) else 0


def _exceeds_capacity_of_a_key(plan: Plan, limits: Limits, has_local_reads: bool) -> bool:
    """Return whether the most popular key needs more capacity units than one partition has.

    An eventually consistent read costs half as much as a consistent one.
    """
    workload = plan.workload
    if limits.write_units_per_s == inf or not isinstance(workload, GeneratedWorkload):
        return False
    match workload.arrival:
        case OpenArrival(rate_per_s=rate_per_s) | SteppedArrival(rate_per_s_max=rate_per_s):
            pass
        case _:
            rate_per_s = plan.estimated_operations * SECOND_NS / plan.timing.duration_ns
    rate_per_s *= _share_of_hottest_key(workload)
    writes_per_s = rate_per_s * sum(share for kind, share in workload.mix if kind.is_write)
    reads_per_s = rate_per_s if workload.reads_before_each_write else rate_per_s - writes_per_s
    size = _value_bytes(plan)
    write_units = writes_per_s * ceil(size / WRITE_UNIT_BYTES)
    read_units = reads_per_s * ceil(size / READ_UNIT_BYTES) * (0.5 if has_local_reads else 1)
    return write_units > limits.write_units_per_s or read_units > limits.read_units_per_s


def _share_of_hottest_key(workload: GeneratedWorkload) -> float:
    """Return the fraction of the operations that go to the most popular key."""
    keys = workload.keys
    if keys.pick is KeyDistribution.OWN:
        return ceil(workload.clients / keys.count) / workload.clients
    # If keys are chosen by age, none stays popular.
    if keys.pick is KeyDistribution.UNIFORM or keys.pick.is_by_age:
        return 1 / keys.count
    draws = ((number + 0.5) / _KEY_SAMPLES for number in range(_KEY_SAMPLES))
    ranks = Counter(keys.choose_rank(draw, 0) for draw in draws)
    return max(ranks.values()) / _KEY_SAMPLES
