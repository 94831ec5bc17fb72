"""Node processes as a launcher sees them: start-up, signals, crashes, restarts, launcher death."""

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import grpc.aio
import pytest

from replication.errors import ConfigError
from replication.running.host.config import (
    EXIT_BUG,
    EXIT_CONFIG,
    EXIT_DATA_LOSS,
    NodeConfig,
    format_ready_line,
    parse_ready_line,
)
from tests.support.harness.host_cluster import (
    ROOT,
    Client,
    NodeSubprocess,
    eventually,
    kill_and_close,
    make_configs,
    pipeline_request,
    reserve_ports,
    spawn,
    spawn_nodes,
)

pytestmark = [pytest.mark.long, pytest.mark.processes]


def put_keys(node: NodeSubprocess, *keys: str) -> None:
    """Store the keys, one after the other."""

    async def run() -> None:
        client = Client(node.config.address)
        for key in keys:
            await client.put(key, key.encode())
        await client.channel.close()

    asyncio.run(run())


def get_values(node: NodeSubprocess, *keys: str) -> list[bytes | None]:
    async def run() -> list[bytes | None]:
        client = Client(node.config.address)
        values = [await client.get(key) for key in keys]
        await client.channel.close()
        return values

    return asyncio.run(run())


def event_names(node: NodeSubprocess) -> list[str]:
    lines = (Path(node.config.folder) / "events.jsonl").read_text().splitlines()
    return [json.loads(line)["event"] for line in lines]


async def end_with_open_stream(node: NodeSubprocess) -> tuple[int, float]:
    client = Client(node.config.address)
    stream = client.storage.Pipeline()
    await stream.wait_for_connection()
    ended = node.stop_with_signal(signal.SIGTERM)
    await client.channel.close()
    return ended


def test_sigterm_stops_a_node_cleanly_with_or_without_open_streams(tmp_path: Path) -> None:
    with spawn_nodes(tmp_path, 2) as nodes:
        put_keys(nodes[0], "k")
        ends = [
            asyncio.run(end_with_open_stream(nodes[0])),
            nodes[1].stop_with_signal(signal.SIGTERM),
        ]
        for node, (code, _) in zip(nodes, ends, strict=True):
            assert code == 0, node.log_text()
            assert "Traceback" not in node.log_text()
            assert event_names(node) == ["node_started", "role_changed", "node_stopping"]


@pytest.mark.timing
def test_open_stream_does_not_delay_shutdown(tmp_path: Path) -> None:
    with spawn_nodes(tmp_path, 1) as (node,):
        _, seconds = asyncio.run(end_with_open_stream(node))
        assert seconds < 0.5


def test_operations_in_flight_are_answered_before_shutdown(tmp_path: Path) -> None:
    with spawn_nodes(tmp_path, 1) as (node,):

        async def run() -> list[str]:
            client = Client(node.config.address)
            stream = client.storage.Pipeline()
            request = pipeline_request([client.put_request("stuck-1"), client.put_request("k")])
            request.operations[0].timeout_ms = 150
            await stream.write(request)
            first = await stream.read()
            node.popen.send_signal(signal.SIGTERM)
            second = await stream.read()
            await client.channel.close()
            return [result.failure.reason for result in (*first.results, *second.results)]

        assert asyncio.run(run()) == ["", "QuorumTimeout"]
        assert node.popen.wait(5) == 0


def test_kill_9_loses_nothing_that_was_acknowledged(tmp_path: Path) -> None:
    keys = [f"k{number}" for number in range(20)]
    with reserve_ports(1) as ports:
        (config,) = make_configs(tmp_path, ports).values()
        for lifetime in range(3):
            node = spawn(config)
            node.wait_ready()
            assert get_values(node, *keys[: 5 * lifetime]) == [
                key.encode() for key in keys[: 5 * lifetime]
            ]
            put_keys(node, *keys[5 * lifetime : 5 * lifetime + 5])
            assert node.stop_with_signal(signal.SIGKILL)[0] == -signal.SIGKILL
            kill_and_close(node)
        lines = (tmp_path / "n1" / "events.jsonl").read_text().splitlines()
        starts = [json.loads(line) for line in lines if "node_started" in line]
        assert [event["recovered_records"] for event in starts] == [0, 5, 10]
        assert [event["torn_bytes"] for event in starts] == [0, 0, 0]
        times = [json.loads(line)["t"] for line in lines]
        assert times == sorted(times)


