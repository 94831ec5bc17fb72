"""Snapshots of a large state: their memory, their timing on each node, and deleted data."""

from dataclasses import replace
from itertools import pairwise
from random import Random

import pytest

from leader.raft import RaftSettings
from leader.raft.compaction import LOG_GROWTH_FRACTION
from leader.raft.knobs import RaftKnobs
from leader.raft.snapshot_schedule import LARGE_LOG_FRACTION
from leader.raft.state_machine import StateMachine
from leader.raft.version_map import VersionMap, decode_record, split_chunk
from leader.v1 import raft_pb2
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import Cluster, MemoryDisk, addressed_to, delete, put

KEYS, VALUE_BYTES = 100, 10_000
DATA_BYTES = KEYS * VALUE_BYTES
SETTINGS = RaftSettings(snapshot_entries=30, snapshot_bytes=200_000, snapshot_trailing_entries=0)


def write(cluster, numbers, value_bytes=VALUE_BYTES, away=""):
    """Write the keys with these numbers, or delete them, and let each snapshot finish."""
    for number in numbers:
        key, sequence = f"k{number % KEYS}", cluster.cores["n1"].replica.log.last_index
        body = delete(key, sequence=sequence)
        if value_bytes is not None:
            body = put(key, Random(sequence).randbytes(value_bytes), sequence=sequence)
        cluster.answer("n1", body, addressed_to(away))
        finish_compactions(cluster, away)


def finish_compactions(cluster, away=""):
    while busy := [n for n, core in cluster.cores.items() if core._compaction.due_ns is not None]:
        cluster.pass_time(RaftKnobs().compaction_gap_ns)
        for node in {"n1": None, **dict.fromkeys(busy)}:
            cluster.wake(node)
        cluster.settle(addressed_to(away))


def start_cluster(nodes, settings=SETTINGS):
    cluster = Cluster(nodes, settings)
    cluster.elect("n1")
    return cluster


def catch_up(cluster, node):
    leader = cluster.cores["n1"].replica
    for _ in range(20):
        cluster.heartbeat("n1")
        finish_compactions(cluster)
        if cluster.cores[node].replica.commit_index == leader.commit_index:
            return
    raise AssertionError(f"{node} does not catch up")


def disk_bytes(cluster, node):
    disk = cluster.disks[node]
    return sum(len(value) for space in ("log", "snapshot") for _, value in disk.scan(space))


def snapshot_indexes(cluster, after=0):
    """Return the index and the node of each snapshot, in order."""
    taken = cluster.events_with_nodes("snapshot_taken")
    indexes = sorted((event.snapshot_taken.index, node) for node, event in taken)
    return [(index, node) for index, node in indexes if index > after]


@pytest.mark.parametrize("value_bytes", [0, 100, 127, 128, 20_000])
def test_a_chunk_splits_into_the_records_that_it_was_joined_from(value_bytes):
    versions = VersionMap()
    for key in ("a", "", "ü" * 200):
        versions[key] = storage_pb2.Version(value=b"\n" * value_bytes)
    rest = raft_pb2.SnapshotChunk(sessions=[raft_pb2.ClientSession(client_id="c")])
    parts = [*versions.freeze(), rest.SerializeToString()]
    data = b"".join(parts)
    assert split_chunk(data) == parts
    assert raft_pb2.SnapshotChunk.FromString(data).SerializeToString() == data


def test_frozen_records_ignore_later_writes():
    rng, versions = Random(1), VersionMap()
    for _ in range(20):
        expected, frozen, found = list(versions.values()), versions.freeze(), []
        while True:
            for _ in range(3):
                value = rng.randbytes(rng.randrange(5))
                versions[str(rng.randrange(30))] = storage_pb2.Version(value=value)
            if (record := next(frozen, None)) is None:
                break
            found.append(decode_record(record))
        assert found == expected
        assert versions._frozen_records is None
        assert versions.size_bytes == sum(map(len, versions.records.values()))


def test_a_snapshot_shares_its_memory_with_the_state():
    machine, restored = StateMachine(SETTINGS), StateMachine(SETTINGS)
    for index in range(1, 6):
        machine.apply(index, raft_pb2.Entry(put=put(str(index), bytes(5000), sequence=index)))
    taken = list(machine.chunk_parts(8000))
    received = [restored.restore_chunk(b"".join(parts)) for parts in taken]
    assert dict(restored.items()) == dict(machine.items())
    for each, chunks in ((machine, taken), (restored, received)):
        shared = {id(part) for parts in chunks for part in parts}
        assert shared >= set(map(id, each.versions.records.values()))


