"""Adds the runs that sample the interruption of a fault to its whole run.

The first seed is the whole run, with every election timeout at its maximum. Further seeds have
random timeouts, and end soon after the transition. In a simulation they also skip the wait for
convergence and the final reads, unless a loss depends on the timers.

Those seeds need only about 100 writes and 100 reads per second, so a much higher rate is *reduced*
for them. If the runs at the user's rate would take many minutes, one whole run at the reduced rate
comes first, as a preview.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from math import ceil

from replication.experiments.built_in.shared import topology
from replication.experiments.built_in.shared.certainty import (
    worst_judgements,
)
from replication.experiments.built_in.shared.limits import (
    counts_requests,
    is_outage,
)
from replication.experiments.built_in.shared.records import (
    Effect,
    Job,
    Limit,
)
from replication.experiments.built_in.shared.setup import Setup
from replication.experiments.built_in.shared.timing import Experiment, rate_of, write_fraction
from replication.plan.guarantees import effective_guarantees
from replication.plan.metrics import unit_ns
from replication.plan.resolution.model_settings import subtable
from replication.plan.scenario import Scenario
from replication.plan.units import rate_text, toml_value
from replication.plan.workloads.operations import GeneratedWorkload

# Below this rate, an outage can end long before the next write shows it.
WRITES_PER_S_MIN, _SAMPLED_RATE_PER_S_MAX = 20, 1000
_REDUCED_PER_S = 100  # of the writes, and of the reads
# The seeds of a fault that causes an election, if its longest timeouts are not its worst case.
_SAMPLING_SEEDS, _SAMPLING_SEEDS_NEAR_LIMIT = 5, 15
_DURABILITY_LIMITS = ("durability", "lost-writes")


@dataclass(frozen=True, eq=False)
class FaultExperiment(Experiment):
    """A case of the failover report."""

    reduced: Setup | None = None  # see ``reduced_setup``
    has_preview: bool = False

    def reads_back(self, job: Job) -> bool:
        """Return whether a simulation waits for convergence, and reads the keys back.

        One that samples the interruption does so only if a failover can lose writes, or if a limit
        needs more than the requests show. So do sets, counters and transactions, whose checks take
        the last read for the final state.
        """
        if job.steady_ns:
            return True
        setup, workload = self.setup, self.setup.plan.workload
        if not isinstance(workload, GeneratedWorkload) or workload.update is not None:
            return True
        promises = effective_guarantees(setup.plan, setup.family, setup.backend)
        if promises.has_leader_per_key and not promises.durable:
            return True
        return not all(counts_requests(e) or e.name in _DURABILITY_LIMITS for e in setup.limits)

    def missing_runs(self, *, real: bool, missed: Collection[Limit] = ()) -> Iterator[Job]:
        case = self.case
        if case.refusal or case.same_as:
            return
        done = [run for run in case.runs if run.is_simulated != real]
        first, *further = self.usual_seeds(real=real)
        is_longest = self.has_longest_timeouts
        attempts = [run for run in done if run.steady_ns and not run.is_reduced]
        if self.has_preview and not real:
            seed = further.pop(0) if further else first
            if not any(run.steady_ns and run.is_reduced for run in done):
                yield Job(seed, self._at_reduced_rate().steady_ns(real=real), is_reduced=True)
        if steady_ns := self.next_steady_ns(attempts, missed, real=real):
            yield Job(first, steady_ns, is_longest=is_longest)
        if case.fault.effect is not Effect.NONE:
            sampled = {run.seed for run in done if not run.steady_ns}
            if case.sampled_rate_per_s and first not in sampled:
                yield Job(first, 0, is_longest=is_longest)
            yield from (Job(s, 0, self.reduced is not None) for s in further if s not in sampled)

    def usual_seeds(self, *, real: bool) -> Sequence[int]:
        return self.seeds or range(self.first_seed, self.first_seed + self._seed_count(real=real))

    def _seed_count(self, *, real: bool) -> int:
        promises, effect = self.setup.promises, self.case.fault.effect
        may_hit_leader = self.target.has_leader or (promises.election and not promises.has_leader)
        if not may_hit_leader or effect in (Effect.SLOW, Effect.RESTART):
            return 1
        if self.setup.backend.engine:  # a database is too slow to repeat
            return 1
        has_regions = topology.has_regions(self.setup.plan)
        if real or (self.has_longest_timeouts and not has_regions):
            return 2
        is_near = has_regions and self._could_miss_after_split_vote()
        return _SAMPLING_SEEDS_NEAR_LIMIT if is_near else _SAMPLING_SEEDS

    def _could_miss_after_split_vote(self) -> bool:
        """Return whether a limit on the outage is met, but only by less than another election."""
        election = self.setup.promises.election
        if not election or self.case.fault.risk in self.setup.accepted:
            return False
        groups = (figures for run in self.case.runs for figures in run.groups)
        margins_ns = [
            (limit.bound - each.value) * unit_ns(limit.name)
            for limit, each in worst_judgements(j for g in groups for j in g.judgements).items()
            if is_outage(limit) and each.value
        ]
        return any(0 < margin_ns < election.timeout_max_ns for margin_ns in margins_ns)

    def _at_reduced_rate(self) -> "FaultExperiment":
        assert self.reduced is not None, "the setup's rate is high"
        return replace(self, setup=self.reduced)

    def turn(self, job: Job) -> tuple[int, ...]:
        if not job.steady_ns:
            is_first = job.seed == (self.seeds or [self.first_seed])[0]
            return (1, job.seed, len(Effect)) if is_first else (2, job.seed)
        turn = super().turn(job)
        return (0, 0, *turn[2:]) if job.is_reduced else turn

    def scenario_of(self, job: Job, *, real: bool) -> Scenario:
        experiment = self._at_reduced_rate() if job.is_reduced else self
        return experiment.scenario(job.steady_ns, real=real, is_longest=job.is_longest)


def sampled_rate_per_s(setup: Setup) -> float:
    """Return the rate that shows an interruption, if that of the setup is too low; otherwise 0.

    A library such as raftos cannot serve a higher rate.
    """
    plan = setup.plan
    if plan.closed_loop or setup.backend.hosted:
        return 0
    needed = min(ceil(WRITES_PER_S_MIN / (write_fraction(plan) or 1)), _SAMPLED_RATE_PER_S_MAX)
    return needed if needed > rate_of(plan) else 0


def reduced_setup(setup: Setup) -> Setup | None:
    """Return the setup with at most 100 writes/s and 100 reads/s; None if that saves little."""
    plan, writes = setup.plan, write_fraction(setup.plan)
    if plan.closed_loop or not isinstance(plan.workload, GeneratedWorkload):
        return None
    rate_per_s, mix = rate_of(plan), subtable(plan.scenario, "workload").get("mix")
    overrides = []
    if mix:
        rates = {kind: rate_per_s * share for kind, share in mix.items()}
        for kind in rates:
            of_same_kind = rate_per_s * (1 - writes if kind == "get" else writes)
            rates[kind] *= _REDUCED_PER_S / max(of_same_kind, _REDUCED_PER_S)
        reduced_per_s = sum(rates.values())
        shares = {kind: round(rate / reduced_per_s, 8) for kind, rate in rates.items()}
        overrides.append(f"workload.mix={toml_value(shares)}")
    else:
        reduced_per_s = _REDUCED_PER_S / (writes or 1)
    if 2 * reduced_per_s > rate_per_s:
        return None
    overrides.append(f"workload.arrival.rate={rate_text(round(reduced_per_s))}")
    return replace(setup, scenario=setup.compile(overrides), duration_ns=0)
