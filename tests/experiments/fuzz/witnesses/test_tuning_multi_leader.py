"""Witnesses of the bugs in ``tuning-multi_leader.toml``. Each ends by checking a guarantee."""

from leader.multi_leader import CertifiedCore, Mode
from replication.errors import Conflict
from tests.support.harness.multi_leader_cluster import MultiLeaderCluster
from tests.support.harness.raft_cluster import MS, SECOND, Envelope, delete, put


def test_leaders_converge_after_a_lost_batch() -> None:
    cluster = MultiLeaderCluster()
    cluster.write("n1", "k", b"1", "a")
    cluster.in_flight.clear()
    cluster.run(2 * SECOND)
    assert cluster.read_all_nodes() == [[b"1"]] * 3


def test_leaders_converge_when_a_write_arrives_after_a_delete() -> None:
    def carries_writes_of_n2(envelope: Envelope) -> bool:
        return envelope.sender == "n2" and bool(envelope.message.news.records)

    cluster = MultiLeaderCluster(2)
    cluster.write("n2", "k", b"older than the delete", "a")
    cluster.run(10 * MS, carries_writes_of_n2)
    cluster.submit("n1", delete("k", "b"))
    cluster.run(300 * MS, carries_writes_of_n2)
    cluster.run(SECOND)
    assert cluster.read_all_nodes() == [[], []]


def test_a_write_is_not_visible_before_its_cause() -> None:
    def from_n1_to_n3(envelope: Envelope) -> bool:
        return (envelope.sender, envelope.to) == ("n1", "n3")

    cluster = MultiLeaderCluster()
    cluster.write("n1", "question", b"1", "a")
    cluster.settle(from_n1_to_n3)
    assert cluster.read("n2", "question") == [b"1"]
    cluster.write("n2", "answer", b"2", "b")
    cluster.settle(from_n1_to_n3)
    assert not cluster.read("n3", "answer") or cluster.read("n3", "question")


def test_a_write_replaces_what_its_client_read_after_a_restart() -> None:
    cluster = MultiLeaderCluster()
    cluster.write("n1", "k", b"1", "a", skew_ns=10 * SECOND)
    cluster.settle()
    cluster.start("n2")
    assert cluster.read("n2") == [b"1"]
    cluster.write("n2", "k", b"2", "b")
    assert cluster.read("n2") == [b"2"]


def test_one_of_two_concurrent_updates_is_rejected() -> None:
    cluster = MultiLeaderCluster(core_type=CertifiedCore, mode=Mode.CERTIFIED)
    cluster.run(500 * MS)
    request_ids = [cluster.submit(node, put("k", b"1", client=node)) for node in ("n1", "n2")]
    cluster.run(100 * MS)
    assert sum(isinstance(cluster.replies[number], Conflict) for number in request_ids) == 1
