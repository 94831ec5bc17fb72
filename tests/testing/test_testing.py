"""``replication.testing`` and the pytest fixture, as application developers use them."""

import asyncio
import json
import re
import resource
import socket
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any, ClassVar
from unittest.mock import Mock

import grpc
import pytest

from replication.errors import ConfigError, ReplicationError
from replication.running.cluster.process import process_state
from replication.testing import Cluster, pool
from replication.testing.daemon import TemporaryDaemon
from replication.testing.pool import IDLE_CLUSTERS_MAX, ClusterPool
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import Shell

FEW_FILES = 256
GRPC_OPTIONS = (("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1))
SUITE = """
import urllib.request, json, base64, pytest

def ask(db, path, **body):
    request = urllib.request.Request(f"{db.url}/v3/kv/{path}", json.dumps(body).encode())
    return json.load(urllib.request.urlopen(request, timeout=10))

@pytest.mark.parametrize("turn", [1, 2])
def test_begins_empty(replicated, turn):
    db = replicated("etcd")
    assert "kvs" not in ask(db, "range", key="YQ==")
    ask(db, "put", key="YQ==", value="YQ==")

def test_fails(replicated):
    db = replicated("etcd")
    with db.kill("leader"):
        pass
    assert "kvs" in ask(db, "range", key="YQ==")

def test_misspells(replicated):
    replicated("etcdd")
"""


def run_suite(folder: Path, text: str) -> str:
    (folder / "test_shop.py").write_text(text)
    command = (sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--rootdir", ".")
    done = subprocess.run((*command, "."), cwd=folder, capture_output=True, text=True, check=False)
    return done.stdout


@pytest.mark.needs("etcd")
@pytest.mark.processes
def test_a_failed_test_shows_the_timeline_of_its_database(tmp_path: Path) -> None:
    output = run_suite(tmp_path, SUITE)
    assert "2 failed, 2 passed" in output
    assert "timeline of etcd" in output
    assert re.search(r"Leader n. was killed at 0\.0 s", output)
    assert "unknown backend" in output or "etcdd" in output
    assert "Traceback" not in output


@pytest.mark.needs("postgresql")
@pytest.mark.processes
def test_a_commit_takes_effect_although_its_response_is_lost(tmp_path: Path) -> None:
    import asyncpg

    schema = tmp_path / "schema.sql"
    schema.write_text("CREATE TABLE orders (item text);\n\\echo loaded\n")

    async def order(url: str, item: str) -> None:
        db = await asyncpg.connect(url)
        try:
            async with db.transaction(isolation="read_committed"):
                await db.execute("INSERT INTO orders VALUES ($1)", item)
        finally:
            db.terminate()

    async def orders(url: str) -> list[Any]:
        db = await asyncpg.connect(url)
        try:
            return [row["item"] for row in await db.fetch("SELECT item FROM orders")]
        finally:
            await db.close()

    with Cluster("postgresql", load=schema) as db:
        with db.kill("leader", at="COMMIT"), pytest.raises(asyncpg.PostgresConnectionError):
            asyncio.run(order(db.url, "tea"))
        assert asyncio.run(orders(db.url)) == ["tea"]
        assert 'after executing "COMMIT", before your application got the response' in db.timeline
        db.renew(schema)
        assert asyncio.run(orders(db.url)) == []
        with pytest.raises(ConfigError, match="contains COMMIT"), db.kill(at="COMMIT"):
            asyncio.run(orders(db.url))
        schema.write_text("CREATE TABLE orders (item text); SELECT 1 / 0;")
        with pytest.raises(ConfigError, match=r"load: psql failed on n.: .*division by zero"):
            db.renew(schema)


@pytest.mark.needs("redis")
@pytest.mark.processes
def test_sentinels_advertise_a_master_that_applications_can_reach() -> None:
    from redis.sentinel import Sentinel

    with Cluster("redis") as db:
        sentinel = Sentinel(db.sentinels, socket_timeout=5)
        first = sentinel.discover_master("all")
        with sentinel.master_for("all") as master:
            master.set("item", "tea")
        with db.kill():
            pass
        assert sentinel.discover_master("all") != first
        with sentinel.master_for("all") as master:
            master.set("item", "milk")


@pytest.mark.needs("zookeeper")
@pytest.mark.processes
def test_zookeeper_forgets_everything_between_two_tests() -> None:
    from kazoo.client import KazooClient

    with Cluster("zookeeper") as db:
        for _ in range(2):
            client = KazooClient(db.url)
            client.start()
            try:
                assert client.get_children("/") == ["zookeeper"]
                client.create("/shop/order", b"tea", makepath=True)
            finally:
                client.stop()
                client.close()
            with db.kill("leader"):
                pass
            db.renew()


@pytest.mark.needs("galera")
@pytest.mark.processes
def test_faults_target_the_nodes_of_a_leaderless_database_by_name() -> None:
    import pymysql

    with Cluster("galera") as db:
        with pytest.raises(ConfigError, match="Galera has no leader; the nodes are n1, n2, n3"):
            db.kill("leader")
        with db.kill("n1"):
            host, port = db.url.partition("@")[2].partition("/")[0].split(":")
            link = pymysql.connect(host=host, port=int(port), user="root", database=db.database)
            link.close()


@pytest.mark.needs("redis")
@pytest.mark.processes
def test_the_proxy_serves_more_clients_than_the_default_file_limit() -> None:
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as cleanup:
        resource.setrlimit(resource.RLIMIT_NOFILE, (FEW_FILES, before[1]))
        cleanup.callback(resource.setrlimit, resource.RLIMIT_NOFILE, before)
        db = cleanup.enter_context(Cluster("redis"))
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
        for _ in range(FEW_FILES):
            client = cleanup.enter_context(socket.create_connection(db.hosts[0], timeout=10))
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"


@pytest.mark.processes
@pytest.mark.long
@pytest.mark.parametrize("system", [pytest.param("etcd", marks=pytest.mark.needs("etcd")), "raft"])
def test_a_killed_test_leaves_no_process_and_no_folder(system: str) -> None:
    code = f"""
from replication.testing import Cluster
with Cluster({system!r}) as db:
    print(db._running_daemon.pid, db._running_daemon.folder, flush=True)
    input()
"""
    process = subprocess.Popen(
        (sys.executable, "-c", code), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    assert process.stdout is not None
    pid, folder = process.stdout.readline().split()
    process.kill()
    process.communicate()
    deadline = time.monotonic() + 60
    while process_state(int(pid)) not in "XZ" or Path(folder).exists():
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.mark.needs("etcd")
@pytest.mark.processes
def test_the_command_line_starts_a_database_and_injects_faults(tmp_path: Path) -> None:
    shell = Shell(tmp_path / "runs")
    started = shell.output("up etcd").splitlines()
    try:
        assert started[0] == "etcd is up: 3 nodes"
        assert started[1].startswith("leader  http://127.77.")
        assert "stop it first" in shell("up etcd").stderr
        assert shell.output("kv put color blue").startswith("ok by n")
        killed = shell.output("fault kill leader").split()[0]
        assert f" {killed}    not responding" in shell.output("status")
        cluster = json.loads(shell.output("status --wait leader --format json"))["cluster"]
        assert cluster["url"] == started[1].split()[1]
        assert cluster["nodes"][cluster["leader"]]["role"] == "leader"
        assert cluster["nodes"][killed]["state"] == "down"
        unhealthy = shell("status --wait healthy --timeout 0")
        assert (unhealthy.exit_code, unhealthy.stderr) == (1, f"etcd: {killed} is down\n")
        assert shell.output("kv get color --timeout 20") == "blue"
        assert f"{killed} was restarted" in shell.output("fault heal")
        assert shell("fault start").stderr.strip() == "all nodes are already running"
        paused = shell.output("fault pause leader").split()[0]
        assert shell.output(f"fault resume {paused}") == f"{paused} was resumed"
        shell.output("fault heal")  # it may still be the leader, so no failover is awaited
        assert shell("kv delete color").exit_code == 2
        shell.output("fault partition clients")
        assert "fault: clients partitioned from n1, n2, n3" in shell.output("status")
        shell.output("renew --keep-data")
        assert "fault" not in shell.output("status --wait healthy")
        assert shell.output("kv get color --timeout 20") == "blue"
        shell.output("renew")
        assert "blue" not in shell("kv get color --timeout 20").stdout
    finally:
        assert shell.output("down") == "etcd is down"
    assert not list((tmp_path / "runs/up/etcd").glob("n*/data"))


def put(target: str, key: str, value: bytes, timeout_s: float = 10) -> None:
    """Write a key through a new gRPC connection."""
    write_id = storage_pb2.WriteId(client_id=uuid.uuid4().hex, sequence=1)
    request = storage_pb2.PutRequest(key=key, value=value, write_id=write_id)
    with grpc.insecure_channel(target, GRPC_OPTIONS) as channel:
        storage_pb2_grpc.StorageServiceStub(channel).Put(request, timeout=timeout_s)


def get_values(target: str, key: str) -> list[bytes]:
    """Read a key through a new gRPC connection."""
    with grpc.insecure_channel(target, GRPC_OPTIONS) as channel:
        stub = storage_pb2_grpc.StorageServiceStub(channel)
        response = stub.Get(storage_pb2.GetRequest(key=key), timeout=10)
    return [version.value for version in response.versions]


@pytest.mark.processes
@pytest.mark.long
def test_raft_fails_over_behind_one_address_and_is_empty_for_the_next_test() -> None:
    with Cluster("raft") as db:
        put(db.url, "color", b"blue")
        for inject in (db.kill, db.pause, db.partition, db.cut):
            before = db.leader
            with inject("leader"):
                pass
            assert db.leader != before
            assert get_values(db.url, "color") == [b"blue"]
        with db.kill("leader", at="cart"), pytest.raises(grpc.RpcError):
            put(db.url, "cart", b"tea")
        assert get_values(db.url, "cart") == [b"tea"], "only the response was lost"
        with db.partition("clients"), pytest.raises(grpc.RpcError):
            put(db.url, "color", b"red", timeout_s=0.2)
        assert re.search(r"Leader n. was paused at .*; n. took over at", db.timeline)
        hosted_files = db._running_daemon.folder / "n1" / "hosted"  # as raftos has
        hosted_files.mkdir()
        db.renew()
        assert not hosted_files.exists()
        assert get_values(db.url, "color") == []
        assert "was paused" not in db.timeline


@pytest.mark.processes
@pytest.mark.long
def test_dynamo_serves_the_fixture_and_rejects_what_does_not_apply(
    replicated: Callable[..., Cluster], tmp_path: Path
) -> None:
    db = replicated("dynamo", w=2, r=2)
    assert db.leader == ""
    with db.kill("n1"):
        put(db.url, "cart", b"tea")
        with pytest.raises(grpc.RpcError):
            get_values(db.url_of("n1"), "cart")
        db.restart()
        assert "n1 was restarted" in db.timeline
    assert get_values(db.url_of("n1"), "cart") == [b"tea"]
    script = tmp_path / "schema.sql"
    script.write_text("SELECT 1;")
    for call, message in (
        (db.kill, "Dynamo has no leader; the nodes are n1, n2, n3"),
        (lambda: db.restart("n2"), "n2 is already running"),
        (lambda: db.renew(script), "load: Dynamo does not support loading a script"),
        (lambda: db.sentinels, "dynamo has no Sentinels"),
    ):
        with pytest.raises(ConfigError, match=message):
            call()
    db.stop()  # or the pool would keep it running for the rest of the session


class FakeCluster:
    """A stand-in for ``Cluster`` that starts no process."""

    up: ClassVar[list["FakeCluster"]] = []

    def __init__(self, system: str, nodes: int, load: object, **settings: object) -> None:
        self.system = system
        self.renewals = 0
        self.is_broken = self._awaits_failover = False

    def start(self) -> None:
        self.up.append(self)

    def renew(self, load: object) -> None:
        if self.is_broken:
            raise ReplicationError("n1 does not come back")
        self.renewals += 1

    def stop(self) -> None:
        self.up.remove(self)


def test_clusters_are_reused_between_tests_unless_they_are_broken(
    monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(pool, "Cluster", FakeCluster)
    monkeypatch.setattr(FakeCluster, "up", [])
    clusters = ClusterPool()

    def get(system: str, nodes: int = 3, **settings: object) -> Any:
        return clusters.acquire(request.node, system, nodes, None, settings)

    first, second = get("etcd"), get("etcd")
    assert first is not second
    clusters.release()
    assert {get("etcd"), get("etcd")} == {first, second}
    assert [first.renewals, second.renewals] == [1, 1]
    clusters.release()
    assert get("etcd", 5) not in (first, second)
    clusters.release()
    first.is_broken = second.is_broken = True
    assert get("etcd") not in (first, second)
    clusters.release()
    for system in ("redis", "galera", "zookeeper", "postgresql"):
        get(system)
        clusters.release()
    assert len(FakeCluster.up) <= IDLE_CLUSTERS_MAX + 1, "the pool is bounded"
    clusters.close()
    assert not FakeCluster.up


def test_a_cluster_that_is_gone_hides_no_error_and_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster("etcd")
    owner = Mock()
    cluster._daemon = TemporaryDaemon(tmp_path / "gone", 0, owner)
    monkeypatch.setattr(cluster, "start", lambda: None)
    (tmp_path / "gone").mkdir()
    with pytest.raises(ZeroDivisionError) as caught, cluster:
        print(1 / 0)
    assert f"the cluster in {tmp_path / 'gone'} is not running" in caught.value.__notes__[0]
    assert owner.communicate.called


def test_a_cluster_that_is_up_is_not_started_again(tmp_path: Path) -> None:
    """``with replicated("etcd")`` would stop a cluster that the next test needs."""
    cluster = Cluster("etcd")
    cluster._daemon = TemporaryDaemon(tmp_path, 0, Mock())
    with pytest.raises(ConfigError, match="etcd is already running"):
        cluster.start()


@pytest.mark.long
def test_an_unsupported_request_raises_a_clear_error(tmp_path: Path) -> None:
    for cluster, message in (
        (Cluster("node:leader:/bin/true"), "expected a built-in protocol or a database"),
        (Cluster("raft", nodes=0), "nodes is 0, expected 1 to 51"),
        (Cluster("dynamo", quorom="sloppy"), "quorom"),
    ):
        with pytest.raises(ConfigError, match=message):
            cluster.start()
    with pytest.raises(ConfigError, match="etcd is not running"):
        Cluster("etcd").url  # noqa: B018
    shell = Shell(tmp_path)
    assert "--sync applies only to built-in protocols" in shell("up etcd --sync off").stderr
