"""Lists the files of a submission, including those in nested archives, within fixed limits.

Nothing is extracted to disk, and no size that an archive declares is trusted.
"""

import bz2
import gzip
import io
import lzma
import os
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO

from replication.errors import ConfigError
from replication.lab.grading.file_names import ARCHIVES, DOCUMENTS
from replication.lab.grading.save_times import SaveTime, read_save_time

ARCHIVE_BYTES_MAX = 50_000_000
UNPACKED_BYTES_MAX = 200_000_000  # of all archives of one submission together
ENTRIES_MAX = 30_000  # likewise; a zipped virtual environment has about 10,000
DEPTH_MAX = 3  # of archives within archives
# Zips that are not a student's archive.
_OTHER_ZIPS = (*DOCUMENTS, ".whl", ".jar", ".egg", ".npz")
_CHUNK_BYTES = 4096  # zipfile decompresses this much LZMA at once, to at most about 30 MB
ZIP_SIGNATURE = b"PK\x03\x04"
_ZIP_ENTRY_SIGNATURE = b"PK\x01\x02"  # of an entry in the central directory
_ZIP_ENCRYPTED = 1  # bit of an entry's flags
_DECOMPRESSORS: dict[bytes, Callable[[IO[bytes]], io.BufferedIOBase]] = {
    b"\x1f\x8b": lambda stream: gzip.GzipFile(fileobj=stream),
    b"BZh": bz2.BZ2File,
    b"\xfd7zXZ": lzma.LZMAFile,
}
# Besides their own errors, zipfile and tarfile let those of their field parsers through.
_CORRUPTION_ERRORS = (
    *(zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, OSError),
    *(ValueError, OverflowError, IndexError, RecursionError, MemoryError),
)


@dataclass(frozen=True, slots=True)
class SubmittedFile:
    """A file of a submission. Its contents can be read only until the next file is listed."""

    path: str  # begins with the submission's name
    size: int  # in bytes; ``read`` returns no more than this
    read: Callable[[], bytes]
    skip_reason: str = ""  # why an archive was not opened
    saved: SaveTime | None = None  # if the file is in a zip

    @property
    def portable_path(self) -> str:
        """The path with slashes. Some Windows tools write backslashes into zips."""
        return self.path.replace("\\", "/")

    @property
    def name(self) -> str:
        """The last component of the path."""
        return self.portable_path.rpartition("/")[2]


def list_files(submission: Path) -> Iterator[SubmittedFile]:
    """Yield the files of a submitted archive, directory or file.

    Raises ConfigError if the submission is corrupt or unreadable, or exceeds a limit.
    """
    reader = _ArchiveReader(submission.name)
    for path in regular_files(submission):
        name = path.relative_to(submission.parent).as_posix()
        with _reading(name):
            size = path.stat().st_size
            is_zip = submission in (path, path.parent) and _is_renamed_zip(path)
        file = SubmittedFile(name, size, partial(_read_file, path, name))
        yield from reader.expand(file, 0, is_zip=is_zip)


def _is_renamed_zip(path: Path) -> bool:
    """Return whether a file begins like a zip, although its name does not say what it is."""
    if path.name.lower().endswith((*ARCHIVES, *_OTHER_ZIPS)):
        return False
    with path.open("rb") as file:
        return file.read(len(ZIP_SIGNATURE)) == ZIP_SIGNATURE


def format_limit(size: int) -> str:
    """Return a limit in bytes as text, such as "50 MB"."""
    return f"{size / 1e6:g} MB"


def regular_files(submission: Path) -> Iterator[Path]:
    """Yield the regular files. Links are not followed: they could lead to another submission."""
    if submission.is_file():
        yield submission
    elif not submission.is_dir():
        raise ConfigError([f"{submission.name} is neither a file nor a folder"])
    for folder, subfolders, names in os.walk(submission):
        subfolders.sort()
        paths = (Path(folder, name) for name in sorted(names))
        yield from (path for path in paths if os.path.isfile(path) and not path.is_symlink())


