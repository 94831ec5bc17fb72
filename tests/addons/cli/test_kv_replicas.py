"""``kv get --all-replicas``."""

import asyncio
import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from replication.addons.cli.replica_table import json_record, table_lines
from replication.addons.service.replicas import ReplicaCopy
from replication.cli.exit_codes import ExitCode
from replication.running.host.contents import inspect_key
from replication.v1.control_pb2 import InspectKeyResponse, KeyContents
from replication.v1.storage_pb2 import Dot, Version, WriteId
from tests.support.harness.shell import Shell, cluster


def values_by_node(shell: Shell, key: str) -> dict[str, Any]:
    """Return each node's values, or its state if it did not answer."""
    nodes = json.loads(shell(f"kv get {key} --all-replicas --json").stdout)["nodes"]
    return {
        node: [version["value"] for version in copy["versions"]]
        if copy["state"] == "up"
        else copy["state"]
        for node, copy in nodes.items()
    }


@pytest.mark.long
@pytest.mark.processes
def test_a_stale_replica_is_shown_and_not_repaired(tmp_path: Path) -> None:
    only_read_repair = "--set hints=off --set anti_entropy=0s"
    with cluster(tmp_path, f"dynamo {only_read_repair}") as shell:
        shell.output("kv put cart book --replicas 3")
        shell.output("fault kill n3")
        shell.output("kv put cart lamp --node n1")
        assert values_by_node(shell, "cart") == {"n1": ["lamp"], "n2": ["lamp"], "n3": "down"}
        # A message that was queued for n3 must not deliver the write.
        shell.output("fault kill n1 n2")
        shell.output("fault heal")
        for _ in range(3):
            assert values_by_node(shell, "cart") == {"n1": ["lamp"], "n2": ["lamp"], "n3": ["book"]}
        assert shell("kv get other --all-replicas").exit_code == 1
        assert shell("kv get cart --all-replicas --node n1").exit_code == ExitCode.USAGE


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases("raft")
@pytest.mark.parametrize("system", ["raft", "sharded", "primary_backup", "multi_leader", "epaxos"])
def test_each_protocol_shows_its_copies_and_a_paused_node(system: str, tmp_path: Path) -> None:
    with cluster(tmp_path, system) as shell:
        writer = json.loads(shell.output("kv put color blue --json"))["served_by"]
        assert shell.output(f"kv get color --node {writer}") == "blue"
        paused = "n1" if writer != "n1" else "n2"
        shell.output(f"fault pause {paused}")
        values = values_by_node(shell, "color")
        assert (values[writer], values[paused]) == (["blue"], "paused")
        assert values_by_node(shell, "other")[writer] == []


def test_the_table_has_a_row_for_each_version_on_each_node() -> None:
    owners = ["n1", "n2", "n3"]
    book = Version(value=b"book", dot=Dot(actor="n1", counter=1))
    deleted = Version(tombstone=True, dot=Dot(actor="n2", counter=1))
    lamp = Version(value=b"lamp\n\x1b", timestamp_ns=17)
    copies = [
        ReplicaCopy("n1", "up", InspectKeyResponse(owners=owners, versions=[book, deleted])),
        ReplicaCopy("n2", "up", InspectKeyResponse(owners=owners)),
        ReplicaCopy("n3", "down", InspectKeyResponse()),
        ReplicaCopy("n4", "up", InspectKeyResponse(owners=owners, fallback_versions=[lamp])),
        ReplicaCopy("n5", "up", InspectKeyResponse(owners=owners)),
    ]
    assert table_lines(copies) == [
        "node  role           value         version",
        "n1    replica        'book'        dot n1:1",
        "n1    replica        (deleted)     dot n2:1",
        "n2    replica        (missing)",
        "n3    replica        (down)",
        r"n4    fallback       'lamp\n\x1b'  timestamp 17",
        "n5    not a replica",
    ]


def test_a_core_that_only_lists_its_contents_shows_versions_without_values() -> None:
    version = Version(write_id=WriteId(client_id="c1", sequence=2))
    listed = [KeyContents(key=key, owners=["n1"], versions=[version]) for key in ("a", "b")]
    core: Any = SimpleNamespace(contents=lambda: listed)
    copies = [ReplicaCopy("n1", "up", asyncio.run(inspect_key(core, "b")))]
    assert table_lines(copies)[1:] == ["n1    replica  (not shown)  write c1:2"]
    assert json_record("b", copies)["nodes"]["n1"]["versions"][0]["value"] is None
