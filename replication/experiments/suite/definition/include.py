"""Combines a suite with the suite that it includes.

A table with the name of an included experiment or variant changes only the keys that it gives. A
complete definition, which is an experiment with a ``scenario`` or a variant with a ``side``,
replaces the included one instead. Because two files can share a name by accident, a suite must
allow that with ``merge = false``.
"""

from collections.abc import Iterator
from typing import TypeVar

from replication.experiments.suite.definition.schema import ExperimentTable, Suite, VariantTable
from replication.plan.problems import Problems

_Table = TypeVar("_Table", ExperimentTable, VariantTable)


def merge_suites(included: Suite, suite: Suite, problems: Problems) -> Suite:
    """Return ``suite`` with the experiments of ``included`` first, and its figure as the summary.

    A suite gets no such summary if it replaces something that the figure shows.
    """
    replaced = []
    for name, here in _find_replacements(included, suite, problems):
        replaced += included.case_ids([name])
        if suite.merge is not False:
            _refuse_replacement(name, here)
    figure = included.figure
    if figure and not {*replaced}.isdisjoint(included.case_ids(figure.selectors)):
        figure = None
    experiments = _merge_by_name(included.experiment, suite.experiment)
    return suite.model_copy(update={"experiment": experiments, "summary": suite.summary or figure})


def _find_replacements(
    included: Suite, suite: Suite, problems: Problems
) -> Iterator[tuple[str, Problems]]:
    """Yield the id of each included table that ``suite`` defines again, with the place of that."""
    for index, experiment in enumerate(suite.experiment):
        here = problems.at("experiment", index)
        if _is_complete(experiment):
            tables = [(experiment.name, here)]
        else:
            tables = [
                (f"{experiment.name}.{variant.name}", here.at("variant", position))
                for position, variant in enumerate(experiment.variant)
                if _is_complete(variant)
            ]
        yield from ((name, place) for name, place in tables if included.case_ids([name]))


def _refuse_replacement(name: str, here: Problems) -> None:
    noun, key = ("variant", "side") if "." in name else ("experiment", "scenario")
    here.add(
        key,
        f'the included suite also has the {noun} "{name}". To change that {noun}, remove this key. '
        "To replace it, set merge = false at the top of the file. To run both, rename yours",
    )


def _is_complete(table: ExperimentTable | VariantTable) -> bool:
    return ("scenario" if isinstance(table, ExperimentTable) else "side") in table.model_fields_set


def _merge_by_name(included: list[_Table], own: list[_Table]) -> list[_Table]:
    merged = included.copy()
    positions = {table.name: position for position, table in enumerate(included)}
    for table in own:
        # A name that is used twice stays in the list twice, so that validation reports it.
        if (position := positions.pop(table.name, None)) is None:
            merged.append(table)
        else:
            merged[position] = table if _is_complete(table) else _merge(included[position], table)
    return merged


def _merge(included: _Table, own: _Table) -> _Table:
    given = {key: getattr(own, key) for key in own.model_fields_set}
    # The rules are for the constants of the included suite.
    if given.keys() & {"set", "scenario"}:
        given.setdefault("adapt", [])
    if isinstance(included, ExperimentTable):
        given["variant"] = _merge_by_name(included.variants, own.variant)
    return included.model_copy(update=given)
