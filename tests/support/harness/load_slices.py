"""Scenarios whose load runs in slices, on simulated nodes that are slow enough to be cheap."""

from replication.analysis.analyse import analyse
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.load_steps import SLOW_PROCESSOR


def sliced_plan(slices=(), workload=(), request="16ms", **tables):
    workload = {
        "slices": {"length": "200ms", "in_flight": 2, **dict(slices)},
        "clients": 12,
        "keys": {"count": 12, "pick": "own"},
        "mix": {"put": 1},
        **dict(workload),
    }
    tables = {
        "title": "Slices",
        "question": "What is the throughput?",
        "run": {"duration": "1200ms", "warmup": "200ms"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "workload": workload,
        "simulation": {"processor": {**SLOW_PROCESSOR, "request": request}},
        **tables,
    }
    return read_scenario(tables, "slices", "slices.toml").plan


def simulate_slices(slices=(), family=Family.LEADER, **changes):
    """Return the history and the findings of one side."""
    history = simulate(sliced_plan(slices, **changes), family).history
    return history, analyse(history)
