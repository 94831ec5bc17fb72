"""The parts of a scenario file that a report takes as its setup: the cluster and the workload."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.plan.load import (
    find_suite,
)
from replication.plan.resolution.model_settings import (
    subtable,
)
from replication.plan.schema.tables import expand_update_method
from replication.protocol import Family

_SETUP_TABLES = ("cluster", "leader", "leaderless", "workload", "simulation")
_SETUP_KEYS_OF_RUN = ("side", "operation_timeout", "slow_request", "operations_max")
# The keys of these tables are separate settings. Any other table, such as a mix, is one value.
_GROUPS = ("workload.arrival", "workload.keys", "workload.update", "workload.consistency")
_UNUSED_PARTS = {
    "fault": "faults",
    "expect": "expectations",
    "measures": "metrics",
    "accept": "accepted risks",
    "answer": "answer",
    "trace": "trace",
    "variant": "variants",
    "moment": "moments",
    "swarm": "[swarm]",
}


def split_sources(names: Sequence[str]) -> tuple[list[str], str]:
    """Return the suite or the scenarios to run, and the scenario with the suite's setup or ""."""
    suites = [name for name in names if find_suite(name)]
    if len(names) == 2 and len(suites) == 1:
        [setup] = (name for name in names if name not in suites)
        return suites, setup
    return [*names], ""


def split_setup(tables: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Return the tables that describe a setup, and the names of the other parts."""
    setup = {name: dict(subtable(tables, name)) for name in _SETUP_TABLES}
    unused = [name for key, name in _UNUSED_PARTS.items() if tables.get(key)]
    setup["run"] = {}
    for key, value in subtable(tables, "run").items():
        if key in _SETUP_KEYS_OF_RUN:
            setup["run"][key] = value
        else:
            unused.append(f"run.{key}")
    # These loads have a schedule of their own, which the suite's faults would not match.
    workload = setup["workload"]
    if workload.get("kind") == "explicit":
        workload.clear()
        unused.append("explicit workload")
    if subtable(workload, "arrival").get("kind") == "steps":
        del workload["arrival"]
        unused.append("load in steps")
    if "update" in workload:
        workload["update"] = expand_update_method(workload["update"])
    if workload.pop("slices", None) is not None:
        unused.append("workload.slices")
    return setup, unused


def flatten_settings(table: Mapping[str, Any], parent: str) -> Iterator[tuple[str, Any]]:
    """Yield the path and the value of each setting."""
    for key, value in table.items():
        path = f"{parent}.{key}" if parent else key
        if isinstance(value, dict) and (parent in ("", "simulation", *Family) or path in _GROUPS):
            yield from flatten_settings(value, path)
        else:
            yield path, value
