"""Witnesses of the bugs in ``tuning-primary_backup.toml``. Each ends by checking a guarantee."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from leader.primary_backup.settings import Mode
from leader.v1.primary_backup_pb2 import PrimaryBackupMessage
from replication.plan.scenario import read_scenario
from replication.protocol import Effect, Family, NodeId, Send
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2
from tests.support.harness.primary_backup_cluster import Cluster
from tests.support.harness.raft_cluster import put

READ = storage_pb2.GetRequest(key="k")


def values(result: object) -> list[bytes] | None:
    """Return the values of a read; None if it failed or has no reply."""
    if isinstance(result, storage_pb2.GetResponse):
        return [version.value for version in result.versions]
    return None


def write(cluster: Cluster, node: NodeId, value: bytes) -> None:
    assert isinstance(cluster.result(node, put("k", value)), storage_pb2.PutResponse)


def read_after_failover(cluster: Cluster, old: NodeId) -> list[bytes] | None:
    """Kill the primary, heal the network, and read from its successor."""
    cluster.kill(old)
    cluster.heal()
    successor = cluster.successor(old)
    cluster.run(100)
    return values(cluster.result(successor, READ))


def test_an_acknowledged_write_survives_a_restart_and_a_failover() -> None:
    cluster = Cluster()
    primary = cluster.primary()
    standby, lagging = cluster.others(primary)
    cluster.isolate(lagging)
    write(cluster, primary, b"1")
    cluster.start(standby)
    assert read_after_failover(cluster, primary) == [b"1"]


def test_an_acknowledged_write_survives_the_return_of_an_old_primary() -> None:
    cluster = Cluster()
    first = cluster.primary()
    cluster.isolate(first)
    for sequence in range(1, 6):
        cluster.submit(first, put("other", b"never acknowledged", sequence=sequence))
    second = cluster.successor(first)
    write(cluster, second, b"1")
    assert read_after_failover(cluster, second) == [b"1"]


class DelayedVotes(Cluster):
    """A cluster in which n2 never stands, and the votes that it grants are held back."""

    def __init__(self) -> None:
        self.votes: dict[NodeId, PrimaryBackupMessage] = {}
        self.holds_votes = True
        super().__init__(priority="n1, n3")

    def _perform(self, name: NodeId, effects: list[Effect]) -> None:
        for effect in effects:
            if self.holds_votes and name == "n2" and isinstance(effect, Send):
                if effect.message.HasField("ask_down"):
                    continue
                if effect.message.failover_vote.granted:
                    self.votes[effect.to] = effect.message
                    continue
            super()._perform(name, [effect])

    def pause_before_vote_arrives(self, node: NodeId) -> Callable[[], None]:
        """Pause ``node`` once n2 has voted for it; return a function that resumes it."""
        for _ in range(3000):
            if node in self.votes:
                break
            self.run(1)
        core = self.cores.pop(node)

        def resume() -> None:
            self.cores[node] = core
            self._perform(node, core.receive(self.now, "n2", self.votes[node]))
            self.settle()

        return resume


def test_an_acknowledged_write_survives_two_overlapping_failovers() -> None:
    cluster = DelayedVotes()
    cluster.broken_links = {frozenset(("n1", "n3"))}
    resume_n1 = cluster.pause_before_vote_arrives("n1")
    resume_n3 = cluster.pause_before_vote_arrives("n3")  # in a later epoch
    cluster.holds_votes = False
    resume_n1()
    acknowledged = isinstance(cluster.result("n1", put("k", b"1")), storage_pb2.PutResponse)
    resume_n3()
    assert not acknowledged or read_after_failover(cluster, "n1") == [b"1"]


def test_a_value_that_was_read_survives_a_failover() -> None:
    cluster = Cluster()
    primary = cluster.primary()
    write(cluster, primary, b"1")
    cluster.isolate(primary)
    cluster.submit(primary, put("k", b"2", sequence=2))
    before = values(cluster.result(primary, READ))
    assert read_after_failover(cluster, primary) == before


def test_a_paused_primary_serves_no_stale_read() -> None:
    cluster = Cluster()
    old = cluster.primary()
    write(cluster, old, b"1")
    paused = cluster.cores.pop(old)
    write(cluster, cluster.successor(old), b"2")
    cluster.cores[old] = paused
    assert values(cluster.result(old, READ)) in (None, [b"2"])


def test_a_new_primary_reads_the_last_acknowledged_write() -> None:
    cluster = Cluster()
    old = cluster.primary()
    write(cluster, old, b"1")
    cluster.kill(old)
    cluster.should_drop = lambda message: bool(message.replicate.records)
    request_id = cluster.submit(cluster.successor(old), READ)
    cluster.should_drop = lambda _: False
    cluster.run(200)
    assert values(cluster.results[request_id]) == [b"1"]


def test_an_old_primary_converges_after_it_rejoins() -> None:
    cluster = Cluster(mode=Mode.ASYNC)
    old = cluster.primary()
    cluster.isolate(old)
    write(cluster, old, b"lost in the failover")
    successor = cluster.successor(old)
    cluster.heal()
    cluster.run(500)
    assert cluster.value(old, "k") == cluster.value(successor, "k")


@pytest.mark.long
def test_a_primary_in_another_region_is_replaced() -> None:
    timeouts = {"heartbeat": "140ms", "lease": "560ms", "detection_timeout": "700ms"}
    tables = {
        "title": "t",
        "question": "q",
        "run": {"duration": "100ms", "warmup": "0s", "side": "leader"},
        "cluster": {
            "nodes": 3,
            "leader": "primary_backup",
            "regions": ["Oregon", "Paris", "Seoul"],
        },
        "leader": {"primary_backup": timeouts},
        "workload": {"clients": 1, "keys": {"count": 1}, "arrival": {"kind": "closed"}},
        "simulation": {"checks": {"liveness": "failover"}},
    }
    plan = read_scenario(tables, "t", "t").plan
    runs = (simulate(replace(plan, seed=seed), Family.LEADER) for seed in range(3))
    assert not any(run.history.problems for run in runs)


def test_a_late_chunk_does_not_enter_a_later_resync() -> None:
    cluster = Cluster(log_records_max=1, replicate_bytes_max=1)
    primary = cluster.primary()
    standby = cluster.others(primary)[0]
    first_chunks: dict[int, PrimaryBackupMessage] = {}

    def deliver_the_old_chunk_first(message: PrimaryBackupMessage) -> bool:
        if number := message.resync_chunk.number:
            old = first_chunks.setdefault(number, message)
            cluster.cores[standby].receive(cluster.now, primary, old)
        return False

    cluster.should_drop = deliver_the_old_chunk_first
    for value in (b"1", b"2"):
        cluster.kill(standby)
        for key in "abcdef":
            cluster.result(primary, put(key, value, key + value.decode()))
        cluster.run(100)
        cluster.start(standby)
        cluster.run(300)
    assert [cluster.value(standby, key) for key in "abcdef"] == [b"2"] * 6
