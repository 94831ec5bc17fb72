"""The facts about a variant's setup that texts may quote, as in ``{crash.leader.setup.rate}``."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import combinations

from replication.backends.registry import ATTACH, load_backend
from replication.experiments.suite.definition.schema import OWN_SETUP
from replication.history import OperationKind
from replication.plan.client_policy import describe_plain_client_nodes
from replication.plan.configuration import setup_phrases
from replication.plan.faults import PLACE_ROLES, parse_target
from replication.plan.guarantees import effective_quorums
from replication.plan.hardware import NetworkSettings, delay_range_ns
from replication.plan.model import FaultKind, PlannedFault, Route
from replication.plan.outline import describe_routing, describe_write, label_fault, name_target
from replication.plan.plan import Plan
from replication.plan.redundancy import redundancy
from replication.plan.resolution.model_settings import subtable
from replication.plan.workloads.keys import KeyDistribution
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival, SteppedArrival
from replication.promises import Promises
from replication.protocol import Family
from replication.wording.amounts import format_count, format_duration_ns, format_exact_duration
from replication.wording.phrases import describe_objective, join_names, pluralize, upper_first

SETUP_NAMES = (
    "system", "nodes", "copies", "quorums", "conflicts", "cpu-share", "regions", "election-timeout",
    "clients", "keys", "rate", "value-bytes", "items", "think", "retries", "timeout",
    "fault-duration", "fault-size", "objective", "w", "r", "slice-length", "slice-load",
    "region-1", "region-2", "region-3", "placement", "round-trips", "strategy", "n", "load",
    "update", "slow-request", "cluster", "workload", "settings", "system-and-quorums",
    "leader-region", "client", "routing", "options", "fault", "node-fault", "role",
    "location", "name", "client-nodes", "one-region", "all-regions", "place",
)  # fmt: skip
_ROLES_OF_ONE_NODE = ("leader", "follower", "random node")


def describe_setup(plan: Plan, family: Family) -> dict[str, str]:
    """Return the facts that apply to one side of a plan, by their names in ``SETUP_NAMES``."""
    choice, workload = plan.backends[family], plan.workload
    backend = load_backend(choice.path)
    promises = backend.promises(choice.settings, len(plan.nodes))
    if promises.n and not promises.one_order:
        reads, writes = effective_quorums(plan, family, promises)
        promises = replace(promises, r=reads, w=writes)
    facts = {
        "client": _name_client(plan, family),
        "routing": describe_routing(plan, family),
        "system": backend.title,
        "name": backend.title,
        "system-and-quorums": backend.title,
        "quorums": _quorum_sizes(promises),
        "conflicts": _conflict_strategy(promises),
        "strategy": _update_strategy(plan, family, promises),
        "options": _describe_options(plan),
        "cpu-share": f"{100 * plan.cpu_share:g} %",
        "n": str(promises.n) if _quorum_sizes(promises) else "",
        "cluster": _describe_cluster(plan),
        "settings": ", ".join(setup_phrases(plan, family, backend)),
        **_region_facts(plan),
    }
    if plan.room.network.within != NetworkSettings().within:
        ends_ns = dict.fromkeys(delay_range_ns(plan.room.network.within))
        facts["link-delay"] = " to ".join(format_duration_ns(end_ns, 2) for end_ns in ends_ns)
    if backend.model:
        facts["basis"] = backend.model.basis
    if nodes := describe_plain_client_nodes(plan, family):
        facts["client-nodes"] = nodes
    if facts["quorums"]:
        facts["w"], facts["r"] = str(promises.w), str(promises.r)
        facts["system-and-quorums"] += f" (N={promises.n}, {facts['quorums']})"
    # An attached cluster has its own settings.
    if promises.election is not None and not choice.name.startswith(ATTACH):
        ends_ns = dict.fromkeys(
            [promises.election.timeout_min_ns, promises.election.timeout_max_ns]
        )
        facts["election-timeout"] = " to ".join(map(format_exact_duration, ends_ns))
        if region := plan.placement.outermost.get(promises.election.first_leader):
            facts["leader-region"] = region
    counts = {
        "nodes": len(plan.nodes),
        "copies": redundancy(plan, family).copies,
        "regions": len({*plan.member_placement.outermost.values()}) or 1,
        "clients": len(plan.clients),
        "retries": plan.conflict_retries,
    }
    place = facts["place"] = plan.place_noun
    facts["location"] = f"One {place}" if counts["regions"] == 1 else f"All {place}s"
    facts["one-region" if counts["regions"] == 1 else "all-regions"] = facts["location"]
    durations_ns = {"think": plan.clients[0].think_ns, "timeout": plan.timing.operation_timeout_ns}
    durations_ns["slow-request"] = plan.timing.slow_request_ns
    if isinstance(workload, GeneratedWorkload):
        counts["keys"], counts["value-bytes"] = workload.keys.count, workload.value_bytes
        if workload.keys.pick is KeyDistribution.UNIQUE:
            counts["keys"], facts["keys"] = None, "new"
        facts |= _workload_facts(plan, family, workload)
        counts["items"] = workload.items_max or None
        if isinstance(workload.arrival, OpenArrival | SteppedArrival):
            facts["rate"] = f"{workload.arrival.rate_per_s:,g}"
    if plan.steps is not None:
        facts["objective"] = describe_objective(plan.steps.objective)
    if slices := plan.slices:
        durations_ns["slice-length"] = slices.length_ns
        facts["slice-load"] = f"{pluralize(slices.in_flight, 'request')} in flight"
        if slices.latency_ns is not None:
            facts["slice-load"] = f"a mean latency near {format_exact_duration(slices.latency_ns)}"
    # A bandwidth limit next to another fault is a part of the environment.
    faults = [fault for fault in plan.faults if fault.kind is not FaultKind.BANDWIDTH]
    for fault in (faults or plan.faults)[:1]:
        facts |= _fault_facts(faults or plan.faults, plan)
        durations_ns["fault-duration"] = (fault.until_ns or plan.timing.duration_ns) - fault.at_ns
        if size_ns := fault.delay_ns or fault.jitter_ns or (fault.clock and fault.clock.offset_ns):
            durations_ns["fault-size"] = abs(size_ns)
    facts |= {name: format_count(count) for name, count in counts.items() if count is not None}
    return facts | {name: format_exact_duration(ns) for name, ns in durations_ns.items()}


def fill_label(label: str, setup: Mapping[str, str]) -> str:
    """Return a variant's label with the facts of its setup.

    A part between commas is left out if the setup lacks a fact that it quotes.
    """
    parts = []
    for part in label.split(", "):
        if all(setup.get(name) for name in OWN_SETUP.findall(part)):
            parts.append(OWN_SETUP.sub(lambda match: setup[match[1]], part))
    return ", ".join(parts)


def setup_problem(name: str) -> str:
    """Return why a text cannot quote this fact; "" if it can."""
    expected = ", ".join(SETUP_NAMES)
    return "" if name in SETUP_NAMES else f'a setup has no "{name}", expected {expected}'


def _describe_cluster(plan: Plan) -> str:
    """Return "5 nodes in Frankfurt and Dublin", with the user's own names for the regions."""
    nodes = pluralize(len(plan.nodes), "node")
    placement = plan.member_placement
    places = [*dict.fromkeys(placement.outermost.values())]
    zones = pluralize(len({*placement.zones.values()}), "zone")
    if plan.place_noun == "zone":
        return f"{nodes} in {zones}"
    if placement.is_nested:
        return f"{nodes} in {zones} of {join_names(places, None)}"
    return f"{nodes} in {join_names(places, None)}" if places else nodes


