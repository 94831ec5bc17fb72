"""What the disk of a real database loses in a power cut, beside what ext4 loses."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from replication.engines.disk.control import works
from replication.engines.sandbox.namespaces import APART
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.processes,
    pytest.mark.skipif(not works(), reason="no namespaces or no FUSE here"),
]


def told(module: str, *arguments: object) -> list[str]:
    command = (*APART, sys.executable, "-m", f"tests.support.{module}", *map(str, arguments))
    done = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True)
    assert not done.returncode, done.stderr.decode()
    return done.stdout.decode().splitlines()


def test_a_cut_leaves_what_was_synced(tmp_path: Path) -> None:
    """And what else may become of a disk: full, slow, or stuck."""
    found = [json.loads(line) for line in told("harness.disks", tmp_path)]
    assert len(found) == 36
    assert [claim for claim, is_so, should_be in found if is_so != should_be] == []


def test_any_sequence_leaves_what_ext4_leaves(tmp_path: Path) -> None:
    assert told("oracles.disk_model", tmp_path, 1, 100) == ["[]"], "seeds after which it differs"


@pytest.mark.long
def test_many_sequences_leave_what_ext4_leaves(tmp_path: Path) -> None:
    assert told("oracles.disk_model", tmp_path, 101, 300) == ["[]"], "seeds after which it differs"
