"""A Go client, generated from ``protos/`` as it is, works without knowing the leader."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.codegen import proto_files
from tests.support.harness.shell import cluster
from tests.support.paths import ROOT

pytestmark = [pytest.mark.long, pytest.mark.processes]

PROTOBUF = "google.golang.org/protobuf"
GRPC = "google.golang.org/grpc"
MODULES = (f"{PROTOBUF}@v1.36.12", f"{GRPC}@v1.86.0", f"{GRPC}/cmd/protoc-gen-go-grpc@v1.6.2")


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    folder = tmp_path_factory.mktemp("go")
    module = folder / "replication"
    environment = {**os.environ, "PATH": f"{folder}{os.pathsep}{os.environ['PATH']}"}
    # Without a C compiler, inlining or debug information, gRPC builds much faster.
    environment |= {"CGO_ENABLED": "0", "GOFLAGS": "'-gcflags=all=-N -l -dwarf=false' -ldflags=-w"}

    def run(*command):
        subprocess.run(command, cwd=module, env=environment, check=True)

    module.mkdir()
    run("go", "mod", "init", "replication")
    run("go", "get", *MODULES)
    plugins = (f"{PROTOBUF}/cmd/protoc-gen-go", f"{GRPC}/cmd/protoc-gen-go-grpc")
    run("go", "build", "-mod=mod", "-o", folder, *plugins)
    outputs = (f"--go_out={folder}", f"--go-grpc_out={folder}")
    run(sys.executable, "-m", "grpc_tools.protoc", f"-I{ROOT}/protos", *outputs, *proto_files())
    shutil.copy(Path(__file__).with_name("round_robin_client.go"), module)
    run("go", "build", "-mod=mod", "-o", folder / "client", ".")
    run("go", "build", "-mod=mod", "./leader/...", "./leaderless/...")
    return folder / "client"


@pytest.mark.needs("go")
@pytest.mark.core_cases("raft")
@pytest.mark.parametrize("backend", ["raft", "dynamo", "epaxos"])
def test_a_round_robin_client_continues_through_a_pause_and_a_crash(backend, client, tmp_path):
    with cluster(tmp_path, f"{backend} --listen 127.0.0.1") as shell:
        status = json.loads(shell.output("status --format json"))["cluster"]
        token = (shell.folder / "up" / backend / "token").read_text().strip()
        command = [client, token, *(node["url"] for node in status["nodes"].values())]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen(command, text=True, **pipes) as running:
            print(file=running.stdin, flush=True)
            assert running.stdout.readline() == "3\n"
            node = status["leader"] or "n1"
            shell.output(f"fault pause {node}")
            print(file=running.stdin, flush=True)
            # The client may also avoid a follower that has failed during the election.
            assert running.stdout.readline() in ("1\n", "2\n")
            shell.output(f"fault kill {node}")
            assert running.communicate("\n")[0] in ("1\n", "2\n")
