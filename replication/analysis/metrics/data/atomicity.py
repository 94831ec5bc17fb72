"""Measures how far each key was from linearizability, in time and in versions.

A key is Delta-atomic (Golab, Li and Shah 2011) if it is linearizable once every read may have begun
Delta earlier. It is k-atomic (Aiyer, Alvisi and Bazzi 2005) if, in some order of its operations,
every read returns one of the last k versions.
"""

from dataclasses import replace

import numpy as np

from replication.analysis.metrics.data.staleness import missed_writes, reads_of_old_versions
from replication.analysis.records.data import KeyAtomicity, Staleness
from replication.checker.linearizability.keys import register_columns
from replication.checker.linearizability.models import register_histories
from replication.checker.linearizability.zones import find_zone_violations
from replication.checker.view import View
from replication.history import Operation, OperationKind

WORST_KEYS_MAX = 10
RESOLUTION_NS = 1_000


def with_atomicity(view: View, staleness: Staleness) -> Staleness:
    """Return ``staleness`` with the fields on Delta-atomicity and k-atomicity filled in."""
    keys = key_atomicity(view)
    return replace(
        staleness,
        inconsistent_keys=len(keys),
        max_delta_ms=max((key.delta_ns or 0 for key in keys), default=0) / 1e6 or None,
        k_at_least=max((key.k_at_least for key in keys), default=1),
        keys=keys[:WORST_KEYS_MAX],
    )


def key_atomicity(view: View) -> list[KeyAtomicity]:
    """Return the keys that have a stale read or are not linearizable, worst first.

    The lower bound on k is one more than the number of writes that a read missed. Delta leaves out
    keys with compare-and-set, and reads that returned siblings.
    """
    missed: dict[str, int] = {}
    for read, _ in view.cached(reads_of_old_versions):
        missed[read.key] = max(missed.get(read.key, 0), len(missed_writes(view, read)))
    deltas = _least_deltas(
        [
            operation
            for operations in register_histories(view).operations.values()
            if not any(other.kind is OperationKind.COMPARE_AND_SET for other in operations)
            for operation in operations
        ]
    )
    keys = [
        KeyAtomicity(key, deltas.get(key), 1 + missed.get(key, 0)) for key in {*deltas, *missed}
    ]
    return sorted(keys, key=lambda key: (-(key.delta_ns or 0), -key.k_at_least, key.key))


def _least_deltas(operations: list[Operation]) -> dict[str, int | None]:
    """Return the least Delta of each key that is not linearizable; None if no Delta is enough.

    One binary search covers all keys, since the zone algorithm checks them together.
    """
    violations = find_zone_violations(register_columns(operations))
    hopeless = {operations[row].key for row in violations.future_reads}
    searched = {operations[row].key for row in violations.conflicting_values[:, 0]} - hopeless
    deltas: dict[str, int | None] = dict.fromkeys(hopeless)
    if not searched:
        return deltas
    operations = [operation for operation in operations if operation.key in searched]
    columns = register_columns(operations)
    # With the upper bound, every read may precede every write.
    low = np.zeros(len(searched), dtype=np.int64)
    high = low + int(np.ptp(columns.invoke)) + 1
    while (high - low).max() > RESOLUTION_NS:
        middle = (low + high) // 2
        invoke = np.where(columns.write, columns.invoke, columns.invoke - middle[columns.key])
        rows = find_zone_violations(replace(columns, invoke=invoke)).conflicting_values[:, 0]
        too_small = np.isin(np.arange(len(searched)), columns.key[rows])
        low, high = np.where(too_small, middle, low), np.where(too_small, high, middle)
    names = dict.fromkeys(operation.key for operation in operations)
    return deltas | dict(zip(names, high.tolist(), strict=True))
