"""Sweeps from Python: the rows that they return and the files that they write."""

from pathlib import Path

import pytest

from replication import ConfigError, ReplicationError, load_scenario, simulate, sweep
from replication.analysis.metrics.lookup import metric_value
from replication.experiments.batch import sweeps
from replication.experiments.batch.runs import PlannedRun
from replication.plan.metrics import METRICS
from replication.plan.metrics.columns import CSV_COLUMNS
from replication.protocol import Family
from tests.support.shortcuts import simulate_each

SHORT = ("run.duration=1s", "run.warmup=0s", "expect=[]")
CRASH = (*SHORT, "fault[1].at=300ms", "fault[1].for=300ms")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.long
def test_each_value_and_seed_has_a_row_for_each_side_and_nothing_is_written(folder: Path) -> None:
    rows = sweep(load_scenario("leader-crash", CRASH), {"w": [1, 3]}, seeds=range(2), workers=1)
    places = [(row["w"], row["seed"], row["side"]) for row in rows]
    sides = ("leader", "leaderless")
    assert places == [(w, seed, side) for w in (1, 3) for seed in range(2) for side in sides]
    columns = {"w", "seed", "side", "system", "verdict", "lower-bounds"}
    assert {*rows[0]} == columns | {*CSV_COLUMNS} >= {m.name for m in METRICS}
    assert [*folder.iterdir()] == []

    alone = simulate(load_scenario("leader-crash", [*CRASH, "w=1"]), seed=1).sides["leaderless"]
    assert rows[3]["write-p50"] == alone.writes.p50_ms
    resolution = "write-outage-resolution"
    assert rows[3][resolution] == (metric_value(alone, resolution) or 0) / 1e6 > 0
    # W does not affect the leader side, so its row is the same for each value.
    assert {**rows[0], "w": 3} == rows[4]


def test_sides_with_equal_plans_run_once() -> None:
    variants = sweeps.expand_variants("steady", SHORT, {"w": [1, 2, 3]}, tuple(Family))
    planned = [run.families for run in sweeps.plan_runs("simulate", tuple(Family), variants)]
    assert planned == [("leader", "leaderless"), ("leaderless",), ("leaderless",)]


@pytest.mark.long
def test_systems_and_variants_can_be_swept() -> None:
    leaders = {"leader": ["raft", "primary_backup"], "rate": "50/s"}
    rows = sweep(load_scenario("steady", SHORT), leaders, families=["leader"], workers=1)
    assert [(row["leader"], row["rate"]) for row in rows] == [
        ("raft", "50/s"),
        ("primary_backup", "50/s"),
    ]
    assert rows[0]["system"] != rows[1]["system"]
    quick = ["run.duration=1s", "run.warmup=0s", "workload.arrival.rate=20/s", "expect=[]"]
    scenario = load_scenario("concurrent-writers", quick)
    rows = sweep(scenario, families=["leader"], workers=1)
    assert [row["variant"] for row in rows] == [*scenario.variants]


@pytest.mark.long
def test_reports_are_written_to_the_given_folder(folder: Path) -> None:
    rows = sweep(load_scenario("steady", SHORT), seeds=[5], runs=folder / "kept", workers=1)
    assert [row["seed"] for row in rows] == [5, 5]
    [found] = (folder / "kept").glob("*-steady-5")
    assert (found / "report.html").is_file()


def test_a_failed_run_ends_the_sweep_and_shows_how_to_reproduce_it(folder: Path) -> None:
    broken = ["leaderless=tests.support.faulty.planted_dynamo:loses_contexts"]
    scenario = load_scenario("steady", [*SHORT, f"cluster.{broken[0]}"])
    command = "replication simulate steady --seed 1 --side leaderless --leaderless tests"
    with pytest.raises(ReplicationError, match=f"the run failed: .*; reproduce: {command}"):
        sweep(scenario, seeds=[1], families=["leaderless"], workers=1)


def test_sides_can_be_given_as_strings() -> None:
    scenario = load_scenario("steady", SHORT)
    [found] = simulate_each([PlannedRun(scenario, families=("leaderless",))], None, 1)
    assert [*found.sides] == ["leaderless"]
    with pytest.raises(
        ConfigError, match='"follower" is not a side, expected leader or leaderless'
    ):
        simulate(scenario, families=["follower"])
