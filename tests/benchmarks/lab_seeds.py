"""Checks that a lab's verdict does not depend on the seed.

    uv run python -m tests.benchmarks.lab_seeds [LAB ...] [--seeds 20] [--bugs [NAME ...]]

Each seed is another student, with other simulations and other hidden schedules. The reference
solution and the alternative solutions must pass every check of their code in every seed. With
``--bugs``, the named bugs of ``bad.toml``, or all of them, must instead fail in every seed, with
their message and hint. Exits with 1 otherwise.
"""

import argparse
import sys
from collections.abc import Iterator

from replication.lab.definition.catalogue import Lab, Task
from replication.lab.definition.courses import find_lab
from tests.support import labs


def solution_problems(lab: Lab, text: str, seeds: range) -> Iterator[str]:
    """Yield a line for each seed in which a correct solution loses points."""
    # Scripts and the common schedules are the same in every seed, so they run only once.
    common = next(labs.failures(lab, text, Task(lab.name), ("script", "schedules")), None)
    for seed in seeds:
        task = Task(lab.name, f"student{seed}")
        own = labs.failures(lab, text, task, ("schedules", "simulation"), schedule_seed=seed)
        if found := common or next(own, None):
            yield f"seed {seed}, {found[0]}: {found[1].message}"


def bug_problems(bug: labs.KnownBug, seeds: range) -> Iterator[str]:
    """Yield a line for each seed in which a bug does not fail as its entry says."""
    text = labs.apply_edits(labs.read_solution(bug.lab), bug.edits)
    for seed in seeds:
        task = Task(bug.lab.name, f"student{seed}")
        found = (failure for _, failure in labs.failures(bug.lab, text, task, schedule_seed=seed))
        if not any(bug.reason in failure.message and bug.hint in failure.hint for failure in found):
            yield f"seed {seed}: no check fails with {bug.reason!r}"


def main() -> None:
    """Print a line for each solution or bug."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("labs", nargs="*", type=find_lab, default=labs.CODING_LABS)
    parser.add_argument("--seeds", type=int, default=20)
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--bugs", nargs="*", metavar="NAME")
    options = parser.parse_args()
    labs.fork_sandboxes_directly()
    seeds = range(options.first, options.first + options.seeds)
    if options.bugs is None:
        runs = {
            f"{lab.name} {path.stem}": solution_problems(lab, path.read_text(), seeds)
            for lab in options.labs
            for path in [labs.SOLUTIONS / lab.name / "solution.py", *labs.alternatives(lab)]
        }
    else:
        bugs = [bug for bug in labs.known_bugs() if bug.lab in options.labs]
        if unknown := {*options.bugs} - {bug.name for bug in bugs}:
            parser.error(f"no bad.toml of these labs has {', '.join(sorted(unknown))}")
        chosen = [bug for bug in bugs if not options.bugs or bug.name in options.bugs]
        runs = {f"{bug.lab.name} {bug.name}": bug_problems(bug, seeds) for bug in chosen}
    has_problems = False
    for name, run in runs.items():
        before, problems = labs.cpu_seconds(), [*run]
        passed, cpu_s = len(seeds) - len(problems), labs.cpu_seconds() - before
        print(f"{name:50} as expected in {passed} of {len(seeds)} seeds ({cpu_s:.0f} CPU seconds)")
        print("".join(f"  {problem}\n" for problem in problems), end="", flush=True)
        has_problems |= bool(problems)
    sys.exit(has_problems)


if __name__ == "__main__":
    main()
