"""Replaying a run: which focus its trace explains."""

from typing import NoReturn

import pytest

from leader.raft import RaftCore
from replication.experiments.replay.replay import replay_and_trace
from replication.experiments.replay.selection import TraceFocus
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.recording import Recorder
from tests.support.plans import make_plan

FOREVER_NS = 1 << 60


@pytest.mark.parametrize("core_fails", [False, True])
def test_the_fallback_focus_is_traced_unless_a_core_fails(
    core_fails: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_error(*_: object) -> NoReturn:
        raise KeyError

    def run(recorder: Recorder) -> bool:
        plan = make_plan(nodes=3, seconds=0.1)
        simulate(plan, Family.LEADER, recorder=recorder, load_only=True)
        return True

    if core_fails:
        monkeypatch.setattr(RaftCore, "receive", raise_error)
    fallback = TraceFocus("no leader", "", [], FOREVER_NS, unserved=True)
    result = replay_and_trace(
        run, [TraceFocus("raised", "", [], FOREVER_NS, failed=True, fallback=fallback)]
    )
    assert result is not None
    _, trace = result
    assert trace.headline == ("raised" if core_fails else "no leader")
    assert trace.rows[-1].words.endswith("raises KeyError") == core_fails


def test_an_early_failure_is_traced_although_the_run_has_more_steps_than_a_recorder_keeps(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("replication.running.simulation.recording.STEPS_MAX", 3_000)
    plan = make_plan(nodes=3, seconds=60)
    until_ns = SECOND_NS // 2
    ends_ns = []

    def run(recorder: Recorder) -> bool:
        ends_ns.append(simulate(plan, Family.LEADER, recorder=recorder).end_ns)
        return True

    result = replay_and_trace(run, [TraceFocus("early", "", [], until_ns)])
    assert result is not None
    _, trace = result
    assert 0 < trace.rows[-1].at_ns <= until_ns
    assert ends_ns[1] < ends_ns[0] < 2 * SECOND_NS
