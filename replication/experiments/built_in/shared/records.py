"""The data of a report: its columns, its cases, and the figures of each run.

``page.json`` stores these records, so the page can be printed again without any history.
"""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Literal, NamedTuple

from replication.analysis.records.data import KeyHistory
from replication.analysis.records.guarantees import Condition, Guarantee, Guarantees, Reason
from replication.analysis.records.service import Percentiles
from replication.checker.findings import Verdict
from replication.plan.risks import Risk
from replication.promises import Design
from replication.protocol import MILLISECOND_NS, Family
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import lower_first

FORMAT = 2
SLOW_NETWORK_NS = 120 * MILLISECOND_NS
Cause = Condition | Reason  # why a guarantee cannot meet a limit
Scope = Literal["node", "zone", "region"]


class Effect(StrEnum):
    """What a fault does to its target."""

    NONE = "control"
    CRASH = "crash"
    HANG = "pause"
    SLOW = "slow"
    RESTART = "restart"
    PARTITION = "isolation"
    OWN = "own"  # the faults of the user's file
    CLOCK = "clock"  # only in the overview


_VERBS = {
    Effect.CRASH: "crashes",
    Effect.HANG: "hangs",
    Effect.SLOW: "has a slow network",
    Effect.RESTART: "restarts",
    Effect.PARTITION: "is isolated",
    Effect.CLOCK: "has a skewed clock",
}
_LABELS = {
    Effect.NONE: "No fault",
    Effect.SLOW: f"Network is slow by {format_exact_duration(SLOW_NETWORK_NS)}",
    Effect.OWN: "Your faults (whole run)",
}
_CIRCUMSTANCES = {
    Effect.NONE: "without a fault",
    Effect.SLOW: "if the network is slow",
    Effect.OWN: "with your faults",
}
_RISKS = {
    (Effect.CRASH, "node"): Risk.NODE_CRASH,
    (Effect.HANG, "node"): Risk.NODE_HANG,
    (Effect.SLOW, "node"): Risk.SLOW_NETWORK,
    (Effect.RESTART, "node"): Risk.NODE_RESTART,
    (Effect.PARTITION, "node"): Risk.NODE_ISOLATION,
    (Effect.CRASH, "zone"): Risk.ZONE_LOSS,
    (Effect.PARTITION, "zone"): Risk.ZONE_ISOLATION,
    (Effect.CRASH, "region"): Risk.REGION_LOSS,
    (Effect.PARTITION, "region"): Risk.REGION_ISOLATION,
}


@dataclass(frozen=True, slots=True)
class Fault:
    """A kind of fault, which has one row of the table."""

    effect: Effect
    scope: Scope = "node"

    @property
    def verb(self) -> str:
        is_lost = self.effect is Effect.CRASH and self.scope != "node"
        return "is lost" if is_lost else _VERBS[self.effect]

    @property
    def label(self) -> str:
        """Its name, such as "Zone is lost"."""
        return _LABELS.get(self.effect) or f"{self.scope.title()} {self.verb}"

    @property
    def circumstance(self) -> str:
        """The words that follow a figure, such as "if a zone is lost"."""
        return _CIRCUMSTANCES.get(self.effect) or f"if a {self.scope} {self.verb}"

    @property
    def risk(self) -> Risk | None:
        """The name under which a file accepts it; None unless it is a standard fault."""
        return _RISKS.get((self.effect, self.scope))


class Method(StrEnum):
    """A way of writing, in the order of the conflict report's rows."""

    BLIND_PUT = "put"
    OVERWRITE = "overwrite"
    COMPARE_AND_SET = "compare-and-set"
    SIBLINGS = "siblings"
    IN_STORE = "in-store"
    TRANSACTION = "transaction"

    @property
    def label(self) -> str:
        return _METHOD_LABELS[self]

    @property
    def action(self) -> str:
        """The advice to write like this."""
        return _METHOD_ACTIONS.get(self) or self.label


