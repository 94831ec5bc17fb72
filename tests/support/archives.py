"""Builds zip and tar archives in memory."""

import io
import tarfile
import zipfile
from collections.abc import Mapping

Files = Mapping[str, str | bytes]


def make_zip(files: Files, compression: int = zipfile.ZIP_STORED, *, day: int = 1) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, data in files.items():
            archive.writestr(zipfile.ZipInfo(name, (2026, 11, day, 12, 0, 0)), data, compression)
    return packed.getvalue()


def make_tar(files: Files, compression: str = "gz", layout: int = tarfile.PAX_FORMAT) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode=f"w:{compression}", format=layout) as archive:
        for name, contents in files.items():
            data = contents.encode() if isinstance(contents, str) else contents
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return packed.getvalue()
