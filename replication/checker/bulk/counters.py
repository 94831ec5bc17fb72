"""Proves counters linearizable in bulk, if they only grow.

Reads do not reveal the order of the additions, so a few likely orders are tried. In each of them, a
read must return the sum of a prefix, which gives the read its place.
"""

import numpy as np

from replication.checker.bulk.arrays import PRODUCT_MAX, Ints, offsets_of, sort_with_order
from replication.checker.bulk.operations import READ, Operations, linearize
from replication.checker.view import Mask


def unproven_counters(operations: Operations, initial: Ints) -> Ints:
    """Return the keys that were not proven linearizable as counters.

    ``initial`` holds the initial value of each key.
    """
    adds = np.flatnonzero(operations.kind != READ)
    amounts = operations.value[adds]
    if int(np.abs(amounts).max(initial=0)) * len(adds) >= PRODUCT_MAX:
        return np.arange(operations.keys)
    invoke, complete = operations.invoke[adds], operations.complete[adds]
    prompt = np.where(operations.indefinite[adds], invoke, complete)
    unproven = np.ones(operations.keys, np.bool_)
    # Additions with an unknown outcome take effect last in the first order, and at once otherwise.
    for times in (complete, prompt, invoke):
        tried = unproven[operations.key[adds]] & (amounts > 0)
        ordered = adds[tried][sort_with_order(times[tried])[0]]
        reads = np.flatnonzero((operations.kind == READ) & unproven[operations.key])
        unproven = _contradict_order(operations, initial, ordered, reads)
    unproven[operations.key[adds[amounts < 0]]] = True
    return np.flatnonzero(unproven)


def _contradict_order(operations: Operations, initial: Ints, adds: Ints, reads: Ints) -> Mask:
    """Return for each key whether its ``reads`` or real time contradict the order of ``adds``."""
    counts = np.bincount(operations.key[adds], minlength=operations.keys)
    key = operations.key[reads]
    lowest = offsets_of(counts)[key]
    sums = np.concatenate(([0], np.cumsum(operations.value[adds])))
    wanted = operations.value[reads] - initial[key] + sums[lowest]
    preceding = np.searchsorted(sums, wanted).clip(lowest, lowest + counts[key])
    rows = np.concatenate((adds, reads))
    step = np.concatenate((2 * np.arange(len(adds)) + 1, 2 * preceding)) + operations.key[rows]
    _, late = linearize(step, operations.invoke[rows], operations.complete[rows])
    contradicted = np.zeros(operations.keys, np.bool_)
    contradicted[key[sums[preceding] != wanted]] = True
    contradicted[operations.key[rows[late]]] = True
    return contradicted