_METHOD_ACTIONS = {
    Method.COMPARE_AND_SET: "Use compare-and-set",
    Method.SIBLINGS: "Keep siblings, and merge them in the client",
    Method.IN_STORE: "Let the store apply each update",
}
_METHOD_LABELS = {
    Method.BLIND_PUT: "Blind put",
    Method.OVERWRITE: "Overwrite",
    Method.COMPARE_AND_SET: "Compare-and-set",
    Method.SIBLINGS: "Keep siblings",
    Method.IN_STORE: "Update in the store",
    Method.TRANSACTION: "Transaction",
}


@dataclass(frozen=True, slots=True)
class Way:
    """A way of writing, with the settings that make its replication synchronous if it needs any."""

    method: Method
    synchronous: tuple[str, ...] = ()  # such as "fencing=true"

    @property
    def label(self) -> str:
        return ", ".join([self.method.label, *self.synchronous])


class Load(StrEnum):
    """The workload on which the conflict report tests a way of writing."""

    OWN = "your load"
    HOT_KEYS = "hot keys"
    PARTITION = "partition"


@dataclass(frozen=True, slots=True)
class Writing:
    """What a case of the conflict report tests."""

    way: Way
    load: Load
    changes: tuple[str, ...]  # the overrides that lead from its column's setup to this way
    retries: int  # of an update that is refused because of a conflict
    is_own: bool  # the user's setup writes like this
    load_text: str  # the rate and the keys, and any partition
    remark: str = ""  # on what the way of writing changes without a setting


class Clients(StrEnum):
    """The clients that some figures count."""

    MAIN = "main"  # all of them, or those outside of the two other groups
    ISOLATED = "isolated"  # on the smaller side of a partition, or on its target's if none is
    IN_LOST_REGION = "in the lost region"


@dataclass(frozen=True, slots=True)
class Limit:
    """An expectation that limits harm: a check that must hold, or one bound of a metric."""

    name: str
    comparison: Literal["holds", "below", "above", "equals"]
    bound: float = 0  # in the unit of the metric
    is_on_data: bool = False  # it is a check, or about what clients store and read

    @property
    def is_lower(self) -> bool:
        """Whether a lower figure is the worse one."""
        return self.comparison == "above" or (self.comparison == "equals" and self.bound > 0)


class Sample(NamedTuple):
    """The requests on which a percentile or a fraction rests."""

    beyond: int  # those that are slower than the limit, or that it counts as failed
    total: int
    allowed: float  # the fraction that may be beyond the limit


@dataclass(frozen=True, slots=True)
class Affected:
    """The requests that made a run miss a limit."""

    kind: str  # "writes", "reads" or "requests"
    count: int
    total: int
    region: str  # whose clients were hit far more often than the others, if there is one
    in_region: int
    error: str  # the most common one
    retried: int  # the updates among them that were repeated after a conflict


@dataclass(frozen=True, slots=True)
class Judgement:
    """Whether a run met a limit."""

    limit: Limit
    verdict: Verdict
    value: float | None = None  # of the metric
    figure: str = ""  # that value as text
    reason: str = ""  # why the verdict is unknown
    sample: Sample | None = None  # see ``certainty``, which may withdraw the verdict
    affected: Affected | None = None  # if a limit on requests was missed
    is_at_other_rate: bool = False  # it is a count of a run that did not have the user's rate


class Outage(NamedTuple):
    duration_ns: int | None  # 0: the clients saw none; None: the run cannot tell
    is_open: bool = False  # it had not ended when the run did


@dataclass(frozen=True, slots=True)
class Count:
    count: int
    total: int | None = None  # of the requests that it could have affected


class Interval(NamedTuple):
    """The requests of a short part of a fault, by their outcomes."""

    prompt: int
    slow: int
    failed: int


@dataclass(frozen=True, slots=True)
class SteadyState:
    """The requests that were due after the timeouts of the system and its clients had expired."""

    duration_ns: int
    failed: dict[str, Count]  # for "writes" and "reads", if there were any
    successes: int
    p99_ms: float | None  # of the successes
    medians_ms: dict[str, float]  # of the "writes" and the "reads" that succeeded
    is_due_to_client: bool  # only requests to a failed, slow or unreachable node failed
    latencies: dict[str, Percentiles] = field(default_factory=dict)  # by kind, with the timeouts


