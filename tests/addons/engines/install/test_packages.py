"""Finding the programs of a database."""

from dataclasses import replace
from pathlib import Path

import pytest

from replication.addons.engines.install import packages
from tests.support.harness.package_clients import (
    PACKAGE,
    fake_machine,
    version_in_use,
    write_program,
)


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    return fake_machine(tmp_path, monkeypatch)


def test_versions_are_compared_as_numbers() -> None:
    assert packages.is_version_too_old(PACKAGE, "2.8.1")
    assert not packages.is_version_too_old(PACKAGE, "2.10")
    assert not packages.is_version_too_old(PACKAGE, "")


@pytest.mark.parametrize(("on_path", "used"), [("2.10.0", "2.10.0"), ("2.9.0", "2.9.1")])
def test_newer_of_path_and_cache_is_used(machine: Path, on_path: str, used: str) -> None:
    write_program(packages.CACHE / "served/usr/bin/served", "2.9.1")
    write_program(machine / "served", on_path)
    assert version_in_use() == used


STACK = replace(
    PACKAGE, programs=("stack",), version=("stack", "-V"), components=(("served", PACKAGE),)
)


def test_component_is_shared_with_its_own_backend(machine: Path) -> None:
    write_program(packages.CACHE / "stack/bin/stack", "4.0")
    assert packages.find_installation("stack", STACK).missing == ("served",)
    write_program(packages.CACHE / "served/bin/served", "3.1")
    installation = packages.find_installation("stack", STACK)
    assert packages.detect_version(STACK, installation) == "4.0"
    assert packages.detect_version(PACKAGE, installation) == "3.1"


def test_component_that_an_earlier_release_unpacked_alongside_is_found(machine: Path) -> None:
    stack = replace(STACK, components=(("served", replace(PACKAGE, folders=("/lib/s/*/bin",))),))
    write_program(packages.CACHE / "stack/usr/bin/stack", "3.0")
    write_program(packages.CACHE / "stack/lib/s/2/bin/served", "2.9")
    assert packages.detect_version(PACKAGE, packages.find_installation("stack", stack)) == "2.9"


def test_version_of_jars_is_that_of_the_downloaded_file(machine: Path) -> None:
    jars = replace(PACKAGE, programs=(), version=(), maven=("org.served:served:1.2",))
    (packages.CACHE / "served/jars").mkdir(parents=True)
    (packages.CACHE / "served/jars/served-client-7.0.jar").touch()
    assert packages.find_installation("served", jars).missing == jars.maven
    (packages.CACHE / "served/jars/served-1.1.jar").touch()
    assert version_in_use(jars) == "1.1"
