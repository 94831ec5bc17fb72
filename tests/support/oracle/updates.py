"""The true cost of updates: read-modify-writes with their retries, or updates in the store."""

from collections import defaultdict
from dataclasses import replace

from replication.history import Operation, Phase
from replication.plan.client_policy import CONFLICT_RETRIES
from tests.support.oracle.requests import _latency
from tests.support.oracle.run import Run, is_ok
from tests.support.oracle.truth import ABSENT, Truths, exactly, fraction

_NAMES = ("requested-updates", "updates-completed", "update-attempts", "update-p50", "update-p99")


def has_native_updates(run: Run) -> bool:
    """Return whether the store applies the updates of counters or sets itself."""
    return any(write.update for write in run.writes.values())


def update_truths(run: Run) -> Truths:
    if run.history.workload == "register" and not run.history.read_modify_write:
        return dict.fromkeys(_NAMES, ABSENT)
    updates = [requests for requests in _split_updates(run) if requests[0].phase is Phase.LOAD]
    completed = sum(is_ok(requests[-1]) for requests in updates)
    sent, timed = 0, []
    for requests in updates:
        sent += sum(op.kind.is_write and op.attempts > 0 for op in requests)
        timed.append(replace(requests[-1], intended_ns=requests[0].intended_ns))
    return {
        "acknowledged-updates": exactly(len(run.acknowledged)),
        "requested-updates": exactly(len(updates)),
        "updates-completed": fraction(completed, len(updates)),
        "update-attempts": fraction(sent, completed),
        "update-p50": _latency(timed, 0.5),
        "update-p99": _latency(timed, 0.99),
    }


def _split_updates(run: Run) -> list[list[Operation]]:
    """Return the requests of each update. An attempt is a write, with the read before it if any."""
    attempt_length = 2 if run.history.read_modify_write else 1
    length_max = attempt_length * (1 + int(run.history.client_policy.get(CONFLICT_RETRIES, 0)))
    by_client = defaultdict(list)
    for op in run.operations:
        if not op.is_preload:
            by_client[op.client].append(op)
    updates: list[list[Operation]] = []
    for requests in by_client.values():
        is_retry = False
        for end, op in enumerate(requests, 1):
            if op.kind.is_write:
                if not is_retry:
                    updates.append([])
                updates[-1] += requests[end - attempt_length : end]
                is_retry = op.is_refused_conflict and len(updates[-1]) < length_max
    return updates
