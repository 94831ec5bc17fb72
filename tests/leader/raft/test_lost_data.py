"""A follower whose disk was emptied or restored from a backup, under the same leader."""

from copy import deepcopy

import pytest

from leader.raft import RaftSettings
from tests.support.harness.raft_cluster import (
    Cluster,
    MemoryDisk,
    addressed_to,
    outside_partition,
    put,
)

COMPACTING = RaftSettings(snapshot_entries=4, snapshot_trailing_entries=1)


def write(cluster, keys):
    for key in keys:
        cluster.answer("n1", put(key, b"v", client=key))
        cluster.heartbeat("n1")


def cluster_with_backup(size=3, settings=None):
    """Return a cluster that n1 leads, and a copy of n3's disk without the later writes."""
    cluster = Cluster(size, settings)
    cluster.elect("n1")
    write(cluster, "ab")
    backup = deepcopy(cluster.disks["n3"])
    write(cluster, "cdefghijklmnop")
    return cluster, backup


def restart_n3(cluster, disk):
    cluster.disks["n3"] = disk
    cluster.start("n3")


def exchange_one_heartbeat(cluster):
    cluster.pass_time(cluster.settings.heartbeat_ns)
    cluster.wake("n1")
    cluster.deliver()
    cluster.deliver()


def progress_of_n3(cluster):
    return cluster.cores["n1"].leader.followers["n3"]


def responses_of_n3(cluster):
    return [envelope.message for envelope in cluster.delivered if envelope.sender == "n3"]


@pytest.mark.parametrize("settings", [None, COMPACTING], ids=["log", "snapshot"])
@pytest.mark.parametrize("is_restored", [False, True], ids=["emptied", "restored"])
def test_a_follower_is_behind_until_it_has_its_data_again(settings, is_restored):
    cluster, backup = cluster_with_backup(settings=settings)
    restart_n3(cluster, backup if is_restored else MemoryDisk())
    exchange_one_heartbeat(cluster)
    assert [peer.match_index > 0 for peer in cluster.cores["n1"].status().peers] == [True, False]
    while cluster.applied_state("n3") != cluster.applied_state("n1"):
        assert cluster.cores["n3"].status().catching_up
        assert cluster.deliver(), "the catch-up needs no further heartbeat"
    cluster.heartbeat("n1")
    assert not cluster.cores["n3"].status().catching_up
    assert cluster.cores["n3"].replica.counters.snapshots_installed == (settings is COMPACTING)
    result = cluster.answer("n1", put("z", b"v", client="z"), drop=outside_partition("n1", "n3"))
    assert result.served.term == 1


@pytest.mark.parametrize("is_replayed", [False, True])
def test_a_lost_copy_does_not_count_toward_a_commit(is_replayed):
    cluster, _ = cluster_with_backup(size=5)
    request = cluster.submit("n1", put("z", b"v", client="z"))
    cluster.settle(drop=outside_partition("n1", "n3"))
    old_responses = responses_of_n3(cluster)
    restart_n3(cluster, MemoryDisk())
    exchange_one_heartbeat(cluster)
    for message in old_responses if is_replayed else ():
        cluster.receive("n1", "n3", message)
    cluster.heartbeat("n1", drop=addressed_to("n3", "n4", "n5"))
    assert cluster.log("n2") == cluster.log("n1")
    assert request not in cluster.replies, "only n1 and n2 have the entry"
    cluster.heartbeat("n1", drop=addressed_to("n4", "n5"))
    assert cluster.replies[request].served.term == 1


@pytest.mark.parametrize("settings", [None, COMPACTING], ids=["log", "snapshot"])
@pytest.mark.parametrize("loses_data", [False, True])
def test_old_rejections_do_not_move_the_progress_back(settings, loses_data):
    cluster, backup = cluster_with_backup(settings=settings)
    if loses_data:
        restart_n3(cluster, backup)
    for key in "qrstuvwxyz":
        cluster.answer("n1", put(key, b"v", client=key), drop=addressed_to("n3"))
    cluster.heartbeat("n1")
    cluster.heartbeat("n1")
    responses = responses_of_n3(cluster)
    assert any(message.append_entries_result.hint_index for message in responses)
    last_index = cluster.cores["n1"].replica.log.last_index
    for message in [*responses, *reversed(responses)]:
        cluster.receive("n1", "n3", message)
        assert progress_of_n3(cluster).match_index == last_index


def test_a_rejection_that_was_overtaken_within_its_round_is_no_loss():
    cluster, _ = cluster_with_backup()
    cluster.submit("n1", put("y", b"v", client="y"))
    cluster.submit("n1", put("z", b"v", client="z"))
    first, second = (envelope.message for envelope in cluster.in_flight if envelope.to == "n3")
    cluster.in_flight.clear()
    cluster.receive("n3", "n1", second)
    cluster.receive("n3", "n1", first)
    rejection, acknowledgement = (envelope.message for envelope in cluster.in_flight)
    cluster.receive("n1", "n3", acknowledgement)
    cluster.receive("n1", "n3", rejection)
    assert progress_of_n3(cluster).match_index == acknowledgement.append_entries_result.match_index


def test_a_follower_that_loses_its_data_again_while_it_catches_up_gets_it_all():
    for steps in range(1, 8):
        cluster, backup = cluster_with_backup(settings=COMPACTING)
        restart_n3(cluster, backup)
        exchange_one_heartbeat(cluster)
        for _ in range(steps):
            cluster.deliver()
        restart_n3(cluster, MemoryDisk())
        for _ in range(3):
            cluster.heartbeat("n1")
        assert cluster.applied_state("n3") == cluster.applied_state("n1"), steps
