"""The latencies and the resource usage of one period of a load: a step or a slice."""

from collections.abc import Iterator, Sequence
from math import ceil, inf
from typing import TypeVar

from replication.history import Operation, Outcome
from replication.plan.workloads.operations import named_rng
from replication.system import ResourceUsage, System, UsageSource

_T = TypeVar("_T")


def shuffled_turns(clients: Sequence[_T], seed: int) -> list[_T]:
    """Return the order in which clients take turns.

    In their own order, clients with a key each would load one key range after the other.
    """
    rng = named_rng(seed, "turns")
    return sorted(clients, key=lambda _: rng.random())


async def read_usage(system: System) -> ResourceUsage:
    """Return the system's counters, which are empty if it has none."""
    if isinstance(system, UsageSource):
        return await system.resource_usage()
    return ResourceUsage()


def increases(before: dict[str, float], after: dict[str, float]) -> Iterator[tuple[str, float]]:
    """Yield the increase of each node's counter, unless the node was down or has restarted."""
    for node, value in after.items():
        if before.get(node, inf) <= value:
            yield node, value - before[node]


def latency_ns(operation: Operation) -> float:
    """Return the latency, which is infinite after a failure. A conflict is a regular answer."""
    is_answered = operation.outcome is Outcome.OK or operation.is_refused_conflict
    if not is_answered or operation.complete_ns is None:
        return inf
    return operation.complete_ns - operation.intended_ns


def nearest_rank_ns(ascending_ns: Sequence[float], percentile: float) -> int | None:
    """Return a percentile of latencies; None if that request failed, or if there is none."""
    rank = ceil(round(percentile * len(ascending_ns) / 100, 9))
    if not rank or ascending_ns[rank - 1] == inf:
        return None
    return int(ascending_ns[rank - 1])
