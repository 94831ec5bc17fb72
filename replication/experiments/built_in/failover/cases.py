"""Chooses the faults of a column, and for each the targets at which it can cost most."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace

from replication.errors import ConfigError
from replication.experiments.batch.estimate import simulation_seconds
from replication.experiments.batch.options import FAILOVER, RunOptions
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.built_in.failover.experiment import (
    FaultExperiment,
    reduced_setup,
    sampled_rate_per_s,
)
from replication.experiments.built_in.failover.own_faults import OwnFaults
from replication.experiments.built_in.shared import topology
from replication.experiments.built_in.shared.planning import start_report
from replication.experiments.built_in.shared.records import Case, Effect, Fault, Report, Scope
from replication.experiments.built_in.shared.saturation import require_servable_rate
from replication.experiments.built_in.shared.setup import Setup, read_setups, require_used_settings
from replication.experiments.built_in.shared.timing import (
    Experiment,
    Target,
    chosen_seeds,
    new_case,
    rate_of,
    splits_clients,
)
from replication.plan.faults import TargetRole
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.wording.phrases import join_names

NODE_EFFECTS = Effect.CRASH, Effect.HANG, Effect.SLOW, Effect.RESTART
_CPU_S_WITHOUT_PREVIEW = 300
_NONE, _OWN = "none", "yours"


def plan_report(options: RunOptions) -> tuple[Report, list[FaultExperiment]]:
    """Return a report without runs, and the experiment of each case. Raises ConfigError."""
    setups, unused = read_setups(options)
    require_used_settings(setups, options)
    require_servable_rate(setups, options)
    experiments: list[FaultExperiment] = []
    numbers, faults = Counter[str](), [[*faults_of(setup, setups)] for setup in setups]
    chosen = chosen_faults(options, [fault_name(fault) for own in faults for fault, _ in own])
    for column, setup in enumerate(setups):
        reduced, first_cases = reduced_setup(setup), dict[Hashable, Case]()
        for fault, target in faults[column]:
            if chosen and fault_name(fault) not in (_NONE, *chosen):
                continue
            name = fault.effect if fault.scope == "node" else f"{fault.scope}-{fault.effect}"
            name = f"{name}.{setup.family}"
            numbers[name] += 1
            name += f"-{numbers[name]}" if numbers[name] > 1 else ""
            case = new_case(name, column, setup, fault, target)
            first = first_cases.setdefault(_identity(setup, fault, target), case)
            case.same_as = "" if first is case else first.id
            if fault.effect is Effect.OWN:
                experiments.append(OwnFaults(case, setup, target, *chosen_seeds(options)))
                continue
            experiments.append(fault_experiment(case, setup, target, options, reduced))
    report = start_report(FAILOVER, options, setups, experiments, unused)
    if (
        any(each.reduced for each in experiments)
        and _cpu_seconds(experiments) > _CPU_S_WITHOUT_PREVIEW
    ):
        experiments = [replace(each, has_preview=bool(each.reduced)) for each in experiments]
    return report, experiments


def chosen_faults(options: RunOptions, offered: Sequence[str]) -> list[str]:
    """Return the names that ``--fault`` has; raise ConfigError unless all are ``offered``."""
    chosen = [name.strip().lower() for each in options.faults for name in each.split(",")]
    if unknown := [name for name in chosen if name not in (_NONE, *offered)]:
        expected = join_names([*dict.fromkeys([_NONE, *offered])], None, "or")
        raise ConfigError([f'--fault: this setup has no fault "{unknown[0]}", expected {expected}'])
    return chosen


def fault_experiment(
    case: Case, setup: Setup, target: Target, options: RunOptions, reduced: Setup | None
) -> FaultExperiment:
    """Return the experiment of a case, and give the case the rates of its further runs."""
    case.sampled_rate_per_s = sampled_rate_per_s(setup)
    case.reduced_rate_per_s = rate_of(reduced.plan) if reduced else 0
    return FaultExperiment(case, setup, target, *chosen_seeds(options), reduced=reduced)


def fault_name(fault: Fault) -> str:
    """Return the name by which ``--fault`` chooses a row."""
    return fault.risk or (_NONE if fault.effect is Effect.NONE else _OWN)


def _identity(setup: Setup, fault: Fault, target: Target) -> Hashable:
    """Return what two cases have in common if one run shows both, such as a node and its zone."""
    is_leader = target.selector == TargetRole.LEADER
    is_known = is_leader and setup.promises.has_leader and topology.first_leader(setup.plan)
    nodes = (
        (*target.nodes,) if is_known or target.selector not in [*TargetRole] else target.selector
    )
    return fault.effect, splits_clients(fault), nodes


def _cpu_seconds(experiments: Sequence[Experiment]) -> float:
    """Return an estimate for simulating every case once at the user's rate."""
    runs = []
    for each in experiments:
        if not (each.case.refusal or each.case.same_as):
            scenario = each.scenario(each.steady_ns(real=False), real=False)
            runs.append(PlannedRun(scenario, families=[each.setup.family]))
    return simulation_seconds(runs, cores=1)


