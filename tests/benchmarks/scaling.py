"""Write throughput with equal CPU and clients per node: Dynamo against Raft, and against itself.

    uv run python -m tests.benchmarks.scaling [--rounds 5] [--set PATH=VALUE]

Each round runs the scenario ``write-throughput`` once per row on real processes, with 84 clients
for each node. A ratio is between two rows of one round. Writes that failed, such as those that an
overloaded node shed, are counted and left out of the rate.
"""

import argparse
import tempfile
from pathlib import Path
from statistics import median

from replication import api
from replication.analysis.metrics.lookup import metric_value

CLIENTS_PER_NODE = 84
# Name: side, nodes, overrides.
ROWS = {
    "Raft, 3 nodes": ("leader", 3, []),
    "Dynamo, 3 nodes": ("leaderless", 3, []),
    "Dynamo, 7 nodes": ("leaderless", 7, []),
    "Dynamo, 7 nodes, forwarding": ("leaderless", 7, ["workload.route=follow"]),
}
RATIOS = (
    ("Dynamo, 3 nodes", "Raft, 3 nodes"),
    ("Dynamo, 7 nodes", "Dynamo, 3 nodes"),
    ("Dynamo, 7 nodes, forwarding", "Dynamo, 3 nodes"),
)


def measure(side, nodes, overrides):
    """Return the writes per second of one run, and how many of its writes failed."""
    clients = nodes * CLIENTS_PER_NODE
    size = [f"cluster.nodes={nodes}", f"workload.clients={clients}", f"keys.count={clients}"]
    scenario = api.load_scenario("write-throughput:3-nodes", [*size, *overrides], [side])
    with tempfile.TemporaryDirectory(prefix="scaling-") as folder:
        result = api.run(scenario, [side], 1, Path(folder)).sides[side]
        return metric_value(result, "throughput"), metric_value(result, "failed-writes")


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--set", action="append", default=[], metavar="PATH=VALUE")
    options = parser.parse_args()
    rates, failed = {name: [] for name in ROWS}, dict.fromkeys(ROWS, 0)
    for _ in range(options.rounds):
        for name, (side, nodes, overrides) in ROWS.items():
            rate, failures = measure(side, nodes, [*options.set, *overrides])
            rates[name].append(rate)
            failed[name] += failures
    print(f"{'':48}{'writes/s':>9}{'failed':>8}")
    for name in ROWS:
        print(f"{name:48}{median(rates[name]):9.0f}{failed[name]:8.0f}")
    for name, reference in RATIOS:
        rounds = [own / other for own, other in zip(rates[name], rates[reference], strict=True)]
        spread = f"({min(rounds):.2f} to {max(rounds):.2f})"
        print(f"{f'{name} / {reference}':48}{median(rounds):9.2f}  {spread}")


if __name__ == "__main__":
    main()
