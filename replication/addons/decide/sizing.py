"""Estimates whether a product can hold the user's data and serve their rate, and on what.

Nothing here is measured. The estimate combines a product's documented architecture with the
capacity of one machine, and spreads the load evenly over the keys. Only a documented limit, or a
capacity that the user has stated, rules out a product. An assumed capacity never does.
"""

from dataclasses import dataclass
from math import ceil, inf

from replication.addons.decide.candidates import Candidate, node_names
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import Product, configured_products
from replication.wording.amounts import format_bytes
from replication.wording.phrases import join_names

# The reads or writes per second of one machine, unless the user sets them. They are assumptions.
DISK_RATES = (50_000, 10_000)
MEMORY_RATES = (70_000, 70_000)
# The data that one machine is assumed to hold, unless the user sets it.
DISK_BYTES, MEMORY_BYTES = 2 * 2**40, 64 * 2**30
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
    larger_machine: str = ""  # what one machine must hold or serve, if that is more than assumed


def matching_products(needs: Needs, candidate: Candidate) -> list[Product]:
    """Return the configured products of ``candidate`` that suit the user's sizes and rates."""
    products = configured_products(needs, candidate)
    return [entry for entry in products if not size_cluster(needs, candidate, entry).obstacle]


def machine_rates(needs: Needs, *, in_memory: bool) -> tuple[float, float]:
    """Return the reads per second that one machine serves, and the writes that it does instead."""
    reads, writes = MEMORY_RATES if in_memory else DISK_RATES
    return needs.machine_reads_per_s or reads, needs.machine_writes_per_s or writes


def machine_sizes(needs: Needs) -> tuple[int, int]:
    """Return the bytes of data that one machine holds on disk, and those in memory."""
    return needs.machine_disk_bytes or DISK_BYTES, needs.machine_memory_bytes or MEMORY_BYTES


def size_cluster(needs: Needs, candidate: Candidate, product: Product) -> Sizing:
    """Return the smallest cluster that has room for the workload while one machine is down."""
    smallest = _smallest_cluster(needs, candidate, product)
    replicas = _replicas(needs, candidate, product)
    if limit := product.exceeded_limit(needs):
        return Sizing(smallest, replicas, obstacle=f"it is for {limit}")
    if not smallest:
        return Sizing(0, 0)
    if obstacle := _exceeded_stated_capacity(needs, candidate, product):
        return Sizing(smallest, replicas, obstacle=obstacle)
    if product.partitioning == "none":
        return _size_unpartitioned(needs, candidate, product)
    return _size_partitioned(needs, candidate, product)


def _exceeded_stated_capacity(needs: Needs, candidate: Candidate, product: Product) -> str:
    """Return why no cluster of the user's own machines suffices, or "" if one may.

    It applies no assumption, not even the overhead of a key or the cost of a large value.
    """
    writes = needs.writes_per_s / (needs.machine_writes_per_s or inf)
    reads = _replica_reads_per_s(needs, candidate, product) / (needs.machine_reads_per_s or inf)
    busiest = writes + reads / _readers(needs, candidate, product)
    if product.partitioning != "none":
        is_too_hot = busiest > needs.loaded_keys
        return "the rate of a single key exceeds your machine's" if is_too_hot else ""
    if needs.total_bytes > (needs.machine_disk_bytes or inf):
        return "not partitioned, and larger than your machine_disk_bytes"
    if product.memory == "all data" and needs.total_bytes > (needs.machine_memory_bytes or inf):
        return "not partitioned, and larger than your machine_memory_bytes"
    if writes > 1:
        return "not partitioned, and above your machine_writes_per_s"
    if busiest > 1 and not _adds_standbys(needs, candidate, product):
        return "not partitioned, and above your machine_reads_per_s"
    return ""


def _size_unpartitioned(needs: Needs, candidate: Candidate, product: Product) -> Sizing:
    """Return a cluster in which every machine stores all data and applies all writes."""
    smallest = machines = _smallest_cluster(needs, candidate, product)
    reads, writes = _request_load(needs, candidate, product)
    readers = _readers(needs, candidate, product)
    if writes < 1 < writes + reads / readers and _adds_standbys(needs, candidate, product):
        readers = max(readers, min(STANDBYS_MAX, ceil(reads / (1 - writes))))
        machines = readers + 1
    disk_bytes, memory_bytes = machine_sizes(needs)
    larger = []
    if needs.total_bytes > disk_bytes:
        larger.append(f"{format_bytes(needs.total_bytes)} on disk")
    if _memory_bytes(needs, product) > memory_bytes:
        larger.append(f"{format_bytes(_memory_bytes(needs, product))} in memory")
    if writes + reads / readers > 1:
        larger.append(_describe_rate(writes + reads / readers))
    grown_for = "rate" if machines > smallest else ""
    return Sizing(machines, machines, grown_for, larger_machine=join_names(larger))


