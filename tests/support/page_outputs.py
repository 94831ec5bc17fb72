"""Executes the simulations whose output a page shows.

``<!-- output: COMMAND -->`` begins the command and its output, and ``<!-- end -->`` ends them.
With ``<!-- output 2: COMMAND -->``, the page has only the first two paragraphs of the output. The
command runs in a folder with each file that the page tells its reader to save, and with the lines
that the page has added to it until then.
"""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.support.paths import ROOT

OUTPUT = re.compile(r"(<!-- output ?(\d*): (replication .*?) -->\n).*?(<!-- end -->)", re.DOTALL)
SAVED_FILE = re.compile(r" as `([\w-]+\.toml)`:\n\n```toml\n(.*?)^```$", re.DOTALL | re.MULTILINE)
ADDED_LINES = re.compile(
    r" top of `([\w-]+\.toml)`:\n\n```toml\n(.*?)^```$", re.DOTALL | re.MULTILINE
)
RUN_DATE = re.compile(r"(with replication \S+ on) \d+ [A-Z][a-z]+ \d{4}")
MISSED_LIMIT = re.compile(r"\bMISSED:")
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(ROOT), "COLUMNS": "80"}
PASSED, FAILED, UNKNOWN = 0, 1, 3


def execute(command: str, files: dict[str, str]) -> str:
    """Return the output of a command, with ``TIME`` in place of the time in a folder's name."""
    with TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text, encoding="utf-8")
        arguments = [sys.executable, "-m", *shlex.split(command)]
        done = subprocess.run(
            arguments, cwd=folder, env=ENVIRONMENT, capture_output=True, encoding="utf-8"
        )
    # A report must fail if it says that a design misses a limit.
    codes = (FAILED,) if MISSED_LIMIT.search(done.stdout) else (PASSED, UNKNOWN)
    assert done.returncode in codes, f"{command}: {done.stdout}{done.stderr}"
    output = re.sub(r"\d{8}T\d{6}Z", "TIME", done.stdout).strip()
    return "\n".join(line.rstrip() for line in output.splitlines())


def with_current_outputs(text: str) -> str:
    def part(match: re.Match[str]) -> str:
        begin, count, command, end = match.groups()
        files = dict(SAVED_FILE.findall(text))
        for name, lines in ADDED_LINES.findall(text[: match.start()]):
            files[name] = lines + files[name]
        paragraphs = RUN_DATE.sub(r"\1 DATE", execute(command, files)).split("\n\n")
        output = "\n\n".join(paragraphs[: int(count)] if count else paragraphs)
        return f"{begin}```\n{command}\n```\n\n```text\n{output}\n```\n{end}"

    return OUTPUT.sub(part, text)
