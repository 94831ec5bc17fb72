"""The duration of the reports and of `decide`, relative to an earlier commit and to the estimate.

    uv run python -m tests.benchmarks.report_times [COMMIT]
    uv run python -m tests.benchmarks.report_times --aims
    uv run python -m tests.benchmarks.report_times --only simulate --only service
    uv run python -m tests.benchmarks.report_times --only "compare failover" --only updates
    taskset -c 0 uv run python -m tests.benchmarks.report_times --unpaired --keep runs/times

Each command runs on both commits, which take turns to run first. The ratio is of the wall time for
`compare`, and otherwise of the CPU time. A row is a command with a setup, which is one of
``report_setups.py``. --only chooses rows by their command, by their setup or by both. All rows
together need an idle machine and about two hours.

An estimate is the time that the progress line announces, at the start and, in a suite, after a
third of the runs. It is followed by the time that the command really took from then on.

A measured report also gets the ratio of Raft's mean write latency to Dynamo's without a fault.
With --rounds, and once more with --serial, it shows how well the reports agree with each other.
The exit code is 1 if a timing is invalid, or if the highest of a setup's latency ratios exceeds the
lowest by more than 25 %.
"""

import argparse
import compileall
import json
import os
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory, mkdtemp
from time import monotonic

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.cli.exit_codes import ExitCode
from replication.experiments.batch.source_files import PROJECT_PACKAGES
from replication.experiments.built_in.shared.records import Load
from replication.experiments.built_in.shared.storage import read_report
from replication.experiments.suite.results import read_results
from replication.protocol import Family
from replication.report.storage.run_directory import PAGE_FILE, RUNS, read_findings
from tests.benchmarks.command_times import adopt_workers, children_cpu_s, export_commit
from tests.benchmarks.report_setups import SETUPS
from tests.support.paths import ROOT

RELEASE = "56b89e0f"  # 0.13.0
LATENCY_DIFFERENCE_MAX = 0.25
# Each command with its setup file, if it has one, and the ratio to that release that it aims for.
AIMS = {
    ("simulate failover", "readme"): 1.0,
    ("simulate failover", "met"): 0.75,
    ("simulate failover", "stock"): 1.0,
}
FIRST_MISS_AIM = 0.1  # for "stock": the wall time until a miss is printed, to that of the release
ROWS = [
    *AIMS,
    *product(["simulate", "simulate failover", "simulate conflicts"], ["service"]),
    *product(["simulate failover"], ["two-sites", "updates"]),
    ("decide", "needs"),
    ("simulate failover", "other"),
    *product(["simulate conflicts", "compare failover", "compare conflicts"], ["updates", "other"]),
    ("simulate", ""),
    ("compare", ""),
]
ESTIMATE = re.compile(r"(?:runs,|This takes) about ([\d,]+) (s|min)")


@dataclass(frozen=True)
class Timing:
    """One execution of a command."""

    wall_s: float
    cpu_s: float
    estimates: list[tuple[int, float]]  # the announced and the real seconds until the end
    problem: str  # why the timing is invalid
    folder: Path
    first_miss_s: float | None  # when it printed that a limit is missed


def execute(arguments: list[str], setup: str, sources: Path, parent: Path) -> Timing:
    """Run a command in a new folder below ``parent``, which also gets its output."""
    version = "now" if sources == ROOT else "before"
    name = "-".join(filter(None, [*arguments, setup, version]))
    folder = Path(mkdtemp(prefix=f"{name}-", dir=parent))
    words = [sys.executable, "-m", "replication", *arguments]
    if setup:
        (folder / "mine.toml").write_text(SETUPS[setup], encoding="utf-8")
        words.append("mine.toml")
    environment = {**os.environ, "PYTHONPATH": str(sources)}
    began_s, began_cpu_s = monotonic(), children_cpu_s()
    with (
        (folder / "stdout.txt").open("wb") as output,
        subprocess.Popen(
            words, cwd=folder, env=environment, stdout=output, stderr=subprocess.PIPE, text=True
        ) as child,
    ):
        lines = [(line, monotonic()) for line in child.stderr]
    ended_s, cpu_s = monotonic(), children_cpu_s() - began_cpu_s
    errors = "".join(line for line, _ in lines)
    (folder / "stderr.txt").write_text(errors, encoding="utf-8")
    estimates = []
    for line, printed_s in lines:
        if found := ESTIMATE.search(line):
            seconds = int(found[1].replace(",", "")) * (60 if found[2] == "min" else 1)
            estimates.append((seconds, ended_s - printed_s))
    problem = ""
    if child.returncode and not only_missed_a_limit(child.returncode, folder / "runs/latest"):
        problem = f"{version} it exited with code {child.returncode}: {errors[-300:].strip()}"
    elif "too busy" in " ".join((folder / "stdout.txt").read_text(encoding="utf-8").split()):
        problem = f"{version} the machine was too busy"
    first_miss_s = next((at_s - began_s for line, at_s in lines if ' misses "' in line), None)
    return Timing(ended_s - began_s, cpu_s, estimates, problem, folder, first_miss_s)


