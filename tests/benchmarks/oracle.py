"""Whether the figures of drawn scenarios agree with what happened in the simulator.

    uv run python -m tests.benchmarks.oracle --seeds 1-500 --jobs 2
    uv run python -m tests.benchmarks.oracle --seeds 17 --show

It prints each wrong figure, and how often each metric was right, a true lower bound, or absent.
With `--show` it prints the scenario, which `replication simulate` runs, and all its figures. The
exit code is 1 if a figure is wrong, except for the known disagreements of docs/development.md.
"""

import argparse
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor

from tests.support.oracle.compare import (
    Comparison,
    compare_seed,
    disagreements,
    known_disagreements,
)
from tests.support.oracle.scenarios import draw_scenario, to_toml
from tests.support.oracle.truth import Grade


def parse_seeds(text: str) -> list[int]:
    """Parse a list of seeds and ranges, such as "3,10-19"."""
    seeds: list[int] = []
    for part in text.split(","):
        first, _, last = part.partition("-")
        seeds += range(int(first), int(last or first) + 1)
    return seeds


def compare_named_seed(seed: int) -> list[Comparison]:
    try:
        return compare_seed(seed)
    except Exception as error:
        error.add_note(f"in the scenario of seed {seed}")
        raise


def compare_seeds(seeds: list[int], jobs: int) -> Iterator[list[Comparison]]:
    if jobs == 1:
        yield from map(compare_named_seed, seeds)
        return
    with ProcessPoolExecutor(jobs) as pool:
        yield from pool.map(compare_named_seed, seeds)


def print_table(grades: dict[str, Counter[Grade]], above_zero: Counter[str]) -> None:
    """Print the counts of each metric. The last column shows how often it measured anything."""
    print(f"\n{'metric':28}" + "".join(f"{title:>8}" for title in (*Grade, "above 0")))
    for metric, counts in sorted(grades.items()):
        row = [*(counts[grade] for grade in Grade), above_zero[metric]]
        print(f"{metric:28}" + "".join(f"{count:8}" for count in row))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--seeds", type=parse_seeds, default="1-100", help="such as 3,10-19")
    parser.add_argument("--jobs", type=int, default=1, help="processes")
    parser.add_argument("--show", action="store_true", help="print each scenario and its figures")
    options = parser.parse_args()
    grades: dict[str, Counter[Grade]] = defaultdict(Counter)
    above_zero: Counter[str] = Counter()
    wrong_seeds, known_count = [], 0
    for seed, comparisons in zip(
        options.seeds, compare_seeds(options.seeds, options.jobs), strict=True
    ):
        for comparison in comparisons:
            grades[comparison.metric][comparison.grade] += 1
            above_zero[comparison.metric] += bool(comparison.value)
        if options.show:
            print(to_toml(draw_scenario(seed)))
            print(*(f"# {each.grade}: {each}" for each in comparisons), sep="\n")
        elif wrong := disagreements(comparisons):
            print(*(f"seed {seed}: {line}" for line in wrong), sep="\n", flush=True)
        if disagreements(comparisons):
            wrong_seeds.append(seed)
        if (known := known_disagreements(comparisons)) and not options.show:
            print(f"seed {seed}, known disagreement: {known[0]}", flush=True)
            known_count += 1
    if not options.show:
        print_table(grades, above_zero)
        print(f"\n{len(wrong_seeds)} of {len(options.seeds)} scenarios have a wrong figure")
        print(f"{known_count} have a known disagreement about requests at the end of a fault")
        if wrong_seeds:
            print(f"Reproduce: python -m tests.benchmarks.oracle --show --seeds {wrong_seeds[0]}")
    return int(bool(wrong_seeds))


if __name__ == "__main__":
    raise SystemExit(main())
