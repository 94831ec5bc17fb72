"""Products that work like a candidate; they are listed in ``products.toml``."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from tomllib import loads

from replication.backends.models import models
from replication.backends.registry import load_backend
from replication.decide.candidates import Candidate, read_quorum, write_quorum
from replication.decide.needs import Needs
from replication.engines.engine import Engine, Synced

FILE = Path(__file__).with_suffix(".toml")
NAMED_MAX = 3
SECOND_NS = 1_000_000_000


@dataclass(frozen=True, slots=True)
class System:
    """One currently available product."""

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
    def synced(self) -> Synced | None:
        """When a write reaches the disk with default settings; None if this tool can't run it."""
        backend = load_backend(self.real) if self.real else None
        if backend is None or backend.engine is None:
            return None
        engine: type[Engine] = backend.engine
        return engine.synced(backend.settings_type())

    @property
    def outage_s(self) -> float:
        """The longest write outage after the leader's machine is lost; 0 if unknown."""
        outage = models()[self.model].outage if self.model else None
        return outage[1] if outage else 0


@cache
def _all() -> tuple[System, ...]:
    return tuple(System(**table) for table in loads(FILE.read_text(encoding="utf-8"))["system"])


def systems(needs: Needs, each: Candidate) -> list[System]:
    """Return up to three products that work like a candidate.

    For several regions, these are the products suited to that. Otherwise they are those that fail
    over within the allowed outage or, if none does, the first one listed.
    """
    products = [system for system in _all() if each.key in system.like]
    if len(needs.regions) > 1:
        return [system for system in products if system.far][:NAMED_MAX]
    return [system for system in products if _in_time(needs, system)][:NAMED_MAX] or products[:1]


def _in_time(needs: Needs, system: System) -> bool:
    return system.outage_s * SECOND_NS <= needs.longest_outage_ns


def settings(needs: Needs, system: System) -> str:
    """Return the settings to use, with the consistency levels that the requirements imply."""
    far = system.far if len(needs.regions) > 1 else ""
    return "; ".join(filter(None, (_filled(needs, system.set), far)))


def command(needs: Needs, each: Candidate, system: System) -> str:
    """Return the command that tries the product itself, empty if this tool can't run it."""
    if not system.real:
        return ""
    arguments = [
        "replication",
        "run",
        "real-crash",
        "--side",
        each.side,
        f"--{each.side}",
        system.real,
    ]
    if load_backend(system.real).family.value != each.side:
        arguments[4:6] = [load_backend(system.real).family.value] * 2
        arguments[5] = f"--{arguments[5]}"
    for option in system.options:
        arguments += ["--set", _filled(needs, option)]
    return shlex.join(arguments)


def _filled(needs: Needs, text: str) -> str:
    w, r = write_quorum(needs), read_quorum(needs)
    values: Mapping[str, str] = {
        "{w}": str(w),
        "{r}": str(r),
        "{write}": _level(w, needs.n),
        "{read}": _level(r, needs.n),
    }
    for placeholder, value in values.items():
        text = text.replace(placeholder, value)
    return text


def _level(count: int, n: int) -> str:
    """Return Cassandra's consistency level for ``count`` of ``n`` replicas."""
    levels = {1: "ONE", 2: "TWO", 3: "THREE", n: "ALL", n // 2 + 1: "QUORUM"}
    return levels.get(count, str(count)) if n > 1 else "ONE"
