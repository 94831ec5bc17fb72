"""Runs on an attached cluster: the checks at the start, and the verification of faults."""

import asyncio
import contextlib
import socket
import stat
import subprocess
import time
from base64 import b64encode
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

from leader.databases.postgresql_server import PostgresqlServer
from leader.databases.redis_server import PACKAGE
from replication import api
from replication.addons.engines.attach import run, system, verification
from replication.addons.engines.attach.command_log import log_path
from replication.addons.engines.attach.passwords import MASK
from replication.addons.engines.attach.run import AttachedCluster
from replication.addons.engines.engine import StoredValue
from replication.addons.engines.host import Host
from replication.addons.engines.install.packages import find_installation
from replication.analysis.analyse import RunHeader, analyse, combine_sides
from replication.errors import Unreachable
from replication.plan.model import LinkRule
from replication.protocol import Family
from replication.report.labels.commands import simulate_command
from replication.system import NoAnswer, NodeFailed
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.histories import Script


@contextlib.asynccontextmanager
async def attach(
    folder: Path, site: str, nodes: int, *, may_fail: bool = False
) -> AsyncIterator[AttachedCluster]:
    file = folder / "shop.toml"
    file.write_text(f'prefix = "mine/"\n{site}')
    overrides = [f'cluster.leader="attach:{file}"', f"cluster.nodes={nodes}"]
    overrides += [f"leaderless.dynamo.{setting}=2" for setting in "nrw"]
    plan = api.load_scenario("real-crash", overrides).plan
    cluster = AttachedCluster(plan.nodes, plan.backends[Family.LEADER], folder / "run", Random(0))
    try:
        await cluster.start()
        yield cluster
    finally:
        await cluster.stop()
    assert may_fail or not cluster.failures


def refusal(folder: Path, site: str, nodes: int) -> str:
    async def start() -> None:
        async with attach(folder, site, nodes):
            pass

    with pytest.raises(NodeFailed) as caught:
        asyncio.run(start())
    return str(caught.value)


