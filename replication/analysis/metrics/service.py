"""Classifies each request: served or not, its normal latency, and its fate at a fault's end.

Outages, success rates, latencies and recovery times all use these classes. Call the functions
through ``View.cached``; their masks select among ``view.columns``.

A request is *served* if it is acknowledged, or if it is a compare-and-set that found another value.

A request that is due during a crash, pause or partition, and is acknowledged after its end, is
*late*. A late request that was slow, and already overdue when the healing began, was *blocked*: the
system did not serve it during the fault. Otherwise an isolated minority would seem available for
the last ``operation_timeout`` of every partition. Any other late request was only due too close to
the end. It and all requests due after it are *undecided*, because leaving out only the successes
would lower the success rate. A late request that the fault only slowed down is undecided by itself:
it waited no longer than others from its node that succeeded during the fault, or its quorum did not
need the healing.
"""

from dataclasses import dataclass

import numpy as np

from replication.analysis.metrics.leadership import disables_nodes
from replication.analysis.metrics.timeouts import timed_out_mask
from replication.checker.view import NEVER, FaultWindow, Mask, Times, View, end_ns
from replication.errors import Conflict
from replication.history import FaultRecord, Operation
from replication.plan.metrics import SLOW_REQUEST_NS

NORMAL_LATENCY_FACTOR = 1.5  # times the 90th percentile


@dataclass(frozen=True, slots=True)
class RequestClasses:
    """What became of each request, as arrays over ``view.columns``."""

    due_ns: Times  # for the write of an update, that of its read plus the think time
    latency_ns: Times  # from ``due_ns``; until the end of the load if it never completed
    phase_ns: Times  # a request belongs to a fault if start_ns <= phase_ns < end_ns
    served: Mask
    blocked: Mask  # not served, because only a healing released it
    timed_out: Mask  # not served and not refused: its client gave up, or it was blocked
    slow: Mask  # served, but later than the history's threshold


def classify_requests(view: View) -> RequestClasses:
    """Return whether each request was served, and in which phase."""
    requests = view.columns
    due_ns = requests.intended
    cut_off_ns = np.maximum(due_ns, view.history.load_end_ns)
    latency_ns = np.where(requests.complete == NEVER, cut_off_ns, requests.complete) - due_ns
    blocked = view.cached(classify_fault_ends).blocked
    served = view.cached(served_mask) & ~blocked
    timed_out = view.cached(timed_out_mask) | blocked
    slow = served & (latency_ns > SLOW_REQUEST_NS)
    return RequestClasses(due_ns, latency_ns, due_ns, served, blocked, timed_out, slow)


def served_mask(view: View) -> Mask:
    """Return which requests were served."""
    requests = view.columns
    compared = (operation.error == Conflict.__name__ for operation in requests.operations)
    return requests.ok | np.fromiter(compared, dtype=np.bool_, count=len(requests.ok))


def normal_latency_ns(view: View) -> Times:
    """Return, for each request, the highest latency that counts as normal.

    The limit is 1.5 times the 90th percentile latency of the acknowledged requests of the same kind
    and region before the first fault, however few. If there were none, it is based on the median of
    those outside faults, some of which may have waited for a recovery. Without those too, it is
    based on the writes before the fault, of that region or else of all. The last resort is the
    fastest request.
    """
    requests, regions = view.columns, view.history.regions
    latency_ns = requests.complete - requests.intended
    before, outside = requests.ok.copy(), requests.ok.copy()
    for fault in view.faults:
        before &= requests.complete < fault.start_ns
        outside &= (requests.complete < fault.start_ns) | (requests.intended > fault.end_ns)
    normal_ns = np.zeros(len(latency_ns), dtype=np.int64)
    for region in {regions.get(client) for client in requests.clients}:
        local = requests.client_mask(
            client for client in requests.clients if regions.get(client) == region
        )
        for group in (local & requests.write, local & ~requests.write):
            for sample, percentile in (
                (group & before, 90),
                (group & outside, 50),
                (local & requests.write & before, 90),
                (requests.write & before, 100),
                (group & requests.ok, 0),
            ):
                sample_ns = latency_ns[sample]
                if len(sample_ns):
                    usual_ns = np.percentile(sample_ns, percentile, method="inverted_cdf")
                    normal_ns[group] = int(NORMAL_LATENCY_FACTOR * usual_ns)
                    break
    return normal_ns


@dataclass(frozen=True, slots=True)
class FaultEnds:
    """The requests that were in flight when a crash, pause or partition ended."""

    late: Mask
    undecided: Mask

    @property
    def blocked(self) -> Mask:
        return self.late & ~self.undecided


