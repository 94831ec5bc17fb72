"""Each anomaly of a leaderless cluster appears with the weak setting, and not with its remedy.

One seed each, and only the remedies that no other test covers on a whole cluster. To run all
variants with more seeds, use ``tests/support/harness/scenario_seeds.py``.
"""

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.experiments.batch.runs import PlannedRun
from replication.plan.scenario import make_plan
from tests.support.harness import shipped_runs
from tests.support.harness.scenario_seeds import (
    leaderless_expectation_results,
    load_checked_scenario,
)
from tests.support.shortcuts import simulate_each

ANOMALIES = (
    "clock-skew-lww:lww",
    "concurrent-writers:lww",
    "counters-and-sets:put-dvv",
    "hint-loss:buffered",
    "hint-storm:unthrottled",
    "non-monotonic-reads:one-of-three",
    "quorum-table:n3-w1-r1",
    "shopping-cart:lww",
    "sibling-explosion:version-vector",
    "sloppy-stale:sloppy",
    "split-writers-sloppy:sloppy-lww",
    "write-timeout-appears:plain",
    "zombie-delete:by-time",
)
REMEDIES = (
    "counters-and-sets:type",
    "hint-loss:durable",
    "hint-storm:throttled",
    "hint-storm:capped",
    "quorum-table:n3-w2-r2",
    "sloppy-stale:strict",
    "write-timeout-appears:conditional",
    "zombie-delete:after-repair",
)


@pytest.mark.long
@pytest.mark.core_cases(
    "clock-skew-lww:lww",
    "hint-loss:buffered",
    "shopping-cart:lww",
    "sibling-explosion:version-vector",
    "sloppy-stale:sloppy",
    "write-timeout-appears:plain",
)
@pytest.mark.parametrize("name", [*ANOMALIES, *REMEDIES])
def test_the_variant_meets_its_expectations(name: str) -> None:
    results = leaderless_expectation_results(name, seed=3)
    assert results
    for result in results:
        assert result.verdict == "valid", f"{result.words}: {result.observed}"


@pytest.mark.quick_cases("clock-skew-lww:lww")
@pytest.mark.parametrize("name", [name for name in ANOMALIES if ":" in name])
def test_each_variant_has_its_own_expectations(name: str) -> None:
    base, _, weak = name.partition(":")
    variants = load_checked_scenario(base).variants
    assert weak in variants
    plans = [make_plan(load_checked_scenario(f"{base}:{variant}"), 1) for variant in variants]
    assert all(
        any(expectation.side != "leader" for expectation in plan.expectations) for plan in plans
    )
    assert len({repr(plan.expectations) for plan in plans}) == len(variants)


@pytest.mark.extended
def test_the_quorum_table_shows_what_w_and_r_cost() -> None:
    def latencies(variant: str) -> tuple[float | None, float | None]:
        wanted = PlannedRun(
            load_checked_scenario(f"quorum-table:{variant}"), 5, ["leaderless"], load_only=True
        )
        [run] = simulate_each([wanted], runs=None, workers=1)
        side = run.sides["leaderless"]
        return metric_value(side, "fault1-write-p50"), metric_value(side, "fault1-read-p50")

    (w1, r3), (w2, r2), (w3, r1) = map(latencies, ("n3-w1-r3", "n3-w2-r2", "n3-w3-r1"))
    assert w1 < w2 < w3
    assert r1 < r2 < r3


@pytest.mark.long
def test_refusals_at_the_sibling_limit_leave_a_run_conclusive() -> None:
    overrides = ["leaderless.dynamo.siblings_max=60", "run.duration=4s", "workload.keys.count=1"]
    (run,) = shipped_runs.simulate("sibling-explosion:version-vector", overrides, [7])
    assert metric_value(run.sides["leaderless"], "writes-acknowledged") < 0.5
    assert run.verdict == "valid"
