"""Validates the faults of a scenario and their targets."""

from collections.abc import Iterator, Sequence
from itertools import permutations

from replication.node.clock import MILLION, describe_stopped_clock
from replication.plan.clock_drift import drift_overlaps
from replication.plan.faults import TARGET_EXPRESSIONS, FaultTarget, TargetRole, parse_target
from replication.plan.model import DiskEffect, FaultKind, PartitionShape
from replication.plan.partitions import separated_pairs
from replication.plan.problems import Problems, did_you_mean, format_alternatives
from replication.plan.regions import find_region
from replication.plan.resolution.plan_parts import (
    affected_families,
    assign_spares,
    build_faults,
    client_names,
    member_names,
    partition_shape,
    place_nodes,
    replacement_spares,
    spare_names,
    target_expression,
    workload_keys,
)
from replication.plan.resolution.region_names import closest_region
from replication.plan.schema.tables import Document, FaultTable, TargetTable
from replication.plan.units import duration_text, format_for_message
from replication.plan.zones import implied_region
from replication.protocol import Family
from replication.wording.phrases import pluralize

# The shapes of partitions that need a target.
_SHAPES_REQUIRING_TARGET = (PartitionShape.ISOLATE, PartitionShape.ONE_WAY)
_SHAPES_ALLOWING_TARGET = (
    *_SHAPES_REQUIRING_TARGET,
    PartitionShape.MINORITY_WITH_LEADER,
    PartitionShape.BRIDGE,
)
# The shapes whose target is a single node.
_SINGLE_TARGET_SHAPES = (PartitionShape.MINORITY_WITH_LEADER, PartitionShape.BRIDGE)
_SHAPES_NEEDING_THREE_NODES = (*_SINGLE_TARGET_SHAPES, PartitionShape.MAJORITIES_RING)


def _check_targets(document: Document, problems: Problems) -> None:
    """Check ``target`` and ``side`` of every fault in time order, tracking membership changes."""
    spares, joining = spare_names(document), assign_spares(document)
    placement = place_nodes(document, with_spares=True)
    members, away = set(member_names(document)), set[str]()
    # The place of the replaced node decides whether such a spare or another one joins.
    replacements = replacement_spares(document).values()
    uncertain = {spare for choices in replacements if len(choices) > 1 for spare in choices}
    for index, fault in sorted(enumerate(document.fault), key=lambda indexed: indexed[1].at or 0):
        here, kind, spare = problems.at("fault", index), fault.kind, joining.get(id(fault))
        if kind is None or not here.is_valid("kind", "target"):
            continue
        if kind.needs_leader and fault.side is Family.LEADERLESS:
            here.add("side", f"a leaderless cluster has no {kind.spec.leaderless_lacks}")
        if fault.side is not None and isinstance(fault.target, TargetTable):
            reason = f"the fault applies only to the {fault.side.adjective} cluster"
            here.add("target", f"expected one target, since {reason}")
        if kind.spec.adds_member and problems.is_valid(("cluster", "spares"), ("cluster", "nodes")):
            if not spares:
                here.add("kind", f'"{kind}" needs a spare node, but cluster.spares is 0')
            elif spare is None:
                setting = f"cluster.spares = {len(spares)}"
                here.add("kind", f"other faults use all spare nodes ({setting})")
            elif kind is FaultKind.JOIN and spare not in spares:
                expected = _format_node_range(spares)
                here.add("target", f"only a spare node can join, expected {expected}")
            elif kind is FaultKind.JOIN and spare in members:
                here.add("target", f"{spare} cannot join, because it has already joined")
        is_only_node = len(members - away) == 1 and problems.is_valid(("cluster", "nodes"))
        if kind is FaultKind.REPLACE and is_only_node:
            here.add("kind", 'the only node cannot be replaced; use "join" and then "leave"')
        expressions = [] if kind is FaultKind.JOIN else _target_expressions(fault, document, here)
        for text, place in list(expressions):
            target = parse_target(text)
            _check_target(text, target, fault, document, place)
            if target.role is not TargetRole.NAMED:
                continue
            for name in sorted(uncertain.intersection(target.arguments)):
                reason = "each place has its own spare for a target that may be in any of them"
                place.add((), f"{name} may never join, because {reason}; name the node to replace")
            if place.is_valid() and problems.is_valid(("cluster", "nodes")):
                _check_target_membership(target, members, away, document, place)
                _check_place_targets(target, fault, sorted(members - away), document, place)
            if kind.spec.removes_member:
                away.update(placement.expand(target.arguments, [*members]))
        if spare is not None and spare not in uncertain:
            members.add(spare)


