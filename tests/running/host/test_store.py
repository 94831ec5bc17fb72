"""The store: synced writes are recovered, torn writes truncated, and corruption detected."""

import asyncio
import os
import sys
import tracemalloc
from collections.abc import Iterator
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from queue import SimpleQueue
from random import Random
from threading import get_ident

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from replication.errors import ConfigError, CorruptStore
from replication.protocol import Erase, Put, Write
from replication.running.host import sorted_map, store_compaction, store_format
from replication.running.host import store as store_module
from replication.running.host.effects import DiskThread
from replication.running.host.sorted_map import SortedMap
from replication.running.host.store import Store
from replication.running.host.store_format import HEADER_BYTES

Contents = dict[str, list[tuple[bytes, bytes]]]
SPACES = ("log", "kv")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "store.log"


@pytest.fixture
def skip_syncs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip syncs: these tests open thousands of stores and never lose power."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
    monkeypatch.setattr(os, "fdatasync", lambda descriptor: None)


def contents(store: Store) -> Contents:
    return {space: list(store.scan(space)) for space in SPACES}


def contents_after_reopen(path: Path) -> Contents:
    store = Store(path)
    try:
        return contents(store)
    finally:
        store.abandon()


def commit(store: Store, *writes: Write) -> None:
    store.append(writes)
    store.sync()


def test_synced_batches_are_read_back_in_order_of_key(path: Path) -> None:
    store = Store(path)
    commit(store, Put("kv", b"b", b"2"), Put("log", b"\0", b"x"))
    commit(store, Put("kv", b"a", b"1"), Put("kv", b"b", b"3"))
    assert store.get("kv", b"b") == b"3"
    assert store.get("kv", b"missing") is None
    assert store.get("nothing", b"b") is None
    store.abandon()
    recovered = Store(path)
    assert contents(recovered) == {"log": [(b"\0", b"x")], "kv": [(b"a", b"1"), (b"b", b"3")]}
    assert recovered.recovered_records == 3
    assert recovered.torn_bytes == 0
    recovered.abandon()


def test_a_batch_that_was_not_synced_is_not_on_disk(path: Path) -> None:
    store = Store(path)
    commit(store, Put("kv", b"a", b"1"))
    synced_bytes = store.synced_bytes
    store.append([Put("kv", b"b", b"2")])
    assert store.get("kv", b"b") == b"2"
    assert store.synced_bytes == synced_bytes == path.stat().st_size
    store.abandon()
    assert contents_after_reopen(path)["kv"] == [(b"a", b"1")]


def test_one_sync_covers_all_batches_appended_before_it(path: Path) -> None:
    store = Store(path)
    numbers = [store.append([Put("kv", b"%d" % number, b"v")]) for number in range(100)]
    assert numbers == list(range(1, 101))
    assert store.sync() == 100
    store.abandon()
    assert len(contents_after_reopen(path)["kv"]) == 100


def test_writes_reach_the_file_but_are_not_synced_when_sync_is_off(path: Path) -> None:
    store = Store(path, "off")
    at_start = store.synced_bytes
    commit(store, Put("kv", b"a", b"1"))
    assert store.synced_bytes == at_start
    assert store.stored_bytes == path.stat().st_size > at_start
    store.abandon()
    assert contents_after_reopen(path)["kv"] == [(b"a", b"1")]


def test_power_loss_keeps_only_synced_writes_and_stops_further_ones(path: Path) -> None:
    store = Store(path, "off")
    commit(store, Put("kv", b"a", b"1"))
    store.append([Put("kv", b"b", b"2")])
    written = store.stored_bytes - store.synced_bytes
    lost, kept = store.lose_power(None)
    assert kept == 0
    assert lost > written, "what was not even written is lost too"
    store.sync()
    assert path.stat().st_size == store.synced_bytes
    store.abandon()
    assert contents_after_reopen(path)["kv"] == []


@pytest.mark.long
@pytest.mark.parametrize("seed", range(20))
def test_a_torn_tail_leaves_the_first_commits_whole(path: Path, seed: int) -> None:
    store = Store(path, "off")
    for number in range(5):
        commit(store, Put("kv", bytes([number]), b"value"))
    written = store.stored_bytes - store.synced_bytes
    lost, kept = store.lose_power(Random(seed))
    assert lost + kept == written
    assert path.stat().st_size == store.synced_bytes + kept
    store.abandon()
    keys = [key for key, _ in contents_after_reopen(path)["kv"]]
    assert keys == [bytes([number]) for number in range(len(keys))]


