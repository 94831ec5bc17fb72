"""Metrics of leaderless consensus, from the events of the nodes."""

from replication.analysis.metrics.nodes.consensus import measure_consensus
from replication.analysis.records.service import Consensus
from replication.history import NodeEvent
from tests.support.histories import Script, at


def executed(ms, fast=0, slow=0, reads=0, waits=()):
    rows = [
        {"commands": commands, "wait_ns": wait_ms * 1_000_000, "for_recovery": for_recovery}
        for commands, wait_ms, for_recovery in waits
    ]
    fields = {"fast": fast, "slow": slow, "reads": reads, "waits": rows}
    return NodeEvent(at(ms), "n1", "commands_executed", fields)


def recovered(ms, node, number, noop):
    fields = {"coordinator": "n3", "number": number, "noop": noop}
    return NodeEvent(at(ms), node, "instance_recovered", fields)


def measure(*events):
    history = Script().history
    history.measure_start_ns, history.load_end_ns = at(100), at(1000)
    history.events = list(events)
    return measure_consensus(history)


def test_metrics_cover_the_load_after_the_warm_up_and_count_each_recovery_once():
    assert measure(
        executed(50, slow=500, waits=[(500, 900, False)]),
        executed(200, fast=75, slow=25, reads=100, waits=[(2, 300, True), (8, 10, False)]),
        recovered(300, "n1", 7, False),
        recovered(301, "n2", 7, False),
        recovered(1100, "n1", 8, True),
        executed(1200, fast=1, waits=[(1, 400, True)]),
    ) == Consensus(
        commands=200,
        fast_path_share=0.75,
        waited_share=0.05,
        wait_mean_ms=3.4,
        wait_p99_ms=10,
        wait_max_ms=300,
        recoveries=2,
        noops=1,
        recovery_dependents=3,
        recovery_wait_ns=400_000_000,
    )


def test_other_systems_have_none_and_reads_have_no_fast_path():
    assert measure() is None
    assert measure(executed(200, reads=5)).fast_path_share is None
