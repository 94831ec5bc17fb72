"""Finds settings of a scenario that have no effect, and formats the warnings."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from replication.backends.registry import load_backend
from replication.history import OperationKind
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import Tables, subtable
from replication.promises import Promises
from replication.protocol import Family
from replication.wording.notes import Note

UNUSED_SETTING = "unused-setting"  # a kind of note
_READ_LEVEL_SETTINGS = ("default_read", "read")  # behind ``Promises.read_level``


class SettingPath(NamedTuple):
    """The location of a backend setting in a scenario, such as ``leaderless.dynamo.w``."""

    family: str
    system: str
    name: str


def configured_setting_paths(tables: Tables) -> list[SettingPath]:
    """Return the path of every backend setting that the scenario ``tables`` set."""
    return [
        SettingPath(family.value, system, name)
        for family in Family
        for system in subtable(tables, family)
        for name in subtable(tables, family, system)
    ]


def unused_settings(plan: Plan) -> dict[SettingPath, str]:
    """Return the settings that have no effect on this plan, each with the reason."""
    unused = {}
    for path in configured_setting_paths(plan.scenario):
        if reason := _unused_reason(plan, path):
            unused[path] = reason
    return unused


def used_settings(plans: Iterable[Plan]) -> set[SettingPath]:
    """Return the settings that have an effect on at least one of the plans."""
    return {
        path
        for plan in plans
        for path in configured_setting_paths(plan.scenario)
        if not _unused_reason(plan, path)
    }


def unused_setting_warnings(unused: Mapping[SettingPath, str]) -> list[Note]:
    """Format warnings about ``unused`` settings, grouping those with the same table and reason."""
    grouped: dict[tuple[str, str], list[str]] = {}
    for path, reason in unused.items():
        grouped.setdefault((_format_table_header(path.family, path.system), reason), []).append(
            path.name
        )
    notes = []
    for (table, reason), names in grouped.items():
        verb = "has" if len(names) == 1 else "have"
        text = f"{', '.join(names)} in {table} {verb} no effect: {reason}."
        notes.append(Note(UNUSED_SETTING, text))
    return notes


def _format_table_header(family: str, system: str) -> str:
    return f'[{family}."{system}"]' if ":" in system else f"[{family}.{system}]"


def _unused_reason(plan: Plan, path: SettingPath) -> str | None:
    family = Family(path.family)
    if family not in plan.families:
        return f"the {family.adjective} cluster does not run"
    choice = plan.backends[family]
    backend = load_backend(choice.path)
    if path.system != backend.name:
        table = _format_table_header(family, backend.name)
        return f"this run uses {choice.name}, which takes its settings from {table}"
    if path.name == "priority" and backend.engine is not None and backend.engine.site is not None:
        return "an attached cluster keeps its leader"
    promises = backend.promises(choice.settings, len(plan.nodes))
    overridden = dict(_overridden_by_workload(plan, family, promises))
    return overridden.get(path.name) or backend.unused(choice.settings).get(path.name)


def _overridden_by_workload(
    plan: Plan, family: Family, promises: Promises
) -> Iterator[tuple[str, str]]:
    """Yield (setting name, reason) for each backend default that all requests override."""
    kinds = plan.workload.operation_kinds
    if family in plan.update_kinds:
        kinds = kinds - {OperationKind.PUT} | {plan.update_kinds[family]}
    reads = _overriding_workload_keys(plan, family, kinds & {OperationKind.GET})
    writes = _overriding_workload_keys(plan, family, kinds - {OperationKind.GET})
    if reads and promises.read_level:
        yield from ((name, f"{reads} overrides it") for name in _READ_LEVEL_SETTINGS)
    if reads and promises.n:
        yield "r", f"{reads} overrides it"
    # A compare-and-set is committed to W replicas at every level but ALL.
    if writes and promises.n and OperationKind.COMPARE_AND_SET not in kinds:
        yield "w", f"{writes} overrides it"


def _overriding_workload_keys(plan: Plan, family: Family, kinds: set[OperationKind]) -> str:
    """Describe the keys that set a level or R or W for all ``kinds``; "" if any has none."""
    keys = []
    for kind in sorted(kinds):
        if count := plan.replicas(family, kind):
            keys.append(f"workload.replicas.{kind} = {count}")
        elif level := plan.consistency(family, kind):
            keys.append(f'workload.consistency.{family}.{kind} = "{level}"')
        else:
            return ""
    return " with ".join(keys)
