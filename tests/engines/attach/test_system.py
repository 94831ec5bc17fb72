"""Clusters that run already: what may be done to them, and what is never done."""

import asyncio
import os
import signal
from pathlib import Path
from typing import Any

import pytest
import uvloop

from leaderless.cassandra import Cassandra, CassandraSettings
from leaderless.cassandra import backend as ours
from replication import api
from replication.engines.attach import run, system
from replication.engines.attach.partitions import cuts
from replication.engines.attach.run import said_by, tidy, to_its_end
from replication.engines.attach.site import read_site
from replication.engines.attach.system import AttachedNode, attached
from replication.engines.engine import Host
from replication.engines.install.preflight import refuse
from replication.errors import ConfigError, Indefinite, NotLeader, QuorumUnreachable
from replication.plan.model import LinkRule
from replication.protocol import Family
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


def judge(shop: Path, scenario: str, *overrides: str) -> None:
    chosen = api.load_scenario(scenario, [f'cluster.leader="attach:{shop}"', *overrides])
    refuse(chosen.plan, (Family.LEADER,))


def refused(shop: Path, scenario: str, *overrides: str) -> str:
    with pytest.raises(ConfigError) as caught:
        judge(shop, scenario, *overrides)
    return str(caught.value)


def test_a_fault_without_a_command_is_refused_before_the_run(shop: Path) -> None:
    refuse(
        api.load_scenario("real-crash", [f'cluster.leader="attach:{shop}"']).plan, (Family.LEADER,)
    )
    assert "pause can't be done to etcd (shop): [faults] has no command resume" in refused(
        shop, "real-pause"
    )
    assert "partition can't be done to etcd (shop)" in refused(shop, "real-partition")


def test_the_nodes_of_the_scenario_are_those_of_the_cluster(shop: Path) -> None:
    words = refused(shop, "real-crash", "cluster.nodes=5")
    assert "the scenario is for n1, n2, n3, n4, n5, the cluster has n1, n2, n3" in words


def test_every_mistake_in_the_file_is_named(shop: Path) -> None:
    shop.write_text(SHOP.replace("prefix", "prefixes").replace("start", "begin"))
    with pytest.raises(ConfigError) as caught:
        attached(str(shop))
    assert caught.value.problems == (
        f"{shop}: prefix: missing",
        f"{shop}: faults.begin: unknown key",
        f"{shop}: prefixes: unknown key",
    )


def node_of(shop: Path) -> AttachedNode:
    engine = attached(str(shop)).engine
    assert engine is not None
    assert engine.site is not None
    return AttachedNode(Host("n1", "10.0.0.1", "10.0.0.1", Path()), engine.site)


def test_what_a_command_says_is_the_evidence(shop: Path) -> None:
    node = node_of(shop)

    async def use() -> None:
        dead = await node.kill()
        assert (dead.words, dead.shown) == ("kill n1: n1 at 10.0.0.1 is dead", True)
        assert not node.is_running
        await node.release()
        assert node.is_running, "it is left as it was found"
        still = await node.pause()
        assert (still.words, still.shown) == ("pause n1: exit code 7", False)
        assert not node.paused

    asyncio.run(use())


def test_an_interrupted_command_is_undone_all_the_same(shop: Path, tmp_path: Path) -> None:
    """Ctrl-C may come while a node is being killed."""
    done, go_on = tmp_path / "done", tmp_path / "go on"
    os.mkfifo(go_on)
    kill, start = f"cat '{go_on}'; echo killed >> '{done}'", f"echo started >> '{done}'"
    faults = f'[faults]\nkill = "{kill}"\nstart = "{start}"\n'
    shop.write_text(SHOP.partition("[faults]")[0] + faults)
    node = node_of(shop)

    async def interrupt() -> None:
        killing = asyncio.create_task(node.kill())
        opened = await asyncio.to_thread(go_on.open, "w")  # returns when the command has begun
        killing.cancel()
        with pytest.raises(asyncio.CancelledError):
            await killing
        releasing = asyncio.create_task(node.release())
        opened.close()
        await releasing

    asyncio.run(interrupt())
    assert done.read_text().split() == ["killed", "started"]


