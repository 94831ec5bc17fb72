"""The data of a failover report: its columns, its cases, and the figures of each run.

``failover.json`` stores these records, so the page can be printed again without any history.
"""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Literal, NamedTuple

from replication.analysis.records.guarantees import Guarantees
from replication.checker.findings import Verdict
from replication.protocol import Family

FORMAT = 1
TITLE = "Failover report"
Scope = Literal["node", "zone", "region"]


class Effect(StrEnum):
    """What a fault does to its target."""

    NONE = "control"
    CRASH = "crash"
    HANG = "pause"
    SLOW = "slow"
    RESTART = "restart"
    PARTITION = "isolation"


@dataclass(frozen=True, slots=True)
class Fault:
    """A kind of fault, which has one row of the table."""

    effect: Effect
    scope: Scope = "node"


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


@dataclass(frozen=True, slots=True)
class Judgement:
    """Whether a run met a limit."""

    limit: Limit
    verdict: Verdict
    value: float | None = None  # of the metric
    figure: str = ""  # that value as text
    reason: str = ""  # why the verdict is unknown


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
    is_due_to_client: bool  # only requests to a failed or unreachable node failed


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


@dataclass(frozen=True, slots=True)
class Failover:
    """The steps by which a leader was replaced, in ns since the fault."""

    steps_ns: dict[str, int]  # by ``StepName``
    has_rejoined: bool  # the old leader came back as a follower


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


@dataclass(slots=True)
class Case:
    """One fault at one target of one column's cluster."""

    id: str  # "crash.leader"
    column: int
    fault: Fault
    target: str  # as a reader knows it: "the leader", "n2", "Tokyo"
    sampled_rate_per_s: float = 0  # at which the interruption is sampled; 0: the setup's own
    refusal: str = ""  # why it cannot run, as a clause that can follow "because"
    runs: list[Run] = field(default_factory=list)


@dataclass(slots=True)
class Report:
    """A failover report, with the runs that have finished so far."""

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
    warnings: list[str] = field(default_factory=list)  # on the execution
    missing: int = 0  # runs that failed, have not finished, or found the machine too busy
    was_too_busy: bool = False
    has_sections: bool = False  # ``suite.json`` has the sections of the full report
    format: int = FORMAT

    def shown_runs(self, case: Case) -> list[Run]:
        return [run for run in case.runs if run.is_simulated == self.is_simulated]
