"""The disruption per client: what a fault costs once, until cluster and clients have adapted.

It covers the first *burst* of failed or slow requests in a window. The burst ends when all requests
have been served in time for ``QUIET_NS``, and at least ``QUIET_REQUESTS`` of them. Later failures,
such as those of a plain client, are a lasting cost, so a longer fault adds no downtime. If the
window ends during the burst, the downtime is a lower bound. One stray request is not a burst.

In an open loop, each request stands for the mean time between requests. In a closed loop a waiting
client sends nothing, so each request stands for the time until its client's next one.
"""

from dataclasses import dataclass

import numpy as np

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.checker.view import Mask, Times, View

QUIET_NS = 500_000_000
QUIET_REQUESTS = 30


@dataclass(frozen=True, slots=True)
class Downtime:
    """The mean time for which a client was affected by the first burst."""

    duration_ns: int
    is_open: bool  # the burst had not ended when the window did


def client_downtime(
    view: View, clients: Mask, affected: Mask, start_ns: int, end_ns: int
) -> Downtime:
    """Return the downtime in an interval. The masks select among ``application_requests``.

    ``clients`` are the requests of the clients in question, ``affected`` the failed or slow ones.
    """
    requests, is_closed = view.cached(application_requests), view.history.closed_loop
    begun = requests.due_ns if is_closed else requests.phase_ns
    ended = view.cached(_next_request_times) if is_closed else begun + 1
    inside = np.flatnonzero(clients & (begun < end_ns) & (ended > start_ns))
    inside = inside[np.argsort(begun[inside], kind="stable")]
    ranks = np.flatnonzero(affected[inside])
    if not len(ranks):
        return Downtime(0, is_open=False)
    starts = np.maximum(begun[inside[ranks]], start_ns)
    ends = np.minimum(ended[inside[ranks]], end_ns)
    # The time and the requests between each affected request and the next, or the window's end.
    quiet_ns = np.append(starts[1:], end_ns) - np.maximum.accumulate(ends)
    quiet_requests = np.diff(ranks, append=len(inside)) - 1
    last = np.flatnonzero((quiet_ns >= QUIET_NS) & (quiet_requests >= QUIET_REQUESTS))
    count = int(last[0]) + 1 if len(last) else len(ranks)
    if is_closed:
        waited_ns = int((ends - starts)[:count].sum())
        duration_ns = waited_ns // len(np.unique(view.columns.client[requests.decisive[inside]]))
    else:
        duration_ns = (end_ns - start_ns) * count // len(inside)
    # Without the last affected request, would the burst have ended by the end of the window?
    is_stray = ends[-1] < end_ns and len(inside) > len(ranks)
    if is_stray and len(ranks) > 1:
        quiet_ns, quiet_requests = end_ns - ends[:-1].max(), len(inside) - ranks[-2] - 2
        is_stray = quiet_ns >= QUIET_NS and quiet_requests >= QUIET_REQUESTS
    return Downtime(duration_ns, is_open=not len(last) and not is_stray)


def _next_request_times(view: View) -> Times:
    """Return when the client of each request had its next one due, or else when it completed."""
    requests = view.cached(application_requests)
    client = view.columns.client[requests.decisive]
    order = np.lexsort((requests.due_ns, client))
    has_next = client[order[:-1]] == client[order[1:]]
    times = requests.complete_ns.copy()
    times[order[:-1][has_next]] = requests.due_ns[order[1:][has_next]]
    return times
