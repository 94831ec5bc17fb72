"""Runs command lines against a running cluster, as a user would in a shell."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from click.testing import CliRunner, Result

from replication.cli import main


class Shell:
    """Runs commands with one folder as ``--out``."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def __call__(self, line: str) -> Result:
        return CliRunner().invoke(main, [*line.split(), "--out", str(self.folder)])

    def output(self, line: str) -> str:
        result = self(line)
        assert result.exit_code == 0, result.output
        return result.stdout.strip()


@contextmanager
def cluster(tmp_path: Path, backend: str, nodes: int = 3) -> Iterator[Shell]:
    shell = Shell(tmp_path / "runs")
    output = shell.output(f"up {backend} --nodes {nodes}")
    assert f"{backend.split()[0]} is up: {nodes} nodes" in output
    try:
        yield shell
    finally:
        assert shell.output("down").endswith("is down")
