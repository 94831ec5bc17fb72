"""The versions of components, and their support."""

from datetime import date
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.addons.engines.install import packages
from replication.addons.engines.install.support import component_versions, support_note
from replication.cli import main
from tests.support.harness.package_clients import fake_machine, write_program


@pytest.mark.parametrize(
    ("name", "version", "today", "note"),
    [
        ("postgresql", "14.20", "2026-11-12", ""),
        ("postgresql", "14.20", "2026-11-13", "out of support since 2026-11-12"),
        ("postgresql", "19.1", "2027-01-01", ""),
        ("etcd", "3.4.23", "2026-12-26", "out of support since 2026-06-01"),
        ("etcd", "3.7.5", "2026-12-26", ""),
        ("redis_cluster", "7.0.15", "2026-12-26", "out of support"),
        ("redis", "6.2.20", "2026-12-26", ""),
        ("galera", "10.11.19", "2026-12-26", ""),
        ("galera", "10.1.48", "2026-12-26", "out of support"),
        ("raft", "0.1.0", "2026-12-26", ""),
        ("etcd", "", "2026-12-26", ""),
    ],
)
def test_support_follows_the_release_series(name: str, version: str, today: str, note: str) -> None:
    assert support_note(name, version, date.fromisoformat(today)) == note


@pytest.mark.long
def test_components_are_listed_and_marked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    machine = fake_machine(tmp_path, monkeypatch)
    assert component_versions("patroni") == component_versions("raft") == {}
    write_program(machine / "patroni", "4.1.5")
    write_program(machine / "etcd", "3.4.23")
    for program in ("postgres", "initdb", "pg_basebackup"):
        write_program(packages.CACHE / "postgresql/bin" / program, "99.1")
    versions = {"patroni": "4.1.5", "postgresql": "99.1", "etcd": "3.4.23"}
    assert component_versions("patroni") == versions
    output = CliRunner().invoke(main, ["systems"], env={"COLUMNS": "200"}).output
    assert "with etcd 3.4.23 (out of support since 2026-06-01)" in output
    for name in ("raft", "dynamo", "etcd"):
        assert f" {name} " in output
