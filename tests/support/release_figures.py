"""Measures the manual's figures on real processes, and publishes them. It needs an idle machine.

    uv run python -m tests.support.release_figures FOLDER            # about 45 minutes on two cores
    uv run python -m tests.support.release_figures FOLDER quick capacity

part        executions                                    minutes  shown in
quick       5 of `compare quick`                                5  README, Getting started, Method
capacity    5 of `compare capacity`                             8  README, Throughput
comparison  5 of `compare`, each completed with `--full`       22  the guide, README
failover    1 of `compare failover`                             1  Failover, README
recovery    1 of `compare failover --section Recovery`          1  Failover
conflicts   1 of `compare conflicts`                            1  Conflicts
benchmarks  4 scripts, each with 5 rounds                       9  Benchmarks

The seeds are fixed. Each execution gets a subfolder of FOLDER, and is kept whatever its result. If
you repeat the command, it skips the finished executions and resumes the others, so an interruption
or a busy machine costs only the missing runs. A suite cannot be resumed after the source or its
commit has changed, so finish a part before you change either.

On a virtual machine, log the steal time with `vmstat -t 30` meanwhile. If it exceeded 2 % during an
execution, the machine was not idle, so delete that subfolder and repeat the command.

The command then publishes each of the named parts that is complete, as ``published.py`` describes.
The pictures need Chromium, and the benchmarks need Go, etcd and user namespaces.
"""

import argparse
import os
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from time import monotonic

from replication.experiments.built_in.shared.storage import read_report
from replication.experiments.suite.results import read_results
from replication.report.storage.run_directory import PAGE_FILE, SUITE_FILE
from tests.support.paths import ROOT
from tests.support.published import BENCHMARKS, Execution, publish_measurements

# An experiment with repetitions also takes the following seeds, which no other execution may have.
SEEDS = 1, 11, 21, 31, 41
OUTPUT, SECONDS = "output.txt", "seconds.txt"
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(ROOT), "COLUMNS": "80"}
COMMANDS = {
    "quick": [f"replication compare quick --seed {seed}" for seed in SEEDS],
    "capacity": [f"replication compare capacity --seed {seed}" for seed in SEEDS],
    "comparison": [f"replication compare --seed {seed}" for seed in SEEDS],
    "failover": ["replication compare failover"],
    "recovery": ["replication compare failover --section Recovery"],
    "conflicts": ["replication compare conflicts"],
    "benchmarks": [*BENCHMARKS.values()],
}


@dataclass(frozen=True)
class Step:
    """One execution of a part's command."""

    part: str
    number: int
    command: str  # the arguments of `python -m`
    folder: Path

    @property
    def suite_folder(self) -> Path:
        return self.folder / "runs/latest"

    @property
    def needs_sections(self) -> bool:
        """Whether `--full` must complete the report, after its first page has been timed."""
        return self.part == "comparison"

    def lacks_runs(self) -> bool:
        has_page = (self.suite_folder / PAGE_FILE).exists()
        if has_page and read_report(self.suite_folder).missing:
            return True
        return (not has_page or self.has_sections()) and bool(
            read_results(self.suite_folder).missing
        )

    def has_sections(self) -> bool:
        return read_report(self.suite_folder).has_sections

    def is_complete(self) -> bool:
        if self.needs_sections and not self.has_sections():
            return False
        return not self.lacks_runs()


def plan_steps(parts: list[str], folder: Path) -> list[Step]:
    """Return the executions in order. The parts take turns, so that each sees the slow drift."""
    steps = [
        Step(part, number, command, folder / f"{part}-{number}")
        for part in parts
        for number, command in enumerate(COMMANDS[part], 1)
    ]
    return sorted(steps, key=lambda step: step.number)


def run_command(command: str, cwd: Path, output: Path) -> tuple[int, float]:
    """Run ``python -m COMMAND``, and return its exit code and its duration in seconds."""
    print(f"{output.parent.name}: {command}", flush=True)
    began_s = monotonic()
    with output.open("wb") as stream:
        words = [sys.executable, "-m", *shlex.split(command)]
        code = subprocess.run(words, cwd=cwd, env=ENVIRONMENT, stdout=stream).returncode
    seconds = monotonic() - began_s
    print(f"{output.parent.name}: exit code {code} after {seconds:.0f} s", flush=True)
    return code, seconds


def finish_suite(step: Step) -> Execution | None:
    """Start or resume a suite, unless it has finished; return None if it still lacks runs."""
    seconds = None
    if not (step.suite_folder / SUITE_FILE).exists():
        _, seconds = run_command(step.command, step.folder, step.folder / OUTPUT)
        if not (step.suite_folder / SUITE_FILE).exists():
            return None
    # A command that left runs for later was shorter than it normally is.
    if seconds is not None and not step.lacks_runs():
        (step.folder / SECONDS).write_text(f"{seconds:.1f}\n", encoding="utf-8")
    if not step.is_complete():
        command = "replication compare --resume" + " --full" * step.needs_sections
        run_command(command, step.folder, step.folder / "resumed.txt")
        if not step.is_complete():
            return None
    timed = step.folder / SECONDS
    seconds = float(timed.read_text(encoding="utf-8")) if timed.exists() else None
    return Execution(step.command, step.suite_folder, seconds)


def finish_benchmark(step: Step) -> Execution | None:
    """Run a benchmark, unless it has finished; return None if it fails."""
    output, partial = step.folder / OUTPUT, step.folder / "partial.txt"
    if not output.exists():
        code, _ = run_command(step.command, ROOT, partial)
        if code:
            return None
        partial.rename(output)
    return Execution(step.command, output)


def main(arguments: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path)
    parser.add_argument("parts", nargs="*", metavar="part", help="by default, all")
    options = parser.parse_args(arguments)
    if unknown := [part for part in options.parts if part not in COMMANDS]:
        parser.error(f'"{unknown[0]}" is not a part; choose from {", ".join(COMMANDS)}')
    executions = {part: [] for part in options.parts or COMMANDS}
    unfinished = []
    for step in plan_steps([*executions], options.folder.resolve()):
        step.folder.mkdir(parents=True, exist_ok=True)
        finish = finish_benchmark if step.part == "benchmarks" else finish_suite
        if execution := finish(step):
            executions[step.part].append(execution)
        else:
            unfinished.append(step)
    for step in unfinished:
        executions.pop(step.part, None)
        print(f"{step.folder} did not finish, so {step.part} is not published", file=sys.stderr)
    if executions:
        publish_measurements(executions)
        print(f"Published: {', '.join(executions)}")
    if unfinished:
        raise SystemExit("repeat this command on an idle machine to finish those executions")


if __name__ == "__main__":
    main()
