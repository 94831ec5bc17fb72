"""Simulates the scenario of a question as an earlier release did."""

from functools import lru_cache

from replication.analysis.findings import SideFindings
from replication.history import History
from replication.lab.legacy.metrics import analyse_as_released
from replication.lab.legacy.releases import (
    as_in_release,
    overrides_of_release,
    workload_overrides_of_release,
)
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.simulation.execute import simulate_both


@lru_cache(maxsize=32)
def analyse_run_of_release(
    scenario: str, families: tuple[Family, ...], seed: int, release: int
) -> dict[Family, tuple[SideFindings, History]]:
    """Return the findings and the history of each side, for the metrics in ``coverage``."""
    overrides = overrides_of_release(scenario, release)
    loaded = load_scenario(scenario, overrides, families)
    if more := workload_overrides_of_release(loaded.plan.scenario, release):
        loaded = load_scenario(scenario, [*overrides, *more], families)
    plan = as_in_release(make_plan(loaded, seed), release)
    results = simulate_both(plan, families=plan.sides(families), closely=False)
    sides = {}
    for family, result in results.items():
        if result.history.interrupted:  # answers must not be compared with a partial run
            raise KeyboardInterrupt
        sides[family] = analyse_as_released(result.history, release), result.history
    return sides
