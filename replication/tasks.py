"""Runs awaitables concurrently, so that none outlives the call.

``asyncio.gather`` returns at the first error or cancellation while the other tasks keep running.
That is fine for queries, but a node that is still starting would appear after its cluster was
stopped.
"""

import asyncio
from collections.abc import Awaitable, Iterable
from typing import TypeVar

T = TypeVar("T")


async def gather_or_cancel(awaitables: Iterable[Awaitable[T]]) -> list[T]:
    """Run ``awaitables`` concurrently and return their results in order.

    If one raises an exception, the others are cancelled. The exception is raised after all have
    ended.
    """
    # No TaskGroup: after an error, that of Python 3.11 leaves its caller marked as cancelled.
    tasks = [asyncio.ensure_future(work) for work in awaitables]
    try:
        return await asyncio.gather(*map(asyncio.shield, tasks))  # each is cancelled once, below
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def gather_to_completion(awaitables: Iterable[Awaitable[T]]) -> list[T]:
    """Run ``awaitables`` concurrently and return their results in order.

    If one raises an exception, the others still run to completion. The first exception in the order
    of ``awaitables`` is then raised.
    """
    results = []
    for result in await asyncio.gather(*awaitables, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
        results.append(result)
    return results
