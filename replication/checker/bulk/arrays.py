"""Array operations that the bulk proofs and the columnar readers share."""

from typing import Any, TypeAlias

import numpy as np
from numpy.typing import NDArray

Ints: TypeAlias = NDArray[np.int64]

PRODUCT_MAX = 1 << 62  # two numbers are packed into one only if the result stays below this
_SEARCHED_MAX = 256  # distinct values; for more, a binary search is slower than sorting
_PROBE_SIZE = 2_048


def number_distinct(values: NDArray[Any]) -> tuple[Ints, int]:
    """Replace each value by its rank among the distinct values, and return how many there are."""
    if not len(values):
        return np.zeros(0, np.int64), 0
    lowest = values.min()
    if values.dtype.kind != "f" and int(values.max()) - int(lowest) < 4 * len(values):
        offsets = (values - lowest).astype(np.int64, copy=False)
        present = np.zeros(int(offsets.max()) + 1, np.bool_)
        present[offsets] = True
        if present.all():
            return offsets, len(present)
        ranks = np.cumsum(present) - 1
        return ranks[offsets], int(ranks[-1]) + 1
    if len({*values[:_PROBE_SIZE].tolist()}) <= _SEARCHED_MAX:
        ordered = np.sort(values)
        distinct = ordered[starts_of_runs(ordered)]
        return np.searchsorted(distinct, values), len(distinct)
    order, ordered = sort_with_order(values)
    ranks = np.cumsum(starts_of_runs(ordered))
    ranks -= 1
    numbers = np.empty(len(values), np.int64)
    numbers[order] = ranks
    return numbers, int(ranks[-1]) + 1


def sort_with_order(values: NDArray[Any]) -> tuple[Ints, NDArray[Any]]:
    """Return the indexes that sort ``values``, and the sorted values."""
    bits = len(values).bit_length()
    if values.dtype != np.int64 or not bits or values.min() < 0 or values.max() >= 1 << 63 - bits:
        order = np.argsort(values)
        return order, values[order]
    # Sorting with the index in the low bits is several times faster than ``argsort``.
    packed = values << bits
    packed |= np.arange(len(values))
    packed.sort()
    order = packed & (1 << bits) - 1
    packed >>= bits
    return order, packed


def starts_of_runs(first: NDArray[Any], *others: NDArray[Any]) -> NDArray[np.bool_]:
    """Return a mask of the rows that differ from the previous row in any of the columns."""
    starts = np.ones(len(first), np.bool_)
    starts[1:] = first[1:] != first[:-1]
    for column in others:
        starts[1:] |= column[1:] != column[:-1]
    return starts


def number_pairs(major: Ints, minor: Ints) -> tuple[Ints, int]:
    """Number the distinct pairs like ``number_distinct``. ``major`` holds numbers from 0."""
    lowest = int(minor.min(initial=0))
    width = int(minor.max(initial=0)) - lowest + 1
    if width * (int(major.max(initial=0)) + 1) >= PRODUCT_MAX:
        (minor, width), lowest = number_distinct(minor), 0
    packed = major * width
    packed += minor
    packed -= lowest
    return number_distinct(packed)


def first_rows(numbers: Ints, count: int) -> Ints:
    """Return the index of the first occurrence of each number below ``count``.

    A number that does not occur gets ``len(numbers)``.
    """
    first = np.full(count, len(numbers))
    np.minimum.at(first, numbers, np.arange(len(numbers)))
    return first


def offsets_of(sizes: Ints) -> Ints:
    """Return where each of several consecutive ranges with these ``sizes`` begins."""
    return np.cumsum(sizes) - sizes


def concatenated_ranges(begins: Ints, sizes: Ints) -> Ints:
    """Return the indexes of the ranges with these ``begins`` and ``sizes``, one after another."""
    indexes = np.repeat(begins - offsets_of(sizes), sizes)
    indexes += np.arange(len(indexes))
    return indexes
