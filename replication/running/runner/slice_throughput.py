"""The throughput and the latencies of the slices of a closed loop, from their operations.

A saturated node answers in large batches, so the number of answers within a fixed time depends on
where the batches fall. Nothing here counts them that way.
"""

from collections.abc import Sequence
from math import inf

from replication.history import Operation
from replication.history.load_slices import LoadSlice
from replication.protocol import SECOND_NS
from replication.running.runner.load_metering import latency_ns, nearest_rank_ns


def summarise_slice(
    in_flight: int, operations: Sequence[Operation], start_ns: int, end_ns: int
) -> LoadSlice:
    """Return the slice that started ``operations`` between two times.

    It lasts until its last answer. The wait for a timeout does not count.
    """
    times_ns = _answer_times_ns(operations)
    duration_ns = max([end_ns, *times_ns]) - start_ns
    return _make_slice(in_flight, operations, len(times_ns) * SECOND_NS / duration_ns)


def split_into_slices(
    numbers_in_flight: Sequence[int], operations: Sequence[Operation], start_ns: int, length_ns: int
) -> list[LoadSlice]:
    """Return consecutive slices of a load without pauses, one for each of ``numbers_in_flight``.

    A request belongs to the slice in which it began. For the throughput, an answered one is divided
    among the slices by the time that it spent in each.
    """
    count = len(numbers_in_flight)
    begun: list[list[Operation]] = [[] for _ in range(count)]
    answers = [0.0] * count
    for operation in operations:
        begin_ns, duration_ns = operation.intended_ns - start_ns, max(latency_ns(operation), 1)
        first = begin_ns // length_ns
        if 0 <= first < count:
            begun[first].append(operation)
        if duration_ns == inf:
            continue
        end_ns = begin_ns + int(duration_ns)
        for number in range(max(first, 0), min(end_ns // length_ns + 1, count)):
            overlap_ns = min(end_ns, (number + 1) * length_ns) - max(begin_ns, number * length_ns)
            answers[number] += overlap_ns / duration_ns
    return [
        _make_slice(in_flight, own, answered * SECOND_NS / length_ns)
        for in_flight, own, answered in zip(numbers_in_flight, begun, answers, strict=True)
    ]


def _answer_times_ns(operations: Sequence[Operation]) -> list[float]:
    times_ns = (operation.intended_ns + latency_ns(operation) for operation in operations)
    return [time_ns for time_ns in times_ns if time_ns != inf]


def _make_slice(
    in_flight: int, operations: Sequence[Operation], throughput_per_s: float
) -> LoadSlice:
    latencies_ns = sorted(map(latency_ns, operations))
    return LoadSlice(
        in_flight=in_flight,
        throughput_per_s=throughput_per_s,
        requests=len(operations),
        failed=latencies_ns.count(inf),
        p50_ns=nearest_rank_ns(latencies_ns, 50),
        p99_ns=nearest_rank_ns(latencies_ns, 99),
    )


class RecentThroughput:
    """The throughput of a running load in the later half of its time, from answer to answer.

    More requests in flight give larger batches, and so more throughput. If the number in flight
    followed each slice, it would carry one slice's noise into the next ones.
    """

    def __init__(self, operations: Sequence[Operation], start_ns: int) -> None:
        """The load appends its finished operations to ``operations``."""
        self._operations = operations
        self._position = len(operations)
        # At each sample: the number of answers so far, and the time of the last.
        self._totals: list[tuple[int, float]] = [(0, start_ns)]

    def sample(self) -> float | None:
        """Return the answers per second, or None without any. Call it at equal intervals."""
        times_ns = _answer_times_ns(self._operations[self._position :])
        self._position = len(self._operations)
        earlier_count, earlier_ns = self._totals[len(self._totals) // 2]
        count, last_ns = self._totals[-1]
        count, last_ns = count + len(times_ns), max(times_ns, default=last_ns)
        self._totals.append((count, last_ns))
        if last_ns == earlier_ns:
            return None
        return (count - earlier_count) * SECOND_NS / (last_ns - earlier_ns)
