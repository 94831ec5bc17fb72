"""Limits on submitted archives."""

import gzip
import os
import struct
import tarfile
import tracemalloc
import zipfile
from pathlib import Path

import pytest

from replication.lab.definition.courses import built_in_course
from replication.lab.grading import archives
from replication.lab.grading.unpacking import unpack
from replication.util.ownership import MANIFEST
from tests.support.archives import make_tar, make_zip

FILES = {"lab.lock": 'lab = "05-quorums"\n', "quorum.py": "pass\n"}
METHODS = [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA]


def problem(folder: Path, name: str, data: bytes) -> str:
    (folder / name).write_bytes(data)
    return unpack(folder / name, folder / "out", built_in_course()).problem


@pytest.mark.parametrize(
    ("name", "data"),
    [("a.zip", make_zip(FILES, method)) for method in METHODS]
    + [("a.tar", make_tar(FILES, method)) for method in ("", "gz", "bz2", "xz")]
    + [("a.zip", make_zip({f"lab\\{name}": text for name, text in FILES.items()}))]
    + [("a.zip", make_zip({"b.zip": make_zip(FILES), "__MACOSX/._b.zip": b"\0\5\x16\7"}))],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_every_kind_of_archive_is_read(name: str, data: bytes, tmp_path: Path) -> None:
    assert problem(tmp_path, name, data) == ""
    unpacked = {path.name: path.read_text() for path in (tmp_path / "out").iterdir()}
    del unpacked[MANIFEST]
    assert unpacked == FILES


def test_limit_applies_to_the_sum_of_nested_archives(tmp_path: Path) -> None:
    inner = make_zip({"zeros.txt": bytes(2_000_000)}, zipfile.ZIP_DEFLATED)
    nested = make_zip({f"{number}.zip": inner for number in range(101)})
    assert problem(tmp_path, "a.zip", nested).startswith(
        "a.zip unpacks to more than the limit of 200 MB"
    )


def test_tar_header_counts_towards_the_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archives, "UNPACKED_BYTES_MAX", 1_000_000)
    long_name = gzip.compress(make_tar({"x" * 2_000_000: ""}, "", tarfile.GNU_FORMAT), 1)
    assert "more than the limit of 1 MB" in problem(tmp_path, "a.tgz", long_name)


@pytest.mark.parametrize(("name", "pack"), [("a.zip", make_zip), ("a.tar", make_tar)])
def test_number_of_entries_is_limited(name, pack, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(archives, "ENTRIES_MAX", 10)
    files = dict.fromkeys("abcdefgh", "") | FILES
    assert problem(tmp_path, name, pack(files)) == ""
    assert "more than the limit of 10 files" in problem(tmp_path, name, pack(files | {"i": ""}))


@pytest.mark.long
@pytest.mark.parametrize("method", [zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2])
def test_entry_that_understates_its_size_is_not_decompressed(method: int, tmp_path: Path) -> None:
    data = bytearray(make_zip({"quorum.py": bytes(8_000_000)}, method))
    struct.pack_into("<I", data, data.rindex(b"PK\1\2") + 24, 10)
    tracemalloc.start()
    try:
        assert problem(tmp_path, "a.zip", data) == "a.zip is corrupt and cannot be unpacked"
        assert tracemalloc.get_traced_memory()[1] < 6_000_000  # bzip2 itself needs 3.6 MB
    finally:
        tracemalloc.stop()


def test_skipped_file_names_its_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    large = make_zip(FILES | {"quorum.py": "#" * 1_000_001})
    assert problem(tmp_path, "a.zip", large) == (
        "quorum.py is larger than the limit of 1 MB for a lab file"
    )
    nested = make_zip({"b.zip": make_zip({"c.zip": make_zip({"d.zip": make_zip(FILES)})})})
    assert problem(tmp_path, "a.zip", nested) == (
        "a.zip/b.zip/c.zip/d.zip is nested deeper than the limit of 3 archives"
    )
    monkeypatch.setattr(archives, "ARCHIVE_BYTES_MAX", 1_000_000)
    assert problem(tmp_path, "a.zip", large) == (
        "a.zip is larger than the limit of 1 MB for an archive"
    )


def test_large_file_next_to_the_lab_files_is_ignored(tmp_path: Path) -> None:
    files = FILES | {"video.mp4": bytes(2_000_000), "old/quorum.py": bytes(2_000_000)}
    assert problem(tmp_path, "a.zip", make_zip(files)) == ""


def test_encrypted_zip_is_reported(tmp_path: Path) -> None:
    data = bytearray(make_zip(FILES))
    data[data.index(b"PK\1\2") + 8] |= 1
    assert problem(tmp_path, "a.zip", data) == "a.zip is encrypted; submit it without a password"


@pytest.mark.needs("linux")
def test_links_and_pipes_are_not_read(tmp_path: Path) -> None:
    (tmp_path / "quorum.py").write_text("another student's")
    (tmp_path / "bob").mkdir()
    (tmp_path / "bob/quorum.py").symlink_to(tmp_path / "quorum.py")
    for pipe in ("bob/lab.lock", "eve.zip"):
        os.mkfifo(tmp_path / pipe)
    assert unpack(tmp_path / "bob", tmp_path / "out", built_in_course()).problem.startswith(
        "bob is empty"
    )
    assert (
        unpack(tmp_path / "eve.zip", tmp_path / "out", built_in_course()).problem
        == "eve.zip is neither a file nor a folder"
    )
