"""The tasks that run next to the stages of a run. The failure of one fails the run."""

import asyncio
from collections.abc import Coroutine
from typing import Any


class Supervisor:
    """Starts background tasks, and keeps the first error that one of them raises."""

    def __init__(self) -> None:
        self.failed = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run ``work`` as a task. The caller may cancel it."""
        task = asyncio.create_task(work)
        task.add_done_callback(self._on_done)
        self._tasks.append(task)
        return task

    def _on_done(self, task: asyncio.Task[None]) -> None:
        if _error(task) is not None:
            self.failed.set()

    def raise_failure(self) -> None:
        """Raise the error of a task that has failed, if there is one."""
        for task in self._tasks:
            if (error := _error(task)) is not None:
                raise error

    def cancel_all(self) -> None:
        for task in self._tasks:
            task.cancel()


def _error(task: asyncio.Task[None]) -> BaseException | None:
    return task.exception() if task.done() and not task.cancelled() else None
