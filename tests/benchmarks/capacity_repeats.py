"""Whether a reported capacity repeats, and holds in a long run. It needs an idle machine.

    uv run python -m tests.benchmarks.capacity_repeats                   # about five minutes

It searches the capacity for writes with several seeds, as ``compare capacity`` does. Then it offers
0.8 and 1.5 times the median in one step of 20 s, and prints each p99 relative to the bound.
"""

import argparse
import time
import tomllib
from math import inf
from statistics import median
from tempfile import TemporaryDirectory
from unittest.mock import patch

from replication import compare
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.plan.load import load_scenario
from replication.running.runner.load_steps import SteppedLoad
from tests.support.paths import ROOT

SIDES = ("leader", "leaderless")
LONG_STEP = "run.duration=20s", "run.warmup=1s", "run.operations_max=5000000"


def one_step(rate):
    """Return a replacement for the search, which offers only ``rate``."""

    async def find_capacity(load, *_):
        return rate if (await load._run_step(rate)).is_met else 0

    return find_capacity


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--set", action="append", default=[])
    options = parser.parse_args()
    suite = tomllib.loads((ROOT / "scenarios" / "capacity.toml").read_text(encoding="utf-8"))
    [writes] = (each for each in suite["experiment"] if each["name"] == "writes")
    settings = [*writes["set"], *options.set]
    with TemporaryDirectory() as folder:

        def run(seed, *overrides):
            return compare(load_scenario(writes["scenario"], overrides), seed, folder).sides

        capacities = {side: [] for side in SIDES}
        for seed in range(1, options.seeds + 1):
            began_s = time.monotonic()
            for name, side in run(seed, *settings).items():
                capacities[name].append(metric_value(side, "capacity"))
                rate = format_metric("capacity", capacities[name][-1])
                print(f"{side.title} {rate} ({side.capacity.limit})", end=", ")
            print(f"in {time.monotonic() - began_s:.0f} s", flush=True)
        for name, rates in capacities.items():
            middle = median(rates)
            spread = f"{min(rates) / middle:.2f} to {max(rates) / middle:.2f}"
            print(f"{name}: {spread} of the median, {middle:,.0f}/s")
            for factor in 0.8, 1.5:
                # An open loop's extra clients would share keys, and so add conflicts.
                with patch.object(SteppedLoad, "_find_capacity", one_step(factor * middle)):
                    side = run(1, *settings, *LONG_STEP, f"run.side={name}")[name]
                [step] = side.capacity.steps
                ratio = (step.p99_ns or inf) / side.capacity.objective.bound_ns
                print(f"  at {factor} times: {'met' if step.is_met else 'missed'}", end="")
                print(
                    f", p99 / bound {ratio:.2f}, failed {step.failed / step.requests:.1%}", end=""
                )
                print("; not offered" if step.usage.postponed else "", flush=True)


if __name__ == "__main__":
    main()
