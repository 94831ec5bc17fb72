"""Finds the students and labs in files that cannot be read, so that their marks are held back.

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
from replication.lab.definition.catalogue import LOCK, LOCK_COPY_KEY, Task
from replication.lab.grading.archives import regular_files

_FILES_MAX = 300
_HEAD_BYTES = 1 << 20  # of each file
_LOCK_BYTES = 4096
# The local header of a zip's entry, up to the end of the entry's name (APPNOTE.TXT, 4.3.7).
_LOCK_HEADER = re.compile(rb"PK\x03\x04.{26}[^\0]{0,255}?" + re.escape(LOCK.encode()), re.DOTALL)
_LOCK_COPY = re.compile(rf"\b{LOCK_COPY_KEY} *= *\{{(.{{0,{_LOCK_BYTES}}})")
_FIELD = re.compile(r"""\b(lab|student) *= *("(?:[^"\\\n]|\\.)*"|'[^'\n]*')""")


def salvage_tasks(submission: Path) -> set[Task]:
    """Return the lab and the id of each lock that is left in a broken archive, file or folder."""
    locks = (lock.decode(errors="replace") for lock in _find_locks(submission))
    return {task for lock in locks if (task := _salvage_task(lock))}


def salvage_lock_copy(text: str) -> Task | None:
    """Return the lab and the id in the copy of the lock in answers, which may be invalid TOML."""
    copy = _LOCK_COPY.search(text)
    return _salvage_task(copy[1]) if copy else None


def _salvage_task(lock: str) -> Task | None:
    fields: dict[str, str] = {}
    for field in _FIELD.finditer(lock):
        with suppress(tomllib.TOMLDecodeError):
            fields |= tomllib.loads(field[0])
    return Task(fields.get("lab", ""), fields.get("student", "")) if fields else None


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
