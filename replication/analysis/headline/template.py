"""Builds a run's headline by filling the scenario's answer template with measured values.

``plan.metrics`` defines the template syntax. A clause in square brackets is repeated for each
compared system, except for systems that lack a metric used in that clause.
"""

import re
from collections.abc import Iterable, Iterator, Mapping

from replication.analysis.findings import SideFindings
from replication.analysis.headline.availability import (
    describe_no_outage,
    describe_partial_availability,
    outage_metrics,
)
from replication.analysis.headline.caveats import headline_caveats
from replication.analysis.headline.losses import reveal_hidden_losses
from replication.analysis.metrics.lookup import (
    NO_OUTAGE,
    format_metric,
    have_mixed_disks,
    metric_value,
    values_per_seed,
)
from replication.plan.metrics import (
    LEADER_REGION,
    PER_SIDE_CLAUSE,
    PLACEHOLDER,
    SYSTEM,
    find_metric,
    metrics_in_template,
)
from replication.wording.phrases import pluralize, upper_first

BUSY_MACHINE_WARNING = "This machine was too busy: latencies and success rates are unreliable."
CONTROL_RUN_PREFIX = "Control run, without faults:"
_NEVER_HIDDEN = ("write-outage", "lost-writes", "lost-updates", "lww-discarded", "stale-reads")
_SENTENCES = re.compile(r"(?<=\.) ")
_CONJUNCTION = re.compile(r", | and | or ")  # marks a compound clause
_AFTER_SYSTEM = re.compile(r"(?<=\{system\})[^{]+(?=\{)")
_TRAILING_TEXT = re.compile(r"[^{}]*$")
_TIMES = {1: "once", 2: "twice"}


def build_headline(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Return the sentences that state a run's main result, or "" if there is nothing to state.

    If a system failed to run, the headline begins with its error and omits its metrics.
    """
    failures = [
        f"{side.title} failed to run: {side.problems[0]}."
        for side in sides.values()
        if side.problems
    ]
    sides = {name: side for name, side in sides.items() if not side.problems}
    template = reveal_hidden_losses(template, sides.values())
    if any(side.machine.too_busy for side in sides.values()):
        data_sentences = [
            sentence
            for sentence in _SENTENCES.split(template)
            if _mentions_only_data_metrics(sentence)
        ]
        template = " ".join([*data_sentences, BUSY_MACHINE_WARNING])
    if have_mixed_disks(sides.values()):
        template = " ".join(
            sentence for sentence in _SENTENCES.split(template) if not _mentions_latency(sentence)
        )
    filled = _fill_template(template, sides) if template else ""
    partial = describe_partial_availability(template, sides)
    sentences = [
        *failures,
        *([filled] if filled else []),
        *partial,
        *headline_caveats(template, sides),
    ]
    sentences += _describe_anomalies_hidden_by_medians(sides.values())
    if sentences and any(side.control for side in sides.values()):
        sentences.insert(0, CONTROL_RUN_PREFIX)
    return " ".join(sentences)


def _describe_anomalies_hidden_by_medians(sides: Iterable[SideFindings]) -> Iterator[str]:
    """Yield a sentence for each data loss or outage that the median over all seeds hides."""
    for side in sides:
        for metric in filter(None, map(find_metric, _NEVER_HIDDEN)):
            per_seed = values_per_seed(side, metric.name)
            if any(per_seed) and not round(metric_value(side, metric.name) or 0):
                yield (
                    f"{side.title}, {metric.label}: up to "
                    f"{format_metric(metric.name, max(per_seed))} "
                    f"in {sum(map(bool, per_seed))} of {len(per_seed)} seeds."
                )


def _mentions_only_data_metrics(sentence: str) -> bool:
    """Return whether all metrics in the sentence are independent of the machine's speed."""
    metrics = [find_metric(name) for name, _ in PLACEHOLDER.findall(sentence) if name != SYSTEM]
    return all(metric is not None and metric.is_data_metric for metric in metrics)


def _mentions_latency(sentence: str) -> bool:
    """Return whether the sentence contains a latency metric."""
    metrics = [find_metric(name) for name, _ in PLACEHOLDER.findall(sentence) if name != SYSTEM]
    return any(metric is not None and metric.is_latency for metric in metrics)


def _fill_template(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Fill in a headline template, dropping sentences for which no system has the metrics."""
    sentences = []
    for sentence in _SENTENCES.split(template):
        text = sentence
        outages = outage_metrics(sentence)
        # A side without an outage gets its own sentence instead of "unavailable for 0 ms".
        unaffected = {
            name: side
            for name, side in sides.items()
            if outages and all(metric_value(side, outage.name) == 0 for outage in outages)
        }
        only_outages = len(outages) == len(metrics_in_template(sentence))
        subjects = {
            name: s for name, s in sides.items() if not (only_outages and name in unaffected)
        }
        for part in PER_SIDE_CLAUSE.findall(sentence):
            clauses = _clauses_per_side(part, subjects)
            if not clauses:
                break
            text = text.replace(
                f"[{part}]", ("; " if _CONJUNCTION.search(part) else ", ").join(clauses)
            )
        else:
            sentences.append(upper_first(text))
        sentences += (describe_no_outage(side, outages, template) for side in unaffected.values())
    return " ".join(sentences)


def _clauses_per_side(clause_template: str, sides: Mapping[str, SideFindings]) -> list[str]:
    """Fill in ``clause_template`` once for each system that has the metrics it uses.

    Clauses after the first are shortened if that is unambiguous: "Raft lost 0 of 505 acknowledged
    writes, Dynamo 16 of 498".
    """
    clauses: list[str] = []
    for side in sides.values():
        short = bool(clauses) and not _CONJUNCTION.search(clause_template)
        template = (
            _AFTER_SYSTEM.sub(" ", _TRAILING_TEXT.sub("", clause_template))
            if short
            else clause_template
        )
        clauses += filter(None, [_fill_clause(template, side, short=short)])
    return clauses


def _fill_clause(template: str, side: SideFindings, *, short: bool) -> str | None:
    """Fill in ``template`` with one system's metrics; return None if one of them is missing."""
    text = template
    for field in PLACEHOLDER.finditer(template):
        value = _format_placeholder(field, side, short=short)
        if value is None:
            return None
        text = text.replace(field[0], value, 1)
    return text


def _format_placeholder(field: re.Match[str], side: SideFindings, *, short: bool) -> str | None:
    """Return the text that replaces a template placeholder, or None if the value is missing."""
    name, noun = field.groups()
    if name == SYSTEM:
        return side.title
    if name == LEADER_REGION:
        return ", then ".join(side.leader_regions) or None
    value = metric_value(side, name)
    if value is None:
        return None
    if not noun:
        text = format_metric(name, value)
        return "0 ms" if text == NO_OUTAGE else text
    if noun == "time" and value in _TIMES:
        return _TIMES[int(value)]
    if value or noun == "time" or field.string[: field.start()].endswith(" of "):
        return f"{value:,.0f}" if short and noun != "time" else pluralize(value, noun)
    return "none" if short else f"no {noun}s"
