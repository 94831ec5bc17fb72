"""Looks up and formats the metrics of a side.

A metric is addressed by a dotted path through the findings: field names, keys and positions::

    writes.p99_ms
    findings.durability.counts.lost
    failovers.0.write_outage_ms        (a position in a list; "failovers.count" is its length)
    failovers.*.write_outage_ms        (the greatest of all)
    failovers.0.steps.elected.after_fault_ns        (an element by its name)
    availability.writes_of_the_minority_during_fault_1.ok_share

"_" and "-" replace the spaces and dots of a name, and ``_ms`` gives a field that ends in ``_ns`` in
milliseconds. ``plan.metrics`` defines short names for common paths, and the headline syntax.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields, is_dataclass
from functools import cache
from statistics import median
from types import NoneType, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

from replication.analysis.checks import CHECKS
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.transactions.isolation import Level
from replication.plan.metrics import (
    MEASURES,
    Unit,
    find_measure,
    measure_path,
    suggest_measure,
    unit_ns,
)
from replication.plan.problems import closest
from replication.protocol import MILLISECOND_NS
from replication.wording import amounts

COUNT, GREATEST = "count", "*"
NO_OUTAGE = "no outage"
_NUMBERS = (int, float, bool)

_hints = cache(get_type_hints)  # needed for every expectation of every scenario


def measure_problem(path: str) -> str | None:
    """Return an error message for a metric name or path; None if it can resolve to a number.

    Keys of mappings are unknown before a run, except the names of checks.
    """
    kind: Any = SideFindings
    walked: list[str] = []
    parts = measure_path(path).split(".")
    if len(parts) == 1 and _field_name(parts[0], _hints(SideFindings)) is None:
        return f"unknown metric {path!r}{suggest_measure(path)}"
    for part in parts:
        kind = _without_none(kind)
        where = f"'{'.'.join(walked)}'" if walked else "the top level of the findings"
        if get_origin(kind) is list:
            element = get_args(kind)[0]
            named = isinstance(element, type) and "name" in _hints(element)
            if part not in (COUNT, GREATEST) and not named and not part.lstrip("-").isdigit():
                return f"{where} is a list: expected a position, '*' or '{COUNT}', not {part!r}"
            kind = int if part == COUNT else element
        elif get_origin(kind) is dict:
            checks = [check.name for check in CHECKS]
            if walked == ["findings"] and part not in checks:
                return f"{part!r} is not a check{_suggestion(part, checks)}"
            kind = get_args(kind)[1]
        elif is_dataclass(kind) and isinstance(kind, type):
            hints = _hints(kind)
            name = _field_name(part, hints)
            if name is None:
                return f"{where} has no field {part!r}{_suggestion(part, list(hints))}"
            kind = hints[name]
        else:
            return f"{where} is a single value; remove the rest of the path"
        walked.append(part)
    kind = _without_none(kind)
    if kind is Any or (isinstance(kind, type) and issubclass(kind, _NUMBERS)):
        return None
    return f"{path!r} is text or a group of metrics; expected the path of a number"


def _without_none(kind: Any) -> Any:
    if get_origin(kind) in (Union, UnionType):
        return next(member for member in get_args(kind) if member is not NoneType)
    return kind


def _suggestion(part: str, known: Sequence[str]) -> str:
    close = closest(part, known)
    return f"; did you mean {close!r}?" if close else f"; expected one of {', '.join(known)}"


def _field_name(part: str, known: Mapping[str, Any]) -> str | None:
    """Return the field named by ``part``, where ``x_ms`` also matches ``x_ns``."""
    if part in known:
        return part
    in_ns = f"{part.removesuffix('_ms')}_ns"
    return in_ns if part.endswith("_ms") and in_ns in known else None


@dataclass(slots=True)
class SeedMedians(SideFindings):
    """One side over several seeds: metrics are medians, all else is that of its worst run."""

    runs: Sequence[SideFindings] = ()


def over_seeds(runs: Sequence[SideFindings]) -> SideFindings:
    """Return the findings that summarise several runs of one side."""
    if len(runs) == 1:
        return runs[0]

    def gravity(run: SideFindings) -> tuple[bool, bool, int, int]:
        violated = sum(finding.verdict is Verdict.VIOLATED for finding in run.findings.values())
        return bool(run.problems), run.machine.too_busy, [*Verdict].index(run.verdict), violated

    worst = max(runs, key=gravity)
    return SeedMedians(**{f.name: getattr(worst, f.name) for f in fields(worst)}, runs=runs)


def measure(side: SideFindings, name: str) -> float | None:
    """Return the value of a metric, by name or path; None if this run does not have it."""
    if isinstance(side, SeedMedians):
        return median(per_seed) if (per_seed := values(side, name)) else None
    return _follow(side, measure_path(name).split("."))


def values(side: SideFindings, name: str) -> list[float]:
    """Return the value of a metric in each of the side's runs that has it."""
    runs = side.runs if isinstance(side, SeedMedians) else [side]
    return [value for run in runs if (value := measure(run, name)) is not None]


