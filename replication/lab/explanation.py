"""Step-by-step explanation of a failed part, by rerunning its seed or script with recording.

Only the failure is rerun, and only when an HTML report is written, which grading never does.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import msgspec

from replication.history.files import write_history
from replication.history.steps import Trace
from replication.lab.catalogue import Lab
from replication.lab.checker import Result, functions, scenario_tables
from replication.lab.diagnosis import RULE, Miss, breaks, proved
from replication.lab.replay import replay
from replication.lab.sandbox import Failed, sandbox
from replication.lab.scripted import MEMBERS
from replication.lab.submission import OUT_OF_TIME, Hosted, Source, limited, load
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report import page, run_directory
from replication.simulation.execute import simulate
from replication.simulation.recording import Recorder
from replication.trace.focus import focuses, ruled
from replication.trace.replay import retell
from replication.trace.selection import Focus

STEPS_MAX = 30_000  # recorded for a run that does not terminate
ENDLESS_NS = 1 << 60
CPU_S = 30  # for two runs, both instrumented


class Told(msgspec.Struct, frozen=True):
    """A trace, and the index of the focus that it explains."""

    place: int = 0
    trace: Trace | None = None


def run_again(
    connection: Connection,
    source: Source,
    family: str,
    tables: Mapping[str, Any],
    seed: int,
    found: Sequence[Focus],
    acknowledge: int,
) -> None:
    """Simulate a seed with a recorder, and send the trace that explains one of the focuses."""

    def run() -> None:
        load(source)
        plan = make_plan(read_scenario(tables, source.module, source.name), seed)

        def simulated(recorder: Recorder) -> bool:
            simulate(plan, Family(family), recorder=recorder)
            return True

        steps_max = STEPS_MAX if found[0].endless else None
        explanation = retell(simulated, found, acknowledge, steps_max)
        connection.send_bytes(msgspec.msgpack.encode(Told(*explanation) if explanation else Told()))

    limited(run, partial(_give_up, connection), CPU_S)


def play_again(
    connection: Connection,
    source: Source,
    members: Sequence[str],
    played: Sequence[Sequence[Any]],
    said: str,
) -> None:
    """Replay the steps of a script on a replica, and send their trace."""

    def run() -> None:
        trace = replay(Hosted(load(source).backend, tuple(members)), played, said)
        connection.send_bytes(msgspec.msgpack.encode(Told(0, trace)))

    limited(run, partial(_give_up, connection), CPU_S)


def _give_up(connection: Connection, words: str) -> None:
    connection.send_bytes(msgspec.msgpack.encode(Told()))


def _told(work: Callable[..., None], *arguments: Any) -> Told:
    """Run ``work`` in a sandbox and return its result, which is empty if the submission fails."""
    with sandbox(work, *arguments) as process:
        try:
            return process.hear(Told)
        except Failed:
            return Told()


def explained(lab: Lab, result: Result, source: Source) -> tuple[Miss, Trace | None]:
    """Return why a part failed, using the witness with the shortest trace, and that trace."""
    miss, trace = _explained(lab, result, source)
    if trace is not None:
        seed = [] if result.seed is None else [f"seed {result.seed}"]
        trace.title = " · ".join([lab.title, result.part.name, *seed])
    return miss, trace


def _explained(lab: Lab, result: Result, source: Source) -> tuple[Miss, Trace | None]:
    miss, trace = result.miss, None
    assert miss is not None, "the part failed"
    if miss.played:
        return miss, _told(play_again, source, MEMBERS, miss.played, miss.message).trace
    candidates, history = to_explain(lab, result), miss.history
    if not candidates or result.seed is None:
        return miss, None
    tables = scenario_tables(lab, result.part, source.module, result.seed)
    write_quorum = history.promises.w if history else 0
    explanation = _told(run_again, source, lab.side, tables, result.seed, candidates, write_quorum)
    trace = explanation.trace
    if trace is not None:
        trace.origin_ns = history.load_start_ns if history else 0
        miss = msgspec.structs.replace(miss, at_ns=trace.rows[-1].at_ns)
        if miss.is_shared_state:
            trace.headline, trace.words = miss.message, trace.headline
        else:
            miss = msgspec.structs.replace(miss, message=trace.words, causes=trace.causes)
            finding = miss.findings and miss.findings.sides[lab.side].findings.get(miss.about)
            if finding and finding.witnesses and history:
                hint = proved(history, finding.witnesses[explanation.place])
                miss = msgspec.structs.replace(miss, witness_hint=hint)
    return miss, trace


def to_explain(lab: Lab, result: Result) -> list[Focus]:
    """Return the focuses that each explain a failed part; empty if it was not simulated."""
    miss = result.miss
    if miss is not None and miss.message == OUT_OF_TIME:
        return [Focus(miss.message, miss.message, [], ENDLESS_NS, unserved=True, endless=True)]
    if miss is None or miss.findings is None or miss.history is None:
        return []
    if miss.about == RULE:
        rules = functions(lab.folder / result.part.rule)
        return [ruled(miss.history, partial(breaks, rules), miss.message)]
    side = miss.findings.sides[lab.side]
    return focuses(side, miss.history, miss.about, miss.message, miss.causes)


def write_page(runs: Path, number: int, miss: Miss, trace: Trace | None) -> Path | None:
    """Write the HTML report of a failure, starting with its trace; None if nothing ran."""
    if miss.findings is None or miss.history is None:
        if trace is None:
            return None
        runs.mkdir(parents=True, exist_ok=True)
        written = runs / f"part-{number}.html"
        written.write_text(page.traced(trace), encoding="utf-8", errors="backslashreplace")
        return written
    miss.findings.started_unix_ns = now_ns = time.time_ns()
    folder = run_directory.create(runs, miss.findings.name, miss.findings.seed, now_ns)
    (folder / miss.history.family).mkdir()
    write_history(miss.history, folder / miss.history.family)
    miss.findings.folder = str(folder)
    if trace is not None:
        run_directory.write_trace(folder, trace)
    return run_directory.write_reports(folder, miss.findings)
