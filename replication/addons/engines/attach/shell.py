"""Runs the commands of a cluster file, and kills those that exceed their timeout."""

import contextlib
import os
import signal
import subprocess
from tempfile import TemporaryFile

OUTPUT_BYTES_MAX = 10_000  # limit on the output kept from a command


def run_shell(line: str, timeout_s: float, *, separate_errors: bool = False) -> tuple[int, str]:
    """Run a shell command from the cluster file; return its exit code and output.

    With ``separate_errors``, the output of a successful command omits its standard error. After
    ``timeout_s``, the command and its children are killed and TimeoutExpired is raised.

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
        except subprocess.TimeoutExpired:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            raise
        file = error_file if separate_errors and code else output_file
        file.seek(0)
        output = file.read(OUTPUT_BYTES_MAX)
        if file.read(1):
            # The last line is dropped, because a part of a password could not be masked.
            output = output.rpartition(b"\n")[0]
        return code, output.decode(errors="replace").strip()
