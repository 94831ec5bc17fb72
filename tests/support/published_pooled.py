"""The README's results and the guide's table of throughput, from several executions of a suite.

A cell is the median of the executions, followed by their range. The prose next to a table has
conditions in the syntax of a suite, and nothing is published unless every execution meets them.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from replication.plan.quantity import Quantity, median_of_runs
from replication.report.documents.series import estimate_metric
from replication.report.sections.capacity import capacity_notes
from replication.suite.definition.references import parse_condition, parse_reference
from replication.suite.results import Results
from tests.support.pages import table
from tests.support.published_choices import LASTING_COST, MINORITY, as_quantity

# The stored figures of one execution; see ``summarize_execution``.
Summary = Mapping[str, Any]

QUORUMS = "leader", "leaderless", "one"
ISOLATED = "partition.leader", "partition.majority", "partition.one"
HANGING = "pause.leader", "pause.leaderless", "pause.one"
SECOND_HALF = "windows.during.second_half"
# A label, a metric, and the variants of the three columns.
QUICK_ROWS = (
    ("Median write, one region", "write-p50", [f"steady.{each}" for each in QUORUMS]),
    ("Median write, three regions, far from the leader", "regions.2.writes.p50_ms",
     [f"wan.{each}" for each in QUORUMS]),
    ("Node crashes: write outage", "write-outage", [f"crash.{each}" for each in QUORUMS]),
    ("Node hangs: write outage", "write-outage", HANGING),
    ("Node hangs for 2 s: failed writes", "unserved-writes", HANGING),
    ("The same, without health checks", "unserved-writes", [f"{each}-plain" for each in HANGING]),
    ("Node is slow by 120 ms: lasting p90", f"{SECOND_HALF}.successes.p90_ms",
     [f"slow.{each}" for each in QUORUMS]),
    ("Node is isolated for 2 s: failed writes", "unserved-writes", ISOLATED),
    ("The same, without health checks", "unserved-writes", [f"{each}-plain" for each in ISOLATED]),
    ("Node is isolated: stale reads", "stale-reads", ISOLATED),
    ("Overwrite: concurrent updates lost", "lost-elements-share",
     ["writers.put", "writers.lww", "writers.one"]),
    ("Compare-and-set: concurrent updates lost", "lost-elements-share",
     ["writers.cas", "writers.paxos", "writers.paxos-one"]),
)  # fmt: skip
# The rows of the README, by their metric and their first variant.
HEADLINE_ROWS = {
    ("write-p50", "steady.leader"),
    ("regions.2.writes.p50_ms", "wan.leader"),
    ("write-outage", "crash.leader"),
    (f"{SECOND_HALF}.successes.p90_ms", "slow.leader"),
    ("unserved-writes", "partition.leader"),
    ("unserved-writes", "partition.leader-plain"),
    ("stale-reads", "partition.leader"),
}
QUICK_HEADINGS = "", "Raft", "Dynamo W=R=2", "Dynamo W=R=1"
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
    "quick": {
        "If the leader crashes, writes wait for an election": (
            "crash.leader.write-outage > 0",
            "crash.leader.write-outage > crash.leaderless.write-outage",
            "crash.leader.write-outage > crash.one.write-outage",
        ),
        "If the leader is slow, it stays leader, and every write is slow": (
            "slow.leader.leader-changes = 0",
            f"slow.leader.{LASTING_COST} > 90%",
        ),
        "Isolated clients can write only to Dynamo with W=R=1, whose reads can then be stale": (
            f"partition.leader.{MINORITY} = 0",
            f"partition.majority.{MINORITY} = 0",
            f"partition.one.{MINORITY} > 50%",
            "partition.one.stale-reads > 0",
        ),
        "Without health checks, writes keep failing in both designs, even with W=R=1": (
            f"pause.leader-plain.{SECOND_HALF}.failed.writes > 0",
            f"pause.leaderless-plain.{SECOND_HALF}.failed.writes > 0",
            "partition.one-plain.unserved-writes > 0",
        ),
        "Both designs lose concurrent updates if clients overwrite values": (
            "writers.put.lost-elements-share > 0",
            "writers.lww.lost-elements-share > 0",
        ),
        "Compare-and-set and siblings prevent lost updates": (
            "writers.cas.lost-elements-share = 0",
            "writers.paxos.lost-elements-share = 0",
            "writers.paxos-one.lost-elements-share = 0",
            "writers.siblings.lost-elements-share = 0",
        ),
    },
    "capacity": {
        "On three nodes, our Raft serves more writes than our Dynamo": (
            "paired-writes.leader.ratio.throughput > 1",
        ),
    },
}
# The execution with the median of this figure is the one whose output the manual shows.
SAMPLE_FIGURE = "steady.leader.write-p50"
NUMBER_AND_UNIT = re.compile(r"([\d,.]+)(\D*)")


def needed_references(suite_name: str) -> Iterator[str]:
    """Yield each result of a suite that a page shows or rests on."""
    if suite_name == "quick":
        yield from (f"{case}.{metric}" for _, metric, cases in QUICK_ROWS for case in cases)
    else:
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
    limits = [note.text for note in capacity_notes({"": sides})]
    return {"command": results.command, "figures": figures, "limits": limits}


def median_position(summaries: Sequence[Summary]) -> int:
    """Return the position of the execution of `quick` whose output the manual shows."""
    values = [summary["figures"][SAMPLE_FIGURE][0] for summary in summaries]
    return median_of_runs(range(len(values)), key=values.__getitem__)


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


def quick_table(summaries: Sequence[Summary]) -> list[str]:
    rows = []
    for label, metric, cases in QUICK_ROWS:
        rows.append([label, *(format_cell(summaries, f"{case}.{metric}") for case in cases)])
    return [*table(QUICK_HEADINGS, rows), "", describe_pooling(summaries)]


def headline_table(summaries: Sequence[Summary]) -> list[str]:
    """Return the main rows of ``quick_table``, without their ranges."""
    rows = []
    for label, metric, cases in QUICK_ROWS:
        if (metric, cases[0]) in HEADLINE_ROWS:
            names = [f"{case}.{metric}" for case in cases]
            rows.append([label, *(format_cell(summaries, n, with_range=False) for n in names)])
    return table(QUICK_HEADINGS, rows)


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
