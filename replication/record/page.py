"""Renders the database results as Markdown: the summary table and one page per finding."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path

from replication.analysis.metrics.lookup import NO_OUTAGE, written
from replication.analysis.transactions.isolation import Level
from replication.record.columns import QUESTIONS, Question
from replication.record.rows import Row, command
from replication.record.runs import ACKNOWLEDGED, Run, counted
from replication.wording.amounts import DASH
from replication.wording.phrases import listed

PAGE, FOLDER = "record.md", "record"
RUNS_MIN = 5  # a cell with fewer runs shows no result
_STAMPS = ("version", "date")
HEAD = """# Database results

{answer}

Each system ran with at least three nodes on one machine. Clients kept writing while the leader
crashed, a network partition isolated the leader, or all nodes lost power. Anomalies are in bold;
each links to an explanation and the command that reproduces it.
"""
BUSY = """\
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


def write(folder: Path, rows: Sequence[Row], runs: Sequence[Run]) -> Path:
    """Write the pages below ``folder``; return the path of the summary page."""
    pages = folder / FOLDER
    pages.mkdir(exist_ok=True)
    for old in pages.glob("*.md"):
        old.unlink()
    for row in rows:
        for question in QUESTIONS:
            if _is_finding(counted(runs, row, question), question):
                text = "\n".join(_finding(row, question, rows, runs))
                (pages / _name(row, question)).write_text(text + "\n", encoding="utf-8")
    place = folder / PAGE
    lines = [HEAD.format(answer=_answer(rows, runs)), *_table(rows, runs)]
    place.write_text("\n".join(lines) + "\n", encoding="utf-8")
    return place


def _answer(rows: Sequence[Row], runs: Sequence[Run]) -> str:
    """Summarise which systems lost writes and which, given enough runs, lost none."""
    lost, lossless, fixable = [], [], []
    for row in (row for row in rows if not row.words):
        questions = [
            question
            for question in QUESTIONS
            if question.name in row.asks and question.measure == "lost-writes"
        ]
        cells = [(counted(runs, row, question), question) for question in questions]
        failed = [question for cell_runs, question in cells if _is_finding(cell_runs, question)]
        if failed:
            lost.append(row.title)
            if all([*_cures(row, question, rows, runs)] for question in failed):
                fixable.append(row.title)
        elif all(len(cell_runs) >= RUNS_MIN for cell_runs, _ in cells):
            lossless.append(row.title)
    sentences = [
        f"**{listed(lost, len(lost))} lost acknowledged writes.**" if lost else "",
        f"With the alternative settings in the table, {listed(fixable)} lost none."
        if fixable
        else "",
        f"{listed(lossless, len(lossless))} lost none in any test." if lossless else "",
    ]
    return "\n".join(filter(None, sentences))


def _name(row: Row, question: Question) -> str:
    return f"{row.name}-{question.name}.md"


def _is_finding(found: Sequence[Run], question: Question) -> bool:
    return len(found) >= RUNS_MIN and any(map(question.is_wrong, _values(found, question)))


def _values(found: Sequence[Run], question: Question) -> list[float]:
    return [value for run in found if (value := run.figures[question.measure]) is not None]


def _range(found: Sequence[Run], question: Question) -> str:
    least, most = (written(question.measure, pick(_values(found, question))) for pick in (min, max))
    if least == NO_OUTAGE != most:
        least = "0"
    unit = most.partition(" ")[2]
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


def _cell(row: Row, question: Question, runs: Sequence[Run]) -> str:
    if question.name not in row.asks:
        return ""
    cell_runs = counted(runs, row, question)
    if len(cell_runs) < RUNS_MIN:
        busy_values = _values(counted(runs, row, question, busy=True), question)
        if len(busy_values) < RUNS_MIN:
            return DASH
        most = written(question.measure, max(busy_values))
        return most if most == NO_OUTAGE else f"at most {most}"
    text = _range(cell_runs, question)
    if question.measure == "isolation-level":  # the weakest that any run showed
        text = written(question.measure, min(_values(cell_runs, question)))
    if _is_finding(cell_runs, question):
        return f"**[{text}]({FOLDER}/{_name(row, question)})**"
    return "none" if question.right == 0 else text


def _has_only_upper_bound(row: Row, question: Question, runs: Sequence[Run]) -> bool:
    """Return whether a cell shows an outage that was measured on an overloaded machine."""
    if question.name not in row.asks or len(counted(runs, row, question)) >= RUNS_MIN:
        return False
    values = _values(counted(runs, row, question, busy=True), question)
    return len(values) >= RUNS_MIN and written(question.measure, max(values)) != NO_OUTAGE


