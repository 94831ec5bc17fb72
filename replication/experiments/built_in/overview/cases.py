"""Plans the overview: one case for each topic and column, with as few requests as its figure needs.

A fault hits the first target that the failover report would give it, which is the leader if there
is one. A case whose setup the column's system refuses is left without runs.
"""

from collections.abc import Callable, Collection, Hashable, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property
from math import ceil
from typing import Any

from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.built_in.conflicts import loads
from replication.experiments.built_in.conflicts.cases import (
    preferred_settings,
    retries_of,
    writing_experiment,
)
from replication.experiments.built_in.failover.cases import (
    chosen_faults,
    fault_experiment,
    node_targets,
)
from replication.experiments.built_in.failover.experiment import reduced_setup
from replication.experiments.built_in.overview.experiments import (
    ClockExperiment,
    ThroughputExperiment,
    clock_offset_ns,
    clock_stress,
)
from replication.experiments.built_in.shared import topology
from replication.experiments.built_in.shared.limits import describe_limit
from replication.experiments.built_in.shared.planning import start_report
from replication.experiments.built_in.shared.records import Effect, Fault, Load, Method, Report, Way
from replication.experiments.built_in.shared.saturation import require_servable_rate
from replication.experiments.built_in.shared.setup import (
    Setup,
    changed,
    column_suffix,
    has_health_checks,
    read_setups,
    require_used_settings,
    with_both_quorums,
)
from replication.experiments.built_in.shared.timing import (
    REQUESTS_OF_KIND,
    Experiment,
    SampleSize,
    Target,
    chosen_seeds,
    new_case,
    with_margin,
    write_fraction,
)
from replication.experiments.built_in.shared.ways import ways_of
from replication.plan.plan import Plan
from replication.plan.resolution.backend_settings import setting_names
from replication.plan.risks import Risk
from replication.plan.units import toml_value
from replication.protocol import Family, NodeId
from replication.wording.amounts import format_exact_duration


class Topic(StrEnum):
    """What a case tests. The value begins its id."""

    STEADY = "steady"
    FAR = "wan"
    LOCAL_READS = "local"
    CRASH = "crash"
    SLOW = "slow"
    HANG = "pause"
    PLAIN_HANG = "pause-plain"
    ISOLATION = "partition"
    LOCAL_ISOLATION = "partition-local"
    CLOCK = "clock"
    OVERWRITE = "overwrite"
    COMPARE_AND_SET = "compare-and-set"
    SIBLINGS = "siblings"
    THREE_NODES = "scaling-3"
    SEVEN_NODES = "scaling-7"


# At this rate, two slow cores can measure three clusters at once. An update is two requests.
_RATE_PER_S = 90
_LOAD = {"workload.arrival.rate": f"{_RATE_PER_S}/s"}
_REGIONS = 'cluster.regions=["us-east","us-west","eu-west"]'
# For a percentage or a percentile of the writes, and for a figure that is neither.
_WRITES = SampleSize(REQUESTS_OF_KIND, REQUESTS_OF_KIND, reads=0, isolated=0)
_FEW = SampleSize(30, 30, reads=0, isolated=0)
# The stale reads are a fraction of the whole run's, but the isolated clients' may all fail.
_BOTH_SIDES = _FEW._replace(isolated=50)
_READS = SampleSize(REQUESTS_OF_KIND, 0, REQUESTS_OF_KIND)
# The effect of each topic that is a case of the failover report, its sample, and its label.
_FAULTS: Mapping[Topic, tuple[Effect, SampleSize, str]] = {
    Topic.STEADY: (Effect.NONE, _WRITES, ""),
    Topic.FAR: (Effect.NONE, _WRITES, "no fault, clients in a remote region"),
    Topic.LOCAL_READS: (Effect.NONE, _READS, "no fault, local reads"),
    Topic.CRASH: (Effect.CRASH, _FEW, ""),
    Topic.SLOW: (Effect.SLOW, _WRITES, ""),
    Topic.HANG: (Effect.HANG, _WRITES, ""),
    Topic.PLAIN_HANG: (Effect.HANG, _WRITES, "node hangs, no health checks"),
    Topic.ISOLATION: (Effect.PARTITION, _BOTH_SIDES, ""),
    Topic.LOCAL_ISOLATION: (Effect.PARTITION, _BOTH_SIDES, "node is isolated, local reads"),
}
# The topics that ``--fault`` chooses from.
_RISKS = {
    Topic.CRASH: Risk.NODE_CRASH,
    Topic.SLOW: Risk.SLOW_NETWORK,
    Topic.HANG: Risk.NODE_HANG,
    Topic.PLAIN_HANG: Risk.NODE_HANG,
    Topic.ISOLATION: Risk.NODE_ISOLATION,
    Topic.LOCAL_ISOLATION: Risk.NODE_ISOLATION,
    Topic.CLOCK: Risk.CLOCK_SKEW,
}
METHODS = {
    Topic.OVERWRITE: Method.OVERWRITE,
    Topic.COMPARE_AND_SET: Method.COMPARE_AND_SET,
    Topic.SIBLINGS: Method.SIBLINGS,
}
SIZES = {Topic.THREE_NODES: 3, Topic.SEVEN_NODES: 7}


