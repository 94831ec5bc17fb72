"""How the service went: availability, failovers, upkeep."""

from dataclasses import dataclass, field

from replication.analysis.records.pictures import FailoverPicture


@dataclass(slots=True)
class Spread:
    """How one piece of gossip spread: that a suspected node is alive."""

    node: str  # who said so of itself
    incarnation: int
    begun_ns: int  # when it said so
    heard: int  # other nodes that learned it
    of: int  # other living nodes
    ended_ns: int | None = None  # the last of them knew; None: some never did while the run watched
    last: str | None = None  # who that was
    rounds: int | None = None  # begun until then


@dataclass(slots=True)
class Gossip:
    """How many rounds gossip took, for news of the measured time.

    In a round every node probes one other, and the two exchange news.
    """

    nodes: int
    round_ns: int
    count: int  # pieces of news
    unheard: int  # of them not known to all at the end
    rounds_mean: float | None  # until all knew
    rounds_worst: int | None
    push_pull_rounds: float  # of the textbook's push-pull with as many nodes, computed with sets
    push_pull_ratio: float | None  # the mean over that
    log2_nodes: float
    spreads: list[Spread] = field(default_factory=list)  # the first 100


@dataclass(slots=True)
class Percentiles:
    """Latencies from the intended start, milliseconds; None where nothing completed."""

    count: int = 0
    p50_ms: float | None = None
    p90_ms: float | None = None
    p99_ms: float | None = None
    max_ms: float | None = None
    p999_ms: float | None = None


@dataclass(slots=True)
class Upkeep:
    """Work that shared nodes and links with the clients, and the latencies meanwhile."""

    start_ns: int
    end_ns: int
    duration_ns: int
    during: Percentiles  # of all acknowledged operations
    before: Percentiles  # while measuring, before any fault


@dataclass(slots=True)
class SnapshotInstall(Upkeep):
    """A snapshot for a follower, from its first chunk until it was installed."""

    node: str
    sender: str
    index: int
    bytes: int  # of the snapshot
    bytes_sent: int | None = None  # repetitions included; None: its sender did not tell


@dataclass(slots=True)
class Handoff(Upkeep):
    """The hints for a node that was away, from its return until the last was acknowledged."""

    node: str
    hints: int
    bytes: int
    senders: int  # nodes that had kept them
    refused: dict[str, int] = field(default_factory=dict)  # reason -> hints that were not kept
    refused_count: int = 0


@dataclass(slots=True)
class MemberChange(Upkeep):
    """A node that joined, left or was replaced, from the request until all had moved."""

    words: str
    keys: int | None = None  # that moved, as far as nodes tell
    bytes: int | None = None


@dataclass(slots=True)
class Availability:
    """Outcomes over time for one group of operations ("reads", "writes", "writes of side A")."""

    name: str
    ok: int = 0
    fail: int = 0
    unknown: int = 0
    ok_share: float | None = None  # of those that were invoked while measuring
    longest_outage_ns: int | None = None  # requests were due, and none was served; 0: no outage
    outage_start_ns: int | None = None  # of the longest
    outage_resolution_ns: int | None = None  # the shortest outage that the workload can show
    due: int | None = None  # all requests of the group
    unserved: int | None = None  # failed or timed out, other than rejected compare-and-sets
    unavailable_buckets: int = 0  # of 100 ms, with operations that ended and none acknowledged
    # (ok, fail, unknown) per 100 ms
    buckets: list[tuple[int, int, int]] = field(default_factory=list)


@dataclass(slots=True)
class FailoverStep:
    """One line of the failover ledger: what happened, when, how long after the fault."""

    name: str  # "detected", "elected", "first acknowledged write", "back to 95 %"
    at_ns: int | None  # None: it was not seen
    after_fault_ns: int | None
    detail: str = ""


