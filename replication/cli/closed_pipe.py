"""Lets a command finish with its own exit code after the reader of its output has gone.

In ``replication check FILE | head -1``, a write to the closed pipe would otherwise end the command
with exit code 1, which means "violated". It could also interrupt a run before it has cleaned up.
"""

import io
import sys
from typing import Any, TextIO

from replication.util.portability import is_closed_pipe


class _PipeOutput(io.FileIO):
    """An output file that discards its data once the pipe is closed."""

    def write(self, data: Any, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if not is_closed_pipe(error):
                raise
            return memoryview(data).nbytes


def ignore_closed_pipes() -> None:
    """Make writes to standard output and standard error succeed even if their pipe is closed."""
    sys.stdout, sys.stderr = _tolerant(sys.stdout), _tolerant(sys.stderr)


def _tolerant(stream: TextIO) -> TextIO:
    """Return a stream with the file and the settings of ``stream`` that ignores a closed pipe."""
    if not isinstance(stream, io.TextIOWrapper) or stream.isatty():
        return stream
    try:
        output = _PipeOutput(stream.fileno(), "w", closefd=False)
    except io.UnsupportedOperation:  # the stream is in memory
        return stream
    return io.TextIOWrapper(
        io.BufferedWriter(output),
        encoding=stream.encoding,
        errors=stream.errors,
        line_buffering=stream.line_buffering or stream.write_through,
    )
