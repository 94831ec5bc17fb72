"""Real databases under the same plans: what is refused, and what is asked of them."""

import asyncio
import signal
import socket
import subprocess
import sys
import traceback
from collections.abc import Mapping, Sequence
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from click.testing import CliRunner

from leader.galera import Galera, GaleraSettings
from leader.redis import PORT, SENTINEL_PORT, Redis, RedisSettings
from leader.zookeeper import CLIENT_PORT, Zookeeper, ZookeeperSettings
from replication import api
from replication.analysis.findings import RunFindings
from replication.backends.registry import load_backend
from replication.cli import main
from replication.client.session import Attempt
from replication.cluster.process import process_state
from replication.engines.disk import control
from replication.engines.engine import CommandFailed, Connections, Engine, Held, Host, Package
from replication.engines.install import packages
from replication.engines.install.preflight import refuse
from replication.engines.kv_adapter import Work, text_of, version_of
from replication.engines.sandbox import namespaces, processes
from replication.engines.sandbox.processes import DatabaseNode
from replication.errors import Conflict, Indefinite, NotLeader, OperationError, Unreachable
from replication.plan.plan import Plan
from replication.protocol import Family, StorageRequest, StorageResponse
from replication.v1 import control_pb2, storage_pb2

LEADER = (Family.LEADER,)


def plan(name: str, *overrides: str) -> Plan:
    return api.load_scenario(name, ["cluster.leader=etcd", *overrides]).plan


def refused(plan: Plan) -> str:
    with pytest.raises(api.ConfigError) as caught:
        refuse(plan, LEADER)
    return str(caught.value)


