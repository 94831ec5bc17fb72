"""Renders the database results as Markdown: a summary table and one page per anomaly found."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path

from replication.analysis.metrics.lookup import NO_OUTAGE, format_metric
from replication.analysis.transactions.isolation import Level
from replication.record.columns import COLUMNS, Column
from replication.record.rows import Row, reproduce_command
from replication.record.runs import ACKNOWLEDGED, Run, valid_runs
from replication.wording.amounts import DASH
from replication.wording.phrases import join_names

PAGE, FOLDER = "record.md", "record"
RUNS_MIN = 5  # a cell with fewer runs shows no result
_STAMPS = ("version", "date")
HEAD = """# Database results

{answer}

Each system ran with at least three nodes on one machine. Clients kept writing while the leader
crashed, a network partition isolated the leader, or all nodes lost power. Anomalies are in bold;
each links to an explanation and the command that reproduces it.
"""
BUSY_NOTE = """\
- "At most" means that the machine was overloaded, which makes an outage longer.
"""
EARLIER_OUTAGES = """\
- Outages were measured as the longest wait for any acknowledgement, even if every request was
  served. So a value of about 100 ms or less may be only the gap between requests, which is now
  reported as "no outage".
"""
TAIL = """
- An anomaly does not always violate a guarantee: each page says what the system's documentation
  states. Anomalies were counted by one check and confirmed by a second, independent one.
- A cell shows the minimum and maximum of at least five runs. Your results may fall outside that
  range: compare "none" with "some", and seconds with minutes. An empty cell was not tested.
- Lost writes are lower bounds: a loss is invisible if a later write replaces the key before any
  read. Lost updates and writes discarded by last-write-wins are other metrics.
{earlier}{busy}- Power loss uses simulated disks, which discard all unsynced writes.
- Raft and Dynamo are this project's own implementations, included as a baseline.

## Reproduce a result

Use the command for the column, and replace `--leader etcd` with the options of the row. To install
a missing database, run `replication systems --get NAME`.

```
{commands}
```

A report also checks other things, such as the length of an outage, and some of those checks may be
inconclusive. Its counts are still valid. `replication record docs` performs all runs that are
missing or were made with a different release than the one installed.
"""


def write_pages(folder: Path, rows: Sequence[Row], runs: Sequence[Run]) -> Path:
    """Write the results table and the anomaly pages to ``folder``; return the table's path."""
    pages = folder / FOLDER
    pages.mkdir(exist_ok=True)
    for old in pages.glob("*.md"):
        old.unlink()
    for row in rows:
        for question in COLUMNS:
            if _cell_shows_anomaly(valid_runs(runs, row, question), question):
                text = "\n".join(_finding_page_lines(row, question, rows, runs))
                (pages / _finding_file_name(row, question)).write_text(
                    text + "\n", encoding="utf-8"
                )
    place = folder / PAGE
    lines = [HEAD.format(answer=_data_loss_summary(rows, runs)), *_table_lines(rows, runs)]
    place.write_text("\n".join(lines) + "\n", encoding="utf-8")
    return place


def _data_loss_summary(rows: Sequence[Row], runs: Sequence[Run]) -> str:
    """Return sentences that say which systems lost acknowledged writes and which lost none.

    A system is reported as losing none only if it has enough valid runs.
    """
    lost, lossless, fixable = [], [], []
    for row in (row for row in rows if not row.words):
        questions = [
            question
            for question in COLUMNS
            if question.name in row.asks and question.measure == "lost-writes"
        ]
        cells = [(valid_runs(runs, row, question), question) for question in questions]
        failed = [
            question for cell_runs, question in cells if _cell_shows_anomaly(cell_runs, question)
        ]
        if failed:
            lost.append(row.title)
            if all([*_settings_without_anomaly(row, question, rows, runs)] for question in failed):
                fixable.append(row.title)
        elif all(len(cell_runs) >= RUNS_MIN for cell_runs, _ in cells):
            lossless.append(row.title)
    sentences = [
        f"**{join_names(lost, len(lost))} lost acknowledged writes.**" if lost else "",
        f"With the alternative settings in the table, {join_names(fixable)} lost none."
        if fixable
        else "",
        f"{join_names(lossless, len(lossless))} lost none in any test." if lossless else "",
    ]
    return "\n".join(filter(None, sentences))


