"""The kinds of faults and their static properties.

To add a kind, add a ``FaultKind`` member and a ``Form`` here, and its handler in
``replication.runner.faults``; ``docs/extend.md`` has an example.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, StrEnum
from typing import Final


class FaultKind(StrEnum):
    KILL = "kill"
    STOP = "stop"
    RESTART = "restart"
    PAUSE = "pause"
    STUTTER = "stutter"
    WIPE = "wipe"
    JOIN = "join"
    LEAVE = "leave"
    REPLACE = "replace"
    TRANSFER = "transfer"
    PARTITION = "partition"
    DELAY = "delay"
    JITTER = "jitter"
    LOSS = "loss"
    DUPLICATE = "duplicate"
    REORDER = "reorder"
    BANDWIDTH = "bandwidth"
    CLOCK = "clock"
    DISK = "disk"

    @property
    def form(self) -> "Form":
        """The static properties of this kind."""
        return FORMS[self]

    @property
    def is_of_links(self) -> bool:
        """Whether it affects messages on the target's links."""
        return self.form.strikes is Strikes.LINKS

    @property
    def is_command(self) -> bool:
        """Whether it is an operator's command to the cluster."""
        return self.form.strikes is Strikes.CLUSTER

    @property
    def is_momentary(self) -> bool:
        """Whether it has no duration, so that it needs no healing."""
        return self is FaultKind.RESTART or self.is_command


# Link faults that also apply to clients, whose connections deliver messages once and in order.
CLIENT_LINK_FAULTS: Final = (FaultKind.DELAY, FaultKind.JITTER, FaultKind.LOSS)


class Strikes(Enum):
    """The part of the system that a fault affects."""

    NODES = "nodes"
    LINKS = "links"  # messages on the links of the target
    CLUSTER = "cluster"  # as an operator's command


@dataclass(frozen=True, slots=True)
class Form:
    """The properties of one kind of fault: scenario keys, descriptions and supported systems."""

    about: str  # description for the manual
    strikes: Strikes = Strikes.NODES
    keys: tuple[str, ...] = ()  # its own scenario keys; they become ``PlannedFault.parameters``
    expected: str = ""  # if the first key is required: its expected value, for error messages
    deed: str = "{kind} {whom}"  # template for the action; may also use {delay} and {spare}
    course: str = "{deed}"  # template for injection and healing; may also use {whom}, {it}, {end}
    on_databases: bool = False  # whether real databases that this tool starts support it
    commands: tuple[str, ...] = ()  # the commands that an attached cluster needs for it


FORMS: Final[Mapping[FaultKind, Form]] = {
    FaultKind.KILL: Form(
        "SIGKILL; the node restarts when the fault ends",
        course="kill {whom} (SIGKILL); restart {it} {end}",
        on_databases=True,
        commands=("kill", "start"),
    ),
    FaultKind.STOP: Form(
        "SIGTERM, a graceful shutdown; the node restarts when the fault ends",
        course="stop {whom} cleanly (SIGTERM); restart {it} {end}",
        on_databases=True,
        commands=("stop", "start"),
    ),
    FaultKind.RESTART: Form(
        "SIGTERM; the node restarts immediately",
        course="stop {whom} cleanly and restart {it} immediately",
        on_databases=True,
        commands=("stop", "start"),
    ),
    FaultKind.PAUSE: Form(
        "SIGSTOP; the node resumes (SIGCONT) when the fault ends",
        course="pause {whom} (SIGSTOP); resume {it} {end}",
        on_databases=True,
        commands=("pause", "resume"),
    ),
    FaultKind.STUTTER: Form(
        "the node is paused repeatedly, for `delay` each time, like long garbage collections",
        keys=("delay",),
        expected='the length of each pause, such as "50ms"',
        deed="pause {whom} repeatedly for {delay}",
        course="{deed}; heal {end}",
        on_databases=True,
        commands=("pause", "resume"),
    ),
    FaultKind.WIPE: Form(
        "the node is killed, and restarts with an empty disk",
        deed="wipe the disk of {whom}",
        course="kill {whom} and wipe the disk; restart {it} without data {end}",
        on_databases=True,
    ),
    FaultKind.JOIN: Form(
        "a spare node joins the cluster",
        Strikes.CLUSTER,
        deed="add {whom} to the cluster",
        course="start the spare node {whom} and add it to the cluster",
    ),
    FaultKind.LEAVE: Form(
        "a member leaves the cluster; its process keeps running",
        Strikes.CLUSTER,
        deed="remove {whom} from the cluster",
    ),
    FaultKind.REPLACE: Form(
        "a node is killed permanently, and a spare replaces it",
        Strikes.CLUSTER,
        deed="kill {whom} permanently and replace it with {spare}",
    ),
    FaultKind.TRANSFER: Form(
        "the leader is asked to transfer its leadership",
        Strikes.CLUSTER,
        deed="transfer the leadership to {whom}",
    ),
    FaultKind.PARTITION: Form(
        "a network partition; `shape` defines the groups",
        Strikes.LINKS,
        keys=("shape", "sides", "direction"),
        on_databases=True,
        commands=("cut", "heal"),
    ),
    FaultKind.DELAY: Form(
        "each message from or to the target is delayed by `delay` plus up to `jitter`",
        Strikes.LINKS,
        keys=("delay", "jitter"),
        expected='a duration such as "100ms"',
        on_databases=True,
    ),
    FaultKind.JITTER: Form(
        "messages are delayed by up to `jitter`, which reorders them",
        Strikes.LINKS,
        keys=("jitter",),
        expected='a duration such as "20ms"',
        on_databases=True,
    ),
    FaultKind.LOSS: Form(
        "the fraction `loss` of the messages is dropped",
        Strikes.LINKS,
        keys=("loss",),
        expected="the fraction of messages to drop, such as 0.3",
        on_databases=True,
        commands=("cut", "heal"),
    ),
    FaultKind.DUPLICATE: Form(
        "the fraction `duplicate` of the messages arrives twice, the copy up to `hold` later",
        Strikes.LINKS,
        keys=("duplicate", "hold"),
        expected="the fraction of messages to send twice, such as 0.1",
    ),
    FaultKind.REORDER: Form(
        "the fraction `reorder` of the messages is delayed by up to `hold`, so later ones "
        "overtake them",
        Strikes.LINKS,
        keys=("reorder", "hold"),
        expected="the fraction of messages to hold back, such as 0.1",
    ),
    FaultKind.BANDWIDTH: Form(
        "each link of the target is limited to `bandwidth`",
        Strikes.LINKS,
        keys=("bandwidth",),
        expected='the limit per link, such as "64KB/s"',
    ),
    FaultKind.CLOCK: Form(
        "the clock has an `offset`, a drift (`drift_ppm`), or jumps back and forth (`strobe`)",
        keys=("offset", "drift_ppm", "strobe"),
        course="{deed}; correct the clock {end}",
    ),
    FaultKind.DISK: Form(
        "the disk is `slow`, hangs (`stall`), is `full`, or loses unsynced writes in a power "
        "loss (`lose-unsynced`)",
        keys=("effect", "delay", "torn"),
        course="{deed}; heal {end}",
        on_databases=True,
    ),
}

if _undeclared := [kind for kind in FaultKind if kind not in FORMS]:
    raise NotImplementedError(
        f'fault kind "{_undeclared[0]}" has no entry in the table in '
        "replication/plan/fault_kinds.py; see docs/extend.md"
    )
