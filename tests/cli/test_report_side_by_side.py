"""``replication report A B``."""

import csv
import json
from collections.abc import Callable
from pathlib import Path
from shutil import copytree, rmtree
from typing import Any

import pytest
from click.testing import CliRunner, Result

from replication.analysis.findings import METRIC_DEFINITIONS
from replication.cli import main
from replication.cli.exit_codes import ExitCode
from replication.cli.stored_runs import read_comparable_runs
from replication.report.documents.model import Table
from replication.report.labels.commands import reproduce_commands
from replication.report.labels.variants import columns_of
from replication.report.pages.side_by_side import (
    SideBySide,
    stored_variants,
    without_repeated_sides,
)
from replication.wording.amounts import DASH
from tests.support.paths import TESTS

EARLIER = TESTS / "earlier"


def edit(path: Path, change: Callable[[Any], object]) -> None:
    record = json.loads(path.read_text(encoding="utf-8"))
    change(record)
    path.write_text(json.dumps(record), encoding="utf-8")


def edit_side(run: Path, family: str, **fields: object) -> None:
    edit(run / "findings.json", lambda record: record["sides"][family].update(fields))


def edit_scenario(run: Path, **tables: object) -> None:
    edit(run / "plan.json", lambda record: record["scenario"].update(tables))


@pytest.fixture
def a(tmp_path: Path) -> Path:
    return Path(copytree(EARLIER / "d679dd64/run", tmp_path / "a"))


@pytest.fixture
def b(tmp_path: Path) -> Path:
    return Path(copytree(EARLIER / "d679dd64/run", tmp_path / "b"))


def report(*arguments: object) -> Result:
    return CliRunner().invoke(main, ["report", *map(str, arguments)])


def compare(*folders: Path) -> SideBySide:
    stored = read_comparable_runs(folders[0].parent, [*map(str, folders)], fresh=False)
    return SideBySide([variant for own in stored for variant in stored_variants(own)])


def differences(comparison: SideBySide) -> list[Any]:
    (table,) = (block for block in comparison.blocks() if isinstance(block, Table))
    return [*table.rows]


def column_names(comparison: SideBySide) -> list[str]:
    return [column.series.name for column in columns_of(without_repeated_sides(comparison.runs()))]


def test_columns_are_named_after_the_setting_that_differs(a: Path, b: Path) -> None:
    edit_scenario(b, leaderless={"dynamo": {"w": 1}})
    edit_side(b, "leaderless", throughput_per_s=1.0)
    comparison = compare(a, b)
    assert differences(comparison) == [["leaderless.dynamo.w", "2", "1"]]
    assert column_names(comparison) == ["Dynamo, w=2", "Dynamo, w=1", "Raft"]
    for output in ("text", "md"):
        result = report(a, b, "--format", output)
        assert result.exit_code == 0, result.output
        assert "leaderless.dynamo.w" in result.stdout
    rows = csv.DictReader(report(a, b, "--format", "csv").stdout.splitlines())
    assert [row["scenario"] for row in rows] == ["small:w=2"] * 2 + ["small:w=1"] * 2


def test_a_setting_that_states_its_default_is_no_difference(a: Path, b: Path) -> None:
    edit_scenario(b, leaderless={"dynamo": {"w": 2}})
    comparison = compare(a, b)
    assert differences(comparison) == []
    assert comparison.labels == ["run 1", "run 2"]
    assert len(column_names(comparison)) == 4


def test_measured_and_simulated_runs_have_their_own_columns(a: Path, b: Path) -> None:
    for family in ("leader", "leaderless"):
        edit_side(b, family, simulated=False)
    comparison = compare(a, b)
    assert differences(comparison) == [["source", "simulated", "measured"]]
    assert column_names(comparison) == [
        f"{system}, {source}"
        for source in ("simulated", "measured")
        for system in ("Raft", "Dynamo")
    ]


def test_runs_that_differ_in_their_seed_are_not_pooled(a: Path, b: Path) -> None:
    edit(b / "findings.json", lambda record: record.update(seed=4))
    comparison = compare(a, b)
    assert comparison.labels == ["seed=3", "seed=4"]
    assert [len(column.sides) for column in columns_of(comparison.runs())] == [1] * 4


