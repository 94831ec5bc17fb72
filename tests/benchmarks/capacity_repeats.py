"""Whether a reported capacity repeats, and holds in a long run. It needs an idle machine.

    uv run python -m tests.benchmarks.capacity_repeats                   # about five minutes

It searches the capacity for writes with several seeds, as ``compare capacity`` does. Then it offers
0.8 and 1.5 times the median for 20 s, and prints each p99 relative to the objective's bound.
"""

import argparse
import time
import tomllib
from statistics import median
from tempfile import TemporaryDirectory

from replication import compare
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.plan.load import load_scenario
from tests.support.paths import ROOT

SIDES = ("leader", "leaderless")
BOUND_MS = 50


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--seeds", type=int, default=5)
    parser.add_argument("--set", action="append", default=[])
    options = parser.parse_args()
    suite = tomllib.loads((ROOT / "scenarios" / "capacity.toml").read_text(encoding="utf-8"))
    writes = suite["experiment"][0]
    settings = [*writes["set"], *options.set]
    # In steps the clients take turns. In an open loop a request would wait for its busy client.
    unlimited = [each.replace(".clients=", ".initial_clients=") for each in settings]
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
                arrival = f'workload.arrival={{kind="open",rate="{factor * middle:.0f}/s"}}'
                timing = "run.duration=20s", "run.warmup=1s"
                side = run(1, *unlimited, arrival, *timing, f"run.side={name}")[name]
                failed = 1 - metric_value(side, "writes-acknowledged")
                ratio = metric_value(side, "write-p99") / BOUND_MS
                print(f"  at {factor} times: p99 / bound {ratio:.2f}, failed {failed:.1%}", end="")
                print(f"; {side.timing_doubt}" if side.timing_doubt else "", flush=True)


if __name__ == "__main__":
    main()