def only_missed_a_limit(exit_code: int, folder: Path) -> bool:
    """Return whether a failover report is complete, and failed only the limits of its setup."""
    if exit_code != ExitCode.VIOLATED or not (folder / PAGE_FILE).exists():
        return False
    page = json.loads((folder / PAGE_FILE).read_bytes())  # of either commit
    verdicts = {run["verdict"] for case in page["cases"] for run in case["runs"]}
    return not page["missing"] and Verdict.VIOLATED not in verdicts


def sides_without_fault(command: str, folder: Path, family: Family) -> list[SideFindings]:
    if command == "compare":
        return [run.side for run in read_results(folder).series[f"steady.{family}"].measured]
    cases = [case for case in read_report(folder).cases if case.id.endswith(f".{family}")]
    if command == "compare failover":
        [case] = (case for case in cases if case.is_control)
    else:
        [case] = (c for c in cases if c.writing and c.writing.is_own and c.writing.load is Load.OWN)
    return [read_findings(folder / RUNS / run.folder).sides[family] for run in case.runs]


def write_latencies_ms(command: str, timing: Timing) -> list[float]:
    """Return the mean latency of each design's writes in its measured runs without a fault."""
    metric = "fault-write-mean" if command == "compare failover" else "write-mean"
    latencies_ms = []
    for family in Family:
        sides = sides_without_fault(command, timing.folder / "runs/latest", family)
        if values := [metric_value(side, metric) for side in sides if not side.simulated]:
            latencies_ms.append(median(values))
    return latencies_ms


def describe(command: str, setup: str, now: Timing, before: Timing | None) -> str:
    def seconds(timing: Timing) -> float:
        return timing.wall_s if command.startswith("compare") else timing.cpu_s

    text = f"wall {now.wall_s:.1f} s, CPU {now.cpu_s:.1f} s"
    if before:
        text += f"; before {seconds(before):.1f} s, ratio {seconds(now) / seconds(before):.2f}"
        text += f" (aim: {AIMS[command, setup]})" if (command, setup) in AIMS else ""
    if before and setup == "stock" and now.first_miss_s:
        text += f"; first miss after {now.first_miss_s:.1f} s, ratio "
        text += f"{now.first_miss_s / before.wall_s:.2f} (aim: {FIRST_MISS_AIM})"
    for announced_s, real_s in now.estimates[:2]:
        text += (
            f"; announced {announced_s} s, took {real_s:.0f} s ({announced_s / real_s - 1:+.0%})"
        )
    return text


def measure(options: argparse.Namespace, earlier: Path | None, parent: Path) -> int:
    """Print a line for each command, setup and round, and return the exit code."""
    pairs = [*AIMS] if options.aims else ROWS
    for position in range(2):  # the command, and then the setup
        chosen = {row[position] for row in ROWS} & {*options.only}
        pairs = [pair for pair in pairs if not chosen or pair[position] in chosen]
    if not pairs:
        sys.exit(f"no row has {' and '.join(options.only)}")
    latency_ratios, is_valid = defaultdict(list), True
    for number, (command, setup) in enumerate(pairs * options.rounds):
        arguments = command.split() + ["--serial"] * (
            options.serial and command.startswith("compare")
        )
        order = [ROOT] if earlier is None else [ROOT, earlier]
        if (number % len(pairs) + number // len(pairs)) % 2:
            order.reverse()
        timings = {sources: execute(arguments, setup, sources, parent) for sources in order}
        now = timings[ROOT]
        text = describe(command, setup, now, timings.get(earlier))
        if command.startswith("compare") and not now.problem:
            raft_ms, dynamo_ms = write_latencies_ms(command, now)
            latency_ratios[setup].append(raft_ms / dynamo_ms)
            text += f"; Raft {raft_ms:.2f} ms, Dynamo {dynamo_ms:.2f} ms"
            text += f", latency ratio {raft_ms / dynamo_ms:.2f}"
        for timing in timings.values():
            if timing.problem:
                text, is_valid = f"{text}; INVALID, because {timing.problem}", False
        print(f"{command} {setup}".strip() + f": {text}", flush=True)
    for setup, ratios in latency_ratios.items():
        if len(ratios) > 1:
            difference = max(ratios) / min(ratios) - 1
            print(f"{setup or 'compare'}: the latency ratios are {difference:.0%} apart")
            is_valid &= difference <= LATENCY_DIFFERENCE_MAX
    return int(not is_valid)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit", nargs="?", default=RELEASE)
    choices = sorted({name for row in ROWS for name in row if name})
    parser.add_argument("--aims", action="store_true", help="only the rows that have an aim")
    parser.add_argument("--only", action="append", default=[], choices=choices, help="repeatable")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--unpaired", action="store_true", help="don't run the earlier commit")
    parser.add_argument("--serial", action="store_true", help="pass --serial to `compare`")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the runs and the output")
    options = parser.parse_args()
    adopt_workers()
    with TemporaryDirectory() as earlier, TemporaryDirectory() as temporary:
        parent = (options.keep or Path(temporary)).resolve()
        parent.mkdir(parents=True, exist_ok=True)
        if options.unpaired:
            return measure(options, None, parent)
        export_commit(options.commit, Path(earlier))
        for package in PROJECT_PACKAGES:
            for sources in (Path(earlier), ROOT):
                compileall.compile_dir(sources / package, quiet=2)
        return measure(options, Path(earlier), parent)


if __name__ == "__main__":
    sys.exit(main())