def test_a_full_disk_refuses_the_write_and_a_slow_one_counts_its_syncs(path: Path) -> None:
    store = Store(path)
    commit(store, Put("kv", b"a", b"1"))
    store.fault.set(slow_ns=1000, stalled=False, full=False)
    commit(store, Put("kv", b"b", b"2"))
    assert store.fault.syncs_slowed == 1
    store.fault.set(slow_ns=0, stalled=False, full=True)
    with pytest.raises(OSError, match="No space left"):
        commit(store, Put("kv", b"c", b"3"))
    store.abandon()
    assert contents_after_reopen(path)["kv"] == [(b"a", b"1"), (b"b", b"2")]


ranges = st.tuples(st.binary(max_size=2), st.one_of(st.none(), st.binary(max_size=2)))
writes = st.one_of(
    st.builds(Put, st.sampled_from(SPACES), st.binary(max_size=2), st.binary(max_size=3)),
    st.builds(lambda space, ends: Erase(space, *ends), st.sampled_from(SPACES), ranges),
    st.builds(
        lambda space, key: Erase(space, key, key + b"\0"),
        st.sampled_from(SPACES),
        st.binary(max_size=2),
    ),
)


def model_of(batches: list[list[Write]]) -> Contents:
    model: dict[str, dict[bytes, bytes]] = {space: {} for space in SPACES}
    for write in (write for batch in batches for write in batch):
        pairs = model[write.space]
        if isinstance(write, Put):
            pairs[write.key] = write.value
        else:
            for key in list(pairs):
                if write.start <= key and (write.end is None or key < write.end):
                    del pairs[key]
    return {space: sorted(pairs.items()) for space, pairs in model.items()}


@pytest.mark.long
@pytest.mark.usefixtures("skip_syncs")
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(batches=st.lists(st.lists(writes, max_size=4), max_size=12), syncs=st.sets(st.integers()))
def test_the_store_is_a_sorted_map_with_ranges(
    tmp_path_factory: pytest.TempPathFactory, batches: list[list[Write]], syncs: set[int]
) -> None:
    path = tmp_path_factory.mktemp("model") / "store.log"
    store = Store(path, "off")
    for number, batch in enumerate(batches):
        store.append(batch)
        if number in syncs:
            store.sync()
    assert contents(store) == model_of(batches)
    live = sum(space.live_bytes for space in store._spaces.values())
    assert live == sum(
        10 + len(key) + len(value) for pairs in contents(store).values() for key, value in pairs
    )
    store.close()
    assert contents_after_reopen(path) == model_of(batches)


def test_erasing_a_range_sees_keys_put_out_of_order() -> None:
    space = SortedMap()
    for key in (b"c", b"a", b"d", b"b"):
        space.put(key, key)
    space.erase(b"b", b"d")
    assert list(space.scan()) == [(b"a", b"a"), (b"d", b"d")]


def write_commits(path: Path, count: int) -> list[tuple[int, Contents]]:
    """Write ``count`` commits; return the size of the file and the contents after each."""
    store = Store(path)
    states = [(store.stored_bytes, contents(store))]
    rng = Random(7)
    for number in range(count):
        batches = rng.randrange(1, 3)
        for _ in range(batches):
            store.append([Put("kv", rng.randbytes(3), rng.randbytes(5)), Put("log", b"n", b"")])
        if number % 3 == 2:
            store.append([Erase("kv", b"\x80", None)])
        store.sync()
        states.append((store.stored_bytes, contents(store)))
    store.abandon()
    return states


@pytest.mark.long
@pytest.mark.usefixtures("skip_syncs")
def test_log_truncated_at_any_byte_recovers_exactly_the_complete_commits(path: Path) -> None:
    states = write_commits(path, 8)
    data = path.read_bytes()
    assert len(data) == states[-1][0]
    empty = {space: [] for space in SPACES}
    for size in range(len(data) + 1):
        path.write_bytes(data[:size])
        if size < HEADER_BYTES:  # the store was never fully created
            path.with_name("store.made").unlink(missing_ok=True)
        whole = [state for state in states if state[0] <= size]
        end, expected = whole[-1] if whole else (0, empty)
        store = Store(path)
        assert contents(store) == expected, f"cut at {size}"
        assert store.torn_bytes == size - end
        # The store stays writable, and the torn bytes never come back.
        commit(store, Put("log", b"after", b"cut"))
        store.abandon()
        assert contents_after_reopen(path)["log"][0] == (b"after", b"cut")


