"""Rejoining nodes: rewinds and lost writes, full resyncs, restarts, wiped disks and lag."""

import pytest

from leader.primary_backup.settings import Mode
from leader.v1 import primary_backup_pb2
from replication.errors import NotLeader
from replication.v1 import event_pb2, storage_pb2
from tests.support.harness.primary_backup_cluster import Cluster
from tests.support.harness.raft_cluster import MS, MemoryDisk, put

PUT = storage_pb2.PutResponse


def truncations_after_healing(cluster: Cluster, old: str) -> list[event_pb2.LogTruncated]:
    cluster.heal()
    cluster.run(300)
    return [event.log_truncated for event in cluster.events_of("log_truncated", old)]


@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("fencing", [True, False])
def test_an_old_primary_rewinds_and_names_every_acknowledged_write_that_it_lost(
    fencing: bool, restart: bool
) -> None:
    cluster = Cluster(mode=Mode.ASYNC, fencing=fencing)
    old = cluster.primary()
    cluster.result(old, put("a", b"kept", "a"))
    cluster.result(old, put("b", b"kept", "b"))
    cluster.isolate(old)
    assert isinstance(cluster.result(old, put("a", b"lost", "c")), PUT)
    assert isinstance(cluster.result(old, put("z", b"lost", "d")), PUT)
    new = cluster.successor(old)
    cluster.result(new, put("b", b"new", "e"))
    if restart:
        cluster.kill(old)
        cluster.start(old)
    (truncated,) = truncations_after_healing(cluster, old)
    assert truncated.entries == 2
    lost = [(item.write_id.client_id, item.key) for item in truncated.acknowledged]
    assert lost == [("c", "a"), ("d", "z")]
    assert [cluster.value(old, key) for key in "abz"] == [b"kept", b"new", None]
    assert cluster.primaries() == [new]


def test_unacknowledged_records_are_dropped_without_reporting_a_loss() -> None:
    cluster = Cluster()
    old = cluster.primary()
    cluster.isolate(old)
    cluster.submit(old, put("k", b"v"))
    new = cluster.successor(old)
    cluster.result(new, put("k", b"w", "d"))
    (truncated,) = truncations_after_healing(cluster, old)
    assert [write_id.client_id for write_id in truncated.write_ids] == ["c"]
    assert not truncated.acknowledged
    assert cluster.value(old, "k") == b"w"


def fill(cluster: Cluster, node: str, first: int, last: int) -> None:
    for number in range(first, last + 1):
        answer = cluster.result(node, put(f"k{number % 7}", b"%d" % number, sequence=number))
        assert isinstance(answer, PUT), answer


def test_a_standby_that_lags_beyond_the_log_gets_a_full_resync() -> None:
    cluster = Cluster(log_records_max=8, replicate_bytes_max=20)
    primary = cluster.primary()
    lagging = cluster.others(primary)[0]
    cluster.kill(lagging)
    fill(cluster, primary, 1, 40)
    assert cluster.cores[primary].replica.log.start_index > 20
    cluster.start(lagging)
    cluster.run(300)
    fill(cluster, primary, 41, 50)
    cluster.run(60)
    assert list(cluster.cores[lagging].replica.database.items()) == list(
        cluster.cores[primary].replica.database.items()
    )
    states = [event.replication_changed.state for event in cluster.events_of("replication_changed")]
    assert event_pb2.REPLICATION_STATE_RESYNCING in states
    assert states[-1] == event_pb2.REPLICATION_STATE_STREAMING


def test_a_resync_starts_only_when_the_standby_returns() -> None:
    cluster = Cluster(log_records_max=8)
    primary = cluster.primary()
    lagging = cluster.others(primary)[0]
    cluster.kill(lagging)
    cluster.run(300)
    fill(cluster, primary, 1, 40)
    cluster.run(1000)
    counters = cluster.cores[primary].replica.counters
    assert counters.resyncs == 0
    cluster.start(lagging)
    cluster.run(200)
    assert counters.resyncs == 1
    assert cluster.value(lagging, "k5") == b"40"


