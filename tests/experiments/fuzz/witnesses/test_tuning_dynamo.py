"""Witnesses of the bugs in ``tuning-dynamo.toml``. Each ends by checking a guarantee."""

from collections.abc import Callable
from dataclasses import replace

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.ring import make_ring
from leaderless.dynamo.settings import Purge, Quorum
from leaderless.v1.dynamo_pb2 import DynamoMessage
from replication.errors import OperationError
from replication.protocol import Effect, NodeId, Send
from replication.running.client.command import replace_member_request
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.dynamo_cluster import (
    FIVE_NODES,
    MS,
    SECOND,
    Cluster,
    Disk,
    compare_and_set,
    delete,
    get,
    put,
    write_name,
)

KEY = "acorn"  # the key of ``compare_and_set``
SLOPPY = DynamoSettings(quorum=Quorum.SLOPPY)
P1, P2, P3 = PRIMARIES = sorted(make_ring(FIVE_NODES, 64, 3).preference_list(KEY))
F1, F2 = FALLBACKS = [node for node in FIVE_NODES if node not in PRIMARIES]
UNTIL_SUSPECTED_NS = 600 * MS


class LossyCluster(Cluster):
    """A cluster that loses the messages that ``loses`` matches, by sender and receiver."""

    loses: Callable[[NodeId, NodeId, DynamoMessage], bool] = staticmethod(lambda *_: False)

    def apply_effects(self, node: NodeId, effects: list[Effect]) -> None:
        kept = [
            effect
            for effect in effects
            if not (isinstance(effect, Send) and self.loses(node, effect.to, effect.message))
        ]
        super().apply_effects(node, kept)

    def lose_stores_to(self, *nodes: NodeId) -> None:
        self.loses = lambda sender, to, message: to in nodes and bool(message.batch.stores)

    def write_on_fallback_nodes(self, name: str) -> None:
        """Isolate all primaries, and get a write acknowledged without them."""
        self.isolate(*PRIMARIES)
        self.run(UNTIL_SUSPECTED_NS)
        self.write(F1, put(KEY, name))

    def visible_writes(self, node: NodeId = P1, r: int = 3) -> list[str]:
        """Return the names of the live versions that a read returns."""
        versions = self.read(node, KEY, r).versions
        return sorted(write_name(version) for version in versions if not version.tombstone)

    def step(self, sender: NodeId, to: NodeId) -> None:
        """Deliver the messages that are in flight on one link."""
        self.deliver(only=lambda *link: link == (sender, to))

    def successes(self, *request_ids: int) -> int:
        results = map(self.replies.get, request_ids)
        return sum(isinstance(result, storage_pb2.CompareAndSetResponse) for result in results)


# Hinted handoff.


def test_a_write_on_fallback_nodes_survives_a_failed_handoff() -> None:
    cluster = LossyCluster(SLOPPY)
    cluster.write_on_fallback_nodes("a1")
    cluster.heal()
    cluster.lose_stores_to(*PRIMARIES)
    cluster.run(SECOND)
    cluster.lose_stores_to()
    cluster.run(SECOND)
    assert cluster.visible_writes() == ["a1"]


def test_a_write_on_fallback_nodes_survives_their_restart() -> None:
    cluster = LossyCluster(SLOPPY)
    cluster.write_on_fallback_nodes("a1")
    for node in FALLBACKS:
        cluster.start(node)
    cluster.heal()
    cluster.run(SECOND)
    assert cluster.visible_writes() == ["a1"]


def test_a_late_hint_does_not_undo_a_delete() -> None:
    cluster = LossyCluster(replace(SLOPPY, purge=Purge.AFTER_REPAIR, tombstone_grace_ns=100 * MS))
    cluster.isolate(P3)
    cluster.run(UNTIL_SUSPECTED_NS)
    written = cluster.write(P1, put(KEY, "a1"))
    cluster.loses = lambda sender, to, message: sender in FALLBACKS and bool(message.batch.stores)
    cluster.heal()
    cluster.run(200 * MS)
    deleted = cluster.result(P1, delete(KEY, "a2", written.context))
    assert isinstance(deleted, storage_pb2.DeleteResponse)
    cluster.run(300 * MS)
    cluster.lose_stores_to()
    cluster.run(SECOND)
    assert cluster.visible_writes() == []


