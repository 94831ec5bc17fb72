"""The settings of an EPaxos cluster, their validation, and the guarantees that they provide."""

from collections.abc import Iterable
from dataclasses import dataclass, fields

from leaderless.epaxos.quorums import Quorums
from replication.node.knobs import knob
from replication.node.settings import values_below_one
from replication.promises import Promises
from replication.protocol import format_exact_duration, setting

# With a shorter timeout, one or two lost messages look like a dead replica.
HEARTBEATS_PER_RECOVERY_TIMEOUT_MIN = 3


@dataclass(frozen=True, slots=True)
class EPaxosSettings:
    """The settings of an EPaxos cluster, the same on all nodes. Safety depends on none of them.

    Timeouts are checked once per ``heartbeat``. The log limits apply at each checkpoint, so the log
    can exceed them by the instances that were executed since the last one.
    """

    heartbeat_ns: int = setting(50_000_000, "how often a replica sends a heartbeat")
    recovery_timeout_ns: int = setting(
        300_000_000, "silence after which a replica's unfinished commands are recovered"
    )
    retransmit_ns: int = setting(
        100_000_000, "wait before an unanswered request is sent again; it doubles up to twice"
    )
    starvation_timeout_ns: int = setting(
        500_000_000, "wait for dependencies after which new commands on the same keys are held back"
    )
    batch_commands_max: int = setting(256, "maximum commands per instance")
    pending_commands_max: int = setting(
        16_384, "maximum unexecuted commands per coordinator; further ones are rejected"
    )
    pending_bytes_max: int = setting(
        64 * 1024 * 1024, "maximum bytes of unexecuted commands per coordinator"
    )
    checkpoint_commands: int = setting(10_000, "most commands executed between checkpoints")
    log_instances_max: int = setting(
        10_000, "executed instances kept for a lagging replica; beyond, it needs a snapshot"
    )
    log_bytes_max: int = setting(16 * 1024 * 1024, "log bytes kept for a lagging replica")
    chunk_bytes: int = setting(256 * 1024, "largest message that catches up a lagging replica")
    # More missing commits are fetched with flow control, at first in messages of half this size.
    backlog_bytes: int = knob(32 * 1024)
    refetched_bytes_max: int = knob(1024)  # a larger batch that a replica has is not fetched again
    fetched_instances_max: int = knob(256)  # per coordinator, in one request
    recoveries_max: int = knob(256)  # per coordinator, at a time
    checkpoint_slots_max: int = knob(4096)  # bounds the pause that one checkpoint causes

    def problems(self, members: int) -> Iterable[str]:
        yield from values_below_one(self, *(field.name for field in fields(self)))
        needed_ns = HEARTBEATS_PER_RECOVERY_TIMEOUT_MIN * self.heartbeat_ns
        if self.recovery_timeout_ns < needed_ns:
            yield (
                f"recovery_timeout is {format_exact_duration(self.recovery_timeout_ns)}, expected "
                f"at least {HEARTBEATS_PER_RECOVERY_TIMEOUT_MIN} x heartbeat = "
                f"{format_exact_duration(needed_ns)}"
            )

    def summary(self, members: int) -> list[str]:
        return [
            f"fast quorum {Quorums.of(members).fast} of {members}",
            f"recovery timeout {format_exact_duration(self.recovery_timeout_ns)}",
        ]


def promises(settings: EPaxosSettings, members: int) -> Promises:
    return Promises(
        "Reads and writes are linearizable, and an acknowledged write survives the loss of any "
        "minority of the nodes or their disks. A node that has lost its disk never serves again.",
        one_order=True,
        durable=True,
        fresh=True,
        converges=True,
        idempotent=True,
        counters_and_sets=True,
        transactions=True,
    )
