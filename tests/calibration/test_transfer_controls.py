"""Controls for transfers, whose limits follow from the bandwidth of a link alone."""

from dataclasses import replace

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.plan.scenario import read_scenario
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.oracle.catch_up import catch_up_truths, observe_with_traffic
from tests.support.oracle.truth import Grade

pytestmark = pytest.mark.long

BYTES_PER_S = 100_000
CRASH = {"kind": "kill", "target": "n3", "at": "500ms", "for": "2s"}
SLOW_LINKS = {"kind": "bandwidth", "target": "n3", "bandwidth": "100KB/s", "at": "500ms"}
SHORT_LOG = {"snapshot_entries": 10, "snapshot_trailing_entries": 0}
SHORT_EPAXOS_LOG = {"log_instances_max": 5, "checkpoint_commands": 5}
# Each has a backend, its settings, and the mechanism that they lead to.
CASES = {
    "raft": ("raft", {"priority": "n1"}, "log"),
    "raft-snapshot": ("raft", {"priority": "n1", **SHORT_LOG}, "snapshot"),
    "sharded": ("sharded", {}, "log"),
    "sharded-snapshot": ("sharded", SHORT_LOG, "snapshot"),
    "primary_backup": ("primary_backup", {}, "log"),
    "primary_backup-snapshot": ("primary_backup", {"log_records_max": 5}, "snapshot"),
    "multi_leader": ("multi_leader", {}, "log"),
    "multi_leader-snapshot": ("multi_leader", {"log_entries_max": 5}, "snapshot"),
    "multi_leader-certified": ("multi_leader", {"mode": "certified"}, "log"),
    "dynamo": ("dynamo", {"versions": "lww", "anti_entropy": "0s"}, "hints"),
    "dynamo-merkle": ("dynamo", {"hints": "off", "anti_entropy": "100ms"}, "merkle"),
}


def scenario_of(backend, settings, faults, value_bytes=1000):
    family = Family.LEADERLESS if backend in ("dynamo", "epaxos") else Family.LEADER
    tables = {
        "title": "Transfer",
        "question": "Is a transfer faster than its link?",
        "run": {"duration": "5s", "warmup": "0s", "side": family.value},
        "cluster": {"nodes": 3, family.value: backend},
        **({family.value: {backend: settings}} if settings else {}),
        "workload": {
            "clients": 4,
            "placement": ["n1", "n2"],
            "mix": {"put": 1.0},
            "keys": {"count": 100_000, "pick": "uniform"},
            "arrival": {"kind": "open", "rate": "15/s", "spacing": "constant"},
            "value_bytes": value_bytes,
        },
        "fault": faults,
    }
    return read_scenario(tables, "transfer", "transfer.toml"), family


def simulated(backend, settings, *faults, value_bytes=1000):
    scenario, family = scenario_of(backend, settings, list(faults), value_bytes)
    history = simulate(scenario.plan, family, closely=True).history
    assert not history.problems
    return analyse(history)


def link_time_ns(size):
    return size * SECOND_NS / BYTES_PER_S


def assert_within_the_links(report, backend):
    senders = 1 if backend in ("raft", "primary_backup") else 2
    assert report.lower_bounds == []
    assert 0 < report.missed_bytes < report.sent_bytes
    # These leaders also send to a node that is down, so a message may be under way at its start.
    early_bytes = report.missed_bytes if backend == "multi_leader" else 0
    assert link_time_ns(report.sent_bytes - early_bytes) <= senders * report.duration_ns


@pytest.mark.parametrize(
    ("backend", "settings"),
    [
        CASES["raft-snapshot"][:2],
        ("raft", {"priority": "n1", "snapshot_chunk_bytes": 8192, **SHORT_LOG}),
        CASES["sharded-snapshot"][:2],
        ("epaxos", {"chunk_bytes": 2048, **SHORT_EPAXOS_LOG}),
    ],
)
def test_no_snapshot_is_faster_than_its_link(backend, settings):
    side = simulated(backend, settings, CRASH, SLOW_LINKS)
    assert side.snapshots
    assert not is_lower_bound(side, "snapshot-time")
    for snapshot in side.snapshots:
        assert snapshot.duration_ns >= link_time_ns(snapshot.bytes)
        # The downtime is no part of the transfer.
        assert snapshot.start_ns >= side.faults[0].healed_ns


def test_a_snapshot_that_answers_an_abandoned_request_has_no_exact_time():
    slower_links = SLOW_LINKS | {"bandwidth": "30KB/s"}
    first, *_ = simulated("epaxos", SHORT_EPAXOS_LOG, CRASH, slower_links).snapshots
    assert first.lower_bounds == ["duration_ns"]


def test_a_snapshot_that_a_restart_interrupts_takes_at_least_its_second_part():
    settings = {"priority": "n1", "snapshot_chunk_bytes": 2048, **SHORT_LOG, "snapshot_entries": 30}
    side = simulated("raft", settings, CRASH, CRASH | {"at": "2700ms", "for": "10ms"}, SLOW_LINKS)
    assert is_lower_bound(side, "snapshot-time")


@pytest.mark.parametrize("case", CASES)
def test_no_catch_up_is_faster_than_its_links(case):
    backend, settings, mechanism = CASES[case]
    side = simulated(backend, settings, CRASH, SLOW_LINKS)
    assert side.catch_up.mechanism == mechanism
    assert_within_the_links(side.catch_up, backend)
    assert (metric_value(side, "snapshots") == 0) == (mechanism != "snapshot")
    for handoff in side.handoffs:
        assert link_time_ns(handoff.bytes) <= handoff.senders * handoff.duration_ns


@pytest.mark.parametrize("case", ["raft", "dynamo"])
def test_the_encoding_of_small_values_counts_on_both_sides(case):
    side = simulated(*CASES[case][:2], CRASH, value_bytes=16)
    assert metric_value(side, "catch-up-sent") > 1.5 * metric_value(side, "catch-up-missed")


@pytest.mark.core_cases("raft", "raft-snapshot", "dynamo")
@pytest.mark.parametrize("case", sorted(CASES.keys() - {"multi_leader-certified"}))
def test_every_copy_counts_if_the_network_duplicates_messages(case):
    """The oracle cannot read a certified leader's memory."""
    scenario, family = scenario_of(*CASES[case][:2], [CRASH, SLOW_LINKS])
    room = scenario.plan.room
    room = replace(room, network=replace(room.network, duplicate=1))
    run, traffic = observe_with_traffic(replace(scenario.plan, room=room), family)
    report = analyse(run.history).catch_up
    truth = catch_up_truths(run, traffic)["catch-up-sent"]
    assert truth.grade(report.sent_bytes, is_lower_bound=False) is Grade.RIGHT
    assert report.sent_bytes + report.late_bytes > 2 * report.missed_bytes


@pytest.mark.processes
@pytest.mark.parametrize("case", ["raft-snapshot", "dynamo"])
def test_no_transfer_between_real_nodes_is_faster_than_its_links(case, tmp_path):
    backend, settings, mechanism = CASES[case]
    scenario, family = scenario_of(backend, settings, [CRASH, SLOW_LINKS])
    side = api.compare(scenario, runs=tmp_path).sides[family]
    assert side.catch_up.mechanism == mechanism
    assert_within_the_links(side.catch_up, backend)
    assert side.catch_up.start_ns < side.faults[0].healed_ns
    for snapshot in side.snapshots:
        assert snapshot.duration_ns >= link_time_ns(snapshot.bytes)
