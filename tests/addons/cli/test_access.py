"""The ports of a cluster from ``up``, and who may use them."""

import json
import socket
import subprocess

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc

from replication import ConfigError, connect
from replication.errors import Unreachable
from replication.running.cluster.ports import ClientAccess
from replication.running.host.config import split_address
from replication.v1 import control_pb2, control_pb2_grpc, storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import Shell, cluster

pytestmark = pytest.mark.processes


def addresses(shell):
    nodes = json.loads(shell.output("status --format json"))["cluster"]["nodes"]
    return [node["url"] for node in nodes.values()]


def status_of_get(channel, token=None):
    metadata = () if token is None else [("authorization", f"Bearer {token}")]
    stub = storage_pb2_grpc.StorageServiceStub(channel)
    return stub.Get.future(storage_pb2.GetRequest(key="k"), 30, metadata).code().name


@pytest.mark.long
def test_a_cluster_keeps_its_ports_unless_they_are_taken(tmp_path):
    with cluster(tmp_path, "raft") as shell:
        first = addresses(shell)
        assert "already up" in shell("up raft").stderr
    host, port = split_address(first[0])
    assert first == [f"127.0.0.1:{port + index}" for index in range(3)]
    with cluster(tmp_path, "raft"):
        assert addresses(shell) == first
    with socket.create_server((host, port + 1)):
        assert f"port {port + 1} is in use" in shell(f"up raft --port {port}").stderr
        moved = shell("up raft")
        assert addresses(shell) != first
        shell.output("down")
        assert f"warning: port {port + 1} is in use" in moved.stderr
    with cluster(tmp_path, f"raft --port {port}"):
        assert addresses(shell) == first


@pytest.mark.long
def test_a_listening_cluster_needs_its_token_and_hides_its_control_service(tmp_path):
    with cluster(tmp_path, "raft --listen 127.0.0.2") as shell:
        token_file = shell.folder / "up/raft/token"
        token = token_file.read_text().strip()
        assert token_file.stat().st_mode & 0o077 == 0
        for address in addresses(shell):
            assert address.startswith("127.0.0.2:")
            with grpc.insecure_channel(address) as channel:
                codes = [status_of_get(channel, each) for each in (None, "", token[1:], token)]
                assert codes == ["UNAUTHENTICATED"] * 3 + ["OK"]
                stream = storage_pb2_grpc.StorageServiceStub(channel).Pipeline(iter(()))
                assert stream.code().name == "UNAUTHENTICATED"
                status = control_pb2_grpc.ControlServiceStub(channel).Status
                assert status.future(control_pb2.StatusRequest()).code().name == "UNIMPLEMENTED"
                check = health_pb2.HealthCheckRequest(service="replication.v1.StorageService")
                answer = health_pb2_grpc.HealthStub(channel).Check(check)
                assert answer.status == answer.SERVING
        shell.output("kv put color blue")
        with connect(address, token=token_file.read_text()) as store:
            assert store.get("color").value == b"blue"
        with pytest.raises(ConfigError, match="token is missing or wrong"):
            connect(address, token=token[1:])
    for options, presented, host in (
        ("--listen 127.0.0.2", token, "127.0.0.2"),
        ("--listen 127.0.0.2 --no-token", None, "127.0.0.2"),
        ("", None, "127.0.0.1"),
    ):
        with cluster(tmp_path, f"raft {options}"):
            address = addresses(shell)[0]
            assert split_address(address)[0] == host
            with grpc.insecure_channel(address) as channel:
                assert status_of_get(channel, presented) == "OK"


@pytest.mark.long
@pytest.mark.needs("openssl")
def test_tls_encrypts_the_clients_connections(tmp_path):
    command = (
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout key -out certificate"
    )
    names = ["-addext", "subjectAltName=IP:127.0.0.2"]
    subprocess.run([*command.split(), *names], cwd=tmp_path, check=True, capture_output=True)
    certificate = (tmp_path / "certificate").read_bytes()
    (tmp_path / "both.pem").write_bytes(certificate + (tmp_path / "key").read_bytes())
    options = f"--listen 127.0.0.2 --no-token --tls {tmp_path}"
    assert "private key" in Shell(tmp_path)(f"up dynamo {options}/certificate").stderr
    with cluster(tmp_path, f"dynamo {options}/both.pem") as shell:
        address = addresses(shell)[0]
        with grpc.secure_channel(address, grpc.ssl_channel_credentials(certificate)) as channel:
            assert status_of_get(channel) == "OK"
        with grpc.insecure_channel(address) as channel:
            assert status_of_get(channel) == "UNAVAILABLE"
        with connect(address, tls=tmp_path / "certificate") as store:
            assert any(store.get("k").response.served.node != "n1" for _ in range(1000))
        with pytest.raises(Unreachable, match=r"(?i)certificate"):
            connect(address, tls=True)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("raft --no-token", "--no-token applies only with --listen"),
        ("raft --tls x.pem", "--tls applies only with --listen"),
        ("raft --listen vm1", "expected an IP address of this machine"),
        ("raft --listen 192.0.2.1", "expected an IP address of this machine"),
        ("raft --listen 127.0.0.1 --tls missing.pem", "missing.pem: No such file"),
        ("raft --port 65534", "5 nodes need 5 consecutive ports"),
        ("etcd --port 7000", "--port applies only to built-in protocols"),
        ("etcd --listen 127.0.0.1", "--listen applies only to built-in protocols"),
    ],
)
def test_wrong_options_are_refused_before_anything_starts(tmp_path, line, message):
    result = Shell(tmp_path / "runs")(f"up {line}")
    assert result.exit_code == 2
    assert message in result.stderr
    assert not (tmp_path / "runs").exists()


def test_a_wildcard_address_is_advertised_as_the_host_name():
    access = ClientAccess(7000, "::")
    assert access.public_address(1) == "[::]:7001"
    assert access.advertised_address(1) == f"{socket.gethostname()}:7001"