@pytest.mark.long
@pytest.mark.usefixtures("skip_syncs")
def test_damaged_byte_is_corruption_except_in_the_last_commit(
    path: Path,
) -> None:
    states = write_commits(path, 4)
    data = path.read_bytes()
    last = states[-2][0]
    for position in range(len(data)):
        damaged = bytearray(data)
        damaged[position] ^= 0x40
        path.write_bytes(damaged)
        if position >= last:
            assert contents_after_reopen(path) == states[-2][1]
        else:
            with pytest.raises(CorruptStore):
                Store(path)


def test_zeros_after_the_last_commit_are_a_torn_tail(path: Path) -> None:
    """After power loss a file may have its new size but not its new contents."""
    states = write_commits(path, 3)
    with path.open("ab") as stream:
        stream.write(bytes(5000))
    store = Store(path)
    assert contents(store) == states[-1][1]
    assert store.torn_bytes == 5000
    store.abandon()


def test_a_file_of_zeros_is_a_store_that_was_never_written(path: Path) -> None:
    path.write_bytes(bytes(64))
    store = Store(path)
    assert store.torn_bytes == 64
    commit(store, Put("kv", b"a", b"1"))
    store.abandon()
    assert contents_after_reopen(path)["kv"] == [(b"a", b"1")]


def test_frame_embedded_in_a_torn_value_is_not_recovered_as_a_commit(path: Path) -> None:
    states = write_commits(path, 3)
    image = path.read_bytes()
    store = Store(path)
    commit(store, Put("kv", b"evil", image + bytes(100)))
    store.abandon()
    os.truncate(path, path.stat().st_size - 50)
    assert contents_after_reopen(path) == states[-1][1]


def test_a_foreign_file_is_refused_and_left_alone(path: Path) -> None:
    path.write_bytes(b"SQLite format 3\0 and so on")
    with pytest.raises(CorruptStore, match=r"store\.log"):
        Store(path)
    assert path.read_bytes().startswith(b"SQLite")


def test_a_store_belongs_to_one_process_at_a_time(path: Path) -> None:
    store = Store(path)
    with pytest.raises(ConfigError, match="in use"):
        Store(path)
    store.close()
    Store(path).close()


def store_with_garbage(path: Path, sync_mode: str = "always") -> Store:
    """Return a store whose file is mostly garbage."""
    store = Store(path, sync_mode, compaction_bytes_min=10_000)
    for number in range(2000):
        store.append([Put("kv", b"%04d" % (number % 50), b"value %d" % number)])
        if number % 100 == 99:
            store.sync()
    return store


def test_compaction_is_due_when_the_file_is_large_and_mostly_garbage(path: Path) -> None:
    store = Store(path, compaction_bytes_min=10_000)
    for number in range(500):
        store.append([Put("kv", b"%04d" % number, b"live")])
    store.sync()
    assert store.stored_bytes < 10_000
    assert not store.compaction_due
    commit(store, Put("kv", b"long", bytes(10_000)))
    assert not store.compaction_due
    commit(store, Erase("kv", b"", None))
    assert store.compaction_due
    store.close()


@pytest.mark.parametrize("sync_mode", ["always", "off"])
def test_compaction_keeps_live_data_and_concurrent_writes(path: Path, sync_mode: str) -> None:
    store = store_with_garbage(path, sync_mode)
    before = store.stored_bytes
    store.append([Put("kv", b"0001", b"appended before, synced after")])
    store.begin_compaction()
    store.append([Put("kv", b"0002", b"meanwhile"), Put("new", b"k", b"v")])
    assert not store.compact_step()
    store.sync()
    store.append([Erase("kv", b"0003", b"0005")])
    store.sync()
    while not store.compact_step():
        pass
    commit(store, Put("kv", b"0007", b"afterwards"))
    assert store.stored_bytes < before / 5
    assert path.stat().st_size == store.stored_bytes
    expected = contents(store)
    assert len(expected["kv"]) == 48
    store.abandon()
    recovered = Store(path)
    assert contents(recovered) == expected
    assert recovered.get("kv", b"0001") == b"appended before, synced after"
    assert recovered.get("kv", b"0002") == b"meanwhile"
    assert recovered.get("kv", b"0007") == b"afterwards"
    assert recovered.get("new", b"k") == b"v"
    recovered.abandon()


def steps_until_done(store: Store) -> Iterator[None]:
    done = False
    while not done:
        yield
        done = store.compact_step()
    yield


def test_a_crash_at_any_step_of_compaction_loses_nothing_that_was_synced(tmp_path: Path) -> None:
    steps = 0
    while True:
        folder = tmp_path / str(steps)
        folder.mkdir()
        path = folder / "store.log"
        store = store_with_garbage(path)
        commit(store, Put("log", b"large", bytes(600_000)))
        expected = contents(store)
        store.begin_compaction()
        compaction = steps_until_done(store)
        finished = False
        for _ in range(steps + 1):
            finished = next(compaction, "end") == "end"
        # Simulate a crash: no clean-up, so the half-written file remains.
        os.close(store._fd)
        os.close(store._folder_fd)
        assert contents_after_reopen(path) == expected, f"after {steps} steps"
        assert sorted(file.name for file in folder.iterdir()) == ["store.log", "store.made"]
        if finished:
            break
        steps += 1
    assert steps > 2


