"""Plans the conflict report: every way of writing of every column, on each load."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from replication.errors import ConfigError
from replication.experiments.batch.options import CONFLICTS, FAILOVER, RunOptions
from replication.experiments.built_in.conflicts import loads
from replication.experiments.built_in.conflicts.loads import Stress, WritingExperiment
from replication.experiments.built_in.shared import topology
from replication.experiments.built_in.shared.planning import start_report
from replication.experiments.built_in.shared.records import (
    Effect,
    Fault,
    Load,
    Method,
    Report,
    Way,
    Writing,
)
from replication.experiments.built_in.shared.saturation import require_servable_rate
from replication.experiments.built_in.shared.setup import (
    Setup,
    changed,
    column_options,
    column_suffix,
    locate_setup,
    read_setups,
    require_used_settings,
    with_both_quorums,
)
from replication.experiments.built_in.shared.timing import Experiment, Target, new_case
from replication.experiments.built_in.shared.ways import could_have_updates, method_of, ways_of
from replication.plan.faults import TargetRole
from replication.plan.load import overrides_any
from replication.plan.outline import describe_load
from replication.plan.workloads.operations import GeneratedWorkload
from replication.protocol import Family
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import pluralize

_RETRIES = 10  # of a compare-and-set, unless the user has chosen them
_KIND, _RETRIES_PATH = "workload.kind", "workload.conflict_retries"
# With one of these, the user has said what a write is.
_WRITE_SETTINGS = _KIND, "workload.mix", "workload.read_before_write", "workload.transactions"
_LOAD_SETTINGS = "workload.arrival", "workload.keys", "workload.clients", "workload.initial_clients"
_OVERWRITES = {
    _KIND: "set",
    "workload.update.leader": "put",
    "workload.update.leaderless": "put",
    "leaderless.dynamo.versions": "lww",
}


def plan_report(options: RunOptions) -> tuple[Report, list[Experiment]]:
    """Return a report without runs, and the experiment of each case. Raises ConfigError."""
    setups, unused = read_setups(options, preferred_settings)
    for setup in setups:
        workload = setup.plan.workload
        if not (isinstance(workload, GeneratedWorkload) and workload.write_fraction):
            raise ConfigError(["the workload only reads, so it has no conflicts to report"])
    if len(options.scenarios) == 1:
        setups = [each for setup in setups for each in with_both_quorums(setup)]
    if any(setup.own_faults for setup in setups):
        unused.append("Only the failover report runs the faults of your file.")
    experiments: list[Experiment] = []
    stresses = _stresses(setups)
    for column, setup in enumerate(setups):
        for way, changes in ways_of(setup, retries_of(setup, setups)).items():
            for load in _loads(setup):
                experiment = writing_experiment(setup, way, changes, load, stresses.get(load))
                experiment.case.column = column
                experiment.case.id += column_suffix(setup, setups)
                experiments.append(replace(experiment, seeds=options.seed_numbers or ()))
    require_used_settings(setups, options, (each.setup.plan for each in experiments))
    require_servable_rate(setups, options)
    report = start_report(CONFLICTS, options, setups, experiments, unused, locate_conflicts)
    for described, setup in zip(report.columns, setups, strict=True):
        if _is_users_workload(setup):  # which the failover report tests in every fault
            own = column_options(options, setup)
            described.command = replace(own, scenarios=[FAILOVER, *own.scenarios[1:]]).command_line
    report.could_have_updates = all(map(could_have_updates, setups))
    return report, experiments


def locate_conflicts(run: RunOptions, family: Family) -> tuple[str, list[str]]:
    """Return ``locate_setup`` with the defaults of this report."""
    return locate_setup(run, family, preferred_settings)


def preferred_settings(given: Mapping[str, Any], tables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the defaults of this report. Its clients overwrite sets, unless the user's don't."""
    preferred: dict[str, Any] = {}
    if given.get("workload.arrival.kind") != "closed" and "workload.arrival.rate" not in given:
        preferred["workload.arrival.spacing"] = "poisson"  # evenly spaced updates would never race
    if not tables.get("workload") and given.keys().isdisjoint(_WRITE_SETTINGS):
        preferred |= _OVERWRITES
        if "compare-and-set" in (given.get(f"workload.update.{side}") for side in Family):
            preferred[_RETRIES_PATH] = _RETRIES
        if "type" in (given.get(f"workload.update.{side}") for side in Family):
            del preferred["leaderless.dynamo.versions"]
    return preferred


