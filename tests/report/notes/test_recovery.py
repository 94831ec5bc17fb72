"""The report of a crash says how long the commands of EPaxos waited for a recovery."""

from dataclasses import replace

import pytest

from replication import api
from replication.analysis.records.service import Consensus
from replication.experiments.batch.runs import PlannedRun
from replication.report.notes.recovery import recovery_notes
from replication.wording.amounts import format_duration_ns
from tests.support import findings_sample
from tests.support.shortcuts import simulate_each

SHORT = [
    *("cluster.leaderless=epaxos", "run.side=leaderless", "fault[1].after=committed"),
    *("run.duration=1200ms", "run.warmup=0s", "fault[1].at=300ms", "fault[1].for=600ms"),
    *("cluster.nodes=3", "workload.keys.count=2", "workload.arrival.rate=60/s"),
]


def test_the_note_has_the_sums_and_the_longest_wait_of_all_runs():
    runs = [findings_sample.nothing_measured() for _ in range(2)]
    for run, wait_ns in zip(runs, (300_000_000, 100_000_000), strict=True):
        side = next(iter(run.sides.values()))
        side.consensus = Consensus(
            commands=10,
            fast_path_share=None,
            waited_share=0.3,
            wait_mean_ms=1,
            wait_p99_ms=300,
            wait_max_ms=300,
            recoveries=2,
            noops=0,
            recovery_dependents=3,
            recovery_wait_ns=wait_ns,
        )
    [note] = recovery_notes(runs)
    assert note.text.endswith("4 unfinished instances; 6 dependent commands waited up to 300 ms.")


@pytest.mark.long
def test_the_wait_for_a_recovery_is_reported_and_so_is_its_absence():
    scenario = api.load_scenario("leader-crash", SHORT)
    [run] = simulate_each([PlannedRun(scenario, 1)], runs=None)
    side = run.sides["leaderless"]
    assert side.consensus.recovery_wait_ns > 200_000_000
    [remark] = [*recovery_notes([run])]
    assert remark.text.endswith(
        f"waited up to {format_duration_ns(side.consensus.recovery_wait_ns)}."
    )
    assert next(recovery_notes([run, run])).text.startswith("EPaxos, in 2 runs: recovered ")

    side.consensus = replace(side.consensus, recoveries=0, recovery_dependents=0)
    assert next(recovery_notes([run])).is_detail
    side.faults = []
    assert [*recovery_notes([run])] == []
