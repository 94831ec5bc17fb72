"""The duration of the main commands, relative to an earlier commit. It needs an idle machine.

    uv run python -m tests.benchmarks.command_times 8971c842 --rounds 3
    uv run python -m tests.benchmarks.command_times 8971c842 --only "simulate leader-crash"
    uv run python -m tests.benchmarks.command_times 187d8bcd --cpu
    uv run python -m tests.benchmarks.command_times 187d8bcd --cpu validate "lab check"

Both versions use the installed dependencies, have their bytecode compiled, and take turns to run
first. The script also prints when the first line of output appears.

With ``--cpu``, it prints the CPU time of the other commands on a small and a large input
(``user_commands.py``). That time includes all worker processes, and measuring it needs Linux.
"""

import argparse
import compileall
import ctypes
import os
import resource
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from replication.experiments.batch.source_files import PROJECT_PACKAGES
from tests.benchmarks.user_commands import COMMANDS, solve_labs, write_inputs
from tests.support.paths import ROOT

COMPARED = (
    "simulate leader-crash",
    "compare leader-crash",
    "compare quick",
    "compare conflicts",
    "compare failover",
    "compare",
)
PR_SET_CHILD_SUBREAPER = 36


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


def adopt_workers() -> None:
    """Adopt the fork servers that outlive their command, so that their workers' CPU time counts."""
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise SystemExit("cannot adopt the worker processes of the commands")


def children_cpu_s() -> float:
    """Wait for all child processes to end, and return the CPU time that children have used."""
    with suppress(ChildProcessError):
        while True:
            os.wait()
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def command_cpu_s(line: str, sources: Path, folder: Path) -> float:
    """Run a command in ``folder``, and return its CPU time. Exit if it gives no answer."""
    words = [sys.executable, "-m", "replication"]
    for word in line.split():
        words += sorted(map(str, folder.glob(word))) if "*" in word else [word]
    environment = {**os.environ, "PYTHONPATH": str(sources)}
    before_s = children_cpu_s()
    result = subprocess.run(words, cwd=folder, env=environment, input=b"", capture_output=True)
    if result.returncode:
        output = (result.stdout[-2000:] + result.stderr).decode(errors="replace")
        raise SystemExit(f"`{line}` in {sources} ended with code {result.returncode}:\n{output}")
    return children_cpu_s() - before_s


def print_cpu_times(names: list[str], earlier: Path, rounds: int) -> None:
    """Print the median CPU time of the named commands, and of those that they need."""
    adopt_workers()
    wanted = {*names, *(COMMANDS[name].needs for name in names)}
    print(f"{'command':16}{'input':6}{'CPU s':>7}{'before':>8}{'ratio':>7}", flush=True)
    with TemporaryDirectory() as temporary:
        inputs = Path(temporary, "inputs")
        inputs.mkdir()
        write_inputs(inputs)
        # Each run has its own folder, so that no command resumes the work of an earlier round.
        runs: list[tuple[Path, Path]] = []
        for number in range(rounds):
            for sources in (ROOT, earlier) if number % 2 else (earlier, ROOT):
                folder = Path(temporary, str(len(runs)))
                shutil.copytree(inputs, folder, copy_function=os.link)
                shutil.copytree(sources / "scenarios", folder / "scenarios")
                runs.append((sources, folder))
        for name in [name for name in COMMANDS if name in wanted]:
            for size, line in COMMANDS[name].lines().items():
                seconds: dict[Path, list[float]] = {ROOT: [], earlier: []}
                for sources, folder in runs:
                    seconds[sources].append(command_cpu_s(line, sources, folder))
                now, before = map(median, seconds.values())
                print(f"{name:16}{size:6}{now:7.2f}{before:8.2f}{now / before:7.2f}", flush=True)
            if name == "lab start":
                for _, folder in runs:
                    solve_labs(folder)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("--rounds", type=int, default=1)
    selection = parser.add_mutually_exclusive_group()
    selection.add_argument("--only", action="append", choices=COMPARED)
    selection.add_argument("--cpu", nargs="*", choices=COMMANDS, help="by default, all of them")
    options = parser.parse_args()
    with TemporaryDirectory() as folder:
        earlier = Path(folder)
        export_commit(options.commit, earlier)
        for package in PROJECT_PACKAGES:
            for sources in (earlier, ROOT):
                compileall.compile_dir(sources / package, quiet=2)
        if options.cpu is not None:
            print_cpu_times(options.cpu or list(COMMANDS), earlier, options.rounds)
            return
        for command in options.only or COMPARED:
            result = compare_versions(command, earlier, options.rounds)
            print(f"{command:22}{result}", flush=True)


if __name__ == "__main__":
    main()
