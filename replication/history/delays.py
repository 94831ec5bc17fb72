"""Measures the one-way delay of each leg (stage) of a quorum operation.

The delays are the input of the probabilistically bounded staleness model (PBS,
``analysis.metrics.data.staleness``).

Nodes send each other probes: small messages that only collect a timestamp at each stage. Both ends
of a probe use one clock: the virtual clock of a simulation, or the machine's monotonic clock, which
all processes of a run share.

A busy node handles queued replica writes and reads in arrival order. So the legs that race each
other (``write``, ``read`` and ``forward``) end when the message is sent to the node's queue;
``queue`` is the remaining delay.

A replica acknowledges a write once it is on disk, and so does the coordinator for its local copy:
``own`` is the duration of that local write, from when the write was sent to the other replicas.
"""

from collections.abc import Iterable, Mapping, Sequence
from math import inf

from replication.history import History
from replication.v1 import peer_pb2

Spans = Mapping[str, Sequence[tuple[int, int]]]  # leg -> (begin, end) of each delay

SAMPLES_MAX = 4_000  # per leg in a history


def probe_spans_by_leg(
    probes: Iterable[peer_pb2.Probe], zero_ns: int = 0
) -> dict[str, list[tuple[int, int]]]:
    """Return the (begin, end) that the probes measured for each leg, in ns after ``zero_ns``."""
    spans: dict[str, list[tuple[int, int]]] = {}
    for probe in sorted(probes, key=lambda probe: probe.taken_ns):
        decided, left, sent, taken = probe.decided_ns, probe.left_ns, probe.sent_ns, probe.taken_ns
        synced = probe.sync_begin_ns, probe.sync_end_ns
        for leg, begin, end in (
            ("write", left, sent),
            ("acknowledgement", decided - (synced[1] - synced[0]), taken),
            ("read", decided, sent),
            ("response", decided, taken),
            ("forward", decided, sent),
            ("backward", left, taken),
            ("own", *synced),
            ("queue", sent, taken),
        ):
            spans.setdefault(leg, []).append((begin - zero_ns, end - zero_ns))
    return spans


def fault_windows(history: History) -> list[tuple[int, int]]:
    """Return the (begin, end) times of every injected fault, in nanoseconds.

    A fault that was never healed lasts until ``history.heal_ns``. The window of a link fault runs
    from the earliest moment at which a node may have applied the fault until the last node reports
    its end. It is thus wider than the interval that is used to assess the fault.
    """
    injections = sorted(
        fault.injected_ns for fault in history.faults if fault.injected_ns is not None
    )
    link_changes = [
        event.time_ns for event in history.events if event.name == "link_faults_changed"
    ]
    windows = []
    for fault in history.faults:
        if fault.injected_ns is not None:
            end_ns = history.heal_ns if fault.healed_ns is None else fault.healed_ns
            following = min((at_ns for at_ns in injections if at_ns > end_ns), default=inf)
            late = [at_ns for at_ns in link_changes if end_ns < at_ns < following]
            windows.append((min(fault.planned_ns, fault.injected_ns), max([end_ns, *late])))
    return windows


def delays_outside_windows(
    spans: Spans, windows: Sequence[tuple[float, float]]
) -> dict[str, list[int]]:
    """Return the durations of the spans that overlap none of ``windows``, in nanoseconds.

    Legs that have no span left are omitted, and long lists are evenly downsampled.
    """
    delays = {
        leg: [
            end_ns - begin_ns
            for begin_ns, end_ns in leg_spans
            if not any(begin_ns <= last and first <= end_ns for first, last in windows)
        ]
        for leg, leg_spans in spans.items()
    }
    return {
        leg: samples[:: 1 + len(samples) // SAMPLES_MAX]
        for leg, samples in delays.items()
        if samples
    }


def excluded_windows(history: History) -> list[tuple[float, float]]:
    """Return the intervals whose delays don't count: faults, and before and after the workload."""
    return [(-inf, history.load_start_ns), *fault_windows(history), (history.load_end_ns, inf)]
