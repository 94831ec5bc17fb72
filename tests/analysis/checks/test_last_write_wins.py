"""A write that last-write-wins discarded is explained by the conflict that it really lost."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.checks.conflicts import check_conflicts
from replication.analysis.checks.last_write_wins import describe_discard, find_discard
from replication.analysis.explain import explain
from replication.analysis.metrics.data.discards import discarded_writes
from replication.checker.view import View
from replication.cli import main
from replication.experiments.replay.focus import focus_on_witness
from replication.experiments.replay.replay import replay_and_trace
from replication.history import History
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.recording import Recorder

SHORT = ["run.warmup=0s", "run.duration=1.5s", "run.settle=1s", "workload.keys.count=2"]
PARTITION = (
    'fault=[{kind="partition", sides=[["n1","n2"],["n3","n4","n5"]], at="0.1s", for="1.2s"}]'
)
PLAN = make_plan(load_scenario("shopping-cart:lww", [*SHORT, PARTITION]), 1)


@pytest.fixture(scope="module")
def history() -> History:
    return simulate(PLAN, Family.LEADERLESS).history


@pytest.mark.parametrize("nodes_report", [True, False])
def test_the_winner_has_a_higher_timestamp_and_lacks_the_lost_item(
    history: History, nodes_report: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not nodes_report:
        monkeypatch.setattr(history, "events", [])
    view = View(history)
    discards = [find_discard(view, write) for write in discarded_writes(view)]
    assert any(discard and discard.loser is not discard.lost for discard in discards)
    for discard in discards:
        assert discard is not None
        item = discard.lost.write_id.replace(":", "-")
        assert item in discard.loser.value.split(",")
        assert item not in discard.winner.value.split(",")
        assert discard.winner_timestamp_ns > (discard.loser_timestamp_ns or 0)
        assert describe_discard(view, discard)[0].startswith("Last-write-wins kept")


@pytest.mark.long
def test_both_diagrams_contain_the_lost_write_and_the_winner(history: History) -> None:
    view = View(history)
    witness = check_conflicts(view).witnesses[0]
    explain(view, witness)
    [lost] = [op for op in discarded_writes(view) if op.complete_ns == witness.at_ns]
    discard = find_discard(view, lost)
    kept_s, discarded_s = map(float, re.findall(r"timestamp ([\d.]+) s", witness.causes[0]))
    assert 0 < discarded_s < kept_s < 1.5
    bars = {bar.operation for bar in witness.picture.bars if bar.proof}
    assert bars == {write.index for write in discard.writes}

    def replay(recorder: Recorder) -> bool:
        return bool(simulate(PLAN, Family.LEADERLESS, recorder=recorder))

    _, trace = replay_and_trace(replay, [focus_on_witness(history, witness)])
    assert trace.headline.startswith(f"⟦{lost.write_id}⟧ was lost: last-write-wins kept")
    arrows = {
        (end, arrow.words) for arrow in trace.arrows for end in (arrow.sender, arrow.receiver)
    }
    for write in discard.writes:
        assert (write.client, f"write ⟦{write.write_id}⟧") in arrows
    assert (lost.client, "done") in arrows
    assert trace.rows[-1].label == f"drops ⟦{discard.loser.write_id}⟧"


@pytest.mark.long
def test_explain_chooses_the_variant_that_lost_a_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    settings = [part for setting in (*SHORT, PARTITION) for part in ("--set", setting)]
    CliRunner().invoke(main, ["simulate", "shopping-cart", "--side", "leaderless", *settings])
    output = CliRunner().invoke(main, ["explain"], catch_exceptions=False).output
    assert "shopping-cart-lww-1, one of 2 in this comparison" in output
    assert "Last-write-wins kept" in output
    page = Path(output.split("Report: ")[1].strip()).read_text()
    assert page.index("<table") < page.index('id="trace"')