class FakePostgresql:
    """Stands in for PostgreSQL servers, whose standbys get the table after three reads.

    Files in ``folder`` change their behaviour: n1.down, n1.paused and n1.isolated.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.values: dict[str, dict[str, StoredValue]] = {"n1": {}, "n2": {}}
        self.primaries = {"n2"}
        self.has_table = False
        self.early_reads = 0

    async def connect(self, host: Host) -> None:
        if (self.folder / f"{host.node}.paused").exists():
            await asyncio.Event().wait()
        if (self.folder / f"{host.node}.down").exists():
            error = OSError("a driver's own error")
            error.__context__ = ConnectionRefusedError()
            raise error

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        await self.connect(host)
        role = event_pb2.ROLE_LEADER if host.node in self.primaries else event_pb2.ROLE_FOLLOWER
        return control_pb2.NodeStatus(role=role, serving=True, term=1, leader="n2")

    async def create_test_table(self, host: Host) -> None:
        self.has_table |= host.node in self.primaries

    async def read(self, host: Host, *_: object) -> None:
        await self.connect(host)
        if host.node not in self.primaries and self.early_reads < 3:
            self.early_reads += 1
            raise RuntimeError('relation "store" does not exist')

    async def write(self, host: Host, key: str, text: str, *_: object) -> None:
        if host.node not in self.primaries:
            raise RuntimeError("read-only")
        for node in [host.node] if any(self.folder.glob("*.isolated")) else self.values:
            self.values[node][key] = StoredValue(text)

    async def contents(self, host: Host, prefix: str) -> dict[str, StoredValue]:
        return {key: each for key, each in self.values[host.node].items() if key.startswith(prefix)}

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        for key in await self.contents(host, prefix):
            del self.values[host.node][key]

    drop_test_table = connect


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakePostgresql:
    fake = FakePostgresql(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(run, "EFFECT_TIMEOUT_S", 0.0)
    monkeypatch.setattr(verification, "PROBE_INTERVAL_S", 0.001)
    monkeypatch.setattr(verification, "PROBE_TIMEOUT_S", 0.0)
    for name in vars(FakePostgresql):
        if not name.startswith("_"):
            monkeypatch.setattr(PostgresqlServer, name, getattr(fake, name))
    monkeypatch.setattr(run, "POLL_S", 0.0)
    monkeypatch.setattr(run, "ROLES_TIMEOUT_S", 0.0)
    return fake


POSTGRESQL = 'engine = "postgresql"\nnodes = { n1 = "127.0.0.1:1", n2 = "127.0.0.1:2" }\n'


def test_no_message_of_a_command_or_a_server_keeps_the_password(
    tmp_path: Path, servers: FakePostgresql, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOP", "Sekret4711")
    monkeypatch.setattr(run, "RECOVERY_TIMEOUT_S", 0.0)
    monkeypatch.setattr(run, "CLEANUP_TIMEOUT_S", 0.1)
    site = f"""{POSTGRESQL}password_from = "SHOP"
        faults.kill = "echo using $SHOP; echo instead: a stop with $SHOP"
        faults.start = "true Sekret4711"
    """
    messages: list[object] = []

    async def repeat_the_login(*_: object) -> None:
        raise RuntimeError("unknown command 'HELLO', with args 'AUTH' 'Sekret4711'")

    async def fail_everywhere() -> None:
        async with attach(tmp_path, site, 2, may_fail=True) as cluster:
            messages.append((await cluster.kill("n1")).description)
            messages.append(cluster.observations().conditions)
            for method in "connect", "read", "contents", "delete_prefix":
                monkeypatch.setattr(PostgresqlServer, method, repeat_the_login)
            with pytest.raises(NoAnswer) as caught:
                await cluster.contents("n2")
            messages.append(caught.value)
            attempt = SimpleNamespace(
                node="n2", request=storage_pb2.GetRequest(key="k"), node_timeout_ns=10**10
            )
            sink = SimpleNamespace(on_result=lambda _, error: messages.append(error.message))
            await cluster._cluster.adapter._run_attempt(attempt, sink)
            cluster._start_task(repeat_the_login(), "polling")
        messages.extend(cluster.failures)

    asyncio.run(fail_everywhere())
    messages.append(refusal(tmp_path, site, 2))
    lookup = site.replace("127.0.0.1:1", "$(echo $SHOP >&2; false Sekret4711)")
    messages.append(refusal(tmp_path, lookup, 2))
    assert [str(message) for message in messages if "Sekret" in str(message)] == []
    assert [MASK in str(message) for message in messages] == [True] * 9


def test_the_output_of_commands_goes_only_to_a_private_log(
    tmp_path: Path, servers: FakePostgresql, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOP", "admin:Sekret4711")
    monkeypatch.setattr(run, "RECOVERY_TIMEOUT_S", 0.0)
    monkeypatch.setattr(system, "RECOVERY_TIMEOUT_S", 0.0)
    encoded, leak = b64encode(b"admin:Sekret4711").decode(), "printf $SHOP | base64"
    site = f"""{POSTGRESQL}
        faults.kill = "{leak}; echo instead: a clean stop"
        faults.pause = "{leak} >&2; exit 3"
        faults.start = "{leak}; exit 4"
    """
    messages: list[str] = []

    async def inject() -> None:
        async with attach(tmp_path, site, 2, may_fail=True) as cluster:
            messages.append((await cluster.kill("n1")).description)
            messages.append(cluster.observations().conditions)
            messages.append((await cluster.pause("n2")).description)
        messages.extend(map(str, cluster.failures))

    asyncio.run(inject())
    lookup = POSTGRESQL.replace("127.0.0.1:1", f"$({leak} >&2; false)")
    messages.append(refusal(tmp_path, lookup, 2))
    assert [message for message in messages if encoded in message] == []
    assert ["a clean stop" in message for message in messages[:2]] == [True, True]
    assert [str(log_path()) in message for message in messages] == [False, False, True, True, True]
    assert log_path().read_text().count(encoded) >= 4
    assert stat.S_IMODE(log_path().stat().st_mode) == 0o600


def test_start_waits_for_a_lagging_standby(tmp_path: Path, servers: FakePostgresql) -> None:
    async def start() -> None:
        async with attach(tmp_path, POSTGRESQL, 2) as cluster:
            assert cluster.is_up("n1")

    asyncio.run(start())
    assert servers.early_reads == 3


@pytest.mark.parametrize(
    ("primaries", "message"),
    [({"n1", "n2"}, "n1 and n2 are each a leader"), (set(), "none of n1, n2 is the leader")],
)
def test_wrong_roles_are_refused_before_a_table_is_created(
    tmp_path: Path, servers: FakePostgresql, primaries: set[str], message: str
) -> None:
    servers.primaries = primaries
    assert message in refusal(tmp_path, POSTGRESQL, 2)
    assert not servers.has_table


def test_port_is_looked_up_again_after_a_restart(tmp_path: Path, servers: FakePostgresql) -> None:
    port = tmp_path / "port"
    site = POSTGRESQL.replace("127.0.0.1:2", f"$(echo warning >&2; cat {port})")
    assert f"cat {port}` gives no address" in refusal(tmp_path, site, 2)
    port.write_text("0.0.0.0:3\n")
    site += f'[faults]\nkill = "true"\nstart = "echo 0.0.0.0:4 > {port}"\n'

    async def restart() -> None:
        async with attach(tmp_path, site, 2) as cluster:
            assert cluster.engine.hosts["n2"].port(5432) == 3
            await cluster.kill("n2")
            await cluster.start_node("n2")
            host = cluster.engine.hosts["n2"]
            assert (host.binds, host.port(5432)) == ("127.0.0.1", 4)

    asyncio.run(restart())


def test_an_attached_cluster_is_reported_as_a_real_database(
    tmp_path: Path, servers: FakePostgresql
) -> None:
    async def conditions() -> str:
        async with attach(tmp_path, POSTGRESQL, 2) as cluster:
            return cluster.observations().conditions

    history = Script(backend="postgresql", conditions=asyncio.run(conditions())).history
    again = "replication run real-crash --leader attach:shop.toml"
    header = RunHeader("real-crash", "A crash", "Is it?", 1, 0, {}, again)
    assert simulate_command([combine_sides(header, {"leader": analyse(history)})]) == ""


def test_report_says_what_a_command_did_instead(tmp_path: Path, servers: FakePostgresql) -> None:
    site = POSTGRESQL + (
        '[faults]\nkill = "echo kubectl delete pod x --now"\nstart = "true"\n'
        'cut = "echo instead: {node} was unplugged"\nheal = "true"\n'
    )

    async def inject() -> str:
        async with attach(tmp_path, site, 2) as cluster:
            assert "Instead" not in cluster.observations().conditions
            assert "SIGTERM" in (await cluster.kill("n1")).description
            await cluster.set_links([LinkRule("n2", "n1", loss=1), LinkRule("n1", "n2", loss=1)])
            return cluster.observations().conditions

    conditions = asyncio.run(inject())
    assert "Instead of a crash, the pod was deleted" in conditions
    assert "Instead of a partition between the nodes, n2 was unplugged." in conditions


def with_faults(**commands: str) -> str:
    return (
        POSTGRESQL + "[faults]\n" + "".join(f'{key} = "{line}"\n' for key, line in commands.items())
    )


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(10):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.001)


async def read_from(cluster: AttachedCluster, node: str) -> object:
    """Return the response or error that a client gets from a node."""
    results: list[object] = []
    sink: Any = SimpleNamespace(on_result=lambda _, result: results.append(result))
    request = storage_pb2.GetRequest(key="k")
    attempt: Any = SimpleNamespace(node=node, request=request, node_timeout_ns=10**10)
    assert cluster.connect("c1", sink).submit(attempt)
    await until(lambda: results)
    return results[0]


@pytest.mark.parametrize("action", ["kill", "terminate"])
def test_node_that_keeps_answering_was_not_taken_down(
    tmp_path: Path, servers: FakePostgresql, action: str
) -> None:
    async def inject() -> None:
        async with attach(tmp_path, with_faults(kill=":", stop=":", start=":"), 2) as cluster:
            assert not (await getattr(cluster, action)("n2")).confirmed
            assert isinstance(await read_from(cluster, "n2"), storage_pb2.GetResponse)
            assert not (await cluster.start_node("n2")).confirmed

    asyncio.run(inject())


def test_late_crash_and_restart_by_a_supervisor_are_observed(
    tmp_path: Path, servers: FakePostgresql, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "EFFECT_TIMEOUT_S", 10.0)

    async def inject() -> None:
        async with attach(tmp_path, with_faults(kill=":", start="touch started"), 2) as cluster:
            killing = asyncio.create_task(cluster.kill("n2"))
            await until(lambda: not cluster.is_running("n2"))
            assert isinstance(await read_from(cluster, "n2"), storage_pb2.GetResponse)
            (tmp_path / "n2.down").touch()
            assert (await killing).confirmed
            assert isinstance(await read_from(cluster, "n2"), Unreachable)
            (tmp_path / "n2.down").unlink()
            assert isinstance(await read_from(cluster, "n2"), storage_pb2.GetResponse)
            await until(lambda: cluster.is_up("n2"))
            assert (await cluster.start_node("n2")).confirmed
            assert "recovered by itself" in cluster.observations().conditions

    asyncio.run(inject())
    assert not (tmp_path / "started").exists()


@pytest.mark.parametrize(("suffix", "is_effective"), [("", True), ("-elsewhere", False)])
def test_pause_and_partition_count_only_if_the_node_shows_them(
    tmp_path: Path, servers: FakePostgresql, suffix: str, is_effective: bool
) -> None:
    paused, isolated = f"{{node}}.paused{suffix}", f"{{node}}.isolated{suffix}"
    site = with_faults(
        pause=f"touch {paused}",
        resume=f"rm {paused}",
        cut=f"touch {isolated}",
        heal=f"rm {isolated}",
    )

    async def inject() -> None:
        async with attach(tmp_path, site, 2) as cluster:
            await cluster.pause("n1")
            await read_from(cluster, "n2")
            assert (await cluster.resume("n1")).confirmed == is_effective
            await cluster.set_links([LinkRule("n1", "n2", loss=1), LinkRule("n2", "n1", loss=1)])
            await until(lambda: servers.values["n2"])
            first_probe = dict(servers.values["n2"])
            await until(lambda: servers.values["n2"] != first_probe)
            assert all(each.confirmed for each in await cluster.set_links([])) == is_effective
            assert not await cluster.contents("n2")

    asyncio.run(inject())
    assert servers.values == {"n1": {}, "n2": {}}


@pytest.mark.parametrize(
    ("start", "warns"),
    [
        ("docker compose --file a.yml start {node}", True),
        ("docker start $(docker compose ps)", False),
    ],
)
def test_compose_start_gets_a_warning(
    tmp_path: Path,
    servers: FakePostgresql,
    capsys: pytest.CaptureFixture[str],
    start: str,
    warns: bool,
) -> None:
    async def connect() -> None:
        async with attach(tmp_path, with_faults(start=start), 2):
            pass

    asyncio.run(connect())
    assert ("dependencies" in capsys.readouterr().err) == warns


@pytest.fixture
def start_redis(tmp_path: Path) -> Iterator[Callable[..., Any]]:
    """A function that starts Redis with some lines of configuration and returns a client."""
    import redis

    installation = find_installation("redis", PACKAGE)
    processes: list[subprocess.Popen[bytes]] = []

    def start(*lines: str, sentinel: bool = False) -> Any:
        with socket.socket() as first, socket.socket() as second:
            first.bind(("127.0.0.1", 0))
            second.bind(("127.0.0.1", 0))
            port, bus_port = first.getsockname()[1], second.getsockname()[1]
        file = tmp_path / f"{port}.conf"
        common = [f"port {port}", "bind 127.0.0.1", "repl-diskless-sync-delay 0"]
        file.write_text("\n".join([*common, *lines]).format(bus_port=bus_port))
        command = ["redis-server", str(file), *(["--sentinel"] if sentinel else [])]
        options: Any = {"cwd": tmp_path, "env": installation.environment}
        processes.append(subprocess.Popen(command, stdout=subprocess.DEVNULL, **options))
        client = redis.Redis("127.0.0.1", port, password="secret" if sentinel else None)
        client.endpoint = f"127.0.0.1:{port}"
        while processes[-1].poll() is None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                return client
            time.sleep(0.01)
        raise AssertionError("Redis did not start")

    yield start
    for process in processes:
        process.kill()
        process.wait()


@pytest.mark.needs("redis")
def test_redis_modes_and_roles_are_confirmed_with_the_servers(
    tmp_path: Path, start_redis: Callable[..., Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run, "ROLES_TIMEOUT_S", 0.0)
    master, stranger = start_redis(), start_redis()
    shard = start_redis("cluster-enabled yes", "cluster-port {bus_port}")
    sentinel = start_redis(sentinel=True)

    def site(engine: str, *servers: Any) -> str:
        nodes = ", ".join(f'n{n} = "{server.endpoint}"' for n, server in enumerate(servers, 1))
        return f'engine = "{engine}"\nnodes = {{ {nodes} }}\n' + "sentinels = {}" * (
            engine == "redis"
        )

    for other, message in (
        (sentinel, f"n2 reports: {sentinel.endpoint} is a Sentinel, not a data node"),
        (shard, 'runs in cluster mode; set engine = "redis_cluster"'),
        (stranger, "n1 and n2 are each a leader"),
    ):
        assert message in refusal(tmp_path, site("redis", master, other), 2)
    message = refusal(tmp_path, site("redis_cluster", *[master] * 6), 6)
    assert 'does not run in cluster mode; set engine = "redis"' in message
    assert [server.dbsize() for server in (master, stranger, shard)] == [0, 0, 0]


@pytest.mark.needs("redis")
def test_separate_sentinel_may_know_the_master_by_an_alias(
    tmp_path: Path, start_redis: Callable[..., Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SENTINEL_PASSWORD", "secret")
    monkeypatch.setattr(run, "ROLES_TIMEOUT_S", 30.0)
    master = start_redis("bind 127.0.0.1 127.0.0.2")
    port = master.endpoint.partition(":")[2]
    replica = start_redis(f"replicaof 127.0.0.2 {port}")
    while not master.role()[2]:
        time.sleep(0.01)
    monitor = f"sentinel monitor shop 127.0.0.2 {port} 1"
    sentinel = start_redis(monitor, "requirepass secret", sentinel=True)
    site = f"""
        engine = "redis"
        nodes = {{ n1 = "{replica.endpoint}", n2 = "{master.endpoint}" }}
        sentinels = {{ n1 = "{sentinel.endpoint}", n2 = "{sentinel.endpoint}" }}
        sentinel_password_from = "SENTINEL_PASSWORD"
    """
    assert "add it to aliases" in refusal(tmp_path, site, 2)

    async def write() -> None:
        aliases = f'aliases = {{ n2 = ["$(echo 127.0.0.2:{port})"] }}'
        async with attach(tmp_path, site + aliases, 2) as cluster:
            engine, key = cluster.engine, f"mine/{tmp_path.name}/a"
            await engine.write(engine.hosts["n2"], key, "1", storage_pb2.CONSISTENCY_UNSPECIFIED)
            assert master.dbsize() == 1

    asyncio.run(write())
    assert master.dbsize() == 0
