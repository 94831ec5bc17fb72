"""A case: one variant of an experiment with the user's choices, and the reasons to skip one."""

from collections.abc import Sequence
from dataclasses import dataclass

from replication.plan.scenario import Scenario
from replication.plan.validation.model_limits import replaceable_models
from replication.promises import Design
from replication.protocol import Family

NO_FAULT_LABEL = "no fault"  # of a control run, which several cases may share
NEEDS_SEEDS = "it runs only with --seeds"
REPEATS = "it would repeat another variant"  # so no report misses it


@dataclass(frozen=True, slots=True)
class Case:
    """One variant of an experiment, for the chosen system."""

    id: str  # "experiment.variant"
    family: Family
    system: str  # the system's title
    label: str
    scenario: Scenario | None = None
    control: Scenario | None = None
    choices: Sequence[Scenario] = ()  # the scenario with each of the experiment's choices
    redundancy: str = ""  # "3 nodes, 3 copies, tolerates 1 failure"
    designs: Sequence[Design] = ()  # of the system
    relative_to: str = ""  # the id of the case that its ratios divide by
    simulate: bool = False
    measure: bool = False
    generic: bool = False  # it runs without the variant's settings, which this system lacks
    fixed_system: bool = False  # the variant names its own system, whichever the user chose
    unavailable: str = ""  # why it does not run, or only as ``generic``
    refusal: str = ""  # why its model cannot show it, as a clause; see ``model_refusal``
    unshared: bool = False  # each node has a machine instead of its scenario's CPU share
    priority: int = 2  # 0 if the suite's summary shows it, 1 if its figure does; lowest first
    # It is measured, and also simulated, because it is compared with a case that is only simulated.
    is_simulated_baseline: bool = False
    repetitions: int | None = None  # see ``ExperimentTable``
    is_lengthened: bool = False  # ``adapt`` has made its fault longer

    @property
    def experiment(self) -> str:
        return self.id.partition(".")[0]

    @property
    def runs(self) -> bool:
        return self.simulate or self.measure

    @property
    def saturates(self) -> bool:
        """Whether its load is in steps or slices, so that its subject is a throughput."""
        plan = self.scenario.plan if self.scenario else None
        return plan is not None and (plan.steps is not None or plan.slices is not None)


def refusing_models(cases: Sequence[Case]) -> set[str]:
    """Return the replaceable models that refuse a case, unless the suite itself has chosen them."""
    chosen = (case for case in cases if not case.fixed_system)
    return replaceable_models((case.scenario.plan, case.family) for case in chosen if case.scenario)
