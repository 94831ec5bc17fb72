"""Benchmark of a node's catch-up under message loss and jitter, relative to earlier releases.

    uv run python -m tests.benchmarks.lossy_catch_up ../0.7.0/.venv ../0.6.0/.venv
    uv run python -m tests.benchmarks.lossy_catch_up VENV ... --only raft --cache times.json

Each argument is a virtual environment with a release, which simulates this checkout's experiment
(``tests/support/harness/catch_up.py``). The node lacks 3 MB in values of 20 KB. A time is the
median of five seeds, and the ratio divides this checkout's time by that of the fastest release. A
release is stopped once it is slower than one before it. The exit code is 1 if a ratio is over 1.3.
"""

import argparse
import json
import subprocess
import sys
from dataclasses import replace
from itertools import product
from math import inf
from pathlib import Path
from statistics import median

from tests.support.harness import catch_up
from tests.support.harness.catch_up import MECHANISMS, Case

RATIO_MAX = 1.3
SEEDS = range(1, 6)
GIVE_UP_S = 30.0
# Each has KB/s, a round trip in ms, and the fraction of the link that new values take.
LINKS = [(1000, 80, 0.25), (10_000, 10, 0.05), (10_000, 100, 0.05)]
# Each has the jitter in ms, and the fraction of messages that is lost.
FAULTS = [(20, 0.0), (0, 0.02), (20, 0.1)]
ROW = "{:<24}{:>6}{:>4}{:>7}{:>5}{:>7}{:>7}  {}"

# A release has its own ``tests`` package, so the harness is imported by its path.
SIMULATE = """
import importlib.util, json, sys
spec = importlib.util.spec_from_file_location("catch_up", sys.argv[1])
harness = sys.modules["catch_up"] = importlib.util.module_from_spec(spec)
spec.loader.exec_module(harness)
for line in sys.stdin:
    outcome = harness.simulate_case(harness.Case(**json.loads(line)))
    print(json.dumps(outcome.seconds if outcome.has_caught_up else float("inf")), flush=True)
"""


class Release:
    """A process that simulates cases with the code of one virtual environment."""

    def __init__(self, environment: Path, cache: dict[str, float]) -> None:
        self._environment = environment
        self._cache = cache
        self._process = subprocess.Popen(
            [environment / "bin/python", "-B", "-I", "-c", SIMULATE, catch_up.__file__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def median_s(self, case: Case) -> float:
        """Return the median time of the seeds, or infinity if it is over ``case.give_up_s``."""
        times_s: list[float] = []
        for seed in SEEDS:
            times_s.append(self._simulate(replace(case, seed=seed)))
            if times_s.count(inf) > len(SEEDS) // 2:
                return inf
        return median(times_s)

    def _simulate(self, case: Case) -> float:
        line = json.dumps(vars(case))
        key = f"{self._environment} {line}"
        if key not in self._cache:
            assert self._process.stdout is not None
            print(line, file=self._process.stdin, flush=True)
            answer = self._process.stdout.readline()
            if not answer:
                raise SystemExit(f"{self._environment} could not simulate {case}")
            self._cache[key] = json.loads(answer)
        return self._cache[key]

    def close(self) -> None:
        self._process.communicate()


def make_cases(mechanism: str) -> list[Case]:
    absence = MECHANISMS[mechanism].absences[0]
    if mechanism == "multi_leader-log":
        # 0.6.0 sends a crashed node its backlog while it starts, before the clock does.
        absence = "partition"
    cases = []
    for (kb_per_s, round_trip_ms, load), (jitter_ms, loss) in product(LINKS, FAULTS):
        case = Case(mechanism, absence, 1000 * kb_per_s, round_trip_ms, 3_000_000, 20_000, load)
        cases.append(replace(case, jitter_ms=jitter_ms, loss=loss, give_up_s=GIVE_UP_S))
    return cases


def compare(case: Case, current: Release, releases: list[Release]) -> float:
    """Print the row of one case, and return its ratio."""
    best_s, cells = GIVE_UP_S, []
    for release in releases:
        time_s = release.median_s(replace(case, give_up_s=best_s))
        cells.append(f">{best_s:.2f}" if time_s == inf else f"{time_s:.2f}")
        best_s = min(best_s, time_s)
    now_s = current.median_s(case)
    setup = case.bytes_per_s // 1000, case.round_trip_ms, case.jitter_ms, f"{case.loss:.2f}"
    figures = f"{now_s / best_s:.2f}", f"{now_s:.2f}", " ".join(f"{cell:>6}" for cell in cells)
    print(ROW.format(case.mechanism, *setup, *figures), flush=True)
    return now_s / best_s


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("environments", nargs="+", type=Path, metavar="VENV")
    parser.add_argument("--only", nargs="+", default=[""], help="prefixes of mechanisms")
    parser.add_argument("--cache", type=Path, help="a file that keeps the releases' times")
    options = parser.parse_args()
    names = [name for name in MECHANISMS if name.startswith(tuple(options.only))]
    if not names:
        parser.error(f"no mechanism matches; they are {', '.join(MECHANISMS)}")
    has_cache = options.cache is not None and options.cache.exists()
    cache = json.loads(options.cache.read_text(encoding="utf-8")) if has_cache else {}
    current = Release(Path(sys.prefix), {})
    releases = [Release(environment.absolute(), cache) for environment in options.environments]
    print(
        ROW.format("mechanism", "KB/s", "ms", "jitter", "loss", "ratio", "s", "s of each release")
    )
    try:
        ratios = [compare(case, current, releases) for name in names for case in make_cases(name)]
    finally:
        for release in (current, *releases):
            release.close()
        if options.cache is not None:
            options.cache.write_text(json.dumps(cache), encoding="utf-8")
    return 0 if max(ratios) <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
