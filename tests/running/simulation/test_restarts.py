"""A simulated node restarts like a real one, unless its scenario depends on slow restarts."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metrics_row
from replication.errors import ConfigError
from replication.plan.hardware import ProcessorSettings
from replication.plan.load import load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import make_world, simulate

FAST_MS = ProcessorSettings().start_ns // MILLISECOND_NS
SLOW_MS = 350


def start_ms(plan: Plan, family: Family = Family.LEADER) -> int:
    return make_world(plan, family).settings.processor.start_ns // MILLISECOND_NS


def measure(family: Family, faults: list[dict], start_ms: int, seed: int = 1, **dynamo) -> dict:
    tables = {
        "title": "Restarts",
        "question": "What do they cost?",
        "run": {"duration": "2s", "warmup": "100ms", "seed": seed},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": dynamo},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}, "mix": {"put": 1.0}},
        "simulation": {"processor": {"start": f"{start_ms}ms"}},
        "fault": faults,
    }
    plan = read_scenario(tables, "restarts", "restarts.toml").plan
    return metrics_row(analyse(simulate(plan, family, closely=True).history))


@pytest.mark.long
@pytest.mark.parametrize(
    ("start_ms", "low_ms", "high_ms"), [(FAST_MS, 400, 550), (SLOW_MS, 750, 1000)]
)
def test_outage_of_a_short_crash_includes_the_start(
    start_ms: int, low_ms: int, high_ms: int
) -> None:
    crash = {"kind": "kill", "target": "n3", "at": "500ms", "for": "400ms"}
    row = measure(Family.LEADERLESS, [crash], start_ms, w=3, r=1)
    assert low_ms <= row["write-outage"] <= high_ms


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
def test_quick_rolling_restart_keeps_a_majority(family: Family) -> None:
    faults = [{"kind": "restart", "target": f"n{4 - n}", "at": f"{n * 250}ms"} for n in (1, 2, 3)]
    row = measure(family, faults, FAST_MS)
    assert not row["write-outage"]
    assert row["writes-acknowledged"] == 1
    assert measure(family, faults, start_ms=500)["write-outage"] > 0


@pytest.mark.long
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_first_hints_reach_a_node_that_returns(kind: str) -> None:
    """They follow its first heartbeat. Lost ones would be resent after the write timeout."""
    fault = {"kind": kind, "target": "n1", "at": "200ms", "for": "1300ms"}
    for seed in range(1, 5):
        assert measure(Family.LEADERLESS, [fault], FAST_MS, seed)["converged"] < 250


@pytest.mark.parametrize(
    ("overrides", "expected_ms"),
    [
        ([], FAST_MS),
        (["simulation.processor.turn=100us"], FAST_MS),
        (["simulation.processor.reconnect=5ms"], FAST_MS),
        (["cluster.leader=like:etcd"], FAST_MS),
        (["cluster.leader=like:etcd", "simulation.processor.start=2s"], 2000),
        (["cluster.leaderless=like:cassandra"], FAST_MS),
    ],
)
def test_start_time_follows_the_scenario(overrides: list[str], expected_ms: int) -> None:
    plan = load_scenario("steady", overrides).plan
    assert [start_ms(plan, family) for family in Family] == [expected_ms] * 2


def test_the_key_restart_is_unknown() -> None:
    with pytest.raises(ConfigError, match=r"processor\.restart: unknown key"):
        load_scenario("steady", ["simulation.processor.restart=slow"])
