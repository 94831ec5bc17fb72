"""The reported metrics equal independent recounts from the stored history."""

from collections.abc import Callable
from pathlib import Path

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.history.files import write_history
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.oracles import recount

SHORT = ("run.duration=3s", "run.warmup=0s", "expect=[]", "moment=[]")
EARLY_FAULT = ("fault[1].at=1s", "fault[1].for=1500ms")
RECOUNTS: dict[str, Callable[[recount.Recorded], int]] = {
    "lost-writes": lambda run: len(recount.lost_writes(run)),
    "lost-updates": recount.lost_updates,
    "lww-discarded": recount.lww_discarded,
    "lost-increments": recount.lost_increments,
    "lost-elements": lambda run: len(recount.lost_elements(run)),
}
SETS = ("lost-writes", "lost-updates", "lww-discarded", "lost-elements")
COUNTERS = ("lost-writes", "lost-updates", "lost-increments")
REGISTERS = ("lost-writes",)
# Scenario, side, settings, the metrics to recount, and those that must not be zero.
CASES = [
    ("async-loses-writes:async", "leader", ("run.duration=8s",), REGISTERS, REGISTERS),
    ("split-brain:fencing-off", "leader", (*EARLY_FAULT, "workload.keys.count=20"), REGISTERS,
     REGISTERS),
    ("split-brain:raft", "leader", EARLY_FAULT, REGISTERS, ()),
    ("leader-partition", "leader", EARLY_FAULT, REGISTERS, ()),
    ("leader-crash", "leaderless", EARLY_FAULT, REGISTERS, ()),
    ("leader-pause", "leader", EARLY_FAULT, REGISTERS, ()),
    ("concurrent-writers:put", "leader", ("run.duration=1s",), SETS,
     ("lost-updates", "lost-elements")),
    ("concurrent-writers:lww", "leaderless", ("run.duration=1s",), SETS,
     ("lost-updates", "lost-elements")),
    ("first-committer-wins:since-the-write", "leader", ("run.duration=1s",), SETS,
     ("lost-updates", "lost-elements")),
    ("shopping-cart:lww", "leaderless", EARLY_FAULT, SETS, ("lww-discarded", "lost-elements")),
    ("shopping-cart:dvv", "leaderless", EARLY_FAULT, SETS, ()),
    ("clock-skew-lww:lww", "leaderless", EARLY_FAULT, SETS, ("lww-discarded", "lost-elements")),
    ("counters-and-sets:put-dvv", "leaderless", ("fault=[]",), COUNTERS,
     ("lost-updates", "lost-increments")),
    ("counters-and-sets:put-lww", "leaderless", EARLY_FAULT, ("lost-increments",),
     ("lost-increments",)),
    ("counters-and-sets:type", "leaderless", EARLY_FAULT, ("lost-increments",), ()),
]  # fmt: skip


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "side", "settings", "metrics", "nonzero"), CASES, ids=[case[0] for case in CASES]
)
def test_metrics_match_a_recount_from_the_history(
    name: str,
    side: str,
    settings: tuple[str, ...],
    metrics: tuple[str, ...],
    nonzero: tuple[str, ...],
    tmp_path: Path,
) -> None:
    scenario = api.load_scenario(name, [*SHORT, *settings], [side])
    history = simulate(make_plan(scenario, 1), Family(side)).history
    write_history(history, tmp_path)
    findings, run = analyse(history), recount.read_records(tmp_path / "history.jsonl")
    recounted = {metric: RECOUNTS[metric](run) for metric in metrics}
    assert {metric: metric_value(findings, metric) for metric in metrics} == recounted
    assert all(recounted[metric] > 0 for metric in nonzero), recounted
    availability = recount.fault_writes_acknowledged(run) if run.faults else None
    assert metric_value(findings, "fault-writes-acknowledged") == availability
