"""The format of a store's log file: how it is written, and how it is read after a crash.

    file    = header frame*
    header  = magic (8 bytes) salt (8) checksum of both (u32)
    frame   = marker (4) length (u32) checksum (u32) payload        little-endian
    payload = record*
    record  = kind (u8) space (u8) size of a (u32) size of b (u32) a b

A frame holds one commit and is atomic. Its checksum also covers the file's salt and the frame's
offset, so that a stale frame, or a copy of one inside a client's value, is never accepted as valid.
"""

import os
import struct
from dataclasses import dataclass, field
from typing import BinaryIO, NamedTuple
from zlib import crc32

from replication.errors import CorruptStore
from replication.running.host.sorted_map import (
    RECORD_OVERHEAD_BYTES,
    Extent,
    SortedMap,
    StoredValue,
)

MAGIC = b"replog\x00\x01"  # the last byte is the format
HEADER_BYTES = 20
MARKER = b"\xf7fr\x01"
SPACES_MAX = 256
EXTENT_BYTES_MIN = 16 * 1024  # smaller values stay in memory

_FRAME = struct.Struct("<4sII")
FRAME_HEADER_BYTES = _FRAME.size
_CHECKSUM_PREFIX = struct.Struct("<8sQI")
_RECORD = struct.Struct("<BBII")
_PUT, _ERASE, _ERASE_TO_LAST, _DEFINE_SPACE = 1, 2, 3, 4
_MALFORMED_RECORD_ERRORS = (struct.error, KeyError, ValueError)  # KeyError: an undefined space

assert _RECORD.size == RECORD_OVERHEAD_BYTES


def encode_file_header(salt: bytes) -> bytes:
    assert len(salt) == 8
    return MAGIC + salt + crc32(MAGIC + salt).to_bytes(4, "little")


def encode_frame_header(salt: bytes, offset: int, payload: bytes) -> bytes:
    """Return the length and checksum that precede ``payload`` in a frame at file ``offset``."""
    return _FRAME.pack(MARKER, len(payload), _checksum(salt, offset, payload))


def encode_put_header(space: int, key: bytes, value: bytes) -> bytes:
    """Return the header of a record that the caller completes with the key and the value."""
    return _RECORD.pack(_PUT, space, len(key), len(value))


def encode_erase_record(space: int, start: bytes, end: bytes | None) -> bytes:
    """Return a record that deletes the keys in [start, end), or all from ``start`` on."""
    if end is None:
        return _RECORD.pack(_ERASE_TO_LAST, space, len(start), 0) + start
    return _RECORD.pack(_ERASE, space, len(start), len(end)) + start + end


def encode_space_record(space: int, name: str) -> bytes:
    """Return a log record that assigns the number ``space`` to the map called ``name``.

    It must be written before the first record that uses the number.
    """
    encoded = name.encode()
    return _RECORD.pack(_DEFINE_SPACE, space, len(encoded), 0) + encoded


def _checksum(salt: bytes, offset: int, payload: bytes) -> int:
    return crc32(payload, crc32(_CHECKSUM_PREFIX.pack(salt, offset, len(payload))))


@dataclass(slots=True)
class RecoveredLog:
    """The key-value maps read back from a store log, and where its valid data ends."""

    salt: bytes = b""  # empty: the header is incomplete, start a new file
    spaces: dict[str, SortedMap] = field(default_factory=dict)
    # The number by which records name each space.
    space_numbers: dict[str, int] = field(default_factory=dict)
    end_offset: int = 0  # offset after the last complete frame
    torn_bytes: int = 0  # after ``end_offset``: a commit that a crash interrupted


def recover_log(file: BinaryIO) -> RecoveredLog:
    """Read a store log file frame by frame, and return the key-value maps that it holds.

    A commit is written only after the previous one was synced, so a crash can tear only the last
    frame: it is skipped and counted in ``torn_bytes``. A bad frame followed by a good one means
    that durable data is damaged, and raises CorruptStore. (With sync off, power loss can look the
    same; acknowledged data is lost then too.) Damage to the very last frame looks like a torn write
    and is treated as one.
    """
    file_bytes = file.seek(0, os.SEEK_END)
    file.seek(0)
    salt = _read_salt(file)
    if not salt:
        return RecoveredLog(torn_bytes=file_bytes)
    recovered = RecoveredLog(salt=salt, end_offset=HEADER_BYTES)
    names: dict[int, str] = {}
    while (payload := _read_frame(file, file_bytes, salt, recovered.end_offset)) is not None:
        try:
            _apply_records(payload, recovered, names)
        except _MALFORMED_RECORD_ERRORS:
            raise CorruptStore(
                f"the frame at offset {recovered.end_offset} has a valid checksum, but a "
                "malformed record"
            ) from None
        recovered.end_offset += _FRAME.size + len(payload)
    recovered.torn_bytes = file_bytes - recovered.end_offset
    if recovered.torn_bytes:
        _raise_if_valid_frame_follows_damage(file, file_bytes, recovered)
    return recovered