class StalledResync(Cluster):
    """A standby has received the first chunk of a resync, and the following ones are lost."""

    def __init__(self, **settings: int) -> None:
        super().__init__(log_records_max=1, replicate_bytes_max=1, **settings)
        self.chunks: list[primary_backup_pb2.PrimaryBackupMessage] = []
        self.should_drop = self.drop_later_chunks
        self.sender = self.primary()
        self.away = self.others(self.sender)[0]
        self.kill(self.away)
        fill(self, self.sender, 1, 20)
        self.start(self.away)
        self.run(400)
        last = self.chunks[-1].resync_chunk
        assert last.number - last.unacknowledged == 1

    def drop_later_chunks(self, message: primary_backup_pb2.PrimaryBackupMessage) -> bool:
        if message.HasField("resync_chunk"):
            self.chunks.append(message)
        return message.resync_chunk.number > 0

    def restart(self, node: str) -> None:
        self.kill(node)
        self.start(node)

    def completes(self) -> bool:
        """Stop dropping messages, and return whether the standby catches up."""
        self.should_drop = lambda _: False
        primary = self.primary()
        self.run(400)
        states = [dict(self.cores[node].replica.database.items()) for node in (primary, self.away)]
        return states[0] == states[1]


def test_a_resync_restarts_when_the_standby_restarts() -> None:
    cluster = StalledResync()
    cluster.restart(cluster.away)
    assert cluster.completes()
    assert cluster.primaries() == [cluster.sender], "and needs no failover for it"


@pytest.mark.parametrize(("retention_bytes", "is_kept"), [(10_000, True), (100, False)])
def test_the_log_is_kept_for_a_resync_within_a_bound(retention_bytes: int, is_kept: bool) -> None:
    cluster = StalledResync(retention_bytes=retention_bytes)
    replica = cluster.cores[cluster.sender].replica
    resyncs = replica.counters.resyncs
    fill(cluster, cluster.sender, 21, 60)
    assert replica.log.handed_bytes <= retention_bytes
    assert cluster.completes()
    assert (replica.counters.resyncs == resyncs) == is_kept
    fill(cluster, cluster.sender, 61, 62)
    assert replica.log.last_index - replica.log.start_index <= 2


def test_a_silent_standby_gets_no_chunk_twice_and_loses_its_log() -> None:
    cluster = StalledResync(transfer_silence_timeouts=2)
    primary = cluster.cores[cluster.sender].primary
    cluster.kill(cluster.away)
    cluster.run(400)
    due_ns = primary.standbys[cluster.away]._window.due_ns  # a retransmission restarts the timer
    cluster.run(500)
    assert due_ns is not None
    assert primary.standbys[cluster.away]._window.due_ns == due_ns
    fill(cluster, cluster.sender, 21, 30)
    assert primary.replica.log.last_index - primary.replica.log.start_index <= 2


def test_a_delayed_chunk_of_an_older_resync_changes_nothing() -> None:
    cluster = StalledResync()
    late = cluster.chunks[0]
    cluster.should_drop = lambda message: (
        message.resync_chunk.transfer > 1 and cluster.drop_later_chunks(message)
    )
    cluster.restart(cluster.away)
    cluster.run(400)
    assert cluster.chunks[-1].resync_chunk.transfer > late.resync_chunk.transfer
    assert not cluster.cores[cluster.away].receive(cluster.now, cluster.sender, late)
    assert cluster.completes()


def test_a_standby_catches_up_if_the_primary_restarts_during_a_resync() -> None:
    cluster = StalledResync()
    cluster.restart(cluster.sender)
    assert cluster.completes()


@pytest.mark.parametrize("log_records_max", [8, 10_000])
def test_a_standby_with_a_new_disk_gets_everything(log_records_max: int) -> None:
    cluster = Cluster(log_records_max=log_records_max)
    primary = cluster.primary()
    fill(cluster, primary, 1, 40)
    wiped = cluster.others(primary)[0]
    cluster.kill(wiped)
    cluster.disks[wiped] = MemoryDisk()
    cluster.start(wiped)
    cluster.run(200)
    fill(cluster, primary, 41, 45)
    cluster.run(60)
    assert cluster.primaries() == [primary]
    assert dict(cluster.cores[wiped].replica.database.items()) == dict(
        cluster.cores[primary].replica.database.items()
    )