def test_a_node_that_a_command_starts_outlives_us(shop: Path) -> None:
    """It is in no process group of ours, which Ctrl-C ends, and has no file or pipe of ours."""
    shop.write_text(SHOP.replace("exit 7", "sleep 60 & echo $!"))
    ours, other = os.pipe()
    os.set_inheritable(ours, True)
    evidence = uvloop.run(node_of(shop).pause())
    os.close(other)
    pid = int(evidence.words.split()[-1])
    try:
        assert not Path(f"/proc/{pid}/fd/{ours}").exists()
        assert os.getsid(pid) != os.getsid(0)
        assert not Path(f"/proc/{pid}/fd/1").readlink().name.startswith("pipe")
    finally:
        os.kill(pid, signal.SIGKILL)
        os.close(ours)


def test_a_foreign_cassandra_may_have_done_a_compare_and_set_that_it_called_unavailable(
    shop: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It may have Paxos v1. Ours has v2, which says so only before it proposes anything."""

    async def unavailable(*_: object) -> None:
        raise QuorumUnreachable(2, 1)

    monkeypatch.setattr(Cassandra, "_ask", unavailable)
    shop.write_text(SHOP.replace("etcd", "cassandra"))
    host = Host("n1", "", "", Path())
    for backend, told in ((attached(str(shop)), Indefinite), (ours, QuorumUnreachable)):
        assert backend.engine is not None
        engine = backend.engine(CassandraSettings(), {"n1": host})
        for old in (None, "old"):
            with pytest.raises(told):
                asyncio.run(engine.swap(host, "k", old, "new"))


LOGIN = """
user = "shop"
password_from = "SHOP_PASSWORD"
tls = { ca = "ca.pem", verify = true }
"""


def test_ports_and_login_are_those_of_the_file(shop: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = SHOP.replace('"10.0.0.2"', '"db2:2380"').replace('"10.0.0.3"', '"[::1]:2381"')
    shop.write_text(LOGIN + text)
    site = read_site(shop)
    assert site.addresses == {"n1": "10.0.0.1", "n2": "db2", "n3": "::1"}
    assert [site.ports(node, (2379,)) for node in site.nodes] == [{}, {2379: 2380}, {2379: 2381}]
    monkeypatch.delenv("SHOP_PASSWORD", raising=False)
    words = refused(shop, "real-crash")
    assert "password_from: the environment has no SHOP_PASSWORD" in words
    assert f"tls.ca: there is no file {shop.parent / 'ca.pem'}" in words
    monkeypatch.setenv("SHOP_PASSWORD", "se cret")
    (shop.parent / "ca.pem").touch()
    judge(shop, "real-crash")
    assert site.password == "se cret"


@pytest.mark.parametrize(
    ("engine", "line", "words"),
    [
        ("etcd", 'database = "shop"', "database: etcd is reached without it here"),
        ("etcd", "tls = { verify = false }", "tls.verify: etcd is reached without it here"),
        ("zookeeper", 'user = "shop"', "user: ZooKeeper is reached without it here"),
        ("redis", "sentinels = { n4 = 1 }", "sentinels.n4: there is no such node"),
        ("redis", 'tls = { key = "a" }', "tls.certificate: missing, its key is there"),
    ],
)
def test_what_a_driver_does_not_take_is_refused(
    shop: Path, engine: str, line: str, words: str
) -> None:
    shop.write_text(f"{line}\n{SHOP.replace('etcd', engine)}")
    with pytest.raises(ConfigError) as caught:
        attached(str(shop))
    assert caught.value.problems == (f"{shop}: {words}",)


@pytest.mark.parametrize("place", ["", "10.0.0.1:", "10.0.0.1:x", "10.0.0.1:70000", ":2379"])
def test_an_address_is_one(shop: Path, place: str) -> None:
    shop.write_text(SHOP.replace("10.0.0.1", place))
    with pytest.raises(ConfigError, match=r"nodes\.n1"):
        attached(str(shop))


class Foreign:
    """A cluster that isn't ours: its second node leads, and passes a write on late."""

    def __init__(self) -> None:
        self.hosts = {node: Host(node, "", "", Path()) for node in ("n1", "n2")}
        self.keys = {"theirs", "mine/run/a"}
        self.late = ["mine/run/b"]
        self.moved_out: list[str] = []

    async def forget(self, host: Host, prefix: str) -> None:
        if host.node != "n2":
            raise NotLeader("n2", 1)
        self.keys = {key for key in self.keys if not key.startswith(prefix)}

    async def contents(self, host: Host, prefix: str) -> dict[str, str]:
        self.keys.update(self.late)
        self.late.clear()
        return {key: "" for key in self.keys if key.startswith(prefix)}

    async def move_out(self, host: Host) -> None:
        self.moved_out.append(host.node)

    def how_to_forget(self, prefix: str) -> str:
        return f"delete {prefix}"


def test_our_keys_go_and_no_others() -> None:
    cluster: Any = Foreign()
    assert asyncio.run(tidy(cluster, ["n1", "n2"], "mine/run/")) == ""
    assert cluster.keys == {"theirs"}
    assert cluster.moved_out == ["n1", "n2"]


def test_keys_that_cannot_be_deleted_are_named_with_the_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster: Any = Foreign()
    monkeypatch.setattr(run, "TIDY_S", 0.01)
    told = asyncio.run(tidy(cluster, ["n1"], "mine/run/"))
    assert told == "keys of ours are left (n1 still has some). To delete them: delete mine/run/"


def test_ctrl_c_does_not_stop_what_leaves_a_cluster_whole() -> None:
    async def interrupt() -> list[str]:
        done, go_on = [], asyncio.Event()

        async def leave() -> None:
            await go_on.wait()
            done.append("left")

        leaving = asyncio.create_task(to_its_end(leave()))
        for _ in range(3):
            await asyncio.sleep(0)
            leaving.cancel()
        go_on.set()
        with pytest.raises(asyncio.CancelledError):
            await leaving
        return done

    assert asyncio.run(interrupt()) == ["left"]


def test_who_refuses_us_is_quoted() -> None:
    assert said_by(ValueError(1045, "Access denied for user 'shop'")) == (
        "Access denied for user 'shop'"
    )
    assert said_by(ConnectionRefusedError(111, "Connection refused")) == "Connection refused"
    assert said_by(NotLeader("n2", 1)) == str(NotLeader("n2", 1)).rstrip(".")
    assert said_by(TimeoutError()) == "TimeoutError"


def test_a_start_that_fails_is_tried_again(
    shop: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "AGAIN_S", 0.0)
    start = f"echo x >> {tmp_path}/tries; test $(wc -l < {tmp_path}/tries) = 3"
    shop.write_text(SHOP.replace('start = "true"', f'start = "{start}"'))
    node = node_of(shop)

    async def use() -> None:
        await node.kill()
        await node.release()

    asyncio.run(use())
    assert node.is_running


def between(one: str, other: str) -> list[LinkRule]:
    """Return the rules of a partition: "n1 n2" from "n3"."""
    pairs = [(here, there) for here in one.split() for there in other.split()]
    return [LinkRule(*link, loss=1.0) for pair in pairs for link in (pair, pair[::-1])]


def test_as_few_nodes_as_will_do_are_cut_off() -> None:
    nodes = ["n1", "n2", "n3", "n4", "n5"]
    assert cuts(between("n3 c1", "n1 n2 n4 n5 c2"), nodes) == {"n3": ["n1", "n2", "n4", "n5"]}
    assert cuts(between("n1 n2", "n3 n4 n5"), nodes) == {
        "n1": ["n3", "n4", "n5"],
        "n2": ["n3", "n4", "n5"],
    }
    assert cuts(between("c1", "n1"), nodes) == {}


def test_a_partition_that_a_command_cannot_make_is_refused(shop: Path) -> None:
    shop.write_text(SHOP + 'cut = "true"\nheal = "true"\n')
    judge(shop, "real-partition")
    one_way = ('fault[1].shape="one-way"', 'fault[1].target="n1"')
    assert "commands cut links both ways" in refused(shop, "real-partition", *one_way)
    five = SHOP.replace("[faults]", "").replace(" }\n", ', n4 = "d", n5 = "e" }\n[faults]\n')
    shop.write_text(five + 'cut = "true"\nheal = "true"\n')
    words = "[faults] cut takes a node off from all others, since it has no {peers}"
    assert words in refused(shop, "real-partition", "cluster.nodes=5")
    shop.write_text(five + 'cut = "echo {peers}"\nheal = "true"\n')
    judge(shop, "real-partition", "cluster.nodes=5")


def test_links_are_healed_also_if_nobody_asks_for_it(shop: Path) -> None:
    shop.write_text(SHOP + 'cut = "echo not to {peers}"\nheal = "echo whole"\n')
    node = node_of(shop)

    async def use() -> None:
        (said,) = await node.cut_off(["10.0.0.2", "10.0.0.3"])
        assert said == Evidence("cut n1: not to 10.0.0.2,10.0.0.3", True)
        assert node.cut_off_from
        await node.release()
        assert not node.cut_off_from
        assert list(node.mending()) == ["echo whole"]

    asyncio.run(use())
