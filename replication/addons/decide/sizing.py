"""Estimates whether a product can hold the user's data and serve their rate, and on what.

Nothing here is measured. The estimate combines a product's documented architecture with an assumed
capacity of one machine, and spreads the load evenly over the keys.
"""

from dataclasses import dataclass
from math import ceil

from replication.addons.decide.candidates import Candidate, node_names
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import Product, configured_products
from replication.wording.amounts import format_bytes

# The reads or writes per second of one machine, unless the user sets them. They are assumptions.
DISK_RATES = (50_000, 10_000)
MEMORY_RATES = (70_000, 70_000)
OPERATION_BYTES = 16 * 1024  # an operation on a larger value counts in proportion to its size
KEY_MEMORY_BYTES = 100  # a key in memory, with its overhead
STANDBYS_MAX = 15  # of one primary


@dataclass(frozen=True, slots=True)
class Sizing:
    """The estimated cluster of one product."""

    machines: int  # 0: serverless
    replicas: int  # of each value
    grown_for: str = ""  # "size" or "rate", if the smallest cluster does not suffice
    obstacle: str = ""  # why no cluster of this product suffices


def matching_products(needs: Needs, candidate: Candidate) -> list[Product]:
    """Return the configured products of ``candidate`` that suit the user's sizes and rates."""
    products = configured_products(needs, candidate)
    return [entry for entry in products if not size_cluster(needs, candidate, entry).obstacle]


def machine_rates(needs: Needs, *, in_memory: bool) -> tuple[float, float]:
    """Return the reads per second that one machine serves, and the writes that it does instead."""
    reads, writes = MEMORY_RATES if in_memory else DISK_RATES
    return needs.machine_reads_per_s or reads, needs.machine_writes_per_s or writes


def size_cluster(needs: Needs, candidate: Candidate, product: Product) -> Sizing:
    """Return the smallest cluster that has room for the workload while one machine is down."""
    smallest = _smallest_cluster(needs, candidate, product)
    replicas = needs.n if candidate.side == "leaderless" else smallest
    if limit := product.exceeded_limit(needs):
        return Sizing(smallest, replicas, obstacle=f"it is for {limit}")
    if not smallest:
        return Sizing(0, 0)

    # These are in machines: 2.0 takes all of two. Every replica stores all data and all writes.
    storage, medium = _storage_load(needs, product)
    reads, writes = _request_load(needs, candidate, product)
    reads_anywhere = not candidate.has_leader or (needs.may_read_stale and product.stale_reads)
    busiest = writes + (reads / max(1, replicas - 1) if reads_anywhere else reads)

    machines, obstacle = smallest, ""
    is_for_size = storage > busiest
    if product.partitioning == "none":
        is_for_size = False
        if storage > 1:
            obstacle = f"not partitioned, and too large for one machine's {medium}"
        elif writes > 1:
            obstacle = "not partitioned, and too many writes"
        elif busiest > 1:
            adds_standbys = reads_anywhere and candidate.backend == "primary_backup"
            if adds_standbys and reads <= STANDBYS_MAX * (1 - writes):
                machines = replicas = ceil(reads / (1 - writes)) + 1
            else:
                obstacle = "not partitioned, and too many reads"
    elif busiest > needs.stored_keys:
        obstacle = "the rate of a single key exceeds one machine's"
    elif product.partitioning == "replica sets":
        shards = ceil(max(storage, busiest))
        if shards > 1:
            machines = shards * replicas + product.config_machines
    else:
        requests = replicas * writes + reads
        is_for_size = replicas * storage > requests
        if max(storage, busiest) > 1:
            machines = max(smallest, ceil(max(replicas * storage, requests)) + 1)
        if machines > smallest and len(needs.regions) > 1:
            # A region needs whole machines for each replica that it has.
            machines = replicas * ceil(machines / replicas)
    if machines == smallest:
        return Sizing(machines, replicas, obstacle=obstacle)
    return Sizing(machines, replicas, "size" if is_for_size else "rate")


def describe_assumptions(needs: Needs) -> str:
    """State the assumptions on which every estimate for ``needs`` rests."""
    disk, memory = (machine_rates(needs, in_memory=value) for value in (False, True))
    rates = f"{disk[0]:,.15g} reads or {disk[1]:,.15g} writes per second"
    if memory != disk:
        rates += f" (in memory: {memory[0]:,.15g} or {memory[1]:,.15g})"
    if needs.value_bytes > OPERATION_BYTES:
        rates += f" of {format_bytes(OPERATION_BYTES)} each"
    return (
        "Size and rate are estimates, not tested on a product. They assume even load, no growth, "
        f"and per machine (set machine_*): {format_bytes(needs.machine_disk_bytes)} of data on "
        f"disk, {format_bytes(needs.machine_memory_bytes)} in memory at {KEY_MEMORY_BYTES} extra "
        f"bytes a key, {rates}."
    )


def _smallest_cluster(needs: Needs, candidate: Candidate, product: Product) -> int:
    rule = product.machines
    if rule is None:
        return len(node_names(needs))
    spread = rule.get("per_region", 0) * len(needs.regions) + rule.get("extra", 0)
    return max(rule.get("min", 0), spread, int(candidate.settings.get("n", 0)))


def _storage_load(needs: Needs, product: Product) -> tuple[float, str]:
    """Return how many machines one copy of the data fills, and whether by "disk" or "memory"."""
    key_bytes = needs.stored_keys * KEY_MEMORY_BYTES
    memory_bytes = {"cache": 0, "keys": key_bytes, "all data": key_bytes + needs.total_bytes}
    return max(
        (needs.total_bytes / needs.machine_disk_bytes, "disk"),
        (memory_bytes[product.memory] / needs.machine_memory_bytes, "memory"),
    )


def _request_load(needs: Needs, candidate: Candidate, product: Product) -> tuple[float, float]:
    """Return how many machines all reads keep busy, and how many one copy of the writes does."""
    reads_max, writes_max = machine_rates(needs, in_memory=product.memory == "all data")
    weight = max(1, needs.value_bytes / OPERATION_BYTES)
    asked = candidate.settings.get("r", product.read_quorum)
    return weight * asked * needs.reads_per_s / reads_max, weight * needs.writes_per_s / writes_max
