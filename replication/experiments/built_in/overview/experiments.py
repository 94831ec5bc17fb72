"""The experiments that only the overview has: a skewed clock, and the throughput by size."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import ceil, expm1

from replication.experiments.batch.runs import load_scenario
from replication.experiments.built_in.conflicts.loads import Stress, rate_and_duration
from replication.experiments.built_in.shared.records import Job
from replication.experiments.built_in.shared.setup import Setup
from replication.experiments.built_in.shared.timing import REQUESTS_OF_KIND, Experiment, round_up
from replication.plan.scenario import Scenario
from replication.plan.units import duration_text
from replication.protocol import MILLISECOND_NS, SECOND_NS

EXPECTED_LOSSES = 12  # so that a run without any has a chance of less than 1 in 100,000
_WRITES_PER_KEY_AND_S = 4
_CLOCK_START_NS = 100 * MILLISECOND_NS
THROUGHPUT_SCENARIO = "write-throughput:3-nodes"
# Nine slices are measured, so that one outlier does not move their median.
THROUGHPUT_SETTINGS = (
    *("expect=[]", "run.duration=8400ms", "run.warmup=2100ms"),
    "workload.slices={length='700ms',latency='300ms'}",
    *("workload.clients=1764", "workload.keys.count=1764"),
)


def clock_offset_ns(setups: Sequence[Setup]) -> int:
    """Return an offset that exceeds the latency of a write, which is 100 ms in one region."""
    return round_up(1 + 4 * max(setup.plan.longest_round_trip_ns for setup in setups))


def clock_stress(setups: list[Setup]) -> Stress:
    """Return a load in which last-write-wins is expected to lose ``EXPECTED_LOSSES`` writes.

    A write is lost if another node stamps it, and if the node whose clock is ahead has stamped a
    write to its key within the offset before.
    """
    rate_per_s, _ = rate_and_duration(setups, 1)
    keys = ceil(rate_per_s / _WRITES_PER_KEY_AND_S)
    nodes = max(2, *(len(setup.plan.nodes) for setup in setups))
    ahead_per_s = rate_per_s / keys / nodes
    chance = (1 - 1 / nodes) * -expm1(-ahead_per_s * clock_offset_ns(setups) / SECOND_NS)
    writes = max(ceil(EXPECTED_LOSSES / chance), REQUESTS_OF_KIND)
    _, duration_ns = rate_and_duration(setups, writes)
    return Stress(rate_per_s, _CLOCK_START_NS + duration_ns, keys, fault_start_ns=_CLOCK_START_NS)


@dataclass(frozen=True, eq=False, kw_only=True)
class ClockExperiment(Experiment):
    """One node's clock is ahead for all of a load of writes. No timeout has to expire first."""

    stress: Stress
    offset_ns: int

    @property
    def fault_table(self) -> dict[str, str]:
        return super().fault_table | {"offset": duration_text(self.offset_ns)}

    @property
    def has_longest_timeouts(self) -> bool:
        return False

    def fault_start_ns(self, *, real: bool) -> int:
        return self.stress.fault_start_ns

    def transition_ns(self, *, real: bool) -> int:
        return 0

    def steady_ns(self, *, real: bool) -> int:
        return self.stress.duration_ns - self.stress.fault_start_ns


@dataclass(frozen=True, eq=False, kw_only=True)
class ThroughputExperiment(Experiment):
    """A saturated cluster of the column's system, whose nodes each have a small share of a core.

    The two sizes of a system take turns with their slices, so that both see the same machine.
    """

    overrides: Sequence[str]

    def steady_ns(self, *, real: bool) -> int:
        return SECOND_NS  # its scenario has the times

    def scenario(self, steady_ns: int, *, real: bool, is_longest: bool = False) -> Scenario:
        overrides = [*THROUGHPUT_SETTINGS, *self.overrides]
        scenario = load_scenario(THROUGHPUT_SCENARIO, overrides, [self.setup.family])
        return replace(scenario, plan=replace(scenario.plan, question=""))

    def turn(self, job: Job) -> tuple[int, ...]:
        return 4, job.seed, self.case.column
