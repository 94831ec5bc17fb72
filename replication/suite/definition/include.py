"""Combines a suite with the suite that it includes."""

import re
from collections.abc import Container, Mapping, Sequence
from itertools import count
from pathlib import Path
from typing import Any, TypeVar

from replication.plan.files import read_toml
from replication.suite.definition.schema import ChartTable, ExperimentTable, Suite, VariantTable

_Table = TypeVar("_Table", ExperimentTable, VariantTable)
_MERGED_NAMES = Path(__file__).with_name("merged_names.toml")


def without_name_conflicts(built_in: Suite, name: str, suite: Suite) -> Suite:
    """Return the built-in suite ``name``, with other names for what ``suite`` defines itself.

    An experiment that has its scenario, or a variant that has its side, is complete. It may be
    older than the built-in one of that name, so both run. Only the names of 0.7.0 always merge.
    """
    always_merged: Mapping[str, Sequence[str]] = read_toml(_MERGED_NAMES).get(name, {})
    own = {experiment.name: experiment for experiment in suite.experiment}
    taken = {*own, *(experiment.name for experiment in built_in.experiment)}
    experiments, new_ids = [], {}
    for experiment in built_in.experiment:
        old, theirs = experiment.name, own.get(experiment.name)
        if theirs and old not in always_merged and _has_scenario(theirs):
            new_ids[old] = _unused_name(old, taken)
            experiment = experiment.model_copy(update={"name": new_ids[old]})
        elif theirs:
            names = _new_variant_names(experiment, theirs, always_merged.get(old, ()))
            new_ids |= {f"{old}.{before}": f"{old}.{after}" for before, after in names.items()}
            experiment = _rename_variants(experiment, names)
        experiments.append(experiment)
    figure = built_in.figure
    if figure and new_ids:
        figure = ChartTable.model_validate(_rename_ids(figure.model_dump(), new_ids))
    return built_in.model_copy(update={"experiment": experiments, "figure": figure})


def _has_scenario(experiment: ExperimentTable) -> bool:
    return all(variant.scenario or experiment.scenario for variant in experiment.variants)


def _unused_name(name: str, taken: Container[str]) -> str:
    candidates = (f"{'built-in-' * repeats}{name}" for repeats in count(1))
    return next(candidate for candidate in candidates if candidate not in taken)


def _new_variant_names(
    built_in: ExperimentTable, own: ExperimentTable, always_merged: Container[str]
) -> dict[str, str]:
    complete = {variant.name for variant in own.variant if "side" in variant.model_fields_set}
    taken = {variant.name for variant in (*built_in.variants, *own.variant)}
    names = {}
    for variant in built_in.variants:
        if variant.name in complete and variant.name not in always_merged:
            names[variant.name] = _unused_name(variant.name, taken)
    return names


def _rename_variants(experiment: ExperimentTable, names: Mapping[str, str]) -> ExperimentTable:
    if not names:
        return experiment
    variants = []
    for variant in experiment.variants:
        keys = {key: getattr(variant, key) for key in ("name", "relative_to", "same_node_as")}
        changed = {key: names[name] for key, name in keys.items() if name in names}
        variants.append(variant.model_copy(update=changed))
    return experiment.model_copy(update={"variant": variants})


def _rename_ids(value: Any, new_ids: Mapping[str, str], key: str = "") -> Any:
    """Rename the experiments and variants that a dumped chart lists in ``of``, or refers to."""
    if isinstance(value, dict):
        return {name: _rename_ids(each, new_ids, name) for name, each in value.items()}
    if isinstance(value, list):
        return [_rename_ids(each, new_ids, key) for each in value]
    if not isinstance(value, str):
        return value
    start = "^" if key == "of" else r"(?<=\{)"
    pattern = rf"{start}({'|'.join(map(re.escape, new_ids))})(?=\.|$)"
    return re.sub(pattern, lambda match: new_ids[match[1]], value)


def merge_suites(included: Suite, suite: Suite) -> Suite:
    """Return ``suite`` with the experiments of ``included`` first, and its figure as the summary.

    An experiment or variant with the name of an included one replaces only the keys that it gives.
    """
    experiments = _merge_by_name(included.experiment, suite.experiment)
    summary = suite.summary or included.figure
    return suite.model_copy(update={"experiment": experiments, "summary": summary})


def _merge_by_name(included: list[_Table], own: list[_Table]) -> list[_Table]:
    merged = included.copy()
    positions = {table.name: position for position, table in enumerate(included)}
    for table in own:
        # A name that is used twice stays in the list twice, so that validation reports it.
        if (position := positions.pop(table.name, None)) is None:
            merged.append(table)
        else:
            merged[position] = _merge(included[position], table)
    return merged


def _merge(included: _Table, own: _Table) -> _Table:
    given = {key: getattr(own, key) for key in own.model_fields_set}
    # The rules are for the constants of the included suite.
    if given.keys() & {"set", "scenario"}:
        given.setdefault("adapt", [])
    if isinstance(included, ExperimentTable):
        given["variant"] = _merge_by_name(included.variants, own.variant)
    return included.model_copy(update=given)
