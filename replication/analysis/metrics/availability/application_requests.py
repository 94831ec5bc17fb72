"""Groups the operations of a history into the requests that the application made.

A history has an operation for each key and for each attempt of an update. The application asked for
less, and all metrics and reports count what it asked for:

- An update is one write, together with its read and with its retries after conflicts.
- A transaction is one request, even if a cluster without transactions gets it key by key. It is a
  write if it writes any key, and otherwise a read.
- Any other operation is a request of its own.

A request has one final outcome. It has *failed* if its client got an error or a timeout, and it was
*given up* if its last attempt was refused because of a conflict. Otherwise it has succeeded, and it
is *slow* if that took longer than the run's threshold. Its latency lasts from when its first
operation was due until its last one ended, without the think time that the client would need on any
cluster. It is measured if it was sent after the warm-up, and ``served_requests`` gives its phase.

For example, a client reads a key, has its compare-and-set refused, reads the key again and then
succeeds. These four operations are one write that succeeded after a retry.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np

from replication.analysis.metrics.availability.served_requests import (
    RequestTimes,
    answered_mask,
    place_in_phases,
)
from replication.analysis.metrics.availability.timeouts import timed_out_mask
from replication.checker.view import NEVER, UNKNOWN, Mask, Times, View
from replication.errors import NothingRead
from replication.history import Operation, Outcome
from replication.plan.client_policy import CONFLICT_RETRIES


@dataclass(frozen=True, slots=True)
class ApplicationRequests:
    """The requests of the workload and its warm-up, as parallel arrays."""

    request_of: Times  # parallel to ``view.columns`` instead: the request of each operation
    decisive: Times  # the position in ``view.columns`` of the operation that decided the outcome
    # That of the operation whose error made it fail. If a write was not sent because the read
    # before it had failed, this is the read.
    cause: Times
    write: Mask
    measured: Mask
    due_ns: Times
    complete_ns: Times  # NEVER if the run ended first
    latency_ns: Times  # until the end of the load if it never completed
    # A request belongs to a fault if start_ns <= phase_ns < end_ns. For a measured request, this
    # lies between the warm-up and the end of the load.
    phase_ns: Times
    succeeded: Mask
    given_up: Mask
    failed: Mask
    slow: Mask  # it succeeded, but took longer than the run's threshold
    served: Mask  # it succeeded or was given up, without having to wait until a fault had ended
    timed_out: Mask  # it failed, and its client had waited for as long as it could
    unknown: Mask  # it failed, but may have taken effect
    retried: Mask  # at least one of its attempts was refused because of a conflict and repeated

    @property
    def blocked(self) -> Mask:
        """The requests that got their result only because a fault had ended."""
        return ~self.failed & ~self.served

    @property
    def late(self) -> Mask:
        """The blocked requests that succeeded."""
        return self.succeeded & ~self.served


def application_requests(view: View) -> ApplicationRequests:
    """Return what became of each request. Call this through ``View.cached``."""
    columns = view.columns
    request_of = first = last = decisive = cause = np.arange(len(columns.ok))
    due_ns, later_think_ns, retries = columns.intended, np.zeros_like(first), np.zeros_like(first)
    if view.has_updates or any(operation.transaction for operation in columns.operations):
        groups = _group_operations(view)
        table = np.array([_describe(view, positions) for positions in groups], dtype=np.int64)
        first, last, decisive, cause, due_ns, later_think_ns, retries = table.reshape(-1, 7).T
        for request, positions in enumerate(groups):
            request_of[positions] = request

    complete_ns, start_ns = columns.complete[last], due_ns + later_think_ns
    cut_off_ns = np.maximum(start_ns, view.history.load_end_ns)
    latency_ns = np.where(complete_ns == NEVER, cut_off_ns, complete_ns) - start_ns
    succeeded, answered = columns.ok[decisive], view.cached(answered_mask)[decisive]
    write, measured = columns.write[decisive], columns.measured[first]
    # The backlog of the warm-up is placed in the phases by when it was sent.
    is_backlog = measured & (columns.intended[first] < view.measure_start_ns)
    placed_ns = np.where(is_backlog, np.maximum(due_ns, columns.invoke[first]), due_ns)
    times = RequestTimes(placed_ns, complete_ns, latency_ns, answered, write, measured, decisive)
    phase_ns, served = place_in_phases(view, times)
    return ApplicationRequests(
        request_of=request_of,
        decisive=decisive,
        cause=cause,
        write=write,
        measured=measured,
        due_ns=due_ns,
        complete_ns=complete_ns,
        latency_ns=latency_ns,
        phase_ns=phase_ns,
        succeeded=succeeded,
        given_up=answered & ~succeeded,
        failed=~answered,
        slow=succeeded & (latency_ns > view.history.slow_request_ns),
        served=served,
        timed_out=timed_out_mask(view)[cause] & ~answered,
        unknown=columns.outcome[decisive] == UNKNOWN,
        retried=retries > 0,
    )


def writes_with_reads(view: View) -> Iterator[tuple[Operation, Operation]]:
    """Yield (the read that a write is based on, the write); a write without a read is both."""
    for operation in view.columns.operations:
        if operation.kind.is_write:
            yield view.update_reads.get(operation.index, operation), operation


def updates_with_retries(view: View) -> list[list[Operation]]:
    """Return the writes of each update, by the retry rule of ``client.conflict_retries``."""
    retries_max = int(view.history.client_policy.get(CONFLICT_RETRIES, 0))
    updates: list[list[Operation]] = []
    retrying: dict[str, list[Operation]] = {}  # by client
    for write in view.columns.operations:
        if not write.kind.is_write:
            continue
        attempts = retrying.pop(write.client, [])
        if not attempts:
            updates.append(attempts)
        attempts.append(write)
        if write.is_refused_conflict and len(attempts) <= retries_max:
            retrying[write.client] = attempts
    return updates


def _group_operations(view: View) -> list[list[int]]:
    """Return the positions in ``view.columns`` of each request's operations."""
    first_writes: dict[int, int] = {}  # of its update, by the index of an operation
    for attempts in updates_with_retries(view):
        for write in attempts:
            read = view.update_reads.get(write.index, write)
            first_writes[write.index] = first_writes[read.index] = attempts[0].index
    requests: dict[str | int, list[int]] = {}
    for position, operation in enumerate(view.columns.operations):
        name = operation.transaction or first_writes.get(operation.index, operation.index)
        requests.setdefault(name, []).append(position)
    return [*requests.values()]


