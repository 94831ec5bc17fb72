"""The record of a run's capacity."""

from dataclasses import dataclass, field
from enum import StrEnum

from replication.history.load_steps import LatencyObjective, LoadStep


class Limit(StrEnum):
    """What kept the rate from rising above the capacity."""

    LEADER_CPU = "leader-cpu"
    NODE_CPU = "node-cpu"  # one node that is not the only leader
    ALL_NODES_CPU = "all-nodes-cpu"
    MACHINE = "machine"
    DISK = "disk"
    GENERATOR = "generator"
    CLIENTS = "clients"  # their number is fixed
    RATE_MAX = "rate-max"
    INTERRUPTION = "interruption"
    UNKNOWN = "unknown"  # no measured resource was saturated

    @property
    def is_outside_system(self) -> bool:
        """Whether the system under test might have served more."""
        return self in (Limit.GENERATOR, Limit.CLIENTS, Limit.RATE_MAX, Limit.INTERRUPTION)


@dataclass(slots=True)
class Capacity:
    """The highest rate that met a latency objective, and the steps that found it."""

    objective: LatencyObjective  # what a rate had to meet
    rate_per_s: float | None  # the capacity; 0: the lowest rate missed; None: the steps disagree
    limit: Limit  # what kept the rate from rising further
    steps: list[LoadStep]  # the steps after the warm-up, in time order
    lower_bounds: list[str] = field(default_factory=list)  # "rate_per_s", if it may be higher
    # If the lowest rate missed: "rate_per_s", and that rate.
    upper_bounds: dict[str, float] = field(default_factory=dict)
