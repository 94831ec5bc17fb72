"""Primary-backup under random faults, and the scenarios that show its weaknesses."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.metrics.availability.leadership import role_periods
from replication.api import load_scenario
from replication.checker.view import View
from replication.experiments.fuzz.seeds import find_failure, run_seed, simulate_seed
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long  # it simulates many clusters

FAULT_KINDS = [
    *("kill", "restart", "pause", "partition", "delay", "loss"),
    *("power-loss", "clock-jump", "clock-drift", "slow-disk", "stalled-disk"),
]


def fuzz_scenario(**settings: Any) -> Mapping[str, Any]:
    return {
        "title": "A swarm of primaries",
        "question": "Does anything break?",
        "run": {"settle": "3s", "operation_timeout": "600ms"},
        "cluster": {"leader": "primary_backup"},
        "leader": {"primary_backup": settings},
        "workload": {
            "clients": 4,
            "keys": {"count": 3},
            "mix": {"get": 0.5, "put": 0.4, "delete": 0.1},
            "arrival": {"kind": "open", "rate": "100/s"},
        },
        "swarm": {"fault_kinds": FAULT_KINDS},
    }


SETTINGS: list[dict[str, Any]] = [
    {},
    {"log_records_max": 20},
    {"mode": "sync", "remove_standby_after": "300ms"},
    {"mode": "sync"},
    {"mode": "async"},
    {"mode": "async", "fencing": False, "log_records_max": 20},
    {"async_after": "150ms", "fencing": False},
    {"promotion_delay": "300ms"},
    {"failover": "manual"},
    {"failover": "manual", "mode": "async", "fencing": False},
]


@pytest.mark.parametrize("settings", SETTINGS, ids=str)
def test_primary_backup_meets_its_guarantees_and_serves_after_healing(
    settings: dict[str, Any],
) -> None:
    """Epochs, logs and, where nothing may be lost, every acknowledged write and every read."""
    acknowledged = 0
    for seed in range(1, 4):
        result = run_seed(fuzz_scenario(**settings), "backups", seed, Family.LEADER)
        assert result.failure is None, f"seed {seed}: {result.failure}"
        acknowledged += result.acknowledged
    assert acknowledged > 250, "too few acknowledged operations for a meaningful check"


@pytest.mark.parametrize(
    "settings", [{}, {"mode": "sync", "remove_standby_after": "200ms", "resumes": True}], ids=str
)
def test_two_nodes_and_an_arbiter_meet_their_guarantees(settings: dict[str, Any]) -> None:
    raw = dict(fuzz_scenario(arbiter=True, **settings))
    raw["swarm"] = {**raw["swarm"], "nodes": [2]}
    raw["run"] = {**raw["run"], "side": "leader"}
    for seed in (1, 2):
        assert run_seed(raw, "backups", seed, Family.LEADER).failure is None


def test_operators_promote_standbys_while_everything_fails() -> None:
    """At seed 22 the primary is replaced by hand three times."""
    raw = dict(fuzz_scenario(failover="manual"))
    raw["swarm"] = {
        "fault_kinds": ["kill", "transfer", "partition", "pause", "transfer", "kill"],
        "faults": [4, 9],
        "duration": ["3s", "6s"],
        "fault_length": ["400ms", "2500ms"],
    }
    result = simulate_seed(raw, "backups", 22, Family.LEADER)
    assert find_failure(result) is None
    evidence = [text for fault in result.history.faults for text in fault.evidence]
    assert sum("is requesting votes" in text for text in evidence) == 3


def test_it_serves_again_after_disks_were_lost() -> None:
    """At seed 23 an acknowledged write is lost with a disk; that is reported, and not fatal."""
    raw = dict(fuzz_scenario(log_records_max=20))
    raw["swarm"] = {"fault_kinds": ["kill", "wipe", "partition", "loss", "delay"]}
    for seed in (22, 23):
        assert run_seed(raw, "backups", seed, Family.LEADER).failure is None


@pytest.mark.parametrize(
    ("seed", "settings"),
    [
        # A late copy of the last chunk of an old transfer took a standby back to where it had been.
        (12, {"log_records_max": 20}),
        (93, {"log_records_max": 20}),
        (16, {"mode": "async", "fencing": False, "log_records_max": 20}),
        (78, {"mode": "async", "fencing": False, "log_records_max": 20}),
    ],
)
def test_regression_seeds_pass(seed: int, settings: dict[str, Any]) -> None:
    assert run_seed(fuzz_scenario(**settings), "backups", seed, Family.LEADER).failure is None


FEWER_KEYS = ["workload.keys.count=300"]  # to read back


def analyse_scenario(scenario: str) -> SideFindings:
    result = analyse(simulate(load_scenario(scenario, FEWER_KEYS).plan, Family.LEADER).history)
    assert result.findings["convergence"].verdict is Verdict.VALID
    return result


def lost(result: SideFindings) -> int:
    return result.findings["durability"].counts["lost"]


def test_async_loses_acknowledged_writes_and_the_old_primary_names_them() -> None:
    """In 20 seeds async lost 7 to 16 of them each time, the other modes none."""
    scenario = load_scenario("async-loses-writes:async", FEWER_KEYS)
    history = simulate(scenario.plan, Family.LEADER).history
    result = analyse(history)
    assert lost(result) > 0
    assert not result.findings["durability"].promised
    named = {
        item["write_id"]
        for event in history.events
        if event.name == "log_truncated"
        for item in event.fields["acknowledged"]
    }
    for witness in result.findings["durability"].witnesses:
        assert "after acknowledging it" in witness.words
    acknowledged = {
        operation.write_id for operation in history.operations if operation.outcome == "ok"
    }
    assert len(named & acknowledged) >= lost(result)


@pytest.mark.parametrize("mode", ["semi-sync", "sync"])
def test_synchronous_modes_lose_nothing_in_the_same_schedule(mode: str) -> None:
    result = analyse_scenario(f"async-loses-writes:{mode}")
    assert lost(result) == 0
    assert result.findings["durability"].promised
    assert result.verdict is Verdict.VALID


def test_without_fencing_two_primaries_acknowledge_at_once_and_every_loss_is_named() -> None:
    result = analyse_scenario("split-brain:fencing-off")
    (split,) = result.split_brains
    assert split.old_writes > 10
    assert split.new_writes > 10
    assert 0 < split.lost_count == len(split.lost)
    assert lost(result) > 0


@pytest.mark.parametrize("variant", ["fencing-on", "raft"])
def test_with_fencing_one_leader_acknowledges_and_nothing_is_lost(variant: str) -> None:
    result = analyse_scenario(f"split-brain:{variant}")
    assert not result.split_brains
    assert lost(result) == 0


def intercontinental_plan(preferred: str, **workload: Any) -> Plan:
    """Return a plan with three nodes, 90, 250 and 340 ms apart."""
    far = {"heartbeat": "340ms", "lease": "1400ms", "detection_timeout": "2100ms"}
    raw = dict(fuzz_scenario(priority=preferred, **far))
    raw["workload"] = {**raw["workload"], **workload}
    raw["cluster"] = {"leader": "primary_backup", "nodes": 3, "regions": ["west", "mid", "east"]}
    raw["cluster"]["round_trips"] = {
        "west": {"mid": "90ms", "east": "340ms"},
        "mid": {"east": "250ms"},
    }
    raw["run"] = {"duration": "2s", "warmup": "1s", "operation_timeout": "3s"}
    return read_scenario(raw, "far", "test").plan


@pytest.mark.parametrize("preferred", ["n1", "n3"])
def test_the_preferred_node_is_the_first_primary_however_far_away(preferred: str) -> None:
    for seed in range(1, 6):
        plan = replace(intercontinental_plan(preferred), seed=seed)
        history = simulate(plan, Family.LEADER, load_only=True).history
        leaders = {
            period.node for period in View(history).cached(role_periods) if period.role == "leader"
        }
        assert leaders == {preferred}, f"seed {seed}"


def test_a_write_waits_for_one_round_trip_and_not_for_the_write_before() -> None:
    plan = intercontinental_plan("n1", clients=40, placement=["n1"], mix={"put": 1.0})
    writes = analyse(simulate(plan, Family.LEADER, load_only=True).history).writes
    assert writes.count > 50
    assert (writes.p50_ms or 0) < 100
