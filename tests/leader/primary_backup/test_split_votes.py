"""A split vote is resolved by a tie-break, also where latency exceeds the random delay."""

from dataclasses import replace
from random import Random
from typing import Any

import pytest

from leader.primary_backup.monitor import Monitor
from leader.primary_backup.replica import Replica
from leader.primary_backup.settings import PrimaryBackupSettings
from replication.analysis.analyse import analyse
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family, Membership, NodeId
from replication.running.simulation.execute import simulate
from tests.support.harness.raft_cluster import MS, SECOND

DETECTION_TIMEOUT_NS = 700 * MS
THREE_REGIONS = ["Virginia", "Oregon", "Dublin"]
FIVE_REGIONS = [*THREE_REGIONS, "Tokyo", "Frankfurt"]
CLUSTERS = {
    "three": (THREE_REGIONS, ""),
    "three-with-priorities": (THREE_REGIONS, "n1, n3, n2"),
    "three-continents": (["Tokyo", "Frankfurt", "Oregon"], ""),
    "five": (FIVE_REGIONS, ""),
    "five-with-priorities": (FIVE_REGIONS, "n1, n4"),
}


def primary_crash_plan(cluster: dict[str, Any], **settings: str) -> Plan:
    raw = {
        "title": "The primary fails and stays down",
        "question": "When does a standby take over?",
        "run": {"side": "leader", "duration": "9s"},
        "cluster": {"leader": "primary_backup", "nodes": len(cluster["regions"]), **cluster},
        "leader": {
            "primary_backup": {
                "mode": "async",
                "heartbeat": "140ms",
                "lease": "560ms",
                "detection_timeout": "700ms",
                **settings,
            }
        },
        "workload": {"arrival": {"kind": "open", "rate": "20/s"}},
        "fault": [{"kind": "kill", "target": "leader", "at": "3s"}],
    }
    return read_scenario(raw, "split-vote", "test").plan


@pytest.mark.long
@pytest.mark.parametrize("seeds", [3, pytest.param(25, marks=pytest.mark.extended)])
@pytest.mark.parametrize("cluster", CLUSTERS)
def test_failover_across_regions_ends_within_three_detection_timeouts(
    cluster: str, seeds: int
) -> None:
    regions, priority = CLUSTERS[cluster]
    plan = primary_crash_plan({"regions": regions}, priority=priority)
    for seed in range(1, seeds + 1):
        history = simulate(replace(plan, seed=seed), Family.LEADER, load_only=True).history
        outage_ns = analyse(history).availability["writes"].longest_outage_ns
        assert 0 < outage_ns < 3 * DETECTION_TIMEOUT_NS, f"seed {seed}"


@pytest.mark.long
def test_the_first_primary_is_elected_if_a_round_trip_exceeds_the_first_timeout() -> None:
    round_trips = {"a": {"b": "600ms", "c": "600ms"}, "b": {"c": "600ms"}}
    plan = primary_crash_plan(
        {"regions": ["a", "b", "c"], "round_trips": round_trips},
        heartbeat="500ms",
        lease="2400ms",
        detection_timeout="3s",
    )
    history = simulate(plan.as_control(), Family.LEADER, load_only=True).history
    assert any(operation.outcome == "ok" for operation in history.operations)


NOW_NS = 10 * SECOND


def candidate(node: NodeId, size: int, agreeing: list[NodeId], priority: str = "") -> Monitor:
    """Return the monitor of a candidate in epoch 2. The suspected primary is n1."""
    members = tuple(f"n{number}" for number in range(1, size + 1))
    replica = Replica(Membership(node, members), PrimaryBackupSettings(priority=priority))
    replica.save_state(epoch=1, config_epoch=1, primary="n1")
    monitor = Monitor(replica, Random(node))
    monitor.start(0)
    monitor.wake(NOW_NS - SECOND)
    for peer in agreeing:
        monitor.on_down_report(NOW_NS, peer, down=True)
    assert candidate_epoch(monitor) == 2
    return monitor


def candidate_epoch(monitor: Monitor) -> int | None:
    return None if monitor.failover is None else monitor.failover.epoch


@pytest.mark.parametrize(("priority", "epochs"), [("", [3, 2]), ("n3", [2, 3])])
def test_only_the_winner_of_the_tie_break_retries(priority: str, epochs: list[int]) -> None:
    for (node, rival), epoch in zip([("n2", "n3"), ("n3", "n2")], epochs, strict=True):
        monitor = candidate(node, 3, [rival], priority)
        monitor.on_vote_request(NOW_NS, rival, 2, is_primary=False)
        assert candidate_epoch(monitor) == epoch


def test_a_candidate_retries_only_when_no_rival_can_win() -> None:
    monitor = candidate("n2", 5, ["n3", "n4"])
    monitor.on_vote_request(NOW_NS, "n3", 2, is_primary=False)
    monitor.record_vote(NOW_NS, "n4", 2, None)
    assert candidate_epoch(monitor) == 2
    monitor.record_vote(NOW_NS, "n5", 2, (0, 0))
    assert candidate_epoch(monitor) == 3


def test_a_candidate_waits_for_the_vote_of_a_reachable_former_primary() -> None:
    monitor = candidate("n2", 3, ["n1"])
    monitor.on_vote_request(NOW_NS, "n3", 2, is_primary=False)
    assert candidate_epoch(monitor) == 2


def test_the_loser_of_the_tie_break_backs_off_for_another_timeout() -> None:
    timeout_ms = PrimaryBackupSettings().detection_timeout_ns // MS
    monitor = candidate("n3", 3, ["n2"])
    monitor.on_vote_request(NOW_NS, "n2", 2, is_primary=False)
    for elapsed_ms in range(3 * timeout_ms):
        monitor.wake(NOW_NS + elapsed_ms * MS)
        monitor.on_down_report(NOW_NS + elapsed_ms * MS, "n2", down=True)
        if candidate_epoch(monitor) == 3:
            break
    assert candidate_epoch(monitor) == 3
    assert elapsed_ms >= 2 * timeout_ms
