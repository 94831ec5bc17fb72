"""No command passes the control characters in users' text to the terminal."""

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.cli.printing import echo_data

SCENARIO = r"""
title = "a\u001b]0;T\u0007 b\r \u202eabc"
cluster = { nodes = 3, zones = ["x\u001b]0;T\u0007", "y\r", "z\u009b"] }
workload = { arrival = { kind = "open", rate = "20/s" } }
"""


@pytest.mark.parametrize(
    ("arguments", "exit_code"),
    [(["validate"], 0), (["show"], 0), (["validate", "--set", "k\x1b]0;T\x07=1"], 2)],
)
def test_control_characters_are_escaped(tmp_path, arguments, exit_code):
    path = tmp_path / "escapes.toml"
    path.write_text(SCENARIO)
    result = CliRunner().invoke(main, [*arguments, str(path)], color=True)
    assert result.exit_code == exit_code
    assert r"\x1b]0;T\x07" in result.output
    assert result.output.replace("\n", "").isprintable()


@pytest.mark.parametrize(("is_terminal", "shown"), [(False, "\x1b[31m\t"), (True, r"\x1b[31m   ")])
def test_data_is_escaped_only_for_a_terminal(capsys, monkeypatch, is_terminal, shown):
    monkeypatch.setattr("sys.stdout.isatty", lambda: is_terminal)
    echo_data("\x1b[31m\t", nl=False)
    assert capsys.readouterr().out == shown
