"""The test scenarios (trials) that measure each candidate design, and their results."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from statistics import median_low
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.backends.registry import load_backend
from replication.decide.candidates import Candidate, longest_round_trip_ms, node_names, region_of
from replication.decide.needs import Needs
from replication.plan.parts import ANSWERS_PER_TIMEOUT
from replication.plan.regions import ROUND_TRIPS_PER_OPERATION_MAX
from replication.plan.scenario import read_scenario
from replication.promises import Promises
from replication.protocol import Family

SEEDS = 5
RATE_MAX = 3_000  # per second: a simulated node saturates at about twice that
REAL_RATE_MAX = 250  # per second, with real processes that share the cores of one machine
LOCAL_LATENCY_MS = 50  # upper bound on the latency within one data centre
SAMPLE_SIZE = 100  # target sample size of the rarer operation, if WINDOW_MS_MAX allows
WINDOW_MS_MAX = 8_000  # longest measurement window
CRASH_WRITES = 600  # per run: the length of an outage does not depend on the load
CRASH_KEYS = 500

# The trials by name: the question of each.
FAULT_FREE, CRASH, TRAFFIC = "well", "crash", "traffic"
QUESTIONS: Mapping[str, str] = {
    FAULT_FREE: "What are the latency and load without faults?",
    CRASH: "How long are writes unavailable after a node crashes (the leader, if there is one)?",
    TRAFFIC: "How much traffic crosses regions?",
}


@dataclass(frozen=True, slots=True)
class Trial:
    """The results of one run of a test scenario on one candidate design."""

    name: str
    run: RunFindings
    side: SideFindings

    @property
    def sustained_planned_rate(self) -> bool:
        """Whether the clients kept up with the planned request rate, so no operation had to queue.

        If they did not, the latencies reflect the number of clients rather than the cluster.
        """
        driver, side = self.side.driver, self.side
        slowest_ms = max(side.reads.p99_ms or 0, side.writes.p99_ms or 0)
        client_time_ms = driver.clients * (side.load_end_ns - side.load_start_ns) / 1e6
        return driver.sent == driver.planned and slowest_ms * driver.planned <= client_time_ms


Trials = Mapping[Candidate, Sequence[Trial]]


@dataclass(frozen=True, slots=True)
class MetricSummary:
    """The values of one metric across the seeds of a test scenario.

    ``values`` is empty if any of the runs has no valid value for the metric.
    """

    measure: str
    values: Sequence[float]
    trial: Trial  # the run with the median value

    @property
    def value(self) -> float | None:
        """The median of the metric across the seeds, or None if there are no values."""
        return median_low(self.values) if self.values else None

    @property
    def worst(self) -> float | None:
        return max(self.values, default=None)


def summarize_metric(trials: Sequence[Trial], trial: str, name: str) -> MetricSummary:
    """Collect the metric ``name`` from the runs of the test scenario called ``trial``."""
    runs = [run for run in trials if run.name == trial]
    results = [(value, run) for run in runs if (value := metric_value(run.side, name)) is not None]
    if len(results) < len(runs) or (
        trial == FAULT_FREE and not all(run.sustained_planned_rate for run in runs)
    ):
        return MetricSummary(name, (), runs[0])
    values = [value for value, _ in results]
    middle = median_low(values)
    return MetricSummary(name, values, next(run for value, run in results if value == middle))


def candidate_guarantees(needs: Needs, candidate: Candidate) -> Promises:
    """Return the guarantees that a candidate design provides with its settings."""
    plan = read_scenario(
        scenario_tables(needs, candidate, FAULT_FREE), candidate.key, "the requirements"
    ).plan
    choice = plan.backends[Family(candidate.side)]
    return load_backend(choice.path).promises(choice.settings, len(plan.nodes))


def scenario_tables(
    needs: Needs, candidate: Candidate, trial: str, *, real: bool = False
) -> dict[str, Any]:
    """Return, as TOML tables, the test scenario called ``trial`` for one candidate design."""
    far_ms = longest_round_trip_ms(needs)
    own = {FAULT_FREE: _fault_free_trial, CRASH: _crash_trial, TRAFFIC: _traffic_trial}[trial](
        needs, candidate, trial_rate(needs, real=real)
    )
    own["workload"] |= {
        "placement": _client_placement(needs),
        "value_bytes": needs.value_bytes,
        **({"route": "reads-at-home"} if needs.may_read_stale and candidate.has_leader else {}),
    }
    return {
        "title": candidate.name,
        "question": QUESTIONS[trial],
        "run": {
            "side": candidate.side,
            "operation_timeout": f"{1000 + 4 * far_ms}ms",
            **own.pop("run"),
        },
        "cluster": {
            "nodes": len(node_names(needs)),
            "regions": list(needs.regions),
            "round_trips": dict(needs.round_trips or {}),
            candidate.side: candidate.backend,
        },
        candidate.side: {candidate.backend: {**candidate.settings, **own.pop("settings", {})}},
        **own,
    }


def _client_placement(needs: Needs) -> list[str] | str:
    """Return the nodes at which to place clients: one per region, or "spread" without regions.

    With one node per region, all regions get the same number of clients.
    """
    first = {region_of(needs, node): node for node in reversed(node_names(needs))}
    return sorted(first.values()) if needs.regions else "spread"


def trial_rate(needs: Needs, *, real: bool = False) -> int:
    """Return the operations per second to test with: the user's rate, capped to avoid overload."""
    return min(needs.rate, REAL_RATE_MAX if real else RATE_MAX)


