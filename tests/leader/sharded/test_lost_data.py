"""A node that returns without its data, while the ranges sleep."""

from dataclasses import replace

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