def _target_expressions(
    fault: FaultTable, document: Document, here: Problems
) -> Iterator[tuple[str, Problems]]:
    """Yield each target expression of a fault, with the error collector for its location.

    Reports an error if a required target is missing, or if the fault takes no target.
    """
    place, shape = here.at("target"), partition_shape(fault)
    if fault.target is None:
        of_links = fault.kind is FaultKind.PARTITION and shape not in _SHAPES_REQUIRING_TARGET
        if not of_links and not (fault.kind and fault.kind.needs_leader):
            place.add((), f"missing, expected {_format_targets(document)}")
    elif fault.kind is FaultKind.SPLIT:
        place.add((), "a split has no target; it goes to the leader of its key")
    elif fault.kind is FaultKind.PARTITION and shape not in _SHAPES_ALLOWING_TARGET:
        shapes = format_alternatives(_SHAPES_ALLOWING_TARGET)
        place.add((), f'applies only to shape = {shapes}, not to "{shape}"')
    elif not isinstance(fault.target, TargetTable):
        yield target_expression(fault.target), place
    else:
        for family in affected_families(fault):
            text: str | None = getattr(fault.target, family.value)
            if text is not None:
                yield text, place.at(family.value)
            else:
                place.add_missing(family.value, "a target for each cluster")


def _check_target(
    text: str, target: FaultTarget, fault: FaultTable, document: Document, here: Problems
) -> None:
    kind, shape, size = fault.kind, partition_shape(fault), document.cluster.nodes
    assert kind is not None, "a fault without a kind is skipped"
    known_nodes = here.at_root.is_valid(("cluster", "nodes"))
    one_node = kind.is_command or (kind is FaultKind.PARTITION and shape in _SINGLE_TARGET_SHAPES)
    if one_node and target.has_several_nodes:
        what = f'shape = "{shape}"' if kind is FaultKind.PARTITION else f"kind = {kind}"
        here.add((), f'"{text}" is more than one node, expected one for {what}')
    elif target.role is TargetRole.ALL and kind is FaultKind.PARTITION:
        here.add((), '"all" leaves no node on the other side of the partition')
    elif target.role is TargetRole.MAJORITY and kind is FaultKind.PARTITION and size < 3:
        here.add((), f'"{text}" of {size} leaves no node on the other side of the partition')
    elif target.role is TargetRole.FOLLOWER and size == 1 and known_nodes:
        here.add((), "a cluster of one node has no follower")
    elif target.role is TargetRole.MINORITY and size < 3 and known_nodes:
        here.add((), f'"{text}" needs 3 nodes or more, but cluster.nodes is {size}')
    elif target.role is TargetRole.LEADER_ZONE and not document.cluster.zones:
        here.add((), f'"{text}" is a zone, but cluster.zones is not set')
    elif target.role is TargetRole.PREVIOUS and not any(
        (other.at or 0) < (fault.at or 0) for other in document.fault
    ):
        here.add((), '"previous" needs a fault that starts earlier')
    if target.key is not None and here.at_root.is_valid(("workload",)):
        keys = workload_keys(document)
        if target.key not in keys:
            message = f"not a key of the workload, expected {keys[0]} to {keys[-1]}"
            here.add((), f'"{target.key}" is {message}')
    clients = [name for name in target.arguments if name in client_names(document)]
    if target.role is TargetRole.NAMED and clients and (fault.after or fault.message):
        here.add((), f'"{clients[0]}" is a client, but after and message apply only to nodes')
    elif target.role is TargetRole.NAMED and clients and not kind.spec.affects_clients:
        kinds = format_alternatives(other for other in FaultKind if other.spec.affects_clients)
        message = f"is a client, which is a valid target only for kind = {kinds}"
        here.add((), f'"{clients[0]}" {message}')


