"""The CPU time of a failover report with long timers, relative to an earlier commit.

    uv run python -m tests.benchmarks.long_timers b2d810d8 [--rounds 3] [--figures-of COMMIT]

The setup ``two_cities.toml`` has election timeouts of 10 to 20 s, so each fault lasts longer still.
Both commits simulate the first page of its failover report at the same time, which cancels the
drift of the machine's speed. The CPU time includes the worker processes.

The exit code is 1 if a figure of a run differs from that of the earlier commit. If a protocol, a
metric or the report's experiment has changed since then, ``--figures-of`` names a later commit for
this check.
"""

import argparse
import csv
import os
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from tests.benchmarks.command_times import export_commit
from tests.support.paths import ROOT

SETUP = Path(__file__).with_name("two_cities.toml")
COMMAND = ["simulate", "failover", str(SETUP), "--section", "main", "--seed", "1"]
METRICS = (
    *("requested-writes", "unserved-writes", "slow-writes", "write-outage"),
    *("requested-reads", "unserved-reads", "slow-reads", "read-outage"),
    *("lost-writes", "lost-updates", "stale-reads"),
)


class Report(NamedTuple):
    cpu_s: float
    run_count: int
    runs: dict[str, dict[str, str]]  # the metrics of each run


def simulate_together(commits: Sequence[Path]) -> list[Report]:
    """Simulate the report with the sources of each commit, all at the same time."""
    with TemporaryDirectory() as scratch:
        children = {}
        for number, sources in enumerate(commits):
            folder = Path(scratch, str(number))
            folder.mkdir()
            environment = {**os.environ, "PYTHONPATH": str(sources)}
            command = [sys.executable, "-m", "replication", *COMMAND, "--quiet", "--format", "csv"]
            with (folder / "metrics.csv").open("w") as out, (folder / "log").open("w") as log:
                children[folder] = subprocess.Popen(
                    command, cwd=folder, env=environment, stdout=out, stderr=log
                )
        reports = []
        for folder, child in children.items():
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
            run_count = len([*folder.glob("runs/latest/runs/[0-9]*")])
            reports.append(Report(usage.ru_utime + usage.ru_stime, run_count, read_runs(folder)))
        for folder, child in children.items():
            if child.returncode:
                raise SystemExit(f"a report failed:\n{(folder / 'log').read_text()}")
    return reports


def read_runs(folder: Path) -> dict[str, dict[str, str]]:
    runs, counts = {}, Counter()
    for row in csv.DictReader((folder / "metrics.csv").read_text().splitlines()):
        case = f"{row['experiment']}.{row['variant']}, control {row['control']}"
        counts[case] += 1
        runs[f"{case}, run {counts[case]}"] = row
    return runs


def count_differences(before: Report, now: Report) -> int:
    """Print the figures that differ in the runs of ``before``, and return their number."""
    count = 0
    for name, row in before.runs.items():
        for metric in METRICS:
            value = now.runs[name][metric] if name in now.runs else "no run"
            if value != row[metric]:
                print(f"  {name}: {metric} was {row[metric]}, and is {value}")
                count += 1
    print(f"{count} of {len(before.runs) * len(METRICS)} figures differ")
    return count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--figures-of", metavar="COMMIT")
    options = parser.parse_args()
    with TemporaryDirectory() as earlier, TemporaryDirectory() as reference:
        export_commit(options.commit, Path(earlier))
        # Otherwise only the earlier commit would spend time on compiling its modules.
        for sources in (Path(earlier), ROOT):
            packages = [sources / name for name in ("replication", "leader", "leaderless")]
            subprocess.run([sys.executable, "-m", "compileall", "-q", *packages], check=True)
        ratios = []
        for _ in range(options.rounds):
            before, now = simulate_together([Path(earlier), ROOT])
            ratios.append(now.cpu_s / before.cpu_s)
            print(
                f"before: {before.cpu_s:.1f} CPU seconds for {before.run_count} runs; "
                f"now: {now.cpu_s:.1f} CPU seconds for {now.run_count} runs",
                flush=True,
            )
        print(f"ratio {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        if options.figures_of:
            export_commit(options.figures_of, Path(reference))
            [before] = simulate_together([Path(reference)])
    sys.exit(1 if count_differences(before, now) else 0)


if __name__ == "__main__":
    main()
