"""The operations that load the initial data (``workload.preload``).

They have the form of the workload's own writes, so the checkers need no special case: a counter is
incremented, a set or list gets an element, an account gets its opening balance.
"""

from collections.abc import Iterator
from typing import TypeAlias

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.plan.pairs import Pairs
from replication.plan.transfers import Transfers, together
from replication.plan.workload import DrawnWorkload, Workload, WorkloadKind

KEYS_MAX = 10_000
BYTES_MAX = 100_000_000  # of all preloaded values

KeyGroup: TypeAlias = tuple[str, ...]  # keys that one transaction must write


def key_groups(workload: Workload) -> list[KeyGroup]:
    """Return all keys of the workload. An order and its items form one group."""
    keys = workload.key_names()
    size = 2 if workload.kind == WorkloadKind.ORDERS else 1
    return [keys[first : first + size] for first in range(0, len(keys), size)]


def group_operations(
    workload: Workload, client: str, sequences: Iterator[int], keys: KeyGroup, *, retry: bool
) -> Iterator[PlannedOperation]:
    """Yield the operations with which ``client`` writes ``keys``, numbered from ``sequences``.

    A ``retry`` reads first, so that it replaces an earlier attempt instead of becoming its sibling.
    """
    update = workload.update if isinstance(workload, DrawnWorkload) else None
    if update is Update.SHIFT:
        update = Update.REPLACE  # every doctor starts on call
    reads = [(key, next(sequences)) for key in keys if retry or update is not None]
    writes = [(key, next(sequences)) for key in keys]
    transaction = None
    if isinstance(workload, Transfers | Pairs):
        transaction = f"{client}:{(reads or writes)[0][1]}"
    if reads:
        yield together(
            [
                PlannedOperation(
                    client, sequence, None, OperationKind.GET, key, transaction=transaction
                )
                for key, sequence in reads
            ]
        )
    yield together(
        [
            PlannedOperation(
                client,
                sequence,
                None,
                OperationKind.PUT,
                key,
                value=_initial_value(workload, client, sequence),
                update=update,
                transaction=transaction,
            )
            for key, sequence in writes
        ]
    )


def _initial_value(workload: Workload, client: str, sequence: int) -> str:
    name = f"{client}-{sequence}"
    if isinstance(workload, Transfers):
        return f"0 {name}"  # the change of the opening balance
    if workload.kind == WorkloadKind.ON_CALL:
        return f"on {name}"
    if isinstance(workload, DrawnWorkload) and not isinstance(workload, Pairs):
        return workload.written_value(client, sequence)
    return name
