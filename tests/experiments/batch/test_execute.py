"""What a batch passes on to be saved."""

from pathlib import Path

import pytest

from replication import load_scenario
from replication.checker.findings import Verdict
from replication.experiments.batch.execute import Batch, Simulation
from replication.experiments.batch.runs import PlannedRun
from replication.protocol import Family


@pytest.mark.quick_cases("False-violated-True")
@pytest.mark.parametrize(
    ("saves_all", "verdict", "has_history"),
    [(True, Verdict.VALID, True), (False, Verdict.VALID, False), (False, Verdict.VIOLATED, True)],
)
def test_a_failed_run_always_has_its_history(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    saves_all: bool,
    verdict: Verdict,
    has_history: bool,
) -> None:
    monkeypatch.setattr("replication.analysis.analyse.worst_verdict", lambda _: verdict)
    scenario = load_scenario("steady", ["run.duration=100ms", "run.warmup=0s", "expect=[]"])
    saved: list[Simulation] = []
    batch = Batch(tmp_path, 1, save=lambda run, _: saved.append(run), saves_all_histories=saves_all)
    next(batch.execute([PlannedRun(scenario, families=[Family.LEADER])]))
    assert [Family.LEADER in run.histories for run in saved] == [has_history]
