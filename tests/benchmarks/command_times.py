"""The duration of the main commands, relative to an earlier commit. It needs an idle machine.

    uv run python -m tests.benchmarks.command_times 8971c842 --rounds 3
    uv run python -m tests.benchmarks.command_times 8971c842 --only "simulate leader-crash"

Both versions use the installed dependencies, have their bytecode compiled, and take turns to run
first. The script also prints when the first line of output appears.
"""

import argparse
import compileall
import os
import subprocess
import sys
import time
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication.batch.source_files import PROJECT_PACKAGES
from tests.support.paths import ROOT

COMPARED = (
    "simulate leader-crash",
    "compare leader-crash",
    "compare quick",
    "compare conflicts",
    "compare failover",
    "compare",
)


def export_commit(commit: str, folder: Path) -> None:
    archive = subprocess.run(
        ["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=False
    )
    if archive.returncode:
        raise SystemExit(f"cannot export the commit {commit}")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


def time_command(command: str, sources: Path) -> tuple[float, float]:
    """Return the seconds until the first line of standard output, and until the end."""
    words = [sys.executable, "-m", "replication", *command.split(), "--quiet"]
    environment = {**os.environ, "PYTHONPATH": str(sources)}
    with TemporaryDirectory() as folder:
        started_s = time.perf_counter()
        with subprocess.Popen(words, cwd=folder, env=environment, stdout=subprocess.PIPE) as child:
            output = child.stdout.readline()
            first_line_s = time.perf_counter() - started_s
            output += child.stdout.read()
        total_s = time.perf_counter() - started_s
    # A suite that falls back on simulations ends early, and exits with 0.
    if child.returncode or b"too busy" in b" ".join(output.split()):
        print(f"invalid timing: `{command}` in {sources} ended with code {child.returncode}:")
        print(output.decode(), flush=True)
    return first_line_s, total_s


def compare_versions(command: str, earlier: Path, rounds: int) -> str:
    seconds: dict[Path, list[float]] = {earlier: [], ROOT: []}
    first_lines_s = []
    for number in range(rounds):
        for sources in (ROOT, earlier) if number % 2 else (earlier, ROOT):
            first_line_s, total_s = time_command(command, sources)
            seconds[sources].append(total_s)
            if sources == ROOT:
                first_lines_s.append(first_line_s)
    ratios = [now / before for before, now in zip(*seconds.values(), strict=True)]
    times = f"{median(seconds[ROOT]):6.1f} s, before {median(seconds[earlier]):6.1f} s"
    ratio = f"ratio {median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    return f"{times}, {ratio}, first line after {median(first_lines_s):.1f} s"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--only", action="append", choices=COMPARED)
    options = parser.parse_args()
    with TemporaryDirectory() as folder:
        earlier = Path(folder)
        export_commit(options.commit, earlier)
        for package in PROJECT_PACKAGES:
            for sources in (earlier, ROOT):
                compileall.compile_dir(sources / package, quiet=2)
        for command in options.only or COMPARED:
            result = compare_versions(command, earlier, options.rounds)
            print(f"{command:22}{result}", flush=True)


if __name__ == "__main__":
    main()
