"""Notes for a run's report: on the system's failover, and on what the run leaves out."""

from collections.abc import Iterator
from dataclasses import replace

from replication.backends.registry import load_backend
from replication.compat import engine_interface
from replication.plan.faults import TargetRole, parse_target
from replication.plan.metrics import unit_ns
from replication.plan.model import FaultKind
from replication.plan.partitions import format_name_list
from replication.plan.parts import affected_families
from replication.plan.plan import Plan
from replication.plan.regions import expand_regions
from replication.plan.schema.tables import Document
from replication.plan.settings import SelectedBackend
from replication.plan.units import duration_text
from replication.protocol import Family

_LEADER_ROLES = (TargetRole.LEADER, TargetRole.MINORITY)


def failover_remarks(plan: Plan, leader: SelectedBackend) -> Iterator[str]:
    """Yield a note if the failover is manual, or if a fault on the leader may go undetected."""
    election = leader.promises.election
    if election is not None and election.manual:
        yield (
            "There is no automatic failover: an outage lasts until an operator promotes a standby "
            "or the leader returns."
        )
        return
    timeout_ns = _detection_timeout_ns(leader)
    durations_ns = (
        (fault.until_ns or plan.timing.duration_ns) - fault.at_ns
        for fault in plan.faults
        if fault.takes_down or fault.kind in (FaultKind.PAUSE, FaultKind.PARTITION)
        if parse_target(fault.targets.get(Family.LEADER, "")).role in _LEADER_ROLES
    )
    short = [duration_ns for duration_ns in durations_ns if duration_ns < timeout_ns]
    if short and plan.stretch == 1 and Family.LEADER in plan.families:
        yield (
            f"A fault of {duration_text(max(short))} is shorter than the failure detection timeout "
            f"of {leader.choice.name} ({duration_text(timeout_ns)})."
        )


def _detection_timeout_ns(leader: SelectedBackend) -> int:
    """Return how long a real or modelled database waits for a silent leader; else 0."""
    if leader.backend.engine is not None:
        timeout = engine_interface(leader.backend.engine).detection_timeout(leader.choice.settings)
        return timeout[1] if timeout else 0
    election = leader.promises.election
    return election.timeout_min_ns if leader.backend.model and election else 0


def omission_remarks(plan: Plan, document: Document) -> Iterator[str]:
    """Yield a note on each fault and expectation of a scenario that applies to no side that runs.

    The nodes that a partition's sides omit get a note too. A variant's unmatched ``when``
    conditions do not, since they serve the other variants.
    """
    absent = f"only the {plan.families[0]} side runs"
    for number, fault in enumerate(document.fault, 1):
        if set(affected_families(fault)).isdisjoint(plan.families):
            yield f"fault[{number}] is not injected: {absent}."
        elif len(fault.sides or ()) > 1:
            listed = [name for side in fault.sides or () for name in side]
            named = expand_regions(listed, plan.placement, plan.nodes)
            if unlisted := [node for node in plan.nodes if node not in named]:
                yield (
                    f"fault[{number}].sides omits {format_name_list(unlisted)}, which it therefore "
                    "partitions from all listed nodes; for a partial partition, let sides overlap."
                )
    if document.run.control and document.expect:
        yield "A control run evaluates no expectation."
    applying = {expectation.place for expectation in plan.expectations}
    is_variant = ":" in plan.name or bool(document.variant)
    for number, table in enumerate(document.expect, 1):
        place = f"expect[{number}]"
        if table.side not in (*plan.families, "both"):
            yield f"{place} is not evaluated: {absent}."
        elif place not in applying and not is_variant:
            yield f"{place} is not evaluated: its `when` condition does not match."


def with_built_in_expectations(plan: Plan, systems: dict[Family, str]) -> Plan:
    """Return the plan of a built-in scenario without the expectations that do not fit its systems.

    They were written for ``systems``. None applies to a model that replaces one of these, and a
    bound on a duration does not apply to a real database whose failover needs a stretched scenario.
    The guarantees of every system are still checked.
    """
    plan = replace(plan, has_built_in_expectations=True)
    for family in plan.families:
        choice = plan.backends[family]
        own = [expectation for expectation in plan.expectations if expectation.side is family]
        backend = load_backend(choice.path)
        if backend.model is not None and choice.name != systems[family]:
            plan = plan.without_expectations(own, f"written for {systems[family]}")
        elif backend.engine is not None and family is Family.LEADER and plan.stretch > 1:
            timed = [expectation for expectation in own if unit_ns(expectation.measure or "")]
            plan = plan.without_expectations(timed, "written for a faster failover")
    return plan
