"""The scenarios that measure the candidates, and their results over several seeds."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from statistics import median_low
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import measure
from replication.backends.registry import load_backend
from replication.decide.candidates import Candidate, farthest_ms, nodes, region_of
from replication.decide.needs import Needs
from replication.plan.parts import ANSWERS_PER_TIMEOUT
from replication.plan.regions import ROUND_TRIPS
from replication.plan.scenario import read_scenario
from replication.promises import Promises
from replication.protocol import Family

SEEDS = 5
RATE_MAX = 3_000  # per second: a simulated node saturates at about twice that
REAL_RATE_MAX = 250  # per second, with real processes that share the cores of one machine
NEARBY_MS = 50  # upper bound on the latency within one data centre
WRITES = 100  # target sample size of the rarer operation, if LONGEST_MS allows
LONGEST_MS = 8_000  # longest measurement window
CRASH_WRITES = 600  # per run: the length of an outage does not depend on the load
CRASH_KEYS = 500

# The trials by name: the question of each.
WELL, CRASH, TRAFFIC = "well", "crash", "traffic"
QUESTIONS: Mapping[str, str] = {
    WELL: "What are the latency and load without faults?",
    CRASH: "How long are writes unavailable after a node crashes (the leader, if there is one)?",
    TRAFFIC: "How much traffic crosses regions?",
}


@dataclass(frozen=True, slots=True)
class Trial:
    """One run of a candidate."""

    name: str
    run: RunFindings
    side: SideFindings

    @property
    def kept_up(self) -> bool:
        """Whether the load went as planned: no operation waited for its client.

        Otherwise latencies would reflect the number of clients rather than the cluster.
        """
        driver, side = self.side.driver, self.side
        slowest_ms = max(side.reads.p99_ms or 0, side.writes.p99_ms or 0)
        client_time_ms = driver.clients * (side.load_end_ns - side.load_start_ns) / 1e6
        return driver.sent == driver.planned and slowest_ms * driver.planned <= client_time_ms


Trials = Mapping[Candidate, Sequence[Trial]]


@dataclass(frozen=True, slots=True)
class Figure:
    """A metric over all seeds; ``values`` is empty if any run has no valid value."""

    measure: str
    values: Sequence[float]
    trial: Trial  # the run with the median value

    @property
    def value(self) -> float | None:
        """The median."""
        return median_low(self.values) if self.values else None

    @property
    def worst(self) -> float | None:
        return max(self.values, default=None)


def figure(trials: Sequence[Trial], trial: str, name: str) -> Figure:
    """Return the metric ``name`` over all runs of a trial."""
    runs = [run for run in trials if run.name == trial]
    results = [(value, run) for run in runs if (value := measure(run.side, name)) is not None]
    if len(results) < len(runs) or (trial == WELL and not all(run.kept_up for run in runs)):
        return Figure(name, (), runs[0])
    values = [value for value, _ in results]
    middle = median_low(values)
    return Figure(name, values, next(run for value, run in results if value == middle))


def promises(needs: Needs, each: Candidate) -> Promises:
    """Return what a candidate guarantees with its settings."""
    plan = read_scenario(tables(needs, each, WELL), each.key, "the requirements").plan
    choice = plan.backends[Family(each.side)]
    return load_backend(choice.path).promises(choice.settings, len(plan.nodes))


def tables(needs: Needs, each: Candidate, trial: str, *, real: bool = False) -> dict[str, Any]:
    """Return the tables of the scenario that measures a candidate."""
    far_ms = farthest_ms(needs)
    own = {WELL: _well, CRASH: _crash, TRAFFIC: _traffic}[trial](
        needs, each, rate_measured(needs, real=real)
    )
    own["workload"] |= {
        "placement": _homes(needs),
        "value_bytes": needs.value_bytes,
        **({"route": "reads-at-home"} if needs.may_read_stale and each.has_leader else {}),
    }
    return {
        "title": each.name,
        "question": QUESTIONS[trial],
        "run": {
            "side": each.side,
            "operation_timeout": f"{1000 + 4 * far_ms}ms",
            **own.pop("run"),
        },
        "cluster": {
            "nodes": len(nodes(needs)),
            "regions": list(needs.regions),
            "round_trips": dict(needs.round_trips or {}),
            each.side: each.backend,
        },
        each.side: {each.backend: {**each.settings, **own.pop("settings", {})}},
        **own,
    }


def _homes(needs: Needs) -> list[str] | str:
    """Return one node per region, so that all regions get the same number of clients."""
    first = {region_of(needs, node): node for node in reversed(nodes(needs))}
    return sorted(first.values()) if needs.regions else "spread"


def rate_measured(needs: Needs, *, real: bool = False) -> int:
    """Return the trials' operations per second: the required rate, up to the maximum."""
    return min(needs.rate, REAL_RATE_MAX if real else RATE_MAX)


def _well(needs: Needs, _: Candidate, rate: int) -> dict[str, Any]:
    """Run the required workload without faults, with the default number of clients for its rate."""
    answer_ms = NEARBY_MS + ROUND_TRIPS * farthest_ms(needs)
    rarest = min(per_s for per_s in (needs.reads_per_s, needs.writes_per_s) if per_s) / needs.rate
    measured_ms = min(max(ceil(1000 * WRITES / (rate * rarest)), 300), LONGEST_MS)
    # Each client starts one operation within ``answer_ms``, and then knows the leader.
    warmup_ms = answer_ms + NEARBY_MS
    return {
        "run": {
            "duration": f"{warmup_ms + measured_ms}ms",
            "warmup": f"{warmup_ms}ms",
            "operation_timeout": f"{ANSWERS_PER_TIMEOUT * answer_ms}ms",
        },
        "workload": {
            "mix": _mix(needs),
            "keys": {"count": needs.keys},
            # Poisson arrivals model independent users. Across regions the spacing is constant:
            # with two arrivals close together at one client, the second would have to queue.
            "arrival": _every(rate) if farthest_ms(needs) else _at_random(rate),
        },
    }


def _mix(needs: Needs) -> dict[str, float]:
    return {"get": needs.reads_per_s / needs.rate, "put": needs.writes_per_s / needs.rate}


def _every(rate: int) -> dict[str, str]:
    return {**_at_random(rate), "spacing": "constant"}


def _at_random(rate: int) -> dict[str, str]:
    return {"kind": "open", "rate": f"{rate}/s"}


def _crash(needs: Needs, each: Candidate, _: int) -> dict[str, Any]:
    """Kill a node for longer than a failover takes."""
    dead_ms = 1_000 + each.failover_ms * 3 // 2 + 4 * farthest_ms(needs)
    duration_ms = dead_ms + 3_000
    return {
        "run": {"duration": f"{duration_ms}ms", "warmup": "1s"},
        # A node that is not preferred would wait before it takes over, which few products do.
        "settings": {"priority": ""} if each.has_leader else {},
        "workload": {
            "mix": {"put": 1.0},
            "keys": {"count": min(needs.keys, CRASH_KEYS)},
            "arrival": _every(1000 * CRASH_WRITES // duration_ms),
        },
        "fault": [{"kind": "kill", "at": "2s", "for": f"{dead_ms}ms", "target": "leader"}],
    }


def _traffic(needs: Needs, _: Candidate, __: int) -> dict[str, Any]:
    """Read keys that have just been written, so that every read has a value to carry."""
    return {
        "run": {"duration": "10s", "warmup": "1s"},
        "workload": {
            "clients": 10 * len(nodes(needs)),
            "mix": _mix(needs),
            "keys": {"count": 20, "pick": "latest"},
            "arrival": _every(100),
        },
    }
