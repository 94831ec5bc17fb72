"""raftos through the common API, including its split brain in an even-sized cluster."""

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest

from leader.raftos import RaftosSettings, adapter, backend
from leader.raftos.adapter import RaftosCore
from leader.v1 import raftos_pb2
from replication.errors import ConfigError, InvalidRequest, NotLeader, OperationError
from replication.plan.load import load_scenario
from replication.protocol import (
    Effect,
    Family,
    Instant,
    Membership,
    NodeId,
    Observe,
    Reply,
    Request,
    RequestBody,
    Response,
    Send,
)
from replication.running.simulation.execute import simulate
from replication.v1 import event_pb2, storage_pb2
from tests.support.harness.raft_cluster import MemoryDisk, compare_and_set, get, put

MS = 1_000_000
# The published ratios (election timeout of 5 to 15 heartbeats), but 20 times faster.
FAST = RaftosSettings(heartbeat_interval_ns=15 * MS)
Result = Response | OperationError


class Cluster:
    """Nodes in one process and event loop; ``cut`` holds the pairs that are partitioned."""

    def __init__(self, folder: Path, size: int) -> None:
        self.members = tuple(f"n{number}" for number in range(1, size + 1))
        self.cut: set[frozenset[NodeId]] = set()
        self.events: list[tuple[NodeId, event_pb2.Event]] = []
        self._waiting: dict[int, asyncio.Future[Result]] = {}
        self._requests = 0
        self.largest_datagram_bytes = 0
        self._loop = asyncio.get_running_loop()
        self.cores: dict[NodeId, RaftosCore] = {}
        for name in self.members:
            core = backend.create(Membership(name, self.members), FAST, Random(1))
            assert isinstance(core, RaftosCore)
            core.attach(folder / name, self._performer(name))
            self.cores[name] = core
        for core in self.cores.values():
            assert core.start(self.now(), MemoryDisk()) == []

    def now(self) -> Instant:
        return Instant(int(self._loop.time() * 1e9), 0)

    def _performer(self, name: NodeId) -> Callable[[list[Effect]], None]:
        return lambda effects: self._perform(name, effects)

    def _perform(self, name: NodeId, effects: list[Effect]) -> None:
        for effect in effects:
            match effect:
                case Send(to, message):
                    if frozenset((name, to)) not in self.cut:
                        data = message.SerializeToString()
                        self._loop.call_soon(self._arrive, name, to, data)
                case Reply(request_id, result):
                    self._waiting.pop(request_id).set_result(result)
                case Observe(event):
                    self.events.append((name, event))

    def _arrive(self, sender: NodeId, to: NodeId, data: bytes) -> None:
        message = raftos_pb2.RaftosDatagram.FromString(data)
        self.largest_datagram_bytes = max(self.largest_datagram_bytes, len(message.data))
        self._perform(to, self.cores[to].receive(self.now(), sender, message))

    async def ask(self, node: NodeId, body: RequestBody) -> Result:
        self._requests += 1
        number = self._requests
        future = self._waiting[number] = self._loop.create_future()
        request = Request(body, self.now().monotonic_ns + 2_000 * MS)
        self._perform(node, self.cores[node].submit(self.now(), number, request))
        return await future

    async def leaders(self, count: int) -> list[NodeId]:
        """Wait until at least ``count`` nodes are leaders; return them."""
        async with asyncio.timeout(60):
            while True:
                leading = [
                    name
                    for name, core in self.cores.items()
                    if core.status().role == event_pb2.ROLE_LEADER
                ]
                if len(leading) >= count:
                    return leading
                await asyncio.sleep(0.01)

    def stop(self) -> None:
        for core in self.cores.values():
            core._state.stop()


@pytest.mark.long
def test_every_accepted_write_fits_into_a_udp_datagram(tmp_path: Path) -> None:
    async def scenario() -> None:
        cluster = Cluster(tmp_path, 3)
        (leader,) = await cluster.leaders(1)
        fitting = bytes(backend.value_bytes_max)
        # JSON needs six bytes for each character of the second key.
        for key, value in (("k", bytes(49_100)), ("\x01" * 1000, fitting)):
            assert isinstance(await cluster.ask(leader, put(key, value, "c")), InvalidRequest)
        answer = await cluster.ask(leader, put("k" * 1000, fitting, "c"))
        assert isinstance(answer, storage_pb2.PutResponse), answer
        assert answer.served.log_index == 1
        assert 65_000 < cluster.largest_datagram_bytes <= 65_507
        cluster.stop()

    asyncio.run(scenario())


@pytest.mark.parametrize(
    "workload",
    [
        "workload.value_bytes=48001",
        f'workload={{kind="explicit", operation=[{{client="c1", at="0s", kind="put", key="k", '
        f'value="{"é" * 24_001}"}}]}}',
    ],
    ids=["generated", "explicit"],
)
def test_a_scenario_with_larger_values_is_refused(workload: str) -> None:
    assert load_scenario("steady", ["cluster.leader=raftos", "workload.value_bytes=48000"])
    assert load_scenario("steady", [workload, "run.side=leader"])
    with pytest.raises(ConfigError, match="raftos can replicate at most 48,000"):
        load_scenario("steady", ["cluster.leader=raftos", workload, "run.side=leader"])