def faults_of(setup: Setup, setups: Sequence[Setup]) -> Iterator[tuple[Fault, Target]]:
    """Yield each fault of one of the ``setups`` with each of its targets, first no fault."""
    plan, nodes, places = setup.plan, _unlike(setup, node_targets(setup)), [*_places(setup)]
    places = [(s, t) for s, t in places if t in _unlike(setup, [e for k, e in places if k == s])]
    yield Fault(Effect.NONE), Target("", "", ())
    for effect in NODE_EFFECTS:
        # The slow network is that between the nodes.
        if effect is not Effect.SLOW or len(plan.nodes) > 1:
            yield from ((Fault(effect), target) for target in nodes)
    yield from ((Fault(Effect.CRASH, scope), target) for scope, target in places)
    if len(plan.nodes) > 1 and any(map(_needs_isolated_node, setups)):
        yield from ((Fault(Effect.PARTITION), target) for target in nodes)
    splits = []
    # With two places, one partition isolates both.
    for scope, target in sorted(places, key=lambda each: len(each[1].nodes)):
        if {*plan.nodes} - {*target.nodes} not in splits:
            splits.append({*target.nodes})
            yield Fault(Effect.PARTITION, scope), target
    if setup.own_faults:
        yield Fault(Effect.OWN), Target("", "", (), setup.promises.has_leader)


def _unlike(setup: Setup, targets: Sequence[Target]) -> list[Target]:
    """Return the targets without those that an earlier one stands for by symmetry."""
    leader = topology.first_leader(setup.plan) if setup.family is Family.LEADER else ""
    if setup.family is Family.LEADER and not (leader and setup.promises.has_leader):
        return [*targets]  # any of them may have a leader
    kept: list[Target] = []
    for target in targets:
        if not any(topology.are_alike(setup.plan, e.nodes, target.nodes, leader) for e in kept):
            kept.append(target)
    return kept


def _needs_isolated_node(setup: Setup) -> bool:
    """Return whether isolating a node can show something that no zone or region does.

    A place stands for the nodes in it, unless the other nodes have no majority without it.
    """
    places = (target.nodes for _, target in _places(setup))
    covered = {node for nodes in places if 2 * len(nodes) < len(setup.plan.nodes) for node in nodes}
    if not setup.promises.has_leader:
        return not covered
    return any(target.nodes[0] not in covered for target in node_targets(setup))


def node_targets(setup: Setup) -> list[Target]:
    """Return the nodes at which a fault can cost most, beginning with any leader."""
    plan = setup.plan
    first, busiest = topology.first_leader(plan), topology.node_with_most_clients(plan)
    if setup.promises.has_leader:
        leader = first or plan.nodes[0]
        targets = [Target(TargetRole.LEADER, "the leader", [leader], has_leader=True)]
        if busiest and not topology.has_leader_most_clients(plan):
            targets.append(Target(busiest, busiest, [busiest]))
        if len(plan.nodes) > 1 and not topology.masks_followers(plan):
            follower = _nearest_node(plan, leader)
            targets.append(Target(TargetRole.NEAREST_FOLLOWER, "a follower", [follower]))
        return targets
    nodes = [busiest or first or plan.nodes[0]]
    if setup.family is Family.LEADERLESS:
        nodes.append(topology.node_with_most_keys(plan))
    if not topology.are_nodes_alike(plan):
        nodes.append(_nearest_node(plan, nodes[0]))
    targets = [
        Target(node, _name_node(plan, node), [node]) for node in dict.fromkeys(nodes) if node
    ]
    if setup.family is Family.LEADER:  # one of several leaders, or that of a range
        targets[0] = Target(TargetRole.LEADER, "a leader", nodes[:1])
    return targets


def _places(setup: Setup) -> Iterator[tuple[Scope, Target]]:
    plan, placement = setup.plan, setup.plan.member_placement
    first = topology.first_leader(plan)
    places = topology.costliest_places(plan)
    for place in dict.fromkeys(places):
        selector = name = place
        if place == TargetRole.LEADER_ZONE:
            place, name = placement.zones[first or plan.nodes[0]], "the leader's zone"
            if not setup.promises.has_leader:
                selector = name = place
        nodes = placement.members_in(place, plan.nodes)
        has_leader = setup.promises.has_leader and (not first or first in nodes)
        scope: Scope = "zone" if place in placement.zones.values() else "region"
        yield scope, Target(selector, name, nodes, has_leader)


def _nearest_node(plan: Plan, node: NodeId) -> NodeId:
    place_of = plan.member_placement.innermost

    def round_trip_ns(other: NodeId) -> int:
        return plan.round_trips.get((place_of.get(node, ""), place_of.get(other, "")), 0)

    return min((other for other in plan.nodes if other != node), key=round_trip_ns)


def _name_node(plan: Plan, node: NodeId) -> str:
    place = plan.member_placement.outermost.get(node)
    return f"{node} in {place}" if place else node
