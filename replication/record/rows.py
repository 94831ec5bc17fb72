"""The rows of the database results table: the systems and settings listed in ``rows.toml``."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from tomllib import loads

from replication.api import load_scenario
from replication.backends.registry import load_backend
from replication.engines.engine import Host
from replication.engines.install import packages
from replication.protocol import Family
from replication.record.columns import COLUMNS, Column
from replication.report.run_file import installed_versions

FILE = Path(__file__).with_suffix(".toml")


@dataclass(frozen=True, slots=True)
class Row:
    """A row of the database results table: one system with one choice of settings."""

    system: str
    words: str = ""  # describes its settings; "" if it has none
    set: Sequence[str] = ()
    asks: Sequence[str] = tuple(question.name for question in COLUMNS)
    says: Mapping[str, Sequence[str]] = field(default_factory=dict)  # a sentence and its source

    @property
    def name(self) -> str:
        """The name used in file names and links: "redis", "galera-reads-that-wait"."""
        return re.sub(r"\W+|_", "-", f"{self.system} {self.words}".strip())

    @property
    def title(self) -> str:
        """The system's display name."""
        return load_backend(self.system).title

    @property
    def side(self) -> str:
        """The system's replication family: "leader" or "leaderless"."""
        return load_backend(self.system).family.value

    def version(self) -> str:
        """Return the installed version of the system, or "" if it is not installed."""
        engine = load_backend(self.system).engine
        if engine is None:
            return installed_versions()["replication"]
        return packages.detect_version(
            engine.package, packages.find_installation(self.system, engine.package)
        )

    @property
    def options(self) -> str:
        """The command-line options that select this system and its settings."""
        return " ".join(
            [f"--{self.side} {self.system}", *(f"--set {setting}" for setting in self.set)]
        )

    def conditions(self) -> str:
        """Describe the system's failover mechanism and the settings that differ from defaults."""
        changes = [f"cluster.{self.side}={self.system}", *self.set]
        scenario = load_scenario("real-crash", changes, [self.side])
        engine = load_backend(self.system).engine
        if engine is None:
            return ""
        plan = scenario.plan
        hosts = {node: Host(node, "", "", Path()) for node in plan.nodes}  # none is started
        description: str = engine(plan.backends[Family(self.side)].settings, hosts).conditions(
            self.title
        )
        return description.removeprefix(f"{self.title}: ")


def reproduce_command(question: Column, options: str, seeds: str = "--seeds 1-5") -> str:
    """Return the command that reproduces a column's results for the system in ``options``."""
    settings = [f"--set {setting}" for setting in question.settings]
    return " ".join(["replication run", question.scenario, options, *settings, seeds])


@cache
def load_rows() -> Sequence[Row]:
    """Load the rows of the database results table from ``rows.toml``, in file order."""
    return [Row(**table) for table in loads(FILE.read_text(encoding="utf-8"))["row"]]
