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
        "SIGKILL; the node starts again at the end of the fault",
        course="kill {whom} (SIGKILL); start {it} again {end}",
        on_databases=True,
        commands=("kill", "start"),
    ),
    FaultKind.STOP: Form(
        "SIGTERM, a graceful shutdown; the node starts again at the end of the fault",
        course="stop {whom} cleanly (SIGTERM); start {it} again {end}",
        on_databases=True,
        commands=("stop", "start"),
    ),
    FaultKind.RESTART: Form(
        "SIGTERM, and started again at once",
        course="stop {whom} cleanly and start {it} again at once",
        on_databases=True,
        commands=("stop", "start"),
    ),
    FaultKind.PAUSE: Form(
        "SIGSTOP, then SIGCONT",
        course="pause {whom} (SIGSTOP); resume {it} {end}",
        on_databases=True,
        commands=("pause", "resume"),
    ),
    FaultKind.STUTTER: Form(
        "paused again and again, for `delay` each time, like long garbage collections",
        keys=("delay",),
        expected='how long it stands still each time, such as "50ms"',
        deed="let {whom} stand still for {delay} again and again",
        course="{deed}; stop that {end}",
        on_databases=True,
        commands=("pause", "resume"),
    ),
    FaultKind.WIPE: Form(
        "killed, and back with an empty disk",
        deed="wipe the disk of {whom}",
        course="kill {whom} and wipe the disk; start {it} again, empty, {end}",
        on_databases=True,
    ),
    FaultKind.JOIN: Form(
        "a spare node joins",
        Strikes.CLUSTER,
        deed="add {whom} to the cluster",
        course="start the spare node {whom} and add it to the cluster",
    ),
    FaultKind.LEAVE: Form(
        "a member leaves; its process goes on",
        Strikes.CLUSTER,
        deed="remove {whom} from the cluster",
    ),
    FaultKind.REPLACE: Form(
        "a node is dead for good, and a spare takes its place",
        Strikes.CLUSTER,
        deed="kill {whom} for good and put {spare} in its place",
    ),
    FaultKind.TRANSFER: Form(
        "the leader is asked to hand over",
        Strikes.CLUSTER,
        deed="transfer the leadership to {whom}",
    ),
    FaultKind.PARTITION: Form(
        "links between two groups are cut; `shape` says which",
        Strikes.LINKS,
        keys=("shape", "sides", "direction"),
        on_databases=True,
        commands=("cut", "heal"),
    ),
    FaultKind.DELAY: Form(
        "each message of the target comes later, by `delay` and up to `jitter`",
        Strikes.LINKS,
        keys=("delay", "jitter"),
        expected='a duration such as "100ms"',
        on_databases=True,
    ),
    FaultKind.JITTER: Form(
        "messages come up to `jitter` later, so that they overtake each other",
        Strikes.LINKS,
        keys=("jitter",),
        expected='a duration such as "20ms"',
        on_databases=True,
    ),
    FaultKind.LOSS: Form(
        "this share of the messages never comes",
        Strikes.LINKS,
        keys=("loss",),
        expected="the share of messages to lose, such as 0.3",
        on_databases=True,
        commands=("cut", "heal"),
    ),
    FaultKind.DUPLICATE: Form(
        "this share comes twice, the second time up to `hold` later",
        Strikes.LINKS,
        keys=("duplicate", "hold"),
        expected="the share of messages to send twice, such as 0.1",
    ),
    FaultKind.REORDER: Form(
        "this share is held back for up to `hold`, and later ones pass",
        Strikes.LINKS,
        keys=("reorder", "hold"),
        expected="the share of messages to hold back, such as 0.1",
    ),
    FaultKind.BANDWIDTH: Form(
        "each link of the target carries only so much",
        Strikes.LINKS,
        keys=("bandwidth",),
        expected='what a link carries, such as "64KB/s"',
    ),
    FaultKind.CLOCK: Form(
        "the clock has an `offset`, a drift (`drift_ppm`), or jumps to and fro (`strobe`)",
        keys=("offset", "drift_ppm", "strobe"),
        course="{deed}; right again {end}",
    ),
    FaultKind.DISK: Form(
        "the disk is `slow`, in a `stall`, `full`, or loses what was not synced (`lose-unsynced`)",
        keys=("effect", "delay", "torn"),
        course="{deed}; stop that {end}",
        on_databases=True,
    ),
}

if _undeclared := [kind for kind in FaultKind if kind not in FORMS]:
    raise NotImplementedError(
        f'fault kind "{_undeclared[0]}" has no entry in the table in '
        "replication/plan/fault_kinds.py; see docs/extend.md"
    )
