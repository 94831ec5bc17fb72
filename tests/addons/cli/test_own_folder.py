"""A command changes only the cluster of its own folder."""

import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from replication.cli import main
from replication.cli.exit_codes import ExitCode
from tests.support.harness.shell import Shell

pytestmark = [pytest.mark.long, pytest.mark.processes]
NAME = "own-folder"  # other tests may have clusters up at the same time
COMMANDS = (
    *("down", "renew --keep-data", "fault kill n1", "fault heal"),
    *("kv delete color", "kv put color red", "kv cas color red", "kv transact color=red"),
    "kv get color",  # it may repair a replica
)


def run(line: str) -> Result:
    """Run a command in the current directory, without adding ``--out``."""
    return CliRunner().invoke(main, shlex.split(line))


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """Provide another project, whose cluster has one key."""
    shell = Shell(tmp_path_factory.mktemp("Ann's shop") / "runs")
    shell.output(f"up dynamo --nodes 3 --name {NAME}")
    try:
        shell.output("kv put color blue --timeout 30")
        yield shell
    finally:
        shell.output("down")


def assert_untouched(shop: Shell) -> None:
    assert shop.output("kv get color --replicas 3 --timeout 30") == "blue"


@pytest.mark.parametrize("command", COMMANDS)
def test_a_command_refuses_the_cluster_of_another_folder_and_names_its_options(
    command: str, shop: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for line in command, f"{command} --cluster {NAME}":
        refused = run(line)
        assert refused.exit_code == ExitCode.USAGE
        offered = [shlex.split(text) for text in refused.stderr.splitlines()[1:]]
        assert ["--cluster", NAME, "--out", str(shop.folder)] in offered
    assert_untouched(shop)


def test_the_named_options_and_status_reach_the_other_folder(
    shop: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    options = run(f"kv get color --cluster {NAME}").stderr.splitlines()[-1]
    assert run(f"kv get color --timeout 30 {options}").stdout == "blue\n"
    assert str(shop.folder) in run(f"status {NAME}").stdout
    assert run(f"status {NAME} --out runs").exit_code == ExitCode.USAGE


def test_down_all_stops_no_cluster_of_another_folder(
    shop: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert run("down --all").exit_code == 0
    assert_untouched(shop)


def test_down_all_refuses_a_name_instead_of_ignoring_it(shop: Shell) -> None:
    assert shop("down --all another").exit_code == ExitCode.USAGE
    assert_untouched(shop)


def test_a_copy_of_a_project_does_not_control_the_cluster_of_the_original(
    shop: Shell, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(shop.folder, tmp_path / "runs", ignore=shutil.ignore_patterns("*.sock"))
    monkeypatch.chdir(tmp_path)
    assert run("kv delete color").exit_code == ExitCode.USAGE
    assert run("down").exit_code == ExitCode.USAGE
    assert run("down --all").exit_code == 0
    assert_untouched(shop)


def test_a_link_to_a_project_controls_its_cluster(shop: Shell, tmp_path: Path) -> None:
    (tmp_path / "runs").symlink_to(shop.folder)
    assert_untouched(Shell(tmp_path / "runs"))