def _describe(view: View, positions: Sequence[int]) -> tuple[int, ...]:
    """Return the figures of the request that has the operations at these ``positions``.

    They are the positions of its first, its last and its decisive operation and of its cause, its
    due time, the think time that this due time does not account for, and its number of retries.
    """
    parts = [view.columns.operations[position] for position in positions]
    think_times_ns = [*_think_times_ns(parts)]
    due_ns = parts[0].intended_ns + sum(think_times_ns[:1])
    retries = 0 if parts[0].transaction else sum(part.is_refused_conflict for part in parts[:-1])
    decisive = cause = _decisive_part(parts)
    if parts[decisive].error == NothingRead.__name__:
        cause = next(at for at, part in enumerate(parts) if _has_failed(part))
    landmarks = positions[0], positions[-1], positions[decisive], positions[cause]
    return *landmarks, due_ns, sum(think_times_ns[1:]), retries


def _has_failed(operation: Operation) -> bool:
    return operation.outcome is not Outcome.OK and not operation.is_refused_conflict


def _decisive_part(parts: Sequence[Operation]) -> int:
    """Return the position of the operation whose outcome is that of the whole request.

    In an update, it is the last write. In a transaction, it is the write with the worst outcome,
    or the worst read if there is no write.
    """
    if not parts[0].transaction:
        return len(parts) - 1

    def severity(position: int) -> tuple[bool, bool, bool]:
        part = parts[position]
        is_unsuccessful = part.outcome is not Outcome.OK
        return part.kind.is_write, is_unsuccessful, not part.is_refused_conflict

    return max(range(len(parts)), key=severity)


def _think_times_ns(parts: Sequence[Operation]) -> Iterator[int]:
    """Yield the client's pauses within a request, as far as it would have them on any cluster.

    An update has one, between its first read and its first write. Later ones are part of what its
    retries cost.
    """
    for previous, following in pairwise(parts if parts[0].transaction else parts[:2]):
        if previous.complete_ns is not None:
            # The operations of a transaction all have its start as their intended time.
            start_ns = following.invoke_ns if following.transaction else following.intended_ns
            yield max(start_ns - previous.complete_ns, 0)
