"""Finds the student ids in a submission that cannot be read, so that its group is held back.

A download begins with its lock, so even a truncated one usually shows whose work it is.
"""

import re
import struct
import tomllib
import zlib
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

from replication.errors import ConfigError
from replication.lab.definition.catalogue import LOCK
from replication.lab.grading.archives import regular_files

_FILES_MAX = 300
_HEAD_BYTES = 1 << 20  # of each file
_LOCK_BYTES = 4096
# The local header of a zip's entry, up to the end of the entry's name (APPNOTE.TXT, 4.3.7).
_LOCK_HEADER = re.compile(rb"PK\x03\x04.{26}[^\0]{0,255}?" + re.escape(LOCK.encode()), re.DOTALL)
_STUDENT_LINE = re.compile(r"""^student *= *(".*"|'.*')""", re.MULTILINE)


def salvage_students(submission: Path) -> set[str]:
    """Return the id in each lock that can still be found in a broken archive, file or folder."""
    students = set()
    for lock in _find_locks(submission):
        if line := _STUDENT_LINE.search(lock.decode(errors="replace")):
            with suppress(tomllib.TOMLDecodeError):
                students.add(tomllib.loads(line[0])["student"])
    return students - {""}


def _find_locks(submission: Path) -> Iterator[bytes]:
    with suppress(ConfigError):
        for path in islice(regular_files(submission), _FILES_MAX):
            with suppress(OSError), path.open("rb") as file:
                head = file.read(_HEAD_BYTES)
                if path.name.endswith(LOCK):
                    yield head[:_LOCK_BYTES]
                for header in islice(_LOCK_HEADER.finditer(head), _FILES_MAX):
                    yield _read_entry(head, header.start())


def _read_entry(data: bytes, offset: int) -> bytes:
    """Return the beginning of the zip entry whose local header is at ``offset``."""
    method, name_size, extra_size = struct.unpack_from("<8xH16xHH", data, offset)
    start = offset + 30 + name_size + extra_size
    content = data[start : start + _LOCK_BYTES]
    try:
        return zlib.decompressobj(-15).decompress(content, _LOCK_BYTES) if method else content
    except zlib.error:
        return b""
