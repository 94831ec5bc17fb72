"""The condition under which the Sentinels do not undo a switchover."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from leader.databases import redis_switchover
from leader.databases.redis_server import PORT
from replication.addons.engines.host import Host


def replica(node: str, role: str = "slave", master: str = "n1") -> dict[str, object]:
    """Return an entry of ``SENTINEL REPLICAS``."""
    upstream = {"master-host": master, "master-port": PORT}
    return {"ip": node, "port": PORT, "role-reported": role, **upstream}


@pytest.mark.parametrize(
    "stale",
    [
        pytest.param([replica("n2", role="master"), replica("n3")], id="convert-to-slave"),
        pytest.param([replica("n2"), replica("n3", master="n2")], id="fix-slave-config"),
        pytest.param([replica("n2")], id="unknown replica"),
    ],
)
def test_a_switchover_waits_until_no_sentinel_has_a_stale_view(
    stale: list[dict[str, object]], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(redis_switchover, "SENTINEL_POLL_S", 0)
    hosts = {node: Host(node, node, node, tmp_path) for node in ("n1", "n2", "n3")}
    current = [replica("n2"), replica("n3"), replica("not a node", role="master")]
    sentinels = {node: AsyncMock(**{"sentinel_slaves.return_value": current}) for node in hosts}
    sentinels["n3"].sentinel_slaves.side_effect = [stale, stale, current]
    asyncio.run(redis_switchover.wait_for_sentinels(sentinels, hosts, "all", hosts["n1"]))
    assert sentinels["n3"].sentinel_slaves.await_count == 3
