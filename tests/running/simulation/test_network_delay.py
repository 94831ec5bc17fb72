"""A distance has the same effect as ``simulation.network.delay`` and as regions."""

from dataclasses import replace
from statistics import median

import pytest

from replication.errors import ConfigError
from replication.plan.plan import Plan
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate


def plan_with(delay: object = None, **cluster) -> Plan:
    tables = {
        "title": "Distant nodes",
        "question": "How long does a write take?",
        "run": {"duration": "1s", "warmup": "0s"},
        "cluster": {"nodes": 3, **cluster},
        "workload": {"arrival": {"kind": "open", "rate": "50/s"}, "keys": {"count": 10}},
        "simulation": {"network": {"delay": delay} if delay else {}},
    }
    return read_scenario(tables, "test", "test").plan


def write_latencies_ms(plan: Plan, family: Family) -> list[float]:
    writes = (op for op in simulate(plan, family).history.operations if op.kind.is_write)
    return [(op.complete_ns - op.intended_ns) / MILLISECOND_NS for op in writes]


@pytest.mark.parametrize("family", Family)
def test_a_write_takes_one_round_trip(family: Family) -> None:
    assert 40 < median(write_latencies_ms(plan_with("20ms"), family)) < 44


def test_no_write_takes_longer_than_the_longest_round_trip() -> None:
    plan = plan_with({"low": "0ms", "high": "30ms"}, leader="primary_backup")
    assert max(write_latencies_ms(plan, Family.LEADER)) < 65


def test_a_delay_gives_the_same_warnings_and_clients_as_regions() -> None:
    delayed = plan_with("50ms")
    regional = plan_with(regions=["a", "b"], round_trips={"a": {"b": "100ms"}})
    assert delayed.notes == regional.notes != ()
    # Only regions have data centres.
    assert delayed.clients[0] == replace(regional.clients[0], data_centre=())


def test_a_replica_timeout_below_the_round_trip_causes_a_warning() -> None:
    notes = plan_with({"low": "1ms", "high": "300ms"}).notes
    assert any("timeout of dynamo (500ms)" in note.text for note in notes)
    assert not plan_with("1ms").notes


def test_a_lease_below_the_shortest_round_trip_is_refused() -> None:
    with pytest.raises(ConfigError, match=r"simulation\.network\.delay: .* 400ms.* 300ms"):
        plan_with("200ms", leader="primary_backup")
