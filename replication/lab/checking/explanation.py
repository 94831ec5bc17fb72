"""Step-by-step explanation of a failed part, by rerunning it with recording.

Only the failure is rerun, and only when an HTML report is written, which grading never does.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import msgspec

from replication.experiments.replay.focus import (
    candidate_focuses,
    focus_on_rule_violation,
    witness_operations,
)
from replication.experiments.replay.replay import replay_and_trace
from replication.experiments.replay.selection import TraceFocus
from replication.history import Operation
from replication.history.files import write_history
from replication.history.steps import Trace, without_marks
from replication.lab.checking.diagnosis import (
    RULE,
    PartFailure,
    first_rule_violation,
    hint_from_witness,
)
from replication.lab.checking.graded_parts import (
    PartResult,
    open_schedule_checker,
    scenario_tables,
)
from replication.lab.checking.replay import replay_schedule, replay_script
from replication.lab.definition.catalogue import Lab, Part
from replication.lab.definition.check_files import load_check_functions
from replication.lab.scheduling.stepped_cluster import Schedule
from replication.lab.scripted import MEMBERS, TRACE_PREFIX
from replication.lab.student_code.sandbox import SubmissionError, sandbox
from replication.lab.student_code.sandboxed_runs import (
    OUT_OF_TIME,
    ReplicaHost,
    Source,
    load_submission,
    send,
)
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report.charts.trace import trace_page
from replication.report.storage import run_directory
from replication.report.storage.jobs import using_run
from replication.running.simulation.execute import simulate
from replication.running.simulation.recording import Recorder
from replication.util.ownership import OutputFolder, writable_path

STEPS_MAX = 30_000  # recorded for a run that does not terminate
LISTED_STEPS_MAX = 12
ENDLESS_NS = 1 << 60
CPU_S = 30  # for two runs, both instrumented
NO_TRACE_PREFIX = "There is no step-by-step trace: "


class TraceResult(msgspec.Struct, frozen=True):
    """The trace that explains a failure, or None in ``trace`` if none could be recorded.

    ``focus_index`` is the index of the candidate violation that the trace explains.
    """

    focus_index: int = 0
    trace: Trace | None = None
    error: str = ""  # why the rerun failed

    def explain_absence(self, miss: PartFailure) -> PartFailure:
        """Return ``miss``, with the reason if there is no trace."""
        if self.trace is not None:
            return miss
        reason = self.error or "the rerun did not fail in the same way"
        causes = [*miss.causes, f"{NO_TRACE_PREFIX}{reason}"]
        return msgspec.structs.replace(miss, causes=causes)


def rerun_seed(
    connection: Connection,
    source: Source,
    family: str,
    tables: Mapping[str, Any],
    seed: int,
    candidates: Sequence[TraceFocus],
    write_quorum: int,
) -> None:
    """Rerun a failed seed with recording, and send the trace of one of the ``candidates``."""
    load_submission(source)
    plan = make_plan(read_scenario(tables, source.module, source.name), seed)

    def simulated(recorder: Recorder) -> bool:
        simulate(plan, Family(family), recorder=recorder)
        return True

    steps_max = STEPS_MAX if candidates[0].endless else None
    explanation = replay_and_trace(simulated, candidates, write_quorum, steps_max)
    send(connection, TraceResult(*explanation) if explanation else TraceResult())


def rerun_script(
    connection: Connection, source: Source, steps: Sequence[Sequence[Any]], message: str
) -> None:
    """Replay a failed script's steps on the student's replica; send the trace to the parent."""
    hosted = ReplicaHost(load_submission(source).backend, MEMBERS)
    send(connection, TraceResult(0, replay_script(hosted, steps, message)))


def rerun_schedule(
    connection: Connection, source: Source, schedule: Schedule, message: str
) -> None:
    """Replay a failed schedule on the student's replicas; send the trace to the parent."""
    trace = replay_schedule(load_submission(source).backend, schedule, message)
    send(connection, TraceResult(0, trace))


def _explain_schedule(
    lab: Lab, part: Part, miss: PartFailure, source: Source
) -> tuple[PartFailure, Trace | None]:
    """Shrink a failed schedule and trace it. If few steps remain, the failure lists them."""
    if not miss.script_steps:  # a script's schedule has no needless step
        with open_schedule_checker(lab, part, source) as checker:
            miss = checker.shrink(miss)
    rerun = _trace_in_sandbox(rerun_schedule, source, miss.schedule, miss.message)
    trace = rerun.trace
    if trace is not None and not trace.note and len(trace.rows) <= LISTED_STEPS_MAX:
        steps = TRACE_PREFIX + ". ".join(row.words for row in trace.rows)
        miss = msgspec.structs.replace(miss, causes=[steps])
    return rerun.explain_absence(miss), trace


