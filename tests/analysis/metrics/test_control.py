"""Control runs and medians over seeds, as the command line shows them."""

import json
import re
from copy import deepcopy

import pytest
from click.testing import CliRunner

from replication.analysis.headline.compose import build_headline
from replication.analysis.metrics.control import describe_unaffected_metrics, differs_from_control
from replication.analysis.metrics.lookup import combine_seeds
from replication.cli import main
from replication.plan.metrics import find_metric
from tests.support.findings_sample import leader_crash

SHORT = ("run.duration=4s", "fault[1].at=2s", "fault[1].for=1s", "rate=60/s", "cluster.nodes=3")


@pytest.fixture
def simulate(tmp_path):
    def invoke(scenario, *options, settings=SHORT):
        overrides = [word for setting in settings for word in ("--set", setting)]
        common = ["--out", str(tmp_path), "--workers", "1", *overrides]
        return CliRunner().invoke(main, ["simulate", scenario, *common, *options])

    return invoke


@pytest.mark.parametrize(
    ("name", "value", "control", "expected"),
    [
        ("siblings-left", 36, 36, False),
        ("wrong-sums", 88, 97, False),
        ("money-left", 1_052, 1_066, False),
        ("lost-writes", 1, 0, True),
        ("stale-reads", 60, 20, True),
        ("fault-writes-acknowledged", 0.995, 1, False),
        ("fault-writes-acknowledged", 0.9, 1, True),
        ("fault-write-p50", 2.1, 2, False),
        ("fault-write-p50", 3, 2, True),
        ("member-change", 5e8, None, True),
    ],
)
def test_noise_is_not_an_effect(name, value, control, expected):
    assert differs_from_control(find_metric(name), value, control) is expected


def test_only_the_unaffected_metrics_are_named_and_only_once():
    sides = leader_crash().sides.values()
    controls = deepcopy([*sides])
    for control in controls:
        control.availability["writes"].longest_outage_ns = 10**11
    metrics = [find_metric("write-outage"), find_metric("stale-reads")]
    [sentence] = describe_unaffected_metrics(metrics, zip(sides, controls, strict=True))
    assert [metric.label in sentence for metric in metrics] == [False, True]
    assert all(side.title in sentence for side in sides)


@pytest.mark.long
def test_the_control_run_is_shown_next_to_the_result(simulate, tmp_path):
    result = simulate("leader-crash", "--control", "--format", "md")
    assert result.exit_code == 0, result.output
    assert 'The fault had no effect on "longest write outage" with Dynamo.' in result.stdout
    assert re.search(r"write outage.* \| +\d+ ms( \| +none){3} \|", result.stdout)
    stored = CliRunner().invoke(main, ["report", "--out", str(tmp_path), "--format", "md"])
    assert stored.stdout == result.stdout


@pytest.mark.long
def test_a_control_run_has_the_windows_of_the_fault_and_can_be_reproduced(simulate):
    result = simulate("leader-partition", "--control", "--side", "leader", "--format", "json")
    faulty, control = json.loads(result.stdout)
    assert control["again"] == f"{faulty['again']} --set run.control=true"
    assert control["sides"]["leader"]["faults"] == []
    windows = [run["sides"]["leader"]["windows"][:3] for run in (faulty, control)]
    # A request at an edge of the fault may count in the adjacent window.
    assert len({sum(window["writes"]["due"] for window in each) for each in windows}) == 1
    assert len({each[1]["duration_ns"] for each in windows}) == 1
    faulty, control = (each[1]["writes"] for each in windows)
    assert faulty["ok"] < control["ok"] == control["due"]


@pytest.mark.long
def test_the_table_of_seeds_has_the_median_and_the_range(simulate):
    text = simulate("leader-crash", "--seeds", "1-4", "--side", "leader", "--format", "md").stdout
    labels = r"Longest write outage \S*median of seeds\S*", "lowest seed", "highest seed"
    rows = r" \|\n.*".join(rf"{label} +\| +(\d+) ms" for label in labels)
    median, low, high = map(int, re.search(rows, text).groups())
    assert low < median < high


def test_a_loss_with_one_seed_is_not_hidden_by_the_median():
    runs = [deepcopy(leader_crash().sides["leader"]) for _ in range(3)]
    for run, lost in zip(runs, (0, 7, 0), strict=True):
        run.conflicts.lost_count = lost
        run.findings["durability"].counts = {"acknowledged": 500}
    headline = build_headline(
        "[{system} lost {lost-writes:write}].", {"leader": combine_seeds(runs)}
    )
    assert headline.startswith("Raft lost 7 writes (1 of 3 runs).")


@pytest.mark.long
def test_a_fuzzing_scenario_is_repeated_for_each_seed(simulate):
    options = "--seeds", "1-2", "--side", "leader", "--format", "json"
    result = simulate("transfers", *options)
    assert [run["seed"] for run in json.loads(result.stdout)] == [1, 2]
