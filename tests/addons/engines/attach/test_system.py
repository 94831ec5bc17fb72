"""Attached clusters: cluster files, fault commands, and cleanup after a run."""

import asyncio
import os
import select
import signal
from pathlib import Path
from typing import Any

import pytest
import uvloop

from leaderless.databases.cassandra import Cassandra, CassandraSettings
from leaderless.databases.cassandra import backend as cassandra_backend
from replication import api
from replication.addons.engines.attach import run, system
from replication.addons.engines.attach.command_log import log_path
from replication.addons.engines.attach.partitions import nodes_to_isolate
from replication.addons.engines.attach.run import (
    delete_test_keys,
    driver_error_message,
    run_uncancellable,
)
from replication.addons.engines.attach.site import read_site
from replication.addons.engines.attach.system import AttachedNode, attached
from replication.addons.engines.host import Host
from replication.errors import ConfigError, Indefinite, NotLeader, QuorumUnreachable
from replication.plan.model import LinkRule
from replication.protocol import Family
from replication.running.cluster.execute import check_prerequisites
from replication.system import Evidence

SHOP = """
engine = "etcd"
prefix = "mine/"
nodes = { n1 = "10.0.0.1", n2 = "10.0.0.2", n3 = "10.0.0.3" }
[faults]
kill = "echo {node} at {address} is dead"
start = "true"
pause = "exit 7"
"""


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    path = tmp_path / "shop.toml"
    path.write_text(SHOP)
    return path


def check_scenario(shop: Path, scenario: str, *overrides: str) -> None:
    chosen = api.load_scenario(scenario, [f'cluster.leader="attach:{shop}"', *overrides])
    check_prerequisites(chosen.plan, (Family.LEADER,))


def preflight_error(shop: Path, scenario: str, *overrides: str) -> str:
    with pytest.raises(ConfigError) as caught:
        check_scenario(shop, scenario, *overrides)
    return str(caught.value)


def test_fault_without_a_command_is_rejected_before_the_run(shop: Path) -> None:
    check_prerequisites(
        api.load_scenario("real-crash", [f'cluster.leader="attach:{shop}"']).plan, (Family.LEADER,)
    )
    assert (
        "cannot inject pause into etcd (shop): [faults] has no resume command"
        in preflight_error(shop, "real-pause")
    )
    assert "cannot inject partition into etcd (shop)" in preflight_error(shop, "real-partition")


def test_scenario_nodes_must_match_the_cluster(shop: Path) -> None:
    message = preflight_error(shop, "real-crash", "cluster.nodes=5")
    assert "the scenario has nodes n1, n2, n3, n4, n5, but the cluster has n1, n2, n3" in message


def test_every_error_in_the_site_file_is_reported(shop: Path) -> None:
    shop.write_text(SHOP.replace("prefix", "prefixes").replace("start", "begin"))
    with pytest.raises(ConfigError) as caught:
        attached(str(shop))
    assert caught.value.problems == (
        f"{shop}: prefix: missing",
        f"{shop}: faults.begin: unknown key",
        f"{shop}: prefixes: unknown key",
    )


def attached_node(shop: Path) -> AttachedNode:
    engine = attached(str(shop)).engine
    assert engine is not None
    assert engine.site is not None
    return AttachedNode(Host("n1", "10.0.0.1", "10.0.0.1", Path()), engine.site)


def test_exit_code_of_a_command_is_the_fault_evidence(shop: Path) -> None:
    node = attached_node(shop)

    async def exercise() -> None:
        killed = await node.kill()
        assert (killed.description, killed.confirmed) == ("kill n1: exit code 0", True)
        assert log_path().read_text().endswith("kill n1: exit code 0\nn1 at 10.0.0.1 is dead\n")
        assert not node.is_running
        await node.release()
        assert node.is_running, "the node is restored"
        paused = await node.pause()
        assert paused == Evidence("pause n1: exit code 7 (no output)", False)
        assert not node.paused

    asyncio.run(exercise())


