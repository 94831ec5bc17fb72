"""Storage of the runs behind the database results."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from replication.addons.record import runs
from replication.errors import ConfigError
from tests.support.harness.database_results import LOSSY, failures
from tests.support.paths import ROOT


def test_stored_runs_round_trip(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 0, 1))
    assert runs.read_runs(tmp_path) == failures(LOSSY, 0, 1)
    (tmp_path / runs.FILE).write_text('{"format": 99, "runs": []}')
    with pytest.raises(ConfigError, match="newer version"):
        runs.read_runs(tmp_path)


@pytest.mark.parametrize("number", [1, 2, 3, 4])
def test_runs_in_every_format_are_kept_when_a_run_is_added(number, tmp_path):
    shutil.copy(ROOT / "tests" / "earlier" / f"record-{number}.json", tmp_path / runs.FILE)
    [stored] = runs.read_runs(tmp_path)
    assert stored.figures["lost-writes"] > 0
    [new] = failures(LOSSY, 0, seed=99)
    runs.add_run(tmp_path, new)
    assert sorted(runs.read_runs(tmp_path), key=lambda run: run.seed) == [stored, new]


def test_concurrent_writers_lose_no_run(tmp_path):
    results = failures(LOSSY, *range(30))
    with ThreadPoolExecutor(6) as threads:
        list(threads.map(lambda run: runs.add_run(tmp_path, run), results))
    assert runs.read_runs(tmp_path) == results


@pytest.mark.parametrize(
    ("new", "replaces"),
    [
        ({"version": "9.10.0"}, True),
        ({"version": "9.9.0"}, True),
        ({"version": "9.8.0"}, False),
        ({"version": "9.9.0", "busy": True}, False),
        ({"version": "9.10.0", "doubt": "n1 exited"}, False),
    ],
)
def test_valid_run_is_replaced_only_by_one_as_good_and_as_new(new, replaces, tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 1, version="9.9.0"))
    runs.add_run(tmp_path, *failures(LOSSY, 2, **new))
    assert runs.read_runs(tmp_path)[0].figures["lost-writes"] == (2 if replaces else 1)


@pytest.mark.parametrize(
    "change", [{"row": None}, {"figures": {"lost": "n/a"}}, {"figures": {"lost": float("nan")}}]
)
def test_a_value_of_the_wrong_type_is_reported_with_its_place(tmp_path, change):
    run = {"row": "raft", "scenario": "s", "seed": 1, "version": "1", "date": "2026-01-01"}
    (tmp_path / runs.FILE).write_text(json.dumps({"format": 3, "runs": [run, run | change]}))
    with pytest.raises(ConfigError, match=r"\$\.runs\[1\]"):
        runs.read_runs(tmp_path)