def plan_report(
    name: str, topics: Collection[Topic], options: RunOptions
) -> tuple[Report, list[Experiment]]:
    """Return a report without runs, and the experiment of each case. Raises ConfigError."""
    if chosen := chosen_faults(options, [*dict.fromkeys(_RISKS.values())]):
        topics = [topic for topic in topics if topic not in _RISKS or _RISKS[topic] in chosen]
    setups, unused = _read_columns(options, lambda *_: _LOAD)
    if any(setup.own_faults for setup in setups):
        unused.append("Only the failover report runs the faults of your file.")
    # A report with limits would make its runs long enough to resolve them.
    setups = [
        replace(each, limits=[], unused=[*map(describe_limit, each.limits), *each.unused])
        for each in setups
    ]
    planner, experiments = _Planner(options, setups, topics), list[Experiment]()
    for topic in (topic for topic in Topic if topic in topics):
        for column, setup in enumerate(setups):
            for each in planner.experiments(topic, setup):
                each.case.id, each.case.column = topic + column_suffix(setup, setups), column
                experiments.append(each)
    require_used_settings(setups, options, (each.setup.plan for each in experiments))
    require_servable_rate(setups, options)
    return start_report(name, options, setups, experiments, unused), experiments


def _read_columns(
    options: RunOptions, preferred: Callable[..., Mapping[str, Any]]
) -> tuple[list[Setup], list[str]]:
    setups, unused = read_setups(options, preferred)
    return [each for setup in setups for each in with_both_quorums(setup)], unused


def _identity(setup: Setup) -> Hashable:
    """Return what a column has in common with itself under the defaults of another report."""
    return setup.family, *setup.choices[0].items(), *setup.implied


