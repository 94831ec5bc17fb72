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

    Properties that affect the results
    ----------------------------------

    - A write on the fast path waits for 2 of 3, 3 of 5, or 5 of 7 nodes. A get takes one round trip
      to a majority and no disk write, but it waits until the writes of its key have been executed.
    - A write is answered only after it has been executed, so its latency includes the wait for its
      dependencies.
    - The writes of one client conflict with each other, so that a retry takes effect only once. If
      a client's write is stuck on a crashed node, its next write waits for the recovery too.
    - Keys and client ids are hashed to 65,536 slots each, and conflicts are detected by slot. A
      slot remembers the last write of only four clients, so a retry takes effect a second time if
      four other clients of the same slot have written in the meantime.
    - Within one data centre, a crash seldom leaves an unfinished command behind. To test the
      recovery, give the fault ``after = "committed"``.

    Lost disks
    ----------

    Membership is fixed, and a new cluster serves requests only after all its nodes have started. A
    node that has lost its disk never votes or serves again, and has the role ``excluded``. The
    result depends on how many nodes have ever lost a disk:

    - If a minority has, all guarantees hold, but each excluded node reduces the number of crashes
      that the cluster survives by one.
    - If more nodes have, but not all, the cluster permanently refuses all requests. Writes that
      only the lost disks held are gone.
    - If all nodes have, nothing is guaranteed, because they may form a new, empty cluster.

    Trade-offs
    ----------

    - A shorter ``recovery_timeout`` unblocks commands sooner after a crash, but may abort the
      commands of a slow node.
    - A larger ``batch_commands_max`` costs less CPU time, but larger batches conflict more often.
    - A smaller ``log_instances_max`` uses less space, but a lagging node needs a snapshot sooner.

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
        write_copies=members // 2 + 1,
        fresh=True,
        converges=True,
        idempotent=True,
        counters_and_sets=True,
        transactions=True,
    )