# Versions.


def test_concurrent_writes_survive_read_repair() -> None:
    cluster = LossyCluster()
    cluster.lose_stores_to(P3)
    cluster.write(P1, put(KEY, "a1"))
    cluster.write(P2, put(KEY, "b1"))
    cluster.read(P1, KEY, r=3)  # repairs P3
    assert cluster.visible_writes() == ["a1", "b1"]


def test_a_write_through_a_node_that_lost_its_disk_is_kept() -> None:
    cluster = LossyCluster()
    first = cluster.write(P1, put(KEY, "a1"))
    cluster.write(P1, put(KEY, "a2", first.context))
    cluster.disks[P1] = Disk()
    cluster.start(P1)
    cluster.deliver()
    cluster.write(P1, put(KEY, "b1"))
    assert cluster.visible_writes() == ["a2", "b1"]


def test_a_second_write_through_a_fallback_node_is_kept() -> None:
    cluster = LossyCluster(SLOPPY)
    for name in ("a1", "b1"):
        cluster.write_on_fallback_nodes(name)
        cluster.heal()
        cluster.run(500 * MS)
    assert cluster.visible_writes() == ["a1", "b1"]


# Quorums.


def test_primary_quorums_overlap() -> None:
    cluster = LossyCluster(replace(SLOPPY, pr=2, pw=2))
    cluster.isolate(P3)
    cluster.run(UNTIL_SUSPECTED_NS)
    cluster.lose_stores_to(P2, P3)
    acknowledged = isinstance(cluster.result(P1, put(KEY, "a1")), storage_pb2.PutResponse)
    cluster.heal()
    cluster.run(200 * MS)
    cluster.stop(P1)
    assert not acknowledged or cluster.visible_writes(P2, r=2) == ["a1"]


def test_quorums_overlap_during_a_ring_change() -> None:
    cluster = LossyCluster(spares=("n6",))
    cluster.loses = lambda sender, to, message: message.movement.HasField("chunk")
    cluster.send(P1, replace_member_request(P3, "n6"), timeout_ns=10 * SECOND)
    cluster.run(200 * MS)
    # The old and the new owner of one replica take the write, the other two owners the read.
    cluster.isolate(P3, "n6")
    write_id = cluster.send(P3, put(KEY, "a1"))
    cluster.deliver()
    acknowledged = isinstance(cluster.replies.get(write_id), storage_pb2.PutResponse)
    assert not acknowledged or cluster.result(P1, get(KEY)).versions


# Paxos. Both operations expect the key to be missing, so at most one may succeed.


def test_one_compare_and_set_wins_when_an_acceptor_restarts() -> None:
    cluster = LossyCluster()
    cluster.blocked_links = {(P1, P3), (P3, P1)}
    first = cluster.send(P1, compare_and_set("a", 1, None, "one"))
    second = cluster.send(P3, compare_and_set("b", 1, None, "two"))
    cluster.step(P1, P2)  # P2 promises the lower ballot,
    cluster.step(P3, P2)  # then the higher one
    cluster.start(P2)
    for proposer in (P1, P3):
        cluster.step(P2, proposer)
        cluster.step(proposer, P2)
    cluster.run(SECOND)
    assert cluster.successes(first, second) == 1


def test_one_compare_and_set_wins_when_a_commit_is_late() -> None:
    cluster = LossyCluster()
    cluster.blocked_links = {(P1, P3), (P3, P1)}
    first = cluster.send(P1, compare_and_set("a", 1, None, "one"))
    for _ in ("prepare", "propose"):
        cluster.step(P1, P2)
        cluster.step(P2, P1)
    second = cluster.send(P3, compare_and_set("b", 1, None, "two"))
    cluster.deliver(only=lambda *link: P1 not in link)
    cluster.run(SECOND)
    assert cluster.successes(first, second) == 1


