"""Install commands for optional dependencies target the running interpreter."""

import shlex
import sys

import pytest

from replication.backends import packages as extras
from replication.backends.registry import load_backend
from replication.errors import ConfigError


def test_install_command_lists_the_packages_of_an_extra() -> None:
    arguments = shlex.split(extras.install_command("cluster"))
    assert arguments[0] == sys.executable
    assert [requirement.partition(">")[0] for requirement in arguments[4:]] == ["distributed"]


def test_an_environment_without_pip_uses_uv(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(extras, "find_spec", lambda name: None)
    monkeypatch.setattr("shutil.which", lambda name: f"/bin/{name}")
    assert extras.install_command("engines").startswith(f"uv pip install --python {sys.executable}")


def test_file_that_shadows_a_package_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    shadowing = type(sys)("leader")
    shadowing.__file__ = "/home/ada/leader.py"
    for name in [module for module in sys.modules if module.partition(".")[0] == "leader"]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "leader", shadowing)
    with pytest.raises(ConfigError, match=r"/home/ada/leader\.py shadows the package 'leader'"):
        load_backend("raft")
