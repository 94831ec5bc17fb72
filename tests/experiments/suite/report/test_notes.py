"""A scenario's warning reaches every command and report, also through a suite."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.report.notes import suite_notes
from replication.plan.load import load_scenario
from replication.report.sections.capacity import CAPACITY_LIMIT
from tests.support.harness.suites import run_suite
from tests.support.notes import note_texts

SCENARIO = """
title = "A restart without fsync"
question = "Does a replica forget writes?"
answer = "[{system} lost {lost-writes} writes]."
run = { duration = "600ms", warmup = "0s" }
cluster = { nodes = 3, sync = "off" }
workload = { arrival = { kind = "open", rate = "20/s" }, keys = { count = 3 } }
fault = [{ kind = "kill", target = "n3", at = "200ms", for = "100ms" }]
"""
SUITE = """
suite = 1
seeds = 2

[[experiment]]
name = "restart"
scenario = "restart.toml"
variant = [
  { name = "unsynced", side = "leaderless" },
  { name = "synced", side = "leaderless", set = ["cluster.sync=always"] },
]
"""


def invoke(*arguments: str) -> str:
    """Return what a command prints to both streams, without line breaks."""
    result = CliRunner().invoke(main, arguments)
    assert result.exit_code == 0, result.output
    return " ".join(result.output.split())


@pytest.fixture
def warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.chdir(tmp_path)
    Path("restart.toml").write_text(SCENARIO)
    Path("suite.toml").write_text(SUITE)
    [text] = note_texts(load_scenario("restart.toml").notes, "weak-fault")
    return text


def test_validate_of_a_suite_names_the_variant_with_the_warning(warning: str) -> None:
    assert invoke("validate", "restart.toml").count(warning) == 1
    output = invoke("validate", "suite.toml")
    assert output.count(warning) == output.count(f"restart.unsynced: {warning}") == 1


@pytest.mark.long
@pytest.mark.parametrize("file", ["restart.toml", "suite.toml"])
def test_a_warning_is_printed_once_and_survives_in_the_stored_run(file: str, warning: str) -> None:
    options = "--side", "leaderless", "--workers", "1"
    output = invoke("simulate", file, *options)
    assert output.count(warning) == 1
    for options in ((), ("--fresh",), ("--full",), ("--format", "md"), ("--format", "csv")):
        output = invoke("report", "runs/latest", *options)
        assert output.count(warning) == 1, options
    report = Path("runs/latest/report.md").read_text(encoding="utf-8")
    assert report.count(warning.partition(".")[0]) == 1


CAPACITY_SCENARIO = """
title = "Steps"
question = "What is the capacity?"
run = { duration = "1200ms", warmup = "0s" }
cluster = { nodes = 3 }
leaderless.dynamo.versions = "lww"
[workload]
arrival = { kind = "steps", rate = "20/s", rate_max = "30/s", percentile = 90, bound = "70ms" }
"""
CAPACITY_SUITE = """
suite = 1
seeds = 1

[[experiment]]
name = "steps"
scenario = "steps.toml"

[[experiment.variant]]
name = "fast"
side = "leaderless"
label = "3 nodes"

[[experiment.variant]]
name = "far"
side = "leaderless"
label = "3 nodes, far apart"
set = ["simulation.network.delay=50ms"]
"""


@pytest.mark.long
def test_the_limits_of_a_capacity_name_the_variants_by_their_labels(tmp_path: Path) -> None:
    (tmp_path / "steps.toml").write_text(CAPACITY_SCENARIO)
    (tmp_path / "suite.toml").write_text(CAPACITY_SUITE)
    notes = suite_notes(run_suite(load_suite(tmp_path / "suite.toml"), tmp_path / "runs"))
    [limit], [miss] = note_texts(notes, CAPACITY_LIMIT), note_texts(notes, "lowest-rate-missed")
    assert limit.startswith('"3 nodes": Dynamo')
    assert miss.startswith('"3 nodes, far apart": Dynamo')
