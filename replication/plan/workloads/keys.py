"""The keys of a workload, and the distributions from which operations choose them.

Nothing here takes time or memory in proportion to the number of keys. Each distribution maps one
random number from 0 to 1 to a zero-based rank, by inverting its cumulative distribution function.

``latest`` and ``unique`` prefer the newest key. In an open loop, a key becomes the newest when its
write is due, so both clusters get the same keys. In a closed loop, it does so when its write has
ended, as in YCSB.
"""

from array import array
from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
from hashlib import blake2b
from itertools import accumulate
from math import exp, expm1, log, log1p
from typing import overload

# The weights of these first ranks are summed. Beyond them, an integral is as exact as 1 in 10**9.
SUMMED_RANKS = 10_000
SCRAMBLED_RANKS = 10**10  # as in YCSB's ScrambledZipfianGenerator


class KeyDistribution(StrEnum):
    """The distribution from which keys are chosen."""

    UNIFORM = "uniform"
    ZIPFIAN = "zipfian"  # the k-th key with a probability proportional to 1 / k**theta
    SCRAMBLED_ZIPFIAN = "scrambled-zipfian"  # zipfian over many more ranks, hashed onto the keys
    HOTSPOT = "hotspot"  # a fraction of the operations goes to a fraction of the keys
    LATEST = "latest"  # zipfian by age: the newest key is the most popular
    OWN = "own"  # each client has its own key, or shares one if there are too few
    UNIQUE = "unique"  # each write has a new key, and reads are zipfian by age over the newest

    @property
    def is_by_age(self) -> bool:
        """Whether a rank counts from the key that was written last."""
        return self in (KeyDistribution.LATEST, KeyDistribution.UNIQUE)


@dataclass(frozen=True, slots=True)
class KeySpace:
    """The number of keys before any insert, and the distribution from which they are chosen.

    Unless keys are chosen by age, k0001 gets the most popular rank of a skewed distribution. With
    ``unique`` there is no limit on the keys, and reads choose among the newest ``count`` of them.
    """

    count: int
    pick: KeyDistribution = KeyDistribution.UNIFORM
    # 0 is uniform, and YCSB's 0.99 gives the hottest of 100 zipfian keys 19 %.
    theta: float = 0.99
    hot_keys: float = 0.2  # hotspot: the fraction of keys that are hot
    hot_operations: float = 0.8  # hotspot: the fraction of operations on hot keys

    def names(self) -> Sequence[str]:
        """Return the names of the keys, by rank."""
        return KeyNames(self.count)

    def name(self, rank: int) -> str:
        """Return the name of the key with the zero-based ``rank``, which may be a new one.

        Of 100 unique keys, k0100 is followed by k0001-2. So the new keys sort between the first
        ones, and a store that shards by key range still gets writes in every range.
        """
        if self.pick is KeyDistribution.UNIQUE and rank >= self.count:
            return f"{key_name(rank % self.count)}-{rank // self.count + 1}"
        return key_name(rank)

    def choose_rank(self, draw: float, client: int) -> int:
        """Return the rank of the key that the random ``draw`` selects for the zero-based client.

        For ``latest`` and ``unique``, the rank counts from the newest key.
        """
        match self.pick:
            case KeyDistribution.UNIFORM:
                return int(draw * self.count)
            case KeyDistribution.OWN:
                return client % self.count
            case KeyDistribution.ZIPFIAN | KeyDistribution.LATEST | KeyDistribution.UNIQUE:
                return zipfian_rank(draw, self.count, self.theta)
            case KeyDistribution.SCRAMBLED_ZIPFIAN:
                rank = zipfian_rank(draw, SCRAMBLED_RANKS, self.theta)
                return (_hash_rank(rank) - _HASH_OF_FIRST_RANK) % self.count
            case KeyDistribution.HOTSPOT:
                return self._hotspot_rank(draw)

    def _hotspot_rank(self, draw: float) -> int:
        # YCSB rounds the number of hot keys down instead.
        hot = max(1, round(self.count * self.hot_keys))
        if hot == self.count:
            return int(draw * hot)
        if draw < self.hot_operations:
            return int(draw / self.hot_operations * hot)
        position = (draw - self.hot_operations) / (1 - self.hot_operations)
        return min(hot + int(position * (self.count - hot)), self.count - 1)


@lru_cache(maxsize=16_384)  # the operations on a key then share one string
def key_name(rank: int) -> str:
    """Return the name of the key with the zero-based ``rank``, such as "k0001" for rank 0."""
    return f"k{rank + 1:04d}"


@dataclass(frozen=True, slots=True)
class KeyNames(Sequence[str]):
    """The names of the first ``length`` keys, computed on demand like the items of a range."""

    length: int

    def __len__(self) -> int:
        return self.length

    @overload
    def __getitem__(self, index: int) -> str: ...

    @overload
    def __getitem__(self, index: slice) -> tuple[str, ...]: ...

    def __getitem__(self, index: int | slice) -> str | tuple[str, ...]:
        if isinstance(index, slice):
            return tuple(map(key_name, range(self.length)[index]))
        return key_name(range(self.length)[index])

    def __contains__(self, name: object) -> bool:
        if not isinstance(name, str) or len(name) > len(key_name(self.length)):
            return False
        if not name[1:].isdecimal():
            return False
        rank = int(name[1:]) - 1
        return 0 <= rank < self.length and name == key_name(rank)


def zipfian_rank(draw: float, count: int, theta: float) -> int:
    """Return the rank below ``count`` that ``draw`` selects; k has the weight 1 / (k+1)**theta."""
    sums = _summed_weights(theta)
    if count <= len(sums):
        return min(bisect_right(sums, draw * sums[count - 1]), count - 1)
    weight = draw * (sums[-1] + _tail_weight(count, theta))
    if weight < sums[-1]:
        return bisect_right(sums, weight)
    return min(_tail_rank(weight - sums[-1], theta), count - 1)


@lru_cache(maxsize=8)
def _summed_weights(theta: float) -> Sequence[float]:
    """Return the cumulative zipfian weights of the first ``SUMMED_RANKS`` ranks."""
    return array("d", accumulate((rank + 1) ** -theta for rank in range(SUMMED_RANKS)))


# The weight of each later rank k is the integral of x**-theta from k + 0.5 to k + 1.5.
_TAIL_START = SUMMED_RANKS + 0.5


def _tail_weight(count: int, theta: float) -> float:
    """Return the total weight of the ranks from ``SUMMED_RANKS`` to ``count - 1``."""
    power, span = 1 - theta, log((count + 0.5) / _TAIL_START)
    if power == 0:
        return span
    return float(_TAIL_START**power * expm1(power * span) / power)


def _tail_rank(weight: float, theta: float) -> int:
    """Return the rank at which the tail's cumulative weight reaches ``weight``."""
    power = 1 - theta
    span = weight
    if power != 0:
        # With a steep distribution, rounding can put the weight beyond that of an infinite tail.
        span = log1p(max(weight * power / _TAIL_START**power, -1 + 1e-15)) / power
    return int(_TAIL_START * exp(span) - 0.5)


def _hash_rank(rank: int) -> int:
    return int.from_bytes(blake2b(rank.to_bytes(8, "big"), digest_size=8).digest(), "big")


_HASH_OF_FIRST_RANK = _hash_rank(0)
