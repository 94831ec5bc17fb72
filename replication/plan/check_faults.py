"""Validates the faults of a scenario and their targets."""

from collections.abc import Iterator, Sequence

from replication.plan.fault_kinds import CLIENT_LINK_FAULTS
from replication.plan.faults import EXPRESSIONS, Role, Target, parse_target
from replication.plan.model import DiskEffect, FaultKind, PartitionShape
from replication.plan.parts import (
    clients_of,
    families_of,
    keys_of,
    nodes_of,
    shape_of,
    spares_of,
    spares_that_join,
    target_text,
)
from replication.plan.problems import Problems, hint_at, one_of
from replication.plan.region_names import closest_region
from replication.plan.regions import expand_regions, is_region, places, region_called
from replication.plan.schema import (
    Document,
    FaultTable,
    TargetTable,
)
from replication.plan.units import duration_text
from replication.protocol import Family

# The shapes of partitions that need a target.
_NEED_TARGET = (PartitionShape.ISOLATE, PartitionShape.ONE_WAY)
_MAY_HAVE_TARGET = (*_NEED_TARGET, PartitionShape.MINORITY_WITH_LEADER, PartitionShape.BRIDGE)
# The shapes whose target is a single node.
_ONE_NODE = (PartitionShape.MINORITY_WITH_LEADER, PartitionShape.BRIDGE)
_OF_THREE_NODES = (*_ONE_NODE, PartitionShape.MAJORITIES_RING)


def _check_targets(document: Document, problems: Problems) -> None:
    """Check ``target`` and ``side`` of every fault in time order, tracking membership changes."""
    spares, joining = spares_of(document), spares_that_join(document)
    members, away = set(nodes_of(document)), set[str]()
    for index, fault in sorted(enumerate(document.fault), key=lambda indexed: indexed[1].at or 0):
        here, kind, spare = problems.at("fault", index), fault.kind, joining.get(id(fault))
        if kind is None or not here.sound("kind", "target"):
            continue
        if kind is FaultKind.TRANSFER and fault.side is Family.LEADERLESS:
            here.add("side", "a leaderless cluster has no leadership to transfer")
        if fault.side is not None and isinstance(fault.target, TargetTable):
            here.add(
                "target",
                f"expected one target, since the fault applies only to the {fault.side} side",
            )
        adds_node = kind in (FaultKind.JOIN, FaultKind.REPLACE)
        if adds_node and problems.sound(("cluster", "spares"), ("cluster", "nodes")):
            if not spares:
                here.add("kind", f'"{kind}" needs a spare node, cluster.spares is 0')
            elif spare is None:
                here.add("kind", f"no spare node is left, cluster.spares is {len(spares)}")
            elif kind is FaultKind.JOIN and spare not in spares:
                here.add("target", f"expected a spare node, {_range(spares)}")
            elif kind is FaultKind.JOIN and spare in members:
                here.add("target", f"{spare} joins twice")
        expressions = [] if kind is FaultKind.JOIN else [*_expressions(fault, document, here)]
        for text, place in expressions:
            target = parse_target(text)
            _check_target(text, target, fault, document, place)
            if target.role is Role.NAMED and place.sound() and problems.sound(("cluster", "nodes")):
                _check_presence(target, members, away, document, place)
                _check_regions(target, fault, sorted(members - away), document, place)
            if kind in (FaultKind.LEAVE, FaultKind.REPLACE) and target.role is Role.NAMED:
                away.update(expand_regions(target.arguments, _placement(document), sorted(members)))
        if adds_node and spare is not None:
            members.add(spare)


