"""A simulated disk loses the same data on power loss as ext4."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from replication.addons.engines.sandbox.namespaces import UNSHARE_PREFIX
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.processes,
    pytest.mark.needs("fuse"),
]


def run_in_namespace(module: str, *arguments: object) -> list[str]:
    command = (
        *UNSHARE_PREFIX,
        sys.executable,
        "-m",
        f"tests.support.{module}",
        *map(str, arguments),
    )
    process = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True)
    assert not process.returncode, process.stderr.decode()
    return process.stdout.decode().splitlines()


def test_power_loss_keeps_only_synced_data(tmp_path: Path) -> None:
    """Also covers full, slow and stalled disks."""
    results = [json.loads(line) for line in run_in_namespace("harness.disks", tmp_path)]
    assert len(results) == 62
    assert [claim for claim, actual, expected in results if actual != expected] == []


@pytest.mark.long
def test_random_operations_match_the_ext4_model(tmp_path: Path) -> None:
    assert run_in_namespace("oracles.disk_model", tmp_path, 1, 100) == ["[]"], (
        "seeds that differ from the model"
    )


@pytest.mark.extended
def test_many_random_operations_match_the_ext4_model(tmp_path: Path) -> None:
    assert run_in_namespace("oracles.disk_model", tmp_path, 101, 300) == ["[]"], (
        "seeds that differ from the model"
    )
