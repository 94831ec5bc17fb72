"""Decides which clients of a workload share what they learn about the cluster."""

import re

from replication.history import planned_client
from replication.plan.model import PlannedClient
from replication.plan.plan import Plan
from replication.running.client.routing import SharedState


class Locations:
    """The shared states of one side's clients: those with the same home node have the same one.

    A client that a fault names has other network links than the rest, and so a state of its own.
    """

    def __init__(self, plan: Plan) -> None:
        self._named: set[str] = set()
        for fault in plan.omitted_faults or plan.faults:
            self._named.update(re.findall(r"\w+", " ".join(fault.targets.values())), *fault.sides)
        nodes = {*plan.nodes, *plan.spares}
        places = plan.placement.innermost
        self._place_of = {name: place for name, place in places.items() if name in nodes}
        self._round_trips = plan.round_trips
        self._states: dict[str, SharedState] = {}

    def state_of(self, client: PlannedClient) -> SharedState:
        name = planned_client(client.name)
        location = name if name in self._named else client.home
        if location not in self._states:
            distances_ns = {
                node: self._round_trips.get((self._place_of[client.home], place), 0)
                for node, place in self._place_of.items()
            }
            self._states[location] = SharedState(client, distances_ns)
        return self._states[location]