def test_a_fault_is_undone_although_its_output_cannot_be_logged(shop: Path) -> None:
    node = attached_node(shop)
    log_path().unlink()
    assert asyncio.run(node.kill()).confirmed
    asyncio.run(node.release())
    assert node.is_running


def test_interrupted_fault_command_is_still_undone(shop: Path, tmp_path: Path) -> None:
    """Ctrl-C may come while a node is being killed."""
    done, fifo = tmp_path / "done", tmp_path / "go on"
    os.mkfifo(fifo)
    kill, start = f"cat '{fifo}'; echo killed >> '{done}'", f"echo started >> '{done}'"
    faults = f'[faults]\nkill = "{kill}"\nstart = "{start}"\n'
    shop.write_text(SHOP.partition("[faults]")[0] + faults)
    node = attached_node(shop)

    async def interrupt() -> None:
        killing = asyncio.create_task(node.kill())
        opened = await asyncio.to_thread(fifo.open, "w")  # returns when the command has begun
        killing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await killing
        releasing = asyncio.create_task(node.release())
        opened.close()
        await releasing

    asyncio.run(interrupt())
    assert done.read_text().split() == ["killed", "started"]


def test_node_started_by_a_command_outlives_the_runner(shop: Path) -> None:
    """It shares no process group, which Ctrl-C would kill, and no descriptor with the runner."""
    shop.write_text(SHOP.replace("exit 7", "sleep 60 & echo $!"))
    inherited, other = os.pipe()
    os.set_inheritable(inherited, True)
    uvloop.run(attached_node(shop).pause())
    os.close(other)
    pid = int(log_path().read_text().split()[-1])
    try:
        assert not Path(f"/proc/{pid}/fd/{inherited}").exists()
        assert os.getsid(pid) != os.getsid(0)
        assert not Path(f"/proc/{pid}/fd/1").readlink().name.startswith("pipe")
    finally:
        os.kill(pid, signal.SIGKILL)
        os.close(inherited)


