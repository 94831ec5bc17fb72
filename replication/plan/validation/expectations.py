"""Reads and validates the ``[[expect]]`` tables of a scenario."""

from collections.abc import Callable, Collection, Iterator
from typing import Any

from replication.plan.metrics import metric_path, metric_unit, unit_ns
from replication.plan.model import Expectation
from replication.plan.problems import Problems, did_you_mean, format_path
from replication.plan.quantity import Quantity
from replication.plan.resolution.backend_settings import (
    FindBackend,
    find_backend,
    read_settings,
    setting_names,
)
from replication.plan.resolution.priority import with_resolved_priority
from replication.plan.schema.tables import Bound, Document, ExpectTable, Section, WhenTable
from replication.plan.units import NANOSECONDS_PER_UNIT
from replication.plan.validation.sections import SelectedBackends
from replication.protocol import Family

_BOUND_KEYS = ("below", "above", "equals")


def read_expectations(
    document: Document,
    problems: Problems,
    backends: SelectedBackends,
    known_checks: Collection[str] | None,
    measure_problem: Callable[[str], str | None] | None,
    find: FindBackend,
) -> tuple[Expectation, ...]:
    """Validate the ``[[expect]]`` tables, and return the expectations that apply to this run.

    A table for both sides (leader and leaderless) gives two expectations. A table whose ``when``
    condition is not met gives none, but its errors are still added to ``problems``.
    """
    expectations: list[Expectation] = []
    for index, table in enumerate(document.expect):
        here = problems.at("expect", index)
        if not here.is_valid():
            continue
        when = table.when or WhenTable()
        applies = matches_when_condition(when, document, here.at("when"), backends, find)
        has_metric = table.measure is not None and table.check is None
        error = measure_problem(table.measure or "") if measure_problem and has_metric else None
        # The unit of a bound is unknown unless the metric is valid.
        bounds = {} if error else dict(_parse_bounds(table, here))
        given = [name for name in _BOUND_KEYS if getattr(table, name) is not None]
        if (table.check is None) == (table.measure is None):
            what = "neither is set" if table.check is None else "both are set"
            here.add((), f"expected either `check` or `measure`, but {what}")
        elif table.check is not None:
            for name in given:
                here.add(name, "applies only to a metric, not to a check")
            if known_checks is not None and table.check not in known_checks:
                names = sorted(known_checks)
                hint = did_you_mean(table.check, names) or "; `replication checks` lists them"
                here.add("check", f'"{table.check}" is not a check{hint}')
        elif table.measure is not None:
            if table.verdict is not None:
                here.add("verdict", "applies only to a check, not to a metric")
            if not given:
                here.add((), "the metric has no bound, expected below, above or equals")
            if "equals" in given and len(given) > 1:
                here.add("equals", "`equals` cannot be combined with `below` or `above`")
            if error is not None:
                here.add("measure", error)
        if applies and here.is_valid():
            verdict = (table.verdict or "valid") if table.check is not None else None
            place = format_path(("expect", index))
            expectations += [
                Expectation(place, side, table.check, verdict, table.measure, **bounds)
                for side in Family
                if table.side in (side, "both")
            ]
    return tuple(expectations)


def _parse_bounds(table: ExpectTable, here: Problems) -> Iterator[tuple[str, float]]:
    """Yield each bound that is set, with its key, converted to the unit of the metric."""
    metric = table.measure or ""
    for name in _BOUND_KEYS:
        value: Bound | None = getattr(table, name)
        if isinstance(value, str):
            try:
                bound = Quantity.parse(value, metric_unit(metric))
            except ValueError as error:
                here.add(name, str(error))
            else:
                yield name, bound.amount / (unit_ns(metric) or 1)
        elif value and _lacks_duration_unit(metric, value):
            here.add(name, f'{value:g} has no unit, write "{value:g}s" or "{value:g}ms"')
        elif value is not None:
            yield name, float(value)


def _lacks_duration_unit(measure: str, value: float) -> bool:
    """Return whether a bound on a duration metric, given by name and not by path, needs a unit.

    A bare number of at least 1,000,000 (1 ms) is accepted as nanoseconds, the unit in which the
    metric is stored.
    """
    is_named = metric_path(measure) != measure
    return is_named and unit_ns(measure) == 1 and value < NANOSECONDS_PER_UNIT["ms"]


def matches_when_condition(
    when: WhenTable,
    document: Document,
    here: Problems,
    backends: SelectedBackends,
    find: FindBackend,
) -> bool:
    """Return whether the scenario's workload and backend settings match the ``when`` condition."""
    applies = _matches_values(document.workload, when.workload)
    for family in Family:
        chosen = backends.get(family)
        for name, table in getattr(when, family.value).items():
            if chosen is None or name != chosen.backend.name:
                if other := find_backend(name, family, (family, name), here, find):
                    read_settings(other, table, (family, name), None, here)
                applies = False
                continue
            resolved = with_resolved_priority(document, chosen.backend, table)
            wanted = read_settings(chosen.backend, resolved, (family, name), None, here)
            names = setting_names(chosen.backend.settings_type)
            applies &= wanted is not None and all(
                getattr(wanted, names[key]) == getattr(chosen.choice.settings, names[key])
                for key in table
            )
    return applies


def _matches_values(actual: Any, expected: Any) -> bool:
    """Return whether ``actual`` equals ``expected``, ignoring keys that ``expected`` omits."""
    if not isinstance(actual, Section) or not isinstance(expected, Section):
        return bool(actual == expected)
    names = expected.model_fields_set
    return all(_matches_values(getattr(actual, name), getattr(expected, name)) for name in names)