def _check_target_membership(
    target: FaultTarget, members: set[str], departed: set[str], document: Document, here: Problems
) -> None:
    """Report each target that is unknown, or is not a cluster member when the fault starts."""
    nodes, spares, clients = member_names(document), spare_names(document), client_names(document)
    for name in target.arguments:
        if name in departed:
            here.add((), f"{name} has already left the cluster at that time")
        elif name in spares and name not in members:
            here.add((), f"{name} is a spare node that has not yet joined at that time")
        elif name in members or name in clients or name in document.cluster.places:
            continue
        elif document.cluster.places:
            here.add((), _unknown_name_error(name, (*nodes, *TARGET_EXPRESSIONS), document))
        elif name in ("arbiter", "sentinel", "dcs"):
            here.add((), f'"{name}" is not a node: faults cannot target the failover service')
        elif find_region(name):
            here.add((), f'"{name}" is a region, but cluster.regions is not set')
        elif "zone" in name.split("-") or implied_region(name):
            here.add((), f'"{name}" is a zone, but cluster.zones is not set')
        else:
            expected = f", expected {_format_targets(document)}"
            hint = did_you_mean(name, (*nodes, *TARGET_EXPRESSIONS)) or expected
            here.add((), f'"{name}" is not a node{hint}')
    if len(set(target.arguments)) < len(target.arguments):
        here.add((), "the target lists the same name twice")


def _unknown_name_error(name: str, others: Sequence[str], document: Document) -> str:
    """Return the error for an unknown ``name``, which may suggest a place or one of ``others``."""
    cluster = document.cluster
    places = format_alternatives(cluster.places)
    if find_region(name):
        return f'"{name}" is not in cluster.{cluster.place_noun}s, expected {places}'
    meant = closest_region(name, cluster.places)
    hint = f'; did you mean "{meant}"?' if meant else did_you_mean(name, others)
    # Zones differ in their last letter, so another letter there is no typing error.
    if any(name.casefold()[:-1] == zone.casefold()[:-1] for zone in cluster.zone_names):
        hint = ""
    expected = f", expected {_format_node_range(member_names(document))}, {places}"
    nouns = (
        "node, zone or region"
        if cluster.zones and cluster.has_regions
        else f"node or {cluster.place_noun}"
    )
    return f'"{name}" is not a {nouns}{hint or expected}'


def _check_place_targets(
    target: FaultTarget,
    fault: FaultTable,
    members: Sequence[str],
    document: Document,
    here: Problems,
) -> None:
    """Report each targeted place that has too few or too many nodes for this kind of fault.

    ``members`` are the nodes that belong to the cluster when the fault starts.
    """
    kind, placement, shape = (
        fault.kind,
        place_nodes(document, with_spares=True),
        partition_shape(fault),
    )
    assert kind is not None, "a fault without a kind is skipped"
    members = [node for node in placement.innermost if node in members]
    places = [name for name in target.arguments if name in document.cluster.places]
    for place in places:
        nodes = placement.members_in(place, members)
        if not nodes:
            here.add((), f'no node is in "{place}" at that time')
        elif len(nodes) > 1 and (kind.spec.removes_member or shape in _SINGLE_TARGET_SHAPES):
            what = f'shape = "{shape}"' if shape in _SINGLE_TARGET_SHAPES else f"kind = {kind}"
            expected = f"expected {format_alternatives(nodes)} for {what}"
            here.add((), f'"{place}" has {pluralize(len(nodes), "node")}, {expected}')
    if not places or not here.is_valid() or not kind.affects_links:
        return
    if kind is FaultKind.PARTITION:
        if set(members) <= set(placement.expand(target.arguments, members)):
            here.add((), "the target includes every node, expected at least one on the other side")
    elif all(len(placement.members_in(place, members)) == len(members) for place in places):
        others = f"other {'zone' if places[0] in document.cluster.zone_names else 'region'}s"
        here.add((), f'all nodes are in "{places[0]}", so it has no links to {others}')


def _format_node_range(nodes: tuple[str, ...]) -> str:
    return nodes[0] if len(nodes) == 1 else f"{nodes[0]} to {nodes[-1]}"


def _format_targets(document: Document) -> str:
    return ", ".join((_format_node_range(member_names(document)), *TARGET_EXPRESSIONS))


_COMMON_KEYS = ("kind", "at", "after", "effects", "side", "target")
_END_TIME_KEYS = ("for", "until")  # keys of every fault that is not momentary


