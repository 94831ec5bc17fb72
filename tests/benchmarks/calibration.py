"""How often the method of comparison claims a difference that is absent, and finds one that exists.

    uv run python -m tests.benchmarks.calibration [--trials 20]

Three real Raft clusters run side by side, with new processes and a new seed each time. Two are
equal. The third has a link delay that adds 30 % to its median write, and is sized in pilot runs.
A trial compares five seeds, as `compare SCENARIO --seeds 1-5` does. The exit code is 1 if over a
tenth of the trials are wrong. It needs an idle machine and five minutes.
"""

import argparse
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication.analysis.intervals import SAMPLES_MIN
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.plan.metrics import find_metric
from replication.report.documents.series import Series
from replication.report.sections.differences import Difference, measure_difference

ADDED = 0.3
ERROR_RATE_MAX = 0.1
METRIC = find_metric("write-p50")
# All three have a delay, because a delayed message also waits for a timer.
BASE_DELAY_US = 2_000
PILOT_SEED = 9_001
SETTINGS = [
    "expect=[]", "run.duration=1s", "run.warmup=200ms", "workload.mix={put=1}",
    "workload.arrival.rate=60/s", "workload.keys.count=10",
]  # fmt: skip


def measure(seeds: range, added_us: int) -> list[list[Difference]]:
    """Return for each trial the difference of the equal cluster, and that of the slower one."""
    scenarios = []
    for delay_us in (BASE_DELAY_US, BASE_DELAY_US, BASE_DELAY_US + added_us):
        fault = f'fault=[{{kind="delay",target="all",delay="{delay_us}us",at="0s"}}]'
        scenarios.append(load_scenario("steady", [*SETTINGS, "cluster.nodes=3", fault], ["leader"]))
    runs = [
        PlannedRun(scenario, seed, ["leader"], real=True, key=(role, seed), turn=seed)
        for seed in seeds
        for role, scenario in enumerate(scenarios)
    ]
    with TemporaryDirectory() as folder:
        batch = Batch(Path(folder), clusters=Path(folder, "clusters"), writes_all_pages=False)
        sides = {run.key: findings.sides["leader"] for run, findings in batch.execute(runs)}
    trials = []
    for first in seeds[::SAMPLES_MIN]:
        own = range(first, first + SAMPLES_MIN)
        reference, *others = (Series.of([sides[role, seed] for seed in own]) for role in range(3))
        trials.append([measure_difference(reference, other, METRIC) for other in others])
    return trials


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trials", type=int, default=20)
    count = parser.parse_args().trials
    [[_, pilot]] = measure(range(PILOT_SEED, PILOT_SEED + SAMPLES_MIN), BASE_DELAY_US)
    added_us = round(BASE_DELAY_US * ADDED / (median(pilot.values) - 1))
    equal, slower = zip(*measure(range(1, 1 + count * SAMPLES_MIN), added_us), strict=True)
    claimed = sum(bool(difference.sign) for difference in equal)
    found = sum(difference.sign == 1 for difference in slower)
    for name, trials, hits in ("equal", equal, claimed), (f"+{added_us} us", slower, found):
        ratios = [ratio for difference in trials for ratio in difference.values]
        print(
            f"{name}: a difference in {hits} of {count} trials; the ratio of {len(ratios)} pairs "
            f"was {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        )
    return int(max(claimed, count - found) > ERROR_RATE_MAX * count)


if __name__ == "__main__":
    raise SystemExit(main())
