"""The scenario reference that ``replication settings`` prints, formatted as a scenario file.

A key without a default is commented out and shown with an example value. A table's explanation
is the docstring of its class after the first line, so those docstrings are written for users.
"""

import inspect
import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, fields, replace
from enum import Enum
from functools import cache
from typing import Annotated, Any, Literal, get_args, get_origin, get_type_hints

from pydantic import BeforeValidator, create_model
from pydantic.fields import FieldInfo

from replication.node.knobs import knob_names
from replication.plan.schema.simulation import ScenarioDocument, SwarmLimits, SwarmProfile
from replication.plan.schema.tables import Duration, Section, schema_field
from replication.plan.units import parse_fraction, parse_percentile, toml_value
from replication.protocol import Backend, Settings
from replication.wording.phrases import join_names
from replication.wording.prose import HEADING, WIDTH_MAX

ASSIGNMENT_SHARE_MAX = 0.42  # of the width, for the ``key = value`` column left of the descriptions


@dataclass(frozen=True, slots=True)
class ReferenceKey:
    name: str
    value: Any  # the default, or an example
    is_default: bool  # whether ``value`` is the default
    description: str

    @property
    def assignment(self) -> str:
        """The key and its value as a line of TOML."""
        return f"{'' if self.is_default else '# '}{self.name} = {toml_value(self.value)}"


@dataclass(frozen=True, slots=True)
class ReferenceTable:
    path: str  # "workload.arrival"; empty for the top level
    description: str
    keys: tuple[ReferenceKey, ...]
    is_list: bool = False
    explanation: str = ""  # in the format of ``wrap_prose``

    def is_named(self, part: str) -> bool:
        """Return whether ``part`` is the table's path or its end, with or without list indexes."""
        return f".{self.path}".endswith(f".{_LIST_INDEX.sub('', part)}")

    def lines(self, width: int = WIDTH_MAX) -> Iterator[str]:
        """Yield the table as lines of TOML, with each key's description as a comment."""
        heading = f"[[{self.path}]]" if self.is_list else f"[{self.path}]"
        rows = [(heading, self.description)] if self.path else []
        rows += [(key.assignment, key.description) for key in self.keys]
        column_max = int(width * ASSIGNMENT_SHARE_MAX)
        column = max((len(left) for left, _ in rows if len(left) <= column_max), default=0)
        for left, meaning in rows:
            first, *more = textwrap.wrap(meaning, width - column - 6, break_on_hyphens=False)
            if len(left) > column and (more or len(f"{left}  # {first}") > width):
                yield left
                left = ""
            yield f"{left:{column}}  # {first}"
            yield from (f"{'':{column}}  #   {line}" for line in more)


def markdown_reference(tables: Iterable[ReferenceTable]) -> str:
    """Return a Markdown section for each table, with its keys and its explanation."""
    blocks = []
    for table in tables:
        blocks.append(f"### `{table.path}`" if table.path else "### Top-level keys")
        blocks.append("\n".join(["```toml", *table.lines(), "```"]))
        if table.explanation:
            blocks.append(markdown_explanation(table.explanation))
    return "\n\n".join(blocks)


def markdown_explanation(text: str) -> str:
    """Return an explanation as Markdown for a section of the third level."""
    return HEADING.sub(r"#### \1", text).replace("``", "`").strip("\n")


def _explanation(documented: type) -> str:
    return inspect.cleandoc(documented.__doc__ or "").partition("\n\n")[2]


def all_reference_tables(backends: Iterable[Backend]) -> list[ReferenceTable]:
    """Return the reference for all tables of a scenario file, including backend settings."""
    ordered = sorted(backends, key=lambda backend: (backend.family, backend.name))
    return [*scenario_reference_tables(), *map(backend_reference_table, ordered)]


def scenario_reference_tables() -> list[ReferenceTable]:
    """Return the reference for all tables of a scenario file, excluding backend settings."""
    return list(schema_reference_tables(ScenarioDocument))


@cache
def scenario_keys() -> tuple[str, ...]:
    """Return the paths of all keys that a scenario can have, such as "run.seed"."""
    return tuple(
        f"{table.path}{'[1]' if table.is_list else ''}.{key.name}".removeprefix(".")
        for table in scenario_reference_tables()
        for key in table.keys
    )


def schema_reference_tables(
    model: type[Section], path: str = "", *, is_list: bool = False
) -> Iterator[ReferenceTable]:
    """Yield the reference for the table ``model`` at ``path``, and then for its subtables."""
    keys: list[ReferenceKey] = []
    inner: list[ReferenceTable] = []
    defaults = model.model_construct().model_dump(mode="json", by_alias=True, warnings=False)
    inherited = schema_fields(SwarmLimits) if model is SwarmProfile else {}  # listed in [swarm]
    for name, key in schema_fields(model).items():
        if name in inherited:
            continue
        table = nested_section_type(key.annotation)
        if table is not None and not key.examples:
            below = f"{path}.{name}" if path else name
            inner += schema_reference_tables(
                table, below, is_list=get_origin(key.annotation) is list
            )
            continue
        value = key.examples[0] if key.examples else defaults[name]
        # Pydantic turns the default 100 of a float into 100.0.
        if isinstance(value, float) and value == key.default:
            value = key.default
        if value != {}:  # the settings of backends: see ``backend_reference_table``
            meaning = _append_choices(key.description or "", key.annotation)
            keys.append(ReferenceKey(name, value, not key.examples, meaning))
    if keys:
        description = (model.__doc__ or "").partition("\n")[0].partition(": ")[2]
        description = description.rstrip(".").replace("``", "")
        yield ReferenceTable(path, description, tuple(keys), is_list, _explanation(model))
    yield from inner


