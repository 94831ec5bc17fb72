"""The evidence of a full disk reports a failed write only if the disk refused one."""

import asyncio
from pathlib import Path
from unittest.mock import create_autospec

import pytest

from replication.addons.engines.disk import control
from replication.system import DiskCounts, DiskState, Evidence


@pytest.mark.parametrize(
    ("refused", "expected"),
    [
        (4, Evidence("n1 exited after a write to its full disk failed", True)),
        (3, Evidence("n1 is down, but its full disk refused no write", False)),
    ],
)
def test_exit_is_attributed_to_a_full_disk_only_after_a_refusal_during_that_fault(
    refused: int, expected: Evidence, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk_type = create_autospec(control.SimulatedDisk)
    counts = [DiskCounts(0, 0, count) for count in (0, 3, 3, refused)]
    disk_type.return_value.set_faults.side_effect = counts
    monkeypatch.setattr(control, "SimulatedDisk", disk_type)
    disks = control.SimulatedDisks({"n1": tmp_path})

    async def fill_twice() -> None:
        for survives in (True, False):
            await disks.set_faults("n1", DiskState(full=True), is_running=True)
            await disks.set_faults("n1", DiskState(), is_running=survives)

    asyncio.run(fill_twice())
    assert disks.full_disk_exit_evidence("n1") == expected
