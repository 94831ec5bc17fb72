"""The record as pages: a table with a verdict or a range in each cell, and what is behind it."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path

from replication.analysis.measures import NO_OUTAGE, written
from replication.analysis.transactions.isolation import Level
from replication.record.questions import QUESTIONS, Question
from replication.record.rows import Row, command
from replication.record.runs import ACKNOWLEDGED, Run, counted
from replication.wording.amounts import DASH
from replication.wording.phrases import listed

PAGE, FOLDER = "record.md", "record"
RUNS_MIN = 5  # below that a cell is empty
_STAMPS = ("version", "date")
HEAD = """# The record

{answer}

Each had at least three nodes on one machine, and clients wrote while the leader died, while it was
cut off, or while all nodes lost power. Bold is what went wrong: the link says why, and has the
command that repeats it.
"""
BUSY = """\
- "At most" says that the machine was busy with other things: that makes an outage longer.
"""
EARLIER_OUTAGES = """\
- Outages were measured as the longest wait for any acknowledgement, even if every request was
  served. So a value of about 100 ms or less may be only the gap between requests, which is now
  reported as "no outage".
"""
TAIL = """
- Bold isn't always a broken promise: each page says what the documentation has on it. It was
  counted, and confirmed by a second check that goes another way.
- A cell has the smallest and the largest result of at least five runs. Yours may lie beside them:
  compare "none" with "some", and seconds with minutes. What is empty was not tried.
- Lost writes are lower bounds: a loss is invisible if a later write replaces the key before any
  read. Lost updates and writes discarded by last-write-wins are other metrics.
{earlier}{busy}- The disks of a power cut are simulated. They take back what was not synced.
- Raft and Dynamo are ours: a yardstick.

## Repeat a cell

Take the command of its column, and put the options of its row in the place of `--leader etcd`. A
database that you lack comes with `replication systems --get NAME`.

```
{commands}
```