def check_faults(document: Document, problems: Problems) -> None:
    for index, fault in enumerate(document.fault):
        here = problems.at("fault", index)
        if not here.is_valid() and fault == FaultTable():
            continue
        if fault.kind is None:
            here.add_missing("kind", format_alternatives(FaultKind))
        if fault.at is None:
            here.add_missing("at", 'the time after the start of the load, such as "2s"')
        _check_fault_times(fault, document, here)
        if fault.kind is not None:
            _check_fault_keys(fault, fault.kind, here)
            _check_fault_parameters(fault, fault.kind, here)
        if fault.kind is FaultKind.PARTITION:
            _check_partition(fault, document, here)
    _check_targets(document, problems)
    if problems.is_valid(("fault",), ("cluster",)):
        _check_drift_sums(document, problems)


def _check_drift_sums(document: Document, problems: Problems) -> None:
    """Report the first overlap of drifts that is certain to stop the clocks of a node."""
    if sum(min(0, fault.drift_ppm or 0) for fault in document.fault) > -MILLION:
        return
    faults, placement = build_faults(document), place_nodes(document, with_spares=True)
    nodes = (*member_names(document), *spare_names(document))
    # Faults are numbered by time, but a message names them by their position in the file.
    indexes = sorted(range(len(document.fault)), key=lambda index: document.fault[index].at or 0)
    for family in Family:
        for overlap in drift_overlaps(faults, family, nodes, placement):
            sum_ppm = sum(overlap.certain.values())
            if sum_ppm + sum(max(0, ppm) for ppm in overlap.possible.values()) > -MILLION:
                continue
            causes = sorted(indexes[number - 1] for number in overlap.certain)
            names = [f"fault[{index + 1}]" for index in causes]
            problem = describe_stopped_clock(overlap.node, names, sum_ppm)
            place = problems.at("fault", causes[-1])
            place.add("drift_ppm", f"at {duration_text(overlap.at_ns)}, {problem}")
            return


def _check_fault_times(fault: FaultTable, document: Document, here: Problems) -> None:
    if fault.for_ is not None and fault.until is not None:
        here.add("until", "both `for` and `until` are set, expected one of them")
        return
    at_ns, end_ns, warmup_ns = fault.at, document.run.duration, document.run.warmup
    if at_ns is None:
        return
    known_end = here.at_root.is_valid(("run", "duration"))
    if known_end and at_ns >= end_ns:
        message = f"too late for a fault, expected less than run.duration = {duration_text(end_ns)}"
        here.add("at", f"{duration_text(at_ns)} is {message}")
        return
    if fault.kind is not None and fault.kind.is_momentary:
        return
    if fault.for_ == 0:
        here.add("for", '"0s" is too short, expected more than 0s')
    until_ns = at_ns + fault.for_ if fault.for_ is not None else fault.until
    if until_ns is None:
        return
    end_key, until = "until" if fault.until is not None else "for", duration_text(until_ns)
    if until_ns <= at_ns and end_key == "until":
        here.add("until", f"{until} is not after at = {duration_text(at_ns)}")
    elif known_end and until_ns > end_ns:
        message = f"after the end of the load (run.duration = {duration_text(end_ns)})"
        advice = "omit `for` and `until` to heal it after the last request"
        here.add(end_key, f"the fault ends at {until}, {message}; {advice}")
    elif until_ns <= warmup_ns and fault.after is None and here.at_root.is_valid(("run", "warmup")):
        message = f"which is not measured (run.warmup = {duration_text(warmup_ns)})"
        here.add(end_key, f"the fault ends at {until}, within the warm-up, {message}")


def _allowed_keys(kind: FaultKind) -> tuple[str, ...]:
    end_keys = () if kind.is_momentary else _END_TIME_KEYS
    return (*_COMMON_KEYS, *kind.spec.keys, *end_keys)


def _check_fault_keys(fault: FaultTable, kind: FaultKind, here: Problems) -> None:
    for name in sorted(fault.model_fields_set):
        key = name.rstrip("_")
        if key in _allowed_keys(kind):
            continue
        owners = [other for other in FaultKind if key in _allowed_keys(other)]
        message = f"applies only to kind = {format_alternatives(owners)}, not to {kind}"
        if kind is FaultKind.RESTART and key in _END_TIME_KEYS:
            message = 'a restart has no duration; to keep the node down, use kind = "stop"'
        here.add(key, message)


