"""The row of the faults in the user's file, which keep the file's timing and count as a whole."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from replication.experiments.built_in.failover.experiment import FaultExperiment
from replication.experiments.built_in.shared.records import Clients, Job, Limit
from replication.experiments.built_in.shared.timing import LONGEST_TIMEOUTS
from replication.plan.scenario import Scenario

_SEEDS_MAX = 8  # whose samples are pooled, because the runs cannot be longer


@dataclass(frozen=True, eq=False)
class OwnFaults(FaultExperiment):
    """Each seed is one whole run. The last of the usual seeds has the longest election timeouts."""

    def steady_ns(self, *, real: bool) -> int:
        timing = self.scenario(0, real=real).plan.timing
        return timing.duration_ns - timing.warmup_ns

    def scenario(self, steady_ns: int, *, real: bool, is_longest: bool = False) -> Scenario:
        overrides = [*self.setup.own_faults, *([LONGEST_TIMEOUTS] if is_longest else [])]
        scenario = self.setup.compile(overrides)
        return replace(scenario, plan=replace(scenario.plan, question=""))

    def missing_runs(self, *, real: bool, missed: Collection[Limit] = ()) -> Iterator[Job]:
        if self.case.refusal:
            return
        done = {run.seed: run for run in self.case.runs if run.is_simulated != real}
        seeds = [*self.usual_seeds(real=real)]
        longest = seeds[-1] if self.has_longest_timeouts else None
        if done.keys() >= {*seeds} and not self.seeds and len(done) < _SEEDS_MAX:
            groups = [g for run in done.values() for g in run.groups if g.clients is Clients.MAIN]
            if any(self.unresolved(groups, missed, growth=_SEEDS_MAX / len(done))):
                seeds.append(max(done) + 1)
        for seed in (seed for seed in seeds if seed not in done):
            yield Job(seed, self.steady_ns(real=real), is_longest=seed == longest)