def _expressions(
    fault: FaultTable, document: Document, here: Problems
) -> Iterator[tuple[str, Problems]]:
    """Yield every target expression with its location; report missing and superfluous ones."""
    place, shape = here.at("target"), shape_of(fault)
    if fault.target is None:
        of_links = fault.kind is FaultKind.PARTITION and shape not in _NEED_TARGET
        if not of_links and fault.kind is not FaultKind.TRANSFER:
            expected = f"{_range(nodes_of(document))}, {', '.join(EXPRESSIONS)}"
            place.add((), f"missing, expected {expected}")
    elif fault.kind is FaultKind.PARTITION and shape not in _MAY_HAVE_TARGET:
        place.add((), f'applies only to shape = {one_of(_MAY_HAVE_TARGET)}, not to "{shape}"')
    elif not isinstance(fault.target, TargetTable):
        yield target_text(fault.target), place
    else:
        for family in families_of(fault):
            text: str | None = getattr(fault.target, family.value)
            if text is not None:
                yield text, place.at(family.value)
            else:
                place.missing(family.value, "a target for each side")


def _check_target(
    text: str, target: Target, fault: FaultTable, document: Document, here: Problems
) -> None:
    kind, shape, size = fault.kind, shape_of(fault), document.cluster.nodes
    assert kind is not None, "a fault without a kind is skipped"
    known_nodes = here.top.sound(("cluster", "nodes"))
    one_node = kind.is_command or (kind is FaultKind.PARTITION and shape in _ONE_NODE)
    many = len(target.arguments) > 1 or target.role in (Role.ALL, Role.MINORITY)
    if one_node and many:
        what = f'shape = "{shape}"' if kind is FaultKind.PARTITION else f"kind = {kind}"
        here.add((), f'"{text}" is more than one node, expected one for {what}')
    elif target.role is Role.ALL and kind is FaultKind.PARTITION:
        here.add((), '"all" leaves no node on the other side of the partition')
    elif target.role is Role.FOLLOWER and size == 1 and known_nodes:
        here.add((), "a cluster of one node has no follower")
    elif target.role is Role.MINORITY and size < 3 and known_nodes:
        here.add((), f'"{text}" needs 3 nodes or more, cluster.nodes is {size}')
    if target.key is not None and here.top.sound(("workload",)):
        keys = keys_of(document)
        if target.key not in keys:
            message = f"not a key of the workload, expected {keys[0]} to {keys[-1]}"
            here.add((), f'"{target.key}" is {message}')
    clients = [name for name in target.arguments if name in clients_of(document)]
    if target.role is Role.NAMED and clients and kind not in CLIENT_LINK_FAULTS:
        message = (
            f"is a client, which is a valid target only for kind = {one_of(CLIENT_LINK_FAULTS)}"
        )
        here.add((), f'"{clients[0]}" {message}')


def _check_presence(
    target: Target, members: set[str], away: set[str], document: Document, here: Problems
) -> None:
    """Report names of unknown nodes, and of nodes that are not members at that time."""
    nodes, spares, clients = nodes_of(document), spares_of(document), clients_of(document)
    for name in target.arguments:
        if name in away:
            here.add((), f"{name} has already left the cluster at that time")
        elif name in spares and name not in members:
            here.add((), f"{name} is a spare node that has not yet joined at that time")
        elif name in members or name in clients or name in document.cluster.regions:
            continue
        elif document.cluster.regions:
            here.add((), _unknown_name(name, (*nodes, *EXPRESSIONS), document))
        elif region_called(name):
            here.add((), f'"{name}" is a region, but cluster.regions is not set')
        else:
            expected = f", expected {_range(nodes)}, {', '.join(EXPRESSIONS)}"
            hint = hint_at(name, (*nodes, *EXPRESSIONS)) or expected
            here.add((), f'"{name}" is not a node{hint}')
    if len(set(target.arguments)) < len(target.arguments):
        here.add((), "a name is listed twice")


def _placement(document: Document) -> dict[str, str]:
    return places(document.cluster.regions, (*nodes_of(document), *spares_of(document)), {})


def _unknown_name(name: str, others: Sequence[str], document: Document) -> str:
    """Return the error for a name that is neither a region of the cluster nor among ``others``."""
    regions = list(dict.fromkeys(document.cluster.regions))
    if region_called(name):
        return f'"{name}" is not in cluster.regions, expected {one_of(regions)}'
    meant = closest_region(name, regions)
    hint = f'; did you mean "{meant}"?' if meant else hint_at(name, others)
    expected = f", expected {_range(nodes_of(document))}, {one_of(regions)}"
    return f'"{name}" is not a node or region{hint or expected}'


