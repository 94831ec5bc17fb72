"""The event loop of a run in real time."""

import asyncio
import signal
import threading
from collections.abc import Awaitable, Callable
from typing import TypeVar

import uvloop

T = TypeVar("T")


def run_until_signal(work: Callable[[], Awaitable[T]]) -> T:
    """Run ``work`` in a new event loop. SIGINT, SIGTERM and SIGHUP cancel it.

    Signals that are ignored, as under nohup, stay ignored. Only the main thread receives signals.
    """
    is_main = threading.current_thread() is threading.main_thread()
    numbers = (signal.SIGTERM, signal.SIGHUP) if is_main else ()  # asyncio handles SIGINT
    handlers = {number: signal.getsignal(number) for number in numbers}

    # Not the task's result: restoring the SIGINT handler would format that, a whole history.
    results: list[T] = []

    async def run() -> None:
        task = asyncio.current_task()
        assert task is not None, "coroutines run in tasks"
        for number, handler in handlers.items():
            if handler is not signal.SIG_IGN:
                asyncio.get_running_loop().add_signal_handler(number, task.cancel)
        results.append(await work())

    try:
        uvloop.run(run())
    finally:
        for number, handler in handlers.items():
            # None means that Python did not install the handler.
            signal.signal(number, handler or signal.SIG_DFL)
    return results[0]
