"""The tables of a scenario file as ``replication settings`` prints them: lines of such a file.

A key without a default is commented out and has an example.
"""

import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, fields
from enum import Enum
from functools import cache
from typing import Annotated, Any, Literal, get_args, get_origin, get_type_hints

from pydantic import BeforeValidator, create_model
from pydantic.fields import FieldInfo

from replication.plan.schema import Duration, ScenarioDocument, Section, entry
from replication.plan.units import fraction, percentile, toml_value
from replication.protocol import Backend, Settings

WIDTH = 99
ASSIGNMENT_WIDTH_MAX = 44  # of the column before the meanings


@dataclass(frozen=True, slots=True)
class Key:
    name: str
    value: Any  # the default, or an example
    is_set: bool  # whether ``value`` is the default
    meaning: str

    @property
    def assignment(self) -> str:
        """The key and its value, as in a file."""
        return f"{'' if self.is_set else '# '}{self.name} = {toml_value(self.value)}"


@dataclass(frozen=True, slots=True)
class Table:
    path: str  # "workload.arrival"; empty: the top of the file
    meaning: str
    keys: tuple[Key, ...]
    is_list: bool = False

    def lines(self) -> Iterator[str]:
        """Yield the table as in a file, with the meaning of each key."""
        heading = f"[[{self.path}]]" if self.is_list else f"[{self.path}]"
        rows = [(heading, self.meaning)] if self.path else []
        rows += [(each.assignment, each.meaning) for each in self.keys]
        column = max(len(left) for left, _ in rows if len(left) <= ASSIGNMENT_WIDTH_MAX)
        for left, meaning in rows:
            room = max(column, len(left))
            first, *more = textwrap.wrap(meaning, WIDTH - room - 6, break_on_hyphens=False)
            yield f"{left:{room}}  # {first}"
            yield from (f"{'':{room}}  #   {each}" for each in more)


def all_tables(backends: Iterable[Backend]) -> list[Table]:
    """Return the tables of a scenario file, and the settings of each backend."""
    ordered = sorted(backends, key=lambda each: (each.family, each.name))
    return [*scenario_tables(), *map(backend_table, ordered)]


def scenario_tables() -> list[Table]:
    """Return the tables of a scenario file without the settings of backends."""
    return list(_tables(ScenarioDocument, "", is_list=False))


@cache
def scenario_keys() -> tuple[str, ...]:
    """Return the path of every key of a scenario file in order: "run.seed", "fault[1].at"."""
    return tuple(
        f"{each.path}{'[1]' if each.is_list else ''}.{key.name}".removeprefix(".")
        for each in scenario_tables()
        for key in each.keys
    )


def _tables(model: type[Section], path: str, *, is_list: bool) -> Iterator[Table]:
    keys: list[Key] = []
    inner: list[Table] = []
    defaults = model.model_construct().model_dump(mode="json", by_alias=True, warnings=False)
    for name, key in keys_of(model).items():
        table = table_in(key.annotation)
        if table is not None and not key.examples:
            below = f"{path}.{name}" if path else name
            inner += _tables(table, below, is_list=get_origin(key.annotation) is list)
            continue
        value = key.examples[0] if key.examples else defaults[name]
        if value != {}:  # the settings of backends: see ``backend_table``
            meaning = _with_choices(key.description or "", key.annotation)
            keys.append(Key(name, value, not key.examples, meaning))
    if keys:
        words = (model.__doc__ or "").partition("\n")[0].partition(": ")[2]
        yield Table(path, words.rstrip(".").replace("``", ""), tuple(keys), is_list)
    yield from inner


def keys_of(model: type[Section]) -> dict[str, FieldInfo]:
    """Return the keys of a table by their names in a file."""
    return {field.alias or name: field for name, field in model.model_fields.items()}


def table_in(annotation: Any) -> type[Section] | None:
    """Return the table that a key has as its value, or in it, however deep."""
    if isinstance(annotation, type) and issubclass(annotation, Section):
        return annotation
    return next(filter(None, map(table_in, get_args(annotation))), None)


def backend_table(backend: Backend) -> Table:
    """Return the settings of a backend; of a model those that it sets, documented or fitted."""
    model, keys = backend.model, setting_keys(backend.settings_type)
    if model is None:
        return Table(f"{backend.family}.{backend.name}", backend.title, keys)
    source = dict.fromkeys(model.fitted, "fitted") | dict.fromkeys(model.documented, "documented")
    preset = tuple(
        Key(each.name, model.presets[each.name], True, f"{each.meaning} ({source[each.name]})")
        for each in keys
        if each.name in model.presets
    )
    return Table(f'{backend.family}."{backend.name}"', backend.title, preset)


def setting_keys(kind: type[Settings]) -> tuple[Key, ...]:
    return next((each.keys for each in _tables(settings_table(kind), "", is_list=False)), ())


_PERCENTAGE_PARSERS = {"fraction": fraction, "percentile": percentile}  # by unit of a setting


@cache
def settings_table(kind: type[Settings]) -> type[Section]:
    defaults, hints = kind(), get_type_hints(kind)
    keys: dict[str, Any] = {}
    for each in fields(kind):
        default = getattr(defaults, each.name)
        value = entry(default, each.metadata.get("meaning", ""), each.metadata.get("example"))
        is_duration = each.name.endswith("_ns")
        hint = Duration | None if is_duration else hints[each.name]
        if unit := each.metadata.get("unit"):
            hint = Annotated[hint, BeforeValidator(_PERCENTAGE_PARSERS[unit])]
        keys[each.name.removesuffix("_ns")] = (hint, value)
    return create_model(kind.__name__, __base__=Section, **keys)


def _with_choices(meaning: str, hint: Any) -> str:
    """Return ``meaning`` followed by the possible words, unless it names them all."""
    choices = list(_choices(hint))
    if all(each in meaning for each in choices):
        return meaning
    return f"{meaning} ({', '.join(choices)})"


def _choices(hint: Any) -> Iterator[str]:
    if isinstance(hint, type) and issubclass(hint, Enum):
        yield from (str(each.value) for each in hint)
    elif get_origin(hint) is Literal:
        yield from map(str, get_args(hint))
    else:
        for each in get_args(hint):
            yield from _choices(each)


_POSITION = re.compile(r"\[[0-9]+\]")


def part_of(tables: Sequence[Table], part: str) -> list[Table]:
    """Return the tables called ``part``, by their path or its end, and the tables inside them.

    If there is none, ``part`` is a key: return the tables that have it, with no other keys. It may
    be the path of a value as messages have it: "fault[2].at", "workload.mix.get".
    """
    part = _POSITION.sub("", part)
    named = [each.path for each in tables if f".{each.path}".endswith(f".{part}")]
    found = [
        each for each in tables if any(f"{each.path}.".startswith(f"{name}.") for name in named)
    ]
    return found or [
        Table(each.path, each.meaning, (key,), each.is_list)
        for each in tables
        for key in each.keys
        if _is_called(f"{each.path}.{key.name}".removeprefix("."), part)
    ]


def _is_called(key: str, part: str) -> bool:
    """Return whether ``part`` is the path of a key, the end of it, or leads into its value."""
    return f".{key}".endswith(f".{part}") or part.startswith(f"{key}.")
