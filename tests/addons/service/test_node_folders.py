"""``up`` deletes only the files that an earlier database has left."""

import pytest

from replication.addons.service.node_folders import claim_data_folders, release_data_folders
from replication.errors import ConfigError
from replication.util.ownership import MANIFEST, walk
from tests.support.harness.small_suite import invoke


def add(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)


def files(folder):
    found = {path.relative_to(folder).as_posix() for path in walk(folder) if path.is_file()}
    return found - {MANIFEST}


@pytest.mark.parametrize("is_recorded", [True, False], ids=["recorded", "earlier release"])
def test_only_the_logs_of_a_stopped_database_are_deleted(is_recorded, tmp_path):
    if is_recorded:
        claim_data_folders(tmp_path, ["n1", "n2"])
    add(tmp_path, "daemon.log", "n1/node.log", "n2/node.log")
    release_data_folders(tmp_path, ["n1", "n2"])
    add(tmp_path, "n2/notes.md", "n7/node.log")
    before = files(tmp_path)
    with pytest.raises(ConfigError, match=r"notes\.md was not written by this command"):
        claim_data_folders(tmp_path, ["n1", "n2"])
    assert files(tmp_path) == before
    claim_data_folders(tmp_path, ["n1"])
    assert files(tmp_path) - {"n2/node.log"} == {"daemon.log", "n2/notes.md", "n7/node.log"}


def test_the_data_of_a_killed_database_is_deleted(tmp_path):
    claim_data_folders(tmp_path, ["n1", "n2"])
    add(tmp_path, "n1/data/wal", "n2/dump.rdb", "notes.md")
    claim_data_folders(tmp_path, ["n1"])
    assert files(tmp_path) == {"notes.md"}
    add(tmp_path, "n2/mine.txt")
    claim_data_folders(tmp_path, ["n1"])
    assert files(tmp_path) == {"notes.md", "n2/mine.txt"}


def test_a_new_protocol_cluster_does_not_overwrite_a_configuration(tmp_path):
    add(tmp_path, "up/raft/n1/config.json")
    result = invoke("up", "raft", "--nodes", 1, "--out", tmp_path)
    assert (result.exit_code, files(tmp_path)) == (2, {"up/raft/n1/config.json"})
