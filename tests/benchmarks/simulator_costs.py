"""Compares the simulator's write throughput with that of real nodes, and fits its CPU costs.

    uv run python -m tests.benchmarks.simulator_costs [--rounds 5] [--set PATH=VALUE] [--fit]

It runs the experiment of ``scaling.toml``, once per round on real processes and in the
simulator. For each variant it prints the medians and their ratio; for each gain from three to seven
nodes, how far the rounds are from their median. ``--stored`` takes the measurements that an earlier
execution left in the folder ``--out``, and only simulates again.

The default costs describe a machine on which three Raft nodes reach ``REFERENCE_RATE``, so that a
fit on a faster or slower machine does not change the capacity of every scenario. The column
"at equal speed" divides by the geometric mean of all ratios, which leaves the error that another
machine would see if it differed only in speed.

``--fit`` prints the costs for ``ProcessorSettings`` and ``CpuCosts``. A saturated cluster's busiest
node spends its whole share, so its work per write, counted in the simulator, times the costs is the
share divided by the measured throughput. The costs are the non-negative solution with the least
relative error. The work depends on the costs through batching, so each round adds a seed. With
large batches the cost of a turn hardly matters, so the fit also uses runs with only a few clients.
Runs that mostly read tell the cost of a request from that of its stored entry.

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
from unittest.mock import patch

import numpy as np

from leader import raft, sharded
from leaderless import dynamo
from replication import api
from replication.analysis.metrics.availability.latency import throughput_per_s
from replication.analysis.metrics.lookup import metric_value
from replication.checker.view import View
from replication.plan.hardware import ProcessorSettings
from replication.plan.scenario import make_plan
from replication.protocol import Observe, Persist, Reply
from replication.simulation.execute import simulate
from replication.simulation.node import VirtualNode
from replication.suite.results import read_results
from tests.support.harness.suites import part_of_suite, plan_suite, run_suite

BACKENDS = {each.backend.name: each.backend.cpu_costs for each in (raft, sharded, dynamo)}
PROTOCOL_COSTS = ("request_ns", "message_ns", "entry_ns")
# Each cost, and the backend that it belongs to; "" if it belongs to all.
COSTS = [
    *((name, "") for name in ("throttling_ns", "event_ns")),
    *((name, backend) for backend in BACKENDS for name in PROTOCOL_COSTS),
]
FIT_ROUNDS = 2
REFERENCE_CASE, REFERENCE_RATE = "scaling.leader3", 1_450
# With few clients, a real node also pays for a gRPC message per request, which the simulator lacks.
# So these runs count less than those at saturation.
FEW_CLIENTS, FEW_CLIENTS_WEIGHT = 3, 0.25
CALIBRATION_RUNS = {
    "few-clients": (
        ["scaling.leader7"],
        [f"workload.clients={FEW_CLIENTS}", f"workload.keys.count={FEW_CLIENTS}"],
    ),
    # With more clients, a slow machine's reads reach the clients' retry timeout.
    "reads": (
        ["scaling.leader7", "scaling.sharded7-hot"],
        ["workload.mix={get=0.95,put=0.05}", "workload.clients=84"],
    ),
}
RATIOS = {
    "Dynamo / Raft, 3 nodes": ("scaling.leaderless3", "scaling.leader3"),
    "Dynamo, 7 / 3 nodes, equal clients per node": ("scaling.leaderless7", "scaling.fewer3"),
}
SYSTEMS = ("leader", "sharded", "leaderless")


def default_costs():
    shared = ProcessorSettings()
    shared = replace(shared, throttling_ns=shared.throttling_ns + shared.turn_ns)
    return np.array([getattr(BACKENDS.get(backend, shared), name) for name, backend in COSTS])


def simulate_work(case, costs, seed):
    """Return the simulated writes per second, and the busiest node's work per write by cost."""
    plan, turns = make_plan(case.scenario, seed), []
    applies = [backend in ("", plan.backends[case.family].name) for _, backend in COSTS]
    own = {name: int(ns) for (name, _), ns in compress(zip(COSTS, costs, strict=True), applies)}
    # Saturated nodes show only the sum of these two costs, and the solution stands for that sum.
    own["throttling_ns"] = max(0, own["throttling_ns"] - plan.room.processor.turn_ns)
    processor, end_turn = replace(plan.room.processor, **own), VirtualNode._end_turn

    def count(node, core, instant, effects, cost_ns, frames, led):
        end_turn(node, core, instant, effects, cost_ns, frames, led)
        work = {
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
    rate = throughput_per_s(View(history))
    writes = rate * (history.load_end_ns - history.measure_start_ns) / 1e9
    return rate, max(by_node.values(), key=lambda work: work @ costs) / writes


def non_negative_solution(matrix, weights, kept):
    """Return the x >= 0 for which ``matrix @ x`` is closest to 1 in each weighted row.

    The costs whose names are in ``kept`` stay at their defaults.
    """
    matrix, solutions = matrix * weights[:, None], []
    is_kept = [name in kept or f"{backend}.{name}" in kept for name, backend in COSTS]
    free = [column for column in range(len(COSTS)) if not is_kept[column]]
    fixed = default_costs() * np.array(is_kept, float)
    for size in range(1, len(free) + 1):
        for columns in map(list, combinations(free, size)):
            solution = fixed.copy()
            solution[columns] = np.linalg.lstsq(matrix[:, columns], weights - matrix @ fixed)[0]
            solutions += [solution] if solution.min() >= 0 else []
    return min(solutions, key=lambda solution: np.linalg.norm(matrix @ solution - weights))


def fit(observations, kept):
    """Return the costs that explain (case, writes per second) best."""
    costs, rows = default_costs(), []
    weights = [
        FEW_CLIENTS_WEIGHT if len(case.scenario.plan.clients) == FEW_CLIENTS else 1
        for case, _ in observations
    ]
    for seed in range(1, FIT_ROUNDS + 1):
        rows += [
            simulate_work(case, costs, seed)[1] * rate / (case.scenario.plan.cpu_share * 1e9)
            for case, rate in observations
        ]
        costs = non_negative_solution(np.array(rows), np.tile(weights, seed), kept).round(-3)
        fitted = (
            f"{' '.join(cost).strip()} = {ns:_.0f}" for cost, ns in zip(COSTS, costs, strict=True)
        )
        print(f"fit {seed}:", ", ".join(fitted).replace("throttling_ns", "turn_ns + throttling_ns"))
    return costs


def print_throughput(measured, simulated):
    ratios = {name: simulated[name] / measured[name] for name in measured}
    speed = geometric_mean(ratios.values())
    print(f"{'writes per second':26}{'measured':>9}{'simulated':>10}{'ratio':>7}  at equal speed")
    for name, ratio in ratios.items():
        rates = f"{measured[name]:9.0f}{simulated[name]:10.0f}"
        print(f"{name:26}{rates}{ratio:7.2f}{ratio / speed:16.2f}")
    for size in ("3", "7", "3-hot", "7-hot"):
        orders = [
            " > ".join(sorted(SYSTEMS, key=lambda system: -rates[f"scaling.{system}{size}"]))
            for rates in (measured, simulated)
        ]
        same = "the same in the simulator" if len({*orders}) == 1 else f"simulated: {orders[1]}"
        print(f"order at {size}: {orders[0]}; {same}")


def print_gains(cases, results, simulated):
    print(f"{'gain from 3 to 7 nodes':26}{'measured':>9}{'simulated':>10}  furthest round, rounds")
    for case in (case for case in cases if case.relative_to):
        series = results.series[case.id]
        gains = [series.value(run, "ratio.throughput") for run in series.measured]
        furthest = max((gain / median(gains) - 1 for gain in gains), key=abs)
        predicted = simulated[case.id] / simulated[case.relative_to]
        rounds = " ".join(f"{gain:.2f}" for gain in gains)
        print(f"{case.id:26}{median(gains):9.2f}{predicted:10.2f}  {furthest:+5.0%}  {rounds}")


def print_ratios(results):
    for title, names in RATIOS.items():
        pairs = zip(*(results.series[name].measured for name in names), strict=True)
        rounds = [own.side.throughput_per_s / other.side.throughput_per_s for own, other in pairs]
        print(f"{title}: {median(rounds):.2f} ({min(rounds):.2f} to {max(rounds):.2f})")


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


def measure(selectors, overrides, seeds, folder, is_stored):
    """Return the selected cases, their results on real processes, and their median throughput."""
    suite = part_of_suite(str(Path(__file__).with_name("scaling.toml")), selectors)
    if is_stored and folder.is_dir():
        results = read_results(folder)
    else:
        results = run_suite(suite, folder, overrides, seeds, measure_only=True)
    if results.doubts():
        raise SystemExit(results.doubts()[0])
    rates = {
        name: median(run.side.throughput_per_s for run in series.measured)
        for name, series in results.series.items()
    }
    return plan_suite(suite, overrides), results, rates


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--set", action="append", default=[], metavar="PATH=VALUE")
    parser.add_argument("--fit", action="store_true")
    parser.add_argument("--keep", nargs="+", default=[], metavar="[BACKEND.]COST")
    parser.add_argument("--stored", action="store_true")
    parser.add_argument("--out", type=Path, default=Path("runs/simulator-costs"))
    options = parser.parse_args()
    seeds, out, stored = [*range(1, options.rounds + 1)], options.out, options.stored
    cases, results, measured = measure(["scaling"], options.set, seeds, out / "scaling", stored)
    costs = default_costs()
    if options.fit:
        observations = [(case, measured[case.id]) for case in cases]
        for name, (selectors, overrides) in CALIBRATION_RUNS.items():
            more, _, rates = measure(selectors, overrides, seeds, out / name, stored)
            observations += [(case, rates[case.id]) for case in more]
        speed = REFERENCE_RATE / measured[REFERENCE_CASE]
        costs = fit([(case, rate * speed) for case, rate in observations], options.keep)
    simulated = {
        case.id: median(simulate_work(case, costs, seed)[0] for seed in seeds[:3]) for case in cases
    }
    print_throughput(measured, simulated)
    print_gains(cases, results, simulated)
    print_ratios(results)
    print_failures(results)
    if not stored:
        print_latency(out / "latency")


if __name__ == "__main__":
    main()
