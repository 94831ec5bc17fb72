"""Compare the distributions of failover time in simulation and on real processes.

    uv run python -m tests.benchmarks.failover_times [--simulated 200] [--real 20]

Both execute the leader side of leader-crash, each with a seed of its own per run: the same plan for
a seed wherever it runs. "detected" is the first election after the crash, "elected" a leader of a
later term, "write" the first write that it acknowledged, all counted from the crash; "outage" is
the longest stretch without an acknowledged write. "expected" is what the timeouts alone predict.

What differs, and why: real nodes detect later by what SIGKILL, the wake-up of a timer and a busy
machine take, and their votes and first writes wait for a disk that other processes use too.
Simulated machines have no other load, so its tail is that of the randomised timeouts alone.
"""

import argparse
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication import api
from replication.analysis.metrics.availability.failover import failovers
from replication.analysis.records.service import Failover
from replication.checker.view import View
from replication.plan.scenario import Scenario, make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate

SCENARIO = "leader-crash"
STEPS = {"detected": "detected", "elected": "elected", "first acknowledged write": "write"}
COLUMNS = ("detected", "elected", "write", "outage")


def simulate_failover(scenario: Scenario, seed: int) -> Failover:
    """Return the failover of one seed in virtual time."""
    side = simulate(make_plan(scenario, seed), Family.LEADER, load_only=True)
    assert side.broken is None, side.broken
    return failovers(View(side.history))[0]


def run_real_failover(scenario: Scenario, seed: int) -> Failover:
    """Return the failover of one seed on real processes."""
    with TemporaryDirectory() as folder:
        findings = api.run(scenario, (Family.LEADER,), seed, Path(folder))
    side = findings.sides[Family.LEADER.value]
    assert not side.problems, side.problems
    return side.failovers[0]


def times_ms(failover: Failover) -> dict[str, float]:
    """Return what was measured of one failover; a step that was not seen is missing."""
    times = {
        STEPS[step.name]: step.after_fault_ns / 1e6
        for step in failover.steps
        if step.name in STEPS and step.after_fault_ns is not None
    }
    return {**times, "outage": failover.write_outage_ns / 1e6}


def print_distribution(title: str, runs: Sequence[Failover]) -> None:
    """Print the distribution of every step."""
    measured = [times_ms(run) for run in runs]
    print(f"{title}, {len(runs)} runs (ms)")
    print(f"  {'':9}  {'min':>6}  {'p10':>6}  {'p50':>6}  {'p90':>6}  {'max':>6}")
    for column in COLUMNS:
        values = sorted(times[column] for times in measured if column in times)
        if not values:
            print(f"  {column:9}  not seen")
            continue
        at = [values[round(quantile * (len(values) - 1))] for quantile in (0, 0.1, 0.5, 0.9, 1)]
        print(f"  {column:9}  {'  '.join(f'{value_ms:6.0f}' for value_ms in at)}")
    expected = [run.prediction for run in runs if run.prediction is not None]
    if expected:
        low, mean, high = (
            median(getattr(prediction, name) for prediction in expected) / 1e6
            for name in ("detected_low_ns", "detected_ns", "detected_high_ns")
        )
        print(f"  expected   detected after {mean:.0f}, 90% within {low:.0f} to {high:.0f}")


def main(arguments: Sequence[str] | None = None) -> None:
    """Print both distributions."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--simulated", type=int, default=200, help="number of simulated runs")
    parser.add_argument("--real", type=int, default=20, help="number of real runs; 0 for none")
    options = parser.parse_args(arguments)
    scenario = api.load_scenario(SCENARIO)
    print_distribution(
        "simulated", [simulate_failover(scenario, seed) for seed in range(1, options.simulated + 1)]
    )
    if options.real:
        print_distribution(
            "real", [run_real_failover(scenario, seed) for seed in range(1, options.real + 1)]
        )


if __name__ == "__main__":
    main()
