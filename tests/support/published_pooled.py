"""The guide's table of throughput, from several executions of a suite.

A cell is the median of the executions, followed by their range. The prose next to a table has
conditions in the syntax of a suite, and nothing is published unless every execution meets them.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.experiments.suite.definition.references import parse_condition, parse_reference
from replication.experiments.suite.results import Results
from replication.plan.quantity import Quantity, median_of_runs
from replication.report.documents.series import estimate_metric
from replication.report.sections.capacity import capacity_notes
from tests.support.pages import table
from tests.support.published_choices import as_quantity

# The stored figures of one execution; see ``summarize_execution``.
Summary = Mapping[str, Any]

CAPACITY_ROWS = (
    ("Writes", "paired-writes"),
    ("50 % reads", "paired-mixed"),
    ("Writes, one node down", "paired-degraded"),
)
CAPACITY_COLUMNS = (
    ("Raft", "leader.throughput"),
    ("write p99", "leader.write-p99"),
    ("Dynamo", "leaderless.throughput"),
    ("write p99", "leaderless.write-p99"),
    ("ratio", "leader.ratio.throughput"),
)
SEARCHES = "writes.leader", "writes.leaderless"

# For each suite, the statements of the README and the guide, and the conditions that they need.
STATEMENTS = {
    "capacity": {
        "On three nodes, our Raft serves more writes than our Dynamo": (
            "paired-writes.leader.ratio.throughput > 1",
        ),
    },
}
NUMBER_AND_UNIT = re.compile(r"([\d,.]+)(\D*)")


def needed_references(suite_name: str) -> Iterator[str]:
    """Yield each result of a suite that a page shows or rests on."""
    yield from (f"{row}.{column}" for _, row in CAPACITY_ROWS for _, column in CAPACITY_COLUMNS)
    yield from (f"{case}.capacity" for case in SEARCHES)
    for conditions in STATEMENTS[suite_name].values():
        for text in conditions:
            yield from (f"{ref.case_id}.{ref.metric}" for ref in parse_condition(text).references)


def summarize_execution(suite_name: str, results: Results) -> Summary:
    """Return the command of an execution, its figures, and what limited its searches.

    A figure has its value, its text, and the total that it is a part of, such as " of 69". The text
    keeps what a number cannot, such as "at least". A figure that is unknown is left out.
    """
    figures = {}
    for name in needed_references(suite_name):
        reference = parse_reference(name)
        if figure := results.figure(reference):
            value = figure.shown.value
            text = estimate_metric(reference.metric, [value]).value
            total = figure.denominator(with_noun=False) if text.isdigit() else ""
            figures[name] = [float(value), text, total]
    sides = [run.side for series in results.series.values() for run in series.runs]
    # A search without a result is counted next to the figure, and its advice is not a result.
    decided = [side for side in sides if side.capacity and side.capacity.rate_per_s]
    limits = [note.text for note in capacity_notes({"": decided})]
    return {"command": results.command, "figures": figures, "limits": limits}


def check_statements(suite_name: str, summaries: Sequence[Summary]) -> None:
    """Raise SystemExit unless every execution supports the prose next to the suite's figures."""
    for statement, conditions in STATEMENTS[suite_name].items():
        for summary in summaries:
            for text in conditions:
                if not _holds(text, summary["figures"]):
                    problem = f'`{summary["command"]}` does not support "{statement}"'
                    raise SystemExit(f"{problem}, which needs {text}; change that in the manual")


def _holds(text: str, figures: Mapping[str, Any]) -> bool:
    condition, sides = parse_condition(text), []
    for side in (condition.left, condition.right):
        if isinstance(side, Quantity):
            sides.append(side)
        elif figure := figures.get(f"{side.case_id}.{side.metric}"):
            sides.append(as_quantity(side, figure[0]))
        else:
            return False
    left, right = sides
    return bool(left.satisfies(condition.comparison, right, condition.factor))


def format_cell(summaries: Sequence[Summary], name: str, *, with_range: bool = True) -> str:
    """Return a median with its range, such as "1.6 ms (1.4 to 1.9)" or "10 of 69 (8 to 12)"."""
    figures = sorted(
        summary["figures"][name] for summary in summaries if name in summary["figures"]
    )
    if unknown := len(summaries) - len(figures):
        # The median of the others could be biased, so they only get their range.
        gap = f"unknown in {unknown} of {len(summaries)} repetitions"
        ends = dict.fromkeys(text for _, text, _ in figures[:1] + figures[-1:])
        return f"{' to '.join(ends)} ({gap})" if figures else gap
    _, middle, total = median_of_runs(figures)
    low, high = figures[0][1], figures[-1][1]
    if low == high or not with_range:
        return middle + total
    if low == middle and high.startswith("up to "):  # a bound, which no range can end with
        return f"{middle}{total} (at worst {high})"
    parts = [NUMBER_AND_UNIT.fullmatch(text) for text in (low, middle, high)]
    if all(parts) and len({part[2] for part in parts}) == 1:
        low, high = parts[0][1], parts[2][1]
    return f"{middle}{total} ({low} to {high})"


def describe_pooling(summaries: Sequence[Summary]) -> str:
    if len(summaries) == 1:
        return "The figures are from one repetition."
    return (
        f"Each figure is the median of {len(summaries)} repetitions, with their range in brackets."
    )


def capacity_table(summaries: Sequence[Summary]) -> list[str]:
    """Return the lines of the table of throughput, and those on the latency objective."""
    rows = []
    for label, row in CAPACITY_ROWS:
        cells = [format_cell(summaries, f"{row}.{column}") for _, column in CAPACITY_COLUMNS]
        rows.append([label, *cells])
    raft, dynamo = (format_cell(summaries, f"{case}.capacity") for case in SEARCHES)
    lines = [
        *table(["128 requests in flight", *(title for title, _ in CAPACITY_COLUMNS)], rows),
        "",
        f"With a p99 under 50 ms, the highest rate of writes was {raft} on Raft, and {dynamo} on "
        "Dynamo.",
        describe_pooling(summaries),
        "",
    ]
    for limit, count in Counter(text for each in summaries for text in each["limits"]).items():
        frequency = f" ({count} of {len(summaries)} repetitions)" if len(summaries) > 1 else ""
        lines.append(f"- {limit}{frequency}")
    return lines
