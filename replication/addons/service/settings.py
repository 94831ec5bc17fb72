"""Reads the settings of a cluster for applications, which may include those of its servers."""

from collections.abc import Mapping
from typing import Any

from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import read_settings, setting_names
from replication.plan.resolution.priority import check_priority
from replication.protocol import Backend


def split_settings(
    backend: Backend, name: str, chosen: Mapping[str, Any], nodes: int
) -> tuple[Any, dict[str, Any]]:
    """Return the backend's own settings, parsed, and the others if its servers take settings.

    Raises ConfigError, whose problems begin with ``name``, if the backend's settings are invalid.
    """
    is_open = backend.engine is not None and backend.engine.takes_server_settings
    declared = setting_names(backend.settings_type)
    others = {key: value for key, value in chosen.items() if is_open and key not in declared}
    own = {key: value for key, value in chosen.items() if key not in others}
    problems = Problems(name)
    settings = read_settings(backend, own, (), nodes, problems)
    check_priority(backend, settings, nodes, (), problems)
    problems.raise_if_any()
    return settings, others
