"""``up`` names the leader, and the clients of the manual work on the clusters it starts."""

import re
import sys
from pathlib import Path

import grpc
import pytest

from replication.running.host.config import REDIRECT_METADATA
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import Shell
from tests.support.paths import ROOT

pytestmark = pytest.mark.processes

STORE, CLIENT, TRANSACTIONS = re.findall(
    r"^```python\n(.*?)^```$",
    (ROOT / "docs/reference/grpc-api.md").read_text(encoding="utf-8"),
    re.DOTALL | re.MULTILINE,
)


@pytest.mark.long
@pytest.mark.parametrize(
    ("backend", "script"),
    [
        pytest.param("raft", CLIENT + TRANSACTIONS, id="raft"),
        pytest.param("dynamo", CLIENT, id="dynamo"),
    ],
)
def test_the_documented_client_can_run_twice_against_a_node_that_does_not_lead(
    backend: str,
    script: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    shell = Shell(tmp_path / "runs")
    rows = [line.split() for line in shell.output(f"up {backend} --nodes 3").splitlines()[1:]]
    try:
        leaders = [row for row in rows if row[-1] == "leader"]
        assert len(leaders) == (backend == "raft")
        address = next(row[1] for row in rows if row not in leaders)
        monkeypatch.setattr(sys, "argv", ["client.py", address])
        for _ in range(2):
            exec(STORE.replace("127.0.0.1:7000", address), {})
            assert capsys.readouterr().out == "b'milk'\n"
            exec(script, {})
            assert capsys.readouterr().out == "[b'green']\n[b'red']\n"
        if leaders:
            with grpc.insecure_channel(address) as channel:
                store = storage_pb2_grpc.StorageServiceStub(channel)
                with pytest.raises(grpc.RpcError) as error:
                    store.Get(storage_pb2.GetRequest(key="color"), 5, [(REDIRECT_METADATA, "1")])
            assert error.value.details().endswith(f"try {leaders[0][0]} at {leaders[0][1]}")
            assert shell.output("kv transact ada bob").split() == ["ada=45", "bob=55"]
    finally:
        shell.output("down")
