"""Simulates scenarios with many seeds, and counts how often each expectation is met.

python -m tests.support.harness.scenario_seeds 1-20 zombie-delete clock-skew-lww
"""

import sys
from dataclasses import replace

from replication.analysis.analyse import analyse, judge, known_checks
from replication.analysis.findings import ExpectationResult, SideFindings
from replication.analysis.metrics.lookup import measure_problem, metric_value
from replication.plan.load import load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import Scenario, make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate


def load_checked_scenario(name: str) -> Scenario:
    """Return a scenario, or one variant of it: "name:variant"."""
    return load_scenario(name, known_checks=known_checks(), measure_problem=measure_problem)


def leader_expectation_results(name: str, seed: int) -> list[ExpectationResult]:
    """Return the results of the leader side's expectations for one seed."""
    return _expectation_results(name, seed, Family.LEADER)


def leaderless_expectation_results(name: str, seed: int) -> list[ExpectationResult]:
    """Return the results of the leaderless side's expectations for one seed."""
    return _expectation_results(name, seed, Family.LEADERLESS)


def simulated_metric(name: str, seed: int, family: Family, path: str) -> float | None:
    """Return a metric of one side for one seed."""
    return metric_value(_side_findings(make_plan(load_checked_scenario(name), seed), family), path)


def _expectation_results(name: str, seed: int, family: Family) -> list[ExpectationResult]:
    plan = make_plan(load_checked_scenario(name), seed)
    return judge(plan.expectations, {family.value: _side_findings(plan, family)})


def _side_findings(plan: Plan, family: Family) -> SideFindings:
    simulated = simulate(plan, family)
    assert simulated.broken is None, simulated.broken
    return analyse(simulated.history)


def main(seeds: range, names: list[str]) -> None:
    """Print for each variant of each scenario in how many seeds each expectation was met.

    The leader side is skipped if an earlier variant ran it with the same plan.
    """
    for name in names:
        leader_plans: list[Plan] = []
        for variant in load_checked_scenario(name).variants or ("",):
            full = f"{name}:{variant}" if variant else name
            plan = make_plan(load_checked_scenario(full), 1)
            leader_plan = _leader_part(plan)
            if leader_plan in leader_plans:
                families: tuple[Family, ...] = (Family.LEADERLESS,)
            else:
                families = plan.families
            leader_plans.append(leader_plan)
            for family in families:
                _print_counts(full, family, seeds)


def _leader_part(plan: Plan) -> Plan:
    """Return the plan without the parts that do not affect the leader side."""
    expected = tuple(
        expectation for expectation in plan.expectations if expectation.side is Family.LEADER
    )
    return replace(
        plan,
        name="",
        title="",
        expectations=expected,
        scenario={},
        replica_counts={},
        backends={Family.LEADER: plan.backends[Family.LEADER]},
    )


def _print_counts(name: str, family: Family, seeds: range) -> None:
    missed: dict[str, list[int]] = {}
    observed: dict[str, list[str]] = {}
    for seed in seeds:
        for result in _expectation_results(name, seed, family):
            missed.setdefault(result.words, []).extend([seed] * (result.verdict != "valid"))
            observed.setdefault(result.words, []).append(result.observed)
    for description, values in observed.items():
        failing = ", ".join(map(str, missed[description])) or "none"
        met = f"met in {len(values) - len(missed[description])} of {len(values)} (not in {failing})"
        print(f"{name}, {family}: {description}: {met}: {', '.join(values[:6])}", flush=True)


if __name__ == "__main__":
    first, _, last = sys.argv[1].partition("-")
    main(range(int(first), int(last or first) + 1), sys.argv[2:])
