"""How often each variant of a suite runs, and with which seeds and timers."""

from contextlib import suppress
from itertools import product
from zlib import crc32

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.guarantees import effective_guarantees
from replication.plan.model import Route
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload
from replication.promises import DEFAULT_LEVEL, Promises
from replication.protocol import Family
from replication.setup_report.topology import causes_election, spares_leader_and_majority
from replication.suite.definition.schema import WORST_CASE, ExperimentTable, Suite, VariantTable
from replication.suite.user_setup.request import Request

RUNS_MAX = 1_500  # not counting repeats on real processes
ELECTION_RUNS = 2  # on real processes
_TIMER_SEEDS = 9_999
# With clients in three regions, the mean latency of 100 writes varied by 3 % between seeds, and
# that of 25 writes by 35 %.
_REQUESTS_FOR_ONE_SEED_MIN = 100


def choose_seeds(
    suite: Suite,
    experiment: ExperimentTable,
    repetitions: int | None,
    request: Request,
    *,
    real: bool,
    choice_count: int = 0,
    measured_runs: int = 1,
    depends_on_seed: bool = True,
) -> list[tuple[int, int]]:
    """Return the seed and the position of the choice for each run of a variant.

    Repetitions take the choices in turn. A single seed of the user's is the first of them.
    ``choice_count`` is that of the planned case, which may have a choice for each node.
    """
    seeds, choice_count = request.seeds, choice_count or len(experiment.choices) or 1
    if repetitions is None:
        simulated_runs = suite.seed_count(experiment) if depends_on_seed else 1
        seeds = seeds or range(1, 1 + (measured_runs if real else simulated_runs))
        return [*product(seeds, range(1 if real else choice_count))]
    if len(seeds) < 2:
        first = seeds[0] if seeds else 1
        seeds = range(first, first + repetitions)
    return [(seed, (seed - 1) % choice_count) for seed in seeds]


def count_repetitions(
    experiment: ExperimentTable, variant: VariantTable, request: Request
) -> int | None:
    """Return a variant's repetitions. Real databases are too slow to repeat them unasked."""
    count = experiment.repetitions if variant.repetitions is None else variant.repetitions
    if count and request.real and not experiment.simulated_only:
        with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
            if any(load_backend(name).engine for name in request.systems.values()):
                return 1
    return count


def timer_overrides(experiment: ExperimentTable) -> list[str]:
    """Return the override that gives a fault its own timers, if the experiment asks for that.

    With the same timers, all faults of a report would draw the same election timeouts. The
    workload still depends only on the seed, so every fault and its control get the same requests.
    """
    if WORST_CASE not in experiment.adapt:
        return []
    fault = f"{experiment.name}/".encode()
    return [f"run.timer_seed={1 + crc32(fault) % _TIMER_SEEDS}"]


def count_measured_runs(experiment: ExperimentTable, plan: Plan, family: Family) -> int:
    """Return how often a case is measured: again only if its outage depends on random timers.

    Real databases are too slow to repeat them unasked.
    """
    if WORST_CASE not in experiment.adapt or family is not Family.LEADER:
        return 1
    choice = plan.backends[family]
    backend = load_backend(choice.path)
    has_election = backend.promises(choice.settings, len(plan.nodes)).election is not None
    return ELECTION_RUNS if has_election and not backend.engine and causes_election(plan) else 1


def depends_on_seed(experiment: ExperimentTable, plan: Plan, family: Family) -> bool:
    """Return whether further seeds can change what a failover table shows for a plan.

    They can for nearly every fault, because the seed decides the election timeouts, and which
    requests are under way at a node when it fails. The exception is the fault of Raft followers
    that serve no clients, where the seed only moves a latency by a few percent, unless the run has
    few writes, or can lose data, read stale data or refuse an update.
    """
    if WORST_CASE not in experiment.adapt or experiment.seeds:
        return True
    backend = load_backend(plan.backends[family].path)
    promises = effective_guarantees(plan, family, backend)
    workload = plan.workload
    if type(workload) is not GeneratedWorkload or _allows_anomalies(plan, family, promises):
        return True
    if plan.estimated_operations * (workload.write_fraction or 1) < _REQUESTS_FOR_ONE_SEED_MIN:
        return True
    if not plan.faults:
        return False
    if backend.name != "raft" or DEFAULT_LEVEL in promises.follower_read_levels:
        return True
    return plan.route(family) is not Route.FOLLOW or not spares_leader_and_majority(plan)


def _allows_anomalies(plan: Plan, family: Family, promises: Promises) -> bool:
    """Return whether a race or a lag can lose a write, make a read stale or refuse an update."""
    kinds = {*plan.workload.operation_kinds, plan.update_kinds.get(family)}
    if OperationKind.COMPARE_AND_SET in kinds or _loses_racing_updates(plan, family, promises):
        return True
    if plan.consistency(family, OperationKind.GET):
        return True
    # Overlapping quorums lose nothing either, unless clocks are skewed or tombstones are purged.
    return not ((promises.durable and promises.fresh) or promises.overlap)


def _loses_racing_updates(plan: Plan, family: Family, promises: Promises) -> bool:
    """Return whether an unconditional put can overwrite a concurrent update of its key."""
    workload = plan.workload
    if not getattr(workload, "reads_before_each_write", False) or family in plan.updates_applied:
        return False
    # A union of siblings cannot add up a counter, and it brings removed items back.
    can_merge = workload.kind in ("register", "set") and not getattr(workload, "items_max", 0)
    return not (promises.keeps_siblings and can_merge)


def check_run_count(suite: Suite, request: Request, place: str) -> None:
    count = 0
    for experiment in suite.experiment:
        for variant in experiment.variants:
            if variant.side in request.sides:
                repetitions = count_repetitions(experiment, variant, request)
                seeds = choose_seeds(suite, experiment, repetitions, request, real=False)
                count += len(seeds) + experiment.control
    if count > RUNS_MAX:
        problem = f"the suite has {count:,} runs, expected at most {RUNS_MAX:,}; use fewer seeds"
        raise ConfigError([place + problem])