def test_torn_tail_is_truncated_and_reported(tmp_path: Path) -> None:
    with reserve_ports(1) as ports:
        (config,) = make_configs(tmp_path, ports).values()
        for _ in range(2):
            node = spawn(config)
            node.wait_ready()
            put_keys(node, "k")
            node.stop_with_signal(signal.SIGKILL)
            kill_and_close(node)
            with (tmp_path / "n1" / "store.log").open("ab") as stream:
                stream.write(b"garbage")
        lines = (tmp_path / "n1" / "events.jsonl").read_text().splitlines()
        events = [json.loads(line) for line in lines]
        starts = [event for event in events if event["event"] == "node_started"]
        assert [event["torn_bytes"] for event in starts] == [0, len(b"garbage")]
        assert [event["recovered_records"] for event in starts] == [0, 1]


def test_a_corrupt_store_stops_the_node_with_data_loss_in_its_log(tmp_path: Path) -> None:
    with reserve_ports(1) as ports:
        (config,) = make_configs(tmp_path, ports).values()
        node = spawn(config)
        node.wait_ready()
        put_keys(node, "a", "b", "c")
        node.stop_with_signal(signal.SIGKILL)
        kill_and_close(node)
        store = tmp_path / "n1" / "store.log"
        data = bytearray(store.read_bytes())
        data[40] ^= 1
        store.write_bytes(data)
        restarted = spawn(config)
        assert restarted.popen.wait(10) == EXIT_DATA_LOSS
        assert "DATA_LOSS" in restarted.log_text()
        assert "store.log" in restarted.log_text()
        kill_and_close(restarted)


@pytest.mark.parametrize(
    ("key", "expected_log"),
    [("bug-1", "injected bug for bug-1"), ("twice-1", "was answered twice")],
)
def test_a_bug_in_the_core_stops_the_node_with_a_traceback(
    tmp_path: Path, key: str, expected_log: str
) -> None:
    with spawn_nodes(tmp_path, 1) as (node,):
        try:
            put_keys(node, key)
        except grpc.aio.AioRpcError:
            assert key == "bug-1", "the first of two replies is valid"
        assert node.popen.wait(10) == EXIT_BUG
        assert "Traceback" in node.log_text()
        assert expected_log in node.log_text()
        assert event_names(node)[-1] == "node_stopping"


LAUNCHER = """
import sys
from pathlib import Path
from tests.support.harness.host_cluster import make_configs, reserve_ports, spawn
with reserve_ports(1) as ports:
    (config,) = make_configs(Path(sys.argv[1]), ports).values()
    node = spawn(config)
    node.wait_ready()
    print(node.popen.pid, flush=True)
    sys.stdin.read()
"""


