"""Operations on single objects as columns, and the check of a proposed order against real time.

Each proof proposes an order of a key's operations that explains every result, and then checks it
with ``linearize``. So a wrong guess can fail to prove a key, but cannot accept it.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from replication.checker.bulk.arrays import PRODUCT_MAX, Ints, number_distinct
from replication.checker.view import NEVER, Mask

# The kinds of operations. An update is a write, an append or an addition, depending on the model.
READ, UPDATE, CAS, REFUSED = range(4)


@dataclass(slots=True)
class Operations:
    """Parallel arrays with a row per completed read and per update that may have taken effect.

    Values are numbers that are equal exactly if the original values are. Each key has its own
    range of ``span`` times, so that one sort or scan covers all keys. The first time of a range
    precedes all operations, and the last is the completion of those with an unknown outcome.
    """

    keys: int  # number of keys
    span: int
    key: Ints  # from 0
    kind: NDArray[np.int8]
    value: Ints  # written, added or read; for a read of a list or set, the number of elements
    expected: Ints  # of a compare-and-set
    invoke: Ints
    complete: Ints
    indefinite: Mask  # the outcome is unknown
    elements: Ints  # of all reads of lists or sets, in row order


def times_by_key(key: Ints, keys: int, invoke: Ints, complete: Ints) -> tuple[Ints, Ints, int]:
    """Move the times of each key to a range of its own; return them and the size of a range.

    ``complete`` is NEVER for an unknown outcome. The order of a key's times is preserved.
    """
    indefinite = complete == NEVER
    complete = np.where(indefinite, invoke, complete)
    earliest = int(invoke.min()) if len(invoke) else 0
    span = int(complete.max(initial=earliest)) - earliest + 3
    if span * (2 * len(key) + keys) >= PRODUCT_MAX:
        ranks, count = number_distinct(np.concatenate((invoke, complete)))
        (invoke, complete), earliest, span = ranks.reshape(2, -1), 0, count + 2
    shift = key * span + 1
    complete = complete - earliest
    complete[indefinite] = span - 2
    return invoke - earliest + shift, complete + shift, span


def linearize(step: Ints, invoke: Ints, complete: Ints) -> tuple[Ints, Mask]:
    """Give every operation the earliest time at which it can take effect in a proposed order.

    Operations are ordered by ``step``, which must increase with the key. Those of one step may take
    effect in any order. Returns the time by which each step is over, and which operations completed
    before an operation of an earlier step was invoked and so contradict the order.
    """
    reached = np.zeros(int(step.max(initial=0)) + 2, np.int64)
    np.maximum.at(reached[1:], step, invoke)
    np.maximum.accumulate(reached, out=reached)
    return reached[1:], complete < reached[step]
