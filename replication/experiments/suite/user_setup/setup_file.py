"""Reads a user's scenario file as the setup of a suite, as in ``compare failover mine.toml``."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from replication.errors import ConfigError
from replication.plan.load import (
    apply_abbreviated_overrides,
    scenario_tables,
)
from replication.plan.problems import Problems
from replication.plan.resolution.model_settings import (
    move_settings_to_model,
    selected_models,
    subtable,
)
from replication.plan.scenario import read_scenario
from replication.plan.schema.parsing import read_document
from replication.plan.setup_tables import flatten_settings, split_setup
from replication.protocol import Family


@dataclass(frozen=True, slots=True)
class SetupFile:
    """What a suite takes from a scenario file."""

    source: str  # as the command line names it
    settings: Mapping[str, Any]  # by their paths, as for ``--set``
    systems: Mapping[str, str]  # by side
    side: str  # the only side that runs; "" for both
    unused: Sequence[str]  # the parts that the suite has its own of, such as "faults"
    has_expectations: bool = False


def read_setup_file(source: str, overrides: Sequence[str], sides: Sequence[str]) -> SetupFile:
    """Return the setup in a scenario file; raise ConfigError if it is invalid or empty.

    ``overrides`` and ``sides`` are those of the command line, which may make the setup valid.
    """
    written = _read_tables(source)
    tables, unused = split_setup(written)
    settings = dict(flatten_settings(tables, ""))
    if not settings:
        expected = "expected [cluster], [workload] or a system's settings"
        raise ConfigError([f"{source} has no setup for a suite, {expected}"])
    _validate(tables, source, overrides, sides)
    systems = {}
    for family in Family:
        if name := settings.pop(f"cluster.{family}", None):
            systems[family.value] = name
    side = settings.pop("run.side", "")
    return SetupFile(source, settings, systems, side, unused, bool(written.get("expect")))


def setup_settings(tables: Mapping[str, Any]) -> dict[str, Any]:
    """Return those of a scenario's settings that belong to a setup, by their paths."""
    return dict(flatten_settings(split_setup(dict(tables))[0], ""))


def _read_tables(source: str) -> dict[str, Any]:
    """Return the tables of a scenario or of its variant, with known keys and valid types."""
    tables = scenario_tables(source)
    problems = Problems(source)
    document = read_document(tables, problems)
    problems.raise_if_any()
    if choices := [f"{source}:{table.name}" for table in document.variant if not table.apart]:
        problem = f"{source} has variants, and a suite runs on one setup"
        raise ConfigError([f"{problem}; select one of {', '.join(choices)}"])
    return tables


def _validate(
    tables: dict[str, Any], source: str, overrides: Sequence[str], sides: Sequence[str]
) -> None:
    """Raise ConfigError if a setup is invalid both by itself and with ``overrides``."""
    arrival = subtable(tables, "workload", "arrival")
    if arrival.get("kind") != "closed":
        arrival = {"kind": "open", "rate": "1/s", **arrival}
    run = {**tables["run"], "side": str(sides[0])} if len(sides) == 1 else tables["run"]
    workload = {**tables["workload"], "arrival": arrival}
    complete = {**tables, "title": source, "question": source, "run": run, "workload": workload}
    # The experiments report the errors of the overrides themselves.
    overridden, _ = apply_abbreviated_overrides(complete, overrides)
    errors = []
    for scenario in (complete, overridden):
        for (family, backend), model in selected_models(scenario).items():
            scenario = move_settings_to_model(scenario, family, backend, model)
        try:
            read_scenario(scenario, source, source)
        except ConfigError as error:
            errors.append(error)
        else:
            return
    raise errors[0]
