"""The report of a crash says how long the commands of EPaxos waited for a recovery."""

from dataclasses import replace

import pytest

from replication import api
from replication.report.pages.recovery import recovery_notes
from replication.wording.amounts import format_duration_ns

SHORT = [
    *("cluster.leaderless=epaxos", "run.side=leaderless", "fault[1].after=committed"),
    *("run.duration=1200ms", "run.warmup=0s", "fault[1].at=300ms", "fault[1].for=600ms"),
    *("cluster.nodes=3", "workload.keys.count=2", "workload.arrival.rate=60/s"),
]


@pytest.mark.long
def test_the_wait_for_a_recovery_is_reported_and_so_is_its_absence():
    scenario = api.load_scenario("leader-crash", SHORT)
    [run] = api.simulate_each([api.SimulationRequest(scenario, 1)], runs=None)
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
