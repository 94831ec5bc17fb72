"""Result records for availability, latency, failovers and background maintenance."""

from dataclasses import dataclass, field
from enum import StrEnum

from replication.analysis.records.requests import CONFLICT


def unproven_outages(record: object, **gaps_ns: int | None) -> dict[str, int]:
    """Return the limit of each of a record's outages that is 0, but has a gap of failed requests.

    ``gaps_ns`` has the length of the longest such gap, by the name of the outage's field.
    """
    return {name: ns for name, ns in gaps_ns.items() if ns and getattr(record, name) == 0}


@dataclass(slots=True)
class GossipUpdate:
    """Propagation of one gossip update: a suspected node's announcement that it is alive."""

    node: str  # suspected node that announced it was alive
    incarnation: int  # incarnation number that the node announced (SWIM)
    begun_ns: int  # time of the announcement, in ns since the run began
    heard: int  # number of other live nodes that received the announcement
    of: int  # number of other nodes that were live at the announcement
    ended_ns: int | None = None  # time all live nodes had the update, in ns since the run began
    last: str | None = None  # last node to receive the announcement
    rounds: int | None = None  # gossip rounds until all live nodes had the update


@dataclass(slots=True)
class Gossip:
    """Rounds that gossip updates took to reach all nodes, during the measurement period.

    In a round every node probes one other, and the two exchange updates.
    """

    nodes: int
    round_ns: int  # duration of one gossip round, in ns
    count: int  # gossip updates observed
    unheard: int  # gossip updates that had not reached all live nodes by the end
    rounds_mean: float | None  # mean number of rounds until an update reached all live nodes
    rounds_worst: int | None  # most rounds that an update took to reach all live nodes
    push_pull_rounds: float  # mean rounds of ideal push-pull gossip among as many nodes, simulated
    push_pull_ratio: float | None  # measured mean rounds divided by those of ideal push-pull
    log2_nodes: float
    spreads: list[GossipUpdate] = field(default_factory=list)  # the first 100


@dataclass(slots=True)
class Percentiles:
    """Latency percentiles in milliseconds, measured from when each request was due.

    Requests that timed out rank as the slowest. Others that failed count only where they raise a
    figure. Those that were given up after a conflict have no latency.
    """

    count: int = 0  # requests that succeeded
    p50_ms: float | None = None
    p90_ms: float | None = None
    p99_ms: float | None = None
    max_ms: float | None = None
    p999_ms: float | None = None
    mean_ms: float | None = None
    timed_out: int | None = None  # requests that timed out
    refused_share: float | None = None  # fraction that was given up, or failed without a timeout
    lower_bounds: list[str] = field(default_factory=list)  # latencies that a timeout cut off


@dataclass(slots=True)
class BackgroundTask:
    """Background work that competed with the workload, and client latencies during it."""

    start_ns: int
    end_ns: int
    duration_ns: int  # duration of the background task, in ns
    during: Percentiles  # latencies of the requests during the work
    before: Percentiles  # baseline: latencies between the warm-up and the first fault


@dataclass(slots=True)
class CatchUpReport(BackgroundTask):
    """How the only node that was down, or its replacement, got the data that it lacked.

    It lasts from the node's start until all copies of the earlier writes exist.
    """

    node: str
    # (time, keys of which a copy was missing or stale)
    missing_copies: list[tuple[int, int]] = field(default_factory=list)
    missed_bytes: int | None = None  # size of the keys that lacked a copy, with their values
    sent_bytes: int | None = None  # catch-up data that the node received; None: not reported
    # The bytes sent by each mechanism: log, snapshot, hints, merkle, streaming or another.
    bytes_by_mechanism: dict[str, int] = field(default_factory=dict)
    mechanism: str = ""  # the mechanism that sent the most; empty: not reported
    # What accounts for the largest part of the time: "bandwidth" or a setting; empty: unknown.
    limited_by: str = ""
    link_bytes_per_s: int = 0  # bandwidth of each link to the node; 0: no limit
    lower_bounds: list[str] = field(default_factory=list)  # figures that are lower bounds only
    late_bytes: int | None = None  # further copies of the data, which arrived after the catch-up


