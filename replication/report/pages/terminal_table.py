"""Lays out the main metrics of a summary for the width of a terminal."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from rich.cells import cell_len

from replication.report.documents.cells import wrap_cells
from replication.report.documents.formats import NO_BREAK_SPACE, join_units
from replication.report.documents.model import Cell, Table, plain_text
from replication.report.documents.terminal import COLUMN_GAP
from replication.report.pages import rows

_LABEL_WIDTH_MIN = 28  # for the names of metrics; with less, they take three lines or more
_HEADING_WIDTH_MIN = 9
_METRICS_MIN = 4  # in a table of variants, if there is room for them
_CONFIGURATIONS_MAX = 9  # of one system, below the table; the report has all
_BEFORE_BRACKET = re.compile(r" (?=\()")  # a cell may wrap there
_NUMBERED_FAULT = re.compile(r"(?<=\bfault) (?=\d)")


def metric_tables(
    columns: rows.Columns, groups: Sequence[Sequence[rows.Row]], width: int
) -> list[Table]:
    """Return a row for each metric or, if the columns do not fit ``width``, for each variant.

    ``groups`` has the rows of each metric. The last table names the settings of the systems.
    """
    metrics = [row for group in groups for row in group]
    if len(columns) <= 2 or _columns_width(columns, metrics) <= width - _LABEL_WIDTH_MIN:
        table = rows.metrics_table(columns, metrics, with_settings=False)
        return [replace(table, note=_describe_settings(columns))]
    tables = [*_tables_by_variant(columns, metrics, width)]
    if tables:
        tables[-1] = replace(tables[-1], note=_describe_settings(columns))
    return tables


def _columns_width(columns: rows.Columns, metrics: Sequence[rows.Row]) -> int:
    """Return the width of a column for each variant, if no value or word is broken."""
    total = 0
    for index, column in enumerate(columns):
        texts = [*column.system.split(), *column.label.split()]
        for row in metrics:
            texts += _BEFORE_BRACKET.split(plain_text(row.cells[index]))
        total += max(map(cell_len, texts)) + COLUMN_GAP
    return total


def _tables_by_variant(
    columns: rows.Columns, metrics: Sequence[rows.Row], width: int
) -> Iterator[Table]:
    """Yield as many tables as the scenario's metrics and the harms need."""
    names = _variant_names(columns, width)
    room = width - min(max(map(cell_len, names)), width // 2)
    shown = [row for row in metrics if not row.is_optional]
    for row in metrics:
        if row.is_optional and len(shown) < _METRICS_MIN and len(_split([*shown, row], room)) == 1:
            shown.append(row)
    for part in _split(shown, room):
        spare = max(room - sum(_column_width(row) + COLUMN_GAP for row in part), 0) // len(part)
        equal_width = room // len(part) - COLUMN_GAP
        heads: list[Cell] = []
        for row in part:
            least = _column_width(row)
            wrapped = wrap_cells(_heading(row), max(min(least + spare, equal_width), least))
            heads.append([line.replace(NO_BREAK_SPACE, " ") for line in wrapped])
        lines: list[list[Cell]] = [
            [name, *(_median(row, index) for row in part)] for index, name in enumerate(names)
        ]
        yield Table(["", *heads], lines, content="numbers")


def _variant_names(columns: rows.Columns, width: int) -> list[str]:
    """Return the name of each column; without its system if that is too long and not needed."""
    names = [column.name for column in columns]
    labels = [column.label or column.system for column in columns]
    has_one_system = len({column.system for column in columns}) == 1
    is_too_wide = max(map(cell_len, names)) > width // (3 if has_one_system else 2)
    return labels if is_too_wide and len(set(labels)) == len(labels) else names


def _split(metrics: Sequence[rows.Row], room: int) -> list[list[rows.Row]]:
    """Divide the metrics into parts whose columns fit ``room``."""
    parts: list[list[rows.Row]] = []
    used = 0
    for row in metrics:
        needed = _column_width(row) + COLUMN_GAP
        if not parts or used + needed > room:
            parts.append([])
            used = 0
        parts[-1].append(row)
        used += needed
    return parts


def _column_width(row: rows.Row) -> int:
    """Return the least width for the values of a metric, and for its label as a heading."""
    values = [_median(row, index) for index in range(len(row.cells))]
    return max(_HEADING_WIDTH_MIN, *map(cell_len, [*values, *_heading(row).split(" ")]))


def _heading(row: rows.Row) -> str:
    """Return a metric's label, with no-break spaces in "fault 2" and in "50 ms"."""
    return _NUMBERED_FAULT.sub(NO_BREAK_SPACE, join_units(row.label))


def _median(row: rows.Row, index: int) -> str:
    return plain_text([span for span in row.cells[index] if span.style != "note"])


def _describe_settings(columns: rows.Columns) -> str:
    """Return the settings of each system, with the variants that have them if those differ."""
    settings: dict[str, dict[str, list[str]]] = {}
    for column in columns:
        own = settings.setdefault(column.system, {})
        own.setdefault(column.runs[0].side.configuration, []).append(column.label)
    sentences = []
    for system, configurations in settings.items():
        if len(configurations) > _CONFIGURATIONS_MAX:
            continue
        for configuration, labels in configurations.items():
            variants = ", ".join(filter(None, labels)) if len(configurations) > 1 else ""
            name = f"{system} ({variants})" if variants else system
            if configuration:
                sentences.append(f"{name}: {configuration}.")
    return " ".join(sentences)
