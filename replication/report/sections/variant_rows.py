"""Tables with a row for each variant, as in the failover report.

They have the figures of the impact table, whose columns they turn into rows, and the failures on
each side of a network partition.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.impact import Kind, request_kinds
from replication.plan.metrics import DURING_FAULTS, metric_path
from replication.report.documents.formats import sanitize_prose
from replication.report.documents.model import Cell, Span, Table, plain_text
from replication.report.labels.fault_labels import fault_label
from replication.report.labels.table_rows import PART, Columns, Row, sides_of
from replication.wording.amounts import DASH
from replication.wording.phrases import lower_first

_NAME_CHARACTERS_MAX = 26  # a longer name of a row would leave no room for its values
_WINDOW = re.compile(r" (?:during (?:the fault|fault (\d+))|over all faults)")  # in a label
_CONFLICTS = "refused-conflicts"  # reads have no such column, and the others leave no room for it
_ABOVE = "above"  # the scenario names this metric, so its table has it
_REFUSALS = re.compile(r" \([^()]* refused\)")
_REFUSALS_NOTE = "*: leaves out the refused requests, which are over 1 %."


def transposed_tables(
    runs: Sequence[RunFindings], columns: Columns, rows: Sequence[Row]
) -> Iterator[Table]:
    """Yield the scenario's metrics, the reads and writes, and the remaining ``rows``."""
    names = _row_names(columns)
    named = [row for row in rows if row.is_named and not _is_of_some_variants(row)]
    if named:
        marked = [*map(_mark_refusals, named)]
        table = _table([*_metric_headings(runs, marked)], [*_lines(names, marked)])
        yield table if marked == named else replace(table, note=_REFUSALS_NOTE)
    requests = [row for row in rows if row.requests and row.name != _CONFLICTS]
    if requests:
        yield _requests_table(names, requests)
    others = [row for row in rows if not row.is_named and row not in requests]
    if others:
        labels = [f"writes {row.short_label}" if row.requests else row.label for row in others]
        yield _table([*map(lower_first, labels)], [*_lines(names, others)])


def _is_of_some_variants(row: Row) -> bool:
    """Return whether a row is about a side of a partition that not all variants have."""
    return row.label.startswith(PART) and any(plain_text(cell) == DASH for cell in row.cells)


def _mark_refusals(row: Row) -> Row:
    """Replace the percentage of refusals after a latency, which would double its column's width."""
    cells = []
    for cell in row.cells:
        cells.append([replace(span, text=_REFUSALS.sub("*", span.text)) for span in cell])
    return replace(row, cells=cells)


def _table(headings: Sequence[Cell], lines: Sequence[Sequence[Cell]], title: str = "") -> Table:
    return Table(["", *headings], lines, title, content="numbers", has_row_groups=True)


def _row_names(columns: Columns) -> list[str]:
    """Return the system and the label of each column; only its label if those are too long."""
    names = [column.name for column in columns]
    labels = [column.label or column.system for column in columns]
    is_long = max(map(len, names)) > _NAME_CHARACTERS_MAX
    return labels if is_long and len({*labels}) == len(labels) else names


def _lines(names: Sequence[str], rows: Sequence[Row]) -> Iterator[list[Cell]]:
    for position, name in enumerate(names):
        yield [name, *([row.cells[position]] for row in rows)]


def _metric_headings(runs: Sequence[RunFindings], rows: Sequence[Row]) -> Iterator[Cell]:
    """Yield the headings of metrics. Those of one fault have its name as their first line."""
    fault = ""
    for row in rows:
        window = _WINDOW.search(row.label)
        if not metric_path(row.name).startswith(DURING_FAULTS):
            fault = ""
        elif window:
            fault = _name_fault(runs, int(window[1])) if window[1] else window[0].strip()
        label = _WINDOW.sub("", row.label) if fault else row.label
        yield [fault, lower_first(label.replace(PART, PART.strip()))]


def _name_fault(runs: Sequence[RunFindings], number: int) -> str:
    """Return "fault 2: n5 killed"; only the number if the variants differ in that fault."""
    labels = set()
    for run in runs:
        schedules = [side.schedule for side in run.sides.values()]
        has_fault = any(fault.number == number for each in schedules for fault in each)
        if not run.control:
            labels.add(fault_label(run, number) if has_fault else "")
    label = labels.pop() if len(labels) == 1 else ""
    return sanitize_prose(f"fault {number}: {label}") if label else f"fault {number}"


def _requests_table(names: Sequence[str], rows: Sequence[Row]) -> Table:
    """Return a group of rows for the writes, and one for the reads."""
    headings = [*dict.fromkeys(row.short_label for row in rows)]
    lines: list[list[Cell]] = []
    for requests, members in groupby(rows, key=lambda row: row.requests):
        cells = {row.short_label: row.cells for row in members}
        lines.append([Span(requests, "strong"), *[""] * len(headings)])
        for position, name in enumerate(names):
            values = ([cells[each][position]] if each in cells else _ABOVE for each in headings)
            lines.append([Span(name, "indented"), *values])
    return _table(headings, lines)


def partition_table(all_columns: Columns) -> Table | None:
    """Return the failed requests of the clients on each side of a partition, if it divided them.

    A total hides that the clients who are isolated with a node fail whatever the variant.
    """
    kinds = request_kinds(sides_of(all_columns))
    failures = {}
    for name, column in zip(_row_names(all_columns), all_columns, strict=True):
        if own := _failures_by_side([run.side for run in column.runs], kinds):
            failures[name] = own
    keys = [*dict.fromkeys(key for own in failures.values() for key in own)]
    if not keys:
        return None
    keys.sort(key=lambda key: kinds.index(key[0]))
    lines: list[list[Cell]] = []
    for name, own in failures.items():
        lines.append([name, *(own.get(key, DASH) for key in keys)])
    headings: list[Cell] = [[f"failed {kind}", sanitize_prose(clients)] for kind, clients in keys]
    has_seeds = any(len(column.runs) > 1 for column in all_columns)
    return _table(headings, lines, "During the partition" + ", in all seeds" * has_seeds)


def _failures_by_side(
    runs: Sequence[SideFindings], kinds: Sequence[Kind]
) -> dict[tuple[Kind, str], str]:
    """Return "12 of 200" for each kind of request and each group of clients, over all ``runs``."""
    counts: dict[tuple[Kind, str], tuple[int, int]] = {}
    phases = [phase for run in runs for phase in run.phases if phase.faults]
    for group in (group for phase in phases for group in phase.groups):
        for kind in kinds:
            requests = getattr(group, kind)
            failed, total = counts.get((kind, group.clients), (0, 0))
            counts[kind, group.clients] = failed + requests.errors, total + requests.count
    return {key: f"{failed:,} of {total:,}" for key, (failed, total) in counts.items() if total}
