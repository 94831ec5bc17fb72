"""Finds outages: intervals in which requests were scheduled but none of them was served.

A request is *served* if it is acknowledged, or if it is a compare-and-set that found another value.
An interval between two served requests is an outage if all of the following hold:

1. It is at least as long as the *resolution* of the workload: four mean inter-arrival times, the
   normal latency of the slowest region, and 50 ms, whichever is longest.
2. A request that was due in it failed, or exceeded the normal latency of its region.
3. It is not a random run of failures in a partially available cluster. A leader election in the
   interval rules that out, and so does a closed loop whose clients were all blocked. Otherwise so
   many unserved requests in a row must have a probability below 10^-5, given how many of the
   neighbouring requests failed or were similarly slow.

An outage ends with the next served request. It begins between the last served request and the first
unserved one: at the injection of a fault if there was one, so that it does not depend on when the
next request happened to arrive. If the workload ends first, the outage is *open*, and its duration
is a lower bound.
"""

from dataclasses import dataclass, replace

import numpy as np

from replication.analysis.metrics.leadership import role_history
from replication.checker.view import Mask, Times, View
from replication.errors import Conflict

RESOLUTION_NS_MIN = 50_000_000  # shorter stalls are common on a healthy machine
RESOLUTION_ARRIVALS = 4
NORMAL_LATENCY_FACTOR = 1.5  # times the 90th percentile
BASELINE_REQUESTS_MIN = 10
NEIGHBOURS = 30  # on each side of an interval
UNSERVED_FRACTION_MAX = 0.75  # so 41 unserved requests in a row are always an outage
COINCIDENCE_MAX = 1e-5


@dataclass(frozen=True, slots=True)
class Outage:
    start_ns: int
    end_ns: int
    is_open: bool = False  # it had not ended when the workload did

    @property
    def duration_ns(self) -> int:
        return self.end_ns - self.start_ns


def normal_latency_ns(view: View) -> Times:
    """Return, for each request in ``view.columns``, the highest latency that counts as normal.

    The limit is 1.5 times the 90th percentile latency of the acknowledged requests of the same kind
    and region before the first fault. If there were fewer than ten such requests, those after the
    faults count too, and if these are still too few, all that did not wait for a fault to
    end. Call this through ``View.cached``.
    """
    requests, regions = view.columns, view.history.regions
    latency_ns = requests.complete - requests.intended
    healthy = requests.ok.copy()
    if view.faults:
        healthy &= requests.complete < view.faults[0].start_ns
    undisturbed, unblocked = requests.ok.copy(), requests.ok.copy()
    for fault in view.faults:
        undisturbed &= (requests.complete < fault.start_ns) | (requests.intended > fault.end_ns)
        unblocked &= (requests.complete <= fault.end_ns) | (requests.intended > fault.end_ns)
    normal_ns = np.zeros(len(latency_ns), dtype=np.int64)
    for region in {regions.get(client) for client in requests.clients}:
        local = requests.client_mask(
            client for client in requests.clients if regions.get(client) == region
        )
        for group in (local & requests.write, local & ~requests.write):
            for selected in (healthy, undisturbed, unblocked):
                baseline = group & selected
                if np.count_nonzero(baseline) >= BASELINE_REQUESTS_MIN:
                    break
            if baseline.any():
                p90_ns = np.percentile(latency_ns[baseline], 90, method="inverted_cdf")
                normal_ns[group] = int(NORMAL_LATENCY_FACTOR * p90_ns)
    return normal_ns


def shortest_detectable_outage_ns(view: View, selected: Mask, start_ns: int, end_ns: int) -> int:
    """Return the duration of the shortest outage that the ``selected`` requests can detect."""
    count = max(1, int(np.count_nonzero(selected)))
    return max(
        RESOLUTION_NS_MIN,
        RESOLUTION_ARRIVALS * (end_ns - start_ns) // count,
        int(view.cached(normal_latency_ns)[selected].max(initial=0) / NORMAL_LATENCY_FACTOR),
    )


def find_outages(view: View, selected: Mask, start_ns: int, end_ns: int) -> list[Outage]:
    """Return the outages of the ``selected`` requests in an interval, in order of time."""
    if not selected.any():
        return []
    shortest_ns = shortest_detectable_outage_ns(view, selected, start_ns, end_ns)
    requests = _OutageDetector(view, selected)
    in_time = requests.served & (requests.complete <= end_ns)
    last_served_ns = int(requests.complete[in_time].max(initial=start_ns))
    ends_with_load = end_ns >= view.history.load_end_ns
    # No request was waiting after the last completion.
    end_ns = max(start_ns, min(end_ns, int(requests.complete.max())))
    edges = np.concatenate(([start_ns], requests.complete[requests.served], [end_ns]))
    edges = np.sort(np.clip(edges, start_ns, end_ns))
    long_gaps = np.flatnonzero(np.diff(edges) >= shortest_ns)
    candidates = (
        requests.outage_between(int(edges[gap]), int(edges[gap + 1])) for gap in long_gaps
    )
    return [
        replace(outage, is_open=ends_with_load and outage.end_ns > last_served_ns)
        for outage in candidates
        if outage and outage.duration_ns >= shortest_ns
    ]