@pytest.fixture
def installed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let every package be there, on a machine that has namespaces and can delay nothing."""
    found = packages.Place(Path("/"), {}, ())
    monkeypatch.setattr("replication.engines.install.preflight.find", lambda *_: found)
    monkeypatch.setattr("replication.engines.install.preflight.version", lambda *_: "99.0")
    monkeypatch.setattr(namespaces, "namespaces", lambda: True)
    monkeypatch.setattr(namespaces, "delays", lambda: False)


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize("name", ["real-crash", "real-partition", "real-pause", "leader-crash"])
def test_a_database_takes_crashes_partitions_and_pauses(name: str) -> None:
    refuse(plan(name), LEADER)


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize(
    ("name", "fault", "why"),
    [
        ("clock-skew-lww", "clock", "expected kill, stop, restart, pause, stutter, wipe"),
        ("add-and-remove-node", "join", "expected kill, stop, restart, pause, stutter, wipe"),
        ("flaky-network", "loss", "its links lose everything or nothing"),
    ],
)
def test_what_a_database_cannot_take_is_refused_by_name(name: str, fault: str, why: str) -> None:
    assert f"{fault} can't be done to etcd: {why}" in refused(plan(name))


@pytest.mark.usefixtures("installed")
def test_packets_are_delayed_only_where_the_kernel_can() -> None:
    slow = plan("real-crash", "fault[1].kind=delay", "fault[1].delay=20ms")
    assert "delay can't be done to etcd: this kernel can't delay packets" in refused(slow)


@pytest.mark.usefixtures("installed")
def test_without_namespaces_nodes_are_cut_off_and_nothing_is_delayed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(namespaces, "namespaces", lambda: False)
    refuse(plan("real-partition"), LEADER)
    words = refused(plan("real-crash", "fault[1].kind=delay", "fault[1].delay=20ms"))
    assert "delay can't be done to etcd: that takes user namespaces, which this" in words
    words = refused(plan("real-crash", "cluster.leader=patroni"))
    assert "PostgreSQL with Patroni needs user namespaces, which this machine refuses" in words


@pytest.mark.usefixtures("installed")
def test_disks_take_namespaces_and_file_systems_in_user_space(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cut = plan("power-cut")
    monkeypatch.setattr(control, "works", lambda: True)
    refuse(cut, LEADER)
    monkeypatch.setattr(control, "works", lambda: False)
    words = "disk can't be done to etcd: that takes"
    assert f"{words} file systems in user space, which this machine refuses; exp" in refused(cut)
    monkeypatch.setattr(namespaces, "namespaces", lambda: False)
    assert f"{words} user namespaces, which this machine refuses; expected: in " in refused(cut)


@pytest.mark.usefixtures("installed")
def test_the_levels_of_cassandra_are_numbers_of_replicas() -> None:
    for wrong in ("r=4", "w=0", "n=4"):
        with pytest.raises(api.ConfigError, match=f"{wrong[0]} is {wrong[2]}, expected"):
            plan("real-crash", "cluster.leaderless=cassandra", f"leaderless.cassandra.{wrong}")


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize("name", ["etcd", "patroni"])
def test_etcd_says_why_it_cannot_be_wiped(name: str) -> None:
    wiped = plan("real-crash", f"cluster.leader={name}", "fault[1].kind=wipe")
    assert "a member without its log does not start where it had one before" in refused(wiped)


@pytest.mark.usefixtures("installed")
def test_cassandra_says_why_it_cannot_be_wiped() -> None:
    wiped = plan("real-crash", "cluster.leaderless=cassandra", "fault[1].kind=wipe")
    with pytest.raises(api.ConfigError, match="a node without its files does not start where it"):
        refuse(wiped, (Family.LEADERLESS,))


def test_a_database_that_is_missing_is_named_with_the_way_to_get_it(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setattr(namespaces, "namespaces", lambda: True)
    monkeypatch.setattr(packages, "CACHE", tmp_path)
    words = refused(plan("real-crash"))
    assert (
        "etcd is not installed (etcd not found); expected: replication systems --get etcd" in words
    )


@pytest.mark.parametrize(("ends_with", "found"), [(0, "3.0.2"), (1, "")])
def test_a_program_that_fails_has_no_version(ends_with: int, found: str, tmp_path: Path) -> None:
    """Its traceback may tell one."""
    program = tmp_path / "usr/bin/fetched"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\necho fetched 3.0.2\nexit {ends_with}\n")
    program.chmod(0o755)
    package = Package(
        programs=("fetched", "sh"), version=("fetched", "--version"), memory_mb=0, start_s=0
    )
    place = packages.find("fetched", package, tmp_path)
    assert not place.missing
    assert packages.version(package, place) == found


def test_a_database_is_not_simulated() -> None:
    done = CliRunner().invoke(main, ["simulate", "real-crash", "--leader", "etcd"])
    assert done.exit_code == 2
    assert "etcd is a real database" in done.output


def test_a_galera_node_without_files_joins_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If the first one made a cluster again, it would be another one, and empty."""
    hosts = {node: Host(node, node, node, tmp_path / node) for node in ("n1", "n2")}
    engine = Galera(GaleraSettings(), hosts)
    assert "--wsrep-new-cluster" in engine.commands(hosts["n1"])[0]
    engine._founder = ""  # once it has made the cluster
    engine._positions["n1"] = "of files that are gone"
    monkeypatch.setattr(engine, "status", AsyncMock())
    hosts["n1"].folder.mkdir()
    asyncio.run(engine.prepare(hosts["n1"]))
    words = " ".join(map(str, engine.commands(hosts["n1"])[0]))
    assert "--wsrep-new-cluster" not in words
    assert "--wsrep-start-position" not in words


