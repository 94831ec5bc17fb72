"""The scenarios and systems that the live page offers."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import TypeAlias

from replication.backends.models import load_models
from replication.backends.registry import LIKE, load_backend
from replication.errors import ConfigError
from replication.plan.files import read_toml
from replication.plan.load import list_scenarios, load_scenario, shipped_files
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.plan.validation.model_limits import require_modelled
from replication.protocol import Family
from replication.running.simulation.execute import require_simulatable

FREE_PLAY_SCENARIO = "steady"  # has no faults: the user injects them
FREE_PLAY_SETTINGS = ("leaderless.dynamo.quorum=sloppy",)
LEADERLESS = "cluster.leaderless="

Systems: TypeAlias = Mapping[str, Mapping[str, Sequence[str]]]  # settings, by family and title

BUILT_IN_BACKENDS = ("raft", "sharded", "multi_leader", "primary_backup", "dynamo", "epaxos")
# Gives each key on the page its own range.
RANGES = "leader.sharded.split_at=k0002,k0003,k0004"
VARIANTS = (  # of primary_backup
    ("Primary-backup, asynchronous", "leader.primary_backup.mode=async"),
    ("Primary-backup without fencing", "leader.primary_backup.fencing=false"),
)


class InstalledScenarios:
    """Loads plans from the installed scenario files, with any setting overrides."""

    def plan(self, name: str, settings: Sequence[str], seed: int | None = None) -> Plan:
        """Return the plan of the scenario ``name`` with the overrides ``settings`` applied.

        If the scenario has variants, the first is used. An empty name selects a scenario without
        faults.
        """
        if not name:
            return self._free_play_plan(settings, seed)
        scenario = load_scenario(name, settings)
        if scenario.variants:
            scenario = load_scenario(f"{name}:{scenario.variants[0]}", settings)
        require_simulatable(scenario.plan, tuple(Family))
        require_modelled(scenario.plan, scenario.plan.families)
        return make_plan(scenario, seed)

    def _free_play_plan(self, settings: Sequence[str], seed: int | None) -> Plan:
        chosen = [setting for setting in settings if setting.startswith(LEADERLESS)]
        is_dynamo = not chosen or chosen[-1] == f"{LEADERLESS}dynamo"
        defaults = FREE_PLAY_SETTINGS if is_dynamo else ()
        try:
            return self.plan(FREE_PLAY_SCENARIO, (*defaults, *settings), seed)
        except ConfigError as error:
            file = f"{FREE_PLAY_SCENARIO}.toml: "  # which the user has not named
            raise ConfigError([problem.removeprefix(file) for problem in error.problems]) from None

    @property
    def menu(self) -> list[tuple[str, str, bool]]:
        """The scenarios in Setup, each as (name, question, whether it is a lesson).

        A lesson is followed by its variants.
        """
        menu, files = [], shipped_files()
        for name, question in self.questions.items():
            tables = read_toml(files[name]) if name in files else {}
            is_lesson = "moment" in tables
            variants = tables.get("variant", ()) if is_lesson else ()
            menu.append((name, question, is_lesson))
            menu += [(f"{name}:{variant['name']}", "", True) for variant in variants]
        return menu

    @cached_property
    def questions(self) -> Mapping[str, str]:
        """The question that each scenario answers, by scenario name."""
        return {scenario.name: scenario.question for scenario in list_scenarios()}

    @cached_property
    def systems(self) -> Systems:
        """The overrides that select each system that can be simulated, by family and title."""
        systems: dict[str, dict[str, list[str]]] = {family.value: {} for family in Family}
        for name in (*BUILT_IN_BACKENDS, *(f"{LIKE}{model}" for model in load_models())):
            backend = load_backend(name)
            chosen = f"cluster.{backend.family.value}={name}"
            systems[backend.family.value][backend.title] = [
                chosen,
                *([RANGES] if name == "sharded" else []),
            ]
            if name == "primary_backup":
                systems[backend.family.value] |= {title: [chosen, more] for title, more in VARIANTS}
        return systems
