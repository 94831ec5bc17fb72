"""Galera: which node bootstraps the cluster, and how the others rejoin."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from leader.databases.galera import Galera, GaleraSettings
from replication.addons.engines.host import CommandFailed, Host


def test_a_galera_node_without_files_joins_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If the first node bootstrapped again, it would create a separate, empty cluster."""
    hosts = {node: Host(node, node, node, tmp_path / node) for node in ("n1", "n2")}
    engine = Galera(GaleraSettings(), hosts)
    assert "--wsrep-new-cluster" in engine.commands(hosts["n1"])[0]
    engine._bootstrap_node = ""  # as after the first bootstrap
    engine._positions["n1"] = "position of deleted files"
    monkeypatch.setattr(engine, "status", AsyncMock())
    hosts["n1"].folder.mkdir()
    asyncio.run(engine.prepare(hosts["n1"]))
    message = " ".join(map(str, engine.commands(hosts["n1"])[0]))
    assert "--wsrep-new-cluster" not in message
    assert "--wsrep-start-position" not in message


@pytest.mark.long
def test_most_advanced_galera_node_bootstraps_after_a_full_outage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """All nodes recover their positions first; the others then wait for that node."""
    positions = {"n1": 266, "n2": 410, "n3": 410, "n4": None}  # the last one can't read its files
    hosts = {node: Host(node, node, node, tmp_path / node) for node in positions}
    for host in hosts.values():
        (host.folder / "data").mkdir(parents=True)
        (host.folder / "data" / "ibdata1").touch()
        (host.folder / "data" / "grastate.dat").write_text("safe_to_bootstrap: 0\n")
    engine = Galera(GaleraSettings(), hosts)
    engine._bootstrap_node = ""

    async def recover(host: Host, *_: str) -> str:
        if positions[host.node] is None:
            raise CommandFailed("Unknown/unsupported storage engine: InnoDB")
        return f"WSREP: Recovered position: 1-2:{positions[host.node]}\n"

    async def status(host: Host) -> None:
        if host.node != engine._bootstrap_node:
            raise ConnectionRefusedError

    monkeypatch.setattr(Host, "run", recover)
    monkeypatch.setattr(engine, "status", status)

    async def run() -> None:
        async with asyncio.timeout(10):
            await asyncio.gather(*map(engine.prepare, hosts.values()))

    asyncio.run(run())
    bootstrapping = [
        node for node in positions if "--wsrep-new-cluster" in engine.commands(hosts[node])[0]
    ]
    assert bootstrapping == ["n2"]
    states = {path.parts[-3]: path.read_text() for path in tmp_path.glob("*/data/grastate.dat")}
    assert [node for node in states if "1" in states[node]] == ["n2"]
    assert "n4" not in states, "n4 starts empty"
