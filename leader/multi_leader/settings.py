"""The settings of a multi-leader cluster, and the guarantees that they provide."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum

from leader.raft.settings import timeout_cautions, timeout_problems
from replication.node.knobs import knob, knob_problems
from replication.node.settings import format_ms, values_below_one
from replication.promises import Election, Promises
from replication.protocol import setting
from replication.values.versions import Versions


class Mode(StrEnum):
    """The replication mode, which determines when a leader acknowledges a write."""

    ASYNC = "async"  # immediately; replication follows
    CERTIFIED = "certified"  # once it is ordered and no other write to the key came first


class Topology(StrEnum):
    """Replication topology (Kleppmann, "Designing Data-Intensive Applications", figure 5-8)."""

    ALL = "all"  # every leader sends to every other
    RING = "ring"  # each leader sends to the next
    STAR = "star"  # all send to the first node, which forwards to all


class Read(StrEnum):
    """The read consistency level in certified mode."""

    LINEARIZABLE = "linearizable"  # sees every write acknowledged before it
    LOCAL = "local"  # sees what the contacted leader has applied


@dataclass(frozen=True, slots=True)
class MultiLeaderSettings:
    """The settings of a multi-leader cluster, the same on all nodes.

    In ``async`` mode, a leader acknowledges a write immediately and replicates it afterwards. In
    ``certified`` mode, the leaders first agree on the order of the writes, as in Galera. Our
    leaders wait only for a majority, whereas Galera waits for all nodes.
    """

    mode: Mode = setting(
        Mode.ASYNC,
        "async: acknowledge immediately; certified: agree on an order, first committer wins",
    )
    versions: Versions = setting(
        Versions.HLC,
        "async: conflict resolution; hlc (hybrid clock) and lww (wall clock) keep the "
        "latest write, dvv keeps siblings",
    )
    home: bool = setting(False, "async: forward all writes to a key to a single home leader")
    topology: Topology = setting(
        Topology.ALL, "async: replication topology: all, ring, or star (first node is the hub)"
    )
    causal: bool = setting(True, "async: apply a write only after the writes it depends on")
    relay_after_ns: int = setting(
        500_000_000, "async: lag after which any peer relays a leader's missing writes"
    )
    log_entries_max: int = setting(
        100_000, "async: log entries kept per leader; peers further behind get a snapshot"
    )
    copy_bytes_max: int = setting(64 * 1024, "async: maximum snapshot bytes per message")
    read: Read = setting(Read.LINEARIZABLE, "certified: read consistency: linearizable, local")
    check_reads: bool = setting(
        False, "certified: also reject a write if its key changed since the client read it"
    )
    heartbeat_ns: int = setting(50_000_000, "how often a node sends a heartbeat with its progress")
    election_timeout_min_ns: int = setting(300_000_000, "certified: minimum Raft election timeout")
    election_timeout_max_ns: int = setting(600_000_000, "certified: maximum Raft election timeout")
    # async: a larger backlog is sent with flow control, at first in messages of half this size.
    backlog_bytes: int = knob(32 * 1024, least=16)
    batch_records_max: int = knob(1_000)  # async: sent to one peer in one step
    # async: the most writes that are buffered because they arrived before their dependencies.
    buffered_records_max: int = knob(10_000)
    # certified: as in Raft's settings.
    snapshot_bytes: int = knob(16 * 1024 * 1024)
    snapshot_chunk_bytes: int = knob(64 * 1024)
    election_stagger_ns: int = knob(0, least=0)

    def problems(self, members: int) -> Iterable[str]:
        yield from knob_problems(self)
        yield from values_below_one(self, "heartbeat_ns", "log_entries_max", "copy_bytes_max")
        if self.versions is Versions.VERSION_VECTOR:
            yield "versions is version_vector, expected dvv, hlc or lww"
        if self.mode is not Mode.CERTIFIED and self.relay_after_ns < 2 * self.heartbeat_ns:
            yield (
                f"relay_after is {format_ms(self.relay_after_ns)}, expected at least "
                f"2 x heartbeat = {format_ms(2 * self.heartbeat_ns)}"
            )
        yield from timeout_problems(self.election_timeout_min_ns, self.election_timeout_max_ns)

    def refusals(self) -> dict[str, str]:
        """Return what the nodes reject, as ``Backend.refusals`` describes."""
        if self.mode is Mode.CERTIFIED:
            return {"split": ""}
        refused = dict.fromkeys(("join", "leave", "replace", "split", "transfer"), "")
        return refused if self.home else {**refused, "compare-and-set": "home = true"}

    def summary(self, members: int) -> list[str]:
        if self.mode is Mode.CERTIFIED:
            return ["certified"]
        phrases = ["async", "one leader per key" if self.home else self.versions.summary]
        return phrases if self.topology is Topology.ALL else [*phrases, f"{self.topology} topology"]

    def cautions(self, members: int) -> list[str]:
        if self.mode is Mode.CERTIFIED:
            return timeout_cautions(
                self.heartbeat_ns, self.election_timeout_min_ns, self.election_timeout_max_ns
            )
        if self.topology is Topology.ALL:
            return []
        return [
            f"A failed node interrupts this {self.topology} only until the others relay its "
            f"writes, after {format_ms(self.relay_after_ns)}. Raise relay_after to prevent that."
        ]

    def unused(self) -> dict[str, str]:
        if self.mode is Mode.CERTIFIED:
            names = "versions home topology causal relay_after log_entries_max copy_bytes_max"
            return dict.fromkeys(names.split(), 'used only with mode = "async"')
        names = "read check_reads election_timeout_min election_timeout_max"
        return dict.fromkeys(names.split(), 'used only with mode = "certified"')


def promises(settings: MultiLeaderSettings, members: int) -> Promises:
    if settings.mode is Mode.CERTIFIED:
        return _certified_guarantees(settings, members)
    if settings.home:
        return Promises(
            "Each key has one leader, so writes never conflict; reads at other leaders are "
            "local and may be stale, and a key cannot be written while its leader is down.",
            one_order=True,
            durable=True,
            write_copies=1,
            converges=True,
            idempotent=True,
            forwards=True,
        )
    siblings = settings.versions.keeps_siblings
    resolution = (
        "concurrent writes are kept as siblings"
        if siblings
        else "last-write-wins discards all but one concurrent write, even if acknowledged"
    )
    return Promises(
        f"Any leader responds immediately, reads may be stale, and {resolution}.",
        keeps_siblings=siblings,
        last_write_wins=not siblings,
        supersedes=siblings,
        durable=siblings,
        write_copies=1,
        # A wall clock may let a write lose to one that its writer had read.
        causal=settings.causal and settings.versions is not Versions.LWW,
        converges=True,
        counters_and_sets=siblings,
    )


def _certified_guarantees(settings: MultiLeaderSettings, members: int) -> Promises:
    local = settings.read is Read.LOCAL
    reads = "reads may be stale" if local else "a read sees every write acknowledged before it"
    return Promises(
        "Any leader accepts writes, all agree on their order, and a write that is not "
        f"based on the latest version of its key is rejected; {reads}.",
        one_order=True,
        durable=True,
        write_copies=members // 2 + 1,
        fresh=not local,
        converges=True,
        idempotent=True,
        transactions=True,
        read_level=settings.read.value,
        has_leader=True,
        forwards=True,
        election=Election(
            heartbeat_ns=settings.heartbeat_ns,
            timeout_min_ns=settings.election_timeout_min_ns,
            timeout_max_ns=settings.election_timeout_max_ns,
            rounds=2,
            resigns_after_ns=settings.election_timeout_min_ns,
        ),
    )