def _finding_file_name(row: Row, column: Column) -> str:
    return f"{row.name}-{column.name}.md"


def _cell_shows_anomaly(cell_runs: Sequence[Run], column: Column) -> bool:
    return len(cell_runs) >= RUNS_MIN and any(
        map(column.is_anomaly, _metric_values(cell_runs, column))
    )


def _metric_values(cell_runs: Sequence[Run], column: Column) -> list[float]:
    return [value for run in cell_runs if (value := run.figures[column.measure]) is not None]


def _format_range(cell_runs: Sequence[Run], column: Column) -> str:
    least, most = (
        format_metric(column.measure, pick(_metric_values(cell_runs, column)))
        for pick in (min, max)
    )
    if least == NO_OUTAGE != most:
        least = "0"
    unit = most.partition(" ")[2]
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


def _format_cell(row: Row, column: Column, runs: Sequence[Run]) -> str:
    if column.name not in row.asks:
        return ""
    cell_runs = valid_runs(runs, row, column)
    if len(cell_runs) < RUNS_MIN:
        busy_values = _metric_values(valid_runs(runs, row, column, busy=True), column)
        if len(busy_values) < RUNS_MIN:
            return DASH
        most = format_metric(column.measure, max(busy_values))
        return most if most == NO_OUTAGE else f"at most {most}"
    text = _format_range(cell_runs, column)
    if column.measure == "isolation-level":  # the weakest that any run showed
        text = format_metric(column.measure, min(_metric_values(cell_runs, column)))
    if _cell_shows_anomaly(cell_runs, column):
        return f"**[{text}]({FOLDER}/{_finding_file_name(row, column)})**"
    return "none" if column.expected_value == 0 else text


def _has_only_upper_bound(row: Row, column: Column, runs: Sequence[Run]) -> bool:
    """Return whether a table cell can only show an upper bound ("at most ...") for an outage.

    This happens when too few of the cell's runs were made on a machine that was not overloaded.
    """
    if column.name not in row.asks or len(valid_runs(runs, row, column)) >= RUNS_MIN:
        return False
    values = _metric_values(valid_runs(runs, row, column, busy=True), column)
    return len(values) >= RUNS_MIN and format_metric(column.measure, max(values)) != NO_OUTAGE


def _confirming_check(run: Run, column: Column) -> str:
    level = run.figures.get("isolation-level")
    if column.confirming_check in run.violated:
        return column.confirming_check
    if (
        column.confirming_check == "isolation"
        and level is not None
        and level < Level.SNAPSHOT_ISOLATION
    ):
        return "lost updates"  # found, though the system guarantees no level that rules them out
    return DASH


def _row_label(row: Row) -> str:
    return f"{row.title}, {row.words}" if row.words else row.title


