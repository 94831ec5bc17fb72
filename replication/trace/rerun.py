"""Replays a simulated run, so that its report begins with the trace of a violated guarantee."""

from collections.abc import Sequence
from pathlib import Path

from replication.analysis.findings import RunFindings, SideFindings, Verdict, Witness
from replication.engines.run_process import PLAN_FILE
from replication.errors import ReplicationError
from replication.history.files import read_history
from replication.maelstrom.simulate import take_part
from replication.plan.load import read_plan
from replication.protocol import Family
from replication.report import run_directory
from replication.simulation.execute import simulate_both
from replication.simulation.recording import Recorder
from replication.trace.focus import focuses, witnessed
from replication.trace.replay import retell

NODES_MAX = 50  # larger clusters take minutes to replay


def retrace(folder: Path, run: RunFindings, wanted: Witness | None = None) -> Path | None:
    """Rewrite a run's report with the steps that led to a witness; return the report's path.

    The default is a witness of the first violated guarantee, or the steps before an exception.
    Returns None if there is neither, or if the run is not reproducible because nodes ran in real
    time or the software has changed.
    """
    for name, side in run.sides.items():
        all_witnesses = [
            witness for finding in side.findings.values() for witness in finding.witnesses
        ]
        # Ignore the text: that of ``wanted`` may have been reworded for display.
        matching = [
            witness for witness in all_witnesses if wanted and _proof(witness) == _proof(wanted)
        ]
        witnesses = _broken(side) if wanted is None else matching[:1]
        if side.simulated and (witnesses or (side.problems and wanted is None)):
            return _retold(folder, run, Family(name), witnesses)
    return None


def _proof(witness: Witness) -> tuple[Sequence[int], int | None]:
    return witness.operations, witness.at_ns


def _broken(side: SideFindings) -> list[Witness]:
    """Return the witnesses of the first violated guarantee."""
    violated = (e for e in side.findings.values() if e.promised and e.verdict is Verdict.VIOLATED)
    return next((finding.witnesses for finding in violated if finding.witnesses), [])


def _retold(
    folder: Path, run: RunFindings, family: Family, witnesses: Sequence[Witness]
) -> Path | None:
    try:
        plan = read_plan(folder / PLAN_FILE)
    except ReplicationError:
        return None
    families = [Family(name) for name in run.sides]
    if take_part(plan, families) or len(plan.nodes) > NODES_MAX:
        return None
    history = read_history(folder / family)

    def replay_run(recorder: Recorder) -> bool:
        sides = simulate_both(plan, families=families, recorders={family: recorder})
        return sides[family].history.operations == history.operations

    focus_points = [witnessed(history, witness) for witness in witnesses]
    if history.problems:
        focus_points = focuses(run.sides[family], history, "", "", [])
    replayed = retell(replay_run, focus_points, history.promises.w)
    if replayed is None:
        return None
    _, trace = replayed
    trace.title, trace.origin_ns = f"{run.title} · seed {run.seed}", history.load_start_ns
    run_directory.write_trace(folder, trace)
    return run_directory.write_reports(folder, run)
