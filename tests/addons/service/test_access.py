"""Only its owner can use a test cluster, and the owner's environment does not affect it."""

import asyncio
import contextlib
import json
import os
import select
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import grpc
import pytest

from replication import api
from replication.addons.engines.sandbox import namespaces
from replication.addons.service.state import list_states
from replication.errors import ConfigError
from replication.protocol import Family
from replication.running.cluster.cpu_contention import process_tree
from replication.running.cluster.processes import PlannedProcessSystem
from replication.running.host.config import CONFIG_FILE, NodeConfig, split_address
from replication.testing import Cluster
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import cluster
from tests.support.paths import TESTS

pytestmark = [pytest.mark.long, pytest.mark.processes]
OTHER_USER = 65_534  # nobody
SMALLEST: dict[str, dict[str, Any]] = {
    "cassandra": {"nodes": 1, "n": 1, "r": 1, "w": 1},
    "redis_cluster": {"nodes": 6},
    "galera": {"nodes": 2},
    "postgresql": {"nodes": 2},
}
LISTENING = "0A"  # TCP state in /proc/net/tcp


def cluster_pids(db: Cluster) -> list[int]:
    return list(process_tree(db._running_daemon.pid))


def listening_addresses(daemon_pid: int) -> set[tuple[str, int]]:
    """Return every address in this process's network at which a process of the cluster listens."""
    files = set()
    for pid in process_tree(daemon_pid):
        for link in Path(f"/proc/{pid}/fd").glob("*"):
            with contextlib.suppress(OSError):
                files.add(os.readlink(link))
    addresses = set()
    for table in Path("/proc/net").glob("tcp*"):
        for row in map(str.split, table.read_text().splitlines()[1:]):
            if row[3] == LISTENING and f"socket:[{row[9]}]" in files:
                host, port = row[1].split(":")
                packed = int(host[-8:], 16).to_bytes(4, sys.byteorder)
                addresses.add((socket.inet_ntoa(packed), int(port, 16)))
    return addresses


def open_to(uid: int, addresses: list[Any], wait_s: float) -> list[Any]:
    script = TESTS / "support/harness/other_user.py"
    command = [sys.executable, script, str(uid), json.dumps(addresses), str(wait_s)]
    return list(json.loads(subprocess.check_output(command)))


