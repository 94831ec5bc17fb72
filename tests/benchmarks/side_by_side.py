"""Compares the main figure on reused clusters that run together with that on new ones, alone.

    uv run python -m tests.benchmarks.side_by_side [--seeds 5] [--faults slow crash ...]

It has the faults and the systems of the suite `quick`, which are as many as a round may have.
The two modes alternate for each seed. The medians should agree within five points, and those of
the downtime within 15 %; otherwise the exit code is 1. It needs an idle machine and six minutes.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import monotonic

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metrics_row
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.rounds import CLUSTERS_MAX
from replication.experiments.batch.runs import PlannedRun, load_scenario

POINTS_MAX = 5
DOWNTIME_DIFFERENCE_MAX = 0.15
TIMING = "run.duration=2500ms", "run.warmup=200ms", "fault[1].at=500ms", "fault[1].for=2s"
WORKLOAD = "rate=70/s", "workload.arrival.spacing=constant", "workload.keys.count=20"
# The crash is not the first, so that its downtime is that of a reused cluster.
FAULTS = {
    "slow": ("slow-leader",),
    "crash": ("leader-crash",),
    "pause": ("leader-pause",),
    "partition": ("leader-partition", "fault[1].shape=isolate"),
}
COLUMNS = {
    "Raft, leader": ("leader", "leader"),
    "Raft, follower": ("leader", "follower"),
    "Dynamo": ("leaderless", "leader"),
}
assert len(COLUMNS) == CLUSTERS_MAX
MODES = "together", "serial"

Samples = dict[tuple[str, str, str], list[SideFindings]]  # by mode, fault and column


def plan_runs(faults: Sequence[str], seed: int) -> Iterator[PlannedRun]:
    for fault in faults:
        variant, *overrides = FAULTS[fault]
        for column, (side, target) in COLUMNS.items():
            settings = ["expect=[]", *TIMING, *WORKLOAD, *overrides, f"fault[1].target={target}"]
            scenario = load_scenario(f"single-fault:{variant}", settings, [side])
            key = fault, column
            yield PlannedRun(scenario, seed, [side], real=True, key=key, group=fault, turn=fault)


def measure(faults: Sequence[str], seeds: int) -> Samples:
    samples: Samples = defaultdict(list)
    for seed in range(1, seeds + 1):
        for mode in MODES if seed % 2 else reversed(MODES):
            began_s = monotonic()
            with TemporaryDirectory() as folder:
                batch = Batch(
                    Path(folder),
                    serial=mode == "serial",
                    clusters=Path(folder, "shared"),
                    writes_all_pages=False,
                )
                for run, findings in batch.execute([*plan_runs(faults, seed)]):
                    assert isinstance(run.key, tuple)
                    samples[mode, run.key[0], run.key[1]] += findings.sides.values()
            print(f"seed {seed}, {mode}: {monotonic() - began_s:.0f} s", flush=True)
    return samples


def print_row(
    samples: Samples, metric: str, faults: Sequence[str], column: str, scale: float = 1
) -> list[float]:
    """Print the median and the range of each mode without ending the line; return the medians."""
    label = f"{faults[0]}: {column}" if len(faults) == 1 else column
    print(f"  {label:27}", end="")
    medians = []
    for mode in MODES:
        sides = [side for fault in faults for side in samples[mode, fault, column]]
        values = [scale * metrics_row(side)[metric] for side in sides]
        medians.append(median(values))
        print(f"{medians[-1]:7.1f} {f'({min(values):.1f} to {max(values):.1f})':18}", end="")
    return medians


def report(samples: Samples, faults: Sequence[str]) -> bool:
    """Print the comparison, and return whether the modes agree."""
    agrees = True
    print(f"\n{'Failed or slow requests, %':31}{MODES[0]:26}{MODES[1]}")
    for fault in faults:
        for column in COLUMNS:
            together, serial = print_row(samples, "fault-failed-or-slow", [fault], column, 100)
            print(f"{together - serial:+.1f} points")
            agrees &= abs(together - serial) <= POINTS_MAX
    if "crash" in faults:
        print("Downtime of writes, ms")
        for column in COLUMNS:
            together, serial = print_row(samples, "write-outage", ["crash"], column)
            print(f"{together / serial - 1:+.0%}" if serial else "")
            agrees &= abs(together - serial) <= DOWNTIME_DIFFERENCE_MAX * serial
    for kind in "write", "read":
        print(f"Median {kind} before the fault, ms")
        for column in COLUMNS:
            together, serial = print_row(samples, f"baseline-{kind}-p50", faults, column)
            print(f"{together / serial - 1:+.0%}")
    return agrees


def is_valid(samples: Samples) -> bool:
    """Print how the runs were executed, and return whether that is what the modes claim."""
    valid = True
    for mode in MODES:
        machines = [side.machine for key in samples if key[0] == mode for side in samples[key]]
        shared = sum(bool(machine.concurrent_with) for machine in machines)
        reused = sum(machine.earlier_runs > 0 for machine in machines)
        busy = sum(machine.too_busy for machine in machines)
        waited = max(machine.nodes_waited_share or 0 for machine in machines)
        print(
            f"{mode}: {len(machines)} runs, {shared} next to others, {reused} on a reused cluster, "
            f"{busy} too busy; nodes waited for a core up to {waited:.0%} of the time"
        )
        valid &= not busy and shared == (len(machines) if mode == "together" else 0)
    return valid


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=[*FAULTS])
    options = parser.parse_args()
    samples = measure(options.faults, options.seeds)
    agrees = report(samples, options.faults)
    if not is_valid(samples):
        print("Inconclusive: the machine was too busy, or has too few cores.")
        return 1
    print("The medians agree." if agrees else "The medians differ.")
    return 0 if agrees else 1


if __name__ == "__main__":
    raise SystemExit(main())