@dataclass(frozen=True)
class _Planner:
    options: RunOptions
    setups: list[Setup]
    topics: Collection[Topic]

    def experiments(self, topic: Topic, setup: Setup) -> Iterator[Experiment]:
        """Yield the experiment of a topic, unless the topic does not apply to that column."""
        try:
            if topic in METHODS:
                yield from self._conflicts(METHODS[topic], setup)
            elif topic in SIZES:
                yield from self._throughput(SIZES[topic], setup)
            elif topic is Topic.CLOCK:
                yield self._clock(setup)
            else:
                yield from self._fault(topic, setup)
        except ConfigError as error:
            case = new_case("", 0, setup, Fault(Effect.NONE), Target("", "", ()))
            case.topic = _FAULTS[topic][2] if topic in _FAULTS else topic.value
            case.refusal = error.without_source()
            yield Experiment(case, setup, Target("", "", ()))

    def _fault(self, topic: Topic, setup: Setup) -> Iterator[Experiment]:
        effect, sample_size, label = _FAULTS[topic]
        target = Target("", "", ()) if effect is Effect.NONE else node_targets(setup)[0]
        if len(setup.plan.nodes) == 1 and topic not in (Topic.STEADY, Topic.CRASH, Topic.HANG):
            return
        if topic is Topic.STEADY and Topic.LOCAL_READS in self.topics:
            sample_size = sample_size._replace(reads=REQUESTS_OF_KIND)
        elif topic is Topic.FAR:
            setup, region = _with_remote_clients(setup)
            target = Target("", region, ())
        elif topic is Topic.PLAIN_HANG:
            if not any(map(has_health_checks, self.setups)):
                return
            setup = changed(setup, ["workload.route=plain"])
        elif topic in (Topic.LOCAL_READS, Topic.LOCAL_ISOLATION):
            if setup.family is not Family.LEADER:
                return
            setup = _with_local_reads(setup)
        case = new_case("", 0, setup, Fault(effect), target)
        case.topic = label
        experiment = Experiment(case, setup, target, *chosen_seeds(self.options))
        if topic is Topic.CRASH:  # only its row shows the interruption
            sampling = fault_experiment(case, setup, target, self.options, reduced_setup(setup))
            # Only the longest outage is shown, which the first seed has if it sets the timeouts.
            if sampling.has_longest_timeouts and not topology.has_regions(setup.plan):
                sampling = replace(sampling, seeds=experiment.usual_seeds(real=False))
            experiment = sampling
        yield replace(experiment, sample_size=sample_size)

    def _clock(self, setup: Setup) -> Experiment:
        stress, offset_ns = clock_stress(self.setups), clock_offset_ns(self.setups)
        if not write_fraction(setup.plan):
            raise ConfigError(["the workload only reads"])
        own, target = loads.stressed(setup, stress), node_targets(setup)[0]
        case = new_case("", 0, own, Fault(Effect.CLOCK), target)
        case.topic = f"clock is off by {format_exact_duration(offset_ns)}"
        seeds = chosen_seeds(self.options)
        return ClockExperiment(
            case, own, target, *seeds, attempts_max=1, stress=stress, offset_ns=offset_ns
        )

    @cached_property
    def _writers(self) -> list[Setup]:
        """The columns of the conflict report, whose clients update keys unless the user's don't."""
        return _read_columns(self.options, preferred_settings)[0]

    def _conflicts(self, method: Method, setup: Setup) -> Iterator[Experiment]:
        for own in (each for each in self._writers if _identity(each) == _identity(setup)):
            ways = ways_of(own, retries_of(own, self._writers)) if own.has_updates else {}
            if Way(method) in ways:
                updates = ceil(with_margin(REQUESTS_OF_KIND))
                stress = loads.hot_keys(self._writers, updates, _RATE_PER_S / 2)
                found = writing_experiment(
                    own, Way(method), ways[Way(method)], Load.HOT_KEYS, stress
                )
                seeds, first_seed = chosen_seeds(self.options)
                yield replace(found, seeds=seeds, first_seed=first_seed, compares_latency=False)

    def _throughput(self, nodes: int, setup: Setup) -> Iterator[Experiment]:
        """Yield the experiment of each system's first column. It cannot describe a setup file."""
        first = next(each for each in self.setups if each.backend.title == setup.backend.title)
        if setup.source or setup is not first:
            return
        chosen = (f"{path}={value}" for path, value in setup.choices[0].items() if path)
        overrides = [*chosen, *setup.implied, f"cluster.nodes={nodes}"]
        target = Target("", "", ())
        case = new_case("", 0, setup, Fault(Effect.NONE), target)
        case.topic, case.rate_per_s = f"throughput of {nodes} nodes", None
        seeds = chosen_seeds(self.options)
        yield ThroughputExperiment(case, setup, target, *seeds, attempts_max=1, overrides=overrides)


def _with_remote_clients(setup: Setup) -> tuple[Setup, str]:
    """Return the setup with all clients in its most remote region, and that region.

    A setup in one region gets three, with the leader in the best of them if it can be placed.
    """
    if not topology.has_regions(setup.plan):
        setup = changed(setup, [_REGIONS])
        if setup.family is Family.LEADER and (leader := topology.default_leader(setup.plan)):
            setup = changed(setup, [f"leader.{setup.backend.name}.priority={leader}"])
    plan = setup.plan
    regions, leader = plan.member_placement.regions, topology.first_leader(plan) or plan.nodes[0]
    others = [node for node in plan.nodes if regions[node] != regions[leader]]
    region = regions[max(others, key=lambda node: _distance_ns(plan, node))]
    there = [node for node in plan.nodes if regions[node] == region]
    return changed(setup, [f"workload.placement={toml_value(there)}"]), region


def _distance_ns(plan: Plan, node: NodeId) -> int:
    """Return the sum of the round trips from a node to all others."""
    place_of = plan.member_placement.innermost
    return sum(plan.round_trips.get((place_of[node], place_of[other]), 0) for other in plan.nodes)


def _with_local_reads(setup: Setup) -> Setup:
    backend = setup.backend
    if backend.model:
        raise ConfigError(["a model keeps the read path of its product"])
    level = "workload.consistency.leader.get=local"
    if "default_read" in setting_names(backend.settings_type):
        level = f"leader.{backend.name}.default_read=local"
    return changed(setup, [level, "workload.route=reads-at-home"])