def _check_regions(
    target: Target, fault: FaultTable, members: Sequence[str], document: Document, here: Problems
) -> None:
    """Report regions that have too few or too many of the ``members`` for the fault."""
    placement, shape = _placement(document), shape_of(fault)
    members = [node for node in placement if node in members]
    regions = [
        name
        for name in target.arguments
        if name in document.cluster.regions and name not in placement
    ]
    for region in regions:
        nodes = [node for node in members if placement[node] == region]
        single = fault.kind in (FaultKind.LEAVE, FaultKind.REPLACE) or shape in _ONE_NODE
        if not nodes:
            here.add((), f'no node is in "{region}" at that time')
        elif single and len(nodes) > 1:
            what = f'shape = "{shape}"' if shape in _ONE_NODE else f"kind = {fault.kind}"
            here.add((), f'"{region}" has {len(nodes)} nodes, expected {one_of(nodes)} for {what}')
    if not regions or not here.sound() or fault.kind is None or not fault.kind.is_of_links:
        return
    if fault.kind is FaultKind.PARTITION:
        if set(members) <= set(expand_regions(target.arguments, placement, members)):
            here.add((), "the target includes every node, expected at least one on the other side")
    elif len({placement[node] for node in members}) == 1:
        here.add((), f'all nodes are in "{regions[0]}", so it has no links to other regions')


def _range(nodes: tuple[str, ...]) -> str:
    return nodes[0] if len(nodes) == 1 else f"{nodes[0]} to {nodes[-1]}"


_END = ("for", "until")  # keys of every fault that is not momentary


def check_faults(document: Document, problems: Problems) -> None:
    for index, fault in enumerate(document.fault):
        here = problems.at("fault", index)
        if not here.sound() and fault == FaultTable():
            continue
        if fault.kind is None:
            here.missing("kind", one_of(FaultKind))
        if fault.at is None:
            here.missing("at", 'the time after the start of the load, such as "2s"')
        _check_times(fault, document, here)
        if fault.kind is not None:
            _check_keys(fault, fault.kind, here)
            _check_effect(fault, fault.kind, here)
        if fault.kind is FaultKind.PARTITION:
            _check_partition(fault, document, here)
    _check_targets(document, problems)


def _check_times(fault: FaultTable, document: Document, here: Problems) -> None:
    if fault.for_ is not None and fault.until is not None:
        here.add("until", "both for and until are set, expected one of them")
        return
    at_ns, end_ns, warmup_ns = fault.at, document.run.duration, document.run.warmup
    if at_ns is None:
        return
    known_end = here.top.sound(("run", "duration"))
    if known_end and at_ns >= end_ns:
        message = f"not within the load, expected less than run.duration = {duration_text(end_ns)}"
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
        here.add(
            end_key, f"ends at {until}, {message}; omit for and until to heal it when the load ends"
        )
    elif until_ns <= warmup_ns and here.top.sound(("run", "warmup")):
        message = f"which is not measured (run.warmup = {duration_text(warmup_ns)})"
        here.add(end_key, f"ends at {until}, within the warm-up, {message}")


def _keys_of(kind: FaultKind) -> tuple[str, ...]:
    return ("kind", "at", "side", "target", *kind.form.keys, *(() if kind.is_momentary else _END))


def _check_keys(fault: FaultTable, kind: FaultKind, here: Problems) -> None:
    for name in sorted(fault.model_fields_set):
        key = name.rstrip("_")
        if key in _keys_of(kind):
            continue
        owners = [other for other in FaultKind if key in _keys_of(other)]
        message = f"applies only to kind = {one_of(owners)}, not to {kind}"
        if kind is FaultKind.RESTART and key in _END:
            message = 'a restart has no duration; to keep the node down, use kind = "stop"'
        here.add(key, message)


