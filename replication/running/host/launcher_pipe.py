"""A node's standard input. It carries the node's faults, and ends when the launcher is gone."""

import asyncio
import os
import select
import stat
import sys
from collections.abc import Callable

from replication.errors import ConfigError

READ_BYTES = 65536


class LauncherPipe:
    """Reads the launcher's lines, each of which replaces the previous one."""

    def __init__(self, on_eof: Callable[[], None]) -> None:
        """Raise ConfigError if stdin is not a pipe: the launcher's exit would go unnoticed."""
        self._descriptor = sys.stdin.fileno() if sys.stdin is not None else -1
        mode = os.fstat(self._descriptor).st_mode if self._descriptor >= 0 else 0
        if not (stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)):
            raise ConfigError(["stdin must be a pipe from the launcher"])
        self._on_eof = on_eof
        self._on_line: Callable[[bytes], None] = lambda _line: None
        self._unread = b""
        self._readable = select.poll()
        self._readable.register(self._descriptor, select.POLLIN)

    def watch(self, on_line: Callable[[bytes], None]) -> None:
        """Pass the lines to ``on_line`` from now on."""
        self._on_line = on_line
        asyncio.get_running_loop().add_reader(self._descriptor, self.read)

    def read(self) -> None:
        """Handle the latest line that has arrived, without waiting for the event loop."""
        while self._readable.poll(0):
            data = os.read(self._descriptor, READ_BYTES)
            self._unread += data
            if not data:
                self._readable.unregister(self._descriptor)
                asyncio.get_running_loop().remove_reader(self._descriptor)
                self._on_eof()
        if b"\n" in self._unread:
            *_, line, self._unread = self._unread.split(b"\n")
            self._on_line(line)