def _trace_in_sandbox(work: Callable[..., None], *arguments: Any) -> TraceResult:
    """Return the trace that ``work`` sends; none if the student's code crashes or hangs."""
    with sandbox(work, *arguments, cpu_s=CPU_S) as process:
        try:
            return process.receive(TraceResult)
        except SubmissionError as error:
            return TraceResult(error=str(error))


def explain_failure(
    lab: Lab, result: PartResult, source: Source
) -> tuple[PartFailure, Trace | None]:
    """Rerun a failed lab part to explain it; return the failure and a step-by-step trace.

    If the run has several violations, the one with the shortest trace is reported. The trace is
    None if none could be recorded. If a rerun was tried, the failure's causes then say why.
    """
    miss, trace = _explain_failure(lab, result, source)
    if trace is not None:
        seed = [] if result.seed is None else [f"seed {result.seed}"]
        trace.title = " · ".join([lab.title, result.part.name, *seed])
    return miss, trace


def _explain_failure(
    lab: Lab, result: PartResult, source: Source
) -> tuple[PartFailure, Trace | None]:
    miss, trace = result.failure, None
    assert miss is not None, "only a failed part can be explained"
    if miss.schedule is not None:
        return _explain_schedule(lab, result.part, miss, source)
    if miss.script_steps:
        rerun = _trace_in_sandbox(rerun_script, source, miss.script_steps, miss.message)
        return rerun.explain_absence(miss), rerun.trace
    candidates, history = failure_focuses(lab, result), miss.history
    if not candidates or result.seed is None:
        return miss, None
    tables = scenario_tables(lab, result.part, source.module, result.seed)
    write_quorum = history.promises.w if history else 0
    explanation = _trace_in_sandbox(
        rerun_seed, source, lab.side, tables, result.seed, candidates, write_quorum
    )
    trace = explanation.trace
    if trace is not None:
        trace.origin_ns = history.load_start_ns if history else 0
        miss = msgspec.structs.replace(miss, at_ns=trace.rows[-1].at_ns)
        if miss.is_shared_state:
            trace.headline, trace.words = miss.message, trace.headline
        else:
            side = miss.findings and miss.findings.sides[lab.side]
            finding = side and side.findings.get(miss.failed_check)
            if finding and finding.witnesses and history:
                witness = finding.witnesses[explanation.focus_index]
                hint = hint_from_witness(history, witness)
                miss = msgspec.structs.replace(miss, witness_hint=hint)
                if candidates[explanation.focus_index].version_dropped:
                    _describe_traced_overwrite(trace, witness_operations(history, witness))
            causes = [*map(without_marks, trace.causes)]
            miss = msgspec.structs.replace(miss, message=trace.words, causes=causes)
    return explanation.explain_absence(miss), trace


def _describe_traced_overwrite(trace: Trace, proof: Sequence[Operation]) -> None:
    """Make the text of a trace name the write that it shows replacing a lost update.

    A history shows only which write remained in the end, and an earlier one may have done it.
    """
    replacing = {write_id for write_id, kind in trace.versions.items() if kind == "found"}
    if not replacing <= {operation.write_id for operation in proof}:
        trace.words = f"In {trace.key}, {without_marks(trace.headline)}."


def failure_focuses(lab: Lab, result: PartResult) -> list[TraceFocus]:
    """Return the violations of a failed lab part that a trace could explain.

    The list is empty if the failure did not come from a simulated run.
    """
    miss = result.failure
    if miss is not None and miss.message == OUT_OF_TIME:
        return [TraceFocus(miss.message, miss.message, [], ENDLESS_NS, unserved=True, endless=True)]
    if miss is None or miss.findings is None or miss.history is None:
        return []
    if miss.failed_check == RULE:
        rules = load_check_functions(lab.path(result.part.rule))
        check = partial(first_rule_violation, rules)
        return [focus_on_rule_violation(miss.history, check, miss.message)]
    side = miss.findings.sides[lab.side]
    return candidate_focuses(side, miss.history, miss.failed_check, miss.message, miss.causes)


def write_failure_report(
    runs: Path, number: int, miss: PartFailure, trace: Trace | None
) -> Path | None:
    """Write an HTML report on the failure of lab part ``number``, and return its path.

    The report is written below ``runs``. Returns None, and writes nothing, if there is neither a
    simulated run nor a trace to show.
    """
    if miss.findings is None or miss.history is None:
        if trace is None:
            return None
        output = OutputFolder(runs)
        written = writable_path(runs / f"part-{number}.html", output.owns)
        output.write({written.name: trace_page(trace).encode(errors="backslashreplace")})
        return written
    miss.findings.started_unix_ns = now_ns = time.time_ns()
    folder = run_directory.create(runs, miss.findings.name, miss.findings.seed, now_ns)
    with using_run(folder):
        (folder / miss.history.family).mkdir()
        write_history(miss.history, folder / miss.history.family)
        miss.findings.folder = folder.as_posix()
        if trace is not None:
            run_directory.write_trace(folder, trace)
        return run_directory.write_reports(folder, miss.findings)
