"""Chooses the faults of a column, and for each the targets at which it can cost most."""

from collections import Counter
from collections.abc import Iterator, Sequence

from replication.batch.options import FAILOVER, RunOptions
from replication.plan.faults import TargetRole
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.setup_report import topology
from replication.setup_report.planning import start_report
from replication.setup_report.records import Case, Effect, Fault, Report, Scope
from replication.setup_report.setup import Setup, read_setups, require_used_settings
from replication.setup_report.timing import Experiment, Target, sampled_rate_per_s

NODE_EFFECTS = Effect.CRASH, Effect.HANG, Effect.SLOW, Effect.RESTART


def plan_report(options: RunOptions) -> tuple[Report, list[Experiment]]:
    """Return a report without runs, and the experiment of each case. Raises ConfigError."""
    setups, unused = read_setups(options)
    require_used_settings(setups, options)
    experiments, numbers = [], Counter[str]()
    for column, setup in enumerate(setups):
        for fault, target in faults_of(setup, setups):
            name = fault.effect if fault.scope == "node" else f"{fault.scope}-{fault.effect}"
            name = f"{name}.{setup.family}"
            numbers[name] += 1
            name += f"-{numbers[name]}" if numbers[name] > 1 else ""
            case = Case(name, column, fault, target.name, sampled_rate_per_s(setup))
            experiments.append(Experiment(case, setup, target, options.seed_numbers or ()))
    return start_report(FAILOVER, options, setups, experiments, unused), experiments


def faults_of(setup: Setup, setups: Sequence[Setup]) -> Iterator[tuple[Fault, Target]]:
    """Yield each fault of one of the ``setups`` with each of its targets, first no fault."""
    plan, nodes, places = setup.plan, _nodes(setup), [*_places(setup)]
    yield Fault(Effect.NONE), Target("", "", ())
    for effect in NODE_EFFECTS:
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


def _needs_isolated_node(setup: Setup) -> bool:
    """Return whether isolating a node can show something that no zone or region does.

    A place stands for the nodes in it, unless the other nodes have no majority without it.
    """
    places = (target.nodes for _, target in _places(setup))
    covered = {node for nodes in places if 2 * len(nodes) < len(setup.plan.nodes) for node in nodes}
    if not setup.promises.has_leader:
        return not covered
    return any(target.nodes[0] not in covered for target in _nodes(setup))


def _nodes(setup: Setup) -> list[Target]:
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
