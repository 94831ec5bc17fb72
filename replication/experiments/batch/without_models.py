"""Finds the command that runs on our own protocol what a model refuses.

A model is a protocol with the settings of a product, so the command names that protocol and states
those settings. It does not matter which check has refused the run: a command is offered if its runs
are valid, whereas those with the model are not, and if they have exactly the product's guarantees.
A reader would otherwise take "no write was lost" for an answer about the product.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import islice, product
from typing import Any, Generic, TypeAlias, TypeVar

from replication.backends.models import find_model
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import (
    SYSTEM_OVERRIDES,
    load_scenario,
    split_values,
    swept_values,
)
from replication.history import OperationKind
from replication.plan.load import (
    apply_abbreviated_overrides,
    find_scenario,
    is_shipped,
    overridden_paths,
    resolved_tables,
    scenario_tables,
    split_variant,
)
from replication.plan.problems import Problems
from replication.plan.resolution.backend_settings import (
    SelectedBackend,
    changes_to_model,
    read_backend,
    read_settings,
    setting_names,
    stated_settings,
)
from replication.plan.resolution.model_settings import registered_spelling, system_name
from replication.plan.resolution.plan_parts import workload_update
from replication.plan.resolution.region_names import with_resolved_regions
from replication.plan.resolution.stretch import stretch_factor
from replication.plan.scenario import Scenario
from replication.plan.schema.parsing import read_document
from replication.plan.schema.simulation import ScenarioDocument
from replication.plan.setup_tables import split_sources
from replication.plan.units import toml_value
from replication.plan.update_methods import update_method
from replication.plan.validation.model_limits import (
    protocol_keeps_guarantees,
    require_modelled,
    unmodelled_changes,
)
from replication.protocol import Backend, Family
from replication.wording.phrases import join_names

Options = TypeVar("Options", bound=RunOptions)
# For options without lists and variants: the scenario and the overrides of a side's run.
Locate: TypeAlias = Callable[[RunOptions, Family], tuple[str, list[str]]]
Values: TypeAlias = dict[str, Any]  # settings in the format of a scenario

# The fields of ``Promises`` that say what a client can rely on.
_GUARANTEES = (
    *("one_order", "keeps_siblings", "last_write_wins", "durable", "write_copies", "fresh"),
    *("overlap", "strict_quorum", "ordered_cas", "converges", "transactions", "isolation"),
)
# A scenario derives these settings from others.
_DERIVED_SETTINGS = ("region_members", "mode")
_COMMANDS_MAX = 10
_RUNS_MAX = 200  # no command has more


@dataclass(frozen=True, slots=True)
class Alternative(Generic[Options]):
    """The options of a command with protocols in place of models."""

    options: Options
    protocols: Sequence[str]
    models: Sequence[str]

    @property
    def label(self) -> str:
        """The text that introduces the command, without a colon."""
        subject = "the report" if self.options.is_suite and self.options.scenarios else "it"
        noun = "protocol" if len(self.protocols) == 1 else "protocols"
        protocols, models = join_names(self.protocols), join_names(self.models)
        return f"To run {subject} on our {noun} {protocols} with the settings of {models}"


def locate_scenario(run: RunOptions, family: Family) -> tuple[str, list[str]]:
    """The ``Locate`` of a command that runs one scenario."""
    return run.scenarios[0], [f"{path}={value}" for path, (value,) in swept_values(run).items()]


def find_alternatives(
    options: Options, locate: Locate = locate_scenario, refusing: Collection[str] = ()
) -> list[Alternative[Options]]:
    """Return a command for each model, or pair of models, that refuses one of the runs.

    Only those models are replaced, and those in ``refusing``, which are known to refuse a fault of
    a suite. A command keeps the lists of values and the variants if the same settings suit them
    all. Otherwise each of the first few runs that are refused gets its own.
    """
    found: dict[str, Alternative[Options]] = {}
    covered: set[tuple[str, ...]] = set()  # the models whose command has all of their runs
    try:
        options = _with_systems_as_options(options)
        for run in _single_runs(options):
            systems = {side: _system(run, side, locate) for side in run.sides}
            models = {side: name for side, name in systems.items() if find_model(name)}
            key = tuple(models.values())
            known = [side for side, name in models.items() if name in refusing]
            if not models or key in covered or (not known and _is_valid(run, locate)):
                continue
            single_sides = [[side] for side in models] if len(models) > 1 else []
            choices = [sides for sides in (*single_sides, [*models]) if {*known} <= {*sides}]
            for sides, scope in _scopes(options, run, choices):
                if alternative := _replace_models(scope, sides, locate):
                    found[alternative.options.command_line] = alternative
                    if scope is not run:
                        covered.add(key)
                    break
            if len(found) == _COMMANDS_MAX:
                break
    except ConfigError:
        return []  # the input has an error of its own
    return [*found.values()]


def _scopes(
    options: Options, run: Options, choices: Sequence[list[Family]]
) -> Iterator[tuple[list[Family], Options]]:
    """Yield each choice of sides with all runs of their systems, and then with only ``run``."""
    for sides in choices:
        systems: dict[str, Any] = {side.value: run.systems.get(side) for side in sides}
        whole = replace(options, **systems)
        yield sides, whole
        if len([*_single_runs(whole)]) > 1:
            yield sides, run


def _with_systems_as_options(options: Options) -> Options:
    """Return the options with --leader and --leaderless in place of the overrides for them."""
    systems: dict[str, Any] = {}
    overrides = []
    for override in options.overrides:
        path, _, names = override.partition("=")
        if (side := SYSTEM_OVERRIDES.get(path.strip(), path)) in tuple(Family):
            systems[side] = ",".join(name.strip("\"' ") for name in split_values(names))
        else:
            overrides.append(override)
    systems.update(options.systems)
    return replace(options, overrides=overrides, **systems)


def _single_runs(options: Options) -> Iterator[Options]:
    """Yield the options for each variant of the file and each combination of listed values."""
    names, setup = split_sources(options.scenarios)
    file = setup if options.is_suite else names[0]
    sources = [options.scenarios]
    if file and (variants := _variant_names(file)):
        sources = [
            [f"{file}:{variant}" if name == file else name for name in options.scenarios]
            for variant in variants
        ]
    values = swept_values(replace(options, nodes=None, leader=None, leaderless=None))
    lists = [
        split_values(text) if text else [None]
        for text in (options.nodes, options.leader, options.leaderless)
    ]
    combinations = product(sources, product(*lists), product(*values.values()))
    for scenarios, (nodes, leader, leaderless), chosen in islice(combinations, _RUNS_MAX):
        overrides = [f"{path}={value}" for path, value in zip(values, chosen, strict=True)]
        run = replace(options, scenarios=scenarios, overrides=overrides)
        yield replace(run, nodes=nodes, leader=leader, leaderless=leaderless)


def _variant_names(file: str) -> list[str]:
    problems = Problems(file)
    document = read_document({"variant": scenario_tables(file).get("variant", [])}, problems)
    problems.raise_if_any()
    return [variant.name for variant in document.variant if not variant.apart]


def _system(run: RunOptions, side: Family, locate: Locate) -> str:
    return registered_spelling(system_name(scenario_tables(*locate(run, side)), side))


def _load(run: RunOptions, locate: Locate) -> list[Scenario]:
    """Return the scenarios of a single run; raise ConfigError if one is invalid or refused."""
    groups = [[side] for side in run.sides] if run.is_suite else [[*run.sides]]
    scenarios = [load_scenario(*locate(run, sides[0]), sides) for sides in groups]
    for scenario, sides in zip(scenarios, groups, strict=True):
        require_modelled(scenario.plan, scenario.plan.sides(sides))
    return scenarios


def _is_valid(options: RunOptions, locate: Locate) -> bool:
    try:
        for run in _single_runs(options):
            _load(run, locate)
    except ConfigError:
        return False
    return True


def _select(
    run: RunOptions, side: Family, locate: Locate
) -> tuple[ScenarioDocument, SelectedBackend | None]:
    """Return the scenario and the system of a side, even if the run would be refused."""
    problems = Problems("")
    document = read_document(resolved_tables(*locate(run, side)), problems)
    if not problems.is_valid():
        return document, None
    document = with_resolved_regions(document)
    return document, read_backend(document, side, problems)


def _replace_models(
    options: Options, sides: Sequence[Family], locate: Locate
) -> Alternative[Options] | None:
    """Return the command with protocols on ``sides``; None if it would be invalid or inexact."""
    runs = [*_single_runs(options)]
    selections = {side: [_select(run, side, locate) for run in runs] for side in sides}
    models: dict[Family, list[SelectedBackend]] = {}
    for side, selected in selections.items():
        models[side] = [system for _, system in selected if system and system.backend.model]
        if len(models[side]) < len(runs) or len({m.backend.name for m in models[side]}) > 1:
            return None
    further: list[str] = []
    for selected in selections.values():
        first, *others = ([*_adjustments(options, *selection)] for selection in selected)
        if any(other != first for other in others):
            return None
        further += first
    changed, protocols = options, {side: _protocol(models[side][0].backend) for side in sides}
    for side, protocol in protocols.items():
        changed = _with_protocol(changed, models[side][0].backend, protocol, locate)
    changed = _with_overrides(changed, further)
    settings: list[str] = []
    for side, protocol in protocols.items():
        wanted = [stated_settings(model.choice.settings) for model in models[side]]
        if (own := _fewest_settings(changed, protocol, wanted, locate)) is None:
            return None
        settings += own
    complete = _with_overrides(changed, settings)
    if not (_is_valid(complete, locate) and _keeps_guarantees(complete, models, locate)):
        return None
    return Alternative(
        _finished(changed, settings, sides, runs[0], locate),
        [protocol.name for protocol in protocols.values()],
        [models[side][0].backend.name for side in sides],
    )


def _protocol(model: Backend) -> Backend:
    assert model.model is not None, "only a model is replaced"
    return load_backend(model.model.backend)


def _keeps_guarantees(
    options: RunOptions, models: Mapping[Family, Sequence[SelectedBackend]], locate: Locate
) -> bool:
    """Return whether each run of ``options`` has the guarantees of the model that it replaces."""
    for side, of_runs in models.items():
        for run, model in zip(_single_runs(options), of_runs, strict=False):
            # The model's own plan may be invalid, so it is derived from that of the protocol.
            plan = load_scenario(*locate(run, side), [side]).plan
            plan = replace(
                plan,
                backends={**plan.backends, side: model.choice},
                model_changes={side: changes_to_model(model)},
            )
            if _changes_guarantees(model, len(plan.nodes)):
                return False
            if not protocol_keeps_guarantees(plan, side):
                return False
    return True


def _changes_guarantees(system: SelectedBackend, members: int) -> bool:
    """Return whether the changed settings that a model refuses give it other guarantees."""
    backend, given = system.backend, system.choice.settings
    assert backend.model is not None, "only a model is replaced"
    presets = read_settings(backend, {}, (), None, Problems(""))
    names = setting_names(backend.settings_type)
    refused = (names[name] for name in unmodelled_changes(backend.model, changes_to_model(system)))
    of_product = replace(given, **{field: getattr(presets, field) for field in refused})
    if backend.refusals(of_product) != backend.refusals(given):
        return True
    before, after = backend.promises(of_product, members), backend.promises(given, members)
    return any(getattr(before, name) != getattr(after, name) for name in _GUARANTEES)


def _adjustments(
    options: RunOptions, document: ScenarioDocument, system: SelectedBackend | None
) -> Iterator[str]:
    """Yield the overrides for what a scenario does by itself only for a model."""
    assert system is not None, "the side runs a model"
    side, model = system.backend.family, system.backend.model
    factor = stretch_factor(document, system) if side is Family.LEADER else 1
    if factor > 1 and not options.is_suite:
        yield f"run.stretch={factor}"
    workload = document.workload
    is_default_update = workload_update(workload) and side not in workload.update.model_fields_set
    if model and model.locks_optimistically and is_default_update:
        yield f"workload.update.{side}={update_method(document, side, system)}"
    # The level has only selected the model, whose settings say what a write waits for.
    levels = getattr(document.workload.consistency, side)
    if model and model.write_level in levels.values():
        of_reads = {kind: level for kind, level in levels.items() if kind == OperationKind.GET}
        yield f"workload.consistency.{side}={toml_value(of_reads)}"


def _with_overrides(options: Options, overrides: Sequence[str]) -> Options:
    return replace(options, overrides=[*options.overrides, *overrides])


def _with_protocol(options: Options, model: Backend, protocol: Backend, locate: Locate) -> Options:
    """Return the options with ``protocol``, and without the overrides of the model's settings.

    Those with a list of values stay, because no single setting could replace them.
    """
    side, overrides = protocol.family, []
    tables = scenario_tables(*locate(next(_single_runs(options)), side))
    renames = model.model.renames if model.model else {}
    for override in options.overrides:
        path, _, values = override.partition("=")
        paths = overridden_paths(tables, [f"{path}={split_values(values)[0]}"])
        if not paths or paths[0][0] != side:
            overrides.append(override)
        elif len(paths) == 1 and len(split_values(values)) > 1:
            name = renames.get(paths[0][-1], paths[0][-1])
            overrides.append(f"{side}.{protocol.name}.{name}={values}")
    system: dict[str, Any] = {side.value: protocol.name}
    return replace(options, overrides=overrides, **system)


def _fewest_settings(
    options: RunOptions, protocol: Backend, wanted: Sequence[Values], locate: Locate
) -> list[str] | None:
    """Return the overrides with which each run has its ``wanted`` settings; None if none do."""
    side = protocol.family

    def as_overrides(values: Values) -> list[str]:
        return [f"{side}.{protocol.name}.{name}={_text(value)}" for name, value in values.items()]

    def differences(values: Values) -> Values | None:
        """Return the wanted settings that a run lacks with ``values``; None if it is invalid."""
        runs = _single_runs(_with_overrides(options, as_overrides(values)))
        lacking: Values = {}
        for run, own in zip(runs, wanted, strict=False):
            if (system := _select(run, side, locate)[1]) is None:
                return None
            lacking |= _changes(own, stated_settings(system.choice.settings))
        return lacking

    common = {name: v for name, v in wanted[0].items() if all(w[name] == v for w in wanted)}
    # The scenario, or its regions, may give the protocol other values than its defaults.
    lacking = differences({})
    if lacking is None:
        lacking = doubtful = common  # the scenario's settings are invalid without some of these
    else:
        doubtful = {name: common[name] for name in _DERIVED_SETTINGS if name in common}
    values = {name: value for name, value in common.items() if name in lacking}
    # With a share of a core, the timers that are left out follow those that are stated.
    if remaining := differences(values):
        values = {name: v for name, v in common.items() if name in values or name in remaining}
        remaining = differences(values)
    if remaining != {}:
        return None
    for name in [name for name in values if name in doubtful]:
        fewer = {other: value for other, value in values.items() if other != name}
        if differences(fewer) == {}:
            values = fewer
    return as_overrides(values)


def _changes(values: Values, base: Mapping[str, Any]) -> Values:
    return {name: value for name, value in values.items() if value != base[name]}


def _text(value: object) -> str:
    """Return a value for --set, which takes most text without quotes."""
    is_word = isinstance(value, str) and value.replace("_", "").replace(".", "").isalnum()
    return str(value) if is_word and not str(value).isdigit() else toml_value(value)


def _finished(
    options: Options,
    settings: list[str],
    sides: Sequence[Family],
    original: RunOptions,
    locate: Locate,
) -> Options:
    """Return the options with the ``settings`` that have an effect, under their shortest names."""
    # A setting can lose its effect with another one, so this may take several rounds.
    while True:
        runs = [*_single_runs(_with_overrides(options, settings))]
        loaded = [_load(run, locate) for run in runs]
        unused = set.intersection(
            *({".".join(path) for each in own for path in each.unused} for own in loaded)
        )
        effective = [each for each in settings if each.partition("=")[0] not in unused]
        if effective == settings:
            break
        settings = effective
    options = _with_overrides(options, settings)
    source = locate(original, sides[0])[0]
    # The expectations of a built-in scenario were written for the default settings.
    expectations = (e for own in loaded for each in own for e in each.plan.expectations)
    if any(e.side in sides for e in expectations) and _is_built_in(source):
        options = _with_overrides(options, ["expect=[]"])
    tables = [scenario_tables(*locate(run, sides[0])) for run in runs]
    return replace(options, overrides=[_abbreviated(each, tables) for each in options.overrides])


def _is_built_in(source: str) -> bool:
    try:
        return is_shipped(find_scenario(source))
    except ConfigError:
        return is_shipped(find_scenario(split_variant(source)[0]))


def _abbreviated(override: str, scenarios: Sequence[Mapping[str, Any]]) -> str:
    """Return an override of a system's setting with the shortest path that selects it."""
    path, _, values = override.partition("=")
    parts, value = path.split("."), split_values(values)[0]
    if len(parts) != 3 or parts[0] not in tuple(Family):
        return override
    for short in (parts[2], ".".join(parts[1:])):
        if all(
            apply_abbreviated_overrides(tables, [f"{short}={value}"])
            == apply_abbreviated_overrides(tables, [f"{path}={value}"])
            for tables in scenarios
        ):
            return f"{short}={values}"
    return override
