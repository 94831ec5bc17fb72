"""Sizes the runs of a case, so that no figure depends on the length of the fault.

    warm-up │ no fault │ transition │ steady state │
                       ▲ the fault begins          ▲ the load and the fault end

The *transition* lasts until the timeouts of the system and of its clients have had their effect.
The *steady state* is as long as its requests need.

The rate of a closed loop is known only afterwards. A run whose steady state had too few requests is
therefore repeated with a longer one, as is a run whose outage lasted into it, or whose sample
cannot resolve a limit (see ``certainty``).
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import ceil, sqrt
from typing import NamedTuple, get_args
from zlib import crc32

from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import CONTROL_OVERRIDE
from replication.experiments.built_in.shared.certainty import (
    DATABASE_MARGIN,
    MARGIN,
    requests_to_meet,
    settle,
)
from replication.experiments.built_in.shared.failover_time import failover_allowance_ns
from replication.experiments.built_in.shared.limits import (
    allowed_fraction,
    is_latency,
    limited_kind,
)
from replication.experiments.built_in.shared.records import (
    SLOW_NETWORK_NS,
    Case,
    Effect,
    Fault,
    Figures,
    Job,
    Limit,
    Run,
    Sample,
    Scope,
)
from replication.experiments.built_in.shared.setup import Setup
from replication.plan.load import overrides_any
from replication.plan.plan import Plan
from replication.plan.regions import ROUND_TRIPS_PER_OPERATION_MAX
from replication.plan.resolution.longest_timeouts import can_set_longest_timeouts
from replication.plan.scenario import Scenario
from replication.plan.units import duration_text, rate_text, toml_value
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family, NodeId

LONGEST_TIMEOUTS = "run.election_timeouts=longest"
REQUESTS_OF_KIND = 100  # on which a percentage or a percentile rests
MEASURED_NS_MAX, SIMULATED_NS_MAX = 8 * SECOND_NS, 300 * SECOND_NS  # of the steady state
_REQUESTS_TO_ADAPT = 30  # from which clients learn the usual latency, or that a node has failed
_CLOSED_LOOP_LATENCY_NS = 2 * MILLISECOND_NS
_STEP_NS, _TAIL_NS = 100 * MILLISECOND_NS, 500 * MILLISECOND_NS
_TRANSITION_NS_MAX, _SETTLE_NS_MAX = 600 * SECOND_NS, 120 * SECOND_NS
# A steady state that cannot resolve a limit grows by this factor, up to these requests and times.
_GROWTH, _RESOLVING_REQUESTS_MAX, _RESOLVING_MEASURED_NS_MAX = 4, 60_000, 60 * SECOND_NS
_TIMER_SEEDS = 9_999
_FAULT_TABLES: Mapping[Effect, Mapping[str, str]] = {
    Effect.NONE: {"kind": "pause"},  # a control run omits it
    Effect.CRASH: {"kind": "kill"},
    Effect.HANG: {"kind": "pause"},
    Effect.SLOW: {"kind": "delay", "delay": duration_text(SLOW_NETWORK_NS)},
    Effect.RESTART: {"kind": "restart"},
    Effect.PARTITION: {"kind": "partition", "shape": "isolate"},
    Effect.CLOCK: {"kind": "clock"},
}


@dataclass(frozen=True, slots=True)
class Target:
    """A node, a zone or a region."""

    selector: str  # as in a scenario's fault
    name: str  # for the reader
    nodes: Sequence[NodeId]  # for a role, those that are likely to have it
    has_leader: bool = False


class SampleSize(NamedTuple):
    """The requests that a steady state has at least, unless a limit needs more."""

    total: int = 300
    writes: int = REQUESTS_OF_KIND
    reads: int = REQUESTS_OF_KIND
    isolated: int = REQUESTS_OF_KIND  # of the clients that are not judged


@dataclass(frozen=True, eq=False)
class Experiment:
    """A case, with what is needed to plan its runs. Each seed is one whole run."""

    case: Case
    setup: Setup
    target: Target
    seeds: Sequence[int] = ()  # those that the user chose, instead of the usual ones
    first_seed: int = 1  # of the usual ones
    sample_size: SampleSize = field(default_factory=SampleSize)
    attempts_max: int = 3  # at a steady state with enough requests
    ignored: Collection[Limit] = ()  # no run is longer for their sake

    @property
    def needs_idle_machine(self) -> bool:
        """Whether its latency is compared with those of runs that don't fit next to it."""
        return False

    def reads_back(self, job: Job) -> bool:
        """Return whether a simulation waits for convergence, and reads the keys back."""
        return True

    @property
    def fault_table(self) -> dict[str, str]:
        """The keys of its fault, except for the times."""
        return {**_FAULT_TABLES[self.case.fault.effect], "target": self.target.selector or "n1"}

    @property
    def has_longest_timeouts(self) -> bool:
        """Whether one of its runs has every election timeout at its maximum."""
        setup = self.setup
        can_elect = self.case.fault.effect not in (Effect.NONE, Effect.SLOW)
        return can_elect and can_set_longest_timeouts(setup.plan, setup.family)

    def transition_ns(self, *, real: bool) -> int:
        effect = self.case.fault.effect
        if effect is Effect.NONE:
            return 0
        needed_ns = adaptation_ns(
            self.setup.plan, self.setup.family, is_restart=effect is Effect.RESTART
        )
        return round_up(max(needed_ns, self._time_to_adapt_ns(real=real)))

    def _time_to_adapt_ns(self, *, real: bool) -> int:
        needed_ns = round(_REQUESTS_TO_ADAPT * SECOND_NS / rate_of(self.setup.plan))
        return min(needed_ns, (MEASURED_NS_MAX if real else SIMULATED_NS_MAX) // 3)

    def fault_start_ns(self, *, real: bool) -> int:
        plan = self.setup.plan
        start_ns = SECOND_NS if self.setup.backend.engine else SECOND_NS // 2
        # An update reads first, and some must have ended before the fault.
        update_ns = 2 * ROUND_TRIPS_PER_OPERATION_MAX * plan.longest_round_trip_ns
        return round_up(max(start_ns, self._time_to_adapt_ns(real=real)) + update_ns)

    def warmup_ns(self, fault_start_ns: int) -> int:
        return fault_start_ns * 2 // 5

    def needed_requests(self) -> dict[str, int]:
        """Return the least number of writes and of reads in the steady state."""
        needed = {"writes": self.sample_size.writes, "reads": self.sample_size.reads}
        for limit in self.setup.limits:
            # A limit on a fraction may need thousands, which are spared if a short run misses it.
            if (kind := limited_kind(limit)) and is_latency(limit) and allowed_fraction(limit):
                needed[kind] = max(needed[kind], requests_to_meet(allowed_fraction(limit)))
        return needed

    def _client_fractions(self) -> list[tuple[float, bool]]:
        """Return the fraction of the clients in each group, and whether the group is judged."""
        plan, fault = self.setup.plan, self.case.fault
        homes = Counter(client.home in self.target.nodes for client in plan.clients)
        if not splits_clients(fault) or len(homes) == 1:
            return [(1, True)]
        surplus = 2 * len(self.target.nodes) - len(plan.nodes)
        surplus *= fault.effect is Effect.PARTITION
        inside = homes[True] / len(plan.clients)
        return [(inside, surplus >= 0), (1 - inside, surplus <= 0)]

    def _steady_ns_max(self, *, real: bool) -> int:
        """Return the cap, which is longer if only a part of the clients is judged."""
        fraction = min(fraction for fraction, is_judged in self._client_fractions() if is_judged)
        return round_up((MEASURED_NS_MAX if real else SIMULATED_NS_MAX) / max(fraction, 0.5))

    def steady_ns(self, *, real: bool) -> int:
        """Return the length of the steady state for a first attempt. Raises ConfigError."""
        plan = self.setup.plan
        if self.setup.duration_ns:
            before_ns = self.fault_start_ns(real=real) + self.transition_ns(real=real)
            if self.setup.duration_ns <= before_ns:
                problem = f"run.duration ends before the steady state of {self.setup.backend.title}"
                problem += f", which begins at {duration_text(before_ns)}"
                raise ConfigError([f"{problem}; leave it out, and the report sizes its runs"])
            return self.setup.duration_ns - before_ns
        writes, needed = write_fraction(plan), self.needed_requests()
        shares = {"writes": writes, "reads": 1 - writes}
        of_kinds = (with_margin(needed[kind]) / shares[kind] for kind in needed if shares[kind])
        of_judged = max(self.sample_size.total, *of_kinds, 1)
        requests = max(
            (of_judged if is_judged else with_margin(self.sample_size.isolated)) / fraction
            for fraction, is_judged in self._client_fractions()
        )
        needed_ns = round_up(requests * SECOND_NS / rate_of(plan))
        return min(needed_ns, self._steady_ns_max(real=real))

    def _longer_steady_ns(self, run: Run, *, real: bool) -> int:
        """Return the steady state that would give a run enough requests; 0 if it has them."""
        longest_ns = self._steady_ns_max(real=real)
        if self.setup.duration_ns or run.steady_ns >= longest_ns:
            return 0
        needed, missing_ns = self.needed_requests(), 0.0
        for figures in run.groups:
            if not (figures.is_judged and (steady := figures.steady)):
                continue
            for kind in figures.outages:
                count = steady.failed[kind].total or 0 if kind in steady.failed else 0
                if count < needed[kind]:
                    share = self.sample_size.total / len(figures.outages)
                    wanted = max(with_margin(needed[kind]), share)
                    per_request_ns = max(steady.duration_ns, _STEP_NS) / max(count, 1)
                    missing_ns = max(missing_ns, (wanted - count) * per_request_ns)
        return min(run.steady_ns + round_up(missing_ns), longest_ns) if missing_ns else 0

    def unresolved(
        self, groups: Sequence[Figures], missed: Collection[Limit], growth: float
    ) -> Iterator[Sample]:
        """Yield each sample that resolves no limit yet, but may if it grows by this factor.

        It need not if the user accepts the fault, or if the limit is among the ``missed`` ones. The
        thousands of requests that meet a limit such as 99.9 % are spared in each fault too, for as
        long as the column misses any other limit.
        """
        if self.case.fault.risk in self.setup.accepted:
            return
        is_deferred = bool(missed) and self.case.fault.effect is not Effect.NONE
        for limit, each in settle(j for figures in groups for j in figures.judgements).items():
            sample = each.sample
            if (
                each.verdict is not Verdict.UNKNOWN
                or not sample
                or limit in (*missed, *self.ignored)
            ):
                continue
            reachable = sample.total * (min(growth, _GROWTH) if is_deferred else growth)
            seems_missed = sample.beyond > sample.allowed * sample.total
            if seems_missed or reachable >= requests_to_meet(sample.allowed):
                yield sample

    def _resolving_steady_ns(self, run: Run, missed: Collection[Limit], *, real: bool) -> int:
        """Return the steady state that may resolve the limits that a run has not; else 0."""
        longest_ns = _RESOLVING_REQUESTS_MAX * SECOND_NS / rate_of(self.setup.plan)
        longest_ns = min(longest_ns, _RESOLVING_MEASURED_NS_MAX if real else SIMULATED_NS_MAX)
        growth_max, growth = longest_ns / run.steady_ns, 0.0
        if self.setup.duration_ns or growth_max < 2:
            return 0
        for figures in run.groups:
            for sample in self.unresolved([figures], missed, growth_max):
                wanted = 0 if sample.beyond else with_margin(requests_to_meet(sample.allowed))
                growth = max(growth, _GROWTH, wanted / max(sample.total, 1))
        return round_up(run.steady_ns * min(growth, growth_max))

    def next_steady_ns(
        self, attempts: Sequence[Run], missed: Collection[Limit] = (), *, real: bool
    ) -> int:
        """Return the steady state of a seed's next attempt; 0 if it needs none."""
        if not attempts:
            return self.steady_ns(real=real)
        if len(attempts) == self.attempts_max:
            return 0
        resolving_ns = self._resolving_steady_ns(attempts[-1], missed, real=real)
        return max(self._longer_steady_ns(attempts[-1], real=real), resolving_ns)

    def missing_runs(self, *, real: bool, missed: Collection[Limit] = ()) -> Iterator[Job]:
        """Yield each run that is still needed, given the limits that other runs have missed."""
        for seed in () if self.case.refusal else self.usual_seeds(real=real):
            attempts = [r for r in self.case.runs if (r.seed, r.is_simulated) == (seed, not real)]
            if steady_ns := self.next_steady_ns(attempts, missed, real=real):
                yield Job(seed, steady_ns, is_longest=self.has_longest_timeouts)

    def usual_seeds(self, *, real: bool) -> Sequence[int]:
        return self.seeds or [self.first_seed]

    def turn(self, job: Job) -> tuple[int, ...]:
        """Return the place of a run in the order. Those with the same are measured together."""
        fault = self.case.fault
        return 1, job.seed, [*Effect].index(fault.effect), get_args(Scope).index(fault.scope)

    def scenario_of(self, job: Job, *, real: bool) -> Scenario:
        return self.scenario(job.steady_ns, real=real, is_longest=job.is_longest)

    def scenario(self, steady_ns: int, *, real: bool, is_longest: bool = False) -> Scenario:
        """Return the scenario of a run; without a steady state, it samples the interruption."""
        setup, fault = self.setup, self.case.fault
        start_ns, transition_ns = self.fault_start_ns(real=real), self.transition_ns(real=real)
        length_ns = transition_ns + (steady_ns or _TAIL_NS)
        table = {**self.fault_table, "at": duration_text(start_ns)}
        if fault.effect is not Effect.RESTART:
            table["for"] = duration_text(length_ns)
        overrides = [
            f"run.warmup={duration_text(self.warmup_ns(start_ns))}",
            f"run.duration={duration_text(start_ns + length_ns)}",
            f"fault={toml_value([table])}",
        ]
        if fault.effect is Effect.NONE:
            overrides.append(CONTROL_OVERRIDE)
        elif not setup.plan.timer_seed:
            # With the same timers, all faults would draw the same election timeouts.
            name = f"{fault.effect}/{fault.scope}".encode()
            overrides.append(f"run.timer_seed={1 + crc32(name) % _TIMER_SEEDS}")
        if is_longest:
            overrides.append(LONGEST_TIMEOUTS)
        if not steady_ns and self.case.sampled_rate_per_s:
            overrides.append(f"workload.arrival.rate={rate_text(self.case.sampled_rate_per_s)}")
        if setup.backend.engine and not overrides_any(setup.scenario.overrides, ["run.settle"]):
            overrides.append(f"run.settle={duration_text(settle_ns(setup.plan, length_ns))}")
        scenario = setup.compile(overrides)
        return replace(scenario, plan=replace(scenario.plan, question=""))


def chosen_seeds(options: RunOptions) -> tuple[Sequence[int], int]:
    """Return the ``seeds`` and the ``first_seed`` of an experiment."""
    numbers = options.seed_numbers or ()
    return (numbers if options.seed is None else ()), (numbers or [1])[0]


def new_case(name: str, column: int, setup: Setup, fault: Fault, target: Target) -> Case:
    rate_per_s = None if setup.plan.closed_loop else rate_of(setup.plan)
    margin = DATABASE_MARGIN if setup.backend.engine else MARGIN
    return Case(name, column, fault, target.name, rate_per_s, margin)


def splits_clients(fault: Fault) -> bool:
    """Return whether the clients at a fault's target get figures of their own."""
    return fault.effect is Effect.PARTITION or fault.scope == "region"


def adaptation_ns(plan: Plan, family: Family, *, is_restart: bool = False) -> int:
    """Return the time after which the timeouts of a system and of its clients have had effect."""
    clients_ns = plan.timing.operation_timeout_ns + SECOND_NS
    if (driver := plan.drivers.get(family)) and driver.has_health_checks:
        clients_ns += round(driver.patience_s * SECOND_NS)
    system_ns = failover_allowance_ns(plan, family)
    if is_restart and (engine := load_backend(plan.backends[family].path).engine):
        system_ns += round(engine.package.start_s * SECOND_NS)
    return min(max(system_ns, clients_ns), _TRANSITION_NS_MAX)


def settle_ns(plan: Plan, fault_ns: int) -> int:
    """Return the time that a database gets to take a node back after a fault of that length.

    TCP doubles its time between retransmissions, so a connection may stay silent as long.
    """
    return min(plan.timing.settle_ns + fault_ns, _SETTLE_NS_MAX)


def rate_of(plan: Plan) -> float:
    """Return the rate of an open loop, or an estimate of the highest rate of a closed one."""
    arrival = getattr(plan.workload, "arrival", None)
    if isinstance(arrival, OpenArrival):
        return arrival.rate_per_s
    latency_ns = _CLOSED_LOOP_LATENCY_NS + plan.longest_round_trip_ns
    return len(plan.clients) * SECOND_NS / (plan.clients[0].think_ns + latency_ns)


def write_fraction(plan: Plan) -> float:
    workload = plan.workload
    return workload.write_fraction if isinstance(workload, GeneratedWorkload) else 0.5


def with_margin(requests: float) -> float:
    """Return a mean that leaves at least so many ``requests`` if their number is random."""
    return requests + 3 * sqrt(requests)


def round_up(duration_ns: float) -> int:
    return ceil(duration_ns / _STEP_NS) * _STEP_NS
