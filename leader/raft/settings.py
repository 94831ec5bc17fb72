"""The settings of a Raft cluster, their bounds, and what a cluster promises with them."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from replication.promises import Election, Promises
from replication.protocol import setting
from replication.v1 import storage_pb2

# With a shorter election timeout, one or two lost messages look like a dead leader.
HEARTBEATS_PER_ELECTION_TIMEOUT_MIN = 3


class DefaultRead(StrEnum):
    """The consistency of a read that does not ask for one."""

    LINEARIZABLE = "linearizable"
    LEASE = "lease"
    LOCAL = "local"


@dataclass(frozen=True, slots=True)
class RaftSettings:
    """The settings of a Raft cluster, the same on all nodes.

    An election timeout is drawn anew for every wait (Raft §5.2). From Ongaro's dissertation are
    ``pre_vote`` (§9.6), ``check_quorum`` (§6.2; a node that has heard its leader within
    ``election_timeout_min`` refuses to vote, §4.2.3) and ``follower_reads`` (§6.4).

    A lease (§6.4.1) lasts ``election_timeout_min / (1 + clock_drift_max)``. Without
    ``check_quorum`` there is none, and a majority confirms such a read like any other.

    For each place further back in ``priority`` a node waits longer before it stands for election,
    by ``election_timeout_max - election_timeout_min``. Nodes that are not named come last.

    A snapshot (§5) waits until the entries since the last one are as large as that was (§5.1.3), so
    writing snapshots costs no more than writing the log. Entries that an active follower still
    lacks are kept longer, up to four times ``snapshot_entries`` and ``snapshot_bytes``.
    """

    heartbeat_ns: int = setting(50_000_000, "how often a leader sends a heartbeat")
    election_timeout_min_ns: int = setting(
        300_000_000, "shortest silence after which a follower stands for election"
    )
    election_timeout_max_ns: int = setting(
        600_000_000, "longest such silence; it is random between the two"
    )
    pre_vote: bool = setting(True, "a candidate asks for support before it begins a term")
    check_quorum: bool = setting(True, "a leader that hears no majority steps down")
    default_read: DefaultRead = setting(
        DefaultRead.LINEARIZABLE, "default level of a read: linearizable, lease, local"
    )
    clock_drift_max: float = setting(
        0.1, "leases: how much faster one clock may run than another", unit="fraction"
    )
    follower_reads: bool = setting(False, "followers answer linearizable reads themselves")
    priority: str = setting("", 'preferred leaders, best first: "n1, n2"')
    append_entries_max: int = setting(1024, "entries in one message to a follower")
    append_bytes_max: int = setting(1024 * 1024, "bytes of entries in one message to a follower")
    inflight_appends_max: int = setting(
        16, "unanswered messages with entries to a follower, at most"
    )
    inflight_bytes_max: int = setting(
        8 * 1024 * 1024, "bytes of entries in unanswered messages, at most"
    )
    uncommitted_entries_max: int = setting(
        65_536, "uncommitted entries; with more, writes are refused"
    )
    uncommitted_bytes_max: int = setting(
        64 * 1024 * 1024, "uncommitted bytes; with more, writes are refused"
    )
    snapshot_entries: int = setting(10_000, "entries from one snapshot to the next")
    snapshot_bytes: int = setting(16 * 1024 * 1024, "bytes from one snapshot to the next")
    snapshot_chunk_bytes: int = setting(64 * 1024, "size of a snapshot's chunks")
    snapshot_trailing_entries: int = setting(
        5_000, "entries kept in the log after a snapshot, for slow followers"
    )
    sessions: bool = setting(True, "a write that is sent again takes effect once")
    session_timeout_ns: int = setting(
        3_600_000_000_000, "a client is forgotten this long after its last write"
    )
    sessions_max: int = setting(100_000, "clients remembered, at most")

    def problems(self, members: int) -> Iterable[str]:
        """Yield what does not fit together, with both values."""
        for name in (
            "heartbeat_ns",
            "append_entries_max",
            "append_bytes_max",
            "inflight_appends_max",
            "inflight_bytes_max",
            "uncommitted_entries_max",
            "uncommitted_bytes_max",
            "snapshot_entries",
            "snapshot_bytes",
            "snapshot_chunk_bytes",
            "session_timeout_ns",
            "sessions_max",
        ):
            value = getattr(self, name)
            if value < 1:
                yield f"{name.removesuffix('_ns')} is {value}, expected at least 1"
        if self.snapshot_trailing_entries < 0:
            kept = self.snapshot_trailing_entries
            yield f"snapshot_trailing_entries is {kept}, expected at least 0"
        if not 0 <= self.clock_drift_max < 1:
            yield f"clock_drift_max is {self.clock_drift_max:g}, expected 0 to less than 1"
        if self.default_read is DefaultRead.LEASE and not self.check_quorum:
            yield "default_read is lease and check_quorum is false: without it nobody keeps a lease"
        needed_ns = HEARTBEATS_PER_ELECTION_TIMEOUT_MIN * self.heartbeat_ns
        if self.election_timeout_min_ns < needed_ns:
            yield (
                f"election_timeout_min is {_ms(self.election_timeout_min_ns)}, expected at least "
                f"{HEARTBEATS_PER_ELECTION_TIMEOUT_MIN} x heartbeat = {_ms(needed_ns)}"
            )
        if self.election_timeout_max_ns <= self.election_timeout_min_ns:
            yield (
                f"election_timeout_max is {_ms(self.election_timeout_max_ns)}, expected more than "
                f"election_timeout_min = {_ms(self.election_timeout_min_ns)}"
            )

    def reads_locally(self, level: storage_pb2.Consistency.ValueType) -> bool:
        """Return whether a read that asks for ``level`` gets what the asked node has applied."""
        return level == storage_pb2.CONSISTENCY_LOCAL or (
            level == storage_pb2.CONSISTENCY_UNSPECIFIED and self.default_read is DefaultRead.LOCAL
        )

    @property
    def preferred(self) -> tuple[str, ...]:
        """The nodes that ``priority`` names."""
        return tuple(each.strip() for each in self.priority.split(",") if each.strip())

    def rank(self, node: str) -> int:
        """Return how many nodes ``priority`` puts before ``node``."""
        names = self.preferred
        return names.index(node) if node in names else len(names)

    def summary(self, members: int) -> list[str]:
        """Return the settings that column heads show."""
        features = {"no pre-vote": self.pre_vote, "no check-quorum": self.check_quorum}
        return [phrase for phrase, enabled in features.items() if not enabled]

    def unused(self) -> dict[str, str]:
        """Return the settings that others switch off, each with the reason."""
        names = () if self.sessions else ("session_timeout", "sessions_max")
        return dict.fromkeys(names, "used only with sessions = true")


def promises(settings: RaftSettings, members: int) -> Promises:
    """Return what a cluster with these settings guarantees."""
    return Promises(
        _sentence(settings),
        one_order=True,
        durable=True,
        fresh=settings.default_read is not DefaultRead.LOCAL,
        converges=True,
        idempotent=settings.sessions,
        transactions=True,
        read_level=settings.default_read.value,
        has_leader=True,
        election=Election(
            heartbeat_ns=settings.heartbeat_ns,
            timeout_min_ns=settings.election_timeout_min_ns,
            timeout_max_ns=settings.election_timeout_max_ns,
            rounds=2 if settings.pre_vote else 1,
            resigns_after_ns=settings.election_timeout_min_ns if settings.check_quorum else None,
            priority=settings.preferred,
        ),
    )


def _sentence(settings: RaftSettings) -> str:
    writes = "an acknowledged write survives the loss of any minority of the nodes"
    if not settings.sessions:
        writes += "; one that its client sends again may take effect twice"
    if settings.default_read is DefaultRead.LEASE:
        bound = f"as long as no clock runs {settings.clock_drift_max:.0%} faster than another"
        return f"Reads and writes are linearizable, {bound}, and {writes}."
    if settings.default_read is DefaultRead.LINEARIZABLE:
        return f"Reads and writes are linearizable, and {writes}."
    return f"Writes are linearizable, reads may be stale, and {writes}."


def _ms(duration_ns: int) -> str:
    return f"{duration_ns / 1e6:g}ms"