def _table_lines(rows: Sequence[Row], runs: Sequence[Run]) -> Iterator[str]:
    shown = [row for row in rows if any(run.row == row.name and not run.doubt for run in runs)]
    yield f"| | {' | '.join(question.heading for question in COLUMNS)} |"
    yield "|---" * (len(COLUMNS) + 1) + "|"
    for before, row in pairwise([None, *shown]):
        assert row is not None, "only the predecessor of the first row is None"
        results = " | ".join(_format_cell(row, question, runs) for question in COLUMNS)
        same_system = before is not None and before.system == row.system
        yield f"| {f'… {row.words}' if same_system else _row_label(row)} | {results} |"
    commands = {
        reproduce_command(question, "--leader etcd"): question for question in reversed(COLUMNS)
    }
    lines = [f"{line}  # {question.command_label}" for line, question in commands.items()]
    busy = any(_has_only_upper_bound(row, question, runs) for row in shown for question in COLUMNS)
    earlier = any(run.metric_definitions == 1 and "write-outage" in run.figures for run in runs)
    yield TAIL.format(
        commands="\n".join(reversed(lines)),
        earlier=EARLIER_OUTAGES if earlier else "",
        busy=BUSY_NOTE if busy else "",
    )
    yield "| | options | version | tested | failover and non-default settings |"
    yield "|---|---|---|---|---|"
    printed: set[tuple[str, str]] = set()
    for row in shown:
        row_runs = [run for run in runs if run.row == row.name and not run.doubt]
        versions, dates = (sorted({getattr(run, name) for run in row_runs}) for name in _STAMPS)
        sentences = re.split(r"(?<=\.) ", row.conditions())
        new = [sentence for sentence in sentences if (row.system, sentence) not in printed]
        printed.update((row.system, sentence) for sentence in new)
        cells = _row_label(row), f"`{row.options}`", join_names(versions), dates[-1], " ".join(new)
        yield f"| {' | '.join(cells)} |"


def _settings_without_anomaly(
    row: Row, column: Column, rows: Sequence[Row], runs: Sequence[Run]
) -> Iterator[str]:
    """Yield the alternative settings of ``row``'s system that avoided the column's anomaly."""
    for other in rows:
        if other.system == row.system and other is not row and column.name in other.asks:
            cell_runs = valid_runs(runs, other, column)
            if len(cell_runs) >= RUNS_MIN and not _cell_shows_anomaly(cell_runs, column):
                yield f"`{' '.join(f'--set {setting}' for setting in other.set)}` ({other.words})"


def _finding_page_lines(
    row: Row, column: Column, rows: Sequence[Row], runs: Sequence[Run]
) -> Iterator[str]:
    """Yield the lines of the Markdown page that explains one anomaly in the results table."""
    cell_runs = valid_runs(runs, row, column)
    sentence = column.finding_template.format(
        system=_row_label(row), value=_format_range(cell_runs, column)
    )
    yield f"# {sentence[0].upper()}{sentence[1:]}"
    yield ""
    documented = row.says.get(column.name)
    if documented:
        sentence, source = documented
        yield f"{sentence} ([source]({source}))"
    else:
        yield (
            "We found no explanation for this in the system's documentation, so treat the result "
            "with caution."
        )
    checks = (
        column.witness_check,
        column.confirming_check,
    )  # the first checks only what is guaranteed
    examples = [(run, name) for name in checks for run in cell_runs if name in run.witnesses]
    for example, name in examples[:1]:
        yield f"For example, with seed {example.seed}: {example.witnesses[name]}"
    if sum(map(column.is_anomaly, _metric_values(cell_runs, column))) == 1:
        # Runs with other settings may have missed so rare an anomaly, so suggest no fix.
        yield (
            f"Only one of {len(cell_runs)} runs showed this anomaly, so yours may not. Treat the "
            "result with caution."
        )
    elif cures := [*_settings_without_anomaly(row, column, rows, runs)]:
        yield f"The anomaly did not occur with {' or '.join(cures)}."
    yield ""
    yield "```"
    yield reproduce_command(column, row.options)
    yield "```"
    yield ""
    yield "| seed | version | result | acknowledged writes | confirmed by | injected fault |"
    yield "|---:|---|---:|---:|---|---|"
    for run in cell_runs:
        result = format_metric(column.measure, run.figures[column.measure])
        writes = format_metric(ACKNOWLEDGED, run.figures.get(ACKNOWLEDGED))
        cells = (
            run.seed,
            run.version,
            result,
            writes,
            _confirming_check(run, column),
        )
        yield f"| {' | '.join(map(str, cells))} | {'; '.join(run.evidence)} |"
    yield ""
    yield "[Database results](../record.md)"
