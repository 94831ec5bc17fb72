"""Validates the tables of a file and turns pydantic errors into readable messages."""

import json
from collections.abc import Iterator, Mapping
from copy import deepcopy
from datetime import date, time
from math import isfinite
from typing import Any, TypeVar

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from replication.plan.problems import (
    Path,
    Problems,
    closest,
    key_called,
    one_of,
    path_text,
    unknown_key,
)
from replication.plan.reference import keys_of, scenario_keys, table_in
from replication.plan.schema import ScenarioDocument, Section, form_of
from replication.plan.units import shown

T = TypeVar("T", bound=Section)

_KINDS = {
    "string_type": "text",
    "int_type": "a whole number",
    "int_from_float": "a whole number",
    "float_type": "a number",
    "bool_type": "true or false",
    "dict_type": "a table",
    "model_type": "a table",
    "list_type": "a list",
}


def read_document(raw: Mapping[str, Any], problems: Problems) -> ScenarioDocument:
    """Return a whole scenario file; see ``read_table``."""
    return read_table(ScenarioDocument, raw, problems)


def read_table(kind: type[T], raw: Mapping[str, Any], here: Problems) -> T:
    """Return the table with the valid values of ``raw`` and defaults for the others.

    Every error is added to ``here``, whose paths are relative to the table.
    """
    valid = deepcopy(dict(raw))
    for place, value in list(_odd_values(valid, ())):
        here.add(place, f"{shown(value)} cannot be used here, expected text or a number")
        _prune(valid, place, a_table=False)
    reported = False
    while True:
        try:
            return kind.model_validate_json(json.dumps(valid))
        except ValidationError as error:
            details = error.errors(include_url=False)
        tables = deepcopy(valid)
        for detail in details:
            if reported:  # Pruning made the rest of this table invalid, so remove it too.
                valid.pop(str(detail["loc"][0]), None)
                continue
            place = _path_in(tables, detail["loc"])
            if detail["type"] == "missing":
                place = (*place, detail["loc"][-1])
            _complain(kind, place, detail, here)
            _prune(valid, place, a_table=detail["type"] == "model_type")
        reported = True


def _odd_values(value: Any, path: Path) -> Iterator[tuple[Path, Any]]:
    """Yield values that TOML allows and a scenario cannot use: dates, times, nan and inf."""
    if isinstance(value, dict):
        for key, item in value.items():
            yield from _odd_values(item, (*path, key))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _odd_values(item, (*path, index))
    elif isinstance(value, date | time) or (isinstance(value, float) and not isfinite(value)):
        yield path, value


def _path_in(tables: Any, location: tuple[int | str, ...]) -> Path:
    """Return the path of a pydantic error in the file, without the tags of union members."""
    path: list[str | int] = []
    current = tables
    for part in location:
        inside = part in current if isinstance(current, dict) else isinstance(current, list)
        if inside and isinstance(part, int if isinstance(current, list) else str):
            path.append(part)
            current = current[part]
    return tuple(path)


def _prune(tables: Any, path: Path, a_table: bool) -> None:
    """Remove the value at ``path`` or the list containing it; listed tables keep their index."""
    last = len(path) - 1
    while not a_table and isinstance(path[last], int):
        last -= 1
    for part in path[:last]:
        try:
            tables = tables[part]
        except (KeyError, IndexError):
            return  # it was removed before
    if isinstance(tables, dict):
        tables.pop(path[last], None)
    else:
        tables[path[last]] = {}


def _complain(kind: type[Section], place: Path, detail: ErrorDetails, here: Problems) -> None:
    """Report a pydantic error."""
    name, value, of_scenario = path_text(place), detail["input"], kind is ScenarioDocument
    is_list = any(key.startswith(f"{name}[1].") for key in scenario_keys())
    if detail["type"] == "extra_forbidden":
        _complain_of_key(kind, place, here)
    elif of_scenario and isinstance(value, dict) and is_list:
        here.add(place, f"expected a list of tables; write [[{name}]] with double brackets")
    elif of_scenario and name in ("leader", "leaderless"):
        message = f'{shown(value)} is not a table of settings; did you mean "cluster.{name}"?'
        here.add(place, message)
    else:
        here.add(place, _complaint(detail["type"], detail.get("ctx", {}), value))


def _complaint(kind: str, context: Mapping[str, Any], value: object) -> str:
    match kind:
        case "value_error":
            return str(context["error"])
        case "enum" | "literal_error":
            expected = str(context["expected"]).replace("'", '"')
            meant = closest(value, expected.split('"')[1::2]) if isinstance(value, str) else None
            hint = f"; did you mean {one_of([meant])}?" if meant else f", expected {expected}"
            return f"{shown(value)} is unknown{hint}"
        case "greater_than_equal":
            return f"{shown(value)} is too small, expected {_limit(context['ge'])} or more"
        case "less_than_equal":
            return f"{shown(value)} is too large, expected at most {_limit(context['le'])}"
        case "string_too_short":
            return "empty, expected text"
        case "missing":
            return "missing"
        case "union_tag_invalid":
            expected = context["expected_tags"].replace("', '", " or ").strip("'")
        case _ if kind in _KINDS:
            expected = _KINDS[kind]
        case _:
            return f"{shown(value)} cannot be used here ({kind.replace('_', ' ')})"
    form = "a boolean" if isinstance(value, bool) else form_of(value)
    it = "" if isinstance(value, dict) else f"{shown(value)} is "
    return f"{it}{form}, expected {expected}"


def _limit(value: float) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)


def _complain_of_key(kind: type[Section], place: Path, here: Problems) -> None:
    *parents, key = place
    if kind is ScenarioDocument and key != "kind":  # many tables have a kind
        nearby = [path for path in scenario_keys() if parents and path.startswith(f"{parents[0]}.")]
        elsewhere = key_called(str(key), nearby) or key_called(str(key), scenario_keys())
        if elsewhere is not None:
            here.add(place, f'unknown key; did you mean "{elsewhere}"?')
            return
    for part in parents:
        if isinstance(part, str):
            inner = table_in(keys_of(kind)[part].annotation)
            assert inner is not None, "the parent of a key is a table"
            kind = inner
    here.add(place, unknown_key(str(key), list(keys_of(kind))))
    meant = closest(str(key), keys_of(kind))
    if meant is not None:
        here.excuse((*parents, meant))
