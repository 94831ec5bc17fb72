"""Validates the keys of a fault that refer to a protocol's events and messages."""

from collections.abc import Iterator, Mapping

from replication.node.message_kinds import message_kinds, normalize_message_kind
from replication.plan.faults import TargetRole, parse_target
from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import SelectedBackend
from replication.plan.resolution.plan_parts import affected_families, targets_by_family
from replication.plan.schema.tables import Document, FaultTable
from replication.plan.triggers import event_problem, message_kind_problem, parse_event
from replication.protocol import Family

_ROLES_WITHOUT_EVENTS = (
    TargetRole.NEAREST_FOLLOWER,
    TargetRole.LEADER_REGION,
    TargetRole.LEADER_ZONE,
    TargetRole.MINORITY,
    TargetRole.MAJORITY,
    TargetRole.PREVIOUS,
    TargetRole.FIRST_REPLICA,
    TargetRole.COORDINATOR,
)


def check_triggers(
    document: Document, problems: Problems, backends: Mapping[Family, SelectedBackend]
) -> None:
    """Check ``after``, ``effects`` and ``message`` of every fault."""
    for index, fault in enumerate(document.fault):
        here = problems.at("fault", index)
        if fault.after is None and fault.effects is not None and here.is_valid("after"):
            here.add("effects", 'applies only with a trigger, such as after = "committed"')
        if fault.after is not None and (problem := event_problem(fault.after)):
            here.add("after", problem)
        if not here.is_valid() or fault.kind is None:
            continue
        if fault.after is not None:
            for text in set(targets_by_family(fault, None)[0].values()):
                if parse_target(text).role in _ROLES_WITHOUT_EVENTS:
                    expected = (
                        f"nodes, {document.cluster.place_noun}s, leader, follower, random or all"
                    )
                    here.add("target", f'"{text}" cannot be used with after, expected {expected}')
        running = [
            backends[family].backend
            for family in affected_families(fault)
            if document.run.side in (None, family) and family in backends
        ]
        hint = "; set side to inject the fault into only one cluster" if len(running) > 1 else ""
        for key, kind in _named_message_kinds(fault):
            for backend in running:
                if problem := message_kind_problem(kind, backend.name, message_kinds(backend)):
                    here.add(key, problem + hint)


def _named_message_kinds(fault: FaultTable) -> Iterator[tuple[str, str]]:
    """Yield each kind of message that the fault names, with the key that names it."""
    if fault.after is not None and (kind := parse_event(fault.after)[1]):
        yield "after", kind
    if fault.message is not None:
        yield "message", normalize_message_kind(fault.message)
