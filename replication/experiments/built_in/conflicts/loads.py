"""Sizes the runs of the conflict report by their updates, which all ways of writing get alike.

- *Your load* is the user's workload without a fault, as in the first row of the failover report.
- On *hot keys*, each key is being updated for a quarter of the time, so about 40 % of the updates
  overlap with another one. Clients wait at least three round trips between a read and its write,
  so that about as many updates race in every design.
- In the *partition*, updates are evenly spaced and a write follows its read at once. So they race
  only because of the partition, which lasts until a failover has ended.

The last two have their own rate, so they take the same time whatever the user's rate is. No run has
a warm-up, because a lost update counts whenever it happens, and all counts share one total.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from math import ceil
from typing import Any

from replication.experiments.built_in.shared.limits import is_outage, limited_kind
from replication.experiments.built_in.shared.records import Effect, Fault, Job, Limit, Load, Run
from replication.experiments.built_in.shared.setup import Setup
from replication.experiments.built_in.shared.timing import Experiment, Target, new_case, round_up
from replication.plan.hardware import delay_range_ns
from replication.plan.regions import ROUND_TRIPS_PER_OPERATION_MAX
from replication.plan.resolution.model_settings import subtable
from replication.plan.resolution.plan_parts import (
    ADD_OPERATION,
    INSERT_OPERATION,
    UPDATE_BY_WORKLOAD,
    YCSB_KEY_DISTRIBUTIONS,
)
from replication.plan.units import duration_text, rate_text, toml_value
from replication.plan.workloads.operations import GeneratedWorkload
from replication.protocol import MILLISECOND_NS, SECOND_NS

UPDATES = 250
_UPDATES_PER_S, _LIBRARY_UPDATES_PER_S = 75, 4  # raftos commits one write per heartbeat
_LIBRARY_NS_MAX = 8 * SECOND_NS
_THINK_NS_MIN = 50 * MILLISECOND_NS
_BUSY_FRACTION = 1 / 4  # with much more, the retries of compare-and-set would saturate a key
_PARTITION_KEYS = 15
_AFTER_TRANSITION_NS = SECOND_NS // 2
_CLIENT_KEYS = ("clients", "initial_clients")  # they belong to the user's own load


@dataclass(frozen=True, slots=True)
class Stress:
    """An open loop with only writes."""

    rate_per_s: float
    duration_ns: int
    keys: int  # 0: those of the user
    think_ns: int = 0  # between a read and its write; with 0, the writes are evenly spaced
    fault_start_ns: int = 0


def hot_keys(
    setups: list[Setup], updates: int = UPDATES, rate_per_s: float = _UPDATES_PER_S
) -> Stress:
    round_trip_ns = max(map(_round_trip_ns, setups))
    think_ns = max(_THINK_NS_MIN, ROUND_TRIPS_PER_OPERATION_MAX * round_trip_ns)
    think_ns = think_ns // MILLISECOND_NS * MILLISECOND_NS
    rate_per_s, duration_ns = rate_and_duration(setups, updates, rate_per_s)
    keys = round(rate_per_s * (think_ns + round_trip_ns) / SECOND_NS / _BUSY_FRACTION)
    return Stress(rate_per_s, duration_ns, max(keys, 1), think_ns)


def partition(setups: list[Setup], target: Target, *, has_updates: bool) -> Stress:
    """Return a load that lasts until every setup has replaced an isolated leader."""
    rate_per_s, duration_ns = rate_and_duration(setups, UPDATES)
    nominal = Stress(rate_per_s, duration_ns, _PARTITION_KEYS if has_updates else 0)
    case = new_case("", 0, setups[0], Fault(Effect.PARTITION), target)
    timings = [Experiment(case, stressed(setup, nominal), target) for setup in setups]
    start_ns = max(each.fault_start_ns(real=True) for each in timings)
    transition_ns = max(each.transition_ns(real=True) for each in timings)
    duration_ns = max(duration_ns, start_ns + transition_ns + _AFTER_TRANSITION_NS)
    rate_per_s = min(rate_per_s, ceil(UPDATES * SECOND_NS / duration_ns))
    return Stress(rate_per_s, duration_ns, nominal.keys, fault_start_ns=start_ns)


def rate_and_duration(
    setups: list[Setup], updates: int, rate_per_s: float = _UPDATES_PER_S
) -> tuple[float, int]:
    """Return the rate of a stress test, and the time in which it has that many updates."""
    if any(setup.backend.hosted for setup in setups):
        return _LIBRARY_UPDATES_PER_S, _LIBRARY_NS_MAX
    return rate_per_s, round_up(updates * SECOND_NS / rate_per_s)


def _round_trip_ns(setup: Setup) -> int:
    return setup.plan.longest_round_trip_ns + sum(delay_range_ns(setup.plan.room.network.within))


def stressed(setup: Setup, stress: Stress) -> Setup:
    """Return the setup with a load that has the user's kinds of write, and no other request."""
    workload = setup.plan.workload
    assert isinstance(workload, GeneratedWorkload), "a report generates its workload"
    given = subtable(setup.plan.scenario, "workload")
    table = {key: value for key, value in given.items() if key not in _CLIENT_KEYS}
    rate_per_s = stress.rate_per_s
    if table.get("kind") in YCSB_KEY_DISTRIBUTIONS:  # its mix is fixed
        rate_per_s /= workload.write_fraction
    else:
        table["mix"] = _mix_of_writes(table)
    table["arrival"] = {"kind": "open", "rate": rate_text(rate_per_s)}
    table["arrival"] |= (
        {"think": duration_text(stress.think_ns)} if stress.think_ns else {"spacing": "constant"}
    )
    if stress.keys:
        table["keys"] = {"count": stress.keys, "pick": "uniform"}
        table["preload"] = False
    scenario = setup.compile([f"workload={toml_value(table)}"])
    return replace(setup, scenario=scenario)


