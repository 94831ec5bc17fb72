"""Loads plans (compiled scenarios) from scenario files, or from a pickle made for a browser.

Parsing a scenario needs libraries that a browser would have to download. A plan is plain data, so
an exported page includes its plans and applies setting overrides itself.
"""

import pickle
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, TypeAlias

from replication.addons.live.carts import is_cart_plan
from replication.backends.models import load_models
from replication.backends.registry import LIKE, load_backend
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.model import BackendChoice
from replication.plan.plan import Plan
from replication.plan.transfers import TransferWorkload
from replication.protocol import Family
from replication.simulation.execute import require_simulatable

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
        from replication.plan.load import load_scenario
        from replication.plan.scenario import make_plan

        if not name:
            chosen = [setting for setting in settings if setting.startswith(LEADERLESS)]
            defaults = (
                FREE_PLAY_SETTINGS if not chosen or chosen[-1] == f"{LEADERLESS}dynamo" else ()
            )
            name, settings = FREE_PLAY_SCENARIO, (*defaults, *settings)
        scenario = load_scenario(name, settings)
        if scenario.variants:
            scenario = load_scenario(f"{name}:{scenario.variants[0]}", settings)
        require_simulatable(scenario.plan, tuple(Family))
        return make_plan(scenario, seed)

    @property
    def questions(self) -> Mapping[str, str]:
        """The question that each scenario answers, by scenario name."""
        from replication.plan.load import list_scenarios

        return {scenario.name: scenario.question for scenario in list_scenarios()}

    @property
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


@dataclass(frozen=True, slots=True)
class UpdateMethod:
    """How the clients of one side update values, which depends on what its system supports."""

    kind: OperationKind
    uses_transactions: bool

    @classmethod
    def of(cls, plan: Plan, family: Family) -> "UpdateMethod":
        return cls(plan.update_kinds.get(family, OperationKind.PUT), family in plan.transacting)

    def applied_to(self, plan: Plan, family: Family) -> Plan:
        """Return ``plan`` with this method for the clients of ``family``."""
        others = tuple(other for other in plan.transacting if other is not family)
        return replace(
            plan,
            update_kinds={**plan.update_kinds, family: self.kind},
            transacting=(*others, family) if self.uses_transactions else others,
        )


@dataclass(frozen=True, slots=True)
class Packed:
    """Scenario plans that were compiled in advance and are shipped with an exported web page.

    A plan is the compiled form of a scenario file. With these plans, the page can run simulations
    without the libraries that parse scenario files.
    """

    plans: Mapping[str, Plan]
    questions: Mapping[str, str]
    systems: Systems
    choices: Mapping[str, BackendChoice]  # systems with their defaults, by "leader=raft"
    # By scenario and key of ``choices``, for the scenarios with accounts or carts.
    update_methods: Mapping[tuple[str, str], UpdateMethod] = field(default_factory=dict)

    @classmethod
    def read(cls, raw: bytes) -> "Packed":
        """Unpickle ``raw``. That can run code, but it comes from the same folder as the page."""
        packed = pickle.loads(raw)
        assert isinstance(packed, cls), "the plans were packed by the same version"
        return packed

    def __bytes__(self) -> bytes:
        return pickle.dumps(self)

    def plan(self, name: str, settings: Sequence[str], seed: int | None = None) -> Plan:
        """Return the stored plan of the scenario ``name`` with the overrides ``settings`` applied.

        The value of each override must be a number, a word, true or false.
        """
        if name not in self.plans:
            raise ConfigError([f'this page does not include the scenario "{name}"'])
        plan = self.plans[name]
        for override in settings:
            plan = self._apply_override(name, plan, override)
        problems = [
            problem
            for choice in plan.backends.values()
            for problem in choice.settings.problems(len(plan.nodes))
        ]
        if problems:
            raise ConfigError(problems)
        return plan if seed is None else replace(plan, seed=seed)

    def _apply_override(self, scenario: str, plan: Plan, override: str) -> Plan:
        path, _, text = override.partition("=")
        if (system := override.removeprefix("cluster.")) in self.choices:
            choice = self.choices[system]
            family = Family(path.removeprefix("cluster."))
            if method := self.update_methods.get((scenario, system)):
                plan = method.applied_to(plan, family)
            return replace(plan, backends={**plan.backends, family: choice})
        section, _, name = path.rpartition(".")
        for family, choice in plan.backends.items():
            before = getattr(choice.settings, name, None)
            if section in ("", f"{family.value}.{choice.name}") and before is not None:
                settings = replace(choice.settings, **{name: _parse_as_type_of(before, text)})
                changed = replace(choice, settings=settings)
                return replace(plan, backends={**plan.backends, family: changed})
        raise ConfigError([f"{override}: an exported page cannot set this; run `replication live`"])


Library: TypeAlias = InstalledScenarios | Packed


def _parse_as_type_of(example: Any, text: str) -> Any:
    """Parse ``text`` as a value of the same type as ``example``; raise ConfigError if invalid."""
    try:
        return text == "true" if isinstance(example, bool) else type(example)(text)
    except ValueError:
        raise ConfigError(
            [f"invalid setting value {text}, expected a value such as {example}"]
        ) from None


def pack_scenario_plans(
    library: Library, lesson: Plan | None = None, lesson_name: str = ""
) -> Packed:
    """Pack every scenario that can be simulated, for a page that has no scenario files.

    ``lesson`` replaces the plan of the scenario named ``lesson_name``.
    """
    plans, choices = {"": library.plan("", ())}, {}
    for name in library.questions:
        with suppress(ConfigError):
            plans[name] = library.plan(name, ())
    if lesson is not None:
        plans[lesson_name] = lesson
    systems, methods = library.systems, {}
    updating = [
        name
        for name, plan in plans.items()
        if is_cart_plan(plan) or isinstance(plan.workload, TransferWorkload)
    ]
    for family in Family:
        for chosen, *_ in systems[family.value].values():
            system = chosen.removeprefix("cluster.")
            choices[system] = library.plan("", [chosen]).backends[family]
            for name in updating:
                with suppress(ConfigError):
                    methods[name, system] = UpdateMethod.of(library.plan(name, [chosen]), family)
    questions = {name: question for name, question in library.questions.items() if name in plans}
    return Packed(plans, questions, systems, choices, methods)