def _check_fault_parameters(fault: FaultTable, kind: FaultKind, here: Problems) -> None:
    """Report a fault whose parameters are missing, contradictory or would have no effect."""
    required, jitters = kind.spec.required_key, kind is FaultKind.DELAY and fault.jitter
    if required and not getattr(fault, required.name) and not jitters:
        example = format_for_message(required.example)
        here.add_missing(required.name, f"{required.meaning}, such as {example}")
    if "hold" in kind.spec.keys and fault.hold == 0:
        here.add("hold", '"0s" delays no message, expected more than 0s')
    if kind is FaultKind.CLOCK:
        if not fault.offset and not fault.drift_ppm and here.is_valid("drift_ppm"):
            here.add_missing("offset", 'offset = "2s" or drift_ppm = 500')
        if fault.strobe is not None and not fault.offset and here.is_valid("offset"):
            here.add("strobe", "strobe switches a clock offset on and off, but no offset is set")
        elif fault.strobe == 0:
            here.add("strobe", '"0s" is too short, expected more than 0s')
    elif kind is FaultKind.DISK and fault.effect is None:
        here.add_missing("effect", format_alternatives(DiskEffect))
    elif kind is FaultKind.DISK:
        if fault.effect is DiskEffect.SLOW and not fault.delay:
            here.add_missing("delay", 'the extra time per sync, such as "50ms"')
        elif fault.effect is not DiskEffect.SLOW and fault.delay is not None:
            here.add("delay", f'applies only to effect = "slow", not to "{fault.effect}"')
        if fault.torn and fault.effect is not DiskEffect.LOSE_UNSYNCED:
            here.add("torn", f'applies only to effect = "lose-unsynced", not to "{fault.effect}"')


def _check_partition(fault: FaultTable, document: Document, here: Problems) -> None:
    shape, size = partition_shape(fault), document.cluster.nodes
    if shape is None:
        if here.is_valid("target", "sides"):
            here.add_missing("shape", format_alternatives(PartitionShape))
        return
    needed = 3 if shape in _SHAPES_NEEDING_THREE_NODES else 2
    if size < needed and here.at_root.is_valid(("cluster", "nodes")):
        here.add("shape", f'"{shape}" needs {needed} nodes or more, but cluster.nodes is {size}')
    if shape is PartitionShape.NODES:
        _check_partition_sides(fault.sides, document, here.at("sides"))
    elif fault.sides is not None:
        here.add("sides", f'applies only to shape = "nodes", not to "{shape}"')
    if fault.direction is not None and shape is not PartitionShape.ONE_WAY:
        here.add("direction", f'applies only to shape = "one-way", not to "{shape}"')


def _check_partition_sides(
    sides: list[list[str]] | None, document: Document, here: Problems
) -> None:
    if not here.is_valid():
        return
    if not sides:
        here.add((), 'missing, expected two lists such as [["n1", "n2"], ["n3"]]')
        return
    nodes, clients = member_names(document), client_names(document)
    places, placement = document.cluster.places, place_nodes(document, with_spares=True)
    groups: list[set[str]] = [set() for _ in sides]
    for index, side in enumerate(sides):
        if not side:
            here.add(index, "this side is empty, expected at least one node or client")
        for name in side:
            if name in places and name not in placement.places:
                here.add(index, f'no node is in "{name}"')
        for name in (node for entry in side for node in placement.expand([entry], nodes)):
            if name in groups[index]:
                also = "".join(f' (it is in "{place}")' for place in placement.places_of(name)[:1])
                here.add((), f'"{name}" is twice on one side{also}')
            groups[index].add(name)
            unknown = name not in nodes and name not in clients and name not in places
            if not unknown or not here.at_root.is_valid(
                ("cluster", "nodes"), ("workload", "clients")
            ):
                continue
            if places and name not in placement.innermost:
                here.add(index, _unknown_name_error(name, nodes, document))
            else:
                known = f"a node (n1 to {nodes[-1]}) nor a client (c1 to {clients[-1]})"
                here.add(index, f'"{name}" is neither {known}')
    if not here.is_valid():
        return
    unlisted = set(nodes).difference(*groups)  # they form one more side
    pairs = permutations(enumerate(groups), 2)
    inner = [index for (index, one), (_, other) in pairs if one and one <= other]
    if inner:
        here.add(inner[-1], "this side is part of another side, so it separates nothing")
    elif len(sides) == 1 and not unlisted:
        here.add((), "all nodes are on one side, expected two sides")
    elif not unlisted and not separated_pairs([[*group] for group in groups]):
        here.add((), "every two nodes share a side, expected two that do not")
