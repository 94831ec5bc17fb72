"""Replaying a run: which focus its trace explains."""

from typing import NoReturn

import pytest

from leader.raft import RaftCore
from replication.protocol import Family
from replication.simulation.execute import simulate
from replication.simulation.recording import Recorder
from replication.trace.replay import replay_and_trace
from replication.trace.selection import TraceFocus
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