@dataclass(slots=True)
class FailoverPrediction:
    """What the timeouts predict for a failover (``replication.analysis.failover``)."""

    detected_ns: int  # the mean
    detected_low_ns: int  # one in twenty is noticed sooner
    detected_high_ns: int  # one in twenty is noticed later
    elected_ns: int | None  # None: no write before the fault tells how long a round of votes takes
    followers: int  # whose timeouts race: those that come first by priority
    timeout_min_ns: int  # theirs
    timeout_max_ns: int
    heartbeat_ns: int
    rounds: int  # of votes; 0: no vote decides, so no election is predicted
    round_ns: int | None  # the median write before the fault
    heard_ns: int = 0  # the mean time since they last heard of the leader
    write_gap_ns: int | None = None  # between writes before the fault: each a word of the leader
    resigned_ns: int = 0  # when a leader that hears nobody gives up


@dataclass(slots=True)
class PartitionSide:
    name: str  # "n1, n2 and c1"
    ok: int = 0
    failed: int = 0
    unknown: int = 0
    redirected: int = 0


@dataclass(slots=True)
class SplitBrain:
    """Two leaders that acknowledged writes in the same interval."""

    old: str
    old_term: int
    new: str
    new_term: int
    start_ns: int
    end_ns: int
    old_writes: int  # acknowledged by the old leader although the new one had acknowledged already
    new_writes: int  # acknowledged by the new leader in the interval
    lost_count: int = 0  # of the old leader's
    lost: list[str] = field(default_factory=list)  # their write ids, the first 1,000


@dataclass(slots=True)
class LeasePeriod:
    """A time in which a leader could answer reads by its clock alone, by its own report."""

    node: str
    term: int
    start_ns: int
    end_ns: int | None = None  # when the node noticed; None: held to the end
    why: str = ""  # it ended


@dataclass(slots=True)
class StandbyNote:
    node: str
    at_ns: int
    words: str


@dataclass(slots=True)
class Leadership:
    elections: int = 0  # that entered a term
    needless: int = 0  # of these, those without a fault on the last leader
    pre_votes: int = 0  # rounds in which a node only asked whether it could win
    split_votes: int = 0
    terms: int = 0  # burnt
    changes: int = 0  # how often a node came to lead


@dataclass(slots=True)
class Failover:
    fault: int  # number
    words: str
    steps: list[FailoverStep] = field(default_factory=list)
    write_outage_ns: int = 0  # longest one that the fault fell into or that began with it
    read_outage_ns: int = 0
    failed: int = 0
    unknown: int = 0
    redirected: int = 0
    elections: int = 0
    terms: int = 0
    truncated_entries: int | None = None  # dropped by a returning leader; None: nobody led
    truncated_acknowledged: int | None = None  # of them acknowledged: must be 0 for Raft
    old_leader_returned_ns: int | None = None  # when it was a follower of the new one
    old_leader_returned_after_ns: int | None = None  # the fault
    left_the_leader_alone: bool = False  # the fault did not touch a leader: no failover was due
    dropped_acknowledged: list[str] = field(default_factory=list)  # ids, the first 1,000
    old_leader: str | None = None
    pre_votes: int = 0  # rounds in which a node only asked whether it could win
    split_votes: int = 0  # terms that somebody stood for and nobody won
    by_side: list[PartitionSide] = field(default_factory=list)
    prediction: FailoverPrediction | None = None
    took_the_majority: bool = False  # the leader itself was well, and had too few to lead
    handed_over: bool = False  # the leader asked another to stand: no timeout had to pass
    picture: FailoverPicture | None = None


@dataclass(slots=True)
class RolePeriod:
    """The role of one node during some time, for the strip in the page."""

    node: str
    start_ns: int
    end_ns: int
    role: str  # follower, candidate, leader, replica, down, paused
    term: int = 0


@dataclass(slots=True)
class LatencyPoint:
    """One operation in the latency plot; thinned out evenly above a limit, said in ``thinned``."""

    at_ns: int
    latency_ms: float
    outcome: str
    kind: str
    operation: int


@dataclass(slots=True)
class Region:
    name: str
    clients: int
    reads: Percentiles
    writes: Percentiles
