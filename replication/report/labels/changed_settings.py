"""Finds the scenario settings in which the variants of a scenario differ."""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path

from replication.analysis.findings import RunFindings
from replication.errors import ConfigError
from replication.plan.load import PLAN_FILE
from replication.plan.units import toml_value

DEFAULT = "default"  # the value of a setting that a variant does not set
# These keys change how a run is reported or repeated, not what it does.
_IGNORED = ("title", "question", "answer", "remark", "measures", "expect", "moment", "run.seed")


def changed_settings(runs: Mapping[str, RunFindings]) -> dict[str, dict[str, str]]:
    """Map each variant's name to its values of the settings that differ between the variants.

    ``runs`` has one run of each variant. The settings are read from the plans in the runs'
    directories; if one is missing, no differences are known.
    """
    try:
        settings = {name: read_settings(run) for name, run in runs.items()}
    except ConfigError:
        return {name: {} for name in runs}
    paths = dict.fromkeys(path for values in settings.values() for path in values)
    varied = [path for path in paths if len({v.get(path) for v in settings.values()}) > 1]
    # A sweep aims the faults of leaderless-only runs at the nodes that another run's faults hit.
    varied = [path for path in varied if not _is_pinned_target(path, runs)]
    return {
        name: {path: values.get(path, DEFAULT) for path in varied}
        for name, values in settings.items()
    }


def _is_pinned_target(path: str, runs: Mapping[str, RunFindings]) -> bool:
    pinned = [f"{path}=" in run.again for run in runs.values()]
    return path.endswith(".target") and any(pinned) and not all(pinned)


def has_recorded_settings(run: RunFindings) -> bool:
    """Return whether a run has its plan, which a large suite of 0.10.0 did not keep."""
    return run.folder is not None and (Path(run.folder) / PLAN_FILE).exists()


def read_settings(run: RunFindings) -> dict[str, str]:
    """Return the settings that a stored run's scenario states, by their paths.

    Raises ConfigError if the run's plan cannot be read.
    """
    if run.folder is None:
        raise ConfigError([f"{run.name} was not stored, so its settings are unknown"])
    path = Path(run.folder) / PLAN_FILE
    try:
        return dict(_flatten(json.loads(path.read_text(encoding="utf-8"))["scenario"]))
    except OSError as error:
        problem = error.strerror
    except (ValueError, KeyError, TypeError):
        problem = "expected a plan in JSON"
    raise ConfigError([f"cannot read the run's settings from {path}: {problem}"])


def _flatten(value: object, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield the path and value of each setting, as ``--set`` takes them."""
    if path in _IGNORED:
        return
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield from _flatten(item, f"{path}.{key}" if path else key)
    elif isinstance(value, list) and all(isinstance(item, Mapping) for item in value):
        for number, item in enumerate(value, 1):
            yield from _flatten(item, f"{path}[{number}]")
    else:
        yield path, value if isinstance(value, str) else toml_value(value)
