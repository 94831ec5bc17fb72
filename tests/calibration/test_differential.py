"""The rules by which ``tests/benchmarks/differential.py`` compares real and simulated runs."""

from itertools import islice
from math import inf

import pytest

from tests.support.differential import (
    CYCLE,
    FAULT_LENGTH,
    LIFECYCLE_CASES,
    Figures,
    draw_scenario,
    find_disagreements,
    simulate_seeds,
)
from tests.support.oracle.scenarios import read_plan

SIMULATED = [Figures("valid", {"converged": (ms, ms)}) for ms in (200, 300)]


@pytest.mark.parametrize(
    ("real", "expected"),
    [
        (Figures("valid", {"converged": (100, 100)}), []),
        (Figures("valid", {"converged": (400, 400)}), []),
        (Figures("valid", {"converged": (99, 99)}), ["converged"]),
        (Figures("valid", {"converged": (401, 401)}), ["converged"]),
        (Figures("valid", {"converged": (250, inf)}), ["converged"]),
        (Figures("valid", {"write-outage": (101, 101)}), ["write-outage", "converged"]),
        (Figures("unknown", {"converged": (250, 250)}), ["verdict"]),
    ],
)
def test_real_figure_must_be_near_the_simulated_range(real: Figures, expected: list[str]) -> None:
    assert [*find_disagreements(real, SIMULATED)] == expected


@pytest.mark.long
def test_consecutive_seeds_crash_restart_and_pause_every_protocol() -> None:
    drawn = set()
    for seed in range(1017, 1017 + CYCLE):
        plan = read_plan(draw_scenario(seed))
        [family] = plan.families
        assert not plan.simulation_only_problems(family)
        drawn.add((plan.backends[family].name, plan.faults[0].kind))
    assert drawn > set(LIFECYCLE_CASES)


@pytest.mark.long
def test_slow_start_is_a_disagreement() -> None:
    tables = draw_scenario(LIFECYCLE_CASES.index(("raft", "restart")))
    fast, *others = islice(simulate_seeds(read_plan(tables)), 3)
    simulation = {**tables.get("simulation", {}), "processor": {"start": "400ms"}}
    slow = next(simulate_seeds(read_plan({**tables, "simulation": simulation})))
    assert not find_disagreements(fast, others)
    assert FAULT_LENGTH in find_disagreements(slow, others)
