"""Draws scenarios that real processes can run too, and compares a real run with simulated ones.

A real run cannot repeat a simulated one: election timeouts are random, and so are the phases of
heartbeats and of anti-entropy. So a real figure is compared with the range of many seeds.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from random import Random

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import LOWER_BOUNDS, metrics_row
from replication.errors import ConfigError
from replication.history import History
from replication.plan.fault_kinds import FaultKind
from replication.plan.plan import Plan
from replication.running.simulation.execute import simulate
from tests.support.oracle.fault_draws import Table, draw_fault
from tests.support.oracle.scenarios import (
    ATTEMPTS_MAX,
    LEADERLESS,
    PROTOCOL_WEIGHTS,
    REGIONS,
    first_faults,
    read_plan,
)

# What seeds do not vary: a client pauses for up to 40 ms between attempts, and a real one needs up
# to 20 ms to reconnect. Requests of one kind are 20 ms apart on average, at both ends of an outage.
TOLERANCE_MS = 40 + 20 + 2 * 20
SIMULATED_SEEDS = 20
METRICS = ("write-outage", "read-outage", "converged")
FAULT_LENGTH = "fault-length"  # it includes the time that a node takes to stop and to start

# Each protocol gets these faults, and Dynamo gets them twice, because its quorums vary.
LIFECYCLE_CASES = [
    (protocol, kind)
    for kind in ("kill", "restart", "pause")
    for protocol in (*PROTOCOL_WEIGHTS, "dynamo")
]
CYCLE = 30  # so many consecutive seeds have all of those cases; the rest draw any fault


def draw_scenario(seed: int) -> Table:
    """Return the tables of a scenario with one system and one fault, which lasts about 3 s."""
    rng = Random(f"differential {seed}")
    for _ in range(ATTEMPTS_MAX):
        cluster: Table = {"nodes": 3}
        if seed % CYCLE < len(LIFECYCLE_CASES):
            protocol, kind = LIFECYCLE_CASES[seed % CYCLE]
            has_leader = protocol in ("raft", "primary_backup")
            target = "leader" if has_leader else f"n{rng.randint(1, 3)}"
            fault = {"kind": kind, "target": target}
        else:
            protocol, form = rng.choice([pair for pair in first_faults() if pair[1]])
            if rng.random() < 0.25:
                cluster["regions"] = rng.choice(REGIONS)
            fault = draw_fault(rng, form, cluster)
        tables = _draw_tables(rng, seed, protocol, cluster, fault)
        try:
            read_plan(tables)
        except ConfigError:
            continue
        return tables
    raise AssertionError(f"seed {seed} has no valid scenario")


def _draw_tables(rng: Random, seed: int, protocol: str, cluster: Table, fault: Table) -> Table:
    side = "leaderless" if protocol in LEADERLESS else "leader"
    kind = FaultKind(fault["kind"])
    at_ms, for_ms = rng.randrange(600, 900), 0
    timing = {"at": f"{at_ms}ms"}
    if not kind.is_momentary:
        # The first is shorter than any failure detector's timeout.
        for_ms = rng.choice([200, 1000, 1400, 1400])
        timing["for"] = f"{for_ms}ms"
    duration = f"{at_ms + for_ms + 1400}ms"
    return {
        "title": f"Drawn scenario {seed}",
        "question": "Do real processes and the simulator agree?",
        "run": {
            "side": side,
            "seed": seed,
            "duration": duration,
            "warmup": "200ms",
            "settle": "3s",
        },
        "cluster": cluster | {side: protocol, "spares": int(kind.spec.adds_member)},
        side: {protocol: _draw_settings(rng, protocol)},
        "workload": {
            "arrival": {"kind": "open", "rate": "100/s"},
            "mix": {"get": 0.5, "put": 0.5},
            "keys": {"count": rng.choice([30, 200])},
        },
        "fault": [fault | timing],
    }


def _draw_settings(rng: Random, protocol: str) -> Table:
    if protocol == "dynamo":
        w, r = rng.choice([(2, 2), (2, 2), (1, 1), (3, 1)])
        return {"w": w, "r": r, "versions": rng.choice(["lww", "dvv"])}
    if protocol == "primary_backup":
        return {"mode": rng.choice(["async", "semi_sync"])}
    return {"split_at": "k0008"} if protocol == "sharded" else {}


@dataclass(frozen=True)
class Figures:
    """A run's verdict and durations. A duration is an interval, since it may be a lower bound."""

    verdict: str
    intervals_ms: Mapping[str, tuple[float, float]]  # without those that the run cannot resolve


def read_figures(history: History) -> Figures:
    row = metrics_row(analyse(history))
    intervals_ms = {}
    for name in METRICS:
        if row[name] is not None:
            intervals_ms[name] = row[name], inf if name in row[LOWER_BOUNDS].split() else row[name]
    fault = history.faults[0]
    if fault.injected_ns is not None and fault.healed_ns is not None:
        length_ms = (fault.healed_ns - fault.injected_ns) / 1e6
        intervals_ms[FAULT_LENGTH] = length_ms, length_ms
    return Figures(row["verdict"], intervals_ms)


def simulate_seeds(plan: Plan) -> Iterator[Figures]:
    """Yield the figures of ``SIMULATED_SEEDS`` runs, beginning with the plan's own seed."""
    for seed in range(plan.seed, plan.seed + SIMULATED_SEEDS):
        result = simulate(replace(plan, seed=seed), plan.families[0], closely=True)
        if result.history.interrupted:
            raise KeyboardInterrupt
        yield read_figures(result.history)


def find_disagreements(real: Figures, simulated: Sequence[Figures]) -> dict[str, str]:
    """Describe, by name, each real figure that the simulated runs do not explain.

    A lower bound needs one in a simulated run too. An absent duration counts as 0, because it
    ended between two requests, or before the first comparison of the replicas.
    """
    found = {}
    verdicts = sorted({run.verdict for run in simulated})
    if real.verdict not in verdicts:
        found["verdict"] = f"real {real.verdict}, simulated {' or '.join(verdicts)}"
    for name in (*METRICS, FAULT_LENGTH):
        measured = real.intervals_ms.get(name)
        intervals = [run.intervals_ms.get(name, (0, 0)) for run in simulated]
        span = min(low for low, _ in intervals), max(high for _, high in intervals)
        longest_ms = measured[1] if measured else 0
        if not span[0] - TOLERANCE_MS <= longest_ms <= span[1] + TOLERANCE_MS:
            found[name] = f"real {format_interval(measured)}, simulated {format_interval(span)}"
    return found


def format_interval(interval_ms: tuple[float, float] | None) -> str:
    if interval_ms is None:
        return "absent"
    low, high = interval_ms
    if high == inf:
        return f">={low:.0f}"
    return f"{low:.0f}" if low == high else f"{low:.0f} to {high:.0f}"