def _name_client(plan: Plan, family: Family) -> str:
    """Return "default client", "plain client" or "client like etcd's Go client"."""
    if (driver := plan.drivers.get(family)) and driver.name:
        return f"client like {driver.name}"
    route = plan.route(family)
    return "default client" if route is Route.FOLLOW else f"{route} client"


def _describe_options(plan: Plan) -> str:
    """Return the clients' timeout and whatever is unusual: "timeout 200 ms, plain client"."""
    parts = [f"timeout {format_exact_duration(plan.timing.operation_timeout_ns)}"]
    homes = {client.home for client in plan.clients}
    if "placement" in subtable(plan.scenario, "workload") and len(homes) < len(plan.nodes):
        parts.append(f"clients at {join_names([n for n in plan.nodes if n in homes], None)}")
    if plan.clients[0].route is not Route.FOLLOW:
        parts.append(f"{plan.clients[0].route} client")
    if think_ns := plan.clients[0].think_ns:
        parts.append(f"think time {format_exact_duration(think_ns)}")
    if plan.sync != "always":
        parts.append("no fsync")
    return ", ".join(parts)


def _fault_facts(faults: Sequence[PlannedFault], plan: Plan) -> dict[str, str]:
    """Return the faults' name in a single run, that name for any node, and their target's role."""
    fault, labels = faults[0], dict.fromkeys(label_fault(each, plan) for each in faults)
    label, role = " + ".join(labels), name_target(fault) if len(labels) == 1 else ""
    for place_role, noun in PLACE_ROLES.items():
        if {*fault.targets.values()} == {place_role} and role:
            any_place = upper_first(label_fault(fault, plan, noun))
            return {"fault": upper_first(label), "node-fault": any_place, "role": role}
    # The name of a node, a zone or a region keeps its case.
    names = [name for text in fault.targets.values() for name in parse_target(text).arguments]
    names += (name for side in fault.sides for name in side)
    begins_with_name = any(label.startswith((f"{name} ", f"{name},")) for name in names)
    name = label if begins_with_name else upper_first(label)
    if role not in _ROLES_OF_ONE_NODE:
        return {"fault": name, "node-fault": name}
    return {
        "fault": name,
        "node-fault": upper_first(label_fault(fault, plan, "node")),
        "role": role,
    }


