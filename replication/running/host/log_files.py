"""Bounds the size of the logs of a long-running cluster, and reads a log that is trimmed.

A log is trimmed in place, like logrotate's ``copytruncate``. So its writer, which must append,
need not reopen it, and the folder gets no further file.
"""

import os
from collections.abc import Sequence
from pathlib import Path

LOG_BYTES_MAX = 4 * 1024 * 1024


def trim_log(path: Path, markers: Sequence[bytes] = ()) -> None:
    """If a log exceeds ``LOG_BYTES_MAX``, keep only its last lines, of half that size.

    Of the earlier lines, the last one with each of the ``markers`` stays too. A line that another
    process appends at the moment of the truncation is lost. A symbolic link is not followed.
    """
    if path.lstat().st_size <= LOG_BYTES_MAX:
        return
    with open(os.open(path, os.O_RDWR | os.O_NOFOLLOW | os.O_CLOEXEC), "r+b") as file:
        size = file.seek(0, os.SEEK_END)
        # A log that was never trimmed can be larger than the memory.
        file.seek(max(0, size - 2 * LOG_BYTES_MAX))
        data = file.read(2 * LOG_BYTES_MAX)
        start = data.find(b"\n", max(0, len(data) - LOG_BYTES_MAX // 2)) + 1 or len(data)
        kept = _last_lines_with(markers, data[:start]) + data[start:]
        file.seek(0)
        file.write(kept)
        file.seek(size)
        appended = file.read(LOG_BYTES_MAX // 4)
        file.seek(len(kept))
        file.write(appended)
        file.truncate()


def _last_lines_with(markers: Sequence[bytes], data: bytes) -> bytes:
    lines = []
    for position in sorted(data.rfind(marker) for marker in markers):
        if position >= 0:
            lines.append(data[data.rfind(b"\n", 0, position) + 1 : data.find(b"\n", position) + 1])
    return b"".join(lines)


class LogFollower:
    """Reads the lines that are added to a log, which may be trimmed or replaced meanwhile.

    No two lines of the log may be equal.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._last_line = b""
        self._last_line_offset = 0

    def read_new_lines(self) -> bytes:
        """Return the complete lines since the previous call; at the first call, all of them."""
        with self._path.open("rb") as file:
            offset = file.seek(self._last_line_offset)
            data = file.read()
            if not data.startswith(self._last_line):
                offset = file.seek(0)
                data = file.read()
        position = data.find(self._last_line)
        start = 0 if position < 0 else position + len(self._last_line)
        end = data.rfind(b"\n") + 1
        if end:
            last = data.rfind(b"\n", 0, end - 1) + 1
            self._last_line, self._last_line_offset = data[last:end], offset + last
        return data[start:end]
