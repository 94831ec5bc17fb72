"""The README's table, which is that of `quick` with the median of several executions in each cell.

Nothing is published unless every execution supports the prose next to the table.
"""

from collections.abc import Sequence

from replication.experiments.built_in.overview import answer, rows
from replication.experiments.built_in.overview.page import QuickPage
from replication.plan.quantity import median_of_runs
from tests.support.pages import table
from tests.support.published_pooled import Summary, describe_pooling, format_cell

[ROWS] = rows.QUICK.values()
HEADINGS = "", "Raft", "Dynamo W=R=2", "Dynamo W=R=1"
# The page prints each of these only if its figures show it. The README says the same.
ANSWER = (
    "With a leader, writes wait for an election, or for a leader that is slow.",
    "Without one, writes continue, but a skewed clock loses some.",
    "Both designs lose updates unless clients use compare-and-set or merge siblings.",
    "Isolated clients can write only to Dynamo W=R=1.",
)


def name_of(row: rows.Row, column: int) -> str:
    return f"{row.topic}.{row.name}.{column}"


def summarize_quick(page: QuickPage) -> Summary:
    """Return the command of an execution, its sentences, and each cell's value and text."""
    figures = {
        name_of(row, column): [cell.value or 0, cell.text, ""]
        for row in ROWS
        for column, cell in enumerate(page.cells(row))
    }
    sentences = [*answer.describe(page.report.columns, page.cells)]
    return {"command": page.report.command, "answer": sentences, "figures": figures}


def check_quick(summaries: Sequence[Summary]) -> None:
    """Raise SystemExit unless every execution supports the README's prose."""
    for summary in summaries:
        lacking = [text for text in ANSWER if text not in summary["answer"]]
        if not all(summary["figures"][name_of(rows.PLAIN, column)][0] for column in range(3)):
            lacking.append("Without health checks, writes keep failing in both designs.")
        if lacking:
            problem = f'`{summary["command"]}` does not support "{lacking[0]}"'
            raise SystemExit(f"{problem}; change that in the manual")


def median_position(summaries: Sequence[Summary]) -> int:
    """Return the position of the execution with the median latency of Raft's writes."""
    values = [summary["figures"][name_of(rows.WRITE, 0)][0] for summary in summaries]
    return median_of_runs(range(len(values)), key=values.__getitem__)


def quick_table(summaries: Sequence[Summary], *, with_range: bool) -> list[str]:
    lines = []
    for row in ROWS:
        names = (name_of(row, column) for column in range(3))
        cells = (format_cell(summaries, name, with_range=with_range) for name in names)
        lines.append(["&emsp;" * row.is_part + row.label, *cells])
    return [*table(HEADINGS, lines), *(["", describe_pooling(summaries)] if with_range else [])]