def _workload_facts(plan: Plan, family: Family, workload: GeneratedWorkload) -> dict[str, str]:
    """Return ``load`` and ``workload``, and ``update`` if each write is a read-modify-write."""
    writes, facts = workload.write_fraction, {}
    reads_first = workload.reads_before_each_write and family not in plan.updates_applied
    operations = "requests"
    if reads_first and writes:
        operations = "updates" if writes == 1 else "reads and updates"
        compares = plan.update_kinds.get(family) is OperationKind.COMPARE_AND_SET
        compares |= OperationKind.COMPARE_AND_SET in workload.operation_kinds
        facts["update"] = "compare-and-set" if compares else "unconditional put"
    if isinstance(workload.arrival, OpenArrival):
        facts["load"] = f"{workload.arrival.rate_per_s:,g} {operations} per second"
        pace = f"{workload.arrival.rate_per_s:,g} operations/s"
    elif isinstance(workload.arrival, SteppedArrival):
        facts["load"] = pace = f"{operations} at rising rates"
    else:
        facts["load"] = f"{operations} in a closed loop"
        pace = f"{pluralize(len(plan.clients), 'client')} in a closed loop"
    keys = pluralize(workload.keys.count, "key")
    if workload.keys.pick is KeyDistribution.UNIQUE:
        keys = "a new key for each write"
    elif workload.keys.pick is not KeyDistribution.UNIFORM:
        keys += f" ({workload.keys.pick})"
    name = "updates" if workload.reads_before_each_write else "writes"
    parts = [pace, f"{100 * writes:.3g} % {name}", keys]
    kind = subtable(plan.scenario, "workload").get("kind", "register")
    if kind != "register":
        parts.insert(0, f"{kind} workload")
    facts["write"] = describe_write(plan, family, workload) if writes else ""
    return facts | {"workload": ", ".join(parts)}


def _region_facts(plan: Plan) -> dict[str, str]:
    """Return the facts about the regions that have nodes; none if the plan has no regions.

    ``region-1`` is the first region with clients, whose metrics have the path ``regions.0``.
    """
    placement = plan.member_placement
    region_of = placement.outermost
    if not region_of:
        return {}
    node_counts = Counter(region_of.values())
    parts = [f"{name} ({pluralize(count, 'node')})" for name, count in node_counts.items()]
    facts = {"placement": join_names(parts, None)}
    client_regions = {region_of.get(client.home) for client in plan.clients}
    with_clients = [name for name in node_counts if name in client_regions]
    for number, name in enumerate(with_clients[:3], 1):
        facts[f"region-{number}"] = name
    if placement.is_nested:
        zone_counts = Counter({placement.zones[n]: region_of[n] for n in plan.nodes}.values())
        counts = dict.fromkeys([min(zone_counts.values()), max(zone_counts.values())])
        facts["zones"] = f"{' to '.join(map(str, counts))} zones per region"
    pairs = combinations(dict.fromkeys(placement.innermost.values()), 2)
    if trips_ns := [plan.round_trips[pair] for pair in pairs]:
        ends_ns = dict.fromkeys([min(trips_ns), max(trips_ns)])
        facts["round-trips"] = " to ".join(map(format_exact_duration, ends_ns))
    return facts


def _quorum_sizes(promises: Promises) -> str:
    """Return "W=R=2" or "W=3 R=1"; "" for a system without such quorums."""
    if promises.one_order or not promises.n:
        return ""
    return f"W=R={promises.w}" if promises.w == promises.r else f"W={promises.w} R={promises.r}"


def _conflict_strategy(promises: Promises) -> str:
    if promises.keeps_siblings:
        return "siblings"
    if promises.one_order or promises.has_leader:
        return "ordered writes" if promises.durable else "rollback"
    return "last-write-wins"


def _update_strategy(plan: Plan, family: Family, promises: Promises) -> str:
    """Return a heading for what happens to concurrent updates, given the clients and the store."""
    if family in plan.updates_applied:
        return "The store applies the update"
    if plan.update_kinds.get(family) is OperationKind.COMPARE_AND_SET:
        return "Compare-and-set (refuse)"
    return "Siblings (keep both)" if promises.keeps_siblings else "Overwrite (last-write-wins)"
