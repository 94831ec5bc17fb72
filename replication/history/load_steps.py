"""What a run records of a search for the capacity: its latency objective and its steps of load."""

from dataclasses import dataclass, field

# A search has found no capacity if it confirms less than this fraction of a rate that it has met.
CONFIRMED_FRACTION_MIN = 0.85


@dataclass(frozen=True, slots=True)
class LatencyObjective:
    """A bound on a percentile of the latency of all requests. A failed request exceeds it."""

    percentile: float  # from 50 to below 100
    bound_ns: int  # the percentile must be lower

    @property
    def percentile_name(self) -> str:
        """The short name of the percentile, such as "p99"."""
        return f"p{self.percentile:g}"


@dataclass(slots=True)
class StepUsage:
    """How busy each resource was during a step. A field that was not measured is empty."""

    generator_cores: float = 0.0  # CPU use of the load generator, or of its proxy if that is more
    send_lag_ns_p99: int = 0  # 99th percentile of the delay from scheduled to actual start
    postponed: bool = False  # whether the load generator could not offer the step's rate
    queued: int = 0  # requests that waited for their busy client
    node_utilisation: dict[str, float] = field(default_factory=dict)  # node -> used part of its CPU
    machine_utilisation: float | None = None  # used fraction of the cores or of the CPU quota
    sync_ns: int | None = None  # mean duration of a disk sync, on the node where it is longest
    quota_utilisation: float | None = field(default=None, kw_only=True)  # used part of a CPU quota


@dataclass(slots=True)
class LoadStep:
    """One period of an open loop at a fixed rate. A latency is None if that request failed."""

    rate_per_s: float  # offered rate
    measure_start_ns: int  # end of the step's warm-up
    end_ns: int  # time by which all its requests were due
    requests: int  # requests that were due after its warm-up
    failed: int  # those of them that were refused or timed out
    p50_ns: int | None  # median latency
    p99_ns: int | None  # 99th percentile of the latency
    percentile_ns: int | None  # the percentile that the objective bounds
    is_met: bool  # whether the rate was offered and met the objective
    is_warmup: bool = False  # whether it only waited for a fault or a cold cluster to settle
    usage: StepUsage = field(default_factory=StepUsage)  # load on each resource


@dataclass(slots=True)
class CapacitySearch:
    """The steps with which a run looked for the highest rate that meets its objective."""

    objective: LatencyObjective  # what a rate has to meet
    steps: list[LoadStep] = field(default_factory=list)  # finished steps, in time order
    rate_per_s: float | None = None  # confirmed rate; 0: the lowest missed; None: it ended early
