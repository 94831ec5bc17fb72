"""Arranges stored runs as the variants of a sweep, and lists what differs between them.

Runs that were named separately are never pooled, whatever they have in common.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.control import control_run_name
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.model import Block, Cell, Command, Table
from replication.report.labels.changed_settings import DEFAULT, has_recorded_settings, read_settings
from replication.report.labels.variants import split_controls
from replication.wording.amounts import DASH

_LABEL_CHARACTERS_MAX = 24  # of a label that consists of settings
_COLUMNS_MAX = 4  # with more variants, each is a row of the table of differences
NOT_RECORDED = "not recorded"


@dataclass(frozen=True, slots=True)
class StoredVariant:
    """One stored run, or the runs of one variant of a stored sweep: one for each seed."""

    runs: Sequence[RunFindings]
    controls: Sequence[RunFindings] = ()

    @property
    def scenario(self) -> str:
        return self.runs[0].name.partition(":")[0]

    @property
    def source(self) -> str:
        is_simulated = any(side.simulated for side in self.runs[0].sides.values())
        return "simulated" if is_simulated else "measured"

    @property
    def seeds(self) -> str:
        return ",".join(str(run.seed) for run in self.runs)

    @property
    def release(self) -> str:
        versions = self.runs[0].versions
        return f"{versions.get('replication', '')} {versions.get('commit', '')}".strip()


def stored_variants(all_runs: Sequence[RunFindings]) -> Iterator[StoredVariant]:
    """Yield the variants among the runs of one folder."""
    runs, controls = split_controls(all_runs)
    for name in dict.fromkeys(run.name for run in runs):
        yield StoredVariant(
            [run for run in runs if run.name == name],
            [run for run in controls if run.name == control_run_name(name)],
        )


class SideBySide:
    """Stored variants, each with a label that tells it from the others.

    Raises ConfigError if the settings of a run cannot be read.
    """

    def __init__(self, variants: Sequence[StoredVariant]) -> None:
        self._variants = variants
        self._settings = _differing_settings(variants)
        self.labels = _choose_labels(variants, self._settings)

    def runs(self) -> list[RunFindings]:
        """Return all runs, named after their labels and with the metrics of every scenario."""
        firsts = [variant.runs[0] for variant in self._variants]
        measures = list(dict.fromkeys(name for run in firsts for name in run.measures))
        shares_answer = len({run.answer_form for run in firsts}) == 1
        shares_question = len({run.question or run.title for run in firsts}) == 1
        renamed = []
        for variant, label in zip(self._variants, self.labels, strict=True):
            name = f"{variant.scenario}:{label}"
            for run in variant.runs:
                # A control run that was named by itself has a column of its own.
                sides = {family: replace(side, control=False) for family, side in run.sides.items()}
                renamed.append(replace(run, name=name, sides=sides))
            renamed += [replace(run, name=control_run_name(name)) for run in variant.controls]
        return [
            replace(
                run,
                measures=measures,
                side_labels={},
                answer_form=run.answer_form if shares_answer else "",
                question=run.question if shares_question else "How do these runs differ?",
            )
            for run in renamed
        ]

    def blocks(self) -> Iterator[Block]:
        """Yield the folder of each variant's first run, and the table of what differs."""
        for variant, label in zip(self._variants, self.labels, strict=True):
            yield Command(sanitize_prose(variant.runs[0].folder or ""), sanitize_prose(label))
        facts = {
            "scenario": [variant.scenario for variant in self._variants],
            "systems": [_systems(variant) for variant in self._variants],
            "source": [variant.source for variant in self._variants],
            "release": [variant.release for variant in self._variants],
            "seed": [variant.seeds for variant in self._variants],
        }
        grid = [["Setting", *self.labels]]
        grid += [[name, *values] for name, values in facts.items() if len(set(values)) > 1]
        grid += [[path, *values] for path, values in self._settings.items()]
        recorded = [has_recorded_settings(variant.runs[0]) for variant in self._variants]
        if not all(recorded):
            grid.append(["settings", *("recorded" if each else NOT_RECORDED for each in recorded)])
        if len(grid) == 1:
            yield Table([], [], note="These runs have the same settings.", content="numbers")
            return
        if len(self.labels) > max(_COLUMNS_MAX, len(grid)):
            grid = [list(column) for column in zip(*grid, strict=True)]
        lines: list[list[Cell]] = [[sanitize_prose(text) for text in row] for row in grid]
        yield Table(lines[0], lines[1:])