@dataclass(slots=True)
class SnapshotInstall(BackgroundTask):
    """The transfer of a snapshot to a follower, from its request to its installation."""

    node: str
    sender: str
    index: int  # last log index included in the snapshot
    bytes: int  # size of the snapshot, in bytes
    bytes_sent: int | None = None  # bytes sent, including retransmissions; None: not reported
    lower_bounds: list[str] = field(default_factory=list)  # figures that are lower bounds only


@dataclass(slots=True)
class Handoff(BackgroundTask):
    """Hinted handoff to a node, from the node's recovery until it acknowledged the last hint."""

    node: str
    hints: int  # number of hints delivered to the node
    bytes: int  # total size of the delivered hints, in bytes
    senders: int  # number of nodes that delivered stored hints
    refused: dict[str, int] = field(default_factory=dict)  # hints that were not stored, by reason
    refused_count: int = 0
    lower_bounds: list[str] = field(default_factory=list)  # durations that the run's end cut off


@dataclass(slots=True)
class MemberChange(BackgroundTask):
    """A node joining, leaving or being replaced, from the request until all data had moved."""

    words: str  # description of the membership change
    keys: int | None = None  # keys moved; None: not reported by the nodes
    bytes: int | None = None  # bytes moved; None: not reported by the nodes
    is_unfinished: bool = False  # whether the run ended first, so that its figures are lower bounds

    @property
    def lower_bounds(self) -> list[str]:
        """The figures that the run's end cut off."""
        figures = ["duration_ns"] if self.keys is None else ["duration_ns", "keys", "bytes"]
        return figures if self.is_unfinished else []


@dataclass(slots=True)
class Availability:
    """The outcomes of one group of requests ("reads", "writes", "writes of side A")."""

    name: str
    ok: int = 0
    fail: int = 0  # requests that definitely failed
    unknown: int = 0  # requests that failed, but may have taken effect
    ok_share: float | None = None  # success rate of the group's requests after the warm-up, 0 to 1
    longest_outage_ns: int | None = None  # longest time with no due request served, in ns; 0: none
    outage_start_ns: int | None = None  # start of the longest outage, in ns since the run began
    outage_resolution_ns: int | None = None  # shortest outage the workload can detect, in ns
    due: int | None = None  # number of requests in the group, whatever their outcome
    unserved: int | None = None  # requests that failed or timed out
    refused_conflicts: int | None = None  # writes that were given up after a conflict
    other_failures: int | None = None  # all other requests that were not acknowledged
    failure_cause: str = ""  # the most frequent cause of the unserved requests, as text
    lower_bounds: list[str] = field(default_factory=list)  # durations that the run's end cut off
    request_type: str = ""  # type of the group's requests: "read" or "write"
    partition_side: list[str] = field(default_factory=list)  # the nodes on the group's side
    # The longest outage that the run does not rule out, in ns.
    longest_possible_ns: int | None = field(default=None, kw_only=True)
    # Requests of a partition's side that were acknowledged after the healing; not part of ok.
    late: int = field(default=0, kw_only=True)
    # The longest time in which several requests failed and none was served, but that may be
    # chance, in ns.
    longest_failed_gap_ns: int | None = field(default=None, kw_only=True)

    @property
    def upper_bounds(self) -> dict[str, int]:
        return unproven_outages(self, longest_outage_ns=self.longest_failed_gap_ns)


@dataclass(slots=True)
class Updates:
    """The read-modify-writes or CRDT updates of a run. An update includes its retries."""

    requested: int  # updates that were due after the warm-up
    completed_share: float | None  # fraction of the requested updates that were acknowledged
    attempts: float | None  # writes sent per completed update
    p50_ms: float | None  # median time from an update's due time to its acknowledgement, in ms
    p99_ms: float | None  # 99th percentile of that time, in ms
    acknowledged: int  # acknowledged updates of the whole run, including the warm-up
    lost_elements_share: float | None  # lost elements as a fraction of the acknowledged updates
    lost_increments_share: float | None  # lost increments as a fraction of the acknowledged updates
    completed_per_s: float | None = None  # acknowledged updates per second, after the warm-up
    refused_share: float | None = None  # fraction that was given up, or failed without a timeout
    lower_bounds: list[str] = field(default_factory=list)  # figures that are lower bounds only


