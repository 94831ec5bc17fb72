"""Plans the runs of a parameter sweep: one per combination of values, scenario variant and seed.

A run has up to two sides: the leader-based and the leaderless cluster. If two combinations give one
side the same plan, that side would produce the same result twice, so it runs only for the first.
``replication.experiments.batch.sharing`` then gives that result to the others.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from replication.analysis.metrics.control import control_run_name
from replication.backends.models import load_models
from replication.backends.registry import LIKE, load_backend
from replication.experiments.batch.runs import (
    CONTROL_OVERRIDE,
    SYSTEM_OVERRIDES,
    PlannedRun,
    format_reproduce_command,
    load_scenario,
    renamed,
)
from replication.history import OperationKind
from replication.plan.drivers import PLAIN_CLIENT, is_product, lacks_health_checks
from replication.plan.load import effective_overrides
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import subtable
from replication.plan.scenario import Scenario, require_used_settings
from replication.plan.unique_keys import (
    UNIQUE_KEYS,
    lacks_version_reports,
    may_default_to_unique_keys,
    running_systems,
)
from replication.plan.units import toml_value
from replication.protocol import Family
from replication.wording.suggestions import same_name

_VARIANT = "variant"  # the key of a scenario's own variant among the swept values


@dataclass(frozen=True, slots=True)
class Variant:
    """A scenario with one combination of the swept setting values applied."""

    scenario: Scenario  # named after the values
    values: Mapping[str, object]
    run_by: Mapping[Family, int]  # for each side the number of the variant that runs it


def as_value_list(values: object) -> list[object]:
    """Return the values to try for one setting; a string or a mapping is a single value."""
    if isinstance(values, Iterable) and not isinstance(values, str | Mapping):
        return list(values)
    return [values]


def expand_variants(
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    families: Sequence[str],
) -> list[Variant]:
    """Return one variant of the scenario ``source`` for each combination of setting values.

    ``values`` maps the path of each setting to the values to try. Raises ConfigError for the first
    invalid combination.
    """
    result: list[Variant] = []
    loaded = [*_load_combinations(source, overrides, values, families)]
    systems = {system for scenario, _ in loaded for system in running_systems(scenario.plan)}
    needs_unique_keys = lacks_version_reports(systems)
    needs_plain_client = lacks_health_checks(systems)
    for as_loaded, chosen in loaded:
        scenario = _with_unique_keys(as_loaded, families) if needs_unique_keys else as_loaded
        if needs_plain_client:
            scenario = with_plain_client(scenario, families)
        run_by = {}
        for family in scenario.plan.sides(families):
            wanted = plan_for_side(scenario.plan, family)
            same = (
                number
                for number, earlier in enumerate(result)
                if family in earlier.run_by
                and plan_for_side(earlier.scenario.plan, family) == wanted
            )
            run_by[family] = next(same, len(result))
        result.append(Variant(scenario, chosen, run_by))
    return result


def _with_unique_keys(scenario: Scenario, families: Sequence[str]) -> Scenario:
    """Return the scenario with the default keys of a system that does not report its versions.

    If one system of a sweep needs those keys, all get them, so that they have the same workload.
    """
    if not may_default_to_unique_keys(scenario.plan):
        return scenario
    changed = load_scenario(scenario.source, [*scenario.overrides, UNIQUE_KEYS], families)
    return renamed(changed, scenario.plan.name)


def with_plain_client(scenario: Scenario, families: Sequence[str]) -> Scenario:
    """Give the plain client to a variant that runs only protocols, and that states no route.

    A protocol gets it next to a product of another variant, as it does next to that of its own.
    """
    plan = scenario.plan
    if plan.drivers or "route" in plan.scenario.get("workload", ()):
        return scenario
    if any(is_product(load_backend(plan.backends[side].path)) for side in plan.sides(families)):
        return scenario
    changed = load_scenario(scenario.source, [*scenario.overrides, PLAIN_CLIENT], families)
    return renamed(changed, plan.name)


def _load_combinations(
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    families: Sequence[str],
) -> Iterator[tuple[Scenario, dict[str, object]]]:
    varied = [path for path, tried in values.items() if len(tried) > 1]
    for combination in product(*values.values()):
        chosen = dict(zip(values, combination, strict=True))
        changes = [*overrides, *(_format_override(*setting) for setting in chosen.items())]
        label = _label_values({path: chosen[path] for path in varied})
        changes += _defaults_next_to_model(source, changes, values, chosen, families)
        scenario = load_scenario(source, changes, families)
        names = scenario.variants
        for name in names:
            variant = load_scenario(f"{source}:{name}", changes, families)
            named = _rename_scenario(variant, label, has_several_variants=len(names) > 1)
            yield named, {_VARIANT: name, **chosen}
        if not names:
            yield _rename_scenario(scenario, label, has_several_variants=False), chosen


def _defaults_next_to_model(
    source: str,
    overrides: Sequence[str],
    values: Mapping[str, Sequence[object]],
    chosen: Mapping[str, object],
    families: Sequence[str],
) -> list[str]:
    """Return the overrides that give a database its own defaults if its model runs too.

    Our adapters have other defaults than the products, such as QUORUM for Cassandra. A model has
    the product's, so the two would answer different questions. The scenario's values stay.
    """
    added = []
    for path, system in chosen.items():
        family = SYSTEM_OVERRIDES.get(path, path)
        if family not in SYSTEM_OVERRIDES.values():
            continue
        for name, model in load_models().items():
            if not (model.database and same_name(str(system), [model.database.name])):
                continue
            if same_name(LIKE + name, [*map(str, values[path])]):
                tables = load_scenario(source, overrides, families).plan.scenario
                given = subtable(tables, family, model.database.name)
                for key, value in model.database.defaults.items():
                    if key not in given:
                        added.append(f"{family}.{model.database.name}.{key}={toml_value(value)}")
    if not added:
        return []
    # The workload may override a default, which would then be refused.
    effective = effective_overrides(load_scenario(source, [*overrides, *added], families))
    return [override for override in added if override in effective]


def _format_override(path: str, value: object) -> str:
    full_path = f"cluster.{path}" if path in SYSTEM_OVERRIDES.values() else path
    return f"{full_path}={toml_value(value) if isinstance(value, Mapping | list) else value}"


def _rename_scenario(scenario: Scenario, label: str, *, has_several_variants: bool) -> Scenario:
    if not label:
        return scenario
    base, _, variant = scenario.plan.name.partition(":")
    name = f"{base}:{variant} {label}" if has_several_variants else f"{base}:{label}"
    return renamed(scenario, name)


def plan_for_side(plan: Plan, family: Family) -> Plan:
    """Return ``plan`` without the fields that cannot affect the cluster of type ``family``."""
    choice = plan.backends[family]
    promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
    clients = plan.clients_of(family, promises)
    if family is Family.LEADER:
        clients = tuple(replace(client, local_nodes=()) for client in clients)
    return replace(
        plan,
        name="",
        title="",
        answer="",
        expectations=(),
        scenario={},
        clients=clients,
        drivers={},
        room=plan.room,
        backends={family: plan.backends[family]},
        levels={family: plan.levels.get(family, {})},
        update_kinds={family: plan.update_kinds.get(family, OperationKind.PUT)},
        model_changes={family: plan.model_changes.get(family, {})},
    )


def _shared_side_labels(variants: Sequence[Variant], family: Family) -> dict[int, str]:
    """Return the label of each run of a side that several variants share, by its variant's number.

    It has the values that those variants have in common, and not all of the side's runs.
    """
    sharing: dict[int, list[Mapping[str, object]]] = {}
    for variant in variants:
        if family in variant.run_by:
            sharing.setdefault(variant.run_by[family], []).append(variant.values)
    everyone = [values for members in sharing.values() for values in members]
    labels = {}
    for number, members in sharing.items():
        common = {}
        for path, value in members[0].items():
            is_common = all(other.get(path) == value for other in members)
            if is_common and any(other.get(path) != value for other in everyone):
                common[path] = value
        labels[number] = _label_values(common)
    counts = Counter(labels.values())
    for number, members in sharing.items():
        if len(members) == 1:
            del labels[number]
        elif counts[labels[number]] > 1:
            names = dict.fromkeys(str(values.get(_VARIANT, "")) for values in members)
            labels[number] = f"{'/'.join(names)} {labels[number]}".strip()
    return labels


def _label_values(values: Mapping[str, object]) -> str:
    """Return a label such as "sloppy w=1"."""
    words = []
    for path, value in values.items():
        words.append(str(value) if path == _VARIANT else f"{path.rpartition('.')[2]}={value}")
    return " ".join(words)


def plan_runs(
    command: str,
    families: Sequence[str],
    sweep_variants: Sequence[Variant],
    seeds: Sequence[int] | None = None,
) -> list[PlannedRun]:
    """Return the runs of a sweep: one for each variant and seed, with the key (variant, seed).

    If ``seeds`` is None, each variant uses its scenario's seed. A run leaves out the leader-based
    or the leaderless cluster if an earlier variant runs that cluster with the same plan. A variant
    with no cluster left is one of the ``duplicates`` of an earlier run. ``command`` is the one that
    reproduces a run, with ``families`` as its sides; all but "simulate" use real processes.
    Raises ConfigError if none of the runs uses one of the settings.
    """
    runs: list[PlannedRun] = []
    positions: dict[tuple[int, int], int] = {}
    require_used_settings([variant.scenario for variant in sweep_variants])
    shared = {family: _shared_side_labels(sweep_variants, family) for family in Family}
    for number, variant in enumerate(sweep_variants):
        labels = {family.value: own[number] for family, own in shared.items() if number in own}
        sides = tuple(family for family, run_by in variant.run_by.items() if run_by == number)
        shared_sides = {
            family.value: sweep_variants[run_by].scenario.plan.name
            for family, run_by in variant.run_by.items()
            if run_by != number
        }
        plan = replace(variant.scenario.plan, side_labels=labels, shared_sides=shared_sides)
        scenario = replace(variant.scenario, plan=plan)
        for seed in [plan.seed] if seeds is None else seeds:
            command_line = format_reproduce_command(command, scenario, families, str(seed))
            group = None
            if Family.LEADERLESS in sides:
                group = _target_source(sweep_variants, number), seed
            real, key = command != "simulate", (number, seed)
            run = PlannedRun(scenario, seed, sides, command_line, real, key=key, group=group)
            if sides:
                positions[key] = len(runs)
                runs.append(run)
            else:
                last = positions[max(variant.run_by.values()), seed]
                runs[last] = replace(runs[last], duplicates=(*runs[last].duplicates, run))
    return runs


def _target_source(variants: Sequence[Variant], number: int) -> int:
    """Return the variant whose run chooses the nodes for the leaderless faults of a variant.

    Only a run with both sides tells which leaderless node corresponds to the leader. The run with
    the variant's own leader-based side is preferred, because others may differ in their nodes.
    """
    complete = [n for n, each in enumerate(variants) if each.run_by == dict.fromkeys(Family, n)]
    leader = variants[number].run_by.get(Family.LEADER)
    if leader is not None and leader in complete:
        return leader
    return next((n for n in complete if variants[n].scenario.plan.faults), number)


def plan_control_runs(planned_runs: Sequence[PlannedRun]) -> list[PlannedRun]:
    """Return a control run (the same run without faults) for each planned run that has faults."""
    controls = []
    for run in planned_runs:
        plan = run.scenario.plan
        families = (*run.families, *plan.shared_sides)
        if any(family in fault.targets for fault in plan.faults for family in families):
            controls.append(_control_run(run))
    return controls


def _control_run(run: PlannedRun) -> PlannedRun:
    source, overrides, plan = run.scenario.source, run.scenario.overrides, run.scenario.plan
    scenario = load_scenario(source, [*overrides, CONTROL_OVERRIDE], plan.families)
    shared_sides = {family: control_run_name(name) for family, name in plan.shared_sides.items()}
    scenario = replace(scenario, plan=replace(scenario.plan, shared_sides=shared_sides))
    return replace(
        run,
        scenario=renamed(scenario, control_run_name(plan.name)),
        reproduce_command=f"{run.reproduce_command} --set {CONTROL_OVERRIDE}",
        duplicates=[_control_run(each) for each in run.duplicates],
    )
