"""Models of named systems, for ``--leader like:rds``.

A model is one of the project's backends with the timeouts and quorums of another system.
``models.toml`` defines all models, marks each value as documented or fitted, and says what each
model covers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

from replication.backends.measured import OUTAGE, find_measurement

FILE = Path(__file__).with_suffix(".toml")


@dataclass(frozen=True, slots=True)
class Coverage:
    """Faults and settings for which a model was compared with its product; see ``models.toml``."""

    faults: Sequence[str] = ()
    settings: Sequence[str] = ()
    requests: Sequence[str] = ()  # besides get, put and delete at the default level
    write_quorum_min: int = 0  # it applies only if writes wait for this many replicas
    read_quorum_min: int = field(default=0, kw_only=True)  # and only if reads wait for this many

    def describe(self) -> str:
        parts = {"faults": self.faults, "settings": self.settings, "requests": self.requests}
        text = "; ".join(f"{name}: {', '.join(items)}" for name, items in parts.items() if items)
        for quorum, least in (("W", self.write_quorum_min), ("R", self.read_quorum_min)):
            if least:
                text += f" (if {quorum} is {least} or more)"
        return text


@dataclass(frozen=True, slots=True)
class Gap:
    """Something that a model lacks. It explains a warning, but never causes or prevents one."""

    what: str  # completes "It lacks ..."
    explains: Sequence[str] = ()  # the uncovered faults, settings or requests, or "nodes"


@dataclass(frozen=True, slots=True)
class Database:
    """The real database that a model imitates, if this tool can run it."""

    name: str
    defaults: Mapping[str, Any] = field(default_factory=dict)  # settings for the product's defaults
    setting_names: Mapping[str, str] = field(default_factory=dict)  # by the model's name for each
    nodes: int = 0  # 0: as many as the model has
    nodes_min: int = 1  # with fewer, our installation of it is not what the model stands for


@dataclass(frozen=True, slots=True)
class Model:
    """An approximation of one system by one of the project's backends."""

    system: str  # "Amazon RDS Multi-AZ"
    backend: str  # package.module:attribute
    source: str
    lacks: Sequence[Gap]
    nodes: Sequence[int] = field(default=(), kw_only=True)  # the sizes that it covers
    compared: Sequence[Coverage] = field(default=(), kw_only=True)  # with the real database
    described: Sequence[Coverage] = field(default=(), kw_only=True)  # by its documentation
    database: Database | None = field(default=None, kw_only=True)
    leaves_on_stop: bool = field(default=False, kw_only=True)  # a graceful stop shrinks majorities
    original: str = ""  # how the real system compared with the model, and why it differed
    documented: Mapping[str, Any] = field(default_factory=dict)  # settings, in scenario format
    fitted: Mapping[str, Any] = field(default_factory=dict)
    # Minimum and maximum write downtime in seconds after the leader's machine is lost.
    outage: tuple[float, float] | None = None
    derived: bool = False  # True: ``outage`` is derived from documented timeouts, not quoted
    statistic: str = ""  # "typical" or "median" if ``outage`` is documented as that, not as a bound
    any_replica_reads: bool = False  # whether default reads go to any replica, not to the leader
    forwards: bool = field(default=False, kw_only=True)  # whether followers accept writes too
    measured: str = ""  # the row of the real system in the database results, if it has one
    # The model that replaces this one if writes ask for a consistency level, by that level.
    variants: Mapping[str, str] = field(default_factory=dict)
    write_level: str = ""  # of a variant: the level of all its writes

    @property
    def outage_description(self) -> str:
        """The write downtime after losing the leader, its source, and the worst measured one.

        Examples: "60 to 120 s, documented (typical)", "1 to 2 s, derived; measured up to 1.9 s".
        """
        if self.outage is None:
            return "until a manual failover"
        low, high = self.outage
        span = f"{low:g} to {high:g} s" if low else f"under {high:g} s"
        text = f"{span}, {'derived' if self.derived else 'documented'}"
        text += f" ({self.statistic})" if self.statistic else ""
        worst = find_measurement(self.measured, OUTAGE)
        return f"{text}; measured up to {worst.value / 1e9:.1f} s" if worst else text

    @property
    def presets(self) -> dict[str, Any]:
        """All settings in which the model differs from its backend."""
        return {**self.documented, **self.fitted}


@cache
def load_models() -> dict[str, Model]:
    from tomllib import loads  # imported late: node processes don't need it

    tables = loads(FILE.read_text(encoding="utf-8"))
    return {name: _parse_model(table) for name, table in tables.items()}


def _parse_model(table: dict[str, Any]) -> Model:
    lists = {"lacks": Gap, "compared": Coverage, "described": Coverage}
    parsed: dict[str, Any] = {
        key: [kind(**entry) for entry in table.get(key, ())] for key, kind in lists.items()
    }
    if "database" in table:
        parsed["database"] = Database(**table["database"])
    return Model(**{**table, **parsed})
