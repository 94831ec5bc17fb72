"""Which runs a command line asks for."""

from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.cli.compare import plan_requested_runs
from replication.errors import ConfigError
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import PlannedRun
from replication.report.storage.run_directory import find_run, find_single_run, read_all_findings


def planned_runs(scenario: str, *overrides: str, **options: Any) -> list[PlannedRun]:
    return plan_requested_runs(
        RunOptions(command="compare", scenarios=[scenario], overrides=overrides, **options)
    )


def test_lists_of_values_give_all_combinations() -> None:
    found = planned_runs("steady", "leaderless.dynamo.w=1,2", "leaderless.dynamo.r=1,2,3")
    names = [choice.scenario.name for choice in found]
    assert len(names) == 6
    assert names[0] == "steady:w=1 r=1"
    assert "--set leaderless.dynamo.w=1 --set leaderless.dynamo.r=1" in found[0].reproduce_command
    # The leader side has the same plan each time, so it runs once.
    assert [len(choice.families) for choice in found] == [2, 1, 1, 1, 1, 1]


def test_a_sweep_takes_short_names() -> None:
    found = planned_runs("steady", "w=1,2", "rate=50/s")
    assert [choice.scenario.name for choice in found] == ["steady:w=1", "steady:w=2"]
    tables = found[0].scenario.plan.scenario
    assert tables["leaderless"]["dynamo"]["w"] == 1
    assert tables["workload"]["arrival"]["rate"] == "50/s"
    assert "--set w=1 --set rate=50/s" in found[0].reproduce_command


def test_a_comma_in_brackets_belongs_to_the_value() -> None:
    (one,) = planned_runs("steady", "workload.mix={ get = 0.5, put = 0.5 }")
    assert one.scenario.plan.scenario["workload"]["mix"] == {"get": 0.5, "put": 0.5}


def test_each_variant_runs_with_each_seed() -> None:
    found = planned_runs("split-brain", seeds=range(3, 5))
    assert [choice.seed for choice in found] == [3, 4] * 3
    assert [len(choice.families) for choice in found] == [2, 2, 1, 1, 1, 1]


@pytest.mark.long
def test_the_same_node_is_killed_for_each_value(tmp_path: Path) -> None:
    settings = ["--set", "run.duration=3s", "--set", "run.warmup=0s", "--set", "expect=[]"]
    settings += ["--set", "rate=20/s"]
    swept = ["--set", "w=1,2", "--set", "fault[1].for=300ms", "--workers", "1"]
    swept += ["--out", str(tmp_path)]
    result = CliRunner().invoke(main, ["simulate", "leader-crash", *settings, *swept])
    assert result.exit_code == 0, result.output
    first, second = read_all_findings(find_run(tmp_path, "latest"))
    assert [*second.shared_sides] == ["leader"]  # its leader's side would be the same
    affected = [run.sides["leaderless"].faults[0].nodes for run in (first, second)]
    assert affected[0] == affected[1]
    assert "fault[1].target" in second.again


def test_too_many_runs_are_refused_before_the_first() -> None:
    with pytest.raises(ConfigError, match="300 runs, expected at most 200"):
        planned_runs("steady", seeds=range(300))


@pytest.mark.long
def test_a_sweep_writes_a_comparison_page_as_the_latest_run(tmp_path: Path) -> None:
    settings = ["--set", "run.duration=1s", "--set", "run.warmup=0s", "--set", "expect=[]"]
    swept = ["--set", "leaderless.dynamo.w=1,2", "--side", "leaderless", "--workers", "1"]
    swept += ["--out", str(tmp_path)]
    result = CliRunner().invoke(main, ["simulate", "steady", *settings, *swept])
    assert result.exit_code == 0, result.output
    assert "w=1" in result.output
    folder = find_run(tmp_path, "latest")
    page = (folder / "report.html").read_text()
    runs = read_all_findings(folder)
    assert [run.name for run in runs] == ["steady:w=1", "steady:w=2"]
    assert all(f'href="../{Path(run.folder or "").name}/report.html"' in page for run in runs)
    with pytest.raises(ConfigError, match="is a comparison of several runs; choose one of"):
        find_single_run(tmp_path, "latest")
