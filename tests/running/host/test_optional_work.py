"""A node outlives the failure of work that its data does not depend on."""

import asyncio
import errno
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from replication.protocol import Put
from replication.running.cluster.processes import parse_events
from replication.running.host import store as store_module
from replication.running.host.node import EventLog
from replication.running.host.store import Store
from replication.v1 import event_pb2
from tests.support.harness.host_cluster import (
    eventually,
    nodes_in_process,
)

VALUE_BYTES = 200_000


@pytest.fixture
def store(tmp_path):
    """A store whose compaction is due, and takes several steps."""
    store = Store(tmp_path / "store.log", compaction_bytes_min=1)
    for number in range(12):
        store.append([Put("kv", b"%d" % (number % 3), bytes([number]) * VALUE_BYTES)])
    store.sync()
    assert store.compaction_due
    yield store
    store.abandon()


def failing(code):
    def fail(*_):
        raise OSError(code, os.strerror(code))

    return fail


def compact(store):
    if store.begin_compaction():
        while not store.compact_step():
            pass


def assert_intact(store, folder: Path):
    assert not (folder / "store.new").exists()
    store.append([Put("kv", b"later", b"v")])
    store.sync()
    copy = folder / "copy" / "store.log"
    copy.parent.mkdir()
    copy.write_bytes((folder / "store.log").read_bytes())
    recovered = Store(copy)
    assert [*recovered.scan("kv")] == [*store.scan("kv")]
    assert recovered.get("kv", b"2") == bytes([11]) * VALUE_BYTES
    recovered.abandon()


@pytest.mark.parametrize(
    ("call", "code"),
    [
        ("open", errno.EMFILE),
        ("pwrite", errno.ENOSPC),
        ("pwritev", errno.EDQUOT),
        ("fsync", errno.EIO),
        ("rename", errno.ENOSPC),
    ],
)
def test_a_failed_compaction_leaves_a_usable_store(store, tmp_path, monkeypatch, call, code):
    size = store.stored_bytes
    with monkeypatch.context() as patch:
        patch.setattr(os, call, failing(code))
        compact(store)
    assert store.stored_bytes == size
    assert_intact(store, tmp_path)
    compact(store)
    assert store.stored_bytes < size / 3


def test_retries_back_off_while_the_copy_would_not_fit(store, monkeypatch):
    status = SimpleNamespace(f_blocks=100, f_bavail=2, f_frsize=VALUE_BYTES)
    now_s, attempts_s = 0, []
    monkeypatch.setattr(os, "fstatvfs", lambda _: status)
    monkeypatch.setattr(store_module, "monotonic", lambda: now_s)
    for now_s in range(1000):
        if store.compaction_due or store.idle_compaction_due:
            assert not store.begin_compaction()
            attempts_s.append(now_s)
    assert attempts_s == [0, 5, 15, 35, 75, 155, 315, 615, 915]


@pytest.mark.parametrize("steps", [1, 2])
def test_a_commit_takes_its_space_from_the_copy(store, tmp_path, monkeypatch, steps):
    pwritev = os.pwritev

    def write_unless_the_copy_fills_the_disk(descriptor, parts, offset):
        if (tmp_path / "store.new").stat().st_size:
            pwritev(descriptor, parts[:1], offset)
            raise OSError(errno.ENOSPC, "full")
        return pwritev(descriptor, parts, offset)

    store.begin_compaction()
    for _ in range(steps):
        assert not store.compact_step()
    with monkeypatch.context() as patch:
        patch.setattr(os, "pwritev", write_unless_the_copy_fills_the_disk)
        store.append([Put("kv", b"meanwhile", bytes(VALUE_BYTES))])
        store.sync()
    assert store.compact_step()
    assert_intact(store, tmp_path)


def test_a_commit_that_does_not_fit_without_the_copy_fails(store, monkeypatch):
    store.begin_compaction()
    monkeypatch.setattr(os, "pwritev", failing(errno.ENOSPC))
    store.append([Put("kv", b"k", b"v")])
    with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        store.sync()


@pytest.mark.parametrize("is_renamed", [False, True])
def test_an_error_that_leaves_open_which_log_survives_is_raised(store, monkeypatch, is_renamed):
    rename = os.rename

    def rename_and_break_syncs(*paths):
        rename(*paths)
        monkeypatch.setattr(os, "fsync", failing(errno.EIO))

    monkeypatch.setattr(os, "rename", rename_and_break_syncs if is_renamed else failing(errno.EIO))
    with pytest.raises(OSError, match=os.strerror(errno.EIO)):
        compact(store)


@pytest.mark.long
def test_a_node_serves_after_a_failed_compaction(tmp_path, monkeypatch):
    monkeypatch.setattr(store_module, "COMPACTION_BYTES_MIN", 50_000)
    monkeypatch.setattr(
        "replication.running.host.store_compaction.write_frame", failing(errno.ENOSPC)
    )

    async def run():
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 1) as nodes:
            client, node = nodes.clients["n1"], nodes.processes["n1"].node
            for _ in range(20):
                await client.put("key", bytes(10_000))
            await eventually(lambda: node.disk.compactions > 0, "the end of a compaction")
            await client.put("key", b"later")
            assert await client.get("key") == b"later"
            assert node.store.stored_bytes > 200_000

    asyncio.run(run())


def write_event(events, time_ns):
    events.add(event_pb2.Event(monotonic_ns=time_ns, node_started=event_pb2.NodeStarted()))
    events.flush()


def test_only_the_events_that_do_not_fit_are_dropped(tmp_path, monkeypatch):
    events, write = EventLog(tmp_path / "events", "n1", is_required=False), os.write
    write_event(events, 1)
    with monkeypatch.context() as patch:

        def write_the_last_bytes(descriptor, data):
            patch.setattr(os, "write", failing(errno.ENOSPC))
            return write(descriptor, data[:9])

        patch.setattr(os, "write", write_the_last_bytes)
        write_event(events, 2)
        write_event(events, 3)
    write_event(events, 4)
    events.close()
    assert [each.time_ns for each in parse_events((tmp_path / "events").read_bytes(), 0)] == [1, 4]


def test_a_measured_run_drops_no_event():
    events = EventLog(Path("/dev/full"), "n1", is_required=True)
    with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        write_event(events, 1)
    events.close()
