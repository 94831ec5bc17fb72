"""Retries a read-modify-write whose write was refused because of a conflict. No I/O.

A retry is an ordinary read followed by an ordinary write with a write id of its own, so the
checkers treat it like any other update. ``application_requests`` relies on the rule that a
refused write is always retried next, until the limit is reached.
"""

from collections import deque
from collections.abc import Iterator
from dataclasses import replace

from replication.history import Operation
from replication.plan.model import PlannedOperation
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload, named_rng
from replication.protocol import MILLISECOND_NS, Family

# The backoff is uniform between 0 and a bound that doubles with each retry ("full jitter").
FIRST_BACKOFF_NS_MAX = 10 * MILLISECOND_NS
BACKOFF_NS_MAX = 160 * MILLISECOND_NS


def with_conflict_retries(
    plan: Plan, family: Family, client: str, planned: Iterator[PlannedOperation]
) -> Iterator[PlannedOperation]:
    """Return a client's ``planned`` operations, with retries if the plan asks for them."""
    if plan.conflict_retries and plan.reads_before_writes(family):
        return RetryingOperations(plan, client, planned)
    return planned


class RetryingOperations(Iterator[PlannedOperation]):
    """The planned operations of one client, into which ``schedule_retry`` inserts retries."""

    def __init__(self, plan: Plan, client: str, planned: Iterator[PlannedOperation]) -> None:
        assert isinstance(plan.workload, GeneratedWorkload), "validation rejects other workloads"
        self._workload = plan.workload
        self._planned = planned
        self._retries_max = plan.conflict_retries
        self._rng = named_rng(plan.seed, "workload", client, "backoff")
        self._last_two: deque[PlannedOperation] = deque(maxlen=2)
        self._retry: deque[PlannedOperation] = deque()
        self._retry_count = 0  # of the current update
        self._sequence = 0

    def __next__(self) -> PlannedOperation:
        planned = self._retry.popleft() if self._retry else next(self._planned)
        self._last_two.append(planned)

        # Stores deduplicate by ascending sequence numbers, so a retry renumbers all that follows.
        # Checkers identify a value or an element by its write id, so it is renamed too.
        self._sequence += 1
        value = planned.value and self._workload.written_value(planned.client, self._sequence)
        if (self._sequence, value) == (planned.sequence, planned.value):
            return planned
        return replace(planned, sequence=self._sequence, value=value)

    def must_run(self, planned: PlannedOperation) -> bool:
        """Return whether ``planned``, the latest operation, starts even after the load has ended.

        That holds for the rest of an update, and for the backlog of an open loop. Dropping them
        would hide the updates that retries delayed most.
        """
        return planned.kind.is_write or self._retry_count > 0 or planned.due_ns is not None

    def schedule_retry(self, finished: Operation) -> int | None:
        """Queue a retry if ``finished`` needs one, and return the backoff in ns; otherwise None.

        A write with an unknown outcome is never retried, since it could then take effect twice.
        """
        if not finished.kind.is_write:
            return None
        if not finished.is_refused_conflict or self._retry_count == self._retries_max:
            self._retry_count = 0
            return None
        read, write = self._last_two
        self._retry.extend((replace(read, due_ns=None), write))
        bound_ns = min(FIRST_BACKOFF_NS_MAX << self._retry_count, BACKOFF_NS_MAX)
        self._retry_count += 1
        return int(self._rng.random() * bound_ns)
