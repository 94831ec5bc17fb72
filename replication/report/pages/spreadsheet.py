"""Metrics as CSV, for spreadsheets and other programs: a row for each side of each run."""

import csv
import io
from collections.abc import Mapping, Sequence

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.lookup import metrics_row

_FORMULA = ("=", "+", "-", "@", "\t", "\r")


def as_csv(runs: Sequence[RunFindings]) -> str:
    """Return a CSV table with one row for each side of each run."""
    measures = [name for run in runs for name in run.measures]
    rows = []
    for run in runs:
        for side in run.sides.values():
            rows.append({"scenario": run.name, **metrics_row(side, measures)})
    return rows_as_csv(rows)


def rows_as_csv(rows: Sequence[Mapping[str, object]]) -> str:
    """Return a CSV table with a column for each key of any row."""
    names = [*dict.fromkeys(name for row in rows for name in row)]
    text = io.StringIO()
    table = csv.writer(text, lineterminator="\n")
    if rows:
        table.writerow(map(_escape_formula, names))
    table.writerows([_escape_formula(row.get(name)) for name in names] for row in rows)
    return text.getvalue()


def _escape_formula(value: object) -> object:
    """Escape a value that a spreadsheet would evaluate as a formula; names are untrusted input."""
    formula = isinstance(value, str) and value.startswith(_FORMULA)
    return f"'{value}" if formula else value
