"""The real database products that implement each candidate design, from ``products.toml``."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from tomllib import loads

from replication.backends.models import load_models
from replication.backends.registry import load_backend
from replication.decide.candidates import Candidate, read_quorum, write_quorum
from replication.decide.needs import Needs
from replication.engines.engine import Engine, SyncPolicy

FILE = Path(__file__).with_suffix(".toml")
PRODUCTS_MAX = 3
SECOND_NS = 1_000_000_000


@dataclass(frozen=True, slots=True)
class Product:
    """A real database product that can be recommended, with its relevant settings."""

    name: str
    like: Sequence[str]  # the keys of candidates
    set: str  # the setting that matters, as its documentation calls it
    source: str  # where that is documented
    far: str = ""  # extra settings for several regions; empty: not suited to several regions
    real: str = ""  # its backend, if this tool runs it
    options: Sequence[str] = ()  # the settings of that backend
    model: str = ""  # its model, which knows its outage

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

    @property
    def outage_s(self) -> float:
        """The longest write outage after the leader's machine is lost; 0 if unknown."""
        outage = load_models()[self.model].outage if self.model else None
        return outage[1] if outage else 0


@cache
def _load_products() -> tuple[Product, ...]:
    return tuple(Product(**table) for table in loads(FILE.read_text(encoding="utf-8"))["system"])


def matching_products(needs: Needs, candidate: Candidate) -> list[Product]:
    """Return up to three real products that implement the design ``candidate``.

    If the user has several regions, only products suited to multi-region use are returned.
    Otherwise the result has the products that fail over within the acceptable outage. If none is
    that fast, it has the first product listed.
    """
    products = [system for system in _load_products() if candidate.key in system.like]
    if len(needs.regions) > 1:
        return [system for system in products if system.far][:PRODUCTS_MAX]
    return [system for system in products if _fails_over_in_time(needs, system)][
        :PRODUCTS_MAX
    ] or products[:1]


def _fails_over_in_time(needs: Needs, system: Product) -> bool:
    return system.outage_s * SECOND_NS <= needs.longest_outage_ns


def recommended_settings(needs: Needs, system: Product) -> str:
    """Return the product settings to recommend, with consistency levels that fit ``needs``."""
    far = system.far if len(needs.regions) > 1 else ""
    return "; ".join(filter(None, (_fill_placeholders(needs, system.set), far)))


def product_test_command(needs: Needs, candidate: Candidate, system: Product) -> str:
    """Return a command that crash-tests the real product, or "" if this tool cannot run it."""
    if not system.real:
        return ""
    arguments = [
        "replication",
        "run",
        "real-crash",
        "--side",
        candidate.side,
        f"--{candidate.side}",
        system.real,
    ]
    if load_backend(system.real).family.value != candidate.side:
        arguments[4:6] = [load_backend(system.real).family.value] * 2
        arguments[5] = f"--{arguments[5]}"
    for option in system.options:
        arguments += ["--set", _fill_placeholders(needs, option)]
    return shlex.join(arguments)


def _fill_placeholders(needs: Needs, text: str) -> str:
    w, r = write_quorum(needs), read_quorum(needs)
    values: Mapping[str, str] = {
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
