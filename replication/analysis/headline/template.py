"""The headline of a run: the scenario's answer template, filled in with the metrics of each side.

``plan.metrics`` defines the template syntax. A side that lacks a metric is left out of the
brackets that name it.
"""

import re
from collections.abc import Iterable, Iterator, Mapping

from replication.analysis.findings import SideFindings
from replication.analysis.headline.availability import (
    no_outage,
    outage_metrics,
    partial_availability,
)
from replication.analysis.headline.caveats import caveats
from replication.analysis.headline.losses import counted, with_loss_kinds
from replication.analysis.metrics.lookup import (
    NO_OUTAGE,
    have_other_disks,
    measure,
    values,
    written,
)
from replication.plan.metrics import (
    EACH_SIDE,
    FIELD,
    LEADER_REGION,
    SYSTEM,
    find_measure,
    metrics_in,
)

BUSY = "This machine was too busy: latencies and success rates are unreliable."
CONTROL = "Control run, without faults:"
_NEVER_HIDDEN = ("write-outage", "lost-writes", "lost-updates", "lww-discarded", "stale-reads")
_SENTENCES = re.compile(r"(?<=\.) ")
_JOINED = re.compile(r", | and | or ")  # marks a compound clause
_AFTER_SYSTEM = re.compile(r"(?<=\{system\})[^{]+(?=\{)")
_AFTER_ALL = re.compile(r"[^{}]*$")
_TIMES = {1: "once", 2: "twice"}


def answer(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Return the headline in one or a few sentences; empty if the run supports no statement.

    A side whose run failed is left out of the template, and its error is reported first.
    """
    failures = [
        f"{side.title} failed to run: {side.problems[0]}."
        for side in sides.values()
        if side.problems
    ]
    sides = {name: side for name, side in sides.items() if not side.problems}
    template = with_loss_kinds(template, sides.values())
    if any(side.machine.too_busy for side in sides.values()):
        data_sentences = [
            sentence for sentence in _SENTENCES.split(template) if _is_about_data(sentence)
        ]
        template = " ".join([*data_sentences, BUSY])
    if have_other_disks(sides.values()):
        template = " ".join(
            sentence for sentence in _SENTENCES.split(template) if not _is_timed(sentence)
        )
    filled = _filled(template, sides) if template else ""
    partial = partial_availability(template, sides)
    sentences = [*failures, *([filled] if filled else []), *partial, *caveats(template, sides)]
    sentences += _hidden_by_medians(sides.values())
    if sentences and any(side.control for side in sides.values()):
        sentences.insert(0, CONTROL)
    return " ".join(sentences)


def _hidden_by_medians(sides: Iterable[SideFindings]) -> Iterator[str]:
    """Yield data loss and outages that occurred with too few seeds to show in the median."""
    for side in sides:
        for metric in filter(None, map(find_measure, _NEVER_HIDDEN)):
            per_seed = values(side, metric.name)
            if any(per_seed) and not round(measure(side, metric.name) or 0):
                yield (
                    f"{side.title}, {metric.label}: up to {written(metric.name, max(per_seed))} "
                    f"in {sum(map(bool, per_seed))} of {len(per_seed)} seeds."
                )


def _is_about_data(sentence: str) -> bool:
    """Return whether all metrics in the sentence are independent of the machine's speed."""
    metrics = [find_measure(name) for name, _ in FIELD.findall(sentence) if name != SYSTEM]
    return all(metric is not None and metric.is_of_data for metric in metrics)


def _is_timed(sentence: str) -> bool:
    """Return whether the sentence contains a latency metric."""
    metrics = [find_measure(name) for name, _ in FIELD.findall(sentence) if name != SYSTEM]
    return any(metric is not None and metric.is_latency for metric in metrics)


def _filled(template: str, sides: Mapping[str, SideFindings]) -> str:
    """Fill in the template, dropping the sentences whose metrics no side has."""
    sentences = []
    for sentence in _SENTENCES.split(template):
        text = sentence
        outages = outage_metrics(sentence)
        # A side without an outage gets its own sentence instead of "unavailable for 0 ms".
        unaffected = {
            name: side
            for name, side in sides.items()
            if outages and all(measure(side, outage.name) == 0 for outage in outages)
        }
        only_outages = len(outages) == len(metrics_in(sentence))
        subjects = {
            name: s for name, s in sides.items() if not (only_outages and name in unaffected)
        }
        for part in EACH_SIDE.findall(sentence):
            clauses = _clauses(part, subjects)
            if not clauses:
                break
            text = text.replace(f"[{part}]", ("; " if _JOINED.search(part) else ", ").join(clauses))
        else:
            sentences.append(text[:1].upper() + text[1:])
        sentences += (no_outage(side, outages, template) for side in unaffected.values())
    return " ".join(sentences)


def _clauses(part: str, sides: Mapping[str, SideFindings]) -> list[str]:
    """Return one clause for each side that has all the metrics in ``part``.

    The second clause is shortened if that is unambiguous: "Raft lost 0 of 505 acknowledged writes,
    Dynamo 16 of 498".
    """
    clauses: list[str] = []
    for side in sides.values():
        short = bool(clauses) and not _JOINED.search(part)
        template = _AFTER_SYSTEM.sub(" ", _AFTER_ALL.sub("", part)) if short else part
        clauses += filter(None, [_clause(template, side, short=short)])
    return clauses


def _clause(words: str, side: SideFindings, *, short: bool) -> str | None:
    """Return ``words`` with every field filled in; None if the side lacks a metric."""
    text = words
    for field in FIELD.finditer(words):
        value = _value(field, side, short=short)
        if value is None:
            return None
        text = text.replace(field[0], value, 1)
    return text


def _value(field: re.Match[str], side: SideFindings, *, short: bool) -> str | None:
    """Return the text for a template field; None if the side lacks its value."""
    name, noun = field.groups()
    if name == SYSTEM:
        return side.title
    if name == LEADER_REGION:
        return ", then ".join(side.leader_regions) or None
    value = measure(side, name)
    if value is None:
        return None
    if not noun:
        text = written(name, value)
        return "0 ms" if text == NO_OUTAGE else text
    if noun == "time" and value in _TIMES:
        return _TIMES[int(value)]
    if value or noun == "time" or field.string[: field.start()].endswith(" of "):
        return f"{value:,.0f}" if short and noun != "time" else counted(value, noun)
    return "none" if short else f"no {noun}s"