@pytest.mark.needs("root", "namespaces", database_in="name")
@pytest.mark.parametrize(
    ("name", "has_namespaces"),
    [
        ("etcd", True),
        ("postgresql", False),
        *(
            pytest.param(name, True, marks=pytest.mark.extended)
            for name in (
                *("postgresql", "patroni", "galera", "redis", "redis_cluster"),
                *("zookeeper", "cassandra"),
            )
        ),
    ],
)
def test_a_second_user_is_refused(
    name: str, has_namespaces: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(namespaces.DECISION_VARIABLE, str(int(has_namespaces)))
    with Cluster(name, **SMALLEST.get(name, {"nodes": 1})) as db:
        published = [[host, port] for host, _ in db.hosts for port in db._addresses["ports"]]
        private = [*published, str(db._running_daemon.folder)]
        assert open_to(0, private, 0.1) == private
        assert open_to(OTHER_USER, private, 10) == []
        addresses = listening_addresses(db._running_daemon.pid)
        assert addresses
        assert open_to(OTHER_USER, [*addresses], 10) == []


def open_node_ports(uid: int, daemon_pid: int, folder: Path) -> set[tuple[str, int]]:
    """Return where a built-in protocol answers ``uid``, but for the ports that need its secret."""
    config = NodeConfig.from_json((folder / "n1" / CONFIG_FILE).read_text())
    peer_ports = set(map(split_address, config.addresses.values()))
    addresses = listening_addresses(daemon_pid) - peer_ports
    return {(host, port) for host, port in open_to(uid, [*addresses], 10)}


@pytest.mark.needs("root")
@pytest.mark.parametrize("options", ["", "--listen 127.0.0.2"])
def test_a_second_user_reaches_only_the_shared_ports_of_up(options: str, tmp_path: Path) -> None:
    with cluster(tmp_path, f"dynamo {options}") as shell:
        (state,) = list_states(shell.folder / "up")
        own = set(map(split_address, state.endpoints.values()))
        all_ports = open_node_ports(0, state.supervisor_pid, state.folder)
        assert own <= all_ports
        shared = open_node_ports(OTHER_USER, state.supervisor_pid, state.folder)
        assert shared == all_ports - own
        assert [host for host, _ in shared] == ["127.0.0.2"] * (3 if options else 0)
        assert state.folder.stat().st_mode & 0o077 == 0
        shell.output("kv put color blue --timeout 30")  # the nodes still accept connections


@pytest.mark.needs("root")
def test_a_second_user_cannot_bypass_the_proxy_of_a_built_in_protocol() -> None:
    with Cluster("raft", 1) as db:
        daemon = db._running_daemon
        assert len(open_node_ports(0, daemon.pid, daemon.folder)) == 4  # the node's, and 3 proxies
        assert not open_node_ports(OTHER_USER, daemon.pid, daemon.folder)
        assert daemon.folder.stat().st_mode & 0o077 == 0


def test_the_nodes_of_a_run_serve_only_its_load_generator(tmp_path: Path) -> None:
    plan = api.load_scenario("steady").plan

    async def status_of_get() -> grpc.StatusCode:
        system = PlannedProcessSystem(plan, Family.LEADER, tmp_path)
        try:
            await system.start()
            async with grpc.aio.insecure_channel(system.cluster.endpoints["n1"]) as channel:
                stub = storage_pb2_grpc.StorageServiceStub(channel)
                return await stub.Get(storage_pb2.GetRequest(key="k")).code()
        finally:
            await system.stop()

    assert asyncio.run(status_of_get()) is grpc.StatusCode.UNAUTHENTICATED


@pytest.mark.needs("etcd")
def test_no_client_or_server_of_etcd_uses_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        for name in ("grpc_proxy", "http_proxy", "HTTPS_PROXY"):
            monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
        monkeypatch.setenv("ETCD_NAME", "mine")  # etcd exits if a flag is also a variable
        with Cluster("etcd", 1) as db:
            assert db.leader == "n1"
        assert select.select([proxy], [], [], 0)[0] == []


async def fetch_value(url: str, query: str) -> Any:
    import asyncpg

    connection = await asyncpg.connect(url)
    try:
        return await connection.fetchval(query)
    finally:
        await connection.close()


@pytest.mark.needs("postgresql")
@pytest.mark.parametrize(
    "has_namespaces",
    [False, pytest.param(True, marks=pytest.mark.extended)],
    ids=["shared", "namespaces"],
)
def test_postgresql_takes_its_settings_and_scripts_but_not_the_users_variables(
    has_namespaces: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not has_namespaces:
        monkeypatch.setenv(namespaces.DECISION_VARIABLE, "0")
    folder = tmp_path / "Ann's schema"
    (folder / "parts").mkdir(parents=True)
    script, command_line = folder / "main.sql", folder / "psql.txt"
    script.write_text("\\include_relative parts/table.sql\n\\! cat /proc/$PPID/cmdline >psql.txt\n")
    (folder / "parts/table.sql").write_text("CREATE TABLE t (n int); \\ir rows.sql\n")
    (folder / "parts/rows.sql").write_text("INSERT INTO t VALUES (1)")
    variables = {"PGSSLMODE": "verify-full", "PGTARGETSESSIONATTRS": "primary", "PGUSER": "ann"}
    settings = {"password": "open sesame", "default_transaction_isolation": "serializable"}
    db = Cluster("postgresql", 2, script, **settings)
    with monkeypatch.context() as patch:
        for name, value in variables.items():
            patch.setenv(name, value)
        db.start()
    try:
        assert asyncio.run(fetch_value(db.url, "SHOW transaction_isolation")) == "serializable"
        assert asyncio.run(fetch_value(db.url, "SELECT n FROM t")) == 1
        assert b"psql" in command_line.read_bytes()
        for file in (command_line, *(Path(f"/proc/{pid}/cmdline") for pid in cluster_pids(db))):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                assert b"sesame" not in file.read_bytes()
        (folder / "parts/rows.sql").write_text("INSERT INTO t VALUES (2)")
        db.renew(script)
        assert asyncio.run(fetch_value(db.url, "SELECT n FROM t")) == 2
        script.write_text("SELECT 1;\n\\i parts/table.sql\nSELECT missing;")
        with pytest.raises(ConfigError, match=r"stdin>:3: .*missing"):
            db.renew(script)
    finally:
        db.stop()