A report also judges what you haven't asked for, such as the length of an outage, and may end with
"not all could be judged". What it counted stands all the same. `replication record docs` does all
of it, as far as it is missing or older than your releases.
"""


def write(folder: Path, rows: Sequence[Row], runs: Sequence[Run]) -> Path:
    """Write the pages below ``folder``; return the first one."""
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
    """Return who lost writes and who none, of those about whom all is known."""
    lost, kept, cured = [], [], []
    for row in (each for each in rows if not each.words):
        asked = [
            each for each in QUESTIONS if each.name in row.asks and each.measure == "lost-writes"
        ]
        found = [(counted(runs, row, question), question) for question in asked]
        wrong = [question for each, question in found if _is_finding(each, question)]
        if wrong:
            lost.append(row.title)
            if all([*_cures(row, question, rows, runs)] for question in wrong):
                cured.append(row.title)
        elif all(len(each) >= RUNS_MIN for each, _ in found):
            kept.append(row.title)
    sentences = [
        f"**{listed(lost, len(lost))} lost acknowledged writes.**" if lost else "",
        f"With the settings below them, {listed(cured)} lost none." if cured else "",
        f"{listed(kept, len(kept))} lost none at all." if kept else "",
    ]
    return "\n".join(filter(None, sentences))


def _name(row: Row, question: Question) -> str:
    return f"{row.name}-{question.name}.md"


def _is_finding(found: Sequence[Run], question: Question) -> bool:
    return len(found) >= RUNS_MIN and any(map(question.is_wrong, _values(found, question)))


def _values(found: Sequence[Run], question: Question) -> list[float]:
    return [value for each in found if (value := each.figures[question.measure]) is not None]


def _range(found: Sequence[Run], question: Question) -> str:
    least, most = (written(question.measure, pick(_values(found, question))) for pick in (min, max))
    if least == NO_OUTAGE != most:
        least = "0"
    unit = most.partition(" ")[2]
    return most if least == most else f"{least.removesuffix(f' {unit}')} to {most}"


def _cell(row: Row, question: Question, runs: Sequence[Run]) -> str:
    if question.name not in row.asks:
        return ""
    found = counted(runs, row, question)
    if len(found) < RUNS_MIN:
        longer = _values(counted(runs, row, question, busy=True), question)
        if len(longer) < RUNS_MIN:
            return DASH
        most = written(question.measure, max(longer))
        return most if most == NO_OUTAGE else f"at most {most}"
    text = _range(found, question)
    if question.measure == "isolation-level":  # the weakest that any run showed
        text = written(question.measure, min(_values(found, question)))
    if _is_finding(found, question):
        return f"**[{text}]({FOLDER}/{_name(row, question)})**"
    return "none" if question.right == 0 else text


def _confirmed(run: Run, question: Question) -> str:
    level = run.figures.get("isolation-level")
    if question.judge in run.violated:
        return question.judge
    if question.judge == "isolation" and level is not None and level < Level.SNAPSHOT_ISOLATION:
        return "lost updates"  # found, though the system promises no level that rules them out
    return DASH


def _called(row: Row) -> str:
    return f"{row.title}, {row.words}" if row.words else row.title


def _table(rows: Sequence[Row], runs: Sequence[Run]) -> Iterator[str]:
    shown = [row for row in rows if any(each.row == row.name and not each.doubt for each in runs)]
    yield f"| | {' | '.join(each.heading for each in QUESTIONS)} |"
    yield "|---" * (len(QUESTIONS) + 1) + "|"
    for before, row in pairwise([None, *shown]):
        assert row is not None, "only the first one has none before it"
        found = " | ".join(_cell(row, question, runs) for question in QUESTIONS)
        again = before is not None and before.system == row.system
        yield f"| {f'… {row.words}' if again else _called(row)} | {found} |"
    asked = {command(each, "--leader etcd"): each for each in reversed(QUESTIONS)}
    lines = [f"{line}  # {each.heading.partition(':')[0]}" for line, each in asked.items()]
    busy = any(_cell(row, each, runs).startswith("at most") for row in shown for each in QUESTIONS)
    earlier = any(run.metric_definitions == 1 and "write-outage" in run.figures for run in runs)
    yield TAIL.format(
        commands="\n".join(reversed(lines)),
        earlier=EARLIER_OUTAGES if earlier else "",
        busy=BUSY if busy else "",
    )
    yield "| | options | version | tried | who replaces its leader, and what isn't as it ships |"
    yield "|---|---|---|---|---|"
    told: set[tuple[str, str]] = set()
    for row in shown:
        own = [each for each in runs if each.row == row.name and not each.doubt]
        versions, dates = (sorted({getattr(each, name) for each in own}) for name in _STAMPS)
        sentences = re.split(r"(?<=\.) ", row.conditions())
        new = [each for each in sentences if (row.system, each) not in told]
        told.update((row.system, each) for each in new)
        cells = _called(row), f"`{row.options}`", listed(versions), dates[-1], " ".join(new)
        yield f"| {' | '.join(cells)} |"


def _cures(row: Row, question: Question, rows: Sequence[Row], runs: Sequence[Run]) -> Iterator[str]:
    """Yield the settings of the same system with which it did not happen."""
    for each in rows:
        if each.system == row.system and each is not row and question.name in each.asks:
            found = counted(runs, each, question)
            if len(found) >= RUNS_MIN and not _is_finding(found, question):
                yield f"`{' '.join(f'--set {setting}' for setting in each.set)}` ({each.words})"


def _finding(
    row: Row, question: Question, rows: Sequence[Row], runs: Sequence[Run]
) -> Iterator[str]:
    """Yield the page of a cell that speaks against a system."""
    found = counted(runs, row, question)
    sentence = question.finding.format(system=_called(row), value=_range(found, question))
    yield f"# {sentence[0].upper()}{sentence[1:]}"
    yield ""
    says = row.says.get(question.name)
    if says:
        sentence, source = says
        yield f"{sentence} ([source]({source}))"
    else:
        yield "Nothing in its documentation was found that explains this. Take it with care."
    checks = question.witness, question.judge  # the first one judges only what is promised
    seen = [(each, name) for name in checks for each in found if name in each.witnesses]
    for run, name in seen[:1]:
        yield f"For example, with seed {run.seed}: {run.witnesses[name]}"
    if sum(map(question.is_wrong, _values(found, question))) == 1:
        # As many runs with another setting may have missed it by chance: that is no cure.
        yield f"Only one of {len(found)} runs showed it, so yours may not. Take it with care."
    elif cures := [*_cures(row, question, rows, runs)]:
        yield f"It did not happen with {' or '.join(cures)}."
    yield ""
    yield "```"
    yield command(question, row.options)
    yield "```"
    yield ""
    yield "| seed | version | result | acknowledged writes | confirmed by | what the fault did |"
    yield "|---:|---|---:|---:|---|---|"
    for each in found:
        result = written(question.measure, each.figures[question.measure])
        writes = written(ACKNOWLEDGED, each.figures.get(ACKNOWLEDGED))
        cells = each.seed, each.version, result, writes, _confirmed(each, question)
        yield f"| {' | '.join(map(str, cells))} | {'; '.join(each.evidence)} |"
    yield ""
    yield "[The record](../record.md)"