def retries_of(setup: Setup, setups: Sequence[Setup]) -> int:
    """Return how often the clients of a column retry a compare-and-set."""
    is_chosen = any(
        _RETRIES_PATH in each.given or method_of(each) is Method.COMPARE_AND_SET for each in setups
    )
    return setup.plan.conflict_retries if is_chosen else _RETRIES


def _is_users_workload(setup: Setup) -> bool:
    return not overrides_any(setup.defaults, [_KIND])


def _loads(setup: Setup) -> Iterator[Load]:
    has_load = any(path.startswith(_LOAD_SETTINGS) for path in setup.given)
    if has_load or setup.limits or setup.duration_ns or _is_users_workload(setup):
        yield Load.OWN
    if setup.has_updates:
        yield Load.HOT_KEYS
    if len(setup.plan.nodes) > 1:
        yield Load.PARTITION


def _stresses(setups: list[Setup]) -> dict[Load, Stress]:
    with_updates = any(setup.has_updates for setup in setups)
    return {
        Load.HOT_KEYS: loads.hot_keys(setups),
        Load.PARTITION: loads.partition(setups, _isolated(setups[0]), has_updates=with_updates),
    }


def _isolated(setup: Setup) -> Target:
    """Return the leader's place if it has clients, and otherwise the place with most clients."""
    plan, has_leader = setup.plan, setup.promises.has_leader
    first = topology.first_leader(plan) or plan.nodes[0]
    place = topology.place_with_clients(plan)
    if not place:
        selector = TargetRole.LEADER if setup.family is Family.LEADER else first
        return Target(selector, "the leader" if has_leader else "a node", [first], has_leader)
    if place == TargetRole.LEADER_REGION:
        own = plan.member_placement.outermost[first]
        nodes = plan.member_placement.members_in(own, plan.nodes)
        if has_leader:
            return Target(place, f"the leader's {plan.place_noun}", nodes, has_leader)
        return Target(own, own, nodes)
    nodes = plan.placement.expand([place], plan.nodes)
    return Target(place, place, nodes, has_leader and first in nodes)


def writing_experiment(
    setup: Setup, way: Way, changes: Sequence[str], load: Load, stress: Stress | None
) -> WritingExperiment:
    """Return the experiment of one way of writing on one load, for the first column."""
    own = changed(setup, changes)
    fault, target = Fault(Effect.NONE), Target("", "", ())
    if load is Load.PARTITION:
        fault, target = Fault(Effect.PARTITION), _isolated(setup)
    if stress:
        text = _describe_stress(stress, setup, target)
        own = loads.stressed(own, stress)
    else:
        text = ", ".join(describe_load(setup.plan))
    is_described = _is_users_workload(setup) or any(
        path.startswith("workload.update") or path.endswith(".versions") for path in setup.given
    )
    is_own = is_described and not changes
    writing = Writing(
        way, load, tuple(changes), own.plan.conflict_retries, is_own, text, _remark(own, way)
    )
    name = f"{way.method}{'-synchronous' * bool(way.synchronous)}-{load.name.lower()}"
    case = new_case(name.replace("_", "-"), 0, own, fault, target)
    case.writing = writing
    return WritingExperiment(case, own, target, stress=stress)


def _remark(setup: Setup, way: Way) -> str:
    """Return how a leaderless store orders the writes of a way, unless its name says that."""
    promises = setup.promises
    if way.method is Method.COMPARE_AND_SET and promises.ordered_cas and not promises.one_order:
        text = f"Paxos on {promises.n // 2 + 1} of {promises.n} replicas"
        return f"{text}, across regions" if 0 < promises.n_per_region < promises.n else text
    return "last-write-wins" if promises.last_write_wins else ""


def _describe_stress(stress: Stress, setup: Setup, target: Target) -> str:
    parts = [f"{stress.rate_per_s:g} {'updates' if setup.has_updates else 'writes'}/s"]
    parts += [pluralize(stress.keys, "key")] if stress.keys else []
    if stress.think_ns:
        return ", ".join([*parts, f"{format_exact_duration(stress.think_ns)} from read to write"])
    nodes, isolated = len(setup.plan.nodes), len(target.nodes)
    duration = format_exact_duration(stress.duration_ns - stress.fault_start_ns)
    total = format_exact_duration(stress.duration_ns)
    verb = "is isolated with its" if isolated == 1 else "are isolated with their"
    text = f"{isolated} of {nodes} nodes {verb} clients for the last {duration} of {total}"
    text += ", which leaves no majority" * (2 * isolated == nodes)
    return f"{text}; {', '.join(parts)}, evenly spaced"
