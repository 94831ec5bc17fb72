"""Finds metrics by name or path, and validates the templates that use them.

The answer of a scenario, the tables of a report, ``[[expect]]`` and ``results.db`` use the rows of
``catalogue``.

A path leads into ``SideFindings``, and ``analysis.metrics.lookup`` follows it. ``*`` selects every
element of a list: the metric is their maximum.

The answer of a scenario is a sentence template with metric names as placeholders, whose syntax is
in ``notes.toml``. ``analysis.headline`` fills in the template. Only ``{slow-request}``, the
threshold of a slow request, is filled in by the planner.

A metric whose name begins with ``fault-`` covers all faults; ``fault2-`` selects the second one.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import lru_cache

from replication.plan.metrics.catalogue import METRICS
from replication.plan.metrics.definition import (
    BY_REGION,
    DURING_FAULTS,
    READ,
    UNITS_NS,
    WRITE,
    Metric,
    MetricGroup,
    PreferredDirection,
    Unit,
    unit_of_path,
)
from replication.wording.suggestions import closest_name

__all__ = [
    "BY_REGION",
    "CONDITION",
    "DURING_FAULTS",
    "LEADER_REGION",
    "METRICS",
    "PER_SIDE_CLAUSE",
    "PLACEHOLDER",
    "READ",
    "SLOW_REQUEST",
    "SYSTEM",
    "WRITE",
    "Metric",
    "MetricGroup",
    "PreferredDirection",
    "Unit",
    "answer_template_errors",
    "find_metric",
    "metric_label",
    "metric_path",
    "metric_unit",
    "suggest_metric",
    "unit_ns",
]

_BY_NAME = {metric.name: metric for metric in METRICS}
_BY_PATH = {metric.path: metric for metric in reversed(METRICS)}  # the first of equal paths
_NUMBERED_FAULT = re.compile(r"fault([1-9][0-9]{0,3})-(.+)")  # "fault2-write-p50"
_WINDOW = re.compile(r"^windows\.(?:before|during|after)[^.]*")
_POSITION = re.compile(r"(?<=\.)(-1|[0-9]{1,9})(?=\.)")
_VIOLATIONS = re.compile(r"^findings\.([^.]+)\.violations$")


@lru_cache(maxsize=4096)
def find_metric(name: str) -> Metric | None:
    """Return the metric with this name or path, or None if there is no such metric.

    A path may have a list index where the catalogue has ``*``.
    """
    numbered = _NUMBERED_FAULT.fullmatch(name)
    if numbered and (of_all := _BY_NAME.get(f"fault-{numbered[2]}")):
        path, when = f"{DURING_FAULTS}_fault_{numbered[1]}", f"during fault {numbered[1]}"
        companion = of_all.companion.replace("fault-", f"fault{numbered[1]}-", 1)
        return replace(of_all.in_window(path, when), name=name, companion=companion)
    window = None if name in _BY_PATH else _WINDOW.match(name)
    if window and (template := _BY_PATH.get(_WINDOW.sub(DURING_FAULTS, name))):
        return template.in_window(window[0], _describe_window(window[0]))
    path = _POSITION.sub("*", name, count=1)
    other = path.removesuffix("_ms") + "_ns" if path.endswith("_ms") else path
    return _BY_NAME.get(name) or _BY_PATH.get(path) or _BY_PATH.get(other)


def _describe_window(path: str) -> str:
    """Return a phrase for a window's path, such as "during fault 2 on the minority side"."""
    period, _, rest = path.removeprefix("windows.").replace("_", " ").partition(" ")
    numbered = re.match(r"fault \d+", rest)
    when = f"{period} {numbered[0] if numbered else 'the fault'}"
    clients = rest[numbered.end() :].strip() if numbered else rest
    if not clients:
        return when
    return f"{when} on the {clients}" if clients.endswith(" side") else f"{when} in {clients}"


def metric_path(name: str) -> str:
    """Return the dotted path of the metric ``name`` in the findings; any other text unchanged."""
    metric = find_metric(name)
    return metric.path if metric is not None and metric.name == name else name


_AVAILABILITY_NAMES = ("availability", "uptime", "success-rate")


def suggest_metric(name: str) -> str:
    """Return a hint to append to the error message about an unknown metric."""
    if name.casefold() in _AVAILABILITY_NAMES:
        return "; did you mean 'writes-acknowledged' or 'reads-acknowledged'?"
    meant = closest_name(name, _BY_NAME)
    return f"; did you mean {meant!r}?" if meant else "; `replication settings measures` lists them"


def unit_ns(path: str) -> float:
    """Return the nanoseconds per unit of a metric, such as 1e6; 0 if it is not a duration."""
    tokens = metric_path(path).rpartition(".")[2].split("_")
    return next((UNITS_NS[token] for token in tokens if token in UNITS_NS), 0)


def metric_unit(name: str) -> Unit:
    """Return the unit of the metric with this name or path, which need not be in the catalogue."""
    metric = find_metric(name)
    return unit_of_path(name) if metric is None else metric.unit


def metric_label(name: str, thresholds_ns: Iterable[int] = ()) -> str:
    """Return the label of a metric, or ``name`` itself if it is not in the catalogue.

    For ``thresholds_ns``, see ``Metric.with_thresholds``.
    """
    metric = find_metric(name)
    if metric is None and name.endswith(".ok") and (fraction := find_metric(f"{name}_share")):
        return f"number of {fraction.label}"
    if metric is None:
        return _VIOLATIONS.sub(r"\1 violations", name)
    metric = metric.with_thresholds(thresholds_ns)
    position = _POSITION.search(name)
    if position is None:
        return metric.label
    noun = name.partition(".")[0].replace("_", " ").removesuffix("s")
    which = f"last {noun}" if position[0] == "-1" else f"{noun} {int(position[0]) + 1}"
    if metric.path.startswith(BY_REGION):
        return metric.label_for(region=which)
    return metric.label if position[0] == "0" else f"{metric.label} ({which})"


SYSTEM = "system"
LEADER_REGION = "leader-region"
SLOW_REQUEST = "{slow-request}"
PER_SIDE_CLAUSE = re.compile(r"\[([^\[\]]*)\]")
CONDITION = re.compile(r"\{if ([^{}]+)\} *")
PLACEHOLDER = re.compile(r"\{([^{}:]+)(?::([^{}]+))?\}")


def answer_template_errors(template: str) -> Iterator[str]:
    """Yield the errors in the answer template of a scenario."""
    tested = [name for names in CONDITION.findall(template) for name in names.split(" or ")]
    for name in tested:
        if find_metric(name) is None:
            yield f'"{name}" in {{if ...}} is not a metric{suggest_metric(name)}'
    template = CONDITION.sub("", template).replace(SLOW_REQUEST, "")
    outside = PER_SIDE_CLAUSE.sub("", template)
    if "[" in outside or "]" in outside:
        yield "the square brackets in the template do not match"
    for name, _ in PLACEHOLDER.findall(outside):
        yield f"{{{name}}} is outside brackets; enclose it in [...] to repeat it for each cluster"
    for name, _ in PLACEHOLDER.findall(template):
        if name not in (SYSTEM, LEADER_REGION) and find_metric(name) is None:
            yield f"{{{name}}} is not a metric{suggest_metric(name)}"
