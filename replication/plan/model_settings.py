"""Applies the settings that a scenario gives a backend to a model based on that backend.

``[leaderless.dynamo]`` applies to ``like:cassandra``, unless the scenario also runs Dynamo itself.
Then the table belongs to that run, and must not replace the documented values of the model.
"""

from collections.abc import Mapping
from copy import deepcopy
from typing import Any

from replication.backends.models import models
from replication.backends.registry import LIKE, load_backend
from replication.plan.schema import ClusterSection
from replication.protocol import Family

Tables = Mapping[str, Any]  # of a scenario, not validated yet


def system_name(tables: Tables, family: str) -> str:
    """Return the system that the tables choose for a side."""
    default: str = getattr(ClusterSection(), family)
    return str(subtable(tables, "cluster").get(family, default))


def subtable(tables: object, *path: str) -> dict[str, Any]:
    """Return the table at ``path``; an empty one if that is missing or not a table."""
    for name in path:
        tables = tables.get(name) if isinstance(tables, Mapping) else None
    return tables if isinstance(tables, dict) else {}


def model_tables(tables: Tables) -> dict[tuple[str, str], str]:
    """Return the name of each chosen model by its side and the name of its backend."""
    chosen = {}
    for family in Family:
        name = system_name(tables, family).lower()
        model = models().get(name.removeprefix(LIKE)) if name.startswith(LIKE) else None
        if model is not None:
            chosen[family.value, load_backend(model.backend).name] = name
    return chosen


def inherit(tables: Tables, family: str, backend: str, model: str) -> dict[str, Any]:
    """Return a copy with the settings and ``when`` conditions of ``backend`` moved to ``model``.

    The model's own table takes precedence.
    """
    changed = deepcopy(dict(tables))
    expectations = changed.get("expect")
    listed = expectations if isinstance(expectations, list) else []
    for owner in (changed, *(subtable(expectation, "when") for expectation in listed)):
        side = subtable(owner, family)
        if subtable(side, backend) and isinstance(side.get(model, {}), dict):
            side[model] = {**side.pop(backend), **side.get(model, {})}
    return changed