def test_unavailable_compare_and_set_is_indefinite_on_attached_cassandra(
    shop: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may use Paxos v1. Our clusters use v2, which reports this only before proposing."""

    async def unavailable(*_: object) -> None:
        raise QuorumUnreachable(2, 1)

    monkeypatch.setattr(Cassandra, "_query", unavailable)
    shop.write_text(SHOP.replace("etcd", "cassandra"))
    host = Host("n1", "", "", Path())
    for backend, expected_error in (
        (attached(str(shop)), Indefinite),
        (cassandra_backend, QuorumUnreachable),
    ):
        assert backend.engine is not None
        engine = backend.engine(CassandraSettings(), {"n1": host})
        for old in (None, "old"):
            with pytest.raises(expected_error):
                asyncio.run(engine.swap(host, "k", old, "new"))


LOGIN = """
user = "shop"
password_from = "SHOP_PASSWORD"
tls = { ca = "ca.pem", verify = true }
"""


def test_ports_and_credentials_come_from_the_site_file(
    shop: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = SHOP.replace('"10.0.0.2"', '"db2:2380"').replace('"10.0.0.3"', '"[::1]:2381"')
    shop.write_text(LOGIN + text)
    site = read_site(shop)
    assert site.addresses == {"n1": "10.0.0.1", "n2": "db2", "n3": "::1"}
    assert [site.ports(node, (2379,)) for node in site.nodes] == [{}, {2379: 2380}, {2379: 2381}]
    monkeypatch.delenv("SHOP_PASSWORD", raising=False)
    message = preflight_error(shop, "real-crash")
    assert "password_from: the environment variable SHOP_PASSWORD is not set" in message
    assert f"tls.ca: file not found: {shop.parent / 'ca.pem'}" in message
    monkeypatch.setenv("SHOP_PASSWORD", "se cret")
    (shop.parent / "ca.pem").touch()
    check_scenario(shop, "real-crash")
    assert site.password == "se cret"


@pytest.mark.parametrize(
    ("engine", "line", "message"),
    [
        ("etcd", 'database = "shop"', "database: not supported for etcd"),
        ("etcd", "tls = { verify = false }", "tls.verify: not supported for etcd"),
        ("zookeeper", 'user = "shop"', "user: not supported for ZooKeeper"),
        ("redis", "sentinels = { n4 = 1 }", "sentinels.n4: no such node in [nodes]"),
        ("redis", 'tls = { key = "a" }', "tls.certificate: required when tls.key is set"),
    ],
)
def test_unsupported_site_keys_are_rejected(
    shop: Path, engine: str, line: str, message: str
) -> None:
    shop.write_text(f"{line}\n{SHOP.replace('etcd', engine)}")
    with pytest.raises(ConfigError) as caught:
        attached(str(shop))
    assert caught.value.problems == (f"{shop}: {message}",)


@pytest.mark.parametrize("place", ["", "10.0.0.1:", "10.0.0.1:x", "10.0.0.1:70000", ":2379"])
def test_invalid_address_is_rejected(shop: Path, place: str) -> None:
    shop.write_text(SHOP.replace("10.0.0.1", place))
    with pytest.raises(ConfigError, match=r"nodes\.n1"):
        attached(str(shop))


class FakeAttachedEngine:
    """An attached cluster whose second node is the leader and replicates one write late."""

    def __init__(self) -> None:
        self.hosts = {node: Host(node, "", "", Path()) for node in ("n1", "n2")}
        self.keys = {"theirs", "mine/run/a"}
        self.late = ["mine/run/b"]
        self.moved_out: list[str] = []

    async def delete_prefix(self, host: Host, prefix: str) -> None:
        if host.node != "n2":
            raise NotLeader("n2", 1)
        self.keys = {key for key in self.keys if not key.startswith(prefix)}

    async def contents(self, host: Host, prefix: str) -> dict[str, str]:
        self.keys.update(self.late)
        self.late.clear()
        return {key: "" for key in self.keys if key.startswith(prefix)}

    async def drop_test_table(self, host: Host) -> None:
        self.moved_out.append(host.node)

    def delete_prefix_command(self, prefix: str) -> str:
        return f"delete {prefix}"


def test_cleanup_deletes_only_the_test_keys() -> None:
    cluster: Any = FakeAttachedEngine()
    assert asyncio.run(delete_test_keys(cluster, ["n1", "n2"], "mine/run/")) == ""
    assert cluster.keys == {"theirs"}
    assert cluster.moved_out == ["n1", "n2"]


def test_failed_cleanup_reports_the_manual_delete_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster: Any = FakeAttachedEngine()
    monkeypatch.setattr(run, "CLEANUP_TIMEOUT_S", 0.01)
    problem = asyncio.run(delete_test_keys(cluster, ["n1"], "mine/run/"))
    assert (
        problem
        == "test keys remain in the cluster (still present on n1). To delete them: delete mine/run/"
    )


def test_cancellation_does_not_interrupt_cleanup() -> None:
    async def interrupt() -> list[str]:
        done, proceed = [], asyncio.Event()

        async def clean_up() -> None:
            await proceed.wait()
            done.append("left")

        cleanup = asyncio.create_task(run_uncancellable(clean_up()))
        for _ in range(3):
            await asyncio.sleep(0)
            cleanup.cancel()
        proceed.set()
        with pytest.raises(asyncio.CancelledError):
            await cleanup
        return done

    assert asyncio.run(interrupt()) == ["left"]


def test_driver_error_message_is_extracted() -> None:
    assert driver_error_message(ValueError(1045, "Access denied for user 'shop'")) == (
        "Access denied for user 'shop'"
    )
    assert (
        driver_error_message(ConnectionRefusedError(111, "Connection refused"))
        == "Connection refused"
    )
    assert driver_error_message(NotLeader("n2", 1)) == str(NotLeader("n2", 1)).rstrip(".")
    assert driver_error_message(TimeoutError()) == "TimeoutError"


def test_failed_start_command_is_retried(
    shop: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "RETRY_INTERVAL_S", 0.0)
    start = f"echo x >> {tmp_path}/tries; test $(wc -l < {tmp_path}/tries) = 3"
    shop.write_text(SHOP.replace('start = "true"', f'start = "{start}"'))
    node = attached_node(shop)

    async def exercise() -> None:
        await node.kill()
        await node.release()

    asyncio.run(exercise())
    assert node.is_running


def partition_rules(one: str, other: str) -> list[LinkRule]:
    """Return the link rules that partition two groups of nodes, such as "n1 n2" and "n3"."""
    pairs = [(here, there) for here in one.split() for there in other.split()]
    return [LinkRule(*link, loss=1.0) for pair in pairs for link in (pair, pair[::-1])]


def test_partition_isolates_as_few_nodes_as_possible() -> None:
    nodes = ["n1", "n2", "n3", "n4", "n5"]
    assert nodes_to_isolate(partition_rules("n3 c1", "n1 n2 n4 n5 c2"), nodes) == {
        "n3": ["n1", "n2", "n4", "n5"]
    }
    assert nodes_to_isolate(partition_rules("n1 n2", "n3 n4 n5"), nodes) == {
        "n1": ["n3", "n4", "n5"],
        "n2": ["n3", "n4", "n5"],
    }
    assert nodes_to_isolate(partition_rules("c1", "n1"), nodes) == {}


@pytest.mark.long
def test_partition_that_the_cut_command_cannot_create_is_rejected(shop: Path) -> None:
    shop.write_text(SHOP + 'cut = "true"\nheal = "true"\n')
    check_scenario(shop, "real-partition")
    one_way = ('fault[1].shape="one-way"', 'fault[1].target="n1"')
    assert "cannot create a one-way partition" in preflight_error(shop, "real-partition", *one_way)
    five = SHOP.replace("[faults]", "").replace(" }\n", ', n4 = "d", n5 = "e" }\n[faults]\n')
    shop.write_text(five + 'cut = "true"\nheal = "true"\n')
    message = "has no {peers} placeholder, so it can only isolate a node from all others"
    assert message in preflight_error(shop, "real-partition", "cluster.nodes=5")
    shop.write_text(five + 'cut = "echo {peers}"\nheal = "true"\n')
    check_scenario(shop, "real-partition", "cluster.nodes=5")


def test_release_heals_a_remaining_partition(shop: Path) -> None:
    shop.write_text(SHOP + 'cut = "echo not to {peers}"\nheal = "echo whole"\n')
    node = attached_node(shop)

    async def exercise() -> None:
        (evidence,) = await node.isolate_from(["n2", "n3"])
        assert evidence.confirmed
        assert log_path().read_text().endswith("not to 10.0.0.2,10.0.0.3\n")
        assert node.isolated_from
        await node.release()
        assert not node.isolated_from
        assert list(node.recovery_commands()) == ["echo whole"]

    asyncio.run(exercise())


@pytest.mark.long
def test_command_that_times_out_is_killed_with_its_children(
    shop: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fifo = tmp_path / "held open"
    os.mkfifo(fifo)
    reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
    monkeypatch.setattr(system, "COMMAND_TIMEOUT_S", 0.3)
    shop.write_text(SHOP.replace("exit 7", f"echo waiting; exec 3> '{fifo}'; sleep 30 & wait"))
    evidence = asyncio.run(attached_node(shop).pause())
    result = "pause n1: the command timed out after 0.3 s and was killed"
    assert evidence == Evidence(f"{result} (its output is in {log_path()})", False)
    assert log_path().read_text().endswith(f"{result}\nwaiting\n")
    assert select.select([reader], [], [], 10)[0], "the last writer has closed the pipe"
    os.close(reader)
