"""Combines a suite with the suite that it includes."""

from typing import TypeVar

from replication.suite.schema import ExperimentTable, Suite, VariantTable

_Table = TypeVar("_Table", ExperimentTable, VariantTable)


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