def _mix_of_writes(table: dict[str, Any]) -> dict[str, float]:
    """Return the mix of a workload without its reads and its new keys."""
    default = ADD_OPERATION if table.get("kind") in UPDATE_BY_WORKLOAD else "put"
    given = table.get("mix", {}).items()
    writes = {
        kind: share for kind, share in given if share and kind not in ("get", INSERT_OPERATION)
    }
    return {kind: share / sum(writes.values()) for kind, share in writes.items()} or {default: 1.0}


@dataclass(frozen=True, eq=False)
class WritingExperiment(Experiment):
    """One way of writing on one load."""

    stress: Stress | None = None  # None: the user's load, for as long as its updates need
    compares_latency: bool = True

    @property
    def needs_idle_machine(self) -> bool:
        return self.compares_latency and self.case.fault.effect is Effect.NONE

    @property
    def has_longest_timeouts(self) -> bool:
        """Only for a limit on an outage, because a longer one also lets more updates race."""
        return super().has_longest_timeouts and any(map(is_outage, self.setup.limits))

    def warmup_ns(self, fault_start_ns: int) -> int:
        return 0

    def fault_start_ns(self, *, real: bool) -> int:
        return self.stress.fault_start_ns if self.stress else super().fault_start_ns(real=real)

    def transition_ns(self, *, real: bool) -> int:
        return 0

    def needed_requests(self) -> dict[str, int]:
        needed = super().needed_requests()
        has_read_limit = any(limited_kind(limit) == "reads" for limit in self.setup.limits)
        return {"writes": max(needed["writes"], UPDATES), "reads": needed["reads"] * has_read_limit}

    def next_steady_ns(
        self, attempts: Sequence[Run], missed: Collection[Limit] = (), *, real: bool
    ) -> int:
        if self.stress:
            return 0 if attempts else self.steady_ns(real=real)
        return super().next_steady_ns(attempts, missed, real=real)

    def steady_ns(self, *, real: bool) -> int:
        if self.stress:
            return self.stress.duration_ns - self.stress.fault_start_ns
        return super().steady_ns(real=real)

    def turn(self, job: Job) -> tuple[int, ...]:
        assert self.case.writing is not None, "the case is one of the conflict report"
        return 3, job.seed, [*Load].index(self.case.writing.load)
