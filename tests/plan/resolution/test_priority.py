"""``priority`` places the first leader by node or region, and leaves the failover as it is."""

from dataclasses import replace
from typing import Any

import pytest

from replication.addons.service.settings import split_settings
from replication.analysis.analyse import RunHeader, analyse_run
from replication.analysis.metrics.availability.leadership import role_periods
from replication.backends.registry import load_backend
from replication.checker.view import View
from replication.errors import ConfigError
from replication.history import History
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.plan.validation.support import check_support
from replication.protocol import MILLISECOND_NS, Family
from replication.report.notes.collect import collect_notes
from replication.running.simulation.execute import simulate

REGIONS = ["Stockholm", "London", "Mumbai"]


def plan_with(priority: str, system: str = "raft", **tables: Any) -> Plan:
    raw = {
        "title": "A placed leader",
        "question": "Where is it?",
        "run": {"side": "leader", "duration": "100ms", "warmup": "0s", **tables.pop("run", {})},
        "cluster": {"leader": system, "nodes": 5, "regions": REGIONS, **tables.pop("cluster", {})},
        "leader": {system: {"priority": priority, **tables.pop("settings", {})}},
        "workload": {"arrival": {"kind": "open", "rate": "30/s", "spacing": "constant"}},
        **tables,
    }
    plan = read_scenario(raw, "placed", "test").plan
    check_support(plan, "test")
    return plan


def run(plan: Plan, seed: int) -> History:
    return simulate(replace(plan, seed=seed), Family.LEADER, load_only=True).history


def leaders(history: History) -> list[str]:
    periods = sorted(role_periods(View(history)), key=lambda period: period.start_ns)
    return [period.node for period in periods if period.role == "leader"]


@pytest.mark.parametrize("system", ["raft", "like:etcd", "primary_backup"])
@pytest.mark.parametrize(
    ("written", "resolved"),
    [
        ("n4", "n4"),
        ("London", "n2"),
        ("eu-west-2", "n2"),
        ("mumbai, London", "n3, n2, n5"),
        ("n5, London", "n5, n2"),
        ("n1, n1", "n1"),
        ("n1, n7", "n1"),
        ("n7, n6, n5, n4", "n5, n4"),
    ],
)
def test_regions_are_replaced_by_their_nodes(system: str, written: str, resolved: str) -> None:
    assert plan_with(written, system).backends[Family.LEADER].settings.priority == resolved


@pytest.mark.parametrize("system", ["raft", "like:etcd", "primary_backup"])
@pytest.mark.parametrize(
    ("priority", "unknown"),
    [("n7", "n7"), ("n1, m2", "m2"), ("Tokyo", "Tokyo"), ("n1 n2", "n1 n2"), ("n6", "n6")],
)
def test_a_name_that_cannot_lead_is_refused(system: str, priority: str, unknown: str) -> None:
    with pytest.raises(ConfigError) as raised:
        plan_with(priority, system, cluster={"spares": 1})
    (problem,) = raised.value.problems
    assert f'priority: "{unknown}"' in problem


def test_a_region_without_a_node_is_refused() -> None:
    with pytest.raises(ConfigError, match='"Mumbai"'):
        plan_with("Mumbai", cluster={"nodes": 2})


def test_a_list_of_all_nodes_also_serves_a_smaller_cluster() -> None:
    assert leaders(run(plan_with("n2, n1, n3, n4, n5", cluster={"nodes": 3}), 1)) == ["n2"]


def test_a_cluster_for_applications_refuses_an_unknown_name() -> None:
    with pytest.raises(ConfigError, match='"n4"'):
        split_settings(load_backend("raft"), "raft", {"priority": "n4"}, 3)


@pytest.mark.parametrize(("condition", "count"), [("London", 1), ("n2", 1), ("Mumbai", 0)])
def test_a_condition_may_name_the_leaders_region(condition: str, count: int) -> None:
    when = {"leader": {"raft": {"priority": condition}}}
    plan = plan_with("London", expect=[{"side": "leader", "check": "durability", "when": when}])
    assert len(plan.expectations) == count


@pytest.mark.long
@pytest.mark.parametrize(
    ("system", "settings", "round_trip"),
    [
        ("raft", {}, "280ms"),
        ("raft", {"pre_vote": False}, "280ms"),
        ("like:etcd", {}, "900ms"),
        ("primary_backup", {}, "230ms"),
        ("primary_backup", {"lease": "1500ms", "detection_timeout": "1650ms"}, "1400ms"),
    ],
)
def test_the_first_leader_may_be_almost_a_timeout_away_from_the_other_nodes(
    system: str, settings: dict[str, Any], round_trip: str
) -> None:
    trips = {"near": {"far": round_trip}}
    cluster = {"nodes": 3, "regions": ["near", "far"], "round_trips": trips}
    plan = plan_with("far", system, cluster=cluster, settings=settings)
    for seed in range(1, 4):
        assert leaders(run(plan, seed)) == ["n2"], f"seed {seed}"


@pytest.mark.long
@pytest.mark.parametrize("priority", ["n2", "n2, n3"])
@pytest.mark.parametrize(
    ("system", "timeout_max_ms"), [("raft", 600), ("like:etcd", 2000), ("primary_backup", 500)]
)
def test_a_placed_leader_is_replaced_within_the_usual_timeout(
    priority: str, system: str, timeout_max_ms: int
) -> None:
    plan = plan_with(
        priority,
        system,
        run={"duration": f"{timeout_max_ms + 100}ms"},
        cluster={"nodes": 3, "regions": []},
        fault=[{"kind": "kill", "target": "leader", "at": "50ms"}],
    )
    for seed in range(1, 4):
        history = run(plan, seed)
        elected = [period for period in role_periods(View(history)) if period.role == "leader"]
        first, second = sorted(elected, key=lambda period: period.start_ns)
        assert first.node == "n2"
        assert second.start_ns - first.end_ns < (timeout_max_ms + 10) * MILLISECOND_NS


@pytest.mark.long
@pytest.mark.parametrize("system", ["raft", "primary_backup"])
@pytest.mark.parametrize(("round_trip", "warnings"), [("100ms", 0), ("2500ms", 1)])
def test_the_result_warns_if_another_node_leads_before_any_fault(
    system: str, round_trip: str, warnings: int
) -> None:
    trips = {"near": {"far": round_trip}}
    plan = plan_with(
        "far",
        system,
        run={"duration": "1s"},
        cluster={"nodes": 3, "regions": ["near", "far"], "round_trips": trips},
        fault=[{"kind": "kill", "target": "leader", "at": "200ms"}],
    )
    header = RunHeader(plan.name, plan.title, plan.question, plan.seed, 0, {}, "")
    notes = collect_notes([analyse_run(header, {"leader": run(plan, 1)})])
    assert [note.kind for note in notes].count("misplaced-leader") == warnings
