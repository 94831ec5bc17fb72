"""Replaces real clusters with simulations whose histories are marked as measured."""

from replication.experiments.batch import capacity
from replication.experiments.batch.drivers import Drivers
from replication.running.cluster.driver_messages import SideResult
from replication.running.runner.disk_space import save_histories
from replication.running.simulation.execute import simulate


def set_cores(monkeypatch, cores):
    room = capacity.Resources(cores * capacity.UTILISATION_MAX, 16_000)
    monkeypatch.setattr(capacity, "machine_capacity", lambda: room)
    monkeypatch.setattr(capacity, "core_speed", lambda: 1)


def imitate_drivers(monkeypatch, change=lambda history: None, cores=2):
    """Return a list that receives the systems of each round. ``change`` edits each history."""
    rounds = []

    def execute(drivers, sides, earlier, upcoming, takes_turns=False):
        rounds.append([side.backend.title for side in sides])
        results = {}
        for side, (plan, folder) in sides.items():
            history = simulate(plan, side.family, invariants=False).history
            history.simulated = False
            history.machine.concurrent_with = [s.backend.title for s in sides if s is not side]
            change(history)
            save_histories([history], folder)
            drivers.is_interrupted |= history.interrupted
            results[side] = SideResult(history, {})
        return results

    monkeypatch.setattr(Drivers, "execute", execute)
    set_cores(monkeypatch, cores)
    return rounds