@contextmanager
def _reading(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise ConfigError([f"{path} cannot be read: {error.strerror}"]) from None


@contextmanager
def _unpacking(path: str) -> Iterator[None]:
    try:
        yield
    except _CORRUPTION_ERRORS:
        raise ConfigError([f"{path} is corrupt and cannot be unpacked"]) from None
    except RuntimeError as error:  # such as an unsupported compression method
        raise ConfigError([f"{path} cannot be unpacked: {error}"]) from None


def _read_file(path: Path, name: str) -> bytes:
    with _reading(name):
        return path.read_bytes()


class _ArchiveReader:
    """Expands the archives of one submission, and counts their bytes and entries."""

    def __init__(self, submission: str) -> None:
        self._submission = submission
        self._bytes = self._entries = 0

    def expand(
        self, file: SubmittedFile, depth: int, *, is_zip: bool = False
    ) -> Iterator[SubmittedFile]:
        """Yield the files inside ``file`` if it is an archive, and otherwise ``file`` itself."""
        name = file.name.lower()
        if name.startswith("._"):  # metadata that macOS adds for each file
            return
        if not (is_zip or name.endswith(ARCHIVES)):
            yield file
        elif file.size > ARCHIVE_BYTES_MAX:
            limit = format_limit(ARCHIVE_BYTES_MAX)
            reason = f"{file.path} is larger than the limit of {limit} for an archive"
            yield SubmittedFile(file.path, file.size, file.read, reason)
        elif depth == DEPTH_MAX:
            reason = f"{file.path} is nested deeper than the limit of {DEPTH_MAX} archives"
            yield SubmittedFile(file.path, file.size, file.read, reason)
        else:
            entries = self._zip_entries if is_zip or name.endswith(".zip") else self._tar_entries
            for entry in entries(file.path, file.read()):
                yield from self.expand(entry, depth + 1)

    def _count(self, *, size: int = 0, entries: int = 0) -> None:
        self._bytes += size
        self._entries += entries
        if self._bytes > UNPACKED_BYTES_MAX:
            limit = format_limit(UNPACKED_BYTES_MAX)
        elif self._entries > ENTRIES_MAX:
            limit = f"{ENTRIES_MAX:,} files"
        else:
            return
        problem = f"{self._submission} unpacks to more than the limit of {limit}"
        raise ConfigError([f"{problem}; submit only the zip of `replication lab submit`"])

    def _zip_entries(self, path: str, data: bytes) -> Iterator[SubmittedFile]:
        # Checked first, because opening a zip builds an object for every entry.
        if (signatures := data.count(_ZIP_ENTRY_SIGNATURE)) > ENTRIES_MAX:
            self._count(entries=signatures)
        with _unpacking(path), zipfile.ZipFile(io.BytesIO(data)) as archive:
            entries = archive.infolist()
            # Entries may overlap, so their compressed sizes can add up to more than the archive.
            size = sum(max(entry.file_size, entry.compress_size) for entry in entries)
            self._count(size=size, entries=len(entries))
            for entry in entries:
                if not entry.filename.endswith("/"):
                    read = partial(_read_zip_entry, path, archive, entry)
                    name = f"{path}/{entry.filename}"
                    yield SubmittedFile(name, entry.file_size, read, saved=read_save_time(entry))

    def _tar_entries(self, path: str, data: bytes) -> Iterator[SubmittedFile]:
        with _unpacking(path), tarfile.open(fileobj=self._decompress(data), mode="r:") as archive:
            for member in archive:
                if member.size < 0:
                    raise tarfile.ReadError("negative size")
                self._count(size=member.size if member.issparse() else 0, entries=1)
                if member.isreg():
                    read = partial(_read_tar_entry, path, archive, member)
                    yield SubmittedFile(f"{path}/{member.name}", member.size, read)

    def _decompress(self, data: bytes) -> io.BytesIO:
        """Decompress a whole tar archive, since tarfile would read a header of any size."""
        openers = (opener for magic, opener in _DECOMPRESSORS.items() if data.startswith(magic))
        decompressor = next(openers, None)
        if decompressor is None:
            self._count(size=len(data))
            return io.BytesIO(data)
        plain = io.BytesIO()
        with decompressor(io.BytesIO(data)) as stream:
            while chunk := stream.read(1 << 20):
                self._count(size=len(chunk))
                plain.write(chunk)
        plain.seek(0)
        return plain


def _read_zip_entry(path: str, archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> bytes:
    if entry.flag_bits & _ZIP_ENCRYPTED:
        raise ConfigError([f"{path} is encrypted; submit it without a password"])
    with _unpacking(path):
        if entry.compress_type != zipfile.ZIP_BZIP2:
            with archive.open(entry) as stream:
                return b"".join(iter(partial(stream.read, _CHUNK_BYTES), b""))
        # zipfile does not limit the output of bzip2, of which 4 kB can hold 4 GB. So the entry is
        # read as if it were uncompressed, without the zip's checksum; bzip2 has its own.
        stored = copy(entry)
        stored.compress_type, stored.file_size = zipfile.ZIP_STORED, entry.compress_size
        del stored.CRC
        with archive.open(stored) as stream, bz2.BZ2File(stream) as plain:
            data = plain.read(entry.file_size + 1)
        if len(data) != entry.file_size:
            raise zipfile.BadZipFile("wrong size")
        return data


def _read_tar_entry(path: str, archive: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    with _unpacking(path):
        stream = archive.extractfile(member)
        assert stream is not None, "a regular file has contents"
        return stream.read(member.size)