def test_one_compare_and_set_wins_across_a_ring_change() -> None:
    cluster = LossyCluster(DynamoSettings(write_timeout_ns=5 * SECOND), spares=("n6",))
    cluster.blocked_links = {(P1, P2), (P2, P1)}
    first = cluster.send(P1, compare_and_set("a", 1, None, "one"), timeout_ns=5 * SECOND)
    for _ in ("prepare", "propose"):
        cluster.step(P1, P3)
        cluster.step(P3, P1)
    cluster.isolate(P1)  # the value is chosen, and P3 is the only other node that knows it
    change = cluster.send(P2, replace_member_request(P3, "n6"), timeout_ns=5 * SECOND)
    cluster.run(SECOND)
    assert isinstance(cluster.replies[change], control_pb2.CommandResponse)
    second = cluster.send(P2, compare_and_set("b", 1, None, "two"))
    cluster.run(100 * MS)
    cluster.heal()
    cluster.run(SECOND)
    assert cluster.successes(first, second) == 1


def test_a_write_acknowledged_after_a_restart_has_its_quorum() -> None:
    cluster = LossyCluster()
    cluster.send(P1, put(KEY, "a1"))
    cluster.deliver(only=lambda sender, to: sender == P1)
    late = [envelope for envelope in cluster.queue if envelope[1] == P1]
    cluster.start(P1)
    number = cluster.send(P1, put(KEY, "b1"))
    cluster.queue = late  # the new write reaches no other replica
    cluster.deliver()
    copies = sum("b1" in cluster.stored_writes(node, KEY) for node in PRIMARIES)
    assert number not in cluster.replies or copies >= 2


# Sets.


def test_a_removal_keeps_the_other_elements() -> None:
    cluster = Cluster()

    def update(name: str, kind: int, element: bytes, context: bytes = b"") -> None:
        request = put(KEY, name, context)
        request.update, request.value = kind, element
        cluster.write(P1, request)

    update("a1", storage_pb2.UPDATE_ADD, b"tea")
    update("a2", storage_pb2.UPDATE_ADD, b"teapot")
    update("a3", storage_pb2.UPDATE_REMOVE, b"tea", cluster.read(P1, KEY).context)
    assert [version.value for version in cluster.read(P1, KEY).versions] == [b"teapot"]


# Forwarding.

FIRST, SECOND_CHOICE, _ = make_ring(FIVE_NODES, 64, 3).preference_list(KEY)


def failed_but_visible(cluster: LossyCluster, request_id: int) -> list[str]:
    """Return the visible writes, if the request has ended with a definite error."""
    cluster.run(2 * SECOND)
    result = cluster.replies[request_id]
    is_definite = isinstance(result, OperationError) and result.definite
    return cluster.visible_writes(FIRST, r=2) if is_definite else []


def test_a_stopping_coordinator_does_not_refuse_a_write_that_it_has_stored() -> None:
    cluster = LossyCluster()
    cluster.run(200 * MS)
    cluster.loses = lambda sender, to, message: bool(message.batch.forwarded)
    request_id = cluster.send(F1, put(KEY, "a1"))
    cluster.deliver()
    assert cluster.stored_writes(FIRST, KEY) == ["a1"]
    cluster.loses = lambda sender, to, message: message.heartbeat.stopping
    for primary in PRIMARIES:
        cluster.cores[primary].begin_drain(cluster.instant(primary))
    assert failed_but_visible(cluster, request_id) == []


def test_a_timeout_after_a_refusal_is_indefinite() -> None:
    cluster = LossyCluster()
    cluster.run(200 * MS)
    cluster.loses = lambda sender, to, message: (
        message.heartbeat.stopping or (sender == SECOND_CHOICE and bool(message.batch.forwarded))
    )
    cluster.cores[FIRST].begin_drain(cluster.instant(FIRST))
    request_id = cluster.send(F1, put(KEY, "a1"))
    cluster.deliver()
    assert cluster.stored_writes(SECOND_CHOICE, KEY) == ["a1"]
    assert failed_but_visible(cluster, request_id) == []
