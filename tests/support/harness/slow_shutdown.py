"""Echo nodes that delay their exit after a failure until they receive a signal."""

import asyncio
import signal
from dataclasses import replace
from functools import partial
from typing import Any

from replication.running.host.process import HostProcess
from tests.support.harness import echo_core

EXIT_SIGNAL = signal.SIGUSR1


def _create(*arguments: Any, answers: bool) -> echo_core.EchoCore:
    """Patch the shutdown. Only a node process calls this, so no other process is affected."""
    stop = HostProcess.stop
    may_exit = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(EXIT_SIGNAL, may_exit.set)

    async def delayed_stop(self: HostProcess, reason: str) -> None:
        if not self.node.failed.done():
            may_exit.set()
        if answers:
            await may_exit.wait()
        await stop(self, reason)
        await may_exit.wait()

    HostProcess.stop = delayed_stop
    return echo_core.EchoCore(*arguments)


answering = replace(echo_core.backend, create=partial(_create, answers=True))
silent = replace(echo_core.backend, create=partial(_create, answers=False))