def _fault_free_trial(needs: Needs, _: Candidate, rate: int) -> dict[str, Any]:
    """Return, as TOML tables, a scenario that runs the user's workload without faults.

    ``needs`` describes that workload, and ``rate`` is in operations per second. The tables omit the
    number of clients, so the run uses enough clients for the rate. The scenario is the same for
    every candidate design.
    """
    answer_ms = LOCAL_LATENCY_MS + ROUND_TRIPS_PER_OPERATION_MAX * longest_round_trip_ms(needs)
    rarest = min(per_s for per_s in (needs.reads_per_s, needs.writes_per_s) if per_s) / needs.rate
    measured_ms = min(max(ceil(1000 * SAMPLE_SIZE / (rate * rarest)), 300), WINDOW_MS_MAX)
    # Each client starts one operation within ``answer_ms``, and then knows the leader.
    warmup_ms = answer_ms + LOCAL_LATENCY_MS
    return {
        "run": {
            "duration": f"{warmup_ms + measured_ms}ms",
            "warmup": f"{warmup_ms}ms",
            "operation_timeout": f"{ANSWERS_PER_TIMEOUT * answer_ms}ms",
        },
        "workload": {
            "mix": _operation_mix(needs),
            "keys": {"count": needs.keys},
            # Poisson arrivals model independent users. Across regions the spacing is constant:
            # with two arrivals close together at one client, the second would have to queue.
            "arrival": _constant_arrivals(rate)
            if longest_round_trip_ms(needs)
            else _poisson_arrivals(rate),
        },
    }


def _operation_mix(needs: Needs) -> dict[str, float]:
    return {"get": needs.reads_per_s / needs.rate, "put": needs.writes_per_s / needs.rate}


def _constant_arrivals(rate: int) -> dict[str, str]:
    return {**_poisson_arrivals(rate), "spacing": "constant"}


def _poisson_arrivals(rate: int) -> dict[str, str]:
    return {"kind": "open", "rate": f"{rate}/s"}


def _crash_trial(needs: Needs, candidate: Candidate, _: int) -> dict[str, Any]:
    """Return the scenario tables that kill a node for longer than the design takes to fail over."""
    dead_ms = 1_000 + candidate.failover_ms * 3 // 2 + 4 * longest_round_trip_ms(needs)
    duration_ms = dead_ms + 3_000
    return {
        "run": {"duration": f"{duration_ms}ms", "warmup": "1s"},
        # A node that is not preferred would wait before it takes over, which few products do.
        "settings": {"priority": ""} if candidate.has_leader else {},
        "workload": {
            "mix": {"put": 1.0},
            "keys": {"count": min(needs.keys, CRASH_KEYS)},
            "arrival": _constant_arrivals(1000 * CRASH_WRITES // duration_ms),
        },
        "fault": [{"kind": "kill", "at": "2s", "for": f"{dead_ms}ms", "target": "leader"}],
    }


def _traffic_trial(needs: Needs, _: Candidate, __: int) -> dict[str, Any]:
    """Return the scenario tables that measure the traffic between regions.

    Clients read recently written keys, so that every response contains a value.
    """
    return {
        "run": {"duration": "10s", "warmup": "1s"},
        "workload": {
            "clients": 10 * len(node_names(needs)),
            "mix": _operation_mix(needs),
            "keys": {"count": 20, "pick": "latest"},
            "arrival": _constant_arrivals(100),
        },
    }
