"""Witnesses of the retired holdout bugs in Raft."""

from leader.raft import RaftSettings
from replication.errors import OperationError
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.harness.raft_cluster import (
    Cluster,
    Envelope,
    addressed_to,
    get,
    outside_partition,
    put,
)
from tests.support.harness.sharded_cluster import read_result


def test_a_term_has_one_leader_although_voters_restart() -> None:
    """n3 and n4 learn of the term from n5, which they refuse because its log is behind."""
    logs = {node: [1] for node in ("n1", "n2", "n3", "n4")}
    cluster = Cluster(5, RaftSettings(pre_vote=False), terms=logs, current_term=1)
    cluster.campaign("n5")
    cluster.settle(drop=outside_partition("n3", "n4", "n5"))
    cluster.wake("n1")
    cluster.wake("n2")
    delayed = [envelope for envelope in cluster.in_flight if envelope.sender == "n2"]
    cluster.deliver(drop=outside_partition("n1", "n3", "n4"))
    cluster.deliver()
    for node in ("n3", "n4"):
        cluster.start(node)
    cluster.pass_time(cluster.settings.election_timeout_min_ns)
    cluster.in_flight = delayed
    cluster.settle(drop=outside_partition("n2", "n3", "n4"))
    leaders = [node for node in cluster.names if cluster.role(node) == event_pb2.ROLE_LEADER]
    terms = [cluster.term(node) for node in leaders]
    assert len(terms) == len(set(terms)), "two leaders in one term"


def test_a_write_refused_by_a_deposed_leader_is_never_read() -> None:
    cluster = Cluster()
    cluster.elect("n1")
    write = cluster.submit("n1", put("k", b"1"))
    cluster.settle(drop=addressed_to("n1"))
    cluster.elect("n2")
    result = cluster.replies[write]
    refused = isinstance(result, OperationError) and result.definite
    values = read_result(cluster.answer("n2", get("k")))
    assert values in ([[]] if refused else [[], [b"1"]]), "a refused write took effect"


def test_a_write_during_a_snapshot_survives_a_restart() -> None:
    cluster = Cluster(settings=RaftSettings(snapshot_entries=3, snapshot_chunk_bytes=1))
    cluster.elect("n1")
    for sequence, key in enumerate("abc", 1):  # the snapshot begins after the second
        result = cluster.answer("n1", put(key, b"1", sequence=sequence))
        assert isinstance(result, storage_pb2.PutResponse)
    for _ in range(6):
        cluster.heartbeat("n1")
    cluster.start("n1")
    cluster.elect("n1")
    assert read_result(cluster.answer("n1", get("c"))) == [b"1"], "an acknowledged write is lost"


def test_a_write_acknowledged_during_a_replacement_survives_a_partition() -> None:
    """The partition separates a majority of the new voters from one of the old voters."""
    cluster = Cluster(spares=1)
    cluster.elect("n1")

    def partitioned(envelope: Envelope) -> bool:
        return (envelope.sender in ("n1", "n4")) != (envelope.to in ("n1", "n4"))

    add = control_pb2.AddMember(node="n4", learner=True)
    cluster.answer("n1", control_pb2.CommandRequest(add_member=add))
    replace = control_pb2.ReplaceMember(node="n3", by="n4")
    cluster.submit("n1", control_pb2.CommandRequest(replace_member=replace))
    cluster.heartbeat("n1", drop=partitioned)
    assert "n4" in cluster.cores["n1"].replica.configuration.voters
    write = cluster.submit("n1", put("k", b"1"))
    cluster.settle(drop=partitioned)
    acknowledged = isinstance(cluster.replies.get(write), storage_pb2.PutResponse)
    cluster.elect("n2", drop=partitioned)
    values = read_result(cluster.answer("n2", get("k"), drop=partitioned))
    assert values == [b"1"] or not acknowledged, "an acknowledged write is lost"


def test_a_lease_read_is_not_stale_after_a_leadership_transfer() -> None:
    cluster = Cluster()
    cluster.elect("n1")
    cluster.answer("n1", put("k", b"1"))
    transfer = control_pb2.TransferLeadership(to="n2")
    cluster.submit("n1", control_pb2.CommandRequest(transfer_leadership=transfer))
    cluster.settle(drop=addressed_to("n1"))
    result = cluster.answer("n2", put("k", b"2", sequence=2), drop=addressed_to("n1"))
    assert isinstance(result, storage_pb2.PutResponse)
    read = storage_pb2.GetRequest(key="k", consistency=storage_pb2.CONSISTENCY_LEASE)
    assert read_result(cluster.answer("n1", read)) != [b"1"], "a stale read"
