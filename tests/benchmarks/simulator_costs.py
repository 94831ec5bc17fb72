"""Compares the simulator's throughput with that of real nodes, and fits its CPU costs.

    uv run python -m tests.benchmarks.simulator_costs [--rounds 3] [--fit [--keep COST...]]

It runs the pairs of ``simulator_costs.toml`` on real processes, once per round, and in the
simulator. For each pair it prints the ratio of the two throughputs, and how far each simulated rate
is from the measured one. ``--stored`` takes the measurements that an earlier execution left in the
folder ``--out``, and only simulates again. The pairs differ in the protocol or the number of nodes,
and cover CPU shares of 5 % and 25 %, writes, reads and a hot key.

The default costs describe a machine on which three Raft nodes reach ``REFERENCE_RATE``, so that a
fit on a faster or slower machine does not change the capacity of every scenario. The errors "at
equal speed" are divided by their geometric mean, which leaves the error that another machine would
see if it differed only in speed.

``--fit`` prints the costs for ``ProcessorSettings`` and ``CpuCosts``, and compares with those. A
saturated cluster's throughput is inversely proportional to its busiest node's work per request,
counted in the simulator, times the costs. The costs are the non-negative solution with the least
relative error. The ratio of a pair counts more than its rates, because the drift of the machine's
speed cancels in it. The work depends on the costs through batching, so the fit is repeated.

In saturated runs, messages, turns and entries grow together, so noise moves time from one cost to
another. A message's cost also adds to every simulated latency. ``--keep message_ns`` therefore fits
only the other costs, which suits a change to the work for each operation.
"""

import argparse
from collections import defaultdict
from dataclasses import replace
from itertools import combinations, compress
from pathlib import Path
from statistics import geometric_mean, median
from typing import NamedTuple
from unittest.mock import patch

import numpy as np

from leader import raft, sharded
from leaderless import dynamo
from replication import api
from replication.analysis.metrics.availability.latency import throughput_per_s
from replication.analysis.metrics.lookup import metric_value
from replication.checker.view import View
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.results import read_results
from replication.plan.hardware import ProcessorSettings
from replication.plan.scenario import make_plan
from replication.protocol import Observe, Persist, Reply
from replication.running.simulation.execute import simulate
from replication.running.simulation.node import VirtualNode
from tests.support.harness.suites import plan_suite, run_suite, shipped_suite

BACKENDS = {each.backend.name: each.backend.cpu_costs for each in (raft, sharded, dynamo)}
PROTOCOL_COSTS = ("request_ns", "message_ns", "entry_ns", "throttling_ns")
# Each cost, and the backend that it belongs to; "" if it belongs to all.
COSTS = [
    ("turn_ns", ""),
    ("event_ns", ""),
    *((name, backend) for backend in BACKENDS for name in PROTOCOL_COSTS),
]
FIT_ROUNDS = 2
SIMULATED_SLICES = 6
RATIO_WEIGHT = 3
REFERENCE_CASE, REFERENCE_RATE = "fit-writes.raft", 8_000


class Pair(NamedTuple):
    """Two cases, their measured requests per second, and the ratio of these in each round."""

    cases: tuple[Case, Case]
    rates: tuple[float, float]
    ratios: list[float]

    @property
    def name(self):
        return self.cases[0].experiment


def default_costs():
    shared = ProcessorSettings()
    return np.array([getattr(BACKENDS.get(backend, shared), name) for name, backend in COSTS])


def simulate_work(case, costs, seed):
    """Return the simulated requests per second, and the work of the busiest node by cost."""
    plan, turns = make_plan(case.scenario, seed), []
    duration_ns = plan.timing.warmup_ns + SIMULATED_SLICES * plan.slices.length_ns
    plan = replace(plan, timing=replace(plan.timing, duration_ns=duration_ns))
    applies = [backend in ("", plan.backends[case.family].name) for _, backend in COSTS]
    own = {name: int(ns) for (name, _), ns in compress(zip(COSTS, costs, strict=True), applies)}
    processor, end_turn = replace(plan.room.processor, **own), VirtualNode._end_turn

    def count(node, core, instant, effects, cost_ns, frames, led):
        end_turn(node, core, instant, effects, cost_ns, frames, led)
        work = {
            "turn_ns": 1,
            "throttling_ns": 1,
            "message_ns": sum(len(messages) for _, messages in frames),
            "event_ns": sum(type(effect) is Observe for effect in effects),
            "request_ns": sum(type(effect) is Reply for effect in effects),
            "entry_ns": sum(len(effect.writes) for effect in effects if type(effect) is Persist),
        }
        by_cost = np.array([work[name] for name, _ in COSTS]) * applies
        turns.append((node.name, node.timeline.now_ns, by_cost))

    with patch.object(VirtualNode, "_end_turn", count):
        room = replace(plan.room, processor=processor)
        history = simulate(plan, case.family, room, invariants=False, load_only=True).history
    by_node = defaultdict(lambda: np.zeros(len(COSTS)))
    for node, at_ns, work in turns:
        if history.measure_start_ns <= at_ns < history.load_end_ns:
            by_node[node] += work
    return throughput_per_s(View(history)), max(by_node.values(), key=lambda work: work @ costs)


