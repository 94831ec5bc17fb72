"""The guarantees that a cluster gives to the requests of a plan.

The settings define how many replicas a request waits for by default. If requests name a consistency
level, that level decides whether their quorums overlap.
"""

from collections.abc import Iterator
from dataclasses import fields, replace

from replication.history import OperationKind
from replication.plan.model import FaultKind
from replication.plan.pairs import Pairs
from replication.plan.plan import Plan
from replication.promises import LOCAL_QUORUM, Promises
from replication.protocol import Backend, Family

_WEAK_LEVELS = ("local", "one")  # read levels that allow stale reads despite a total order per key


def promised(plan: Plan, family: Family, backend: Backend) -> Promises:
    """Return the guarantees of a side; ``r`` and ``w`` are those of its settings."""
    guarantees = _under_its_faults(plan, family, _at_its_levels(plan, family, backend))
    is_synced = guarantees.synced and (plan.sync == "always" or backend.engine is not None)
    if is_synced or not plan.cuts_power(family):
        return guarantees
    sentence = (
        f"{guarantees.sentence} A power loss discards acknowledged writes that were not synced yet."
    )
    return replace(guarantees, sentence=sentence, durable=False, fresh=False, overlap=False)


def _at_its_levels(plan: Plan, family: Family, backend: Backend) -> Promises:
    settings, members = plan.backends[family].settings, len(plan.nodes)
    own = _of_transactions(plan, family, backend.promises(settings, members))
    level = plan.consistency(family, OperationKind.GET)
    if own.one_order and level in _WEAK_LEVELS:
        return replace(own, sentence=f'{own.sentence} Reads ask for "{level}", and may be stale.')
    if not {"r", "w"} <= {setting.name for setting in fields(settings)}:
        return own
    reads, writes = quorums(plan, family, own)
    if 0 < own.n_per_region < own.n and local_kinds(plan, family) == plan.workload.asked:
        region = backend.promises(replace(settings, r=reads, w=writes, per_region=False), members)
        sentence = (
            f"Within the coordinator's region (LOCAL_QUORUM): {region.sentence} "
            "A read may miss writes that were acknowledged in another region."
        )
        return replace(own, sentence=sentence, fresh=False, overlap=region.overlap)
    if (reads, writes) == (own.r, own.w):
        return own
    requested = backend.promises(replace(settings, r=reads, w=writes), members)
    return replace(
        own, sentence=requested.sentence, fresh=requested.fresh, overlap=requested.overlap
    )


def _under_its_faults(plan: Plan, family: Family, own: Promises) -> Promises:
    """Withdraw the guarantee of overlapping quorums if this plan breaks one of its assumptions."""
    if not own.overlap or own.fresh:
        return own
    if not own.keeps_siblings and _skews_clocks(plan, family):
        cause = "clocks are skewed, so an older write may win"
    elif _may_purge(plan, own):
        cause = "tombstones may be purged, so a deleted value may return"
    else:
        return own
    sentence = f"{own.sentence} Fresh reads are not guaranteed in this run: {cause}."
    return replace(own, sentence=sentence, overlap=False)


def _skews_clocks(plan: Plan, family: Family) -> bool:
    clock = plan.room.clock
    return bool(clock.offset_ns_max or clock.drift_ppm_max) or any(
        fault.kind is FaultKind.CLOCK and family in fault.targets for fault in plan.faults
    )


def _may_purge(plan: Plan, own: Promises) -> bool:
    if own.purge_after_ns is None or OperationKind.DELETE not in plan.workload.asked:
        return False
    settle_ns = own.settling_limit_ns(plan.timing.settle_ns, len(plan.nodes))
    return own.purge_after_ns <= plan.timing.duration_ns + settle_ns


def local_kinds(plan: Plan, family: Family) -> set[OperationKind]:
    """Return the kinds of operations in the workload that ask for LOCAL_QUORUM."""
    return {kind for kind in plan.workload.asked if plan.consistency(family, kind) == LOCAL_QUORUM}


def quorums(plan: Plan, family: Family, own: Promises) -> tuple[int, int]:
    """Return the smallest R and W that the workload's requests wait for."""
    reads = min(_asked(plan, family, own, OperationKind.GET), default=own.r)
    writes = min(_asked(plan, family, own, OperationKind.PUT, OperationKind.DELETE), default=own.w)
    return reads, writes


def _of_transactions(plan: Plan, family: Family, own: Promises) -> Promises:
    """Weaken the transaction guarantees if the workload does not use them fully."""
    if own.transactions and family not in plan.transacting:
        return replace(own, transactions=False)
    checks = family not in plan.held_open  # else the store itself tracks the read set
    if checks and isinstance(plan.workload, Pairs) and not plan.workload.check_all:
        return replace(own, isolation="snapshot-isolation")
    return own


def _asked(plan: Plan, family: Family, own: Promises, *kinds: OperationKind) -> Iterator[int]:
    """Yield the replica count that requests wait for, for each of ``kinds`` in the workload."""
    for kind in kinds:
        if kind in plan.workload.asked:
            level = plan.consistency(family, kind)
            default = own.w if kind.is_write else own.r
            yield plan.replicas(family, kind) or own.replicas_at(level) or default
