"""What a run records of a closed loop that ran in slices."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class LoadSlice:
    """One period with a fixed number of requests in flight. A latency is None if it failed."""

    in_flight: int  # requests that were outstanding at a time
    throughput_per_s: float  # answered requests per second
    requests: int  # requests that were sent
    failed: int  # those of them that were refused or timed out
    p50_ns: int | None  # median latency
    p99_ns: int | None  # 99th percentile of the latency


@dataclass(slots=True)
class SlicedLoad:
    """The slices of a run after its warm-up, and the resources that the measured ones used."""

    measured: list[LoadSlice] = field(default_factory=list)  # in time order
    curve: list[LoadSlice] = field(default_factory=list)  # those with other numbers in flight
    generator_share: float = 0.0  # of one core, used by the load generator or else by its proxy
    node_cpu_s: dict[str, float] = field(default_factory=dict)  # node -> its CPU time
    node_sent_bytes: dict[str, float] = field(default_factory=dict)  # node -> bytes to other nodes
    busiest_cpu_share: float | None = None  # the largest fraction of that CPU time on one node
    busiest_sender_share: float | None = None  # the largest fraction of those bytes from one node