class StepName(StrEnum):
    """The steps of a failover. Stored findings and metric paths depend on these values."""

    DETECTED = "detected"
    ELECTED = "elected"
    REDIRECTED = "clients redirected"
    FIRST_WRITE = "first acknowledged write"
    RECOVERED = "back to 95 %"


_STEP_LABELS: dict[str, str] = {
    StepName.DETECTED: "failure detected",
    StepName.ELECTED: "leader elected",
    StepName.REDIRECTED: "clients redirected",
    StepName.FIRST_WRITE: "first write acknowledged",
    StepName.RECOVERED: "recovered to 95 % of baseline",
}


@dataclass(slots=True)
class FailoverStep:
    """One step of a failover, with its time and its delay after the fault."""

    name: str  # failover step: "detected", "elected", "first acknowledged write", "back to 95 %"
    at_ns: int | None  # time of the step, in ns since the run began; None: not observed
    # The time from the fault to the step, in ns; None: not observed. That of the detection leaves
    # out the time in which no peer of the leader ran.
    after_fault_ns: int | None
    detail: str = ""  # evidence for the step, as text
    lower_bounds: list[str] = field(default_factory=list)  # durations that the run's end cut off

    @property
    def label(self) -> str:
        """The step's name as reports display it."""
        return _STEP_LABELS.get(self.name, self.name)


@dataclass(slots=True)
class FailoverPrediction:
    """Failover times predicted from the timeouts (``metrics.availability.failover``)."""

    detected_ns: int  # predicted mean time to detect the leader's failure, in ns
    detected_low_ns: int  # 5th percentile of the predicted detection time, in ns
    detected_high_ns: int  # 95th percentile of the predicted detection time, in ns
    elected_ns: int | None  # predicted time to elect a leader, in ns; None: no prediction
    followers: int  # number of followers that compete in the election (highest priority only)
    timeout_min_ns: int  # minimum election timeout of the competing followers, in ns
    timeout_max_ns: int  # maximum election timeout of the competing followers, in ns
    heartbeat_ns: int  # the leader's heartbeat interval, in ns
    rounds: int  # voting rounds per election; 0: no voting, so no election is predicted
    round_ns: int | None  # duration of a voting round (the median write latency), in ns
    heard_ns: int = 0  # mean time from the leader's last message to the fault, in ns
    write_gap_ns: int | None = None  # mean interval between writes before the fault, in ns
    resigned_ns: int = 0  # time until a leader that receives no messages steps down, in ns


@dataclass(slots=True)
class PartitionSide:
    name: str  # nodes and clients on this side of the partition: "n1, n2 and c1"
    ok: int = 0
    failed: int = 0
    unknown: int = 0
    redirected: int = 0


@dataclass(slots=True)
class SplitBrain:
    """Two leaders that acknowledged writes in the same interval."""

    old: str  # node that was the old leader
    old_term: int
    new: str  # node that was the new leader
    new_term: int
    start_ns: int
    end_ns: int
    old_writes: int  # writes the old leader acknowledged after the new leader's first one
    new_writes: int  # writes the new leader acknowledged during the split brain
    lost_count: int = 0  # lost writes among those the old leader acknowledged in the split brain
    lost: list[str] = field(default_factory=list)  # ids of the first 1,000 lost writes
    # The counts that are lower bounds only, because the nodes don't report what they store.
    lower_bounds: list[str] = field(default_factory=list, kw_only=True)


@dataclass(slots=True)
class LeasePeriod:
    """A period in which a leader reported holding a lease, which lets it serve reads locally."""

    node: str
    term: int
    start_ns: int
    end_ns: int | None = None  # time the node saw the lease end, in ns since the run began
    why: str = ""  # reason why the lease ended


@dataclass(slots=True)
class StandbyEvent:
    node: str
    at_ns: int
    words: str  # the primary's report on its standbys, as text
    asynchronous: bool = False  # whether the primary waits for no standby from now on


@dataclass(slots=True)
class Leadership:
    elections: int = 0  # elections that started a term (pre-votes excluded)
    needless: int = 0  # elections although no fault had affected the previous leader
    pre_votes: int = 0  # pre-vote rounds, in which a node only asked whether it could win
    split_votes: int = 0  # terms that had a candidate but no winner
    terms: int = 0  # increase in the term number during the workload
    changes: int = 0  # times that a node became leader


