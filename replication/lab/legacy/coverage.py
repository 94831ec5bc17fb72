"""Says which results of earlier releases this package reproduces exactly.

From ``FIRST_FULLY_REPRODUCED_FORMAT`` on, those are all runs. Before it, they are the runs of the
built-in labs. If a submission fails on any other result, the fault may be ours, so it is not
graded.
"""

from replication.analysis.checks.proven_losses import writes_newer_than_final_state
from replication.analysis.findings import SideFindings
from replication.checker.view import View
from replication.history import History
from replication.lab.definition.catalogue import Lab, Part, Question
from replication.lab.definition.courses import all_labs
from replication.plan.load import split_variant
from replication.plan.model import Expectation

FIRST_FULLY_REPRODUCED_FORMAT = 11  # of ``lab.lock``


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