def without_repeated_sides(runs: Sequence[RunFindings]) -> list[RunFindings]:
    """Omit each side that equals one of an earlier run, as Raft's does if only W was changed.

    A run keeps at least one side. Runs with several seeds or with controls are left as they are,
    because their columns need the same sides in every run.
    """
    if len({run.name for run in runs}) < len(runs) or any(run.control for run in runs):
        return list(runs)
    seen: list[SideFindings] = []
    result = []
    for run in runs:
        sides = {family: side for family, side in run.sides.items() if side not in seen}
        sides = sides or run.sides
        seen += sides.values()
        omitted = run.sides.keys() - sides.keys()
        expectations = [each for each in run.expectations if each.side not in omitted]
        result.append(replace(run, sides=sides, expectations=expectations))
    return result


def _systems(variant: StoredVariant) -> str:
    return ", ".join(side.title for side in variant.runs[0].sides.values())


def _differing_settings(variants: Sequence[StoredVariant]) -> dict[str, list[str]]:
    """Map the path of each setting that is known to differ to its value in each variant."""
    runs = [variant.runs[0] for variant in variants]
    settings = [read_settings(run) if has_recorded_settings(run) else None for run in runs]
    differing = {}
    for path in dict.fromkeys(path for own in settings for path in own or ()):
        values = [
            NOT_RECORDED if own is None else own.get(path) or _unset_value(run, path)
            for run, own in zip(runs, settings, strict=True)
        ]
        if len({*values} - {NOT_RECORDED}) > 1:
            differing[path] = values
    return differing


def _unset_value(run: RunFindings, path: str) -> str:
    """Return the value that a run had for a setting that its scenario does not state."""
    if path.startswith("fault["):
        number = path.removeprefix("fault[").partition("]")[0]
        return DEFAULT if f"fault[{number}].kind" in read_settings(run) else DASH
    for family, side in run.sides.items():
        known = {f"{family}.{side.backend}.{key}": value for key, value in side.settings.items()}
        known |= {f"cluster.{family}": side.backend, "cluster.nodes": len(side.nodes)}
        if isinstance(value := known.get(path), bool):
            return str(value).lower()
        if isinstance(value, int | float | str):
            return str(value)
    return DEFAULT


def _choose_labels(
    variants: Sequence[StoredVariant], settings: Mapping[str, Sequence[str]]
) -> list[str]:
    """Return distinct labels: the settings that differ if that is short, or else the names.

    If only some of the runs were simulated, each label says which kind it is.
    """
    count = len(variants)
    values = [(path.rpartition(".")[2], own) for path, own in settings.items()]
    if len({variant.seeds for variant in variants}) > 1:
        values.append(("seed", [variant.seeds for variant in variants]))
    by_settings = [" ".join(f"{key}={own[i]}" for key, own in values) for i in range(count)]
    by_name = [variant.runs[0].name for variant in variants]
    if len({variant.scenario for variant in variants}) == 1:
        by_name = [name.partition(":")[2] or name for name in by_name]
    candidates = [by_name, [f"run {number}" for number in range(1, count + 1)]]
    if max(map(len, by_settings)) <= _LABEL_CHARACTERS_MAX:
        candidates.insert(0, by_settings)
    is_mixed = len({variant.source for variant in variants}) > 1
    for labels in candidates:
        if is_mixed:
            pairs = zip(labels, variants, strict=True)
            labels = [f"{label} {variant.source}".lstrip() for label, variant in pairs]
        if len({sanitize_prose(label) for label in labels}) == count:
            break
    return labels
