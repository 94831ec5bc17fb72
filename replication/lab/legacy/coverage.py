"""Says which results of earlier releases this package reproduces exactly.

From ``FIRST_FULLY_REPRODUCED_FORMAT`` on, those are all runs. In the format before it, they are
all that the next release left unchanged. In every format, the runs of the built-in labs are among
them. If a submission fails on any other result, the fault may be ours, so it is not graded.
"""

from fnmatch import fnmatchcase
from itertools import pairwise

from replication.analysis.checks.proven_losses import writes_newer_than_final_state
from replication.analysis.findings import SideFindings
from replication.checker.view import View
from replication.history import History
from replication.history.record import LOCAL_SLOW_REQUEST_NS
from replication.lab.definition.catalogue import Lab, Part, Question
from replication.lab.definition.courses import all_labs
from replication.plan.fault_kinds import FaultKind
from replication.plan.load import load_scenario, split_variant
from replication.plan.metrics import find_metric
from replication.plan.model import Expectation
from replication.plan.plan import Plan
from replication.protocol import Family

FIRST_FULLY_REPRODUCED_FORMAT = 11  # of ``lab.lock``
MOSTLY_REPRODUCED_FORMAT = 10
# Version 9 of the metric definitions changed these, and ``metrics`` does not restore them.
_REDEFINED_METRICS = ("slowest-phase-write-p50", "slowest-phase-read-p50", "half-orders")
_VIOLATIONS = "findings.{}.violations"  # the path of a check's count


def is_unchanged_result(plan: Plan, metric_name: str, lock_format: int) -> bool:
    """Return whether the release of ``lock_format`` is known to give this metric the same value."""
    if lock_format != MOSTLY_REPRODUCED_FORMAT or not _has_same_definition(metric_name):
        return False
    has_model = any(choice.name.startswith("like:") for choice in plan.backends.values())
    # The default threshold may have been lowered to about half of the timeout.
    threshold_max_ns = plan.timing.operation_timeout_ns // 2 - LOCAL_SLOW_REQUEST_NS
    is_lowered = plan.timing.slow_request_ns > threshold_max_ns
    return not (has_model or is_lowered or _may_faults_interact(plan) or _may_infer_losses(plan))


def _has_same_definition(metric_name: str) -> bool:
    metric = find_metric(metric_name)
    if metric is None:
        return fnmatchcase(metric_name, _VIOLATIONS.format("*"))
    # A window for one side of a partition has other counts of anomalies.
    return metric.name not in _REDEFINED_METRICS and not metric_name.startswith("windows.")


def _may_infer_losses(plan: Plan) -> bool:
    """Return whether a partition may depose a leader that does not report its versions.

    Its writes count as lost only from ``FIRST_FULLY_REPRODUCED_FORMAT`` on.
    """
    leader = plan.backends.get(Family.LEADER)
    is_own_protocol = leader is not None and ":" in leader.name
    return is_own_protocol and any(fault.kind is FaultKind.PARTITION for fault in plan.faults)


def _may_faults_interact(plan: Plan) -> bool:
    """Return whether a fault may meet another one, or the unsynced writes that it has left."""
    for earlier, later in pairwise(plan.faults):
        if earlier.until_ns is None or earlier.until_ns >= later.at_ns:
            return True
        if earlier.trigger or later.trigger or later.is_power_loss:
            return True
    return False


def is_unchanged_answer(question: Question, lock_format: int) -> bool:
    """Return ``is_unchanged_result`` for a question, which names the file that its student ran."""
    if lock_format != MOSTLY_REPRODUCED_FORMAT:
        return False
    plan = load_scenario(question.scenario).plan
    names = [question.metric]
    if question.needs:
        names = [
            each.get("measure") or _VIOLATIONS.format(each.get("check")) for each in question.needs
        ]
    return all(is_unchanged_result(plan, name, lock_format) for name in names)


def is_reproduced_part(part: Part, lab: Lab) -> bool:
    """Return whether a built-in lab runs code in the same scenario. A course may have a copy."""
    wanted = lab.path(part.scenario or part.swarm).read_bytes()
    for built_in in all_labs():
        names = filter(None, (each.scenario or each.swarm for each in built_in.all_parts()))
        if any(built_in.path(name).read_bytes() == wanted for name in names):
            return True
    return False


def is_proven_failure(missed: Expectation, side: SideFindings, history: History) -> bool:
    """Return whether a missed expectation is a violation that the releases reported too.

    A bound on a metric is none, since another release's run has other figures. Nor is an expected
    violation, which that run may have had.
    """
    if missed.measure or missed.verdict == "violated":
        return False
    finding = side.findings.get("durability")
    if missed.check != "durability" or finding is None:
        return True
    # The releases could overlook a loss that the final state does not show.
    has_only_losses = 0 < finding.violations == finding.counts["lost"]
    return not has_only_losses or bool(writes_newer_than_final_state(View(history)))


def is_reproduced_question(question: Question, lab: Lab) -> bool:
    """Return whether a built-in lab asks for the same result, as the earlier releases gave it."""
    wanted = _subject(question, lab)
    for built_in in all_labs():
        for part in built_in.all_parts():
            if any(_subject(each, built_in) == wanted for each in part.question):
                return True
    return False


def _subject(question: Question, lab: Lab) -> tuple[object, ...]:
    """Return what decides a question's answer. A course may have a copy of a built-in file."""
    name, variant = split_variant(question.scenario)
    path = lab.find(name)
    scenario = name if path is None else path.read_bytes()
    return scenario, variant, question.side, question.metric, question.needs
