"""The databases in ``databases.toml``: their configurations and what their documentation says."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from math import ceil, sqrt
from pathlib import Path
from tomllib import loads
from typing import Any

from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host
from replication.addons.engines.install.support import component_versions
from replication.addons.record.experiments import EXPERIMENTS, FAILURE, Experiment
from replication.api import load_scenario
from replication.backends.registry import load_backend
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.report.storage.run_file import installed_versions

FILE = Path(__file__).with_suffix(".toml")
# A run with a failover lasts this much longer than the detection timeout, which gets a margin too.
RUN_BEYOND_TIMEOUT_S, TIMEOUT_MARGIN = 12, 1.2
FAULT_AT_MS = 3000  # the earliest; a run's phase is added
# Multiples of the golden ratio, modulo 1, spread evenly however many are taken.
PHASE_STEP = (sqrt(5) - 1) / 2


@dataclass(frozen=True, slots=True)
class Row:
    """A row of the tables: one database in one configuration."""

    system: str
    name: str  # its key in record.json
    label: str = ""  # describes the configuration
    set: Sequence[str] = ()  # overrides of the scenario, as for --set
    durations: Mapping[str, str] = field(default_factory=dict)  # run.duration, by experiment
    experiments: Sequence[str] = tuple(experiment.name for experiment in EXPERIMENTS)
    cycle_s: float = 1  # the period of the timer that a failure detector's timeout counts from
    placements: Sequence[str] = ()  # overrides that place the roles; the seeds take them in turn
    # By column: an explanation of the result in Markdown, with a link to its source.
    notes: Mapping[str, str] = field(default_factory=dict)

    @property
    def title(self) -> str:
        """The database's name, followed by the label of the configuration."""
        title = load_backend(self.system).title
        return f"{title}, {self.label}" if self.label else title

    @property
    def side(self) -> str:
        """The database's replication family: "leader" or "leaderless"."""
        return load_backend(self.system).family.value

    def _plan(self, scenario: str) -> Plan:
        overrides = [f"cluster.{self.side}={self.system}", *self.set]
        return load_scenario(scenario, overrides, [self.side]).plan

    def engine(self, experiment: Experiment) -> Engine | None:
        """Return the database's adapter as it is configured here; None for a built-in protocol."""
        engine_type = load_backend(self.system).engine
        if engine_type is None:
            return None
        plan = self._plan(experiment.scenario)
        hosts = {node: Host(node, node, node, Path()) for node in plan.nodes}  # none is started
        engine: Engine = engine_type(plan.backends[Family(self.side)].settings, hosts)
        return engine

    def detection_timeout(self) -> tuple[str, int] | None:
        """Return the name and nanoseconds of the timeout that starts a failover, if any."""
        if engine := self.engine(FAILURE):
            return engine.detection_timeout(engine.settings)
        plan = self._plan(FAILURE.scenario)
        settings = plan.backends[Family(self.side)].settings
        election = load_backend(self.system).promises(settings, len(plan.nodes)).election
        return None if election is None else ("election_timeout_min", election.timeout_min_ns)

    def seeds(self, experiment: Experiment, count: int) -> range:
        """Return ``count`` seeds; for downtime, that many for each placement."""
        repeats = len(self.placements) if experiment.measures_time else 0
        return range(1, count * (repeats or 1) + 1)

    def overrides(self, experiment: Experiment, seed: int) -> list[str]:
        """Return the overrides, as for --set, with which ``experiment`` runs in this row.

        A failover depends on the phase of the timers and on the placement of roles, so each seed
        gets its own.
        """
        if duration := self.durations.get(experiment.name):
            return [*self.set, f"run.duration={duration}"]
        if not experiment.awaits_failover:
            return [*self.set]
        _, timeout_ns = self.detection_timeout() or ("", 0)
        duration_s = RUN_BEYOND_TIMEOUT_S + ceil(TIMEOUT_MARGIN * timeout_ns / 1e9)
        turn, place = divmod(seed - 1, len(self.placements) or 1)
        phase_ms = round(1000 * self.cycle_s * (turn * PHASE_STEP % 1))
        faults = (
            f"fault[{number}].at={FAULT_AT_MS + phase_ms + offset_ms}ms"
            for number, offset_ms in enumerate(experiment.fault_offsets_ms, 1)
        )
        duration = f"run.duration={1000 * duration_s + phase_ms}ms"
        return [*self.set, *self.placements[place : place + 1], duration, *faults]

    def command(self, experiment: Experiment, seed: int) -> str:
        """Return the command that runs ``experiment`` in this row, without ``--seed``."""
        options = (f"--set {shlex.quote(entry)}" for entry in self.overrides(experiment, seed))
        system = f"--{self.side} {self.system}"
        return " ".join(["replication run", experiment.scenario, system, *options])


@dataclass(frozen=True, slots=True)
class Database:
    """A database with its configurations, of which the first is the one in the headline."""

    system: str
    rows: Sequence[Row]
    introduction: str = ""  # in Markdown, as are the fields below
    published: Sequence[str] = ()  # findings of others that these runs did not reproduce
    limits: Sequence[str] = ()  # what the results do not show

    @property
    def title(self) -> str:
        """The database's display name."""
        return load_backend(self.system).title

    @property
    def is_built_in(self) -> bool:
        """Whether this is one of the project's own implementations instead of a product."""
        return load_backend(self.system).engine is None

    @property
    def page(self) -> str:
        """The file name of the database's page."""
        return f"{self.system.replace('_', '-')}.md"


def installed_components(system: str) -> dict[str, str]:
    """Return the installed version of each program of ``system``; {} if one is missing."""
    if load_backend(system).engine is None:
        return {system: installed_versions()["replication"]}
    versions = component_versions(system)
    return versions if all(versions.values()) else {}


@cache
def load_databases() -> Sequence[Database]:
    """Load the databases from ``databases.toml``, in file order."""
    return [_parse_database(**table) for table in loads(FILE.read_text("utf-8"))["database"]]


def _parse_database(
    system: str, row: Sequence[dict[str, Any]], set: Sequence[str] = (), **rest: Any
) -> Database:
    shared = {key: rest.pop(key) for key in ("cycle_s", "placements") if key in rest}
    tables = ({**shared, **table, "set": (*set, *table.get("set", ()))} for table in row)
    return Database(system, [Row(system, **table) for table in tables], **rest)
