"""The system model of the labs: everything that the environment may do to a student's replicas.

This is the only list. The sheets print it (``sheets``), and the scheduler draws from it
(``scheduler``). A lab gives up a freedom by naming it in ``assumes``, and its sheet then states the
assumption. Whatever the stepped cluster does not vary is in ``ASSUMPTIONS``.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Annotated, Literal

import msgspec

OUTAGE_MS = 10 * 365 * 24 * 60 * 60 * 1_000  # longer than any time limit that a solution may have
OUTAGE_TEXT = "ten years"
BRIEF_MS = 5_000  # the length of a schedule's faults in a lab that assumes no long outages
REACTION_MS = 100  # how long a replica may delay a response that it could give
DEFAULT_SIZE = 5

Freedom = Literal[
    "loss",
    "delay",
    "duplication",
    "pauses",
    "late-timers",
    "long-outages",
    "restarts",
    "crash-in-step",
    "clock-origins",
    "clock-rates",
    "wall-clock",
    "equal-timestamps",
    "cluster-sizes",
    "repeated-leadership",
    "concurrent-requests",
    "many-keys",
    "bursts",
    "repeated-values",
    "repeated-writers",
    "retries",
    "deletes",
    "old-contexts",
]


@dataclass(frozen=True, slots=True)
class Rule:
    """One freedom of the environment, and how a sheet states its presence and its absence."""

    name: Freedom
    topic: str
    allowed: str
    assumed: str
    probability: float = 0.7  # that a schedule has this freedom
    requires: Freedom | None = None  # an earlier one, without which this one has no meaning
    applies_to: Literal["all", "clients", "leaders", "contexts"] = "all"


RULES = (
    Rule(
        "loss",
        "Messages",
        "Any message may be lost. A network partition loses all messages between some replicas, in "
        "one direction or both.",
        "No message is lost.",
        probability=0.85,
    ),
    Rule(
        "delay",
        "Messages",
        "A message may be delayed for any time, so messages may arrive in any order.",
        "Messages arrive in the order in which they were sent.",
    ),
    Rule(
        "duplication",
        "Messages",
        "A message may arrive again at any later time.",
        "No message arrives twice.",
    ),
    Rule(
        "pauses",
        "Processes and timers",
        "A replica may pause, and its timers are then late.",
        "No replica pauses, so timers fire on time.",
        probability=0.85,
    ),
    Rule(
        "late-timers",
        "Processes and timers",
        "After a pause it may handle messages and requests before the timers that are overdue.",
        "A replica handles its overdue timers before any message or request.",
        requires="pauses",
    ),
    Rule(
        "long-outages",
        "Processes and timers",
        "A pause, a network partition or a downtime may last for years.",
        "All faults end within a few seconds.",
        probability=0.2,
        requires="pauses",
    ),
    Rule(
        "restarts",
        "Crashes and disks",
        "Any number of replicas may crash and restart, and only `self.disk` survives.",
        "No replica crashes.",
    ),
    Rule(
        "crash-in-step",
        "Crashes and disks",
        "A crash may come in the middle of a call: after a `send`, an `answer` or a `refuse`, and "
        "before the next write to `self.disk`.",
        "A replica crashes only between two calls.",
        requires="restarts",
    ),
    Rule(
        "clock-origins",
        "Clocks",
        "`self.now_ns` has a different origin on each replica.",
        "`self.now_ns` starts from the same value on all replicas.",
    ),
    Rule(
        "clock-rates",
        "Clocks",
        "One replica's `self.now_ns` may run faster than the others', or jump ahead.",
        "`self.now_ns` runs at the same rate on all replicas.",
        probability=0.85,
    ),
    Rule(
        "wall-clock",
        "Clocks",
        "`self.wall_ns`, which gives a write its `time_ns`, may differ between replicas, and may "
        "step back or forward.",
        "`self.wall_ns` is the same on all replicas, so a later write never has a smaller "
        "`time_ns`.",
        probability=0.5,
    ),
    Rule(
        "equal-timestamps",
        "Clocks",
        "Writes of different clients may have the same `time_ns`.",
        "No two writes have the same `time_ns`.",
        probability=0.4,
        applies_to="clients",
    ),
    Rule(
        "cluster-sizes",
        "Cluster",
        "The cluster may have from {smallest} to {largest} replicas.",
        f"The cluster has {DEFAULT_SIZE} replicas.",
        probability=0.6,
    ),
    Rule(
        "repeated-leadership",
        "Cluster",
        "A replica may lose and regain the leadership without a restart in between.",
        "A replica is the leader at most once between two restarts.",
        probability=1,
        applies_to="leaders",
    ),
    Rule(
        "concurrent-requests",
        "Clients",
        "Any number of requests may be in flight, also for one key on one replica.",
        "Only one request is in flight at a time.",
        probability=0.95,
        applies_to="clients",
    ),
    Rule(
        "many-keys",
        "Clients",
        "There may be any number of keys.",
        "There is only one key.",
        probability=0.6,
        applies_to="clients",
    ),
    Rule(
        "bursts",
        "Clients",
        "Up to {burst} requests may arrive at once.",
        "Only a few requests arrive at once.",
        probability=0.5,  # the search allows only some of them, since they are expensive
        requires="concurrent-requests",
        applies_to="clients",
    ),
    Rule(
        "repeated-values",
        "Clients",
        'Different writes may have the same data, and data may be empty (`b""`).',
        "Every write has different data.",
        probability=0.5,
        applies_to="clients",
    ),
    Rule(
        "repeated-writers",
        "Clients",
        "A client may write many times, one write after the other. Its numbers increase, but may "
        "have gaps.",
        "Each client writes only once.",
        applies_to="clients",
    ),
    Rule(
        "retries",
        "Clients",
        "A client may retry a write on any replica, and an attempt may arrive after any time.",
        "No client retries a write.",
        probability=0.9,
        requires="repeated-writers",
        applies_to="clients",
    ),
    Rule(
        "deletes",
        "Clients",
        "A write may be a delete, whose `data` is None.",
        "The random schedules contain no deletes.",
        probability=0.85,
        applies_to="clients",
    ),
    Rule(
        "old-contexts",
        "Clients",
        "A write may carry the context of any earlier read of its key, from any replica, or none.",
        "A write carries the context of the same replica's latest read of its key, or none.",
        probability=0.85,
        applies_to="contexts",
    ),
)

# What holds in every lab, by topic.
ASSUMPTIONS = {
    "Messages": "No message is corrupted or forged.",
    "Processes and timers": "A timer never fires early, and due timers fire in order of expiry.",
    "Crashes and disks": "A disk starts empty and loses nothing. Consecutive assignments to "
    "`self.disk` survive together or not at all, unless a `send`, an `answer` or a `refuse` lies "
    "between them.",
    "Clocks": "`self.now_ns` never goes back, not even in a restart.",
    "Cluster": "`self.members` never changes, and has the same order on all replicas.",
    "Clients": "A key consists of letters and digits, and never collides with a name that you "
    "choose for `self.disk` or for a timer.",
}


class Model(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A lab's variant of the system model: the table ``[model]`` of its ``lab.toml``."""

    assumes: tuple[Freedom, ...] = ()  # the freedoms that the environment does not have
    # A schedule with the freedom "cluster-sizes" draws one of these.
    nodes: Annotated[
        tuple[Annotated[int, msgspec.Meta(ge=2, le=20)], ...], msgspec.Meta(min_length=1)
    ] = (3, 4, 5, 6, 7)
    # Likewise for "many-keys". If this is empty, the schedules have no clients.
    keys: tuple[Annotated[int, msgspec.Meta(ge=1, le=100)], ...] = (2, 2, 3, 40)
    burst_max: Annotated[int, msgspec.Meta(ge=1, le=1_000)] = 400  # requests
    contexts: bool = False  # a read returns a causal context, which a later write may carry

    def rules(self, has_leader: bool) -> Iterator[tuple[Rule, bool]]:
        """Yield each rule that concerns this lab, and whether the environment has that freedom."""
        applies = {
            "all": True,
            "clients": bool(self.keys),
            "leaders": has_leader,
            "contexts": self.contexts,
        }
        allowed: set[Freedom | None] = {None}
        for rule in RULES:
            if applies[rule.applies_to]:
                if rule.name not in self.assumes and rule.requires in allowed:
                    allowed.add(rule.name)
                yield rule, rule.name in allowed

    def draw_freedoms(self, has_leader: bool, rng: Random) -> tuple[Freedom, ...]:
        """Return a random subset of the freedoms, for one schedule (swarm testing)."""
        drawn: list[Freedom] = []
        for rule, is_allowed in self.rules(has_leader):
            if rng.random() < rule.probability and is_allowed and rule.requires in (None, *drawn):
                drawn.append(rule.name)
        return tuple(drawn)

    def sentences(self, has_leader: bool) -> dict[str, tuple[list[str], list[str]]]:
        """Return by topic what the environment may do, and what a solution may assume."""
        sizes = (*self.nodes, DEFAULT_SIZE)
        limits = {"smallest": min(sizes), "largest": max(sizes), "burst": self.burst_max}
        topics: dict[str, tuple[list[str], list[str]]] = {}
        for rule, is_allowed in self.rules(has_leader):
            allowed, assumed = topics.setdefault(rule.topic, ([], [ASSUMPTIONS[rule.topic]]))
            if is_allowed:
                allowed.append(rule.allowed.format(**limits))
            else:
                assumed.insert(-1, rule.assumed)
        return topics