@dataclass(slots=True)
class Failover:
    fault: int  # number of the fault
    words: str  # description of the fault: "kill the leader (n3)"
    steps: list[FailoverStep] = field(default_factory=list)
    write_outage_ns: int = 0  # longest write outage that overlapped the fault, in ns
    read_outage_ns: int | None = 0  # longest read outage that overlapped the fault, in ns
    failed: int = 0  # requests that failed during the fault and the recovery
    unknown: int = 0  # requests with unknown outcome during the fault and the recovery
    redirected: int = 0  # requests redirected to another node during the fault and the recovery
    elections: int = 0
    terms: int = 0  # increase in the term number after the fault
    truncated_entries: int | None = None  # log entries that the old leader truncated on rejoining
    truncated_acknowledged: int | None = None  # acknowledged writes truncated; must be 0 for Raft
    old_leader_returned_ns: int | None = None  # time the old leader rejoined, in ns of run time
    old_leader_returned_after_ns: int | None = None  # ns from the fault to the old leader's return
    left_the_leader_alone: bool = False  # the fault affected no leader, so no failover was needed
    dropped_acknowledged: list[str] = field(default_factory=list)  # first 1,000 truncated write ids
    old_leader: str | None = None
    pre_votes: int = 0  # pre-vote rounds, in which a node only asked whether it could win
    split_votes: int = 0  # terms that had a candidate but no winner
    by_side: list[PartitionSide] = field(default_factory=list)
    prediction: FailoverPrediction | None = None
    took_the_majority: bool = False  # the leader stayed healthy but lost its majority
    handed_over: bool = False  # leadership was transferred, without waiting for a timeout
    lower_bounds: list[str] = field(default_factory=list)  # durations that the run's end cut off
    # The longest write outage that the run does not rule out for this fault, in ns.
    write_longest_possible_ns: int | None = field(default=None, kw_only=True)
    # The longest read outage that the run does not rule out for this fault, in ns.
    read_longest_possible_ns: int | None = field(default=None, kw_only=True)
    # The outages that are stored as 0 because too few requests were due to measure them.
    unmeasured: list[str] = field(default_factory=list, kw_only=True)
    # The longest gap of failed writes in this fault that is no proven outage, in ns.
    write_failed_gap_ns: int | None = field(default=None, kw_only=True)
    # The longest gap of failed reads in this fault that is no proven outage, in ns.
    read_failed_gap_ns: int | None = field(default=None, kw_only=True)

    @property
    def upper_bounds(self) -> dict[str, int]:
        return unproven_outages(
            self, write_outage_ns=self.write_failed_gap_ns, read_outage_ns=self.read_failed_gap_ns
        )


@dataclass(slots=True)
class RolePeriod:
    """The role of one node during an interval, for the report's role timeline."""

    node: str
    start_ns: int
    end_ns: int
    role: str  # role of the node: follower, candidate, leader, replica, down or paused
    term: int = 0


@dataclass(slots=True)
class LatencyPoint:
    """One request as a point in the latency plot; large runs keep only a sample of them."""

    at_ns: int
    latency_ms: float
    outcome: str
    kind: str
    operation: int
    # The outcome, or "conflict" or "blocked" (see ``records.requests``). Default: the outcome.
    result: str = field(default="", kw_only=True)

    def __post_init__(self) -> None:
        self.result = self.result or self.outcome

    @property
    def is_served(self) -> bool:
        return self.result in ("ok", CONFLICT)


@dataclass(slots=True)
class Region:
    name: str
    clients: int
    reads: Percentiles
    writes: Percentiles


@dataclass(slots=True)
class Consensus:
    """How a leaderless consensus protocol committed and executed its commands."""

    commands: int  # reads and writes that their coordinator executed, excluding warm-up
    fast_path_share: float | None  # fraction of writes and transactions committed in one round trip
    waited_share: float  # fraction of commands that waited for dependencies after their quorum
    wait_mean_ms: float  # time from commit to execution, mean over all commands
    wait_p99_ms: float  # the same, 99th percentile
    wait_max_ms: float  # the same, maximum
    recoveries: int  # instances that were decided by a recovery
    noops: int  # recovered instances whose commands were replaced by a no-op
    recovery_dependents: int  # commands that waited for a recovery
    recovery_wait_ns: int | None  # their longest time from commit to execution; None: none waited
