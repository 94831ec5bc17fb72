"""The summary of every built-in scenario fits a screen of 80 columns, or has a reason not to."""

import shlex

import pytest
from click.testing import CliRunner

from replication.analysis.shared_sides import fold_shared_sides
from replication.cli import main
from replication.plan.scenario_topics import TEXTBOOK_TOPICS
from replication.report.labels.variants import columns_of
from replication.report.storage.run_directory import read_all_findings
from tests.support.harness.shipped_runs import NAMES, SUBSTITUTES

pytestmark = pytest.mark.long

LINES_MAX, TOPIC_LINES_MAX = 30, 40
LINES_PER_FURTHER_COLUMN = 8  # its timeline, its cause of failures, its settings, narrower labels
LONGER = {
    "async-loses-writes:leaderless --set w=1,3": 41,  # a loss, its cause and two conditions
    "cassandra-levels": 35,  # a model says what it rests on, and which expectation it skips
    "failover-as-shipped": 170,  # each of fourteen models says what it rests on
    "real-machine-failure": 35,  # two faults overlap, and two notes qualify the closed loop
    "redis-loses-writes": 31,  # its substitute was not compared with Redis, and says so
    "split-brain": 45,  # it has four columns, a loss, a warning and the condition of a zero
    "split-writers": 32,  # it has two conditions, and a row for each side of the partition
    "storm": 34,  # it has five faults
    "transfers": 35,  # the designs use different clients, and each is described
    "two-datacenters": 49,  # it has four columns, and rows for each region
}
SIMULATED = SUBSTITUTES | {"galera-conflicts": ["cluster.leader=like:galera", "leader.galera={}"]}


def summarize(arguments, folder):
    """Return the lines that a command prints, and its runs."""
    command = ["simulate", *shlex.split(arguments), "--workers", "1", "--out", str(folder)]
    result = CliRunner().invoke(main, command, env={"COLUMNS": "80"})
    assert result.exit_code in (0, 1, 3), result.output
    lines = result.stdout.splitlines()
    assert [line for line in lines if ".html" in line] == [lines[-1]]
    assert lines[-1].endswith("report.html")
    return lines, fold_shared_sides(read_all_findings((folder / "latest").resolve()))


@pytest.mark.core_cases("leader-partition", "steady", "flaky-network")
@pytest.mark.parametrize("name", NAMES)
def test_the_summary_of_a_scenario_is_short(name, tmp_path):
    options = [word for change in SIMULATED.get(name, ()) for word in ("--set", change)]
    lines, runs = summarize(shlex.join([name, *options]), tmp_path)
    has_trace = any(side.trace for run in runs for side in run.sides.values())
    lines_max = TOPIC_LINES_MAX if has_trace else LINES_MAX
    lines_max += LINES_PER_FURTHER_COLUMN * max(len(columns_of(runs)) - 2, 0)
    assert len(lines) <= LONGER.get(name, lines_max)


@pytest.mark.core_cases("leader-crash", "hinted-handoff")
@pytest.mark.parametrize("arguments", TEXTBOOK_TOPICS.values())
def test_a_textbook_topic_has_at_most_40_lines(arguments, tmp_path):
    lines, _ = summarize(arguments, tmp_path)
    assert len(lines) <= LONGER.get(arguments, TOPIC_LINES_MAX)
