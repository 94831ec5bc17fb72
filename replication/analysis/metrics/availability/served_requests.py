"""The one rule that says whether a request was served, and in which phase of the run.

A request is *served* if it is acknowledged, or if it is a compare-and-set that found another value.
It belongs to the phase in which it was due. There is an exception at each edge of a fault:

- A request that is in flight at an injection belongs to that fault if it fails or is *delayed*:
  50 ms slower than any before the faults. One that an earlier fault had delayed stays there.
- A request that is answered after a healing began, and took longer than was usual in the fault, was
  not served during the fault. If it was overdue when the healing began, it is *blocked*.
  Otherwise it belongs to the following phase.

A request has *failed* if its client got an error or a timeout, so a blocked one has not.

``application_requests`` applies this rule to a history.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from replication.analysis.metrics.availability.fault_ends import find_healings
from replication.checker.view import NEVER, Mask, Times, View
from replication.history import FaultRecord

DELAY_NS_MIN = 50_000_000
USUAL_LATENCY_FACTOR = 2  # times the slowest similar request in the second half of the fault


@dataclass(frozen=True, slots=True)
class RequestTimes:
    """What the rule needs to know about some requests, as parallel arrays."""

    due_ns: Times
    complete_ns: Times  # NEVER if the run ended first
    latency_ns: Times
    answered: Mask
    write: Mask
    measured: Mask
    positions: Times  # in ``view.columns``, of an operation of the same client


def place_in_phases(view: View, requests: RequestTimes) -> tuple[Times, Mask]:
    """Return the instant that decides each request's phase, and which requests were served."""
    history, limits_ns = view.history, _healthy_limits_ns(view, requests)
    phase_ns = _apply_injections(view, requests, limits_ns)
    # The write of an update can be due in the warm-up, and its retry after the load.
    under_load_ns = np.clip(phase_ns, view.measure_start_ns, history.load_end_ns - 1)
    phase_ns, served = _apply_healings(view, requests, under_load_ns, limits_ns)
    return np.where(requests.measured, phase_ns, requests.due_ns), served


def answered_mask(view: View) -> Mask:
    """Return which operations got a result at any time. They were either served or blocked."""
    requests = view.columns
    compared = (operation.is_refused_conflict for operation in requests.operations)
    return requests.ok | np.fromiter(compared, dtype=np.bool_, count=len(requests.ok))


def _healthy_limits_ns(view: View, requests: RequestTimes) -> Times:
    """Return the latency above which each request is delayed.

    Without a request of its kind before the first fault, that is the history's slow threshold.
    """
    first_ns = view.faults[0].start_ns if view.faults else NEVER
    healthy = requests.measured & requests.answered & (requests.complete_ns < first_ns)
    limits_ns = np.full_like(requests.due_ns, view.history.slow_request_ns)
    for of_kind in (requests.write, ~requests.write):
        latencies_ns = requests.latency_ns[healthy & of_kind]
        if len(latencies_ns):
            limits_ns[of_kind] = latencies_ns.max() + DELAY_NS_MIN
    return limits_ns


def _apply_injections(view: View, requests: RequestTimes, limits_ns: Times) -> Times:
    """Return when each request was due, or else the injection that affected it in flight."""
    phase_ns = requests.due_ns.copy()
    affected = ~requests.answered | (requests.latency_ns > limits_ns)
    in_earlier_fault = np.zeros_like(affected)
    for fault in view.faults:
        in_flight = (requests.due_ns < fault.start_ns) & (requests.complete_ns >= fault.start_ns)
        was_delayed = fault.start_ns - requests.due_ns > limits_ns
        phase_ns[in_flight & affected & ~(was_delayed & in_earlier_fault)] = fault.start_ns
        in_earlier_fault |= (phase_ns >= fault.start_ns) & (phase_ns < fault.end_ns)
    return phase_ns


def _apply_healings(
    view: View, requests: RequestTimes, phase_ns: Times, limits_ns: Times
) -> tuple[Times, Mask]:
    """Return the instants and the served requests, once the end of each fault is considered.

    For example, writes take 3 ms in a fault that ends at 4 s, and two are answered at 4.1 s. The
    one that was due at 3 s is blocked. The one that was due at 3.99 s moves to the next phase.
    """
    history, complete_ns, latency_ns = view.history, requests.complete_ns, requests.latency_ns
    phase_ns, served = phase_ns.copy(), requests.answered.copy()
    for healing in find_healings(view):
        earlier = [fault for fault in view.faults if fault.start_ns < healing.start_ns]
        # A healing that has waited for the last request cannot have released it.
        if not earlier or not (complete_ns > healing.start_ns).any():
            continue
        # Requests of the first half may have waited for a failover.
        middle_ns = (earlier[-1].start_ns + min(healing.start_ns, history.load_end_ns)) // 2
        second_half = (complete_ns >= middle_ns) & (complete_ns < healing.start_ns)
        pending = served & (phase_ns < healing.end_ns) & (complete_ns >= healing.start_ns)
        waited_ns = healing.start_ns - requests.due_ns
        for similar in _similar_requests(view, requests, healing.start_ns):
            slowest_ns = latency_ns[similar & served & second_half].max(initial=0)
            usual_ns = USUAL_LATENCY_FACTOR * slowest_ns
            released = similar & pending & (latency_ns > usual_ns)
            overdue = waited_ns > np.maximum(usual_ns, limits_ns)
            served[released & overdue] = False
            if healing.end_ns < history.load_end_ns:
                phase_ns[released & ~overdue] = healing.end_ns
            elif not slowest_ns and (similar & ~served & (complete_ns >= middle_ns)).any():
                # No phase follows, so they count like the similar requests, which all failed.
                served[released] = False
    return phase_ns, served


def _similar_requests(view: View, requests: RequestTimes, at_ns: int) -> list[Mask]:
    """Divide the requests into reads and writes, and by the sides of the partitions at a time."""
    sides = []
    for window in view.faults:
        if window.overlaps(at_ns, at_ns):
            sides += [{*side_clients(view, window.fault, side)} for side in window.fault.sides]
    groups: dict[tuple[bool, ...], list[str]] = {}
    for client in view.columns.clients:
        groups.setdefault(tuple(client in side for side in sides), []).append(client)
    masks = []
    for clients in groups.values():
        of_group = view.columns.client_mask(clients)[requests.positions]
        masks += [of_group & requests.write, of_group & ~requests.write]
    return masks


def side_clients(view: View, fault: FaultRecord, side: Sequence[str]) -> list[str]:
    """Return the clients on one side of a network partition.

    If the fault does not list any clients, each client is on the side of its home node.
    """
    homes = view.history.clients
    named = any(name in homes for members in fault.sides for name in members)
    return [name for name in view.columns.clients if (name if named else homes.get(name)) in side]
