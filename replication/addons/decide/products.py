"""The real database products that implement each candidate design, from ``products.toml``."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from math import ceil, inf
from pathlib import Path
from tomllib import loads
from typing import Any, Literal

from replication.addons.decide.candidates import Candidate, node_names, read_quorum, write_quorum
from replication.addons.decide.needs import Needs
from replication.backends.measured import OUTAGE, find_measurement
from replication.backends.registry import load_backend
from replication.util.portability import shell_join
from replication.wording.amounts import format_bytes

FILE = Path(__file__).with_suffix(".toml")
CRASH_SCENARIO = "real-crash"  # for a product whose outage has not been measured
# An item's size includes its key and the names of its attributes, which we assume to be short.
ITEM_OVERHEAD_BYTES = 32


@dataclass(frozen=True, slots=True)
class Timeout:
    """A failure detection timeout below a product's default; see ``products.toml``."""

    set: str
    timeout_ms: int
    outage_ms: int
    model: Mapping[str, str]
    source: str


@dataclass(frozen=True, slots=True)
class Product:
    """A real database product that can be recommended. ``products.toml`` explains the fields."""

    name: str
    like: Sequence[str]
    set: str
    sources: Sequence[str]
    loss: Mapping[str, Any]  # "possible", "provenance" and "basis"
    data_model: str
    partitioning: Literal["none", "replica sets", "automatic"]
    memory: Literal["all data", "keys", "cache"]
    storage_sources: Sequence[str]
    when_grown: str = ""
    config_machines: int = 0
    read_quorum: int = 1
    write_copies: int = 0
    mode: str = ""
    fresh_reads: str = ""
    stale_reads: str = ""
    caveat: str = ""
    machines: Mapping[str, int] | None = None  # "min", "per_region", "extra" and "copies"
    value_bytes_max: float = inf
    far: str = ""
    far_only: bool = False
    data_gib_max: float = inf
    units: Mapping[str, Mapping[str, float]] = field(default_factory=dict)  # by "read", "write"
    transactions: str = ""
    ordering: str = ""
    real: str = ""
    options: Sequence[str] = ()
    model: str = ""
    outage_basis: str = ""
    same_election: bool = False
    timeouts: Sequence[Timeout] = ()  # longest first
    row: str = ""
    loss_row: str = ""
    with_quorum: Mapping[str, Any] = field(default_factory=dict)
    with_three_regions: Mapping[str, Any] = field(default_factory=dict)

    @property
    def fails_over_like_design(self) -> bool:
        """Whether the outages in the trials of its design also apply to this product.

        They don't if it has other timeouts or another way to elect a leader.
        """
        return not self.model or self.same_election

    def units_per_s(self, needs: Needs) -> dict[str, float]:
        """Return the "read" and "write" capacity units per second that one region consumes.

        A region serves its own clients' reads, and applies the writes of all regions. The result
        is empty for a product without capacity units.
        """
        rates = {
            "read": needs.reads_per_s / max(1, len(needs.sites)),
            "write": needs.writes_per_s,
        }
        consumed = {}
        for kind, unit in self.units.items():
            blocks = ceil((needs.value_bytes + ITEM_OVERHEAD_BYTES) / unit["block_bytes"])
            consumed[kind] = rates[kind] * blocks * unit["per_block"]
        return consumed

    def exceeded_limit(self, needs: Needs) -> str:
        """Describe the documented limit that the workload exceeds; return "" if it fits."""
        if needs.value_bytes >= self.value_bytes_max:
            return f"values under {format_bytes(self.value_bytes_max)}"
        for kind, units_per_s in self.units_per_s(needs).items():
            needed, limit = units_per_s / needs.loaded_keys, self.units[kind]["per_key_max"]
            if needed > limit:
                return f"up to {limit:,} {kind} units per second and key, not {ceil(needed):,}"
        fits = needs.total_bytes <= self.data_gib_max * 2**30
        return "" if fits else f"up to {self.data_gib_max:,g} GiB of data"


@dataclass(frozen=True, slots=True)
class UnrankedFeature:
    """A strongly consistent feature of a product. It is described, but not recommended."""

    name: str
    offers: str
    maturity: str
    source: str


@cache
def load_products() -> tuple[Product, ...]:
    """Return all products."""
    tables = _read_file()
    products = []
    for entry in tables["system"]:
        timeouts = [Timeout(**table) for table in tables["timeouts"].get(entry["name"], ())]
        products.append(Product(**entry, **tables["storage"][entry["name"]], timeouts=timeouts))
    return tuple(products)


@cache
def load_unranked_features() -> tuple[UnrankedFeature, ...]:
    """Return the strongly consistent features that no candidate design resembles."""
    return tuple(UnrankedFeature(**table) for table in _read_file()["unranked"])


def _read_file() -> Mapping[str, Any]:
    return loads(FILE.read_text(encoding="utf-8"))


def configured_products(needs: Needs, candidate: Candidate) -> list[Product]:
    """Return the products that implement ``candidate`` in the user's regions, configured as it."""
    return [
        replace(
            product,
            **(product.with_quorum if candidate.copies > 1 else {}),
            **(product.with_three_regions if len(needs.sites) >= 3 else {}),
        )
        for product in load_products()
        if candidate.key in product.like
        and (product.far if needs.spans_regions else not product.far_only)
    ]


def recommended_settings(needs: Needs, system: Product) -> str:
    """Return the product settings and the read path to recommend for ``needs``."""
    reads = system.stale_reads if needs.may_read_stale else system.fresh_reads
    units = [f"{ceil(count):,} {kind}" for kind, count in system.units_per_s(needs).items()]
    capacity = f"{' and '.join(units)} units per second in each region" if units else ""
    return "; ".join(filter(None, (_fill_placeholders(needs, system.set), reads, capacity)))


def product_test_command(needs: Needs, system: Product) -> str:
    """Return a command that crash-tests the real product, or "" if this tool cannot run it."""
    if not system.real:
        return ""
    measured = find_measurement(system.row, OUTAGE)
    scenario = measured.scenario if measured else CRASH_SCENARIO
    side = load_backend(system.real).family.value
    arguments = ["replication", "run", scenario, "--side", side, f"--{side}", system.real]
    for option in system.options:
        arguments += ["--set", _fill_placeholders(needs, option)]
    return shell_join(arguments)


def _fill_placeholders(needs: Needs, text: str) -> str:
    w, r = write_quorum(needs), read_quorum(needs)
    values: Mapping[str, str] = {
        "{n}": str(needs.n),
        "{standbys}": str(len(node_names(needs)) // 2),
        "{w}": str(w),
        "{r}": str(r),
        "{write}": _consistency_level(w, needs.n),
        "{read}": _consistency_level(r, needs.n),
    }
    for placeholder, value in values.items():
        text = text.replace(placeholder, value)
    return text


def _consistency_level(count: int, n: int) -> str:
    """Return Cassandra's consistency level for ``count`` of ``n`` replicas."""
    levels = {1: "ONE", 2: "TWO", 3: "THREE", n: "ALL", n // 2 + 1: "QUORUM"}
    return levels.get(count, str(count)) if n > 1 else "ONE"