@dataclass(slots=True)
class Figures:
    """What one group of clients saw in one run."""

    clients: Clients
    is_judged: bool  # if false, only its anomalies count against a limit
    outages: dict[str, Outage]  # the longest of the "writes" and of the "reads"
    failed_at_first: Count  # before the steady state
    last_failure_ns: int  # of those requests, since the fault began
    steady: SteadyState | None  # None: the run sampled only the interruption
    strip: list[Interval]
    anomalies: dict[str, Count] = field(default_factory=dict)  # by metric, in the whole run
    judgements: list[Judgement] = field(default_factory=list)
    seed: int = 0
    other_rate_per_s: float = 0  # of its run, unless that had the user's rate


@dataclass(frozen=True, slots=True)
class Failover:
    """The steps by which a leader was replaced, in ns since the fault."""

    steps_ns: dict[str, int]  # by ``StepName``
    has_rejoined: bool  # the old leader came back as a follower


@dataclass(frozen=True, slots=True)
class Writes:
    """What became of all writes of a run. An update is one write, with its read and retries."""

    total: int
    raced: int | None
    # By the name of a ``WriteOutcome``. None: a model withholds the count.
    outcomes: dict[str, int | None]
    is_exact: bool  # if false, the nodes don't report what they store, and more may be lost
    median_ms: float | None  # of those that succeeded
    example: KeyHistory | None


class Job(NamedTuple):
    """A run that a case needs."""

    seed: int
    steady_ns: int  # 0: it samples only the interruption
    is_reduced: bool = False  # it has only the few requests per second that sample a timer
    is_longest: bool = False  # every election timeout is at its maximum


@dataclass(slots=True)
class Run:
    """A finished run of a case."""

    folder: str  # its name below "runs"
    command: str
    seed: int
    is_simulated: bool
    steady_ns: int  # as planned; 0 if the run sampled only the interruption
    verdict: Verdict  # on the system's own guarantees
    verdict_text: str
    guarantees: Guarantees
    groups: list[Figures]
    failover: Failover | None
    leader_place: str
    loss_cause: str  # why it lost writes, as a clause that begins with "because"
    warnings: list[str]
    withheld: dict[str, str]  # why a model cannot give "the reads" or "stale reads"
    needed: dict[str, Guarantee]  # for each limit that only a guarantee can meet, by its name
    is_reduced: bool = False  # as in its ``Job``
    is_longest: bool = False  # likewise
    writes: Writes | None = None  # only if its case has a ``writing``
    metrics: dict[str, float] = field(default_factory=dict)  # further ones that its page shows

    @property
    def job(self) -> Job:
        return Job(self.seed, self.steady_ns, self.is_reduced, self.is_longest)


@dataclass(frozen=True, slots=True)
class Example:
    """A simulation that shows the harm which a setup does not rule out."""

    column: int
    cause: str  # a ``Cause``
    harms: list[str]  # "31 lost writes"
    keys: int
    circumstance: str  # "when one clock was off by 100 ms"
    command: str


@dataclass(frozen=True, slots=True)
class Remedy:
    """A change that was tried, with its results."""

    action: str  # "Use lease reads"
    judgements: list[Judgement]  # of the missed limits that it meets, or else comes closest to
    costs: list[str]  # sentences
    command: str
    tests_all_faults: bool = True  # its command is that of a failover report

    @property
    def is_sufficient(self) -> bool:
        return all(each.verdict is Verdict.VALID for each in self.judgements)


@dataclass(frozen=True, slots=True)
class Help:
    """The limits that one column misses in one row, and their remedies."""

    column: int
    circumstance: str  # "if the network is slow"
    misses: list[Judgement]
    remedies: list[Remedy]
    tried: int  # the number of changes
    remark: str = ""  # a sentence in the place of a remedy


@dataclass(slots=True)
class Column:
    """One design with one combination of settings."""

    family: Family
    title: str
    system: str
    size: str  # "5 nodes in 3 zones"
    cluster: str
    clients: str
    settings: str
    basis: str  # what a model rests on
    sizes: list[int | None]  # the nodes, N, W and R
    limits: list[Limit]
    accepted: list[Risk]
    unused: list[str]  # the expectations that limit no harm
    # Our protocols and models state all that they guarantee, whereas another system may omit some.
    origin: Literal["built-in", "database", "user"]
    command: str  # the failover or conflict report with only this column
    has_health_checks: bool  # its clients route around a node that hangs or is slow
    designs: list[Design] = field(default_factory=list)
    is_linearizable: bool = False  # by its guarantees
    has_regions: bool = False