def schema_fields(model: type[Section]) -> dict[str, FieldInfo]:
    """Return the fields of a schema class, keyed by the names that a scenario file uses."""
    return {field.alias or name: field for name, field in model.model_fields.items()}


def nested_section_type(annotation: Any) -> type[Section] | None:
    """Return the ``Section`` type in a key's annotation, at any depth; None if there is none."""
    if isinstance(annotation, type) and issubclass(annotation, Section):
        return annotation
    return next(filter(None, map(nested_section_type, get_args(annotation))), None)


def backend_reference_table(backend: Backend) -> ReferenceTable:
    """Return the reference table that documents the settings of a backend.

    For a model of a real database, the table lists only the settings that the model presets. Each
    is marked as documented or as fitted.
    """
    model, keys = backend.model, setting_keys(backend.settings_type)
    if model is None:
        path, explanation = f"{backend.family}.{backend.name}", _explanation(backend.settings_type)
        return ReferenceTable(path, backend.title, keys, explanation=explanation)
    source = dict.fromkeys(model.fitted, "fitted") | dict.fromkeys(model.documented, "documented")
    preset = tuple(
        ReferenceKey(
            key.name, model.presets[key.name], True, f"{key.description} ({source[key.name]})"
        )
        for key in keys
        if key.name in model.presets
    )
    return ReferenceTable(f'{backend.family}."{backend.name}"', backend.title, preset)


def describe_setting_values(kind: type[Settings], name: str) -> str:
    """Return what a setting of the class ``kind`` accepts, such as "true or false"."""
    hints = get_type_hints(kind)
    is_duration = name not in hints
    hint = hints[f"{name}_ns" if is_duration else name]
    types = get_args(hint) or (hint,)
    values = [f'"{value}"' for value in _allowed_values(hint)]
    if not values:
        values = ["a duration"] if is_duration else [v for t in types for v in _VALUES.get(t, ())]
    if getattr(kind(), f"{name}_ns" if is_duration else name) is None:
        values.append('"none"')
    return join_names(values, None, "or")


_VALUES = {bool: ("true", "false"), int: ("a whole number",), float: ("a number",), str: ("text",)}


def setting_keys(kind: type[Settings]) -> tuple[ReferenceKey, ...]:
    """Return the documented settings of the class ``kind``, which are all but its knobs."""
    knobs = knob_names(kind)
    tables = schema_reference_tables(settings_schema(kind))
    keys = next((table.keys for table in tables), ())
    return tuple(key for key in keys if key.name not in knobs)


_PERCENTAGE_PARSERS = {"fraction": parse_fraction, "percentile": parse_percentile}  # by unit


@cache
def settings_schema(kind: type[Settings]) -> type[Section]:
    defaults, hints = kind(), get_type_hints(kind)
    keys: dict[str, Any] = {}
    for setting in fields(kind):
        default = getattr(defaults, setting.name)
        value = schema_field(
            default, setting.metadata.get("meaning", ""), setting.metadata.get("example")
        )
        is_duration = setting.name.endswith("_ns")
        hint = Duration | None if is_duration else hints[setting.name]
        if unit := setting.metadata.get("unit"):
            hint = Annotated[hint, BeforeValidator(_PERCENTAGE_PARSERS[unit])]
        keys[setting.name.removesuffix("_ns")] = (hint, value)
    return create_model(kind.__name__, __base__=Section, **keys)


def _append_choices(meaning: str, hint: Any) -> str:
    """Return ``meaning`` followed by the allowed values, unless it already names them all."""
    choices = list(_allowed_values(hint))
    if all(choice in meaning for choice in choices):
        return meaning
    return f"{meaning} ({', '.join(choices)})"


def _allowed_values(hint: Any) -> Iterator[str]:
    if isinstance(hint, type) and issubclass(hint, Enum):
        yield from (str(member.value) for member in hint)
    elif get_origin(hint) is Literal:
        yield from map(str, get_args(hint))
    else:
        for argument in get_args(hint):
            yield from _allowed_values(argument)


_LIST_INDEX = re.compile(r"\[[0-9]+\]")


def select_tables(tables: Sequence[ReferenceTable], part: str) -> list[ReferenceTable]:
    """Return the tables whose path equals or ends in ``part``, and their subtables.

    If there are none, ``part`` is taken as a key: return the tables that have it, reduced to that
    key. It may be a path as shown in error messages: "fault[2].at", "workload.mix.get".
    """
    part = _LIST_INDEX.sub("", part)
    # A table such as [simulation] has only subtables, so it is not among ``tables``.
    named = [part, *(table.path for table in tables if table.is_named(part))]
    matches = [
        table for table in tables if any(f"{table.path}.".startswith(f"{name}.") for name in named)
    ]
    return matches or [
        replace(table, keys=(key,))
        for table in tables
        for key in table.keys
        if _matches_key_path(f"{table.path}.{key.name}".removeprefix("."), part)
    ]


def _matches_key_path(key: str, part: str) -> bool:
    """Return whether ``part`` is the path of ``key``, a suffix of it, or a path into its value."""
    return f".{key}".endswith(f".{part}") or part.startswith(f"{key}.")
