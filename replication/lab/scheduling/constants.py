"""Finds the sizes and the time limits in a solution's source, for the schedules to aim at.

A bug that needs a full segment, or the last moment of a lease, is out of reach of uniform draws.
So the search takes its numbers from the code, as fuzzers fill their dictionaries.
"""

import ast
from collections import Counter
from dataclasses import dataclass

SIZE_MIN, SIZE_MAX = 8, 1_000
LIMIT_MIN_MS, LIMIT_MAX_MS = 5, 60_000


@dataclass(frozen=True, slots=True)
class Constants:
    """The numbers that a solution may compare with."""

    sizes: tuple[int, ...] = ()  # that it has more often than its starter
    limits_ms: tuple[int, ...] = ()


def find_constants(solution: str, starter: str) -> Constants:
    """Return the constants of ``solution``. Both texts must be valid Python."""
    sizes, limits_ms = _integers(solution)
    sizes -= _integers(starter)[0]
    return Constants(
        tuple(sorted(size for size in sizes if SIZE_MIN <= size <= SIZE_MAX)),
        tuple(sorted(ms for ms in limits_ms if LIMIT_MIN_MS <= ms <= LIMIT_MAX_MS)),
    )


def _integers(source: str) -> tuple[Counter[int], Counter[int]]:
    """Count the integer literals that are not multiplied by ``MS``, and those that are."""
    nodes = [*ast.walk(ast.parse(source))]
    in_durations = {
        inner
        for node in nodes
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult)
        if "MS" in (getattr(node.left, "id", ""), getattr(node.right, "id", ""))
        for inner in ast.walk(node)
    }
    sizes: Counter[int] = Counter()
    limits_ms: Counter[int] = Counter()
    for node in nodes:
        if isinstance(node, ast.Constant) and type(node.value) is int:
            (limits_ms if node in in_durations else sizes)[node.value] += 1
    return sizes, limits_ms