def test_a_control_run_that_is_named_has_columns(a: Path, b: Path) -> None:
    for family in ("leader", "leaderless"):
        edit_side(b, family, control=True)
    assert len(columns_of(compare(a, b).runs())) == 4


def test_different_scenarios_show_the_metrics_of_both(a: Path, b: Path) -> None:
    edit(a / "findings.json", lambda record: record.update(measures=["write-p50"]))
    edit(b / "findings.json", lambda record: record.update(name="calm", measures=["messages"]))
    edit_scenario(b, fault=[])
    comparison = compare(a, b)
    assert comparison.labels == ["small", "calm"]
    assert ["fault[1].kind", "kill", DASH] in differences(comparison)
    assert comparison.runs()[0].measures == ["write-p50", "messages"]


def test_the_seeds_of_a_stored_sweep_stay_in_one_column(a: Path, b: Path, tmp_path: Path) -> None:
    edit(b / "findings.json", lambda record: record.update(seed=4))
    (sweep := tmp_path / "sweep").mkdir()
    (sweep / "findings.json").write_text('{"verdict": "valid", "runs": ["a", "b"]}')
    comparison = compare(sweep, Path(copytree(a, tmp_path / "c")))
    assert [len(column.sides) for column in columns_of(comparison.runs())] == [2, 2, 1, 1]


def test_the_command_to_reproduce_keeps_a_setting_of_only_one_run(a: Path, b: Path) -> None:
    commands = [
        "replication simulate steady --seed 3 --set w=1",
        "replication simulate steady --seed 3",
    ]
    edit(a / "findings.json", lambda record: record.update(again=commands[0]))
    edit(b / "findings.json", lambda record: record.update(again=commands[1]))
    assert reproduce_commands(compare(a, b).runs()) == commands


def test_the_exit_code_is_that_of_the_worst_run(a: Path, b: Path) -> None:
    edit(b / "findings.json", lambda record: record.update(verdict="violated"))
    assert report(a, b, "--format", "json").exit_code == ExitCode.VIOLATED


@pytest.mark.long
def test_runs_of_all_releases_get_the_same_definitions_and_stay_unchanged(tmp_path: Path) -> None:
    folders = [Path(copytree(run, tmp_path / run.parent.name)) for run in EARLIER.glob("*/run")]
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert {run.metric_definitions for run in compare(*folders).runs()} == {METRIC_DEFINITIONS}
    result = report(*folders)
    # The oldest histories cannot rule out a lost write.
    assert result.exit_code == ExitCode.UNKNOWN, result.output
    assert {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()} == before


def assert_refused(reason: str, *arguments: object) -> None:
    result = report(*arguments)
    assert (result.exit_code, result.stdout) == (ExitCode.USAGE, "")
    assert reason in result.stderr


def test_runs_that_kept_no_plan_are_shown_without_their_settings(a: Path, b: Path) -> None:
    def settings_row() -> list[object]:
        *_, table = compare(a, b).blocks()
        assert isinstance(table, Table)
        [row] = table.rows
        return [*row]

    (b / "plan.json").unlink()
    assert settings_row() == ["settings", "recorded", "not recorded"]
    (a / "plan.json").unlink()
    assert settings_row() == ["settings", "not recorded", "not recorded"]
    assert report(a, b).exit_code == ExitCode.MET


def test_what_cannot_be_compared_is_refused(a: Path, b: Path) -> None:
    assert_refused("both refer to", a, b, a)
    assert_refused("is a suite", a, EARLIER / "d679dd64/suite")
    assert_refused("--open needs a single run", a, b, "--open")
    assert_refused("--svg needs a single run", a, b, "--svg", a / "chart.svg")
    (b / "plan.json").write_text("[]")
    assert_refused("cannot read the run's settings", a, b)
    edit(a / "findings.json", lambda record: record.update(metric_definitions=METRIC_DEFINITIONS))
    rmtree(b / "leader")
    assert_refused("has no history", a, b)
    (b / "findings.json").unlink()
    assert_refused("did not finish", a, b)
