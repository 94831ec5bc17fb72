"""Says which results of earlier releases this package reproduces exactly.

A lecturer's lab may ask for any metric of any scenario. If a submission of an earlier release fails
on a result that is not listed here, the fault may be ours, so it is reported as not graded.
"""

import re

from replication.analysis.checks.proven_losses import writes_newer_than_final_state
from replication.analysis.findings import SideFindings
from replication.checker.view import View
from replication.history import History, OperationKind
from replication.lab.catalogue import Question
from replication.lab.courses import all_labs
from replication.plan.fault_kinds import FaultKind
from replication.plan.keys import KeyDistribution
from replication.plan.load import load_scenario
from replication.plan.metrics import metric_path
from replication.plan.model import Expectation
from replication.plan.plan import Plan
from replication.plan.workload import GeneratedWorkload, SteppedArrival
from replication.protocol import Family

_LATENCY = r"(p50|p90|p99|p999|max|mean)_ms"
_METRIC_PATHS = re.compile(
    "|".join(
        (
            r"availability\.(reads|writes)\.(longest_outage_ns|ok_share|due)",
            rf"(reads|writes)\.{_LATENCY}",
            rf"windows\.during\.(reads|writes)\.(ok_share|late|latency\.{_LATENCY})",
            r"windows\.during\.(client_downtime_ns|failed_or_slow_share)",
            r"findings\.(linearizability|freshness)\.violations",
            r"findings\.durability\.counts\.acknowledged",
            r"conflicts\.sibling_count_max",
            r"staleness\.stale|throughput_per_s",
            *(re.escape(metric_path(name)) for name in ("messages", "terms")),
        )
    )
)
# The releases inferred lost writes. They found all of them in the scenarios of the built-in labs.
_LOSS_PATHS = ("conflicts.lost_count", "findings.durability.violations")
_BACKENDS = ("raft", "primary_backup", "dynamo")
_FAULTS = (
    *(FaultKind.KILL, FaultKind.PAUSE, FaultKind.PARTITION),
    *(FaultKind.DELAY, FaultKind.JITTER, FaultKind.LOSS),
)
# Dynamo repairs more data than fits in one message in another order than the releases did.
_DYNAMO_BYTES_MAX = 64 * 1024
_KEY_OVERHEAD_BYTES = 128


def is_reproduced_metric(name: str) -> bool:
    """Return whether ``analyse_as_released`` gives a metric the value that the releases gave it."""
    return _METRIC_PATHS.fullmatch(metric_path(name)) is not None


def is_reproduced_failure(missed: Expectation, side: SideFindings, history: History) -> bool:
    """Return whether a student's code would have missed an expectation in the releases too."""
    if missed.measure:
        return is_reproduced_metric(missed.measure)
    finding = side.findings.get("durability")
    if missed.check != "durability" or finding is None:
        return True
    # The releases could overlook a loss that the final state does not show.
    has_only_losses = 0 < finding.violations == finding.counts["lost"]
    return not has_only_losses or bool(writes_newer_than_final_state(View(history)))


def is_reproduced_question(question: Question, is_own_scenario: bool) -> bool:
    """Return whether the answer to ``question`` is known for the earlier releases.

    Its scenario is the path of a lab's own file, or else the name of an installed one.
    """
    subjects = question.needs or [{"measure": question.measure, "check": question.check}]
    for subject in subjects:
        name = subject.get("measure") or f"findings.{subject.get('check')}.violations"
        is_known_loss = metric_path(name) in _LOSS_PATHS and not is_own_scenario
        if not (is_known_loss or is_reproduced_metric(name)):
            return False
    if not is_own_scenario:
        # Installed scenarios change with the releases, except those of the built-in labs.
        parts = (part for lab in all_labs() for part in lab.all_parts())
        return any(each.scenario == question.scenario for part in parts for each in part.question)
    sides = Family if question.needs else [Family(question.side)]
    plan = load_scenario(question.scenario).plan
    return all(_is_reproduced_run(plan, side) for side in sides)


def _is_reproduced_run(plan: Plan, side: Family) -> bool:
    """Return whether ``plan`` has only the systems, faults and workloads that are reproduced."""
    workload = plan.workload
    return (
        plan.backends[side].name in _BACKENDS
        and all(fault.kind in _FAULTS and fault.trigger is None for fault in plan.faults)
        and type(workload) is GeneratedWorkload
        and workload.update is None
        and workload.operation_kinds <= {OperationKind.GET, OperationKind.PUT}
        and workload.keys.pick is not KeyDistribution.LATEST
        and not isinstance(workload.arrival, SteppedArrival)
        and plan.sync == "always"
        and not (plan.faults and plan.backends[side].name == "dynamo" and _is_large(workload))
    )


def _is_large(workload: GeneratedWorkload) -> bool:
    return workload.keys.count * (workload.value_bytes + _KEY_OVERHEAD_BYTES) > _DYNAMO_BYTES_MAX
