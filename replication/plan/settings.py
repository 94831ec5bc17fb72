"""The backends of a scenario and their settings, each checked by the backend's own type."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields
from typing import Any, TypeAlias

from replication.backends.registry import backend_path, on_side
from replication.errors import ConfigError
from replication.plan.model import BackendChoice
from replication.plan.placement import with_placement
from replication.plan.problems import Path, Problems, path_text
from replication.plan.reference import settings_table
from replication.plan.schema import Document
from replication.plan.validation import read_table
from replication.promises import Promises
from replication.protocol import Backend, Family, Settings

FindBackend: TypeAlias = Callable[[str], Backend]


@dataclass(frozen=True, slots=True)
class Chosen:
    """The backend chosen for a side, with its validated settings and its guarantees."""

    choice: BackendChoice
    backend: Backend
    promises: Promises


def read_backends(
    document: Document, problems: Problems, find: FindBackend
) -> dict[Family, Chosen]:
    """Return the backend of each side, if it can be found.

    A side that does not run is not validated: if its backend is invalid, the default backend
    is used instead.
    """
    chosen: dict[Family, Chosen] = {}
    for family in Family:
        if document.run.side in (None, family):
            backend = _read_backend(document, family, problems, find)
        else:
            backend = _read_backend(document, family, Problems(""), find) or _read_backend(
                Document(), family, problems, find
            )
        if backend is not None:
            chosen[family] = backend
    return chosen


def _read_backend(
    document: Document, family: Family, problems: Problems, find: FindBackend
) -> Chosen | None:
    """Return the backend of one side.

    Settings of other backends are checked too, since ``--set cluster.leader=...`` may choose these.
    But they need not fit the number of nodes, and neither need those of a side that does not run.
    """
    runs = document.run.side in (None, family) and problems.sound(("cluster", "nodes"))
    tables: dict[str, dict[str, Any]] = dict(getattr(document, family.value))
    name: str = getattr(document.cluster, family.value)
    backend, chosen = _find(name, family, ("cluster", family.value), problems, find), None
    if backend is not None:
        path: Path = (family.value, backend.name)
        members = document.cluster.nodes if runs else None
        own: Mapping[str, Any] = tables.pop(backend.name, {})
        if runs:
            names = setting_names(backend.settings_type)
            own = with_placement(document, family, own, names, path, problems)
        settings = read_settings(backend, own, path, members, problems)
        if settings is not None:
            choice = BackendChoice(name, backend_path(on_side(name, family)), settings)
            promises = backend.promises(settings, document.cluster.nodes)
            chosen = Chosen(choice, backend, promises)
    for other, table in tables.items():
        other_backend = _find(other, family, (family.value, other), problems, find)
        if other_backend is not None:
            read_settings(other_backend, table, (family.value, other), None, problems)
    return chosen


def _find(
    name: str, family: Family, path: Path, problems: Problems, find: FindBackend
) -> Backend | None:
    if not problems.sound(path):
        return None
    try:
        backend = find(on_side(name, family))
    except ConfigError as error:
        for problem in error.problems:
            problems.add(path, problem)
        return None
    if backend.family is not family:
        problems.add(path, f'"{name}" is a {backend.family} backend, expected a {family} backend')
        return None
    return backend


def setting_names(kind: type[Settings]) -> dict[str, str]:
    """Return the fields of settings by their names in a scenario."""
    return {setting.name.removesuffix("_ns"): setting.name for setting in fields(kind)}


def read_settings(
    backend: Backend, table: Mapping[str, Any], path: Path, members: int | None, problems: Problems
) -> Any | None:
    """Return the settings of a backend in ``table``; see ``read_fields``."""
    presets = backend.model.presets if backend.model else {}
    return read_fields(backend.settings_type, {**presets, **table}, path, members, problems)


def read_fields(
    kind: type[Settings],
    table: Mapping[str, Any],
    path: Path,
    members: int | None,
    problems: Problems,
) -> Any | None:
    """Return the settings in ``table``; if they are wrong, report problems and return None.

    ``members`` is the number of nodes, None if unknown.
    """
    parsed = read_table(settings_table(kind), table, problems.at(*path))
    settings = kind(**{name: getattr(parsed, key) for key, name in setting_names(kind).items()})
    errors = [
        error
        for error in (() if members is None else settings.problems(members))
        # An unreadable setting has its default here, so conflicts with it mean nothing.
        if all(problems.sound((*path, word)) for word in re.findall(r"\w+", error))
    ]
    for error in errors:
        if re.split(r"\W", error)[0] in setting_names(kind):
            problems.add_sentence(path, path_text((*path, error)))
        else:  # the error is about the backend as a whole
            problems.add(path, error)
    return settings if problems.sound(path) else None
