"""``up`` names the leader, and the clients of the manual work on the clusters it starts."""

import re
import sys
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.host.config import REDIRECT_METADATA
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import Shell
from tests.support.paths import ROOT

pytestmark = pytest.mark.processes

STORE, CLIENT, TRANSACTIONS = re.findall(
    r"^```python\n(.*?)^```$",
    "".join(
        (ROOT / "docs/reference" / name).read_text(encoding="utf-8")
        for name in ("python-client.md", "grpc-api.md")
    ),
    re.DOTALL | re.MULTILINE,
)
RELEASED_CLIENTS = {
    path.parent.name: path.read_text(encoding="utf-8")
    for path in sorted(ROOT.glob("tests/earlier/*/client.py"))
}


@pytest.mark.long
@pytest.mark.parametrize(
    ("backend", "script"),
    [
        pytest.param("raft", CLIENT + TRANSACTIONS, id="raft"),
        pytest.param("dynamo", CLIENT, id="dynamo"),
        # A released client that the manual still has is tested above.
        *(
            pytest.param("raft", client + TRANSACTIONS, id=f"raft-{release}")
            for release, client in RELEASED_CLIENTS.items()
            if client != CLIENT
        ),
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


def test_clusters_in_other_folders_are_found_unless_a_folder_is_given(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = [
        SimpleNamespace(name=name, folder=tmp_path / project / "runs/up" / name)
        for project, name in (("shop", "etcd"), ("blog", "redis"))
    ]
    stopped: list[object] = []
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("replication.addons.service.discovery.user_clusters", lambda: found)
    monkeypatch.setattr(
        "replication.addons.service.detached.stop_cluster", lambda state: not stopped.append(state)
    )
    assert "no cluster is up" in Shell(Path("runs"))("down etcd").stderr
    assert f"redis --out {tmp_path}/blog/runs" in CliRunner().invoke(main, ["down"]).stderr
    assert stopped == []
    CliRunner().invoke(main, ["down", "redis"])
    assert stopped == [found[1]]
    assert CliRunner().invoke(main, ["down", "--all"]).stdout.splitlines() == [
        f"etcd is down (in {tmp_path}/shop/runs)",
        f"redis is down (in {tmp_path}/blog/runs)",
    ]
    assert stopped[1:] == found
    assert Shell(Path("runs"))("down --all").stdout == "no cluster is up\n"
