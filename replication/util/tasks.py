"""Helpers for asyncio. The ``gather`` functions leave no awaitable running after the call.

``asyncio.gather`` returns at the first error or cancellation while the other tasks keep running.
That is fine for queries, but a node that is still starting would appear after its cluster was
stopped.
"""

import asyncio
import signal
import threading
from collections.abc import Awaitable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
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


async def await_to_completion(task: asyncio.Future[T]) -> T:
    """Return the result of ``task``, which a cancellation of the caller does not interrupt.

    The cancellation is raised once ``task`` has ended, however often it is repeated.
    """
    try:
        return await asyncio.shield(task)
    finally:
        while not task.done():
            with suppress(asyncio.CancelledError):
                await asyncio.wait([task])


@contextmanager
def running_loop_suspended() -> Iterator[None]:
    """Let the ``with`` block run event loops of its own, although its caller runs in one.

    The caller's loop waits, as it does for any blocking call. It cannot handle SIGINT meanwhile, so
    that raises KeyboardInterrupt in the block. A second thread would not receive signals at all.
    """
    with ExitStack() as restore:
        if (loop := asyncio._get_running_loop()) is not None:
            # From Python 3.14 on, the current task belongs to the thread instead of to the loop.
            if (task := asyncio.current_task()) is not None:
                asyncio._leave_task(loop, task)
                restore.callback(asyncio._enter_task, loop, task)
            asyncio._set_running_loop(None)
            restore.callback(asyncio._set_running_loop, loop)
            is_main = threading.current_thread() is threading.main_thread()
            if is_main and callable(handler := signal.getsignal(signal.SIGINT)):
                signal.signal(signal.SIGINT, signal.default_int_handler)
                restore.callback(signal.signal, signal.SIGINT, handler)
        yield
