"""Reads and validates the ``[[expect]]`` tables of a scenario."""

from collections.abc import Callable, Collection, Iterator
from typing import Any

from replication.plan.check import Backends
from replication.plan.metrics import (
    is_fraction,
    measure_path,
    unit_ns,
)
from replication.plan.model import Expectation
from replication.plan.problems import Problems, hint_at, path_text
from replication.plan.schema import (
    Bound,
    Document,
    ExpectTable,
    Section,
    WhenTable,
)
from replication.plan.settings import read_settings, setting_names
from replication.plan.units import NANOSECONDS, duration_ns, percentage
from replication.protocol import Family

_BOUNDS = ("below", "above", "equals")


def read_expectations(
    document: Document,
    problems: Problems,
    backends: Backends,
    known_checks: Collection[str] | None,
    measure_problem: Callable[[str], str | None] | None,
) -> tuple[Expectation, ...]:
    """Return the expectations that apply, one per side; report errors in all of them."""
    expectations: list[Expectation] = []
    for index, table in enumerate(document.expect):
        here = problems.at("expect", index)
        if not here.sound():
            continue
        applies = _applies(table.when or WhenTable(), document, here.at("when"), backends)
        bounds = dict(_bounds(table, here))
        given = [name for name in _BOUNDS if getattr(table, name) is not None]
        if (table.check is None) == (table.measure is None):
            what = "neither is set" if table.check is None else "both are set"
            here.add((), f"expected either check or measure, but {what}")
        elif table.check is not None:
            for name in given:
                here.add(name, "applies only to a metric, not to a check")
            if known_checks is not None and table.check not in known_checks:
                names = sorted(known_checks)
                hint = hint_at(table.check, names) or f", expected one of {', '.join(names)}"
                here.add("check", f'"{table.check}" is not a check{hint}')
        elif table.measure is not None:
            if table.verdict is not None:
                here.add("verdict", "applies only to a check, not to a metric")
            if not given:
                here.add((), "the metric has no bound, expected below, above or equals")
            if "equals" in given and len(given) > 1:
                here.add("equals", "cannot be combined with below or above")
            error = measure_problem(table.measure) if measure_problem else None
            if error is not None:
                here.add("measure", error)
        if applies and here.sound():
            verdict = (table.verdict or "valid") if table.check is not None else None
            place = path_text(("expect", index))
            expectations += [
                Expectation(place, side, table.check, verdict, table.measure, **bounds)
                for side in Family
                if table.side in (side, "both")
            ]
    return tuple(expectations)


def _bounds(table: ExpectTable, here: Problems) -> Iterator[tuple[str, float]]:
    """Yield the bounds as numbers; durations and percentages get the unit of the metric."""
    for name in _BOUNDS:
        value: Bound | None = getattr(table, name)
        if isinstance(value, str) and is_fraction(table.measure or ""):
            try:
                yield name, percentage(value)
            except ValueError as error:
                here.add(name, str(error))
        elif isinstance(value, str):
            unit = unit_ns(table.measure or "")
            if not unit:
                here.add(name, f'"{value}" is text, expected a number')
                continue
            try:
                yield name, duration_ns(value) / unit
            except ValueError as error:
                here.add(name, str(error))
        elif value and _is_bare_duration(table.measure or "", value):
            here.add(name, f'{value:g} has no unit, write "{value:g}s" or "{value:g}ms"')
        elif value is not None:
            yield name, float(value)


def _is_bare_duration(measure: str, value: float) -> bool:
    """Return whether the bound of a duration metric, given by name, lacks its unit.

    A bare number of at least 1,000,000 (1 ms) is accepted as nanoseconds, the unit of the metric's
    path.
    """
    return measure_path(measure) != measure and unit_ns(measure) == 1 and value < NANOSECONDS["ms"]


def _applies(when: WhenTable, document: Document, here: Problems, backends: Backends) -> bool:
    """Return whether the scenario has all the values in ``when``."""
    applies = _has(document.workload, when.workload)
    for family in Family:
        chosen = backends.get(family)
        for name, table in getattr(when, family.value).items():
            if chosen is None or name != chosen.backend.name:
                applies = False
                continue
            wanted = read_settings(chosen.backend, table, (family, name), None, here)
            names = setting_names(chosen.backend.settings_type)
            applies &= wanted is not None and all(
                getattr(wanted, names[key]) == getattr(chosen.choice.settings, names[key])
                for key in table
            )
    return applies


def _has(found: Any, wanted: Any) -> bool:
    """Return whether ``found`` matches ``wanted``; in tables, only keys set in ``wanted`` count."""
    if not isinstance(found, Section) or not isinstance(wanted, Section):
        return bool(found == wanted)
    names = wanted.model_fields_set
    return all(_has(getattr(found, name), getattr(wanted, name)) for name in names)