@dataclass(slots=True)
class Case:
    """One fault at one target of one column's cluster."""

    id: str  # "crash.leader"
    column: int
    fault: Fault
    target: str  # as a reader knows it: "the leader", "n2", "Tokyo"
    rate_per_s: float | None  # of its whole runs; None in a closed loop
    margin: float  # the factor by which its interruption must stay below a limit
    reduced_rate_per_s: float = 0  # of its runs that have a reduced rate
    sampled_rate_per_s: float = 0  # at which the interruption is sampled; 0: the setup's own
    refusal: str = ""  # why it cannot run, as a clause that can follow "because"
    runs: list[Run] = field(default_factory=list)
    same_as: str = ""  # the id of a case with the same experiment, whose runs it shares
    writing: Writing | None = None  # if it tests a way of writing
    topic: str = ""  # what the overview tests with it, if its fault does not say that

    @property
    def label(self) -> str:
        """Its name among the cases of its column, such as "node crashes: the leader"."""
        if self.topic:
            return self.topic
        if self.writing:
            return f"{lower_first(self.writing.way.label)}: {self.writing.load}"
        return ": ".join(filter(None, [self.fault.label.lower(), self.target]))

    def add(self, run: Run) -> None:
        """Add a run. Runs finish in any order, but the attempts of one seed keep theirs."""
        self.runs.append(run)
        self.runs.sort(key=lambda r: (r.is_simulated, not r.steady_ns, not r.is_reduced, r.seed))

    def other_rate_per_s(self, job: Job) -> float:
        """Return the rate of a run, or 0 if it has that of the user."""
        if job.is_reduced:
            return self.reduced_rate_per_s
        return 0 if job.steady_ns else self.sampled_rate_per_s

    @property
    def is_control(self) -> bool:
        return self.fault.effect is Effect.NONE and not (self.writing or self.topic)


@dataclass(slots=True)
class Report:
    """A report, with the runs that have finished so far."""

    name: str  # that of its suite file, such as "failover"
    command: str
    options: dict[str, Any]  # the fields of ``RunOptions`` with which it can be resumed
    inputs: dict[str, str]  # see ``digest_with_software``
    version: str
    started_unix_ns: int
    columns: list[Column]
    cases: list[Case]
    is_simulated: bool  # the page shows only simulated runs, or else only measured ones
    unused: list[str]  # sentences on the parts of the setup file that are not used
    defaults: list[str]  # the settings that the report added
    has_updates: bool
    has_closed_loop: bool
    has_one_setup: bool  # the user gave no list of values and no variants, so sections can follow
    warnings: list[str] = field(default_factory=list)  # on the execution
    missing: int = 0  # runs that failed, have not finished, or found the machine too busy
    was_too_busy: bool = False
    examples: list[Example] = field(default_factory=list)
    help: list[Help] = field(default_factory=list)  # of the failover report
    has_all_faults: bool = True  # the user has not chosen some
    source: str = ""  # the name of the setup file, without its folder
    could_have_updates: bool = False  # it has none, but would with ``read_before_write``
    # For the rows that a model refuses: each command that runs them on our protocol, and its label.
    alternatives: dict[str, str] = field(default_factory=dict)
    has_sections: bool = False  # ``suite.json`` has the sections of the full report
    format: int = FORMAT

    def shown_runs(self, case: Case) -> list[Run]:
        owner = next(each for each in self.cases if each.id == (case.same_as or case.id))
        return [run for run in owner.runs if run.is_simulated == self.is_simulated]

    @property
    def is_preliminary(self) -> bool:
        """Whether runs are missing, although every cell has its figures."""

        def has_figures(case: Case) -> bool:
            kinds = {run.steady_ns > 0 for run in self.shown_runs(case)}
            needs_sample = case.sampled_rate_per_s and case.fault.effect is not Effect.NONE
            return kinds >= ({True, False} if needs_sample else {True})

        return self.missing > 0 and all(case.refusal or has_figures(case) for case in self.cases)
