"""A run whose rate exceeds the capacity says so, and measures the requests that it sent."""

import pytest

from replication import api
from replication.history import Phase
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.notes.caveats import SATURATED
from replication.report.notes.collect import collect_notes
from replication.running.simulation.execute import simulate

KILL = {"kind": "kill", "target": "n3", "at": "700ms"}
PAUSE = {"kind": "pause", "target": "all", "at": "500ms"}
SLOW_NODES = {"processor": {"request": "10ms"}}
SLOW_LINKS = {"network": {"delay": "20ms"}}


def scenario(simulation, clients, fault=KILL):
    tables = {
        "run": {"side": "leaderless", "duration": "1s", "warmup": "500ms"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "simulation": simulation,
        "workload": {
            clients: 6,
            "arrival": {"kind": "open", "rate": "800/s"},
            "mix": {"put": 1},
            "keys": {"count": 10},
        },
        "fault": [fault],
    }
    return read_scenario(tables, "load", "load.toml")


@pytest.mark.long
def test_a_request_that_is_sent_after_the_warm_up_is_measured_although_it_was_due_in_it():
    loaded = scenario(SLOW_NODES, "clients")
    history = simulate(loaded.plan, Family.LEADERLESS, invariants=False, load_only=True).history
    late = [op for op in history.operations if op.invoke_ns >= history.measure_start_ns]
    assert max(op.intended_ns for op in late) < history.measure_start_ns
    assert late == [op for op in history.operations if op.phase is Phase.LOAD]
    side = api.simulate(loaded, runs=None).sides["leaderless"]
    assert sum(side.operations.values()) == sum(each.writes.outcomes.count for each in side.phases)
    assert sum(side.operations.values()) == len(late)
    assert side.availability["writes"].longest_outage_ns == 0
    before, during, *_ = (each.writes.outcomes.count for each in side.phases)
    assert before == pytest.approx(
        sum(op.invoke_ns < side.faults[0].injected_ns for op in late), abs=6
    )
    assert during
    assert side.throughput_per_s == pytest.approx(2 * side.operations["ok"], rel=0.1)


@pytest.mark.long
@pytest.mark.parametrize(
    ("simulation", "clients", "fault", "is_saturated"),
    [
        (SLOW_NODES, "clients", KILL, True),
        (SLOW_NODES, "initial_clients", KILL, True),
        (SLOW_LINKS, "clients", KILL, False),
        ({}, "clients", PAUSE, False),
    ],
    ids=["backlog", "shedding", "too few clients", "pause"],
)
def test_only_busy_nodes_make_a_cluster_saturated(simulation, clients, fault, is_saturated):
    run = api.simulate(scenario(simulation, clients, fault), runs=None)
    notes = collect_notes([run])
    assert any(note.kind == SATURATED and note.is_warning for note in notes) == is_saturated
    assert any("initial_clients" in note.text for note in notes) != is_saturated
