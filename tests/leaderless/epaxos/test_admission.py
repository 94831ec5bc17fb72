"""Lost disks: only one disk of a member ever votes, and the cluster refuses rather than splits."""

import json
from pathlib import Path

import pytest

from replication.errors import QuorumUnreachable
from replication.v1 import event_pb2, storage_pb2
from tests.support.harness.epaxos_cluster import EPaxosCluster
from tests.support.harness.raft_cluster import MS, SECOND, get, outside_partition, put

RELEASED_DISKS = Path(__file__).parents[2] / "earlier" / "3f521462" / "epaxos_disks.json"


def serving(cluster):
    return [node for node, core in cluster.cores.items() if core.status().serving]


def excluded(cluster):
    roles = {node: core.status().role for node, core in cluster.cores.items()}
    return [node for node, role in roles.items() if role == event_pb2.ROLE_EXCLUDED]


@pytest.mark.parametrize("size", [3, 5, 7])
def test_a_new_cluster_serves_once_all_members_have_started(size):
    late, *others = [f"n{number}" for number in range(size, 0, -1)]
    cluster = EPaxosCluster(size, drop=outside_partition(*others))
    cluster.run(400 * MS, down=[late])
    assert isinstance(cluster.answer("n1", put("k", b"1")), QuorumUnreachable)
    cluster.run(100 * MS)
    assert serving(cluster) == list(cluster.names)


def test_later_starts_need_only_a_majority():
    cluster = EPaxosCluster()
    cluster.start("n1")
    cluster.start("n2")
    cluster.settle(outside_partition("n1", "n2"))
    assert isinstance(cluster.answer("n1", put("k", b"1")), storage_pb2.PutResponse)


def test_a_wiped_node_and_one_that_never_met_it_are_no_quorum():
    cluster = EPaxosCluster(drop=outside_partition("n2", "n3"))
    cluster.wipe("n3")
    cluster.run(400 * MS, down=["n2"])
    assert serving(cluster) == []
    cluster.run(100 * MS)
    assert (serving(cluster), excluded(cluster)) == (["n1", "n2"], ["n3"])


def test_heartbeats_for_the_former_disk_do_not_admit_the_new_one():
    cluster = EPaxosCluster()
    cluster.pass_time(50 * MS)
    cluster.wake("n1")
    cluster.wake("n3")
    cluster.wipe("n2")
    cluster.deliver(drop=lambda envelope: envelope.to != "n2")
    assert excluded(cluster) == ["n2"]
    assert isinstance(cluster.answer("n2", put("k", b"1")), QuorumUnreachable)


@pytest.mark.long
@pytest.mark.parametrize(("size", "lost"), [(2, 1), (3, 2), (5, 3), (5, 4), (7, 4), (7, 6)])
def test_wiped_nodes_do_not_admit_each_other(size, lost):
    cluster = EPaxosCluster(size)
    cluster.answer("n1", put("k", b"1"))
    wiped = cluster.names[:lost]
    cluster.wipe(*wiped)
    cluster.run(400 * MS, outside_partition(*wiped))
    assert serving(cluster) == []
    cluster.run(400 * MS)
    assert (serving(cluster), excluded(cluster)) == ([], list(wiped))
    assert cluster.values() == [b"1"] * size


@pytest.mark.parametrize("size", [3, 5, 7])
def test_a_write_on_the_fast_path_survives_the_disks_of_any_minority(size):
    cluster = EPaxosCluster(size)
    quorums = cluster.cores["n1"].replica.quorums
    outside = outside_partition(*cluster.names[: quorums.fast])
    written = cluster.answer("n1", put("k", b"1"), lambda e: outside(e) or e.kind == "commit")
    assert isinstance(written, storage_pb2.PutResponse)
    cluster.wipe(*cluster.names[: quorums.f])
    cluster.run(600 * MS)
    assert cluster.answer(cluster.names[-1], get("k")).versions[0].value == b"1"


def test_an_exclusion_outlasts_a_restart_and_the_disks_that_caused_it():
    cluster = EPaxosCluster()
    cluster.wipe("n1", "n2")
    cluster.run(100 * MS)
    cluster.wipe("n3")
    cluster.start("n1")
    cluster.start("n2")
    cluster.run(400 * MS)
    assert serving(cluster) == []


def test_the_disks_of_a_release_serve_with_a_node_down_and_keep_a_wiped_one_out():
    """In the sample, n1 wrote the key and then lost its disk."""
    cluster = EPaxosCluster(5, check=False)
    cluster.in_flight.clear()
    for node, spaces in json.loads(RELEASED_DISKS.read_text(encoding="utf-8")).items():
        cluster.disks[node].spaces = {
            space: {bytes.fromhex(key): bytes.fromhex(value) for key, value in pairs.items()}
            for space, pairs in spaces.items()
        }
        cluster.start(node)
    cluster.run(SECOND // 10, down=["n5"])
    assert (serving(cluster), excluded(cluster)) == (["n2", "n3", "n4"], ["n1"])
    assert cluster.answer("n2", get("color")).versions[0].value == b"blue"