def test_after_all_were_down_the_galera_node_with_most_data_begins(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The others wait for it, and all have looked at what they have before."""
    has = {"n1": 266, "n2": 410, "n3": 410, "n4": None}  # the last one can't read its files
    hosts = {node: Host(node, node, node, tmp_path / node) for node in has}
    for host in hosts.values():
        (host.folder / "data").mkdir(parents=True)
        (host.folder / "data" / "ibdata1").touch()
        (host.folder / "data" / "grastate.dat").write_text("safe_to_bootstrap: 0\n")
    engine = Galera(GaleraSettings(), hosts)
    engine._founder = ""

    async def recover(host: Host, *_: str) -> str:
        if has[host.node] is None:
            raise CommandFailed("Unknown/unsupported storage engine: InnoDB")
        return f"WSREP: Recovered position: 1-2:{has[host.node]}\n"

    async def status(host: Host) -> None:
        if host.node != engine._founder:
            raise ConnectionRefusedError

    monkeypatch.setattr(Host, "run", recover)
    monkeypatch.setattr(engine, "status", status)

    async def run() -> None:
        async with asyncio.timeout(10):
            await asyncio.gather(*map(engine.prepare, hosts.values()))

    asyncio.run(run())
    begin = [node for node in has if "--wsrep-new-cluster" in engine.commands(hosts[node])[0]]
    assert begin == ["n2"]
    states = {path.parts[-3]: path.read_text() for path in tmp_path.glob("*/data/grastate.dat")}
    assert [node for node in states if "1" in states[node]] == ["n2"]
    assert "n4" not in states, "it begins anew"


def test_a_redis_node_without_files_follows_the_master_of_the_day(tmp_path: Path) -> None:
    """As an empty master it would take writes until the Sentinels find it."""
    hosts = {node: Host(node, node, node, tmp_path) for node in ("n1", "n2")}
    engine = Redis(RedisSettings(), hosts)
    engine._masters = {"n1": ("n1", 0), "n2": ("n2", 1)}
    asyncio.run(engine.prepare(hosts["n1"]))
    assert "replicaof n2 " in (tmp_path / "redis.conf").read_text()
    assert "sentinel monitor all n2 " in (tmp_path / "sentinel.conf").read_text()


def test_a_redis_master_that_comes_back_is_told_whom_to_follow(tmp_path: Path) -> None:
    """It would lead for ten seconds, and lose what it takes. Its own Sentinel can't know better."""
    hosts = {node: Host(node, node, node, tmp_path) for node in ("n1", "n2", "n3")}
    follows = ["--replicaof", "n2", str(PORT)]
    for rejoins in (True, False):
        engine = Redis(RedisSettings(rejoins=rejoins), hosts)
        assert engine.commands(hosts["n1"])[0] == ["redis-server", "redis.conf"], "the first start"
        # n3 runs the failover, and is the last to say so.
        engine._masters = {"n1": ("n1", 1), "n2": ("n2", 1), "n3": ("n1", 1)}
        assert (engine.commands(hosts["n1"])[0][2:] == follows) is rejoins
        engine._masters = dict.fromkeys(hosts, ("n2", 1))
        assert not engine.commands(hosts["n2"])[0][2:]


def test_nothing_of_a_node_outlives_it_when_one_program_ends_by_itself(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Redis may end on a full disk. Its Sentinel stays, at the port that the next one needs."""
    monkeypatch.setattr(processes, "namespaces", lambda: False)

    async def run() -> None:
        failed = asyncio.Event()
        host = Host("n1", "127.0.0.1", "127.0.0.1", tmp_path)
        node = DatabaseNode(host, signal.SIGTERM, lambda _: failed.set())
        for ends in (node.kill, lambda: node.start([["sleep", "60"]])):
            await node.start([["true"], ["sleep", "60"]])
            await failed.wait()
            failed.clear()
            [left] = node.pids()
            await ends()
            assert process_state(left) == "X"
        await node.kill()

    asyncio.run(run())


def test_sentinels_look_at_a_master_once_its_copies_follow(tmp_path: Path) -> None:
    """They ask it for its copies at once, and then not for ten seconds."""
    hosts = {node: Host(node, node, node, tmp_path) for node in ("n1", "n2")}
    engine = Redis(RedisSettings(), hosts)
    done: list[str] = []

    class Told:
        async def execute_command(self, *command: str) -> object:
            done.append(command[1] if len(command) > 1 else command[0])
            return ["master", 0, [["n2"]] if done.count("ROLE") > 2 else []]

    engine._clients = {(node, port): Told() for node in hosts for port in (PORT, SENTINEL_PORT)}
    asyncio.run(engine.prepare(hosts["n1"]))
    assert "monitor" not in (tmp_path / "sentinel.conf").read_text()
    asyncio.run(engine.form())
    assert done[:4] == ["ROLE", "ROLE", "ROLE", "MONITOR"]
    assert done.count("MONITOR") == 2


class Server:
    """A server of Redis and the Sentinel beside it."""

    epoch = 0
    master = "n1"

    async def ping(self) -> None:
        pass

    async def sentinel_master(self, _name: str) -> dict[str, object]:
        known = {"num-slaves": 1, "num-other-sentinels": 1}
        return {"ip": "n1", "port": PORT, "config-epoch": self.epoch, **known}

    async def sentinel_get_master_addr_by_name(self, _name: str) -> tuple[str, int]:
        return self.master, PORT

    async def execute_command(self, _command: str) -> list[str]:
        return ["master"]


def test_nobody_asks_a_sentinel_that_was_down_until_it_knows_the_master(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its server takes writes at first, and loses them when it follows the master of the day.

    The Sentinel that leads a failover names the new master to clients before it calls it master.
    """
    hosts = {node: Host(node, node, node, tmp_path) for node in ("n1", "n2")}
    engine, server = Redis(RedisSettings(), hosts), Server()
    engine._masters = {"n1": ("n1", 0), "n2": ("n2", 1)}
    engine._clients = {("n1", port): server for port in (PORT, SENTINEL_PORT)}
    monkeypatch.setattr(engine, "_connect", lambda host, port: engine._clients[host.node, port])

    async def run() -> None:
        with pytest.raises(ConnectionError, match="n1 has not heard who is the master"):
            await engine.connect(hosts["n1"])
        server.epoch, server.master = 1, "n2"
        await engine.connect(hosts["n1"])
        with pytest.raises(NotLeader, match="try n2"):
            await engine.write(hosts["n1"], "k", "v", storage_pb2.CONSISTENCY_UNSPECIFIED)

    asyncio.run(run())


# What is asked of an engine.


class Shelf(Engine):
    """A database of one node, in memory; ``error`` is what it answers every operation with."""

    package = Package(programs=(), memory_mb=0, start_s=0)
    error: Exception | None = None

    def __init__(self) -> None:
        super().__init__(None, {"n1": Host("n1", "", "", Path())})
        self.held: dict[str, str] = {}

    def commands(self, host: Host) -> Sequence[Sequence[str]]:
        return []

    async def connect(self, host: Host) -> None:
        pass

    async def status(self, host: Host) -> control_pb2.NodeStatus:
        return control_pb2.NodeStatus()

    async def contents(self, host: Host, prefix: str) -> Mapping[str, Held]:
        return {}

    async def read(self, host: Host, key: str, level: int) -> Held | None:
        return Held(self.held[key]) if key in self.held else None

    async def write(self, host: Host, key: str, text: str, level: int) -> None:
        if self.error is not None:
            raise self.error
        self.held[key] = text

    async def swap(self, host: Host, key: str, old: str | None, new: str) -> bool:
        if self.held.get(key) != old:
            return False
        self.held[key] = new
        return True


class Answers:
    """Takes the one answer to an attempt."""

    def __init__(self) -> None:
        self.got: asyncio.Future[StorageResponse | OperationError] = asyncio.Future()

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        self.got.set_result(result)


def asked(shelf: Shelf, *requests: StorageRequest) -> StorageResponse | OperationError:
    """Return the answer to the last of ``requests``."""

    async def ask() -> StorageResponse | OperationError:
        work = Work(shelf, "mine/", lambda node: True, contexts=False)
        for request in requests:
            answers = Answers()
            assert work.submit(Attempt("n1", request, 50_000_000, 0), answers)
            result = await answers.got
        return result

    return asyncio.run(ask())


def writer(sequence: int) -> storage_pb2.WriteId:
    return storage_pb2.WriteId(client_id="c1", sequence=sequence)


def put(value: bytes, sequence: int = 1) -> storage_pb2.PutRequest:
    return storage_pb2.PutRequest(key="k", value=value, write_id=writer(sequence))


def swap(expected: bytes | None, value: bytes) -> storage_pb2.CompareAndSetRequest:
    return storage_pb2.CompareAndSetRequest(
        key="k", expected=expected, value=value, write_id=writer(9)
    )


def test_a_text_names_its_writer_whatever_the_value_is() -> None:
    for value in (b"", b"a|b:c", "ü".encode()):
        version = version_of(Held(text_of(put(value, 7))))
        assert (version.value, version.write_id) == (value, writer(7))
        assert not version.tombstone
    gone = version_of(Held(text_of(storage_pb2.DeleteRequest(key="k", write_id=writer(8)))))
    assert gone.tombstone
    assert gone.write_id == writer(8)


def test_every_key_has_the_prefix() -> None:
    shelf = Shelf()
    found = asked(shelf, put(b"a"), storage_pb2.GetRequest(key="k"))
    assert list(shelf.held) == ["mine/k"]
    assert isinstance(found, storage_pb2.GetResponse)
    assert [each.value for each in found.versions] == [b"a"]


def test_compare_and_set_compares_the_value_and_not_its_writer() -> None:
    done = storage_pb2.CompareAndSetResponse
    delete = storage_pb2.DeleteRequest(key="k", write_id=writer(2))
    assert isinstance(asked(Shelf(), put(b"a"), swap(b"a", b"b")), done)
    assert isinstance(asked(Shelf(), put(b"a"), swap(b"x", b"b")), Conflict)
    assert isinstance(asked(Shelf(), swap(None, b"b")), done)
    assert isinstance(asked(Shelf(), put(b"a"), swap(None, b"b")), Conflict)
    assert isinstance(asked(Shelf(), put(b"a"), delete, swap(None, b"b")), done)


@pytest.mark.parametrize(
    ("error", "told"),
    [
        (NotLeader("n2", 3), NotLeader("n2", 3)),
        (ConnectionRefusedError(), Unreachable("n1")),
        (ConnectionResetError("gone"), Indefinite("ConnectionResetError")),
        (ValueError("a driver's"), Indefinite("ValueError")),
        (TimeoutError(), Indefinite("TIMEOUT")),
    ],
)
def test_an_error_is_definite_only_if_it_is_known_to_be(
    error: Exception, told: OperationError
) -> None:
    shelf = Shelf()
    shelf.error = error
    assert asked(shelf, put(b"a")) == told


@pytest.mark.parametrize(
    ("name", "settings", "told"),
    [
        ("etcd", {}, "Its members elect a leader. What decides these figures is at its default."),
        ("etcd", {"election_timeout_ns": 10**10}, "Set: election-timeout 10 s (default 1 s)."),
        ("redis", {}, "Its Sentinels promote a replica. Set: down-after-milliseconds 1.5 s ("),
        ("redis", {"down_after_ns": 10**9}, "a replica. With so short a timeout they may replace"),
        ("redis", {"down_after_ns": 30 * 10**9}, "a replica. Set: appendonly yes (default no),"),
        ("postgresql", {}, "a monitor of ours that promotes a standby 1 s after"),
        ("postgresql", {}, "synchronous_standby_names ANY 1 (n1, n2, n3) (default none)"),
    ],
)
def test_a_database_is_not_shown_without_what_was_set(
    name: str, settings: dict[str, int], told: str
) -> None:
    backend = load_backend(name)
    assert backend.engine is not None
    hosts = {node: Host(node, "", "", Path()) for node in ("n1", "n2", "n3")}
    engine = backend.engine(backend.settings_type(**settings), hosts)
    assert told in engine.conditions(backend.title)


class Line:
    """A connection."""

    closed = False

    def close(self) -> None:
        self.closed = True


def test_a_connection_stays_with_work_that_nobody_waits_for_until_it_is_done() -> None:
    made: list[Line] = []

    async def connect(host: Host) -> Line:
        made.append(Line())
        return made[-1]

    async def use() -> None:
        connections = Connections(connect, lambda each: each.closed, Line.close, most=2)
        host, answer = Host("n1", "", "", Path()), asyncio.Event()
        served: list[Line] = []

        async def work(line: Line) -> None:
            await answer.wait()
            served.append(line)

        for _ in range(2):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(connections.use(host, work), 0.01)
        with pytest.raises(Unreachable):
            await connections.use(host, work)
        assert not served
        answer.set()
        await asyncio.sleep(0)
        assert served == made
        await connections.use(host, work)
        assert len(made) == 2
        assert not any(each.closed for each in made)

    asyncio.run(use())


def test_a_connection_that_comes_too_late_is_there_for_the_next() -> None:
    """On a busy machine it may take longer than any client waits."""
    made: list[Line] = []

    async def use() -> None:
        may_connect = asyncio.Event()

        async def connect(host: Host) -> Line:
            await may_connect.wait()
            made.append(Line())
            return made[-1]

        async def work(line: Line) -> Line:
            return line

        connections = Connections(connect, lambda each: each.closed, Line.close, most=2)
        host = Host("n1", "", "", Path())
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(connections.use(host, work), 0.01)
        may_connect.set()
        await asyncio.sleep(0)
        assert [await connections.use(host, work) for _ in range(2)] == made * 2

    asyncio.run(use())
    assert len(made) == 1


# The databases themselves, where they are installed.


def missing(name: str) -> str:
    """Return why the database ``name`` can't run here; "" when it can."""
    engine = load_backend(name).engine
    assert engine is not None
    lacking = packages.find(name, engine.package).missing
    if lacking:
        return f"{name} is not installed: {', '.join(lacking)}"
    return "" if namespaces.namespaces() else f"{name}: no user namespaces here"


SHORT = (
    *("run.duration=8s", "run.warmup=1s", "run.settle=4s"),
    *("fault[1].at=2s", "fault[1].for=3s", "workload.arrival.rate=60/s"),
)


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
@pytest.mark.parametrize(
    ("scenario", "name"),
    [("real-partition", "etcd"), ("real-crash", "postgresql")],  # .ci/run has etcd and Redis crash
)
def test_a_database_keeps_its_promises(scenario: str, name: str, tmp_path: Path) -> None:
    if why := missing(name):
        pytest.skip(why)
    chosen = api.load_scenario(scenario, [f"cluster.leader={name}", *SHORT])
    kept_its_promises(api.run(chosen, LEADER, runs=tmp_path))


@pytest.mark.long
@pytest.mark.engines
@pytest.mark.processes
def test_a_leader_is_cut_off_where_namespaces_are_refused(tmp_path: Path) -> None:
    if why := missing("etcd"):
        pytest.skip(why)
    none_more = "ip link set lo up; echo 0 > /proc/sys/user/max_user_namespaces"
    subprocess.run(
        [
            *(*namespaces.APART, "sh", "-c", f'{none_more}; exec "$0" "$@"', sys.executable),
            *("-m", "replication", "run", "real-partition", "--side", "leader", "--leader", "etcd"),
            *(f"--set={each}" for each in SHORT),
        ],
        cwd=tmp_path,
        check=False,  # its exit code tells how busy this machine is
    )
    found = api.check_run(tmp_path / "runs" / "latest")
    kept_its_promises(found)
    assert not found.sides["leader"].faults[0].evidence[0].startswith("0 messages between nodes")


def kept_its_promises(found: RunFindings) -> None:
    side = found.sides["leader"]
    assert side.problems == []
    assert [fault.problem for fault in side.faults] == [None]
    assert found.verdict != "violated"


def test_no_thread_waits_for_a_zookeeper_that_was_given_up(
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
        assert not [each for stack in stacks for each in stack if "kazoo/client" in each.filename]

    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        asyncio.run(run(deaf.getsockname()[1]))