def test_logs_that_diverge_before_the_checkpoint_are_replaced_and_the_loss_is_reported() -> None:
    cluster = Cluster(mode=Mode.ASYNC, fencing=False, log_records_max=8)
    old = cluster.primary()
    fill(cluster, old, 1, 5)
    cluster.isolate(old)
    fill(cluster, old, 6, 40)
    new = cluster.successor(old)
    for number in range(1, 40):
        cluster.result(new, put(f"n{number % 5}", b"%d" % number, "d", number))
    events = truncations_after_healing(cluster, old)
    kept = 40 + 1 - cluster.cores[new].replica.log.start_index
    assert kept < 35
    assert sum(len(event.acknowledged) for event in events) >= 8, "those it still had records of"
    assert dict(cluster.cores[old].replica.database.items()) == dict(
        cluster.cores[new].replica.database.items()
    )
    assert cluster.value(old, "k6") != b"34"


def test_a_resync_continues_although_the_standby_has_the_oldest_record_of_the_log() -> None:
    cluster = Cluster(mode=Mode.ASYNC, fencing=False, log_records_max=8, replicate_bytes_max=1)
    old = cluster.primary()
    fill(cluster, old, 1, 10)
    cluster.run(100)
    cluster.isolate(old)
    fill(cluster, old, 11, 40)
    new = cluster.successor(old)
    cluster.result(new, put("n", b"1", "d"))
    log = cluster.cores[new].replica.log
    assert log.start_index <= 10 < log.last_index < cluster.cores[old].replica.log.start_index
    transfers: list[int] = []

    def drop_every_second_chunk(message: primary_backup_pb2.PrimaryBackupMessage) -> bool:
        if message.HasField("resync_chunk"):  # repeated after some heartbeats
            transfers.append(message.resync_chunk.transfer)
        return message.HasField("resync_chunk") and len(transfers) % 2 == 1

    cluster.should_drop = drop_every_second_chunk
    cluster.heal()
    cluster.run(5000)
    assert set(transfers) == {1}, "one resync is enough"
    assert dict(cluster.cores[old].replica.database.items()) == dict(
        cluster.cores[new].replica.database.items()
    )


@pytest.mark.parametrize("log_records_max", [4, 10_000])
def test_a_restarted_node_keeps_its_data_and_is_not_the_primary(log_records_max: int) -> None:
    cluster = Cluster(log_records_max=log_records_max)
    primary = cluster.primary()
    fill(cluster, primary, 1, 30)
    cluster.run(60)
    before = {name: dict(cluster.cores[name].replica.database.items()) for name in cluster.members}
    for name in cluster.members:
        cluster.kill(name)
    for name in cluster.members:
        cluster.start(name)
    assert not cluster.primaries()
    assert isinstance(cluster.result(primary, put("k", b"v", "z")), NotLeader)
    new_primary = cluster.primary()
    cluster.run(60)
    assert cluster.cores[new_primary].replica.state.epoch == 2
    for name in cluster.members:
        assert dict(cluster.cores[name].replica.database.items()) == before[name]


def test_replication_lag_appears_in_the_status_and_is_reported_once() -> None:
    cluster = Cluster(5)
    primary = cluster.primary()
    lagging = cluster.others(primary)[0]
    cluster.isolate(lagging)
    fill(cluster, primary, 1, 9)
    cluster.run(600)
    (status,) = [peer for peer in cluster.cores[primary].status().peers if peer.node == lagging]
    assert status.lag_entries == 9
    assert status.lag_ns >= 600 * MS
    events = [
        event.replication_changed for event in cluster.events_of("replication_changed", primary)
    ]
    assert [(event.standby, event.state) for event in events] == [
        (lagging, event_pb2.REPLICATION_STATE_LAGGING)
    ]
    assert events[0].lag_entries == 9
