"""Runs awaitables concurrently, so that none outlives the call.

``asyncio.gather`` returns at the first error or cancellation while the other tasks keep running.
That is fine for queries, but a node that is still starting would appear after its cluster was
stopped.
"""

import asyncio
from collections.abc import Awaitable, Iterable
from typing import TypeVar

T = TypeVar("T")


async def until_one_fails(works: Iterable[Awaitable[T]]) -> list[T]:
    """Return all results. The first error cancels the others, and is raised once they end."""
    # No TaskGroup: after an error, that of Python 3.11 leaves its caller marked as cancelled.
    tasks = [asyncio.ensure_future(work) for work in works]
    try:
        return await asyncio.gather(*map(asyncio.shield, tasks))  # each is cancelled once, below
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def even_if_one_fails(works: Iterable[Awaitable[T]]) -> list[T]:
    """Return all results. An error stops no other work, and is raised when all have ended."""
    results = []
    for result in await asyncio.gather(*works, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
        results.append(result)
    return results
