"""Tests the labs' checks by mutation: every mutant of a solution must lose points or be harmless.

    uv run python -m tests.benchmarks.lab_mutants [LAB ...] [--sample 20] [--cache FILE]

``tests/support/mutation.py`` makes the mutants. Each gets the checks of ``lab check``, without
hidden seeds, cheapest first, until one fails. A mutant that keeps full points must be listed with
a reason in the lab's ``harmless.toml``. Exits with 1 if one is not, or if a listed mutant does not
exist or fails a script or a schedule, since these give every student the same result.
"""

import argparse
import hashlib
import json
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from random import Random

from replication.lab.definition.catalogue import Lab, Task
from replication.lab.definition.courses import find_lab
from tests.support import labs
from tests.support.mutation import Mutant

COLUMNS = ("mutants", *labs.CHECK_KINDS, "harmless", "unlisted")


def first_failure(lab: Lab, mutant: Mutant, kinds: Sequence[str], cache: dict) -> dict | None:
    """Return the first check that a mutant fails. Only failures are cached."""
    key = hashlib.sha256(mutant.text.encode()).hexdigest()
    if key not in cache:
        for kind, failure in labs.failures(lab, mutant.text, Task(lab.name, "ada"), kinds):
            cache[key] = {"kind": kind, "message": failure.message, "hint": failure.hint}
            break
    return cache.get(key)


def main() -> None:
    """Print the problems and a table of counts."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("labs", nargs="*", type=find_lab, default=labs.CODING_LABS)
    parser.add_argument("--sample", type=int, help="check only this many, drawn at random")
    parser.add_argument("--seed", type=int, default=1, help="the seed of --sample")
    parser.add_argument("--match", default="", help="check only mutants with this in their name")
    parser.add_argument("--checks", nargs="+", choices=labs.CHECK_KINDS, default=labs.CHECK_KINDS)
    parser.add_argument("--skip-harmless", action="store_true", help="trust harmless.toml")
    parser.add_argument("--cache", type=Path, help="skip the mutants that failed in earlier runs")
    parser.add_argument("--verbose", action="store_true", help="print each failure and its hint")
    options = parser.parse_args()
    labs.fork_sandboxes_directly()
    cache = (
        json.loads(options.cache.read_text()) if options.cache and options.cache.exists() else {}
    )
    mutants = [(lab, mutant) for lab in options.labs for mutant in labs.mutants(lab)]
    harmless = {lab.name: labs.harmless_mutants(lab) for lab in options.labs}
    existing = {(lab.name, mutant.name) for lab, mutant in mutants}
    problems = [
        f"{lab}: listed as harmless, but does not exist: {name}"
        for lab, names in harmless.items()
        for name in names
        if (lab, name) not in existing
    ]
    mutants = [(lab, mutant) for lab, mutant in mutants if options.match in mutant.name]
    counts = {lab.name: Counter() for lab in options.labs}
    if options.sample:
        mutants = Random(options.seed).sample(mutants, min(options.sample, len(mutants)))
    for lab, mutant in mutants:
        is_listed = mutant.name in harmless[lab.name]
        kinds = () if is_listed and options.skip_harmless else options.checks
        failure = first_failure(lab, mutant, kinds, cache)
        outcome = failure["kind"] if failure else "harmless" if is_listed else "unlisted"
        counts[lab.name].update(["mutants", outcome])
        if outcome == "unlisted":
            problems.append(f"{lab.name}: keeps full points: {mutant.name}")
        elif failure and is_listed and outcome != "simulation":
            problems.append(f"{lab.name}: listed as harmless: {mutant.name}: {failure['message']}")
        if failure and options.verbose:
            print(f"{lab.name}: {mutant.name}\n  {failure['message']}\n  Hint: {failure['hint']}")
        if failure and options.cache:
            options.cache.write_text(json.dumps(cache))
    counts["all"] = sum(counts.values(), Counter())
    print(*problems, f"{'':12}" + "".join(f"{column:>12}" for column in COLUMNS), sep="\n")
    for name, count in counts.items():
        print(f"{name:12}" + "".join(f"{count[column]:12}" for column in COLUMNS))
    print(f"{labs.cpu_seconds():.0f} CPU seconds")
    sys.exit(bool(problems))


if __name__ == "__main__":
    main()
