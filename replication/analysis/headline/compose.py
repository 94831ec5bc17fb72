"""Builds the sentences that go with a run's table: its headline, and its one-line answer.

Both have the scenario's answer template, broken guarantees, and why the run was inconclusive.

Lost data comes first, with its count and its cause, unless the template gives the count. A
template's outage is followed by the failed requests. Without a template, the answer has the failed
requests, the slow writes and the outage of both clusters. For a closed loop, the requests served
come before those. If the machine was too busy, the answer has only the lost data.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from replication.analysis.checks import convergence
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.headline.comparison import compare_sides
from replication.analysis.headline.impact import impact_sentences
from replication.analysis.headline.lost_data import (
    LOST_DATA,
    LOST_WRITES,
    describe_lost_data,
    explain_lost_writes,
)
from replication.analysis.headline.sentences import Sentence, metrics_in
from replication.analysis.headline.template import applicable_sentences, fill_template
from replication.analysis.metrics.anomalies import catalogued, has_occurred
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import Metric
from replication.wording.amounts import format_rate
from replication.wording.phrases import join_names

BUSY_MACHINE_WARNING = "This machine was too busy: latencies and success rates are unreliable."
CONTROL_RUN_PREFIX = "Control run, without faults:"
_NAMES_MAX = 3  # of checks or of variants
_SPLIT_BRAINS = catalogued("split-brains")


def build_answer(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Return the result in one line, for readers without the table; "" if there is none.

    Without a template, it gives the failed requests, the outage and the lost data.
    """
    if template:
        return build_headline(template, sides)
    finished = [side for side in sides.values() if not side.problems]
    return _compose([*impact_sentences(finished)], [], sides)


def build_headline(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Return the sentences above the table, or "" if the table says it all."""
    if not template:
        return _compose([], [], sides)
    finished = [side for side in sides.values() if not side.problems]
    form = applicable_sentences(template, finished)
    return _compose(fill_template(form, finished), _stated_metrics(form, finished), sides)


def _stated_metrics(form: Sequence[Sentence], sides: Sequence[SideFindings]) -> list[Metric]:
    """Return the template's metrics, without a loss whose clause lacks another value."""
    stated = []
    for sentence in form:
        metrics = metrics_in([sentence])
        complete = [s for s in sides if None not in (metric_value(s, m.name) for m in metrics)]
        incomplete = [side for side in sides if not any(side is other for other in complete)]
        stated += [m for m in metrics if m.name not in LOST_DATA or not has_occurred(m, incomplete)]
    return stated


def build_remarks(
    template: str, sides: Mapping[str, SideFindings], shown: Sequence[Metric] = ()
) -> str:
    """Return the headline without the sentences that quote a metric, for a table of variants.

    That table has the template's metrics and the ``shown`` metrics. Lost data is still named.
    """
    finished = [side for side in sides.values() if not side.problems]
    form = [each for each in applicable_sentences(template, finished) if not metrics_in([each])]
    results = fill_template(form, finished) if finished else []
    return _compose(results, [each for each in shown if each.name not in LOST_DATA], sides)


def _compose(
    results: Sequence[str], stated: Sequence[Metric], sides: Mapping[str, SideFindings]
) -> str:
    """Add to the ``results`` what the reader must know, unless it is one of the ``stated`` metrics.

    If a system failed to run, the text begins with its error. Of its results, the text has only
    broken guarantees and lost data, because the failure may have caused the others.
    """
    failed = [side for side in sides.values() if side.problems]
    finished = [side for side in sides.values() if not side.problems]
    # The results cover only the systems that finished.
    names = [metric.name for metric in stated if not has_occurred(metric, failed)]
    losses = describe_lost_data([*sides.values()], names)
    sentences = [*map(_describe_failure, failed), *losses, *results]
    if LOST_WRITES in names:
        sentences += explain_lost_writes(finished)
    if _SPLIT_BRAINS.name not in names and has_occurred(_SPLIT_BRAINS, sides.values()):
        sentences.append(compare_sides(_SPLIT_BRAINS, [*sides.values()]))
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
        has_warm_up = side.measure_start_ns > side.load_start_ns
        yield "acknowledged no operations" + " after the warm-up" * has_warm_up
    elif side.interrupted:
        yield "did not finish, so the run is inconclusive"
    elif side.unserved:
        yield "served too few requests, so the run is inconclusive"