def classify_fault_ends(view: View) -> FaultEnds:
    """Return the late and the undecided requests. Overlapping faults count as one."""
    requests = view.columns
    is_slow = requests.complete - requests.intended > SLOW_REQUEST_NS
    late, undecided = np.zeros_like(requests.ok), np.zeros_like(requests.ok)
    for start_ns, last in _blocking_periods(view):
        inside = (requests.intended >= start_ns) & (requests.intended < last.end_ns)
        crossing = inside & requests.ok & (requests.complete > last.end_ns)
        late |= crossing
        waited_ns = _healing_start_ns(view, last) - requests.intended
        is_overdue = is_slow & (waited_ns > view.cached(normal_latency_ns))
        too_close_ns = int(requests.intended[crossing & ~is_overdue].min(initial=last.end_ns))
        undecided |= inside & (requests.intended >= too_close_ns)
        # Requests of the first half may have waited for a failover.
        steady = inside & (requests.intended >= (start_ns + last.end_ns) // 2)
        in_time = inside & requests.ok & ~crossing
        slowed_ns = _slowed_latency_ns(view, steady & in_time)
        undecided |= crossing & (waited_ns <= slowed_ns)
        for position in np.flatnonzero(crossing & ~undecided):
            request = requests.operations[position]
            is_quorum_known = bool(request.replicas) or _had_quorum(view, request, in_time, last)
            undecided[position] = is_quorum_known and _bypassed_faults(view, request)
    return FaultEnds(late, undecided)


def _slowed_latency_ns(view: View, in_time: Mask) -> Times:
    """Return, for each request, the highest latency of its home node's clients among ``in_time``.

    A fault may slow the clients of a node down without blocking them, as when it sends them to
    another region.
    """
    requests, homes = view.columns, view.history.clients
    latency_ns = requests.complete - requests.intended
    slowed_ns = np.zeros_like(latency_ns)
    for home in {homes.get(client) for client in requests.clients}:
        local = requests.client_mask(each for each in requests.clients if homes.get(each) == home)
        slowed_ns[local] = latency_ns[local & in_time].max(initial=0)
    return slowed_ns


def _had_quorum(view: View, request: Operation, in_time: Mask, window: FaultWindow) -> bool:
    """Return whether a request, whose response lists no replicas, reached a node that could serve.

    If every node has every key, another request that was served ``in_time`` on its side shows
    that. This one may still have waited for an affected node's write of its key.
    """
    promises, requests = view.history.promises, view.columns
    if promises.has_leader or promises.n or (request.turned_ns or 0) > window.end_ns:
        return False
    in_flight = (requests.invoke < window.end_ns) & (requests.complete > window.end_ns)
    for position in np.flatnonzero(in_flight & requests.write):
        write = requests.operations[position]
        if write.key == request.key and write.node in window.fault.nodes:
            return False
    alike = np.flatnonzero(in_time & (requests.write == request.kind.is_write))
    side = next((side for side in window.fault.sides if request.node in side), view.history.nodes)
    return any(requests.operations[position].node in side for position in alike)


def _bypassed_faults(view: View, request: Operation) -> bool:
    """Return whether a request had a quorum without any fault's healing.

    A write that was sent only after the healing may have waited for its read.
    """
    healed = [
        window.fault
        for window in view.faults
        if request.invoke_ns < window.end_ns < end_ns(request) and disables_nodes(window.fault)
    ]
    return bool(healed) and all(_bypassed(request, each) for each in healed)


def _bypassed(request: Operation, fault: FaultRecord) -> bool:
    quorum = {request.node, *request.replicas}
    if fault.takes_down:
        return quorum.isdisjoint(fault.nodes)
    # The client may have waited for a silent node, and tried another one only on its answer.
    contacted = quorum | {request.first_node or request.node}
    if fault.sides:
        return any({request.client, *contacted} <= {*side} for side in fault.sides)
    return contacted.isdisjoint(fault.nodes)


def success_rate(view: View, selected: Mask) -> float | None:
    """Return the fraction of the decided requests that were acknowledged, and were not late."""
    ends = view.cached(classify_fault_ends)
    decided = selected & ~ends.undecided
    count = int(np.count_nonzero(decided))
    return int(np.count_nonzero(decided & view.columns.ok & ~ends.late)) / count if count else None


def _blocking_periods(view: View) -> list[tuple[int, FaultWindow]]:
    """Return the start of each period of overlapping faults, and the fault that ends it."""
    periods: list[tuple[int, FaultWindow]] = []
    for window in sorted(view.faults, key=lambda window: window.start_ns):
        if not disables_nodes(window.fault):
            continue
        if not periods or window.start_ns > periods[-1][1].end_ns:
            periods.append((window.start_ns, window))
        elif window.end_ns > periods[-1][1].end_ns:
            periods[-1] = periods[-1][0], window
    return periods


def _healing_start_ns(view: View, window: FaultWindow) -> int:
    """Return when the first of the fault's nodes was back; the fault ends when all of them are."""
    restarts_ns = [
        event.time_ns
        for event in view.events_named("node_started")
        if event.node in window.fault.nodes and window.start_ns < event.time_ns <= window.end_ns
    ]
    return min(restarts_ns) if restarts_ns and window.fault.takes_down else window.end_ns
