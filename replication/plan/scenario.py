"""Validates the tables of a scenario file as a whole and compiles them into a plan."""

from collections.abc import Callable, Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from math import ceil
from typing import Any, TypeVar

from replication.backends.registry import load_backend
from replication.compat import engine_interface
from replication.plan import parts
from replication.plan.check import check_round_trips, check_run, check_workload
from replication.plan.check_faults import check_faults
from replication.plan.check_triggers import check_triggers
from replication.plan.expectations import read_expectations
from replication.plan.faults import ALL_TARGETS
from replication.plan.metrics import unit_ns
from replication.plan.model import Timing
from replication.plan.plan import Plan
from replication.plan.problems import Problems
from replication.plan.region_names import with_resolved_regions
from replication.plan.regions import merge_round_trips
from replication.plan.run_size import check_list_lengths, check_run_size, estimate_operations
from replication.plan.schema import SEED_MAX, FaultTable, ScenarioDocument, Section
from replication.plan.settings import FindBackend, SelectedBackend, read_backends
from replication.plan.transfer_clients import recommended_transfer_clients
from replication.plan.unused_settings import SettingPath, unused_setting_warnings
from replication.plan.validation import read_document
from replication.protocol import SECOND_NS, Family

ASSUMED_COSTS_CAVEAT = (
    "Throughput follows from this scenario's own CPU costs, in which storing a write is free. "
    "Without them, the simulator uses costs that are fitted to real nodes."
)


@dataclass(frozen=True, slots=True)
class Scenario:
    """A validated scenario, with the plan compiled for the seed in its file.

    Use ``make_plan`` to get the plan for another seed.
    """

    name: str
    plan: Plan
    variants: tuple[str, ...] = ()  # names; a scenario with variants runs once per variant
    apart: tuple[str, ...] = ()  # names of variants that run only when selected by name
    source: str = ""  # the name or path that it was loaded by
    overrides: tuple[str, ...] = ()
    unused: Mapping[SettingPath, str] = field(default_factory=dict)  # settings, with the reason

    @property
    def warnings(self) -> list[str]:
        """The warnings about settings that have no effect, one sentence per table and reason."""
        return unused_setting_warnings(self.unused)

    @property
    def title(self) -> str:
        return self.plan.title

    @property
    def question(self) -> str:
        return self.plan.question


def make_plan(scenario: Scenario, seed: int | None = None) -> Plan:
    """Return the plan of a scenario for a seed; None selects the scenario's own seed.

    Raises ValueError for a seed outside 0 to 2**63 - 1.
    """
    if seed is None:
        return scenario.plan
    if not 0 <= seed <= SEED_MAX:
        raise ValueError(f"seed is {seed}, expected 0 to {SEED_MAX}")
    return replace(scenario.plan, seed=seed)


def read_scenario(
    raw: Mapping[str, Any],
    name: str,
    source: str,
    *,
    find: FindBackend = load_backend,
    known_checks: Collection[str] | None = None,
    measure_problem: Callable[[str], str | None] | None = None,
    is_stored: bool = False,
) -> Scenario:
    """Return the scenario that the tables ``raw`` describe.

    Raises ConfigError with every problem, each as ``source: path: message``. The analysis defines
    the names of checks and metrics, so the caller passes them in: ``known_checks`` lists the
    checks, and ``measure_problem`` returns the error for an invalid metric path. If either is None,
    expectations may use any name of that kind. The limits on the size of a run do not apply to the
    scenario of a stored run (``is_stored``), which may be older than they are.
    """
    if not is_stored:
        check_list_lengths(raw, source)
    problems = Problems(source)
    tables = {**raw, "swarm": {}} if is_stored else raw  # a run ignores it, but it has limits too
    document = with_resolved_regions(read_document(tables, problems))
    check_run(document, problems)
    check_round_trips(document, problems)
    backends = read_backends(document, problems, find)
    check_workload(document, problems, backends)
    check_faults(document, problems)
    check_triggers(document, problems, backends)
    if not is_stored:
        check_run_size(document, problems, backends)
    names = [table.name for table in document.variant]
    for index, variant in enumerate(names):
        if variant in names[:index]:
            message = f'"{variant}" is already the name of another variant'
            problems.add(("variant", index, "name"), message)
    expectations = read_expectations(document, problems, backends, known_checks, measure_problem)
    problems.raise_if_any()
    leader = backends[Family.LEADER]
    promises = {family: backends[family].promises for family in Family}
    transacting = parts.transactional_families(document, promises)
    held_open = tuple(family for family in transacting if promises[family].open_transactions)
    recommended = recommended_transfer_clients(document, raw, backends, transacting, expectations)
    times = failover_slowdown_factor(leader, document.fault)
    if times > 1:
        document = slow_down_scenario(document, times)
    if times > 1 and leader.backend.engine is not None:
        # The scenario's bounds on durations assume a faster failover.
        expectations = tuple(
            expectation
            for expectation in expectations
            if expectation.side is not Family.LEADER or not unit_ns(expectation.measure or "")
        )
    run = document.run
    assert document.title is not None
    assert document.question is not None
    plan = Plan(
        name=name,
        title=document.title,
        question=document.question,
        seed=run.seed,
        nodes=parts.member_names(document),
        clients=parts.build_clients(document),
        conflict_retries=document.workload.conflict_retries,
        faults=parts.build_faults(document),
        timing=Timing(run.warmup, run.duration, run.settle, run.operation_timeout),
        sync=document.cluster.sync,
        cpu_share=document.cluster.cpu_share,
        backends={family: backends[family].choice for family in Family},
        expectations=expectations,
        workload=parts.build_workload(document),
        preload=document.workload.preload,
        scenario=deepcopy(dict(raw)),
        levels={family: getattr(document.workload.consistency, family) for family in Family},
        replica_counts=document.workload.replicas,
        update_kinds=parts.update_kinds(document, promises, held_open, tuple(recommended)),
        updates_applied=parts.server_side_update_families(document),
        transacting=transacting,
        held_open=held_open,
        recommended_transfers=recommended,
        spares=parts.spare_names(document),
        regions=tuple(document.cluster.regions),
        round_trips=merge_round_trips(document.cluster.round_trips),
        families=tuple(Family) if run.side is None else (run.side,),
        answer=document.answer,
        remark=failover_caveat(leader, times),
        measures=tuple(document.measures),
        moments=tuple(
            sorted((moment.at, moment.say, moment.ask, moment.show) for moment in document.moment)
        ),
        room=parts.build_simulation_settings(document.simulation),
        cautions=tuple(parts.fairness_warnings(document, leader.promises)),
        estimated_operations=estimate_operations(document),
    )
    if plan.assumes_request_cost and plan.room.processor.entry_ns == 0:
        plan = replace(plan, remark=f"{plan.remark} {ASSUMED_COSTS_CAVEAT}".lstrip())
    if run.control:
        plan = plan.as_control()
    apart = tuple(table.name for table in document.variant if table.apart)
    return Scenario(name, plan, tuple(variant for variant in names if variant not in apart), apart)


