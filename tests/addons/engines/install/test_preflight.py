"""Preflight checks reject runs that a real database or this machine cannot support."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication import api
from replication.addons.engines.disk import control
from replication.addons.engines.install import packages, preflight
from replication.addons.engines.package import Package
from replication.addons.engines.sandbox import namespaces
from replication.addons.service.launcher import load_startable_backend
from replication.backends.registry import load_backend
from replication.cli import main
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.cluster.execute import check_prerequisites

LEADER = (Family.LEADER,)


def plan(name: str, *overrides: str) -> Plan:
    return api.load_scenario(name, ["cluster.leader=etcd", *overrides]).plan


def preflight_error(plan: Plan) -> str:
    with pytest.raises(api.ConfigError) as caught:
        check_prerequisites(plan, LEADER)
    return str(caught.value)


@pytest.fixture
def installed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Pretend that all packages are installed, and that namespaces work."""
    found = packages.Installation(Path("/"), {}, ())
    monkeypatch.setattr(
        "replication.addons.engines.install.preflight.find_installation", lambda *_: found
    )
    monkeypatch.setattr(
        "replication.addons.engines.install.preflight.detect_version", lambda *_: "99.0"
    )
    monkeypatch.setattr(namespaces, "supports_namespaces", lambda: True)


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize("name", ["real-crash", "real-partition", "real-pause", "leader-crash"])
def test_database_supports_crashes_partitions_and_pauses(name: str) -> None:
    check_prerequisites(plan(name), LEADER)


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize(
    ("name", "fault", "why"),
    [
        ("clock-skew-lww", "clock", "a real database supports only kill, "),
        ("add-and-remove-node", "join", "a real database supports only kill, "),
        (
            "flaky-network",
            "loss",
            "partial packet loss is not supported; a link drops all packets or none",
        ),
    ],
)
def test_unsupported_fault_is_rejected_by_name(name: str, fault: str, why: str) -> None:
    assert f"cannot inject {fault} into etcd: {why}" in preflight_error(plan(name))


@pytest.mark.usefixtures("installed")
def test_without_namespaces_partitions_work_but_delays_do_not(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(namespaces, "supports_namespaces", lambda: False)
    check_prerequisites(plan("real-partition", "cluster.leader=postgresql"), LEADER)
    delayed = plan(
        "real-crash", "cluster.leader=postgresql", "fault[1].kind=delay", "fault[1].delay=20ms"
    )
    assert "our monitor: this needs user namespaces, which are" in preflight_error(delayed)


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize(
    "name", ["etcd", "patroni", "galera", "redis", "redis_cluster", "zookeeper", "cassandra"]
)
def test_a_database_that_other_users_could_reach_refuses_to_start(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    backend = load_backend(name)
    isolated = set(preflight.missing_prerequisites(backend, 1))
    monkeypatch.setattr(namespaces, "supports_namespaces", lambda: False)
    (problem,) = set(preflight.missing_prerequisites(backend, 1)) - isolated
    assert "user namespaces" in problem
    with pytest.raises(api.ConfigError, match="user namespaces"):
        load_startable_backend(name, 1)


@pytest.mark.usefixtures("installed")
def test_disk_faults_need_namespaces_and_fuse(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cut = plan("power-cut")
    monkeypatch.setattr(control, "can_mount_disks", lambda: True)
    check_prerequisites(cut, LEADER)
    monkeypatch.setattr(control, "can_mount_disks", lambda: False)
    message = "cannot inject disk into etcd: this needs"
    assert f"{message} FUSE, which is unavailable on this machine; make" in preflight_error(cut)
    monkeypatch.setattr(namespaces, "supports_namespaces", lambda: False)
    assert f"{message} user namespaces, which are disabled on this machine; in " in preflight_error(
        cut
    )


@pytest.mark.usefixtures("installed")
def test_cassandra_rejects_invalid_replica_counts() -> None:
    for wrong in ("r=4", "w=0", "n=4"):
        with pytest.raises(api.ConfigError, match=f"{wrong[0]} is {wrong[2]}, expected"):
            plan("real-crash", "cluster.leaderless=cassandra", f"leaderless.cassandra.{wrong}")


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize("name", ["etcd", "patroni"])
def test_etcd_says_why_it_cannot_be_wiped(name: str) -> None:
    wiped = plan("real-crash", f"cluster.leader={name}", "fault[1].kind=wipe")
    assert (
        "a member that has lost its log cannot restart under the same identity"
        in preflight_error(wiped)
    )


@pytest.mark.usefixtures("installed")
def test_cassandra_says_why_it_cannot_be_wiped() -> None:
    wiped = plan("real-crash", "cluster.leaderless=cassandra", "fault[1].kind=wipe")
    with pytest.raises(api.ConfigError, match="a node that has lost its files cannot restart"):
        check_prerequisites(wiped, (Family.LEADERLESS,))


def test_missing_database_is_reported_with_the_install_command(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setattr(namespaces, "supports_namespaces", lambda: True)
    monkeypatch.setattr(packages, "CACHE", tmp_path)
    message = preflight_error(plan("real-crash"))
    assert (
        "etcd is not installed (etcd not found); to install it, run: replication systems --get etcd"
        in message
    )


@pytest.mark.parametrize(("exit_code", "version"), [(0, "3.0.2"), (1, "")])
def test_failing_program_has_no_version(exit_code: int, version: str, tmp_path: Path) -> None:
    """Its traceback may contain a version number."""
    program = tmp_path / "usr/bin/fetched"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\necho fetched 3.0.2\nexit {exit_code}\n")
    program.chmod(0o755)
    package = Package(
        programs=("fetched", "sh"), version=("fetched", "--version"), memory_mb=0, start_s=0
    )
    installation = packages.installation_at(tmp_path, package)
    assert not installation.missing
    assert packages.detect_version(package, installation) == version


def test_a_database_is_not_simulated() -> None:
    result = CliRunner().invoke(main, ["simulate", "real-crash", "--leader", "etcd"])
    assert result.exit_code == 2
    assert "etcd cannot be simulated: it is a real database" in result.output
