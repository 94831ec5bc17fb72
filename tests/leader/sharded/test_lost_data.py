"""A node that returns without its data, while the ranges sleep."""

from dataclasses import replace

import pytest

from replication.running.client.command import add_member_request, remove_member_request
from replication.v1 import control_pb2
from tests.support.harness.raft_cluster import MS, SECOND, MemoryDisk
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster


def test_a_range_wakes_again_until_a_restarted_follower_has_responded():
    """The emptied node does not know the new range, and so would never wake its leader."""
    settings = replace(NO_MAINTENANCE, snapshot_entries=2, snapshot_trailing_entries=0)
    cluster = ShardedCluster(replace(settings, sleep_after_ns=100 * MS))
    cluster.elect("n1")
    cluster.write("n1", "x", b"1", 1)
    cluster.split_range("n1", "m")
    cluster.run(SECOND)
    for sequence in range(2, 5):
        cluster.write("n1", "a", b"2" * 1000, sequence)
    cluster.write("n1", "y", b"2", 5)
    cluster.run(SECOND)
    assert cluster.group("n1", "m").is_asleep
    cluster.disks["n3"] = MemoryDisk()
    cluster.start("n3")
    cluster.message_filter = lambda node, envelope: (node, envelope.group) != ("n3", "m")
    cluster.run(2 * SECOND)
    assert cluster.cores["n3"].groups.find_by_name("m") is None
    assert cluster.cores["n3"].status().catching_up
    cluster.message_filter = lambda *_: True
    cluster.run(2 * SECOND)
    assert not cluster.cores["n3"].status().catching_up
    assert cluster.read("n3", "y", local=True) == [b"2"]
    assert cluster.group("n1", "m").is_asleep


def test_the_leader_reports_the_lag_of_an_emptied_node_over_all_ranges():
    cluster = ShardedCluster(replace(NO_MAINTENANCE, split_at="m"))
    cluster.elect("n1")
    cluster.write("n1", "a", b"1", 1)
    cluster.write("n1", "x", b"1", 2)
    cluster.run(100 * MS)
    cluster.disks["n3"] = MemoryDisk()
    cluster.start("n3")
    cluster.message_filter = lambda _, envelope: not envelope.message.append_entries.entries
    cluster.run(100 * MS)
    assert [peer.lag_entries for peer in cluster.cores["n1"].status().peers] == [0, 4]
    assert cluster.cores["n3"].status().catching_up


@pytest.mark.long
def test_an_emptied_node_learns_that_a_range_left_it_although_its_first_peers_are_gone():
    """It starts the range again with the first replicas, none of which can answer it."""
    settings = replace(NO_MAINTENANCE, split_at="b,c,d,e,f", replicas=3)
    cluster = ShardedCluster(settings, spares=4)
    cluster.run(SECOND)
    commands = [add_member_request(f"n{number}") for number in range(4, 8)]
    for command in [*commands, remove_member_request("n2"), remove_member_request("n3")]:
        number = cluster.submit(cluster.leaders_of()[0], command)
        cluster.run_until(lambda number=number: number in cluster.replies)
        assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
        cluster.run_until(cluster.leaders_of)
    gone = frozenset(("n2", "n3"))
    cluster.run(SECOND, without=gone)
    moved = {group.name for group in cluster.cores["n1"].groups if not group.is_member}
    assert moved
    cluster.disks["n1"] = MemoryDisk()
    cluster.start("n1")
    cluster.run(3 * SECOND, without=gone)
    assert {group.name for group in cluster.cores["n1"].groups if not group.is_member} == moved
    assert cluster.cores["n1"].status().serving
