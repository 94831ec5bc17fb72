"""The duration of ``lab check`` on each reference solution, relative to an earlier commit.

    uv run python -m tests.benchmarks.lab_check_times d679dd64 [LAB ...] [--rounds 3]

It needs an idle machine. Both versions use the installed dependencies, and take turns to run first.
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

from replication.experiments.batch.source_files import PROJECT_PACKAGES
from replication.lab.definition.courses import find_lab
from tests.benchmarks.command_times import export_commit
from tests.support import labs
from tests.support.paths import ROOT


def check_seconds(root: Path, lab) -> float:
    """Return how long the version in ``root`` takes to check the solution to ``lab``."""
    with TemporaryDirectory() as folder:

        def run(*arguments):
            command = [sys.executable, "-m", "replication", "lab", *arguments]
            environment = os.environ | {"PYTHONPATH": str(root)}
            return subprocess.run(command, cwd=folder, env=environment, capture_output=True).stdout

        run("start", lab.name, ".", "--student", "ada")
        Path(folder, lab.file).write_text(labs.read_solution(lab))
        began = time.perf_counter()
        output = run("check")
        # The questions of lab 4 stay unanswered.
        assert output.count("✔".encode()) == sum(part.checks_code for part in lab.part), output
        return time.perf_counter() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit")
    parser.add_argument("labs", nargs="*", type=find_lab, default=labs.CODING_LABS)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with TemporaryDirectory() as temporary:
        roots = ROOT, Path(temporary)
        export_commit(options.commit, roots[1])
        for package in (root / name for root in roots for name in PROJECT_PACKAGES):
            compileall.compile_dir(package, quiet=1)
        for lab in options.labs:
            seconds = {root: [] for root in roots}
            for number in range(options.rounds):
                for root in roots[:: -1 if number % 2 else 1]:
                    seconds[root].append(check_seconds(root, lab))
            now, before = map(median, seconds.values())
            print(f"{lab.name:12} {now:4.1f} s, before {before:4.1f} s, ratio {now / before:.2f}")


if __name__ == "__main__":
    main()
