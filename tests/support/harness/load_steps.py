"""Scenarios whose load rises in steps, on simulated nodes that are slow enough to be cheap."""

from replication.analysis.analyse import analyse
from replication.plan.scenario import read_scenario
from replication.running.simulation.execute import simulate

# A request takes longer than a turn's budget, so a node serves one at a time.
SLOW_PROCESSOR = {"request": "16ms", "message": "0s", "turn": "0s", "entry": "0s"}


def stepped_tables(arrival=(), workload=(), **tables):
    arrival = {"kind": "steps", "rate": "20/s", "percentile": 90, "bound": "70ms", **dict(arrival)}
    return {
        "title": "Steps",
        "question": "What is the capacity?",
        "run": {"duration": "1200ms", "warmup": "100ms"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "workload": {"arrival": arrival, "keys": {"count": 10}, **dict(workload)},
        "simulation": {"processor": SLOW_PROCESSOR},
        **tables,
    }


def stepped_plan(arrival=(), workload=(), **tables):
    return read_scenario(stepped_tables(arrival, workload, **tables), "steps", "steps.toml").plan


def simulate_steps(family, arrival=(), workload=(), **tables):
    """Return the history and the findings of one side."""
    history = simulate(stepped_plan(arrival, workload, **tables), family).history
    return history, analyse(history)
