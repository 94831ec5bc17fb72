"""Replays a simulated run to add the trace of a violated guarantee to its HTML report."""

from collections.abc import Sequence
from pathlib import Path

from replication.analysis.findings import RunFindings, SideFindings
from replication.checker.findings import Verdict, Witness
from replication.errors import ReplicationError
from replication.experiments.replay.focus import candidate_focuses, focus_on_witness
from replication.experiments.replay.replay import replay_and_trace
from replication.history import History, Operation
from replication.history.files import read_history
from replication.plan.guarantees import effective_quorums
from replication.plan.load import PLAN_FILE, read_plan
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.running.simulation.execute import simulate
from replication.running.simulation.recording import Recorder
from replication.running.simulation.sides import uses_external_program

NODES_MAX = 50  # larger clusters take minutes to replay


def add_trace_to_report(
    folder: Path, run: RunFindings, wanted: Witness | None = None
) -> Path | None:
    """Replay a run, add the steps that led to a violation to its report, and return its path.

    ``wanted`` is the violation to trace. The default is a violation of the first violated
    guarantee, or the steps before an exception. Return None if there is nothing to trace, or if the
    run cannot be reproduced because its nodes ran in real time or the software has changed.
    """
    for name, side in run.sides.items():
        # Ignore the text: that of ``wanted`` may have been reworded for display.
        matching = [
            witness
            for finding in side.findings.values()
            for witness in finding.witnesses
            if wanted and (witness.operations, witness.at_ns) == (wanted.operations, wanted.at_ns)
        ]
        witnesses = _violation_witnesses(side) if wanted is None else matching[:1]
        if side.simulated and (witnesses or (side.problems and wanted is None)):
            return _write_traced_report(folder, run, Family(name), witnesses)
    return None


def _violation_witnesses(side: SideFindings) -> list[Witness]:
    """Return the evidence (witnesses) for the first guarantee that the system violated, or []."""
    violated = (e for e in side.findings.values() if e.promised and e.verdict is Verdict.VIOLATED)
    return next((finding.witnesses for finding in violated if finding.witnesses), [])


def _write_traced_report(
    folder: Path, run: RunFindings, family: Family, witnesses: Sequence[Witness]
) -> Path | None:
    try:
        plan = read_plan(folder / PLAN_FILE)
    except ReplicationError:
        return None
    families = [Family(name) for name in run.sides]
    if uses_external_program(plan, families) or len(plan.nodes) > NODES_MAX:
        return None
    history = read_history(folder / family)
    # The second cluster gets the faults as they were resolved for the first one.
    resolved = None
    if plan.faults and family is not families[0]:
        resolved = simulate(plan, families[0], invariants=False).resolved

    def replay_run(recorder: Recorder) -> bool:
        replay = simulate(plan, family, resolved=resolved, recorder=recorder, closely=True).history
        until_ns = recorder.until_ns
        return _completed_operations(replay, until_ns) == _completed_operations(history, until_ns)

    focus_points = [focus_on_witness(history, witness) for witness in witnesses]
    if history.problems:
        focus_points = candidate_focuses(run.sides[family], history, "", "", [])
    _, write_quorum = effective_quorums(plan, family, history.promises)
    replayed = replay_and_trace(replay_run, focus_points, write_quorum)
    if replayed is None:
        return None
    _, trace = replayed
    trace.title, trace.origin_ns = f"{run.title} · seed {run.seed}", history.load_start_ns
    run_directory.write_trace(folder, trace)
    return run_directory.write_reports(folder, run)


def _completed_operations(history: History, until_ns: int | None) -> list[Operation]:
    """Return the operations that had completed by ``until_ns``, or all if that is None."""
    if until_ns is None:
        return [*history.operations]
    return [op for op in history.operations if op.complete_ns and op.complete_ns <= until_ns]