@pytest.mark.parametrize("stopped", [False, True])
def test_a_node_dies_with_its_launcher_even_when_it_is_stopped(
    tmp_path: Path, stopped: bool
) -> None:
    launcher = subprocess.Popen(
        [sys.executable, "-c", LAUNCHER, str(tmp_path)],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert launcher.stdin is not None
    assert launcher.stdout is not None
    node = int(launcher.stdout.readline())
    if stopped:
        os.kill(node, signal.SIGSTOP)
    launcher.kill()
    launcher.wait(10)
    asyncio.run(eventually(lambda: not _is_alive(node), "the node outlived its launcher"))
    launcher.stdin.close()
    launcher.stdout.close()


def _is_alive(pid: int) -> bool:
    try:
        # Another process has to reap it, so a zombie counts as dead.
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_closing_stdin_stops_a_node_cleanly(tmp_path: Path) -> None:
    """The pipe detects the launcher's death on systems without PR_SET_PDEATHSIG."""
    with spawn_nodes(tmp_path, 1) as (node,):
        assert node.popen.stdin is not None
        node.popen.stdin.close()
        assert node.popen.wait(5) == 0
        assert "the launcher is gone" in node.log_text()


def test_connections_are_refused_while_the_launcher_alone_holds_the_port(tmp_path: Path) -> None:
    with reserve_ports(1) as ports, socket.socket() as probe:
        assert all(probe.connect_ex(("127.0.0.1", port)) != 0 for port in ports)


@pytest.mark.parametrize("same", ["address", "addresses"])
def test_an_address_that_another_process_serves_is_refused(tmp_path: Path, same: str) -> None:
    """SO_REUSEPORT alone would let two nodes share it, each getting half of the calls."""
    with spawn_nodes(tmp_path, 1) as (node,), reserve_ports(1) as ports:
        (tmp_path / "other").mkdir()
        (other,) = make_configs(tmp_path / "other", ports).values()
        second = spawn(replace(other, **{same: getattr(node.config, same)}))
        assert second.popen.wait(10) == EXIT_CONFIG
        assert "another process is listening" in second.log_text()
        kill_and_close(second)


def test_a_folder_that_another_node_uses_is_refused(tmp_path: Path) -> None:
    with spawn_nodes(tmp_path, 1), reserve_ports(1) as ports:
        (config,) = make_configs(tmp_path, ports).values()
        second = spawn(config)
        assert second.popen.wait(10) == EXIT_CONFIG
        assert "in use by another process" in second.log_text()
        kill_and_close(second)


IMPORTS = """
import sys
import replication.running.host.main, replication.running.host.process
from replication.backends.registry import load_backend
load_backend(sys.argv[1])
print(*sorted(sys.modules))
"""
FORBIDDEN = {
    *("numpy", "pydantic", "jinja2", "sqlite3", "click", "rich"),
    *(
        "replication.analysis",
        "replication.report",
        "replication.plan",
        "replication.running.runner",
    ),
    *(
        "replication.cli",
        "replication.running.cluster",
        "replication.running.simulation",
        "multiprocessing",
    ),
    *("google.protobuf.json_format", "grpc_reflection.v1alpha.reflection"),
}


@pytest.mark.parametrize(
    "backend",
    ["tests.support.harness.echo_core:backend", "leader.raft:backend", "leaderless.dynamo:backend"],
)
def test_a_node_imports_nothing_heavy(backend: str) -> None:
    result = subprocess.run(
        [sys.executable, "-c", IMPORTS, backend],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
    )
    imported = set(result.stdout.split())
    assert "replication.running.host.node" in imported
    assert not imported & FORBIDDEN


def test_configuration_round_trips_and_an_invalid_one_reports_every_problem(tmp_path: Path) -> None:
    config = NodeConfig(
        node="n1",
        address="0.0.0.0:3001",
        addresses={"n1": "one:4001", "n2": "two:4002"},
        backend="a.b:c",
        folder="/somewhere",
        secret="s",
        settings={"n": 3},
        sync="off",
        seed=7,
    )
    assert NodeConfig.from_json(config.to_json()) == config
    assert config.peers == ("n2",)
    assert config.peer_address == ("0.0.0.0", 4001)
    values = json.loads(config.to_json())
    bad = {**values, "node": "n9", "sync": "sometimes", "backend": "raft", "secret": ""}
    with pytest.raises(ConfigError) as caught:
        NodeConfig.from_json(json.dumps(bad))
    assert len(caught.value.problems) == 4
    for text in ("[]", "{", json.dumps({"seed": True, "extra": 1})):
        with pytest.raises(ConfigError):
            NodeConfig.from_json(text)
    assert parse_ready_line(format_ready_line("n1", "h:1")) == ("n1", "h:1")
    assert parse_ready_line("Traceback (most recent call last):") is None


@pytest.mark.parametrize(
    ("settings", "expected_log"),
    [
        ({"tell_peers": "yes"}, "settings.tell_peers: 'yes' is of type str, expected bool"),
        ({"speed": 9}, "settings.speed is not a setting of echo"),
    ],
)
def test_invalid_backend_settings_are_logged(
    tmp_path: Path, settings: dict[str, object], expected_log: str
) -> None:
    with reserve_ports(1) as ports:
        (config,) = make_configs(tmp_path, ports, settings=settings).values()
        node = spawn(config)
        assert node.popen.wait(10) == EXIT_CONFIG
        assert expected_log in node.log_text()
        kill_and_close(node)