def test_closing_in_the_middle_of_a_compaction_leaves_the_old_log(path: Path) -> None:
    store = store_with_garbage(path)
    expected = contents(store)
    store.begin_compaction()
    store.compact_step()
    store.close()
    assert contents_after_reopen(path) == expected
    assert sorted(file.name for file in path.parent.iterdir()) == ["store.log", "store.made"]


def test_a_log_that_was_deleted_or_emptied_is_noticed(path: Path) -> None:
    Store(path).close()
    path.write_bytes(b"")
    with pytest.raises(CorruptStore, match="is empty, but this node has stored data before"):
        Store(path)
    path.unlink()
    with pytest.raises(CorruptStore, match="is missing, but this node has stored data before"):
        Store(path)
    assert not path.exists(), "the next start must notice it too"
    path.with_name("store.made").unlink()  # a new disk
    Store(path).close()


def test_the_disk_thread_syncs_between_the_steps_of_a_compaction(path: Path) -> None:
    async def scenario() -> list[int]:
        store = store_with_garbage(path)
        synced: asyncio.Queue[int] = asyncio.Queue()
        failures: list[BaseException] = []
        disk = DiskThread(store, asyncio.get_running_loop(), synced.put_nowait, failures.append)
        store.begin_compaction()
        disk.request_compaction()
        appended = []
        while disk.compactions == 0 or len(appended) < 5:
            appended.append(store.append([Put("log", b"%d" % len(appended), b"x")]))
            disk.request_sync()
            assert await synced.get() == appended[-1]
        disk.stop()
        store.abandon()
        assert not failures
        return appended

    appended = asyncio.run(asyncio.wait_for(scenario(), 20))
    assert len(contents_after_reopen(path)["log"]) == len(appended)


