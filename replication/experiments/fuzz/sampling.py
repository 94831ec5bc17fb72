"""Random choices for generated scenarios.

They use only ``Random.random``, the one method whose sequence Python keeps stable.
"""

from collections.abc import Sequence
from random import Random
from typing import Any, TypeAlias, TypeVar

from replication.plan.units import duration_text
from replication.protocol import MILLISECOND_NS

Tables: TypeAlias = dict[str, Any]  # a scenario or a part of one, as in its TOML file
T = TypeVar("T")


def choose(rng: Random, options: Sequence[T]) -> T:
    """Return one of ``options``, each with the same probability."""
    return options[int(rng.random() * len(options))]


def random_int_between(rng: Random, bounds: Sequence[int]) -> int:
    """Return a whole number between the two inclusive ``bounds``."""
    low, high = bounds
    return low + int(rng.random() * (high - low + 1))


def floor_to_ms(duration_ns: int) -> int:
    """Round a duration down to whole milliseconds, but to no less than one."""
    return max(1, duration_ns // MILLISECOND_NS) * MILLISECOND_NS


def format_whole_ms(duration_ns: float) -> str:
    """Return a duration as a scenario writes it, rounded as by ``floor_to_ms``."""
    return duration_text(floor_to_ms(int(duration_ns)))
