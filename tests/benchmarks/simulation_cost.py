"""The CPU time and the memory of ``replication simulate``, relative to an earlier commit.

    uv run python -m tests.benchmarks.simulation_cost d32b3604 [--rounds 3]

"small" is ``report_setups.UPDATES`` without its zones, which earlier commits don't accept. "large"
restarts its leader after 3 s, and has 10,000 preloaded keys. Both commits run at the same time,
which cancels the drift of the machine's speed. The CPU time is that of all processes, and the
memory the peak of the largest.
"""

import argparse
import compileall
import os
import subprocess
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication.experiments.batch.source_files import PROJECT_PACKAGES
from tests.benchmarks.command_times import export_commit
from tests.benchmarks.report_setups import UPDATES
from tests.support.paths import ROOT

SCENARIOS = {
    "small": (),
    "large": ("fault[1].for=3s", "workload.keys.count=10000", "workload.preload=true"),
}


def measure_pair(earlier: Path, overrides: tuple[str, ...]) -> list[tuple[float, float]]:
    """Return the CPU seconds and the megabytes of the earlier commit, and of the checkout."""
    scenario = UPDATES.replace(", zones = 3", "")
    with TemporaryDirectory() as folder:
        Path(folder, "mine.toml").write_text(scenario, encoding="utf-8")
        command = [sys.executable, "-m", "replication", "simulate", "mine.toml", "--quiet"]
        command += (word for override in overrides for word in ("--set", override))
        children = []
        for number, sources in enumerate((earlier, ROOT)):
            child = subprocess.Popen(
                [*command, "--out", f"runs{number}"],
                cwd=folder,
                env={**os.environ, "PYTHONPATH": str(sources)},
                stdout=subprocess.DEVNULL,
            )
            children.append(child)
        usages = []
        for child in children:
            _, child.returncode, usage = os.wait4(child.pid, 0)
            usages.append((usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024))
        if any(child.returncode for child in children):
            raise SystemExit("a simulation failed")
    return usages


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", action="append", choices=SCENARIOS)
    options = parser.parse_args()
    with TemporaryDirectory() as folder:
        earlier = Path(folder)
        export_commit(options.commit, earlier)
        for package in PROJECT_PACKAGES:
            for sources in (earlier, ROOT):
                compileall.compile_dir(sources / package, quiet=2)
        for name in options.only or SCENARIOS:
            pairs = [measure_pair(earlier, SCENARIOS[name]) for _ in range(options.rounds)]
            for position, (label, unit) in enumerate([("CPU time", "s"), ("memory", "MB")]):
                ratios = [now[position] / before[position] for before, now in pairs]
                value = median(now[position] for _, now in pairs)
                ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
                print(f"{name}: {label} {value:.1f} {unit}, ratio {ratio}", flush=True)


if __name__ == "__main__":
    main()
