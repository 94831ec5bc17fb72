"""Clusters that outlive the command that started them."""

import asyncio
import json
import os
import shutil
import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import pytest

from replication import connect
from replication.addons.service.control import SOCKET_FILE
from replication.addons.service.detached import (
    run_fault_action,
    start_protocol_cluster,
    stop_cluster,
)
from replication.addons.service.discovery import user_clusters
from replication.addons.service.node_folders import claim_data_folders
from replication.addons.service.requests import query_overview
from replication.addons.service.state import (
    SPEC_FILE,
    STATE_FILE,
    ClusterState,
    list_states,
    process_start_ticks,
    read_state,
)
from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.model import BackendChoice
from replication.protocol import Family
from replication.running.cluster.control import ControlClient
from replication.running.cluster.launcher import ClusterSpec
from replication.running.cluster.process import process_state
from replication.running.host.log_files import LOG_BYTES_MAX
from replication.system import NodeFailed
from tests.support.harness.host_cluster import eventually

RAFT = "leader.raft:backend"


def spec(folder: Path, nodes: tuple[str, ...] = ("n1", "n2", "n3")) -> ClusterSpec:
    settings = load_backend(RAFT).settings_type()
    return ClusterSpec(nodes, BackendChoice("raft", RAFT, settings), Family.LEADER, folder)


def all_exit(state: ClusterState, within_s: float = 60) -> bool:
    pids = [state.supervisor_pid, *state.pids.values()]
    deadline = time.monotonic() + within_s
    while any(process_state(pid) not in "XZ" for pid in pids):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)
    return True


