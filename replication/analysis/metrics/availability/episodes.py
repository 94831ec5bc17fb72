"""Says for how long requests suffered a harm, such as a failure, and which fraction of them did.

An *episode* lasts from when an affected request was due until the request after its last affected
one was. Unaffected requests in between belong to it, so a crash that fails the writes of some keys
is one episode at any request rate. They divide it only if

- they are too many to be chance, if the episode's affected requests were spread at random, or
- they are at least ``STRAY_GAP_MIN``, and either a fault was injected among them, or the episode
  has too few affected requests to show a rate.

A client of a closed loop sends nothing while it waits, so there an episode includes that wait.
"""

from dataclasses import dataclass
from math import exp, lgamma

import numpy as np

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.records.impacts import AffectedRequests
from replication.checker.view import Mask, Times, View

CHANCE_MAX = 1e-3  # that a steady rate of failures has so long a gap
ENDED_CHANCE_MAX = 0.01  # that an episode goes on, although the last requests were unaffected
RATE_REQUESTS_MIN = 5
STRAY_GAP_MIN = 30


@dataclass(slots=True)
class _Episode:
    first: int  # the position of its first affected request, in order of due time
    last: int  # that of its last request
    count: int
    start_ns: int
    end_ns: int

    @property
    def due(self) -> int:
        return self.last + 1 - self.first


def measure_affected(view: View, timeline: Mask, affected: Mask) -> AffectedRequests:
    """Return how many requests were ``affected``, and for how long.

    The masks select among ``application_requests``. ``timeline`` has all measured requests of their
    kind, which are the reads or the writes.
    """
    requests, history = view.cached(application_requests), view.history
    order = np.flatnonzero(timeline)
    order = order[np.argsort(requests.due_ns[order], kind="stable")]
    # The end of the load takes the place of the request after the last one.
    due_ns = np.append(requests.due_ns[order], history.load_end_ns)
    due_ns = np.clip(due_ns, view.measure_start_ns, history.load_end_ns)
    ended_ns = np.minimum((requests.due_ns + requests.latency_ns)[order], history.load_end_ns)
    episodes: list[_Episode] = []
    for positions in _divide(view, np.flatnonzero(affected[order]), due_ns):
        first, last = int(positions[0]), int(positions[-1])
        end_ns = int(due_ns[last + 1])
        if history.closed_loop:
            end_ns = max(end_ns, int(ended_ns[positions].max()))
            last = max(last, int(np.searchsorted(due_ns, end_ns)) - 1)
        if episodes and first <= episodes[-1].last:
            previous = episodes[-1]
            previous.last, previous.end_ns = max(previous.last, last), max(previous.end_ns, end_ns)
            previous.count += len(positions)
        else:
            episodes.append(_Episode(first, last, len(positions), int(due_ns[first]), end_ns))
    result = AffectedRequests(episodes=len(episodes))
    for episode in episodes:
        result.count += episode.count
        result.due += episode.due
        result.duration_ns += episode.end_ns - episode.start_ns
    if episodes:
        result.share = result.count / result.due
        # An answer after the end of the load does not show that the cluster serves under load.
        is_evidence = requests.served[order] & (ended_ns < history.load_end_ns)
        if _may_go_on(episodes[-1], int(np.count_nonzero(is_evidence[episodes[-1].last + 1 :]))):
            result.lower_bounds.append("duration_ns")
    return result


def _divide(view: View, positions: Times, due_ns: Times) -> list[Times]:
    """Divide the ``positions`` of the affected requests into episodes, in order of time."""
    if not len(positions):
        return []
    injections_ns = [window.start_ns for window in view.faults]
    has_injection = np.diff(np.searchsorted(injections_ns, due_ns[positions], side="right")) > 0
    is_boundary = has_injection & (np.diff(positions) > STRAY_GAP_MIN)
    pending = np.split(positions, np.flatnonzero(is_boundary) + 1)[::-1]
    episodes = []
    while pending:
        candidate = pending.pop()
        gaps = np.diff(candidate) - 1
        if len(gaps) and _has_interruption(gaps):
            middle = int(gaps.argmax()) + 1
            pending += [candidate[middle:], candidate[:middle]]
        else:
            episodes.append(candidate)
    return episodes


def _has_interruption(gaps: Times) -> bool:
    """Return whether the longest of these runs of unaffected requests ends an episode."""
    longest, total, count = int(gaps.max()), int(gaps.sum()), len(gaps)
    if count + 1 < RATE_REQUESTS_MIN:
        return longest >= STRAY_GAP_MIN
    # Of all ways to divide ``total`` requests into ``count`` gaps, this fraction has at least
    # ``longest`` in a given one.
    fraction = exp(_log_divisions(total - longest, count) - _log_divisions(total, count))
    return count * fraction < CHANCE_MAX


def _log_divisions(total: int, parts: int) -> float:
    """Return the logarithm of the number of ways to write ``total`` as a sum of ``parts`` terms."""
    return lgamma(total + parts) - lgamma(total + 1) - lgamma(parts)


def _may_go_on(episode: _Episode, served_later: int) -> bool:
    """Return whether too few served requests followed the last episode to show its end."""
    unaffected_share = 1 - episode.count / (episode.due + 1)
    return unaffected_share**served_later > ENDED_CHANCE_MAX