def non_negative_solution(matrix, targets, kept):
    """Return the x >= 0 for which ``matrix @ x`` is closest to ``targets``.

    The costs whose names are in ``kept`` stay at their defaults.
    """
    # Saturated nodes show only the sum of a turn's two costs.
    kept = ["turn_ns", *kept]
    is_kept = [name in kept or f"{backend}.{name}" in kept for name, backend in COSTS]
    free = [column for column in range(len(COSTS)) if not is_kept[column]]
    fixed, solutions = default_costs() * np.array(is_kept, float), []
    for size in range(1, len(free) + 1):
        for columns in map(list, combinations(free, size)):
            solution = fixed.copy()
            solution[columns] = np.linalg.lstsq(matrix[:, columns], targets - matrix @ fixed)[0]
            solutions += [solution] if solution.min() >= 0 else []
    return min(solutions, key=lambda solution: np.linalg.norm(matrix @ solution - targets))


def error_row(case, measured_rate, costs, seed):
    """Return a row that, multiplied by costs near ``costs``, is the measured / simulated rate."""
    rate, work = simulate_work(case, costs, seed)
    return work / (work @ costs) * measured_rate / rate


def fit(pairs, kept):
    """Return the costs that explain the measurements of ``pairs`` best."""
    rates = {case.id: pair.rates[i] for pair in pairs for i, case in enumerate(pair.cases)}
    costs, speed = default_costs(), REFERENCE_RATE / rates[REFERENCE_CASE]
    rows, targets = [], []  # of all rounds, because those of a single one make the costs oscillate
    for seed in range(1, FIT_ROUNDS + 1):
        for pair in pairs:
            own, other = (error_row(c, speed * rates[c.id], costs, seed) for c in pair.cases)
            rows += [(own + other) / 2, RATIO_WEIGHT * (own - other)]
            targets += [1, 0]
        costs = non_negative_solution(np.array(rows), np.array(targets), kept).round(-3)
        fitted = (
            f"{' '.join(cost).strip()} = {ns:_.0f}" for cost, ns in zip(COSTS, costs, strict=True)
        )
        print(f"fit {seed}:", ", ".join(fitted))
    return costs


def print_errors(pairs, costs):
    simulated = np.array([[simulate_work(c, costs, 1)[0] for c in pair.cases] for pair in pairs])
    errors = simulated / np.array([pair.rates for pair in pairs])
    speed = geometric_mean(errors.flat)
    print(f"{'ratio of the pair':20}{'measured':>9}{'simulated':>10}  rates at equal speed  rounds")
    for pair, (own, other), error in zip(pairs, simulated, errors / speed, strict=True):
        ratios = f"{median(pair.ratios):9.2f}{own / other:10.2f}"
        rounds = " ".join(f"{ratio:.2f}" for ratio in pair.ratios)
        print(f"{pair.name:20}{ratios}{error[0]:16.2f}{error[1]:6.2f}  {rounds}")
    print(f"The simulated machine has {speed:.2f} times the speed of this one.")


def print_failures(results):
    """Print the writes that are not in the rates, because nodes shed them or they timed out."""
    for name, series in results.series.items():
        if failed := sum(metric_value(run.side, "unserved-writes") for run in series.measured):
            print(f"{name}: {failed:.0f} writes failed or timed out")


def print_latency(folder):
    """Print the latency of lightly loaded nodes without a CPU share, which no fit has used."""
    print(f"{'median latency in ms':26}{'measured':>9}{'simulated':>10}{'ratio':>7}")
    for side in ("leader", "leaderless"):
        scenario = api.load_scenario("steady", ["cluster.nodes=3"], [side])
        runs = api.run(scenario, [side], 1, folder), api.simulate(scenario, 1, folder, None, [side])
        for metric in ("read-p50", "write-p50"):
            real, simulated = (metric_value(run.sides[side], metric) for run in runs)
            print(f"{f'{side} {metric}':26}{real:9.2f}{simulated:10.2f}{simulated / real:7.2f}")


def measured_pairs(suite, results):
    cases, pairs = {case.id: case for case in plan_suite(suite)}, []
    for case in (case for case in cases.values() if case.relative_to):
        series, baseline = results.series[case.id], results.series[case.relative_to]
        ratios = [series.value(run, "ratio.throughput") for run in series.measured]
        baseline_rate = median(run.side.throughput_per_s for run in baseline.measured)
        rates = median(ratios) * baseline_rate, baseline_rate
        pairs.append(Pair((case, cases[case.relative_to]), rates, ratios))
    return pairs


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--fit", action="store_true")
    parser.add_argument("--keep", nargs="+", default=[], metavar="[BACKEND.]COST")
    parser.add_argument("--stored", action="store_true")
    parser.add_argument("--out", type=Path, default=Path("runs/simulator-costs"))
    options = parser.parse_args()
    suite, folder = shipped_suite(str(Path(__file__).with_suffix(".toml"))), options.out / "pairs"
    if options.stored:
        results = read_results(folder)
    else:
        results = run_suite(suite, folder, (), [*range(1, options.rounds + 1)], measure_only=True)
        print_latency(options.out / "latency")
    if results.doubts():
        raise SystemExit(results.doubts()[0])
    pairs, costs = measured_pairs(suite, results), default_costs()
    if options.fit:
        costs = fit([pair for pair in pairs if pair.name.startswith("fit")], options.keep)
    print_errors(pairs, costs)
    print_failures(results)


if __name__ == "__main__":
    main()
