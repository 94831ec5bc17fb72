"""The plugin finds a ``replication`` that is installed elsewhere, and needs nothing else."""

import ast
import json
import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from replication import errors, testing
from replication.addons.service.owner import read_start_request
from replication.testing import Cluster, ConfigError, installation
from replication.testing.daemon import PROTOCOL_VERSION
from replication.testing.installation import COMMAND_VARIABLE, find_installation
from tests.support.paths import ROOT

PACKAGE = ROOT / "replication/testing"


def write_command(folder: Path, script: str) -> Path:
    command = folder / "replication"
    command.write_text(f"#!/bin/sh\n{script}\n")
    command.chmod(0o755)
    return command


def test_the_variable_precedes_the_full_package_which_precedes_the_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = write_command(tmp_path, "")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", "/the/application")
    monkeypatch.setenv(COMMAND_VARIABLE, str(command))
    assert find_installation().command == (str(command),)
    monkeypatch.setenv(COMMAND_VARIABLE, str(tmp_path / "typo"))
    with pytest.raises(ConfigError, match='typo", which is not an executable file'):
        find_installation()
    monkeypatch.delenv(COMMAND_VARIABLE)
    assert find_installation().command[0] == sys.executable
    monkeypatch.setattr(installation, "has_full_package", lambda: False)
    found = find_installation()
    assert found.command == (str(command),)
    assert "PYTHONPATH" not in found.environment
    assert found.directory == os.sep, "the application's leader.py is not in reach"
    command.unlink()
    with pytest.raises(ConfigError, match="not on PATH; install it with pipx"):
        find_installation()


def test_the_full_package_is_not_shadowed_by_a_module_of_the_application(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "leader.py").touch()
    monkeypatch.setattr(sys, "path", [str(tmp_path), str(tmp_path / "backends"), str(ROOT)])
    environment = installation.python_environment()
    assert environment["PYTHONPATH"] == f"{tmp_path / 'backends'}:{ROOT}:{tmp_path}"
    assert environment["PYTHONSAFEPATH"], "nor through the working directory"


@pytest.mark.needs("linux")
def test_a_command_of_an_earlier_release_is_named_with_its_own_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = write_command(tmp_path, 'echo "No such command $1" >&2; exit 2')
    monkeypatch.setenv(COMMAND_VARIABLE, str(command))
    with pytest.raises(ConfigError, match=r"older than this plugin\n +No such command test-clu"):
        Cluster("etcd").start()


@pytest.mark.parametrize(("offset", "older"), [(-1, "pytest-replicated"), (1, "replication")])
def test_another_protocol_version_says_what_to_upgrade(offset: int, older: str) -> None:
    with pytest.raises(ConfigError, match=f"uses version {PROTOCOL_VERSION}; upgrade {older}$"):
        read_start_request(json.dumps({"protocol": PROTOCOL_VERSION + offset}).encode())


@pytest.mark.needs("linux")
def test_a_setting_that_json_cannot_hold_is_a_config_error() -> None:
    with pytest.raises(ConfigError, match=r"\{1\} is not a string, number"):
        Cluster("etcd", timeout={1}).start()


def test_the_package_imports_only_the_standard_library_and_pytest() -> None:
    allowed = {"plugin": {"pytest"}, "pool": {"pytest"}, "errors": {"replication"}}
    for path in PACKAGE.glob("*.py"):
        imported = set()
        for node in ast.walk(ast.parse(path.read_text(), feature_version=(3, 10))):
            if isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.level != 1:
                imported.add(node.module or "..")
        packages = {name.partition(".")[0] for name in imported}
        assert packages - sys.stdlib_module_names == allowed.get(path.stem, set()), path.name


def test_both_distributions_have_one_version_and_register_the_plugin_under_one_name() -> None:
    full, alone = (
        tomllib.loads((folder / "pyproject.toml").read_text())["project"]
        for folder in (ROOT, PACKAGE)
    )
    assert alone["version"] == full["version"]
    assert alone["dependencies"] == []
    assert list(alone["entry-points"]["pytest11"]) == list(full["entry-points"]["pytest11"])


def test_the_exceptions_are_those_of_the_full_package_only_where_it_is_installed(
    tmp_path: Path,
) -> None:
    assert testing.ConfigError is errors.ConfigError
    shutil.copytree(PACKAGE, tmp_path / "pytest_replicated")
    (tmp_path / "replication.py").write_text("raise AssertionError('of the application')")
    code = """
from pytest_replicated import Cluster, ReplicationError
try:
    Cluster("etcd").url
except ReplicationError as error:
    print(type(error).__module__, error)
"""
    output = subprocess.check_output((sys.executable, "-ES", "-c", code), cwd=tmp_path, text=True)
    assert output.startswith("pytest_replicated.errors etcd is not running")