def _confirmed(run: Run, question: Question) -> str:
    level = run.figures.get("isolation-level")
    if question.judge in run.violated:
        return question.judge
    if question.judge == "isolation" and level is not None and level < Level.SNAPSHOT_ISOLATION:
        return "lost updates"  # found, though the system guarantees no level that rules them out
    return DASH


def _called(row: Row) -> str:
    return f"{row.title}, {row.words}" if row.words else row.title


def _table(rows: Sequence[Row], runs: Sequence[Run]) -> Iterator[str]:
    shown = [row for row in rows if any(run.row == row.name and not run.doubt for run in runs)]
    yield f"| | {' | '.join(question.heading for question in QUESTIONS)} |"
    yield "|---" * (len(QUESTIONS) + 1) + "|"
    for before, row in pairwise([None, *shown]):
        assert row is not None, "only the predecessor of the first row is None"
        results = " | ".join(_cell(row, question, runs) for question in QUESTIONS)
        same_system = before is not None and before.system == row.system
        yield f"| {f'… {row.words}' if same_system else _called(row)} | {results} |"
    commands = {command(question, "--leader etcd"): question for question in reversed(QUESTIONS)}
    lines = [f"{line}  # {question.command_label}" for line, question in commands.items()]
    busy = any(
        _has_only_upper_bound(row, question, runs) for row in shown for question in QUESTIONS
    )
    earlier = any(run.metric_definitions == 1 and "write-outage" in run.figures for run in runs)
    yield TAIL.format(
        commands="\n".join(reversed(lines)),
        earlier=EARLIER_OUTAGES if earlier else "",
        busy=BUSY if busy else "",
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
        cells = _called(row), f"`{row.options}`", listed(versions), dates[-1], " ".join(new)
        yield f"| {' | '.join(cells)} |"


def _cures(row: Row, question: Question, rows: Sequence[Row], runs: Sequence[Run]) -> Iterator[str]:
    """Yield the settings of the same system under which the anomaly did not occur."""
    for other in rows:
        if other.system == row.system and other is not row and question.name in other.asks:
            cell_runs = counted(runs, other, question)
            if len(cell_runs) >= RUNS_MIN and not _is_finding(cell_runs, question):
                yield f"`{' '.join(f'--set {setting}' for setting in other.set)}` ({other.words})"


def _finding(
    row: Row, question: Question, rows: Sequence[Row], runs: Sequence[Run]
) -> Iterator[str]:
    """Yield the lines of the page for a cell that shows an anomaly."""
    cell_runs = counted(runs, row, question)
    sentence = question.finding.format(system=_called(row), value=_range(cell_runs, question))
    yield f"# {sentence[0].upper()}{sentence[1:]}"
    yield ""
    documented = row.says.get(question.name)
    if documented:
        sentence, source = documented
        yield f"{sentence} ([source]({source}))"
    else:
        yield (
            "We found no explanation for this in the system's documentation, so treat the result "
            "with caution."
        )
    checks = question.witness, question.judge  # the first checks only what is guaranteed
    examples = [(run, name) for name in checks for run in cell_runs if name in run.witnesses]
    for example, name in examples[:1]:
        yield f"For example, with seed {example.seed}: {example.witnesses[name]}"
    if sum(map(question.is_wrong, _values(cell_runs, question))) == 1:
        # Runs with other settings may have missed so rare an anomaly, so suggest no fix.
        yield (
            f"Only one of {len(cell_runs)} runs showed this anomaly, so yours may not. Treat the "
            "result with caution."
        )
    elif cures := [*_cures(row, question, rows, runs)]:
        yield f"The anomaly did not occur with {' or '.join(cures)}."
    yield ""
    yield "```"
    yield command(question, row.options)
    yield "```"
    yield ""
    yield "| seed | version | result | acknowledged writes | confirmed by | injected fault |"
    yield "|---:|---|---:|---:|---|---|"
    for run in cell_runs:
        result = written(question.measure, run.figures[question.measure])
        writes = written(ACKNOWLEDGED, run.figures.get(ACKNOWLEDGED))
        cells = (
            run.seed,
            run.version,
            result,
            writes,
            _confirmed(run, question),
        )
        yield f"| {' | '.join(map(str, cells))} | {'; '.join(run.evidence)} |"
    yield ""
    yield "[Database results](../record.md)"
