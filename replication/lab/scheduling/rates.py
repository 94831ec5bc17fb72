"""How often one schedule uses each of its freedoms (swarm testing: Groce et al. 2012)."""

from random import Random

from replication.lab.scheduling.stepped_cluster import Schedule
from replication.lab.system_model import Freedom


class Rates:
    """Probabilities, drawn once for a schedule. That of a freedom which it lacks is 0."""

    def __init__(self, schedule: Schedule, rng: Random) -> None:
        def draw(freedom: Freedom, *rates: float) -> float:
            return rng.choice(rates) if freedom in schedule.freedoms else 0

        # For each message.
        self.loss = draw("loss", 0, 0.05, 0.2)
        self.hold = draw("delay", 0, 0.05, 0.2)
        self.reorder = draw("delay", 0, 0.3, 1)
        # For each step.
        self.release = draw("delay", 0.005, 0.02, 0.05)  # held messages arrive
        self.duplicate = draw("duplication", 0.003, 0.01, 0.03)
        self.early_timer = draw("delay", 0.01, 0.05)  # it fires while messages are in flight
        self.wait = draw("pauses", 0, 0.01, 0.03)  # all replicas pause first
        self.outage = draw("long-outages", 0.01)
        self.early_input = draw("late-timers", 0.3, 0.9)
        self.crash = draw("crash-in-step", 0.05, 0.3)
        self.wall_step = draw("wall-clock", 0.02, 0.1)
        # For each round.
        self.calm = rng.choice((0.3, 0.7, 0.9))  # no message is lost or reordered by chance
        self.pause = draw("pauses", 0, 0.1, 0.3)
        self.restart = draw("restarts", 0.1, 0.3, 0.6)
        self.election = rng.choice((0.3, 0.6, 0.9))  # a chosen replica's timer fires first
        self.burst = rng.choice((0.3, 0.9)) if schedule.burst else 0
        self.comeback = draw("repeated-leadership", 0, 0.2, 0.6)
        self.sudden_end = rng.choice((0.15, 0.4, 0.7))  # after an election; less after other steps
        # For each request.
        self.write = rng.choice((0.4, 0.6, 0.9))
        self.delete = draw("deletes", 0.1, 0.4)
        self.repeated_data = draw("repeated-values", 0.5, 1)
        self.known_client = draw("repeated-writers", 0.5, 1)
        self.late_attempt = draw("retries", 0.05, 0.2, 0.4)
        self.context = rng.choice((0.3, 0.6, 1)) if schedule.has_contexts else 0
