"""A full disk gives one line, and what a run has recorded is kept."""

import errno
import os
import tempfile
from pathlib import Path
from typing import Any

import pytest

from replication import api
from replication.errors import DiskFull
from replication.history.files import read_history
from replication.running.runner.disk_space import (
    BYTES_PER_OPERATION,
    REPORT_BYTES,
    SpaceReservation,
)

SHORT = ("run.duration=100ms", "run.warmup=0s", "run.settle=100ms", "cluster.nodes=3")
SHORT += ("fault=[]", "expect=[]", "moment=[]", "workload.keys.count=2")


def simulate_on_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *patterns: str) -> str:
    """Return the error of a simulation in which the files that match a pattern do not fit."""
    open_file = Path.open

    def open_or_fail(path: Path, mode: str = "r", *arguments: Any, **options: Any) -> Any:
        file = open_file(path, mode, *arguments, **options)
        if "w" in mode and any(map(path.match, patterns)):
            file.close()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return file

    (tmp_path / "temporary").mkdir()
    with monkeypatch.context() as patch:
        patch.setattr(tempfile, "tempdir", str(tmp_path / "temporary"))
        patch.setattr(Path, "open", open_or_fail)
        with pytest.raises(DiskFull, match=os.strerror(errno.ENOSPC)) as caught:
            api.simulate(api.load_scenario("leader-crash", SHORT), runs=tmp_path / "runs")
    [line] = str(caught.value).splitlines()
    return line


def test_a_run_that_does_not_fit_is_saved_in_the_temporary_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    line = simulate_on_full_disk(tmp_path, monkeypatch, "runs/*/leaderless/*history*")
    [copy] = tmp_path.glob("temporary/*/*")
    assert line.endswith(f"the run is saved elsewhere: replication report {copy} --fresh")
    assert set(api.check_run(copy).sides) == {"leader", "leaderless"}
    assert read_history(tmp_path / "runs/latest/leader") == read_history(copy / "leader")
    assert list(tmp_path.glob("runs/latest/leaderless/*")) == []


def test_no_partial_history_is_left_if_no_disk_has_space(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    line = simulate_on_full_disk(tmp_path, monkeypatch, "*history*")
    assert line.endswith("the history did not fit into the temporary directory either")
    assert [*tmp_path.glob("temporary/*"), *tmp_path.glob("runs/latest/*/*")] == []


def test_histories_are_kept_if_the_reports_do_not_fit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    line = simulate_on_full_disk(tmp_path, monkeypatch, "*findings*")
    folder = (tmp_path / "runs/latest").resolve()
    assert line.endswith(f"then run: replication report {folder} --fresh")
    assert set(api.check_run(folder).sides) == {"leader", "leaderless"}


@pytest.mark.needs("linux")
def test_space_is_reserved_until_the_reservation_is_closed(tmp_path: Path) -> None:
    def reserved_bytes() -> int:
        files = [*Path("/proc/self/fd").iterdir()]
        ours = [file for file in files if file.exists() and tmp_path in file.resolve().parents]
        return sum(file.stat().st_size for file in ours)

    with SpaceReservation(tmp_path, 1_000) as reservation:
        for _side in range(2):
            reservation.reserve()
            assert reserved_bytes() == REPORT_BYTES + 1_000 * BYTES_PER_OPERATION
            reservation.close()
            assert reserved_bytes() == 0


@pytest.mark.long
def test_a_real_run_on_a_full_disk_fails_but_keeps_its_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.cluster.process.FREE_BYTES_MIN", 2**63)
    scenario = api.load_scenario("leader-crash", (*SHORT, "cluster.nodes=1"), ["leader"])
    findings = api.run(scenario, ["leader"], runs=tmp_path)
    [problem] = findings.sides["leader"].problems
    assert problem.endswith("the disk is full, which affects the results")
    assert read_history(tmp_path / "latest/leader").operations
