"""The real database products that implement each candidate design, from ``products.toml``."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from math import inf
from pathlib import Path
from tomllib import loads
from typing import Any

from replication.addons.decide.candidates import Candidate, read_quorum, write_quorum
from replication.addons.decide.needs import Needs
from replication.addons.engines.engine import Engine
from replication.addons.engines.roles.report import SyncPolicy
from replication.backends.measured import OUTAGE, find_measurement
from replication.backends.registry import load_backend
from replication.portability import shell_join

FILE = Path(__file__).with_suffix(".toml")
CRASH_SCENARIO = "real-crash"  # for a product whose outage has not been measured


@dataclass(frozen=True, slots=True)
class Product:
    """A real database product that can be recommended. ``products.toml`` explains the fields."""

    name: str
    like: Sequence[str]
    set: str
    source: str
    loss: Mapping[str, Any]  # "possible", "provenance" and "basis"
    far: str = ""
    far_only: bool = False
    data_gib_max: float = inf
    transactions: str = ""
    ordering: str = ""
    real: str = ""
    options: Sequence[str] = ()
    model: str = ""
    outage_basis: str = ""
    same_election: bool = False
    row: str = ""
    quorum_row: str = ""

    @property
    def fails_over_like_design(self) -> bool:
        """Whether the outages in the trials of its design also apply to this product.

        They don't if it has other timeouts or another way to elect a leader.
        """
        return not self.model or self.same_election

    @property
    def memory_mb(self) -> int | None:
        """The memory that an idle node needs; None if this tool can't run the product."""
        engine = load_backend(self.real).engine if self.real else None
        return None if engine is None else engine.package.memory_mb

    @property
    def synced(self) -> SyncPolicy | None:
        """The product's default disk sync policy, or None if this tool cannot run it."""
        backend = load_backend(self.real) if self.real else None
        if backend is None or backend.engine is None:
            return None
        engine: type[Engine] = backend.engine
        return engine.synced(backend.settings_type())


@dataclass(frozen=True, slots=True)
class ConsensusFeature:
    """A product's feature that uses leaderless consensus. It is described, but not recommended."""

    name: str
    offers: str
    maturity: str
    source: str


@cache
def load_products() -> tuple[Product, ...]:
    """Return all products, in order of recommendation."""
    return tuple(Product(**table) for table in _read_tables("system"))


@cache
def load_consensus_features() -> tuple[ConsensusFeature, ...]:
    """Return the features of products that use leaderless consensus."""
    return tuple(ConsensusFeature(**table) for table in _read_tables("leaderless_consensus"))


def _read_tables(name: str) -> Sequence[Mapping[str, Any]]:
    tables: Sequence[Mapping[str, Any]] = loads(FILE.read_text(encoding="utf-8"))[name]
    return tables


def matching_products(needs: Needs, candidate: Candidate) -> list[Product]:
    """Return the products that implement ``candidate`` and suit the user's regions and data."""
    return [
        product
        for product in load_products()
        if candidate.key in product.like
        and (product.far if len(needs.regions) > 1 else not product.far_only)
        and needs.keys * needs.value_bytes <= product.data_gib_max * 2**30
    ]


def results_row(candidate: Candidate, product: Product) -> str:
    """Return the row of the database results that has ``product`` configured as ``candidate``."""
    return product.quorum_row if product.quorum_row and candidate.copies > 1 else product.row


def recommended_settings(needs: Needs, system: Product) -> str:
    """Return the product settings to recommend, with consistency levels that fit ``needs``."""
    far = system.far if len(needs.regions) > 1 else ""
    return "; ".join(filter(None, (_fill_placeholders(needs, system.set), far)))


def product_test_command(needs: Needs, candidate: Candidate, system: Product) -> str:
    """Return a command that crash-tests the real product, or "" if this tool cannot run it."""
    if not system.real:
        return ""
    measured = find_measurement(results_row(candidate, system), OUTAGE)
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
