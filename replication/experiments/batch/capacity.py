"""How much of this machine a real cluster needs, and how much there is."""

import re
import time
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from math import inf
from pathlib import Path

from replication.backends.registry import load_backend
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.util.cgroups import memory_limit_bytes
from replication.util.portability import usable_cores

# With more, processes wait for a core so often that the machine counts as too busy.
UTILISATION_MAX = 0.68
# Rounded from the CPU time of Raft and Dynamo with 3 and 5 nodes, at up to 300 requests a second.
# They are for a 2 GHz core. On a slower one a round turns out too busy, and is repeated with fewer
# clusters.
IDLE_NODE_CORES = 0.025
IDLE_DRIVER_CORES = 0.08
REQUEST_S = 0.0008  # in the load generator and the node that it contacts
REQUEST_PER_NODE_S = 0.0006
LEADERLESS_FACTOR = 1.35  # every node coordinates, so fewer requests share a message or a sync
LIMITED_DRIVER_CORES = 0.2  # for nodes with a CPU share, whose requests come in large batches
# Generous, because the time that a database's threads wait for a core is not measured.
DATABASE_NODE_CORES = 0.5
PROCESS_MB = 60
# A core that runs the loop of ``core_speed`` in 3.5 ms needed 0.37 of the estimate for five nodes.
REFERENCE_LOOP_S = 0.009
# Requests arrive in bursts, so even fast cores serve no more than three clusters on two.
CLUSTER_CORES_MIN = 0.4
# The limits of ``mostly_waits_for_network``. The cores are those of the estimates above.
DISTANT_ROUND_TRIP_NS = 50 * MILLISECOND_NS
LIGHT_LOAD_CORES = 0.5


@dataclass(frozen=True, slots=True)
class Resources:
    """An amount of CPU and memory."""

    cores: float = 0
    memory_mb: float = 0

    def __add__(self, other: "Resources") -> "Resources":
        return Resources(self.cores + other.cores, self.memory_mb + other.memory_mb)

    def covers(self, needed: "Resources") -> bool:
        return needed.cores <= self.cores and needed.memory_mb <= self.memory_mb


def estimate_demand(plan: Plan, family: Family) -> Resources:
    """Return what one side needs during its workload. A saturating one needs infinite cores."""
    nodes = plan.started_nodes_max
    backend = load_backend(plan.backends[family].path)
    engine = backend.engine
    memory_mb = PROCESS_MB + nodes * (engine.package.memory_mb if engine else PROCESS_MB)
    if plan.cpu_share < 1 and not engine:
        return Resources(nodes * plan.cpu_share + LIMITED_DRIVER_CORES, memory_mb)
    if plan.steps or (plan.closed_loop and not all(client.think_ns for client in plan.clients)):
        return Resources(inf, memory_mb)
    # The cost of a third-party library is unknown. With delayed messages, raftos saturates itself.
    if backend.hosted:
        return Resources(inf, memory_mb)
    cores = _reference_cores(plan, family, is_database=engine is not None)
    if not engine and cores > CLUSTER_CORES_MIN:
        cores = max(cores / core_speed(), CLUSTER_CORES_MIN)
    return Resources(cores, memory_mb)


def mostly_waits_for_network(plan: Plan, family: Family) -> bool:
    """Return whether a side has a light load, and regions whose distance decides its latency."""
    backend = load_backend(plan.backends[family].path)
    if backend.engine or plan.cpu_share < 1 or estimate_demand(plan, family).cores == inf:
        return False
    is_light = _reference_cores(plan, family, is_database=False) <= LIGHT_LOAD_CORES
    return is_light and plan.longest_round_trip_ns >= DISTANT_ROUND_TRIP_NS


def _reference_cores(plan: Plan, family: Family, *, is_database: bool) -> float:
    nodes = plan.started_nodes_max
    rate_per_s = plan.estimated_operations * SECOND_NS / plan.timing.duration_ns
    if isinstance(plan.workload, GeneratedWorkload) and plan.reads_before_writes(family):
        rate_per_s *= 1 + sum(share for kind, share in plan.workload.mix if kind.is_write)
    base = IDLE_DRIVER_CORES + nodes * (DATABASE_NODE_CORES if is_database else IDLE_NODE_CORES)
    request_s = REQUEST_S + nodes * REQUEST_PER_NODE_S
    if family is Family.LEADERLESS:
        request_s *= LEADERLESS_FACTOR
    return base + rate_per_s * request_s


@cache
def core_speed() -> float:
    """Return how many times faster a core runs Python than the estimates assume; at least 1."""

    def time_loop() -> float:
        started_s = time.thread_time()
        _ = {str(number): number * number for number in range(20_000)}
        return time.thread_time() - started_s

    fastest_s = min(time_loop() for _ in range(5))
    return max(REFERENCE_LOOP_S / fastest_s, 1) if fastest_s else 1


def machine_capacity(root: Path = Path("/")) -> Resources:
    """Return what clusters that run together may use, within this process's affinity and cgroups.

    ``root`` is the folder that contains proc and sys.
    """
    memory_mb = memory_limit_bytes(root) / 2**20
    with suppress(OSError):
        if free := re.search(rb"MemAvailable: +(\d+) kB", (root / "proc/meminfo").read_bytes()):
            memory_mb = min(memory_mb, int(free[1]) / 1024)
    return Resources(usable_cores(root) * UTILISATION_MAX, memory_mb)
