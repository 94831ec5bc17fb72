"""Runs the commands of a cluster file, and kills those that exceed their timeout."""

import contextlib
import os
import signal
import subprocess
from tempfile import TemporaryFile
from typing import IO

OUTPUT_BYTES_MAX = 1_000_000  # limit on the output kept from a command


def run_shell(line: str, timeout_s: float, *, separate_errors: bool = False) -> tuple[int, str]:
    """Run a shell command from the cluster file; return its exit code and output.

    With ``separate_errors``, the output of a successful command omits its standard error. After
    ``timeout_s``, the command and its children are killed and TimeoutExpired is raised, with the
    output so far.

    A node started by the command may write output and outlive this process. So it gets no pipe of
    ours, which would close, and none of our other descriptors, which uvloop would pass on.
    """
    with TemporaryFile() as output_file, TemporaryFile() as error_file:
        process = subprocess.Popen(
            line,
            shell=True,
            stdin=subprocess.DEVNULL,
            stdout=output_file,
            stderr=error_file if separate_errors else output_file,
            start_new_session=True,  # Ctrl-C must not reach the command
        )
        try:
            code = process.wait(timeout_s)
        except subprocess.TimeoutExpired as timeout:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            timeout.output = _read_output(error_file if separate_errors else output_file)
            raise
        return code, _read_output(error_file if separate_errors and code else output_file)


def _read_output(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read(OUTPUT_BYTES_MAX).decode(errors="replace").strip()
