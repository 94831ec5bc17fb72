"""How many CPU seconds ``replication fuzz`` needs to find each planted bug.

    uv run python -m tests.benchmarks.fuzzer_strength [--set holdout] [--trials 3] [BUG ...]

Each trial plants one bug of ``tests/support/planted`` in a new process, and tries consecutive seeds
of ``storm`` until one fails or the limit is reached. The time includes the start of the process. A
failure counts only if the same seed passes without the bug. A bug is found if the median of its
trials is within the limit; with three trials, the third is run only if it can change that.

With ``--timed-only`` the same run is repeated with faults at random times alone, as a reference.
``--no-auxiliary`` turns the auxiliary invariants off, which a user's own protocol does not have.

The fuzzer is tuned against the sets "tuning" and "retired", so only the score of "holdout"
estimates what it finds in new code.
"""

import argparse
import json
import os
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from functools import partial
from itertools import count
from math import inf
from statistics import median_high
from subprocess import run

from tests.support.planting import Bug, load_bugs, plant

SEEDS_PER_TRIAL = 1_000_000
TIMED_ONLY = ("swarm.triggered_faults=[0, 0]", "swarm.message_faults=[0, 0]")
NO_AUXILIARY = ("swarm.simulation.checks.auxiliary_invariants=[false]",)


@dataclass
class Trial:
    cpu_s: float  # inf: not found
    seeds: int
    seed: int = 0
    check: str = ""
    title: str = ""


def search(protocol: str, first: int, seeds: float, limit_s: float, sets: Sequence[str]) -> Trial:
    """Try seeds from ``first`` on in this process, until one fails."""
    from replication.backends.registry import load_backend
    from replication.experiments.fuzz.profiles import without_overridden_keys
    from replication.experiments.fuzz.seeds import draw_scenario, run_seed
    from replication.plan.load import load_scenario

    family = load_backend(protocol).family
    scenario = load_scenario("storm", [f"cluster.{family.value}={protocol}", *sets])
    raw = without_overridden_keys(scenario.plan.scenario, sets)
    for tried, seed in enumerate(count(first), 1):
        failure = run_seed(raw, "storm", seed, family).failure
        if time.process_time() > limit_s or (failure is None and tried >= seeds):
            return Trial(inf, tried)
        if failure is not None:
            title = draw_scenario(raw, "storm", seed, family)["title"]
            return Trial(time.process_time(), tried, seed, failure.check, title)
    raise AssertionError("the seeds do not end")


def search_in_new_process(bug: str | None, *arguments: object) -> Trial:
    command = [sys.executable, "-m", __spec__.name, "--child", json.dumps([bug, *arguments])]
    return Trial(**json.loads(run(command, check=True, stdout=-1).stdout))


def run_trial(bug: Bug, first: int, limit_s: float, sets: Sequence[str]) -> Trial:
    """Search for one bug, skipping and reporting seeds that also fail without it."""
    spent_s = 0.0
    while True:
        trial = search_in_new_process(bug.name, bug.protocol, first, inf, limit_s - spent_s, sets)
        trial.cpu_s = spent_s = spent_s + trial.cpu_s
        if spent_s == inf:
            return trial
        control = search_in_new_process(None, bug.protocol, trial.seed, 1, inf, sets)
        if not control.check:
            return trial
        print(f"{bug.protocol} fails seed {trial.seed} without a bug: {control.check}", flush=True)
        first = trial.seed + 1


def measure(bug: Bug, trial: Callable[[Bug, int], Trial], first: int, trials: int) -> float:
    """Print the trials of one bug, and return their median or an upper bound of it."""
    done: list[Trial] = []
    for number in range(trials):
        done.append(trial(bug, first + number * SEEDS_PER_TRIAL))
        found = sum(each.cpu_s < inf for each in done)
        if max(found, len(done) - found) > trials // 2:
            break
    cpu_s = median_high([each.cpu_s for each in done] + [inf] * (trials - len(done)))
    times = " ".join(f"{each.cpu_s:.1f}/{each.seeds}" for each in done)
    hit = next((each for each in done if each.check), None)
    how = "" if hit is None else f"{hit.check[:40]} ({hit.title.rpartition('(')[2]}"
    print(f"{bug.name:50} {cpu_s:5.1f}  [{times}] {how}", flush=True)
    return cpu_s


def main() -> None:
    """Print one line for each bug, with CPU seconds and seeds of each trial, and the totals."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bugs", nargs="*", help="parts of the names of bugs; default: all")
    parser.add_argument("--set", default="tuning", choices=["tuning", "retired", "holdout"])
    parser.add_argument("--trials", type=int, default=3)
    parser.add_argument("--limit", type=float, default=45, help="CPU seconds per trial")
    parser.add_argument("--first-seed", type=int, default=1)
    parser.add_argument("--workers", type=int, default=os.cpu_count())
    parser.add_argument("--timed-only", action="store_true")
    parser.add_argument("--no-auxiliary", action="store_true")
    parser.add_argument("--child", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.child:
        name, *arguments = json.loads(options.child)
        if name is not None:
            plant(load_bugs()[name])
        print(json.dumps(asdict(search(*arguments))))
        return
    bugs = [
        bug
        for bug in load_bugs().values()
        if bug.set == options.set and any(part in bug.name for part in options.bugs or [""])
    ]
    common = NO_AUXILIARY if options.no_auxiliary else ()
    for sets in [common, common + TIMED_ONLY][: 1 + options.timed_only]:
        trial = partial(run_trial, limit_s=options.limit, sets=sets)
        each = partial(measure, trial=trial, first=options.first_seed, trials=options.trials)
        with ThreadPoolExecutor(options.workers) as pool:
            times = [*pool.map(each, bugs)]
        found = sum(cpu_s < inf for cpu_s in times)
        minutes = sum(min(cpu_s, options.limit) for cpu_s in times) / 60
        print(f"{found} of {len(bugs)} found, {found / minutes:.1f} per CPU minute", *sets)


if __name__ == "__main__":
    main()
