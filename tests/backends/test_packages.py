"""What has to be installed is named for the interpreter that lacks it."""

import shlex
import sys

import pytest

from replication.backends import packages as extras
from replication.backends.registry import load_backend
from replication.errors import ConfigError


def test_the_packages_of_an_extra_are_named_and_not_our_own() -> None:
    words = shlex.split(extras.install_command("cluster"))
    assert words[0] == sys.executable
    assert [each.partition(">")[0] for each in words[4:]] == ["distributed"]


def test_an_environment_without_pip_uses_uv(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(extras, "find_spec", lambda name: None)
    monkeypatch.setattr("shutil.which", lambda name: f"/bin/{name}")
    assert extras.install_command("engines").startswith(f"uv pip install --python {sys.executable}")


def test_a_file_that_hides_a_package_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    hiding = type(sys)("leader")
    hiding.__file__ = "/home/ada/leader.py"
    for name in [each for each in sys.modules if each.partition(".")[0] == "leader"]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "leader", hiding)
    with pytest.raises(ConfigError, match=r"/home/ada/leader\.py hides the package 'leader'"):
        load_backend("raft")