@pytest.mark.long
def test_raftos_elects_writes_reads_and_redirects(tmp_path: Path) -> None:
    async def scenario() -> None:
        cluster = Cluster(tmp_path, 3)
        (leader,) = await cluster.leaders(1)
        for sequence in range(1, 8):
            answer = await cluster.ask(leader, put("k", b"%d" % sequence, "c", sequence))
            assert isinstance(answer, storage_pb2.PutResponse), answer
        assert answer.served.log_index == 7
        response = await cluster.ask(leader, storage_pb2.GetRequest(key="k"))
        assert isinstance(response, storage_pb2.GetResponse)
        assert response.versions[0].value == b"7"
        assert response.versions[0].write_id.sequence == 7
        other = next(name for name in cluster.members if name != leader)
        error = await cluster.ask(other, put("k", b"8", "d"))
        assert isinstance(error, NotLeader)
        assert error.leader == leader
        assert isinstance(await cluster.ask(other, get("k", local=True)), storage_pb2.GetResponse)
        error = await cluster.ask(leader, compare_and_set("k", None, b"9"))
        assert isinstance(error, InvalidRequest)
        (contents,) = cluster.cores[leader].contents()
        assert contents.versions[0].write_id.sequence == 7
        roles = [event.role_changed.role for name, event in cluster.events if name == leader]
        assert event_pb2.ROLE_CANDIDATE in roles
        cluster.stop()

    asyncio.run(scenario())


@pytest.mark.long
@pytest.mark.parametrize("knows_commit", [True, False])
def test_a_new_leader_commits_only_if_it_knew_the_last_commit(knows_commit, tmp_path) -> None:
    async def scenario() -> Result:
        cluster = Cluster(tmp_path, 3)
        (old,) = await cluster.leaders(1)
        others = [core for name, core in cluster.cores.items() if name != old]
        write = asyncio.create_task(cluster.ask(old, put("k", b"1", "c")))
        index = "commit_index" if knows_commit else "last_index"
        async with asyncio.timeout(60):
            while not all(getattr(core.status(), index) for core in others):  # noqa: ASYNC110
                await asyncio.sleep(0)
        cluster.cut = {frozenset((old, name)) for name in cluster.members}
        await write
        while (leaders := await cluster.leaders(1))[0] == old:  # noqa: ASYNC110
            await asyncio.sleep(0.01)
        result = await cluster.ask(leaders[0], put("k", b"2", "d"))
        cluster.stop()
        return result

    assert isinstance(asyncio.run(scenario()), storage_pb2.PutResponse) is knows_commit


def test_an_erased_entry_is_truncated_only_if_another_replaces_it(tmp_path: Path) -> None:
    async def scenario() -> None:
        cluster = Cluster(tmp_path, 3)
        log = cluster.cores["n1"]._state.log
        first, second, third, other = ({"k": {"c": "c", "s": number}} for number in range(1, 5))
        for command in first, second, third:
            log.write(1, command)
        log.commit_index = 3

        def truncations() -> list[event_pb2.LogTruncated]:
            return [each.log_truncated for _, each in cluster.events if each.log_truncated.entries]

        log.erase_from(1)  # as after a duplicate of the first entry
        log.write(1, first)
        assert not truncations()
        log.write(2, other)
        log.write(2, other)
        [event] = truncations()
        assert event.from_index == 2
        assert [each.write_id.sequence for each in event.acknowledged] == [2, 3]
        cluster.stop()

    asyncio.run(scenario())


@pytest.mark.long
def test_both_halves_of_four_nodes_elect_a_leader_that_acknowledges(tmp_path: Path) -> None:
    """raftos counts a majority of the three other nodes, two, but includes itself in the two."""

    async def scenario() -> None:
        cluster = Cluster(tmp_path, 4)
        # There may be two leaders from the start, each with one other node's vote.
        first, *more = await cluster.leaders(1)
        partner = next(name for name in cluster.members if name not in (first, *more))
        half = {first, partner}
        rest = [name for name in cluster.members if name not in half]
        cluster.cut = {frozenset((one, other)) for one in half for other in rest}
        leaders = await cluster.leaders(2)
        assert len(half & set(leaders)) == 1
        answers = await asyncio.gather(
            *(cluster.ask(name, put("k", name.encode(), name)) for name in leaders)
        )
        assert all(isinstance(answer, storage_pb2.PutResponse) for answer in answers), answers
        cluster.stop()

    asyncio.run(scenario())


def test_raftos_cannot_be_simulated() -> None:
    plan = load_scenario("raftos-specimen:raftos").plan
    with pytest.raises(ConfigError, match="raftos cannot be simulated: it runs its own event loop"):
        simulate(plan, Family.LEADER)


def test_missing_package_is_reported_with_the_install_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(adapter, "find_spec", lambda name: None)
    with pytest.raises(ConfigError) as caught:
        load_scenario("raftos-specimen:raftos")
    assert caught.value.problems == (
        "raftos-specimen.toml:raftos: leader.raftos: the raftos package is not installed; run: "
        "replication systems --get raftos",
    )


def test_every_problem_names_its_setting() -> None:
    wrong = RaftosSettings(0, 0, 1)
    assert list(wrong.problems(3)) == [
        "heartbeat_interval is 0, expected at least 1",
        "step_down_missed_heartbeats is 0, expected at least 1",
        "election_interval_spread is 1, expected 2 or more",
    ]
    assert "Raft" in backend.promises(RaftosSettings(), 3).sentence


logging.getLogger("raftos").setLevel(logging.ERROR)
