"""A node's storage: an append-only log of commits on disk, and ordered maps in memory.

Reads come from memory. Writes are buffered in memory and reach the file in commits: one ``sync``
writes and syncs everything appended so far (group commit). The offset of the last sync is tracked,
so that power loss can be simulated in a real process by truncating the file there. (Killing the
process alone loses nothing: the page cache survives it.) Compaction occasionally rewrites the log
with only the live data.

    file    = header frame*
    header  = magic (8 bytes) salt (8) checksum of both (u32)
    frame   = marker (4) length (u32) checksum (u32) payload        little-endian
    payload = record*
    record  = kind (u8) space (u8) size of a (u32) size of b (u32) a b

A frame holds one commit and is atomic. Its checksum also covers the file's salt and the frame's
offset, so that a stale frame, or a copy of one inside a client's value, is never accepted as valid.
"""

import errno
import fcntl
import os
import struct
import time
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from threading import Condition, Lock
from zlib import crc32

from replication.errors import ConfigError, CorruptStore
from replication.host.config import MADE_FILE, SYNC_ALWAYS
from replication.protocol import Put, Write

RECORD_OVERHEAD_BYTES = 10  # of one put in the log, in addition to its key and value


class Space:
    """One map of bytes to bytes, sorted on demand.

    Protocol logs are written in ascending order, so their order costs one comparison per put; other
    spaces pay for a sort at the first range erase after puts out of order.
    """

    __slots__ = ("_sorted", "live_bytes", "values")

    def __init__(self) -> None:
        self.values: dict[bytes, bytes] = {}
        self.live_bytes = 0  # size of these pairs in a freshly compacted log
        self._sorted: list[bytes] | None = []  # None: must be sorted again

    def put(self, key: bytes, value: bytes) -> None:
        values = self.values
        old = values.get(key)
        values[key] = value
        if old is not None:
            self.live_bytes += len(value) - len(old)
            return
        self.live_bytes += RECORD_OVERHEAD_BYTES + len(key) + len(value)
        keys = self._sorted
        if keys is not None:
            if not keys or key > keys[-1]:
                keys.append(key)
            else:
                self._sorted = None

    def erase(self, start: bytes, end: bytes | None) -> None:
        """Remove the keys in [start, end); None means to the last key."""
        if end == start + b"\0" and self._sorted is None:
            self._forget(start)
            return
        keys = self._order()
        first = bisect_left(keys, start)
        last = len(keys) if end is None else bisect_left(keys, end, first)
        for key in keys[first:last]:
            self._forget(key)
        del keys[first:last]

    def scan(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield the pairs in ascending order of their keys."""
        values = self.values
        for key in self._order():
            yield key, values[key]

    def _forget(self, key: bytes) -> None:
        value = self.values.pop(key, None)
        if value is not None:
            self.live_bytes -= RECORD_OVERHEAD_BYTES + len(key) + len(value)

    def _order(self) -> list[bytes]:
        if self._sorted is None:
            self._sorted = sorted(self.values)
        return self._sorted


class DiskFault:
    """Slows or stalls syncs, or refuses writes as a full disk does; counts the affected syncs.

    The event loop's thread sets the fault; it takes effect on the disk thread.
    """

    def __init__(self) -> None:
        self.slow_ns = 0
        self.stalled = False
        self.full = False
        self.syncs_slowed = 0
        self.syncs_stalled = 0
        self.refused_write = False
        self._changed = Condition()

    def set(self, *, slow_ns: int, stalled: bool, full: bool) -> None:
        """Replace the active fault; a blocked sync may resume at once."""
        with self._changed:
            self.slow_ns, self.stalled, self.full = slow_ns, stalled, full
            self._changed.notify_all()

    def on_write(self) -> None:
        """Raise OSError when the disk is full."""
        with self._changed:  # locked, so the caller of set() learns whether a write failed
            if self.full:
                self.refused_write = True
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), "injected disk fault")

    def on_sync(self) -> None:
        """Block for as long as the fault delays a sync."""
        if not (self.slow_ns or self.stalled):
            return
        with self._changed:
            if self.slow_ns:
                self.syncs_slowed += 1
                until_ns = time.monotonic_ns() + self.slow_ns
                while self.slow_ns and (left_ns := until_ns - time.monotonic_ns()) > 0:
                    self._changed.wait(left_ns / 1e9)
            if self.stalled:
                self.syncs_stalled += 1
                self._changed.wait_for(lambda: not self.stalled)


MAGIC = b"replog\x00\x01"  # the last byte is the format
HEADER_BYTES = 20
MARKER = b"\xf7fr\x01"
SPACES_MAX = 256

_FRAME = struct.Struct("<4sII")
_SEED = struct.Struct("<8sQI")
_RECORD = struct.Struct("<BBII")
_PUT, _ERASE, _ERASE_TO_LAST, _DEFINE_SPACE = 1, 2, 3, 4

assert _RECORD.size == RECORD_OVERHEAD_BYTES


def file_header(salt: bytes) -> bytes:
    """Return the first bytes of a log."""
    assert len(salt) == 8
    return MAGIC + salt + crc32(MAGIC + salt).to_bytes(4, "little")


def frame(salt: bytes, offset: int, payload: bytes) -> bytes:
    """Return the frame that carries ``payload`` at ``offset`` of the file."""
    return _FRAME.pack(MARKER, len(payload), _checksum(salt, offset, payload)) + payload


def put_head(space: int, key: bytes, value: bytes) -> bytes:
    """Return the head of a record that stores a pair; key and value follow it."""
    return _RECORD.pack(_PUT, space, len(key), len(value))


def erase_record(space: int, start: bytes, end: bytes | None) -> bytes:
    """Return a record that removes [start, end)."""
    if end is None:
        return _RECORD.pack(_ERASE_TO_LAST, space, len(start), 0) + start
    return _RECORD.pack(_ERASE, space, len(start), len(end)) + start + end


def space_record(space: int, name: str) -> bytes:
    """Return a record that assigns a space its number; it must precede the first use."""
    encoded = name.encode()
    return _RECORD.pack(_DEFINE_SPACE, space, len(encoded), 0) + encoded


def _checksum(salt: bytes, offset: int, payload: bytes | memoryview) -> int:
    return crc32(payload, crc32(_SEED.pack(salt, offset, len(payload))))


@dataclass(slots=True)
class Recovered:
    """The state recovered from a log."""

    salt: bytes = b""  # empty: the header is incomplete, start a new file
    spaces: dict[str, Space] = field(default_factory=dict)
    numbers: dict[str, int] = field(default_factory=dict)  # space name -> number used in records
    end: int = 0  # offset after the last complete frame
    torn_bytes: int = 0  # after ``end``: a commit that a crash interrupted


def recover(data: bytes) -> Recovered:
    """Return the contents of a log.

    A commit is written only after the previous one was synced, so a crash can tear only the last
    frame: it is skipped and counted in ``torn_bytes``. A bad frame followed by a good one means
    that durable data is damaged, and raises CorruptStore. (With sync off, power loss can look the
    same; acknowledged data is lost then too.) Damage to the very last frame looks like a torn write
    and is treated as one.
    """
    salt = data[len(MAGIC) : len(MAGIC) + 8]
    if len(data) < HEADER_BYTES or data.count(0) == len(data):
        # A crash while the file was being created, before anything was acknowledged.
        if data.count(0) < len(data) and not MAGIC.startswith(data[: len(MAGIC)]):
            raise CorruptStore("invalid header: the file is not a store log")
        return Recovered(torn_bytes=len(data))
    if data.startswith(MAGIC[:-1]) and data[len(MAGIC) - 1] > MAGIC[-1]:
        raise CorruptStore(f"written by a later version, in format {data[len(MAGIC) - 1]}: upgrade")
    if not data.startswith(file_header(salt)):
        raise CorruptStore("invalid header: the file is damaged or is not a store log")
    recovered = Recovered(salt=salt, end=HEADER_BYTES)
    names: dict[int, str] = {}
    while (payload := _payload_at(data, recovered.salt, recovered.end)) is not None:
        _apply(payload, recovered, names)
        recovered.end += _FRAME.size + len(payload)
    recovered.torn_bytes = len(data) - recovered.end
    if recovered.torn_bytes:
        _refuse_damage(data, recovered)
    return recovered


def _payload_at(data: bytes, salt: bytes, offset: int) -> memoryview | None:
    """Return the payload of the frame at ``offset`` when all of it is there and intact."""
    if offset + _FRAME.size > len(data):
        return None
    marker, length, checksum = _FRAME.unpack_from(data, offset)
    start = offset + _FRAME.size
    if marker != MARKER or start + length > len(data):
        return None
    payload = memoryview(data)[start : start + length]
    return payload if _checksum(salt, offset, payload) == checksum else None


def _refuse_damage(data: bytes, found: Recovered) -> None:
    candidate = data.find(MARKER, found.end + 1)
    while candidate != -1:
        if _payload_at(data, found.salt, candidate) is not None:
            raise CorruptStore(
                f"the frame at offset {found.end} is corrupt, but the one at {candidate} is valid"
            )
        candidate = data.find(MARKER, candidate + 1)


def _apply(payload: memoryview, found: Recovered, names: dict[int, str]) -> None:
    """Apply the records of one frame. Its checksum was valid, so it is well-formed."""
    offset, size = 0, len(payload)
    while offset < size:
        kind, number, a_size, b_size = _RECORD.unpack_from(payload, offset)
        middle = offset + _RECORD.size + a_size
        a = bytes(payload[offset + _RECORD.size : middle])
        offset = middle + b_size
        if kind == _PUT:
            found.spaces[names[number]].put(a, bytes(payload[middle:offset]))
        elif kind == _ERASE:
            found.spaces[names[number]].erase(a, bytes(payload[middle:offset]))
        elif kind == _ERASE_TO_LAST:
            found.spaces[names[number]].erase(a, None)
        elif kind == _DEFINE_SPACE:
            names[number] = a.decode()
            found.spaces.setdefault(names[number], Space())
            found.numbers[names[number]] = number
        else:
            raise CorruptStore(f"unknown record kind {kind}; was it written by a newer release?")


STEP_BYTES = 256 * 1024  # written between two syncs of the log: under a millisecond of work


class Rewrite:
    """A compaction in progress: a new log next to the old one, filled step by step.

    Created on the thread that owns the store, where it snapshots the live pairs without copying the
    values; everything else runs on the thread that syncs.
    """

    def __init__(self, path: Path, numbers: Mapping[str, int], spaces: Mapping[str, Space]) -> None:
        self.path = path
        self.tail: list[bytes] = []  # payloads of the commits made since the snapshot
        self.salt = os.urandom(8)
        self.end = HEADER_BYTES
        self.synced_bytes = 0
        live = [(name, numbers[name], list(space.values.items())) for name, space in spaces.items()]
        self._payloads = _payloads(live)
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o644)
        os.pwrite(self.fd, file_header(self.salt), 0)

    def copy_some(self) -> bool:
        """Write the next live pairs; return False when there are no more."""
        payload = next(self._payloads, None)
        if payload is None:
            return False
        self._write(payload)
        return True

    def copy_tail(self) -> None:
        """Write the commits made since the snapshot."""
        for payload in self.tail:
            self._write(payload)
        self.tail.clear()

    def sync(self) -> None:
        """Make everything written to the new file so far durable."""
        os.fsync(self.fd)
        self.synced_bytes = self.end

    def abandon(self) -> None:
        """Delete the new log, leaving the old one unchanged."""
        os.close(self.fd)
        self.path.unlink(missing_ok=True)

    def _write(self, payload: bytes) -> None:
        framed = frame(self.salt, self.end, payload)
        _write_all(self.fd, framed, self.end)
        self.end += len(framed)


def _payloads(live: list[tuple[str, int, list[tuple[bytes, bytes]]]]) -> Iterator[bytes]:
    """Yield the pairs as payloads of about ``STEP_BYTES``, every space defined before its use."""
    parts: list[bytes] = []
    size = 0
    for name, number, pairs in live:
        parts.append(space_record(number, name))
        for key, value in pairs:
            parts += (put_head(number, key, value), key, value)
            size += len(key) + len(value)
            if size >= STEP_BYTES:
                yield b"".join(parts)
                parts, size = [], 0
    if parts:
        yield b"".join(parts)


COMPACTION_BYTES_MIN = 4 * 1024 * 1024  # below this a log is read in milliseconds anyway
COMPACTION_GARBAGE_RATIO = 0.6  # of the file: rewriting then copies less than it frees


class Store:
    """Named ordered maps (spaces), durable once synced. Implements ``protocol.Saved``.

    ``append``, reads and ``begin_compaction`` run on the thread that owns the core; ``sync`` and
    ``compact_step`` on one other thread, or on the same one. An OSError from any of them makes the
    store unusable: after a failed sync the state of the disk is unknown.
    """

    def __init__(
        self, path: Path, sync_mode: str = SYNC_ALWAYS, compaction_bytes_min: int | None = None
    ) -> None:
        """Open or create the log at ``path`` and read it.

        Raises CorruptStore when the middle of the log is damaged, ConfigError when another process
        holds it.
        """
        self._path = path
        self._fsync = sync_mode == SYNC_ALWAYS
        self._compaction_bytes_min = compaction_bytes_min or COMPACTION_BYTES_MIN
        self._pending: list[bytes] = []
        self._pending_lock = Lock()  # guards _pending and appended against the syncing thread
        self._file_lock = Lock()  # guards the file's end; held while writing, not while syncing
        self._rewrite: Rewrite | None = None
        self._powerless = False  # after a simulated power loss: nothing reaches the file
        self.fault = DiskFault()  # the injected disk fault, normally inactive
        self.appended = 0  # batches, since the store was opened
        self._folder_fd = _locked_folder(path.parent)
        self._refuse_loss()
        self._fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o644)
        try:
            self._recover()
        except BaseException:
            self.abandon()
            raise

    def _refuse_loss(self) -> None:
        """Raise CorruptStore if there was a log and now there is none.

        A node that silently restarted empty would have forgotten its votes and acknowledgements.
        """
        size = self._path.stat().st_size if self._path.exists() else 0
        if size < HEADER_BYTES and self._path.with_name(MADE_FILE).exists():
            os.close(self._folder_fd)
            state = "is empty" if self._path.exists() else "is missing"
            raise CorruptStore(f"{self._path} {state}, but this node has stored data before")

    def _recover(self) -> None:
        self._path.with_suffix(".new").unlink(missing_ok=True)  # from an unfinished compaction
        data = self._path.read_bytes()
        try:
            recovered = recover(data)
        except CorruptStore as error:
            raise CorruptStore(f"{self._path}: {error}") from None
        self.torn_bytes = recovered.torn_bytes
        self._spaces, self._numbers = recovered.spaces, recovered.numbers
        self._salt, self.stored_bytes = recovered.salt, recovered.end
        self.recovered_records = sum(len(space.values) for space in self._spaces.values())
        if recovered.torn_bytes:
            os.ftruncate(self._fd, recovered.end)
        if not recovered.salt:
            self._salt = os.urandom(8)
            self.stored_bytes = HEADER_BYTES
            _write_all(self._fd, file_header(self._salt), 0)
        # The previous process's writes may not be on disk yet, and this one will rely on them.
        os.fsync(self._fd)
        self._path.with_name(MADE_FILE).touch()
        os.fsync(self._folder_fd)
        self.synced_bytes = self.stored_bytes  # the size that would survive a power loss

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the value as last appended, or None."""
        pairs = self._spaces.get(space)
        return None if pairs is None else pairs.values.get(key)

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the pairs in ascending order of their keys; append nothing meanwhile."""
        pairs = self._spaces.get(space)
        return iter(()) if pairs is None else pairs.scan()

    def append(self, writes: Sequence[Write]) -> int:
        """Take one atomic batch and return its number, from 1. ``sync`` makes it durable."""
        parts: list[bytes] = []
        for write in writes:
            space = self._spaces.get(write.space)
            if space is None:
                space = self._define(write.space, parts)
            number = self._numbers[write.space]
            if isinstance(write, Put):
                key, value = write.key, write.value
                parts += (put_head(number, key, value), key, value)
                space.put(key, value)
            else:
                parts.append(erase_record(number, write.start, write.end))
                space.erase(write.start, write.end)
        with self._pending_lock:
            self._pending += parts
            self.appended += 1
        return self.appended

    def _define(self, name: str, parts: list[bytes]) -> Space:
        number = len(self._numbers)
        assert number < SPACES_MAX, "too many spaces: use a few spaces with many keys"
        parts.append(space_record(number, name))
        self._numbers[name] = number
        self._spaces[name] = Space()
        return self._spaces[name]

    def sync(self) -> int:
        """Write everything appended so far as one commit, and sync it unless the mode is off.

        Returns the number of the last batch it covers.
        """
        with self._file_lock:
            with self._pending_lock:
                parts, self._pending = self._pending, []
                sequence = self.appended
            if self._powerless:
                return sequence
            if parts:
                self.fault.on_write()
                payload = b"".join(parts)
                self._append_frame(payload)
                if self._rewrite is not None:
                    self._rewrite.tail.append(payload)
            end = self.stored_bytes
        if self._fsync and end > self.synced_bytes:
            self.fault.on_sync()
            os.fdatasync(self._fd)
            self.synced_bytes = end
        return sequence

    def _append_frame(self, payload: bytes) -> None:
        framed = frame(self._salt, self.stored_bytes, payload)
        _write_all(self._fd, framed, self.stored_bytes)
        self.stored_bytes += len(framed)

    @property
    def compaction_due(self) -> bool:
        """Return whether the log has enough garbage to be worth compacting."""
        if self._rewrite is not None or self.stored_bytes < self._compaction_bytes_min:
            return False
        live_bytes = sum(space.live_bytes for space in self._spaces.values())
        return live_bytes < (1 - COMPACTION_GARBAGE_RATIO) * self.stored_bytes

    def begin_compaction(self) -> None:
        """Snapshot the live pairs; ``compact_step`` does the rest while commits continue."""
        assert self._rewrite is None, "one compaction at a time"
        self._rewrite = Rewrite(self._path.with_suffix(".new"), self._numbers, self._spaces)

    def compact_step(self) -> bool:
        """Do a few milliseconds of the compaction; return True when it is complete."""
        rewrite = self._rewrite
        assert rewrite is not None, "begin_compaction comes first"
        if rewrite.copy_some():
            return False
        rewrite.sync()
        with self._file_lock:
            if self._powerless:
                return True
            # Commits since the snapshot are in the old file; the new one needs them before it can
            # replace it. Replaying writes that the snapshot already holds is idempotent.
            rewrite.copy_tail()
            if self._fsync:
                rewrite.sync()
            os.rename(rewrite.path, self._path)
            os.close(self._fd)
            self._fd, self._salt, self.stored_bytes = rewrite.fd, rewrite.salt, rewrite.end
            self.synced_bytes = rewrite.synced_bytes
            self._rewrite = None
        os.fsync(self._folder_fd)
        return True

    def lose_power(self, torn: Random | None) -> tuple[int, int]:
        """Simulate power loss: drop unsynced writes, stop writing. Return bytes (lost, kept).

        With ``torn``, a random prefix of the unsynced bytes is kept; it may end inside a frame.
        """
        with self._file_lock:
            self._powerless = True
            with self._pending_lock:
                unwritten = sum(map(len, self._pending))
            unsynced = self.stored_bytes - self.synced_bytes
            kept = 0 if torn is None else torn.randrange(unsynced + 1)
            os.ftruncate(self._fd, self.synced_bytes + kept)
        return unsynced - kept + unwritten, kept

    def close(self) -> None:
        """Sync all appended writes, whatever the sync mode, and close the files.

        A compaction under way is dropped.
        """
        self.sync()
        os.fdatasync(self._fd)
        self.abandon()

    def abandon(self) -> None:
        """Close the files as a crash would: writes appended and not synced are lost."""
        if self._rewrite is not None:
            self._rewrite.abandon()
            self._rewrite = None
        os.close(self._fd)
        os.close(self._folder_fd)


def _locked_folder(folder: Path) -> int:
    # Lock the folder, because compaction replaces the file. Process exit releases the lock.
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        raise ConfigError([f"{folder} is in use by another process"]) from None
    return descriptor


def _write_all(descriptor: int, data: bytes, offset: int) -> None:
    written = os.pwrite(descriptor, data, offset)
    while written < len(data):
        written += os.pwrite(descriptor, data[written:], offset + written)
