"""Writes every key before the load starts (``workload.preload``)."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from itertools import count

from replication.errors import ReplicationError
from replication.history import PRELOAD_CLIENT_PREFIX, Operation, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.plan import Plan
from replication.plan.workloads.preload import KeyGroup, key_groups, preload_operations
from replication.promises import Promises
from replication.protocol import Family
from replication.running.client.requests import CausalContext
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.running.runner.load import LoadDriver, LoadWindow

PRELOAD_CLIENTS = 16
BATCH_GROUPS = 64  # small, so that a cluster that refuses writes is detected early
ATTEMPTS_MAX = 10  # per key
TIMEOUT_NS_MIN = 1_000_000_000  # the scenario's timeout may be too short for a bulk load


class PreloadFailed(ReplicationError):
    """The cluster did not acknowledge a write of the initial data."""


async def preload(
    plan: Plan,
    family: Family,
    driver: LoadDriver,
    until_serving: Callable[[], Awaitable[None]],
    promises: Promises,
) -> dict[str, CausalContext]:
    """Write an initial value to every key, and return the causal context of each key.

    Raises PreloadFailed if a key cannot be written. ``driver`` records the operations as warm-up.
    The clients that send them are not in any region.
    """
    sessions = [
        _preload_session(plan, family, number, promises) for number in range(PRELOAD_CLIENTS)
    ]
    sequences = {session.client.name: count(1) for session in sessions}
    failures: Counter[KeyGroup] = Counter()

    def operations(client: str, groups: Sequence[KeyGroup]) -> Iterator[PlannedOperation]:
        for keys in groups:
            retry = keys in failures
            yield from preload_operations(
                plan.workload, client, sequences[client], keys, retry=retry
            )

    contexts: dict[str, CausalContext] = {}
    pending = key_groups(plan.workload)
    while pending:
        batch, recorded = pending[:BATCH_GROUPS], len(driver.operations)
        assigned = [batch[number::PRELOAD_CLIENTS] for number in range(PRELOAD_CLIENTS)]
        work = [
            (session, plan.adapt_operations(operations(session.client.name, groups), family))
            for session, groups in zip(sessions, assigned, strict=True)
            if groups
        ]
        await driver.run(work, LoadWindow(driver.clock.now_ns(), None, Phase.WARMUP))
        errors = _first_error_by_unwritten_key(driver.operations[recorded:])
        failed = [keys for keys in batch if not errors.keys().isdisjoint(keys)]
        for session, groups in zip(sessions, assigned, strict=True):
            written = (key for keys in groups for key in keys if key in session.recorder.contexts)
            contexts |= {key: session.recorder.contexts[key] for key in written}
        failures.update(failed)
        for keys in failed:
            if failures[keys] == ATTEMPTS_MAX:
                error = next(errors[key] for key in keys if key in errors)
                raise PreloadFailed(
                    f"workload.preload: no write of {error.key} was acknowledged in "
                    f"{ATTEMPTS_MAX} attempts; last error: {error.message or error.error}"
                )
        if failed:
            await until_serving()
        pending[:BATCH_GROUPS] = failed
    return contexts


def _preload_session(plan: Plan, family: Family, number: int, promises: Promises) -> Session:
    client = PlannedClient(
        f"{PRELOAD_CLIENT_PREFIX}{number + 1}",
        plan.nodes[number % len(plan.nodes)],
        Route.FOLLOW,
        round_trip_ns=plan.clients[0].round_trip_ns,
    )
    timeout_ns = max(plan.timing.operation_timeout_ns, TIMEOUT_NS_MIN)
    return Session(client, Topology.of(family, promises, plan.nodes), timeout_ns)


def _first_error_by_unwritten_key(operations: Sequence[Operation]) -> dict[str, Operation]:
    """Map each key that has no acknowledged write to its first unsuccessful operation."""
    written = {op.key for op in operations if op.kind.is_write and op.outcome is Outcome.OK}
    return {
        op.key: op
        for op in reversed(operations)
        if op.outcome is not Outcome.OK and op.key not in written
    }
