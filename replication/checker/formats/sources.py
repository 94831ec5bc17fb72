"""Opens a history from a file, a Jepsen run directory, a gzip file or standard input."""

import gzip
import sys
import zlib
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from typing import BinaryIO, TypeAlias, cast

from replication.errors import ConfigError
from replication.wording.amounts import format_bytes

STANDARD_INPUT = "-"
# History files in a run directory, most precise first. history.jsonl is ours, the rest Jepsen's.
_HISTORY_FILES = ("history.jsonl", "history.edn", "history.json", "history.txt", "jepsen.log")
ETCD_OPERATIONS = "client-*/operations.json"  # in a report of etcd's robustness tests
# A record is a line, or a part of one up to a "}": a JSON array may be on a single line.
RECORD_BYTES_MAX = 32 * 1024**2
UNPACKED_BYTES_MAX = 1024**3  # of a gzip file or standard input; a plain file's size is known
_RECORD_ENDS = (b"\n", b"}", b"\r")
_BLOCK_BYTES = 1 << 18
_RUN_FILES = ("findings.json.gz", "run.json", "plan.json")
_GZIP = b"\x1f\x8b"
_BINARY = (
    (b"JEPSEN", "Jepsen's binary test.jepsen"),
    (b"PK\x03\x04", "a zip file or a spreadsheet"),
    (b"\xfd7zXZ\0", "compressed with xz"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"BZh91AY&SY", "compressed with bzip2"),
)


_Opener: TypeAlias = Callable[[], AbstractContextManager[BinaryIO]]


@dataclass(slots=True)
class HistorySource:
    place: str  # its name in error messages
    open_stream: _Opener  # returns a new stream from the start

    @contextmanager
    def stream(self) -> Iterator[BinaryIO]:
        """Open the history as a binary stream. Read errors are raised as ConfigError."""
        try:
            with self.open_stream() as stream:
                yield stream
        except (EOFError, zlib.error, gzip.BadGzipFile) as error:
            message = f"the file is corrupt or truncated: {error}"
            raise ConfigError([f"{self.place}: {message}"]) from None
        except OSError as error:
            raise ConfigError([f"{self.place}: {error.strerror or error}"]) from None

    def lines(self) -> Iterator[bytes]:
        with self.stream() as stream:
            yield from stream

    def text(self) -> str:
        with self.stream() as stream:
            content = stream.read()
        for magic, description in _BINARY:
            if content.startswith(magic):
                expected = "expected a text file such as history.edn"
                raise ConfigError([f"{self.place} is {description}, {expected}"])
        try:
            return content.decode("utf-8-sig")
        except UnicodeDecodeError as error:
            line = error.object.count(b"\n", 0, error.start) + 1
            message = "the line is not UTF-8 text; save the file as UTF-8"
            raise ConfigError([f"{self.place}:{line}: {message}"]) from None


def is_history_source(target: str) -> bool:
    """Return True if ``target`` is a history file or folder, False if it may be a run.

    "-" (standard input) counts as a history file. Raises ConfigError for a missing path with a file
    extension, since run names have none, and for a folder with neither a history nor a run.
    """
    path = Path(target)
    if target == STANDARD_INPUT or path.is_file() or _find_history_file(path) is not None:
        return True
    if is_etcd_report(path):
        return True
    if path.suffix and not path.exists():
        raise ConfigError([f"there is no file {target}"])
    if path.is_dir() and not any((path / name).is_file() for name in _RUN_FILES):
        expected = ", ".join((*_HISTORY_FILES, ETCD_OPERATIONS))
        raise ConfigError([f"{target} has no history: expected one of {expected}"])
    return False


def is_etcd_report(target: Path) -> bool:
    return target.is_dir() and any(target.glob(ETCD_OPERATIONS))


def find_source(target: Path) -> HistorySource:
    """Return a reader for the history at ``target``: a file, a directory, or "-" for stdin.

    Raises ConfigError if the history exceeds ``RECORD_BYTES_MAX`` or ``UNPACKED_BYTES_MAX``.
    """
    if str(target) == STANDARD_INPUT:
        content = _read_standard_input()
        return _checked_source("standard input", lambda: BytesIO(content))
    path = _find_history_file(target) or target
    return _checked_source(str(path), lambda: path.open("rb"))


def _read_standard_input() -> bytes:
    content = BytesIO()
    while block := sys.stdin.buffer.read(_BLOCK_BYTES):
        content.write(block)
        if content.tell() > UNPACKED_BYTES_MAX:
            limit = f"the limit of {format_bytes(UNPACKED_BYTES_MAX)}"
            raise ConfigError([f"standard input is larger than {limit}; save it to a file first"])
    return content.getvalue()


def _find_history_file(folder: Path) -> Path | None:
    if not folder.is_dir():
        return None
    candidates = (folder / f"{name}{suffix}" for name in _HISTORY_FILES for suffix in ("", ".gz"))
    return next((path for path in candidates if path.is_file()), None)


def _checked_source(place: str, open_stream: _Opener) -> HistorySource:
    """Return the source, decompressed if it is a gzip file, after checking its size."""

    @contextmanager
    def open_unpacked() -> Iterator[BinaryIO]:
        with open_stream() as stream, gzip.GzipFile(fileobj=stream) as unpacked:
            yield cast(BinaryIO, unpacked)

    with HistorySource(place, open_stream).stream() as stream:
        is_compressed = stream.read(len(_GZIP)) == _GZIP
    source = HistorySource(place, open_unpacked if is_compressed else open_stream)
    _check_size(source, is_compressed)
    return source


def _check_size(source: HistorySource, is_compressed: bool) -> None:
    """Read the history in constant memory, and raise ConfigError once it exceeds a limit."""
    size = record_start = 0
    with source.stream() as stream:
        while block := stream.read(_BLOCK_BYTES):
            # Only a record that began in an earlier block can be too long.
            allowed = record_start + RECORD_BYTES_MAX + 1 - size
            if len(block) >= allowed and not any(end in block[:allowed] for end in _RECORD_ENDS):
                message = f"the line is longer than the limit of {format_bytes(RECORD_BYTES_MAX)}"
                raise ConfigError([f"{source.place}:{_line_at(source, record_start)}: {message}"])
            last_end = -1
            for end in _RECORD_ENDS:
                last_end = max(last_end, block.rfind(end, last_end + 1))
            if last_end >= 0:
                record_start = size + last_end + 1
            size += len(block)
            if is_compressed and size > UNPACKED_BYTES_MAX:
                limit = format_bytes(UNPACKED_BYTES_MAX)
                message = f"it decompresses to more than the limit of {limit}"
                raise ConfigError([f"{source.place}: {message}; decompress it first"])


def _line_at(source: HistorySource, offset: int) -> int:
    line = 1
    with source.stream() as stream:
        for start in range(0, offset, _BLOCK_BYTES):
            line += stream.read(min(_BLOCK_BYTES, offset - start)).count(b"\n")
    return line
