"""Builds the headline of a run: one figure for all systems, or the scenario's answer template.

Both are followed by broken guarantees and lost writes, and by why the run was inconclusive. The
summary's tables have everything else.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from replication.analysis.checks import convergence
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.headline.comparison import compare_sides
from replication.analysis.headline.figure import choose_figure
from replication.analysis.headline.sentences import metrics_in
from replication.analysis.headline.template import applicable_sentences, fill_template
from replication.analysis.metrics.anomalies import catalogued, has_occurred
from replication.analysis.metrics.lookup import metric_value
from replication.wording.amounts import format_rate
from replication.wording.phrases import join_names

BUSY_MACHINE_WARNING = "This machine was too busy: latencies and success rates are unreliable."
CONTROL_RUN_PREFIX = "Control run, without faults:"
_NAMES_MAX = 3  # of checks or of variants
_ALWAYS_STATED = catalogued("lost-writes"), catalogued("split-brains")


def build_headline(
    template: str, sides: Mapping[str, SideFindings], measures: Sequence[str] = ()
) -> str:
    """Return the sentences that state a run's main result, or "" if there is nothing to state.

    If a system failed to run, the headline begins with its error. Of its results, the headline has
    only broken guarantees and lost writes, because the failure may have caused the others.
    """
    failed = [side for side in sides.values() if side.problems]
    finished = [side for side in sides.values() if not side.problems]
    sentences = [*map(_describe_failure, failed)]
    stated = []
    if template:
        form = applicable_sentences(template, finished)
        sentences += fill_template(form, finished)
        stated = metrics_in(form)
    elif figure := choose_figure(finished, measures):
        sentences.append(compare_sides(figure, finished))
        stated = [figure]
    for metric in _ALWAYS_STATED:
        if has_occurred(metric, failed if metric in stated else sides.values()):
            sentences.append(compare_sides(metric, [*sides.values()]))
    titles: dict[str, list[str]] = {}
    for side in sides.values():
        for phrase in (*_broken_guarantees(side), *_missing_evidence(side)):
            titles.setdefault(phrase, []).append(side.title)
    for phrase, own in titles.items():
        subject = own[0] if len(own) == 1 else f"Each of {join_names(own, _NAMES_MAX)}"
        sentences.append(f"{subject} {phrase}.")
    sentences += timing_warnings(finished)
    if sentences and any(side.control for side in finished):
        sentences.insert(0, CONTROL_RUN_PREFIX)
    return " ".join(sentences)


def timing_warnings(sides: Collection[SideFindings]) -> list[str]:
    """Return the sentences that say why the latencies and rates of ``sides`` are unreliable."""
    limits: dict[str, float] = {}
    for side in sides:
        if side.driver.limit_per_s is not None:
            limits[side.title] = max(side.driver.limit_per_s, limits.get(side.title, 0))
    warnings = []
    if limits:
        rates = join_names([f"{title} {format_rate(rate)}" for title, rate in limits.items()], None)
        warnings.append(
            f"The load generator was the limit: it could only offer {rates}, "
            "so latencies and success rates are unreliable."
        )
    if any(side.machine.too_busy for side in sides):
        warnings.append(BUSY_MACHINE_WARNING)
    return warnings


def _describe_failure(side: SideFindings) -> str:
    if side.beyond_tolerance:
        fault = f"a fault beyond what it tolerates ({side.beyond_tolerance})"
        problem = side.problems[0].replace("AssertionError: ", "this invariant no longer held: ")
        return f"{side.title} stopped after {fault}: {problem}."
    return f"{side.title} failed to run: {side.problems[0]}."


def _broken_guarantees(side: SideFindings) -> Iterator[str]:
    """Yield phrases that follow the name of the system."""
    violated = []
    for name, finding in side.findings.items():
        is_violated = finding.promised and finding.verdict is Verdict.VIOLATED
        if is_violated and name != convergence.CHECK.name:
            violated.append(name)
    if violated:
        yield f"violated its guarantees ({join_names(violated, _NAMES_MAX)})"
    if side.problems:
        return
    if side.beyond_tolerance:
        yield f"had a fault beyond what it tolerates ({side.beyond_tolerance})"
    converged = side.findings.get(convergence.CHECK.name)
    if converged is None or not side.convergence.differing_at_end:
        return
    # An element that only some replicas have may yet be lost.
    if converged.promised or metric_value(side, "findings.elements.counts.late"):
        yield f"had not converged ({converged.summary}; {convergence.SETTLE_ADVICE})"


def _missing_evidence(side: SideFindings) -> Iterator[str]:
    if side.problems:
        return
    if not side.operations.get("ok"):
        yield "acknowledged no operations"
    elif side.interrupted:
        yield "did not finish, so the run is inconclusive"
    elif side.unserved:
        yield "served too few requests, so the run is inconclusive"
