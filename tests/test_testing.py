"""Real databases in the tests of other programs, as their authors meet them."""

import asyncio
import resource
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, ClassVar
from unittest.mock import Mock

import pytest

from leader.etcd import Etcd
from replication import testing
from replication.cluster.process import process_state
from replication.engines.service import client as kept
from replication.errors import ConfigError, ReplicationError
from replication.pytest_plugin import IDLE_MAX, _Clusters
from replication.testing import Cluster
from tests.support.harness.databases import place_of
from tests.support.harness.shell import Shell

FEW_FILES = 256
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


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_a_failed_test_tells_what_happened_to_its_database(tmp_path: Path) -> None:
    place_of("etcd")
    told = run_suite(tmp_path, SUITE)
    assert "2 failed, 2 passed" in told
    assert "what happened to etcd" in told
    assert "led and was killed at 0.0 s" in told
    assert "unknown backend" in told or "etcdd" in told
    assert "Traceback" not in told


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_a_commit_takes_effect_and_nobody_hears_of_it(tmp_path: Path) -> None:
    place_of("postgresql")
    import asyncpg

    schema = tmp_path / "schema.sql"
    schema.write_text("CREATE TABLE orders (item text);\n\\echo loaded\n")

    async def order(url: str, item: str) -> None:
        db = await asyncpg.connect(url)
        try:
            async with db.transaction():
                await db.execute("INSERT INTO orders VALUES ($1)", item)
        finally:
            db.terminate()

    async def orders(url: str) -> list[Any]:
        db = await asyncpg.connect(url)
        try:
            return [each["item"] for each in await db.fetch("SELECT item FROM orders")]
        finally:
            await db.close()

    with Cluster("postgresql", load=schema) as db:
        with db.kill("leader", at="COMMIT"), pytest.raises(asyncpg.PostgresConnectionError):
            asyncio.run(order(db.url, "tea"))
        assert asyncio.run(orders(db.url)) == ["tea"]
        assert "when it had done COMMIT and your program had not heard of it" in db.timeline
        db.renew(schema)
        assert asyncio.run(orders(db.url)) == []
        with pytest.raises(ConfigError, match="never asked for COMMIT"), db.kill(at="COMMIT"):
            asyncio.run(orders(db.url))
        schema.write_text("CREATE TABLE orders (item text); SELECT 1 / 0;")
        with pytest.raises(ConfigError, match=r"load: psql on n.: .*division by zero"):
            db.renew(schema)


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_sentinels_name_a_master_that_programs_reach() -> None:
    place_of("redis")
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


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_zookeeper_forgets_everything_between_two_tests() -> None:
    place_of("zookeeper")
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


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_a_cluster_without_a_leader_is_struck_by_name() -> None:
    place_of("galera")
    import pymysql

    with Cluster("galera") as db:
        with pytest.raises(ConfigError, match="MariaDB Galera has no leader; there is n1, n2, n3"):
            db.kill("leader")
        with db.kill("n1"):
            host, port = db.url.partition("@")[2].partition("/")[0].split(":")
            link = pymysql.connect(host=host, port=int(port), user="root", database=db.database)
            link.close()


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_more_clients_come_than_a_process_usually_has_files() -> None:
    place_of("redis")
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as ending:
        resource.setrlimit(resource.RLIMIT_NOFILE, (FEW_FILES, before[1]))
        ending.callback(resource.setrlimit, resource.RLIMIT_NOFILE, before)
        db = ending.enter_context(Cluster("redis"))
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
        for _ in range(FEW_FILES):
            client = ending.enter_context(socket.create_connection(db.hosts[0], timeout=10))
            client.sendall(b"PING\r\n")
            assert client.recv(100) == b"+PONG\r\n"


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_nothing_stays_of_a_test_that_was_killed(tmp_path: Path) -> None:
    place_of("etcd")
    code = """
from replication.testing import Cluster
with Cluster("etcd") as db:
    print(db._up.pid, db._up.folder, flush=True)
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


@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.long
def test_a_database_is_up_for_every_program_and_struck_by_hand(tmp_path: Path) -> None:
    place_of("etcd")
    shell = Shell(tmp_path / "runs")
    started = shell.output("up etcd").splitlines()
    try:
        assert started[0] == "etcd is up: 3 nodes"
        assert started[1].startswith("leader  http://127.77.")
        assert "stop it first" in shell("up etcd").stderr
        assert shell.output("kv put color blue").startswith("ok by n")
        killed = shell.output("fault kill leader").split()[0]
        assert f" {killed}    does not answer" in shell.output("status")
        assert shell.output("kv get color --timeout 20") == "blue"
        assert f"{killed} runs again" in shell.output("fault heal")
        assert shell("fault start").stderr.strip() == "all nodes run"
        paused = shell.output("fault pause leader").split()[0]
        assert shell.output(f"fault resume {paused}") == f"{paused} goes on"
        shell.output("fault heal")  # it may lead still, and nobody waits for another one
        assert shell("kv delete color").exit_code == 2
    finally:
        assert shell.output("down") == "etcd is down"
    assert not list((tmp_path / "runs/up/etcd").glob("n*/data"))


class Held:
    """What the fixture keeps, without a database."""

    up: ClassVar[list["Held"]] = []

    def __init__(self, system: str, nodes: int, load: object, **settings: object) -> None:
        self.system = system
        self.renewals = 0
        self.is_broken = False

    def start(self) -> None:
        self.up.append(self)

    def renew(self, load: object) -> None:
        if self.is_broken:
            raise ReplicationError("n1 does not come back")
        self.renewals += 1

    def stop(self) -> None:
        self.up.remove(self)


def test_clusters_go_from_test_to_test_unless_they_are_broken(
    monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    monkeypatch.setattr(testing, "Cluster", Held)
    monkeypatch.setattr(Held, "up", [])
    clusters = _Clusters()

    def get(system: str, nodes: int = 3, **settings: object) -> Any:
        return clusters.get(request.node, system, nodes, None, settings)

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
    assert len(Held.up) <= IDLE_MAX + 1, "memory has an end"
    clusters.close()
    assert not Held.up


def test_a_cluster_that_is_gone_hides_no_error_and_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster("etcd")
    cluster._kept = kept.Kept(tmp_path / "gone", Etcd, {}, [], 0)
    monkeypatch.setattr(cluster, "start", lambda: None)
    stop = Mock()
    monkeypatch.setattr(kept, "stop", stop)
    (tmp_path / "gone").mkdir()
    with pytest.raises(ZeroDivisionError) as caught, cluster:
        print(1 / 0)
    assert f"the cluster in {tmp_path / 'gone'} is gone" in caught.value.__notes__[0]
    assert stop.called


def test_a_cluster_that_is_up_is_not_started_again(tmp_path: Path) -> None:
    """As ``with replicated("etcd")`` did: then the next test had one that was stopped."""
    cluster = Cluster("etcd")
    cluster._kept = kept.Kept(tmp_path, Etcd, {}, [], 0)
    with pytest.raises(ConfigError, match="etcd is up already"):
        cluster.start()


def test_what_can_not_be_had_is_one_clear_line(tmp_path: Path) -> None:
    for name, words in {
        "raft": '"raft" is no database that can be started',
        "raftos": '"raftos" is no database that can be started',
    }.items():
        with pytest.raises(ConfigError, match=words):
            kept.usable(name, 3)
    with pytest.raises(ConfigError, match="etcd is not up"):
        Cluster("etcd").url  # noqa: B018
    shell = Shell(tmp_path)
    assert "--sync is for our own systems" in shell("up etcd --sync off").stderr
