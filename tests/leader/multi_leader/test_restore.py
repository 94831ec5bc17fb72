"""An asynchronous leader whose disk is restored from a backup."""

from copy import deepcopy

import pytest

from replication.values.versions import Versions
from tests.support.harness.multi_leader_cluster import MultiLeaderCluster
from tests.support.harness.raft_cluster import MS, SECOND, delete, get


def restore_n3(cluster, backup):
    cluster.disks["n3"] = deepcopy(backup)
    cluster.start("n3")


def test_a_restored_leader_gets_its_own_writes_back_and_reuses_none_of_their_numbers():
    cluster = MultiLeaderCluster()
    backup = deepcopy(cluster.disks["n3"])
    for key in "abc":
        cluster.write("n3", key, b"1", "c")
        cluster.run(200 * MS)
        restore_n3(cluster, backup)
        assert cluster.cores["n3"].status().catching_up
        cluster.run(100 * MS)
    cluster.run(SECOND)
    assert not cluster.cores["n3"].status().catching_up
    for key in "abc":
        assert cluster.read_all_nodes(key) == [[b"1"]] * 3


@pytest.mark.parametrize("key", ["k", "other"])
def test_a_write_to_a_restored_leader_that_has_heard_no_peer_converges(key):
    cluster = MultiLeaderCluster(versions=Versions.DVV)
    backup = deepcopy(cluster.disks["n3"])
    cluster.write("n3", "k", b"1", "c")
    cluster.run(200 * MS)
    restore_n3(cluster, backup)
    cluster.write("n3", key, b"2", "d")
    cluster.run(SECOND)
    expected = {"k": [b"1", b"2"]} if key == "k" else {"k": [b"1"], key: [b"2"]}
    for name, values in expected.items():
        assert cluster.read_all_nodes(name) == [values] * 3


def test_a_restarted_leader_sends_its_earlier_writes_without_waiting_for_a_relay():
    cluster = MultiLeaderCluster(relay_after_ns=10 * SECOND)
    cluster.write("n3", "k", b"1", "c")
    cluster.settle(lambda _: True)
    cluster.start("n3")
    cluster.run(200 * MS)
    assert cluster.read_all_nodes("k") == [[b"1"]] * 3
    assert [peer.match_index for peer in cluster.cores["n3"].status().peers] == [1, 1]


def test_a_tombstone_outlasts_a_write_that_a_leader_made_before_its_restart():
    def has_records_of_n3(envelope):
        return envelope.sender == "n3" and bool(envelope.message.news.records)

    cluster = MultiLeaderCluster(versions=Versions.HLC)
    cluster.write("n3", "k", b"old", "c")
    cluster.run(10 * MS, has_records_of_n3)
    cluster.start("n3")
    cluster.submit("n1", delete("k", "d", 1))
    cluster.run(SECOND, has_records_of_n3)
    cluster.run(2 * SECOND)
    assert cluster.read_all_nodes("k") == [[]] * 3


@pytest.mark.parametrize("versions", [Versions.DVV, Versions.HLC])
def test_a_restored_leader_drops_what_was_deleted_and_purged_and_keeps_its_new_writes(versions):
    cluster = MultiLeaderCluster(versions=versions)
    for key in ["gone", "rewritten"]:
        cluster.write("n1", key, b"old", "c")
    cluster.run(200 * MS)
    backup = deepcopy(cluster.disks["n3"])
    for sequence, key in enumerate(["gone", "rewritten"], 1):
        request = delete(key, "d", sequence)
        request.context = cluster.replies[cluster.submit("n1", get(key, local=True))].context
        cluster.submit("n1", request)
    cluster.run(SECOND)
    assert cluster.cores["n1"].status().keys == 0
    restore_n3(cluster, backup)
    cluster.write("n3", "rewritten", b"new", "c")
    cluster.run(SECOND)
    assert cluster.read_all_nodes("gone") == [[]] * 3
    assert cluster.read_all_nodes("rewritten") == [[b"new"]] * 3


@pytest.mark.parametrize(
    ("writer", "key", "settings"),
    [
        ("n3", "new", {}),
        ("n3", "gone", {}),
        ("n3", "new", {"log_entries_max": 1}),
        ("n2", "new", {"causal": False}),
    ],
)
def test_a_deleted_value_does_not_return_if_the_snapshot_is_older_than_new_writes(
    writer, key, settings
):
    """The snapshot is delayed until every leader has the new writes."""

    def is_page(envelope):
        return envelope.message.HasField("page")

    cluster = MultiLeaderCluster(versions=Versions.DVV, **settings)
    cluster.write("n1", "gone", b"old", "c")
    cluster.run(200 * MS)
    backup = deepcopy(cluster.disks["n3"])
    request = delete("gone", "d", 1)
    request.context = cluster.replies[cluster.submit("n1", get("gone", local=True))].context
    cluster.submit("n1", request)
    cluster.run(SECOND)
    assert cluster.cores["n1"].status().keys == 0
    restore_n3(cluster, backup)
    cluster.run(200 * MS, is_page)
    cluster.write(writer, key, b"1", "e")
    cluster.write(writer, "other", b"1", "f")
    cluster.run(300 * MS, is_page)
    cluster.run(5 * SECOND)
    assert cluster.cores["n3"].status().counters["resyncs"] == 1
    assert cluster.read_all_nodes("gone") == [[b"1"] if key == "gone" else []] * 3
    assert cluster.read_all_nodes(key) == [[b"1"]] * 3


def test_an_old_report_of_any_process_lifetime_does_not_move_the_progress_back():
    cluster = MultiLeaderCluster()
    cluster.start("n3")
    cluster.run(100 * MS)
    old = [envelope.message for envelope in cluster.delivered if envelope.sender == "n3"]
    cluster.write("n1", "k", b"1", "c")
    cluster.run(100 * MS)
    for message in reversed(old):
        cluster.receive("n1", "n3", message)
        assert [peer.match_index for peer in cluster.cores["n1"].status().peers] == [1, 1]
