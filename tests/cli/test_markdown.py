"""Markdown in the terminal."""

import re

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.lab.sheets import render_guide


@pytest.mark.parametrize("columns", [60, 80, 200])
@pytest.mark.long
def test_guide_fits_the_terminal_and_keeps_its_commands_whole(columns: int) -> None:
    output = CliRunner().invoke(main, ["lab", "guide"], env={"COLUMNS": str(columns)}).output
    lines = output.splitlines()
    commands = re.findall(r"^    \S.*", render_guide(), re.MULTILINE)
    assert commands
    assert set(commands) <= set(lines)
    assert max(len(line) for line in lines if line not in commands) <= min(columns, 100)
    assert not re.search(r"…| $|\n\n\n", output, re.MULTILINE)
