"""ZooKeeper: cleanup and reconnection of the client."""

import asyncio
import socket
import sys
import traceback
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from leader.databases.zookeeper import CLIENT_PORT, CONNECTION_RETRY, Zookeeper, ZookeeperSettings
from replication.addons.engines.host import Host


@pytest.mark.long
def test_cancelled_zookeeper_connect_leaves_no_waiting_thread(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After Ctrl-C the program would wait for that thread."""
    monkeypatch.setattr(Zookeeper, "status", AsyncMock())

    async def run(port: int) -> None:
        host = Host("n1", "127.0.0.1", "127.0.0.1", tmp_path, ports={CLIENT_PORT: port})
        engine = Zookeeper(ZookeeperSettings(), {"n1": host})
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(engine.connect(host), 0.1)
        await engine.close()
        stacks = map(traceback.extract_stack, sys._current_frames().values())
        assert not [
            frame for stack in stacks for frame in stack if "kazoo/client" in frame.filename
        ]

    with socket.socket() as unresponsive:
        unresponsive.bind(("127.0.0.1", 0))
        asyncio.run(run(unresponsive.getsockname()[1]))


def test_the_delay_between_reconnections_is_constant() -> None:
    from kazoo.retry import ForceRetryError, KazooRetry

    delays_s: list[float] = []

    def connect() -> None:
        if len(delays_s) < 1000:
            raise ForceRetryError

    KazooRetry(**CONNECTION_RETRY, sleep_func=delays_s.append)(connect)
    assert delays_s == [0.05] * 1000