@pytest.fixture
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a few small pairs fill several buckets and steps, and keep some only on disk."""
    monkeypatch.setattr(sorted_map, "BUCKET_KEYS_MAX", 3)
    monkeypatch.setattr(store_module, "EXTENT_BYTES_MIN", 20)
    monkeypatch.setattr(store_format, "EXTENT_BYTES_MIN", 20)
    monkeypatch.setattr(store_compaction, "COMPACTION_STEP_BYTES", 600)


def random_batch(rng: Random) -> list[Write]:
    batch: list[Write] = []
    for _ in range(rng.randrange(1, 5)):
        space, first = rng.choice(SPACES), rng.randrange(40)
        if rng.random() < 0.85:
            batch.append(Put(space, bytes([first]), rng.randbytes(rng.randrange(40))))
        else:
            end = None if rng.random() < 0.1 else bytes([first + rng.randrange(8)])
            batch.append(Erase(space, bytes([first]), end))
    return batch


@pytest.mark.long
@pytest.mark.usefixtures("skip_syncs", "small_steps")
@pytest.mark.parametrize("seed", range(4))
def test_the_log_holds_whole_batches_however_they_overlap_compactions(
    path: Path, seed: int
) -> None:
    rng, store = Random(seed), Store(path)
    batches: list[list[Write]] = []
    synced, compactions, is_compacting = 0, 0, False
    while compactions < 12:
        action = rng.choice(["append", "append", "sync", *["compact"] * 3])
        if action == "append":
            batches.append(random_batch(rng))
            store.append(batches[-1])
        elif action == "sync":
            synced = store.sync()
        elif not is_compacting:
            store.begin_compaction()
            is_compacting = True
        elif store.compact_step():
            compactions, is_compacting = compactions + 1, False
            assert contents(store) == model_of(batches)
            (copy := path.parent / str(compactions)).mkdir()
            (copy / path.name).write_bytes(path.read_bytes())
            assert contents_after_reopen(copy / path.name) == model_of(batches[:synced])
    store.close()


@pytest.mark.long
@pytest.mark.parametrize("commit_bytes", [100, 1_000_000])
def test_no_sync_of_a_compaction_grows_with_the_data(
    path: Path, monkeypatch: pytest.MonkeyPatch, commit_bytes: int
) -> None:
    """Commits wait for these syncs, and would wait for the old log to be closed."""
    store = Store(path, "off")
    for number in range(200):
        commit(store, Put("kv", b"%d" % number, bytes(100_000)))
    sizes, closers = [0], SimpleQueue[int]()
    close = os.close
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", lambda descriptor: sizes.append(os.fstat(descriptor).st_size))
        patch.setattr(os, "close", lambda descriptor: (close(descriptor), closers.put(get_ident())))
        store.begin_compaction()
        while not store.compact_step():
            commit(store, Put("log", b"meanwhile", bytes(commit_bytes)))
        assert closers.get(timeout=60) != get_ident()
    store.abandon()
    assert max(after - before for before, after in pairwise(sizes)) < 5_000_000


def test_a_burst_of_commits_is_spread_over_the_steps_of_a_compaction(path, small_steps, skip_syncs):
    store = Store(path, "off")
    commit(store, *(Put("kv", b"%d" % number, bytes(500)) for number in range(200)))
    store.begin_compaction()
    assert not store.is_compaction_behind
    commit(store, *(Put("log", b"%d" % number, bytes(500)) for number in range(40)))
    sizes = [0]
    while store.is_compaction_behind:
        store.compact_step()
        sizes.append(path.with_suffix(".new").stat().st_size)
    store.abandon()
    assert sizes[-1] > 35_000
    assert max(after - before for before, after in pairwise(sizes)) < 6_000


@pytest.mark.parametrize("backup", ["none", "hard link", "being copied"])
def test_a_replaced_log_is_freed_in_steps_unless_a_backup_needs_it(path, monkeypatch, backup):
    monkeypatch.setattr(store_compaction, "FREED_BYTES_PER_STEP", 1000)
    path.write_bytes(b"x" * 4500)
    descriptor, truncate, sizes = os.open(path, os.O_RDWR), os.ftruncate, []

    def record_truncation(fd, size):
        truncate(fd, size)
        if fd == descriptor:  # a thread of an earlier test may still be freeing its log
            sizes.append(size)

    monkeypatch.setattr(os, "ftruncate", record_truncation)
    with ExitStack() as stack:
        if backup == "hard link":
            os.link(path, path.with_name("backup"))
        elif backup == "being copied":
            stack.enter_context(path.open("rb"))
        path.unlink()
        store_compaction.free_file(descriptor)
    is_stepwise = backup == "none" and sys.platform == "linux"
    assert sizes == ([3500, 2500, 1500, 500] if is_stepwise else [])


def test_a_frame_is_completed_after_a_short_write(path, monkeypatch):
    store = Store(path)
    monkeypatch.setattr(os, "pwritev", lambda fd, parts, at: os.pwrite(fd, parts[0][:5], at))
    commit(store, Put("kv", b"key", b"value"))
    store.abandon()
    assert contents_after_reopen(path)["kv"] == [(b"key", b"value")]


def test_replicas_of_the_same_data_compact_at_different_times(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, skip_syncs: None
) -> None:
    monkeypatch.setattr(os, "urandom", Random(1).randbytes)
    due_after = set()
    for node in "abc":
        (tmp_path / node).mkdir()
        store = Store(tmp_path / node / "store.log", compaction_bytes_min=1000)
        while not store.compaction_due:
            commit(store, Put("kv", b"%d" % (store.appended % 50), bytes(1000)))
        due_after.add(store.appended)
        store.abandon()
    assert len(due_after) == 3


def test_an_idle_store_compacts_for_less_garbage_and_only_once(path: Path) -> None:
    store = Store(path, "off")
    commit(store, Put("kv", b"kept", bytes(500_000)), Put("log", b"erased", bytes(500_000)))
    assert not store.idle_compaction_due
    commit(store, Erase("log", b"", None))
    assert store.idle_compaction_due
    assert not store.compaction_due
    store.begin_compaction()
    while not store.compact_step():
        assert not store.idle_compaction_due
    assert not store.idle_compaction_due
    store.abandon()


def test_compaction_does_not_copy_a_damaged_value(path: Path) -> None:
    store = Store(path, "off")
    commit(store, Put("kv", b"large", bytes(100_000)))
    with path.open("r+b") as file:
        file.seek(50_000)
        file.write(b"x")
    store.begin_compaction()
    with pytest.raises(CorruptStore):
        store.compact_step()
    store.abandon()


def test_large_values_take_no_memory_once_written_or_during_recovery(path: Path) -> None:
    tracemalloc.start()
    try:
        store = Store(path, "off")
        for number in range(100):
            commit(store, Put("log", b"%d" % number, bytes(50_000)))
        store.abandon()
        Store(path, "off").abandon()
        assert tracemalloc.get_traced_memory()[1] < 10 * 50_000
    finally:
        tracemalloc.stop()