@pytest.mark.long
def test_state_snapshot_and_log_take_less_than_twice_the_data():
    cluster = start_cluster(1)
    replica = cluster.cores["n1"].replica
    write(cluster, range(KEYS))
    for number in range(2 * KEYS):
        write(cluster, [number])
        parts = [part for chunk in replica.snapshots.complete.chunks.parts for part in chunk]
        records = {
            id(each): len(each) for each in (*parts, *replica.machine.versions.records.values())
        }
        total_bytes = sum(records.values()) + replica.log.handed_bytes
        assert total_bytes < (1.1 + LARGE_LOG_FRACTION) * DATA_BYTES < 2 * DATA_BYTES


@pytest.mark.long
@pytest.mark.parametrize("overwritten", range(0, 80, 12))
def test_a_rebuild_sends_little_more_than_the_data(overwritten):
    """An outdated snapshot and the log after it would have many keys twice."""
    cluster = start_cluster(3)
    write(cluster, range(KEYS + overwritten), away="n3")
    # A follower that was heard within an election timeout would continue its first transfer.
    for _ in range(20):
        cluster.heartbeat("n1", drop=addressed_to("n3"))
    cluster.delivered.clear()
    catch_up(cluster, "n3")
    assert cluster.applied_state("n3") == cluster.applied_state("n1")
    sent_bytes = sum(each.message.ByteSize() for each in cluster.delivered if each.to == "n3")
    assert sent_bytes < 1.3 * DATA_BYTES


@pytest.mark.long
def test_a_released_snapshot_is_replaced_only_for_a_follower_that_answers():
    cluster = start_cluster(3)
    replica = cluster.cores["n1"].replica
    write(cluster, range(KEYS), away="n3")
    while not replica.snapshots.complete.is_released:
        write(cluster, [0], away="n3")
    released_index = replica.snapshots.index
    for _ in range(20):
        cluster.heartbeat("n1", drop=addressed_to("n3"))
    assert (replica.snapshots.index, replica.snapshots.due_ns) == (released_index, None)
    catch_up(cluster, "n3")
    (installed,) = cluster.events_of("snapshot_installed", "n3")
    assert installed.snapshot_installed.index == replica.commit_index


@pytest.mark.long
def test_the_nodes_take_their_snapshots_in_turn_also_after_one_was_installed():
    settings = replace(SETTINGS, snapshot_entries=60, snapshot_bytes=10**9)
    cluster = start_cluster(3, settings)

    def check_turns():
        began = cluster.cores["n1"].replica.commit_index
        write(cluster, [0, 1, 2, 3] * 50, 20_000)
        taken = snapshot_indexes(cluster, began)
        assert {node for _, node in taken} == {"n1", "n2", "n3"}
        assert all(after - before >= 15 for (before, _), (after, _) in pairwise(taken))

    check_turns()
    cluster.disks["n3"] = MemoryDisk()
    cluster.start("n3")
    catch_up(cluster, "n3")
    assert cluster.events_of("snapshot_installed", "n3")
    check_turns()


def test_a_snapshot_speeds_up_when_the_log_grows_fast():
    cluster = start_cluster(1, replace(SETTINGS, snapshot_chunk_bytes=VALUE_BYTES))
    replica = cluster.cores["n1"].replica
    for number in range(2 * KEYS):
        cluster.pass_time(RaftKnobs().compaction_gap_ns)
        written_bytes = replica.snapshots.written_bytes
        cluster.answer("n1", put(f"k{number % KEYS}", bytes(VALUE_BYTES // 2), sequence=number + 1))
        step_bytes = replica.snapshots.written_bytes - written_bytes
        assert step_bytes <= RaftKnobs().chunks_per_step_max * 1.1 * VALUE_BYTES
        if replica.snapshots.due_ns is not None:
            reference_bytes = replica.snapshots.written_bytes + SETTINGS.snapshot_bytes
            assert replica.applied_bytes <= LOG_GROWTH_FRACTION * reference_bytes + VALUE_BYTES


@pytest.mark.long
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("settings", [SETTINGS, RaftSettings()], ids=["snapshot", "only-log"])
def test_deleted_values_give_their_space_back(settings, restarts):
    cluster = start_cluster(3, settings)
    write(cluster, range(KEYS), 4 * VALUE_BYTES)
    if restarts:
        cluster.start("n2")
    write(cluster, range(KEYS), None)
    catch_up(cluster, "n2")
    for node in cluster.cores:
        assert disk_bytes(cluster, node) < 0.1 * 4 * DATA_BYTES