def load_outages(view: View) -> dict[str, list[Outage]]:
    """Return the outages of "reads" and of "writes". Call this through ``View.cached``."""
    history, requests = view.history, view.columns
    return {
        kind: find_outages(
            view, requests.measured & among, history.measure_start_ns, history.load_end_ns
        )
        for kind, among in (("reads", ~requests.write), ("writes", requests.write))
    }


def served_mask(view: View) -> Mask:
    """Return which requests in ``view.columns`` were served. Call this through ``View.cached``."""
    requests = view.columns
    compared = (operation.error == Conflict.__name__ for operation in requests.operations)
    return requests.ok | np.fromiter(compared, dtype=np.bool_, count=len(requests.ok))


class _OutageDetector:
    """A selection of requests, sorted by scheduled start time, in which outages are searched."""

    def __init__(self, view: View, selected: Mask) -> None:
        columns = view.columns
        order = np.flatnonzero(selected)
        order = order[np.argsort(columns.intended[order], kind="stable")]
        self._view = view
        self._due = columns.intended[order]
        self._normal_ns = view.cached(normal_latency_ns)[order]
        self._clients = np.unique(columns.client[order])
        self.complete = columns.complete[order]
        self.served = view.cached(served_mask)[order]

    def outage_between(self, last_served_ns: int, next_served_ns: int) -> Outage | None:
        """Return the outage between two served requests, None if there was none."""
        deadline = self._due + self._normal_ns
        unserved = np.flatnonzero(
            (deadline >= last_served_ns)
            & (self.complete > last_served_ns)
            & (np.where(self.served, deadline, self._due) < next_served_ns)
        )
        if not len(unserved):
            return None
        start_ns = self._start_ns(last_served_ns, int(unserved[0]))
        outage = Outage(start_ns, next_served_ns)
        confirmed = (
            self._has_election(outage)
            or self._blocks_all_clients(outage)
            or self._coincidence_probability(unserved, outage) < COINCIDENCE_MAX
        )
        return outage if confirmed else None

    def _start_ns(self, last_served_ns: int, first_unserved: int) -> int:
        due_ns = int(self._due[first_unserved])
        # Responses that are in flight at the injection still arrive.
        earliest_ns = last_served_ns - int(self._normal_ns.max())
        latest_ns = due_ns + int(self._normal_ns[first_unserved])
        injections = (window.start_ns for window in self._view.faults)
        causes = [at_ns for at_ns in injections if earliest_ns <= at_ns <= latest_ns]
        return max(last_served_ns, max(causes, default=due_ns))

    def _has_election(self, outage: Outage) -> bool:
        history = self._view.history
        return history.promises.has_leader and any(
            outage.start_ns < election.at_ns <= outage.end_ns + history.polled_every_ns
            for election in self._view.cached(role_history).elections()
        )

    def _blocks_all_clients(self, outage: Outage) -> bool:
        """Return whether all clients of a closed-loop workload waited or failed in the outage."""
        if not self._view.history.closed_loop:
            return False
        columns, middle_ns = self._view.columns, (outage.start_ns + outage.end_ns) // 2
        waiting = (columns.intended <= middle_ns) & (columns.complete >= middle_ns)
        failed = ~columns.ok & (columns.complete > outage.start_ns)
        failed &= columns.intended < outage.end_ns
        return bool(np.isin(self._clients, columns.client[waiting | failed]).all())

    def _coincidence_probability(self, unserved: Times, outage: Outage) -> float:
        """Return the probability that this many consecutive requests went unserved by chance.

        It is estimated from the failure rate of the requests just before and after the outage.
        """
        first, following = int(unserved[0]), int(np.searchsorted(self._due, outage.end_ns))
        probabilities = []
        for side in (
            slice(max(0, first - NEIGHBOURS), first),
            slice(following, following + NEIGHBOURS),
        ):
            limit_ns = np.maximum(self._normal_ns[side], outage.duration_ns // 2)
            failed = ~self.served[side] | (self.complete[side] - self._due[side] > limit_ns)
            if len(failed):
                # Laplace's rule of succession, applied to one request after the other.
                run = np.arange(len(unserved))
                odds = (np.count_nonzero(failed) + 1 + run) / (len(failed) + 2 + run)
                probabilities.append(float(np.prod(np.minimum(odds, UNSERVED_FRACTION_MAX))))
        return max(probabilities, default=0.0)