def is_lower_bound(side: SideFindings, name: str) -> bool:
    """Return whether the metric depends on censored samples, so its true value is greater."""
    group, _, statistic = measure_path(name).partition(".")
    lag = side.replication_lag
    return group == "replication_lag" and lag is not None and statistic in lag.lower_bounds


def row(side: SideFindings) -> dict[str, Any]:
    """Return the side's identity, verdict and every metric by name; durations are milliseconds."""
    result: dict[str, Any] = {"seed": side.seed, "side": side.family, "system": side.title}
    result["verdict"] = side.verdict.value
    for metric in MEASURES:
        value, unit = measure(side, metric.path), unit_ns(metric.path)
        result[metric.name] = value * unit / MILLISECOND_NS if value is not None and unit else value
    return result


def _follow(here: Any, parts: Sequence[str]) -> float | None:
    for number, part in enumerate(parts):
        if part == GREATEST:
            results = (_follow(item, parts[number + 1 :]) for item in here)
            return max((value for value in results if value is not None), default=None)
        here = _step(here, part)
        if here is None:
            return None
    return float(here) if isinstance(here, _NUMBERS) else None


def _step(here: Any, part: str) -> Any:
    if isinstance(here, list):
        if part == COUNT:
            return len(here)
        if not part.lstrip("-").isdigit():
            return next(
                (item for item in here if spelled(getattr(item, "name", "")) == spelled(part)), None
            )
        position = int(part)
        return here[position] if -len(here) <= position < len(here) else None
    if isinstance(here, Mapping):
        wanted = spelled(part)
        return next((value for name, value in here.items() if spelled(str(name)) == wanted), None)
    if not is_dataclass(here):
        return None
    name = _field_name(part, {field.name: None for field in fields(here)})
    if name is None:
        return None
    value = getattr(here, name)
    return value / 1e6 if name != part and value is not None else value


def spelled(name: str) -> str:
    """Return a name as it is spelled in a metric path."""
    return re.sub("[ .-]", "_", name)


_WRITTEN: Mapping[Unit, Callable[[float], str]] = {
    Unit.SHARE: amounts.share,
    Unit.COUNT: lambda value: amounts.count(round(value)),
    Unit.RATE: amounts.rate,
    Unit.BYTES: amounts.byte_count,
    Unit.NUMBER: amounts.number,
    Unit.LEVEL: lambda value: Level(int(value)).words,
}


def written(name: str, value: float | None) -> str:
    """Format the value of a metric, given by name or path, the same way for every report."""
    if value is None:
        return amounts.DASH
    metric = find_measure(name)
    if not value and metric is not None and metric.is_outage:
        return NO_OUTAGE
    if unit := unit_ns(name):
        return amounts.duration_ns(value * unit)
    if metric is None:
        return amounts.number(value) if value % 1 else amounts.count(round(value))
    return _WRITTEN[metric.unit](value)


def have_other_disks(sides: Iterable[SideFindings]) -> bool:
    """Return whether only some sides had simulated disks, making latencies incomparable."""
    return len({side.simulated_disks for side in sides}) > 1
