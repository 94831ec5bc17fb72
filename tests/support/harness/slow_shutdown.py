"""Echo nodes that don't end after a failure until they get LET_GO, as slow as a test needs."""

import asyncio
import signal
from dataclasses import replace
from functools import partial
from typing import Any

from replication.host.process import HostProcess
from tests.support.harness import echo_core

LET_GO = signal.SIGUSR1


def _create(*arguments: Any, answers: bool) -> echo_core.EchoCore:
    """Only the process of a node calls this, so no other one is changed."""
    stop = HostProcess.stop
    let_go = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(LET_GO, let_go.set)

    async def slowly(self: HostProcess, reason: str) -> None:
        if not self.node.failed.done():
            let_go.set()
        if answers:
            await let_go.wait()
        await stop(self, reason)
        await let_go.wait()

    HostProcess.stop = slowly
    return echo_core.EchoCore(*arguments)


answering = replace(echo_core.backend, create=partial(_create, answers=True))
silent = replace(echo_core.backend, create=partial(_create, answers=False))
