"""How often each variant of a suite runs, and with which seeds and timers."""

from contextlib import suppress
from itertools import product
from zlib import crc32

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.suite.definition.schema import (
    WORST_CASE,
    ExperimentTable,
    Suite,
    VariantTable,
)
from replication.experiments.suite.user_setup.request import Request

RUNS_MAX = 1_500  # not counting repeats on real processes
_TIMER_SEEDS = 9_999


def choose_seeds(
    suite: Suite,
    experiment: ExperimentTable,
    repetitions: int | None,
    request: Request,
    *,
    real: bool,
    choice_count: int = 0,
) -> list[tuple[int, int]]:
    """Return the seed and the position of the choice for each run of a variant.

    Repetitions take the choices in turn. A single seed of the user's is the first of them.
    ``choice_count`` is that of the planned case, which may have a choice for each node.
    """
    seeds, choice_count = request.seeds, choice_count or len(experiment.choices) or 1
    if repetitions is None:
        seeds = seeds or range(1, 1 + (1 if real else suite.seed_count(experiment)))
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
