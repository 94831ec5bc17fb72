"""The hash function of consistent hashing, which nodes and token-aware clients share."""

from functools import lru_cache
from hashlib import blake2b

HASH_BITS = 64
POSITION_CACHE_SIZE = 16_384  # every step of an operation needs its key's position
_EMPTY_HASHER = blake2b(digest_size=HASH_BITS // 8)


def hash_position(key: str) -> int:
    """Return the position (token) of ``key`` on the ring, 0 to 2**64 - 1."""
    # Copying a hasher is faster than creating one.
    hasher = _EMPTY_HASHER.copy()
    hasher.update(key.encode())
    return int.from_bytes(hasher.digest(), "big")


cached_position = lru_cache(maxsize=POSITION_CACHE_SIZE)(hash_position)


def partition_of(key: str, partitions: int) -> int:
    """Return which of ``partitions`` equal parts of the ring contains ``key``, counted from 0."""
    return cached_position(key) * partitions >> HASH_BITS