def _check_effect(fault: FaultTable, kind: FaultKind, here: Problems) -> None:
    """Report a fault that does nothing."""
    form = kind.form
    jitters = kind is FaultKind.DELAY and fault.jitter
    if form.expected and not getattr(fault, form.keys[0]) and not jitters:
        here.missing(form.keys[0], form.expected)
    if kind in (FaultKind.DUPLICATE, FaultKind.REORDER) and fault.hold == 0:
        here.add("hold", '"0s" delays no message, expected more than 0s')
    if kind is FaultKind.CLOCK:
        if not fault.offset and not fault.drift_ppm and here.sound("drift_ppm"):
            here.missing("offset", 'offset = "2s" or drift_ppm = 500')
        if fault.strobe is not None and not fault.offset and here.sound("offset"):
            here.add("strobe", "requires an offset, which it switches on and off")
        elif fault.strobe == 0:
            here.add("strobe", '"0s" is too short, expected more than 0s')
    elif kind is FaultKind.DISK and fault.effect is None:
        here.missing("effect", one_of(DiskEffect))
    elif kind is FaultKind.DISK:
        if fault.effect is DiskEffect.SLOW and not fault.delay:
            here.missing("delay", 'the extra time per sync, such as "50ms"')
        elif fault.effect is not DiskEffect.SLOW and fault.delay is not None:
            here.add("delay", f'applies only to effect = "slow", not to "{fault.effect}"')
        if fault.torn and fault.effect is not DiskEffect.LOSE_UNSYNCED:
            here.add("torn", f'applies only to effect = "lose-unsynced", not to "{fault.effect}"')


def _check_partition(fault: FaultTable, document: Document, here: Problems) -> None:
    shape, size = shape_of(fault), document.cluster.nodes
    if shape is None:
        if here.sound("target", "sides"):
            here.missing("shape", one_of(PartitionShape))
        return
    needed = 3 if shape in _OF_THREE_NODES else 2
    if size < needed and here.top.sound(("cluster", "nodes")):
        here.add("shape", f'"{shape}" needs {needed} nodes or more, cluster.nodes is {size}')
    if shape is PartitionShape.NODES:
        _check_sides(fault.sides, document, here.at("sides"))
    elif fault.sides is not None:
        here.add("sides", f'applies only to shape = "nodes", not to "{shape}"')
    if fault.direction is not None and shape is not PartitionShape.ONE_WAY:
        here.add("direction", f'applies only to shape = "one-way", not to "{shape}"')


def _check_sides(sides: list[list[str]] | None, document: Document, here: Problems) -> None:
    if not here.sound():
        return
    if not sides:
        here.add((), 'missing, expected two lists such as [["n1", "n2"], ["n3"]]')
        return
    nodes, clients = nodes_of(document), clients_of(document)
    regions, placement = document.cluster.regions, _placement(document)
    seen: dict[str, int] = {}
    for index, side in enumerate(sides):
        if not side:
            here.add(index, "empty, expected at least one node or client")
        for name in side:
            if name in regions and name not in placement and not is_region(name, placement):
                here.add(index, f'no node is in "{name}"')
        for name in (node for entry in side for node in expand_regions([entry], placement, nodes)):
            if name in seen:
                where = "twice on one side" if seen[name] == index else "on two sides"
                also = f' (it is in "{placement[name]}")' if name in placement else ""
                here.add((), f'"{name}" is {where}{also}')
            seen[name] = index
            unknown = name not in nodes and name not in clients and name not in regions
            if not unknown or not here.top.sound(("cluster", "nodes"), ("workload", "clients")):
                continue
            if regions and name not in placement:
                here.add(index, _unknown_name(name, nodes, document))
            else:
                known = f"a node (n1 to {nodes[-1]}) nor a client (c1 to {clients[-1]})"
                here.add(index, f'"{name}" is neither {known}')
    # Unlisted nodes form one more side.
    if len(sides) == 1 and set(nodes) <= set(seen) and here.sound():
        here.add((), "all nodes are on one side, expected two sides")
