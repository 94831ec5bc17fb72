"""The operations that load the initial data (``workload.preload``).

They have the form of the workload's own writes, so the checkers need no special case: a counter is
incremented, a set or list gets an element, an account gets its opening balance.
"""

from collections.abc import Iterator
from typing import TypeAlias

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.operations import GeneratedWorkload, Workload, WorkloadKind
from replication.plan.workloads.pairs import KeyPairWorkload
from replication.plan.workloads.transfers import TransferWorkload, combine_operations

PRELOAD_KEYS_MAX = 10_000
PRELOAD_BYTES_MAX = 100_000_000  # of all preloaded values

KeyGroup: TypeAlias = tuple[str, ...]  # keys that one transaction must write


def preloaded_keys_max(value_bytes: int) -> int:
    """Return how many keys with values of this size can be preloaded."""
    return min(PRELOAD_KEYS_MAX, PRELOAD_BYTES_MAX // max(value_bytes, 1))


def key_groups(workload: Workload) -> list[KeyGroup]:
    """Return the workload's keys, one per group, except that an order is with its items."""
    keys = workload.key_names()
    size = 2 if workload.kind == WorkloadKind.ORDERS else 1
    return [tuple(keys[first : first + size]) for first in range(0, len(keys), size)]


def preload_operations(
    workload: Workload, client: str, sequences: Iterator[int], keys: KeyGroup, *, retry: bool
) -> Iterator[PlannedOperation]:
    """Yield the operations with which ``client`` writes the initial values of ``keys``.

    ``sequences`` supplies their sequence numbers. With ``retry`` the client reads the keys first,
    so that its write replaces an earlier attempt instead of becoming a sibling.
    """
    update = workload.update if isinstance(workload, GeneratedWorkload) else None
    if update is Update.SHIFT:
        update = Update.REPLACE  # every doctor starts on call
    reads = [(key, next(sequences)) for key in keys if retry or update is not None]
    writes = [(key, next(sequences)) for key in keys]
    transaction = None
    if isinstance(workload, TransferWorkload | KeyPairWorkload):
        transaction = f"{client}:{(reads or writes)[0][1]}"
    if reads:
        yield combine_operations(
            [
                PlannedOperation(
                    client, sequence, None, OperationKind.GET, key, transaction=transaction
                )
                for key, sequence in reads
            ]
        )
    yield combine_operations(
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
    if isinstance(workload, TransferWorkload):
        return f"0 {name}"  # the change of the opening balance
    if workload.kind == WorkloadKind.ON_CALL:
        return f"on {name}"
    if isinstance(workload, GeneratedWorkload) and not isinstance(workload, KeyPairWorkload):
        return workload.written_value(client, sequence)
    return name
