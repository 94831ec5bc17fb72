"""The promises of a cluster with its settings."""

from dataclasses import dataclass

LOCAL_QUORUM = "local-quorum"  # a majority of the replicas in the coordinator's region


@dataclass(frozen=True, slots=True, kw_only=True)
class Election:
    """How a cluster replaces a leader that is gone, as far as its timeouts tell."""

    heartbeat_ns: int
    timeout_min_ns: int  # of silence, after which a node acts; drawn from [min, max)
    timeout_max_ns: int
    rounds: int = 1  # of votes, pre-votes included; 0: not known
    promotion_ns: int = 0  # from the election until the new leader serves
    manual: bool = False  # nobody is elected unless an operator says so
    resigns_after_ns: int | None = None  # a leader that hears nobody; None: never
    priority: tuple[str, ...] = ()  # nodes that are to lead, the preferred one first

    @property
    def failover_ns(self) -> int:
        """How long it takes at most to replace a dead leader, if the first election succeeds."""
        return 0 if self.manual else self.timeout_max_ns + self.promotion_ns


@dataclass(frozen=True, slots=True)
class Promises:
    """The guarantees of a cluster with its settings, and how it keeps them.

    It is stored with every history. A broken promise fails a run; what is not promised is judged
    too, and only informs. The defaults promise nothing, so a backend names exactly what it gives.
    "Durable" and "fresh" hold while disks forget nothing that was synced.
    """

    sentence: str  # the same for people
    # Writes of a key follow one another: a put replaces what it finds, a read returns one version.
    one_order: bool = False
    # Writes that had not seen each other stay side by side until a writer has read them. With
    # neither this nor one order a clock decides which of them stays.
    keeps_siblings: bool = False
    # Of siblings: those that a writer had read are gone for good once his write or delete is there.
    supersedes: bool = False
    durable: bool = False  # an acknowledged write stays until another replaces it
    synced: bool = True  # it is on disks before it is acknowledged, so a power cut takes none
    # A read that asks for no level sees every write acknowledged before it, or what replaced it.
    fresh: bool = False
    # Read and write quorums overlap, but a write can still be missed if a skewed clock lets an
    # older one win (unless siblings are kept), or if its tombstone is purged. For a run in which
    # neither can happen, reads are checked as if they were ``fresh``.
    overlap: bool = False
    purge_after_ns: int | None = None  # age at which a tombstone may be purged; None: never
    # A client that stays with one node sees nothing without what it depends on (causal
    # consistency), and so keeps all session guarantees.
    causal: bool = False
    converges: bool = False  # replicas that can talk become equal, whether or not anybody reads
    comparison_ns: int = 0  # in which each node compares itself with one other; 0: is told at once
    # At which a node gets what it lacks, if the settings limit that.
    bytes_per_s: int = 0
    idempotent: bool = False  # a write that is sent again replaces no later one
    counters_and_sets: bool = False  # puts may be updates (storage_pb2.Update)
    transactions: bool = False  # several keys are read or written in one request
    # The level that these keep, as ``replication check --level`` calls it; "": none. What is
    # serializable is strict serializable where reads are fresh.
    isolation: str = "serializable"
    # They stay open between the reads of a client and its writes, so that the store itself watches
    # over what was read.
    open_transactions: bool = False
    # Replicas of each key, and how many of them a read and a write wait for; 0: does not say.
    n: int = 0
    r: int = 0
    w: int = 0
    n_per_region: int = 0  # of the n replicas; 0: placement ignores regions
    read_level: str = ""  # of a read that names none, if a setting chooses it: "lease"
    has_leader: bool = False  # one node at a time takes the writes, of all keys
    forwards: bool = False  # the others pass writes on to it, rather than name it
    election: Election | None = None
    gossip_round_ns: int = 0  # in which each node exchanges news with one other; 0: no gossip

    @property
    def nothing(self) -> bool:
        """Whether no check can hold a cluster to them."""
        return not (self.one_order or self.durable or self.fresh or self.overlap or self.converges)

    @property
    def partial_quorums(self) -> bool:
        """Whether a read may ask none of the replicas that have acknowledged a write."""
        return 0 < self.r + self.w <= self.n

    def replicas_at(self, level: str | None) -> int:
        """Return how many replicas a request at ``level`` waits for; 0: as the settings say."""
        if level == LOCAL_QUORUM:
            return self.n_per_region // 2 + 1
        return {"one": 1, "any": 1, "quorum": self.n // 2 + 1, "all": self.n}.get(level or "", 0)

    def serving_limit_ns(self, least_ns: int) -> int:
        """Return how long to wait until the cluster serves: ``least_ns``, or three failovers."""
        election = self.election
        return max(least_ns, 3 * election.failover_ns if election else 0)

    def settling_limit_ns(self, least_ns: int, members: int) -> int:
        """Return how long to wait for equal replicas: ``least_ns``, or until all have compared."""
        return max(least_ns, members * self.comparison_ns)
