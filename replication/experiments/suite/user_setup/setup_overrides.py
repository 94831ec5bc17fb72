"""Applies a setup file to one variant of an experiment, and finds what the variant replaces.

If the file omits a key, the suite's value applies. But if that value, such as last-write-wins or
three nodes, would make the file invalid for a side, the default of a scenario applies instead.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from replication.backends.registry import load_backend
from replication.experiments.suite.definition.schema import ExperimentTable, VariantTable
from replication.experiments.suite.user_setup.setup_file import SetupFile, setup_settings
from replication.plan.load import scenario_tables
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import selected_models, subtable
from replication.plan.schema.reference import backend_reference_table, scenario_reference_tables
from replication.plan.units import toml_value
from replication.plan.workloads.operations import WorkloadKind
from replication.plan.zones import implied_regions, zone_names
from replication.protocol import Family

# The keys of [workload] whose meaning depends on its kind.
_KEYS_OF_KIND = (
    *("kind", "mix", "update", "read_before_write", "context", "transactions"),
    *("conflict_retries", "items_max", "atomic", "transfer", "check"),
)
# What a scenario means by omitting these keys.
_DEFAULTS = {"workload.kind": "register", "workload.keys.pick": "uniform"}
# The reference lists the defaults of these keys as examples.
_EXAMPLE_DEFAULTS = ("workload.mix", "workload.arrival.kind", "workload.arrival.spacing")
_CHOICES = ("run.side", *(f"cluster.{family}" for family in Family))  # of the systems that run


def setup_overrides(
    setup: SetupFile, experiment: ExperimentTable, variant: VariantTable
) -> list[str]:
    """Return the overrides that give a variant the setup, except for what its experiment keeps."""
    tables = scenario_tables(variant.scenario or experiment.scenario, experiment.set)
    workload = subtable(tables, "workload")
    kept = _kept_paths(setup, experiment, variant, workload)
    given = dict(setup.settings)
    # An experiment on regions keeps them, unless the setup's zones are in regions of their own.
    if (zones := given.get("cluster.zones")) and subtable(tables, "cluster").get("regions"):
        if given.get("cluster.regions") or len(implied_regions(zone_names(zones))) > 1:
            given.setdefault("cluster.regions", [])
        else:
            kept += ["cluster.zones", "cluster.regions", "cluster.round_trips"]
    settings = {}
    for path, value in given.items():
        if not any(f"{path}.".startswith(f"{prefix}.") for prefix in kept):
            settings[path] = value
    settings = _without_conflicting_keys(workload, settings) | settings
    return [f"{path}={toml_value(value)}" for path, value in settings.items()]


def _kept_paths(
    setup: SetupFile,
    experiment: ExperimentTable,
    variant: VariantTable,
    workload: Mapping[str, Any],
) -> list[str]:
    """Return the keys and tables that the setup must not change. ``workload`` is the variant's."""
    kept = [*experiment.keeps]
    kind = workload.get("kind", WorkloadKind.REGISTER)
    if kind == WorkloadKind.EXPLICIT:
        kept.append("workload")
    # The metrics of an experiment on sets or counters exist only for that data type.
    if kind != WorkloadKind.REGISTER:
        shared = {"conflict_retries"} & workload.keys()
        kept += (f"workload.{key}" for key in _KEYS_OF_KIND if key not in shared)
    elif setup.settings.get("workload.kind", kind) != kind and (
        "workload.kind" in kept or "workload.mix" in kept
    ):
        kept += (f"workload.{key}" for key in _KEYS_OF_KIND)
        if setup.settings.get("workload.arrival.kind") != "closed":
            kept.append("workload.arrival.think")
    if "workload.arrival.kind" in kept and _changes_arrival(workload, setup.settings):
        kept.append("workload.arrival")
    # The level of a request would take precedence over the settings that the variant needs.
    if variant.needs.w or variant.needs.r or variant.needs.reads:
        kept += ["workload.replicas", f"workload.consistency.{variant.side}"]
    return kept


def _changes_arrival(workload: Mapping[str, Any], settings: Mapping[str, Any]) -> bool:
    kind = subtable(workload, "arrival").get("kind")
    return bool(settings.get("workload.arrival.kind", kind) != kind)


def _without_conflicting_keys(
    workload: Mapping[str, Any], settings: Mapping[str, Any]
) -> dict[str, Any]:
    """Return an experiment's tables, by path, without the keys that ``settings`` makes invalid.

    For example, a closed loop has no rate, and a counter has no mix of gets and puts.
    """
    tables: dict[str, Any] = {}
    if settings.get("workload.kind", WorkloadKind.REGISTER) != WorkloadKind.REGISTER:
        tables["workload"] = {key: workload[key] for key in workload if key not in _KEYS_OF_KIND}
    if _changes_arrival(workload, settings):
        tables["workload.arrival"] = {}
    # A YCSB workload has its own distribution of keys.
    is_ycsb = settings.get("workload.kind", "").startswith("ycsb")
    keys = subtable(workload, "keys")
    if is_ycsb or ("workload.keys.pick" in settings and keys.keys() - {"count", "pick"}):
        tables["workload.keys"] = {"count": keys["count"]} if "count" in keys else {}
    return tables


def replaced_settings(
    setup: SetupFile, overrides: Sequence[str], plan: Plan, family: Family
) -> dict[str, str]:
    """Return the setup's settings that one side of a plan lacks, each with its value there or "".

    The settings of other systems don't count, and nor do those in the user's own ``overrides``.
    """
    system = load_backend(plan.backends[family].path).name
    models = selected_models(plan.scenario)
    keys = [override.partition("=")[0].strip() for override in overrides]
    replaced = {}
    for path, wanted in setup.settings.items():
        *table, name = path.split(".")
        if table[0] in tuple(Family):
            table[1] = models.get((table[0], table[1]), table[1])
            if table != [family, system]:
                continue
        if name in tuple(Family) and name != family:
            continue
        if any(f".{key}." in f".{path}." for key in keys):
            continue
        actual = subtable(plan.scenario, *table).get(name, _DEFAULTS.get(path))
        if path == "workload.read_before_write":
            actual = getattr(plan.workload, "reads_before_each_write", False)
        if actual != wanted:
            replaced[path] = "" if actual is None else toml_value(actual)
    return replaced


def added_settings(
    setup: SetupFile, overrides: Sequence[str], plan: Plan, family: Family
) -> dict[str, str]:
    """Return one side's settings that the user omitted, and that are not a scenario's defaults."""
    backend = load_backend(plan.backends[family].path)
    defaults = {}
    for table in (*scenario_reference_tables(), backend_reference_table(backend)):
        for key in table.keys:
            path = f"{table.path}.{key.name}".replace('"', "")
            if key.is_default or path in _EXAMPLE_DEFAULTS:
                defaults[path] = key.value
    given = [override.partition("=")[0].strip() for override in overrides]
    for path in setup.settings:
        side, _, rest = path.partition(".")
        # A model also takes the settings of its backend.
        given.append(rest.partition(".")[2] if side == family else path)
    if "clients" in subtable(plan.scenario, "workload"):
        given.append("workload.initial_clients")  # it has no effect then
    added = {}
    for path, value in setup_settings(plan.scenario).items():
        is_of_system = path.partition(".")[0] in tuple(Family)
        if path in _CHOICES or (is_of_system and not path.startswith(f"{family}.{backend.name}.")):
            continue
        if value != defaults.get(path) and not any(f".{key}." in f".{path}." for key in given):
            added[path] = toml_value(value)
    return added