# Scenarios allow two or three seconds for a failover, but some modelled systems need a minute. For
# these, the load and the faults are stretched by a common factor. The number of operations stays
# the same, as do client timeouts, delays and clocks, so a simulation takes hardly any longer.
FAILOVER_NS = 2_500_000_000  # the failover time that scenarios allow
THINK_TIME_NS_MIN = 10_000_000  # between two operations of a client in a closed loop, at least
_Section = TypeVar("_Section", bound=Section)


def failover_slowdown_factor(leader: SelectedBackend, faults: Sequence[FaultTable]) -> int:
    """Return the factor by which to lengthen a scenario so that a slow failover can complete.

    ``leader`` is the leader-based system. For a model of a database, the factor stretches the time
    that scenarios allow for a failover (``FAILOVER_NS``) to the model's longest failover. For a
    real database, it stretches each of ``faults`` to last at least as long as a failover. A factor
    of 1 leaves the scenario unchanged.
    """
    needed_ns = longest_failover_ns(leader)
    if leader.backend.model is not None:
        return max(1, ceil(needed_ns / FAILOVER_NS))
    # A real database does not fail over at all if its leader returns before ``needed_ns``.
    # A fault on all nodes leaves none to fail over to.
    durations_ns = [
        fault.for_ or (fault.until or 0) - (fault.at or 0)
        for fault in faults
        if fault.target != ALL_TARGETS
    ]
    return max(
        [1, *(ceil(needed_ns / duration_ns) for duration_ns in durations_ns if duration_ns > 0)]
    )


def longest_failover_ns(leader: SelectedBackend) -> int:
    """Return the longest time that a failover of a real or modelled database may take.

    Returns 0 for any other backend, and for a model without elections.
    """
    if leader.backend.engine is not None:
        return int(engine_interface(leader.backend.engine).failover_time_ns(leader.choice.settings))
    election = leader.promises.election
    return 0 if leader.backend.model is None or election is None else election.failover_ns


def failover_caveat(leader: SelectedBackend, times: int) -> str:
    """Return a note for the report if the system's failover is slow or manual, or else "".

    ``times`` is the factor by which the scenario was lengthened to allow for the failover.
    """
    election, model = leader.promises.election, leader.backend.model
    if times > 1:
        known = f" (the real system: {model.outage_description})" if model and model.outage else ""
        return (
            f"Load and faults last {times} times as long as in the scenario, since a failover of "
            f"this system takes up to {longest_failover_ns(leader) / SECOND_NS:g} s{known}."
        )
    if election is not None and election.manual:
        return (
            "There is no automatic failover: an outage lasts until an operator promotes a standby "
            "or the leader returns."
        )
    return ""


def slow_down_scenario(document: ScenarioDocument, times: int) -> ScenarioDocument:
    """Return the scenario slowed down by the factor ``times``.

    The workload and the faults last longer and the rate is lower, so the number of operations stays
    the same.
    """
    workload = document.workload
    arrival = workload.arrival
    if arrival is not None and arrival.rate is not None:
        arrival = arrival.model_copy(update={"rate": arrival.rate / times})
    elif arrival is not None:
        think_ns = max(arrival.think or 0, THINK_TIME_NS_MIN) * times
        arrival = arrival.model_copy(update={"think": think_ns})
    operations = [_scale_durations(operation, times, "at") for operation in workload.operation]
    changed = {
        "run": _scale_durations(document.run, times, "duration", "warmup"),
        "workload": workload.model_copy(update={"arrival": arrival, "operation": operations}),
        "fault": [
            _scale_durations(fault, times, "at", "for_", "until") for fault in document.fault
        ],
        "moment": [_scale_durations(moment, times, "at") for moment in document.moment],
    }
    return document.model_copy(update=changed)


def _scale_durations(section: _Section, times: int, *names: str) -> _Section:
    spans = {name: getattr(section, name) for name in names}
    longer = {name: ns * times for name, ns in spans.items() if ns is not None}
    return section.model_copy(update=longer)