def _read_salt(file: BinaryIO) -> bytes:
    """Check the file's header and return its salt; empty if a crash interrupted its creation."""
    header = file.read(HEADER_BYTES)
    if not any(header) and not file.read().strip(b"\0"):
        return b""
    if len(header) < HEADER_BYTES:
        if not MAGIC.startswith(header[: len(MAGIC)]):
            raise CorruptStore("invalid header: the file is not a store log")
        return b""
    if header.startswith(MAGIC[:-1]) and header[len(MAGIC) - 1] > MAGIC[-1]:
        raise CorruptStore(
            f"the store was written by a newer version in format {header[len(MAGIC) - 1]}: "
            "upgrade this program to read it"
        )
    salt = header[len(MAGIC) : len(MAGIC) + 8]
    if header != encode_file_header(salt):
        raise CorruptStore("invalid header: the file is damaged or is not a store log")
    return salt


def _read_frame(file: BinaryIO, file_bytes: int, salt: bytes, offset: int) -> bytes | None:
    """Return the payload of the frame at ``offset``, or None if it is truncated or corrupt."""
    if offset + _FRAME.size > file_bytes:
        return None
    file.seek(offset)
    marker, length, checksum = _FRAME.unpack(file.read(_FRAME.size))
    if marker != MARKER or offset + _FRAME.size + length > file_bytes:
        return None
    payload = file.read(length)
    return payload if _checksum(salt, offset, payload) == checksum else None


def _raise_if_valid_frame_follows_damage(
    file: BinaryIO, file_bytes: int, recovered: RecoveredLog
) -> None:
    file.seek(recovered.end_offset)
    rest = file.read()
    found = rest.find(MARKER, 1)
    while found != -1:
        candidate = recovered.end_offset + found
        if _read_frame(file, file_bytes, recovered.salt, candidate) is not None:
            raise CorruptStore(
                f"the frame at offset {recovered.end_offset} is corrupt, but the one at "
                f"{candidate} is valid, so data that was already synced is damaged"
            )
        found = rest.find(MARKER, found + 1)


def _apply_records(payload: bytes, recovered: RecoveredLog, names: dict[int, str]) -> None:
    """Replay the records of one log frame into ``recovered``.

    Raises one of ``_MALFORMED_RECORD_ERRORS`` if the frame has something other than records.
    """
    offset, size = 0, len(payload)
    while offset < size:
        kind, number, a_size, b_size = _RECORD.unpack_from(payload, offset)
        middle = offset + _RECORD.size + a_size
        a = payload[offset + _RECORD.size : middle]
        offset = middle + b_size
        if offset > size:
            raise ValueError("the record is longer than its frame")
        if kind == _PUT:
            data = payload[middle:offset]
            value: StoredValue = data
            if b_size >= EXTENT_BYTES_MIN:
                value = Extent(data)
                value.mark_written(recovered.end_offset + _FRAME.size + middle)
            recovered.spaces[names[number]].put(a, value)
        elif kind == _ERASE:
            recovered.spaces[names[number]].erase(a, payload[middle:offset])
        elif kind == _ERASE_TO_LAST:
            recovered.spaces[names[number]].erase(a, None)
        elif kind == _DEFINE_SPACE:
            names[number] = a.decode()
            recovered.spaces.setdefault(names[number], SortedMap())
            recovered.space_numbers[names[number]] = number
        else:
            raise CorruptStore(f"unknown record kind {kind}; was it written by a newer release?")


def read_value(descriptor: int, value: StoredValue) -> bytes:
    """Return the bytes of a value of the log at ``descriptor``; raise CorruptStore if damaged."""
    if isinstance(value, bytes):
        return value
    data = value.unwritten
    if data is None:
        data = os.pread(descriptor, value.size, value.offset)
        if crc32(data) != value.checksum:
            raise CorruptStore(f"the value at offset {value.offset} of the store log is corrupt")
    return data


class Payload(NamedTuple):
    """The records of one frame, and the offsets of the large values within them."""

    data: bytes
    extents: list[tuple[Extent, int]]


def join_parts(parts: list[bytes], extents: list[tuple[Extent, int]]) -> Payload:
    """Join records to a payload. ``extents`` has the index in ``parts`` of each large value."""
    offsets, offset, counted = [], 0, 0
    for extent, index in extents:
        offset += sum(map(len, parts[counted:index]))
        counted = index
        offsets.append((extent, offset))
    return Payload(b"".join(parts), offsets)


def write_frame(descriptor: int, salt: bytes, offset: int, payload: bytes) -> int:
    """Write ``payload`` as a frame at ``offset``; return the frame's size in bytes."""
    header = encode_frame_header(salt, offset, payload)
    size = len(header) + len(payload)
    written = os.pwritev(descriptor, (header, payload), offset)
    if written < size:
        write_all(descriptor, (header + payload)[written:], offset + written)
    return size


def write_all(descriptor: int, data: bytes, offset: int) -> None:
    written = os.pwrite(descriptor, data, offset)
    while written < len(data):
        written += os.pwrite(descriptor, data[written:], offset + written)