def _size_partitioned(needs: Needs, candidate: Candidate, product: Product) -> Sizing:
    """Return a cluster with enough machines for all replicas of all partitions."""
    smallest = machines = _smallest_cluster(needs, candidate, product)
    replicas = _replicas(needs, candidate, product)
    disk_bytes, memory_bytes = machine_sizes(needs)
    # These are in machines: 2.0 takes all of two. Every replica stores all data and all writes.
    storage = max(needs.total_bytes / disk_bytes, _memory_bytes(needs, product) / memory_bytes)
    reads, writes = _request_load(needs, candidate, product)
    busiest = writes + reads / _readers(needs, candidate, product)

    # A key can't be split, so more machines than keys don't help.
    per_key = max(1, busiest / needs.loaded_keys)
    larger = f"{_describe_rate(per_key)} for a single key" if per_key > 1 else ""
    reads, writes, busiest = reads / per_key, writes / per_key, min(busiest, needs.loaded_keys)

    if product.partitioning == "replica sets":
        is_for_size = storage > busiest
        shards = ceil(max(storage, busiest))
        if shards > 1:
            machines = shards * replicas + product.config_machines
    else:
        requests = replicas * writes + reads
        is_for_size = replicas * storage > requests
        if max(storage, busiest) > 1:
            machines = max(smallest, ceil(max(replicas * storage, requests)) + 1)
        if machines > smallest and len(needs.places) > 1:
            # A region or zone needs whole machines for each replica that it has.
            machines = replicas * ceil(machines / replicas)
    if machines == smallest:
        return Sizing(machines, replicas, larger_machine=larger)
    return Sizing(machines, replicas, "size" if is_for_size else "rate", larger_machine=larger)


def _describe_rate(machines: float) -> str:
    return f"{ceil(10 * machines) / 10:,.15g} times the rate"


def describe_assumptions(needs: Needs) -> str:
    """State the assumptions on which every estimate for ``needs`` rests."""
    disk, memory = (machine_rates(needs, in_memory=value) for value in (False, True))
    rates = f"{disk[0]:,.15g} reads or {disk[1]:,.15g} writes per second"
    if memory != disk:
        rates += f" (in memory: {memory[0]:,.15g} or {memory[1]:,.15g})"
    if needs.value_bytes > OPERATION_BYTES:
        rates += f" of {format_bytes(OPERATION_BYTES)} each"
    on_disk, in_memory = map(format_bytes, machine_sizes(needs))
    return (
        "Size and rate are estimates, not tested on a product. They assume even load, no growth, "
        f"and per machine (set machine_*): {on_disk} of data on disk, {in_memory} in memory at "
        f"{KEY_MEMORY_BYTES} extra bytes a key, {rates}."
    )


def _smallest_cluster(needs: Needs, candidate: Candidate, product: Product) -> int:
    rule = product.machines
    if rule is None:
        return len(node_names(needs))
    spread = rule.get("per_region", 0) * len(needs.sites) + rule.get("extra", 0)
    return max(rule.get("min", 0), spread, int(candidate.settings.get("n", 0)))


def _replicas(needs: Needs, candidate: Candidate, product: Product) -> int:
    if candidate.side == "leaderless":
        return needs.n
    copies = (product.machines or {}).get("copies", 0) * len(needs.sites)
    return copies or _smallest_cluster(needs, candidate, product)


def _reads_anywhere(needs: Needs, candidate: Candidate, product: Product) -> bool:
    return not candidate.has_leader or (needs.may_read_stale and bool(product.stale_reads))


def _readers(needs: Needs, candidate: Candidate, product: Product) -> int:
    """Return how many replicas share the reads of a key while one is down."""
    if not _reads_anywhere(needs, candidate, product):
        return 1
    return max(1, _replicas(needs, candidate, product) - 1)


def _adds_standbys(needs: Needs, candidate: Candidate, product: Product) -> bool:
    return candidate.backend == "primary_backup" and _reads_anywhere(needs, candidate, product)


def _memory_bytes(needs: Needs, product: Product) -> int:
    """Return how much of one copy of the data must be in memory."""
    key_bytes = needs.stored_keys * KEY_MEMORY_BYTES
    memory_bytes = {"cache": 0, "keys": key_bytes, "all data": key_bytes + needs.total_bytes}
    return memory_bytes[product.memory]


def _replica_reads_per_s(needs: Needs, candidate: Candidate, product: Product) -> float:
    asked: int = candidate.settings.get("r", product.read_quorum)
    return asked * needs.reads_per_s


def _request_load(needs: Needs, candidate: Candidate, product: Product) -> tuple[float, float]:
    """Return how many machines all reads keep busy, and how many one copy of the writes does."""
    reads_max, writes_max = machine_rates(needs, in_memory=product.memory == "all data")
    weight = max(1, needs.value_bytes / OPERATION_BYTES)
    reads_per_s = _replica_reads_per_s(needs, candidate, product)
    return weight * reads_per_s / reads_max, weight * needs.writes_per_s / writes_max