@pytest.mark.long
@pytest.mark.processes
def test_the_daemon_trims_its_own_log_and_those_of_the_nodes(tmp_path: Path) -> None:
    state = start_protocol_cluster("mine", spec(tmp_path / "mine", ("n1",)))
    logs = state.folder / "daemon.log", state.folder / "n1/node.log"

    def are_trimmed() -> bool:
        return all(log.stat().st_size <= LOG_BYTES_MAX for log in logs)

    try:
        for log in logs:
            with log.open("ab") as file:
                file.write(b"line\n" * (LOG_BYTES_MAX // 4))
        asyncio.run(eventually(are_trimmed, "the logs are trimmed"))
    finally:
        stop_cluster(state)


@pytest.mark.long
@pytest.mark.processes
def test_a_cluster_keeps_no_file_descriptor_that_its_caller_had_inherited(tmp_path: Path) -> None:
    reader, writer = os.pipe2(os.O_NONBLOCK)  # unlike those of os.pipe, they are inheritable
    state = start_protocol_cluster("mine", spec(tmp_path / "mine", ("n1",)))
    try:
        os.close(writer)
        assert os.read(reader, 1) == b"", "the pipe has no other writer"
    finally:
        os.close(reader)
        stop_cluster(state)


@pytest.mark.long
@pytest.mark.processes
def test_a_detached_cluster_serves_until_it_is_taken_down_and_keeps_its_data(
    tmp_path: Path,
) -> None:
    folder = tmp_path / "up" / "mine"
    first = start_protocol_cluster("mine", spec(folder))
    try:
        assert first.is_alive
        assert (folder / STATE_FILE).stat().st_mode & 0o777 == 0o600
        assert (folder / SOCKET_FILE).stat().st_mode & 0o777 == 0o600
        assert [state.name for state in list_states(tmp_path / "up")] == ["mine"]
        control_status = asyncio.run(_serving_nodes(first))
        assert control_status == ["n1", "n2", "n3"]
        with connect(first.endpoints.values()) as store:
            store.put("k", b"kept")
        with pytest.raises(ConfigError, match="mine is already up"):
            start_protocol_cluster("mine", spec(folder))
    finally:
        assert stop_cluster(first)
    assert all_exit(first)
    assert read_state(folder) is None
    assert not (folder / SOCKET_FILE).exists()
    assert not stop_cluster(first), "it is already down"

    again = start_protocol_cluster("mine", spec(folder))
    try:
        with connect(again.endpoints.values()) as store:
            assert store.get("k").values == [b"kept"]
        os.kill(again.supervisor_pid, signal.SIGKILL)
        assert all_exit(again), "the nodes exit with their daemon"
        stale = read_state(folder)
        assert stale is not None
        assert not stale.is_alive
        assert not stop_cluster(stale)
        assert not (folder / STATE_FILE).exists()
    finally:
        stop_cluster(again)


@pytest.mark.needs("linux")
def test_down_deletes_the_data_that_the_killed_daemon_of_a_database_has_left(
    tmp_path: Path,
) -> None:
    claim_data_folders(tmp_path, ["n1"])
    kept = {"n1/node.log", "notes/mine.txt"}
    for name in (*kept, "n1/data/base/1", "n1/server.conf"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "n1/link").symlink_to(tmp_path / "notes")
    state = ClusterState(
        name="shop",
        folder=tmp_path,
        family=Family.LEADER,
        backend="postgresql",
        endpoints={"n1": "127.0.0.1:1"},
        secret="",
        supervisor_pid=os.getpid(),
        supervisor_started=-1,  # so it was an earlier process with this id
        pids={},
        url="postgresql://127.0.0.1:1",
    )
    state.write()
    assert not stop_cluster(state)
    assert {path.relative_to(tmp_path).as_posix() for path in tmp_path.glob("*/*")} == kept
    assert read_state(tmp_path) is None


async def _serving_nodes(state: ClusterState) -> list[str]:
    control = ControlClient(state.endpoints, state.secret)
    try:
        found = await control.statuses(state.endpoints)
        return sorted(node for node, answer in found.items() if answer.status.serving)
    finally:
        await control.close()


@pytest.mark.long
@pytest.mark.processes
def test_a_cluster_that_cannot_start_reports_the_reason(tmp_path: Path) -> None:
    for node in ("n1", "n2", "n3"):
        (tmp_path / node).mkdir(parents=True)
        (tmp_path / node / "store.log").write_bytes(b"this was never a store, whatever it is")
    with pytest.raises(NodeFailed, match="DATA_LOSS"):
        start_protocol_cluster("broken", spec(tmp_path))
    assert read_state(tmp_path) is None


def test_data_of_another_kind_of_cluster_is_not_touched(tmp_path: Path) -> None:
    five = spec(tmp_path, ("n1", "n2", "n3", "n4", "n5"))
    (tmp_path / SPEC_FILE).write_text(
        '{"name": "x", "family": "leader", "nodes": ["n1"], "sync": "always", "seed": 0,'
        f'"backend": {{"name": "raft", "path": "{RAFT}", "settings": {{}}}}}}'
    )
    with pytest.raises(ConfigError, match="1-node raft cluster"):
        start_protocol_cluster("x", five)


def test_a_process_that_reuses_the_pid_is_not_the_daemon(tmp_path: Path) -> None:
    started = process_start_ticks(os.getpid())
    assert started is not None
    state = ClusterState(
        "x", tmp_path, Family.LEADER, "raft", {}, "secret", os.getpid(), started, {}
    )
    assert state.is_alive
    assert not replace(state, supervisor_started=started - 1).is_alive
    state.write()
    assert read_state(tmp_path) == state


def test_a_corrupt_state_file_is_a_config_error(tmp_path: Path) -> None:
    (tmp_path / STATE_FILE).write_text("{")
    with pytest.raises(ConfigError, match=STATE_FILE):
        read_state(tmp_path)


def test_a_cluster_of_an_earlier_release_can_be_stopped_but_not_controlled(tmp_path: Path) -> None:
    with subprocess.Popen(["sleep", "60"]) as supervisor:
        record = {
            "name": "old",
            "folder": str(tmp_path),
            "family": "leader",
            "backend": "raft",
            "endpoints": {},
            "secret": "",
            "pids": {},
            "starts": 2,
            "supervisor_pid": supervisor.pid,
            "supervisor_started": process_start_ticks(supervisor.pid),
        }
        (tmp_path / STATE_FILE).write_text(json.dumps(record))
        state = read_state(tmp_path)
        assert state is not None
        try:
            with pytest.raises(ConfigError, match=r"`replication down --cluster old"):
                run_fault_action(state, "heal")
            with pytest.raises(ConfigError, match="another release"):
                query_overview(state)
        finally:
            assert stop_cluster(state)
        assert all_exit(state, 0)
    assert read_state(tmp_path) is None


@pytest.mark.processes
@pytest.mark.long
def test_a_cluster_is_found_without_its_path_and_stops_when_its_folder_is_deleted(
    tmp_path: Path,
) -> None:
    folder = tmp_path / "runs" / "up" / "raft"
    first = start_protocol_cluster("raft", spec(folder, ("n1",)))
    try:
        assert first.supervisor_pid in [state.supervisor_pid for state in user_clusters()]
        (tmp_path / "runs").rename(tmp_path / "trash")
        second = start_protocol_cluster("raft", spec(folder, ("n1",)))
        try:
            assert all_exit(first, 0), "the old daemon cannot touch the new cluster's files"
            assert [state for state in user_clusters() if state.folder == folder] == [second]
            shutil.rmtree(tmp_path / "runs", ignore_errors=True)
            assert all_exit(second)
        finally:
            stop_cluster(second)
    finally:
        stop_cluster(first)
