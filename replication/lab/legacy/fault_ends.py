"""The requests in flight at the end of a fault, as ``metric_definitions`` 6 classified them.

A request that was due during a crash, pause or partition, and was acknowledged after it, is *late*.
The success rate and the latency left out the *undecided* requests.
"""

import numpy as np

from replication.analysis.metrics.availability.leadership import disables_nodes
from replication.analysis.metrics.availability.normal_latency import normal_latency_ns
from replication.checker.view import FaultWindow, Mask, Times, View, end_ns
from replication.history import FaultRecord, Operation


def classify_fault_ends(view: View) -> tuple[Mask, Mask]:
    """Return the late and the undecided requests. Overlapping faults count as one."""
    requests = view.columns
    is_slow = requests.complete - requests.intended > view.history.slow_request_ns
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
        slowed_ns = _slowed_latency_ns(view, steady & requests.ok & ~crossing)
        undecided |= crossing & (waited_ns <= slowed_ns)
        for position in np.flatnonzero(crossing & ~undecided):
            undecided[position] = _bypassed_faults(view, requests.operations[position])
    return late, undecided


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


def _bypassed_faults(view: View, request: Operation) -> bool:
    """Return whether a request had a quorum without any fault's healing.

    A write that was sent only after the healing may have waited for its read.
    """
    healed = [
        window.fault
        for window in view.faults
        if request.invoke_ns < window.end_ns < end_ns(request) and disables_nodes(window.fault)
    ]
    return bool(request.replicas and healed) and all(_bypassed(request, each) for each in healed)


def _bypassed(request: Operation, fault: FaultRecord) -> bool:
    quorum = {request.node, *request.replicas}
    if fault.takes_down:
        return quorum.isdisjoint(fault.nodes)
    # The client may have waited for a silent node, and tried another one only on its answer.
    contacted = quorum | {request.first_node or request.node}
    if fault.sides:
        return any({request.client, *contacted} <= {*side} for side in fault.sides)
    return contacted.isdisjoint(fault.nodes)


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
