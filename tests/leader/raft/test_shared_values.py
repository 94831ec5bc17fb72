"""Large values of the state machine are views of the log entries and snapshot chunks."""

import tracemalloc
from random import Random

import pytest

from leader.raft import RaftSettings
from leader.raft.shared_values import SHARED_BYTES_MIN, SharedVersion, as_message, share_value
from leader.raft.state_machine import StateMachine
from leader.v1 import raft_pb2
from replication.host.store import Store
from replication.protocol import Erase, Put
from replication.v1 import storage_pb2

LARGE = b"x" * SHARED_BYTES_MIN + b"y"


def version(value):
    return storage_pb2.Version(value=value, write_id=storage_pb2.WriteId(client_id="c", sequence=1))


@pytest.mark.parametrize(
    ("value", "data", "is_shared"),
    [
        (LARGE, b"ab" + LARGE + b"c", True),
        (LARGE, b"xxx" + LARGE, True),  # the prefix matches too early
        (LARGE, LARGE[:-1] + b"z", False),
        (LARGE, b"other", False),
        (b"small", b"small", False),
    ],
    ids=range(5),
)
def test_sharing_never_changes_a_version(value, data, is_shared):
    stored = share_value(version(value), data)
    assert isinstance(stored, SharedVersion) == is_shared
    assert as_message(stored) == version(value)


def test_a_snapshot_takes_over_the_values_of_the_entries_that_it_replaces():
    machine, values = StateMachine(RaftSettings()), {}
    for index in range(1, 6):
        key, values[key] = str(index), Random(index).randbytes(5000)
        write_id = storage_pb2.WriteId(client_id="c", sequence=index)
        put = storage_pb2.PutRequest(key=key, value=values[key], write_id=write_id)
        entry = raft_pb2.Entry(term=1, put=put)
        machine.apply(index, entry)
        machine.share_memory(key, entry.SerializeToString())
    chunks = list(machine.shallow_copy().chunks(8000))
    restored = StateMachine(RaftSettings())
    for data in chunks:
        restored.restore_chunk(data)
    for each in (machine, restored):
        assert {key: stored.value for key, stored in each.items()} == values
        assert {id(stored.value.obj) for stored in each._versions.values()} == {*map(id, chunks)}


def test_recovery_holds_the_live_data_and_one_commit_in_memory(tmp_path):
    store = Store(tmp_path / "store.log", "off")
    for number in range(100):
        store.append([Erase("log", b"", None), Put("log", b"%d" % number, bytes(50_000))])
        store.sync()
    store.close()
    tracemalloc.start()
    try:
        Store(tmp_path / "store.log", "off").abandon()
        assert tracemalloc.get_traced_memory()[1] < 10 * 50_000
    finally:
        tracemalloc.stop()
