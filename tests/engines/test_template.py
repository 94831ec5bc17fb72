"""The file with which a database of one's own begins, and what is said of mistakes in it."""

from importlib import invalidate_caches
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication import api
from replication.analysis.findings import Verdict
from replication.backends.registry import load_backend
from replication.cli import main
from replication.cli.exit_codes import ExitCode
from replication.errors import ConfigError


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


def new(name: str) -> tuple[int, str]:
    result = CliRunner().invoke(main, ["new", "--database", name])
    invalidate_caches()
    return result.exit_code, result.output


@pytest.mark.long
def test_it_serves_as_it_is(here: Path) -> None:
    assert new("shelf") == (
        0,
        "shelf/__init__.py is written; "
        "try: replication run real-crash --side leader --leader shelf:backend\n",
    )
    scenario = api.load_scenario(
        "steady", ["cluster.leader=shelf:backend", "cluster.nodes=3", "duration=3s", "warmup=1s"]
    )
    side = api.run(scenario, ["leader"], 1, here).sides["leader"]
    assert side.problems == []
    assert side.findings["linearizability"].verdict is Verdict.VALID
    assert side.findings["durability"].verdict is Verdict.VALID


def test_a_name_that_python_could_not_find_is_refused(here: Path) -> None:
    for name, words in (
        ("my-db", "expected a name of letters, digits and _"),
        ("json", "is a Python module that exists"),
        ("class", "can't be imported"),
    ):
        code, output = new(name)
        assert code == ExitCode.USAGE
        assert words in output
        assert not (here / name).exists()
    new("drawer")
    assert "exists, expected the name of a new folder" in new("drawer")[1]


def test_a_mistake_in_it_is_named_with_its_line(here: Path) -> None:
    new("chest")
    file = here / "chest" / "__init__.py"
    file.write_text(file.read_text().replace("title=", "titel="))
    with pytest.raises(ConfigError, match=r"argument 'titel' \(__init__.py, line \d+: backend ="):
        load_backend("chest:backend")
