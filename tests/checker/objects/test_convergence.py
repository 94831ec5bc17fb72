"""Convergence and eventual consistency, which depend on the final reads only."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main

HEADER = "client;op;value;start;end;expected\n"
BROADCAST = "a;add;5;1;2;\na;add;6;3;4;\nb;read;[];5;6;\n"
COUNTER = "a;add;3;1;2;\na;add;4;3;4;\nb;read;0;5;6;\n"
REGISTER = "a;write;3;1;2;\na;write;4;3;4;\nb;read;3;5;6;\n"
LIST = "a;append;5;1;2;\na;append;6;3;4;\nb;read;[];5;6;\n"


def final(first: str, second: str | None = None) -> str:
    return f"a;read;{first};20;21;\nb;read;{second or first};20;21;\n"


@pytest.mark.quick_cases("lost")
@pytest.mark.parametrize(
    ("rows", "convergence", "eventual", "text"),
    [
        (BROADCAST + final("[6, 5]", "[5, 6]"), 0, 0, "show every acknowledged update"),
        pytest.param(
            BROADCAST + final("[5]"), 0, 1, "without 6, although process a had added 6", id="lost"
        ),
        (BROADCAST + final("[5, 6, 9]"), 0, 1, "9 appears but was never added"),
        (BROADCAST + final("[5, 6]", "[5]"), 1, 1, "but process"),
        (BROADCAST + "c;add;7;8;;\n" + final("[5, 6]", "[5, 6, 7]"), 0, 0, ""),
        (BROADCAST + "a;add;7;8;9;\n", 3, 3, "no read began after the last acknowledged write"),
        (COUNTER + final("7"), 0, 0, ""),
        (COUNTER + final("4"), 0, 1, "the acknowledged additions bring the counter to 7"),
        (COUNTER + final("700"), 0, 1, ""),
        (COUNTER + "c;add;10;8;;\n" + final("7", "17"), 0, 0, ""),
        (COUNTER + "c;add;10;8;;\n" + final("12"), 0, 1, "cannot make up the difference"),
        (REGISTER + final("4"), 0, 0, ""),
        (REGISTER + final("3"), 0, 1, "although process a had written 4"),
        (REGISTER + "c;cas;8;8;;4\n" + final("4", "8"), 0, 0, ""),
        (LIST + final("[6, 5]"), 0, 0, ""),
        (LIST + final("[5, 6, 6]"), 0, 1, "6 appears more often than it was added"),
    ],
)
def test_final_reads_decide_convergence_and_eventual_consistency(
    rows: str, convergence: int, eventual: int, text: str, tmp_path: Path
) -> None:
    path = tmp_path / "history.csv"
    path.write_text(HEADER + rows)
    results = {
        level: CliRunner().invoke(main, ["check", str(path), "--level", level])
        for level in ("convergence", "eventual")
    }
    assert results["convergence"].exit_code == convergence, results["convergence"].output
    assert results["eventual"].exit_code == eventual, results["eventual"].output
    assert text in results["eventual"].output.splitlines()[0]
