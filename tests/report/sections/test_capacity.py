"""What the terminal and the reports show of a capacity, and of a sweep over the rate."""

import csv
import json
import re

import pytest
from click.testing import CliRunner

from replication.cli import main
from tests.support.harness.small_suite import findings_only

SLOW_NODES = "simulation.processor={request='16ms',message='0s',turn='0s',entry='0s'}"
STEPS = [
    *("expect=[]", "cluster.nodes=3", "run.duration=1200ms", "run.warmup=100ms", SLOW_NODES),
    *("workload.arrival.kind=steps", "workload.arrival.rate=20/s", "workload.keys.count=5"),
    *("workload.arrival.percentile=90", "workload.arrival.bound=70ms"),
]


def simulate(folder, name, settings, *words):
    options = [word for setting in settings for word in ("--set", setting)]
    result = CliRunner().invoke(main, ["simulate", name, "--out", str(folder), *options, *words])
    assert result.exception is None or isinstance(result.exception, SystemExit)
    return result, (folder / "latest" / "report.html").read_text(encoding="utf-8")


def test_run_shows_its_capacity_and_its_curves(tmp_path):
    result, page = simulate(tmp_path, "steady", STEPS, "--side", "leader")
    findings = json.loads((tmp_path / "latest" / "findings.json").read_text(encoding="utf-8"))
    capacity = findings["sides"]["leader"]["capacity"]
    assert result.exit_code == 0
    assert f"{capacity['rate_per_s']:g}" in result.stdout
    assert "the leader's CPU" in " ".join(result.stdout.split())
    assert 'class="line objective"' in page
    assert 'id="steps"' in page


@pytest.mark.long
@pytest.mark.parametrize(
    ("bound", "verdict"), [("above='25/s'", "valid"), ("below='40/s'", "unknown")]
)
def test_lower_bound_decides_only_a_lower_limit(tmp_path, bound, verdict):
    expectation = f"expect=[{{side='leader',measure='capacity',{bound}}}]"
    settings = [*STEPS, "workload.arrival.rate_max=30/s", "workload.arrival.bound=1s", expectation]
    result, _ = simulate(tmp_path, "steady", settings, "--side", "leader", "--format", "csv")
    [row] = csv.DictReader(result.stdout.splitlines())
    assert (float(row["capacity"]), row["lower-bounds"]) == (30, "capacity")
    findings = json.loads((tmp_path / "latest" / "findings.json").read_text(encoding="utf-8"))
    assert [each["verdict"] for each in findings["expectations"]] == [verdict]


@pytest.mark.long
def test_suite_has_a_row_and_a_curve_for_each_workload(tmp_path):
    settings = [each for each in STEPS if each != "workload.arrival.kind=steps"]
    settings += "workload.arrival.rate_max=60/s", "workload.slices={in_flight=2,curve=[1]}"
    settings += "workload.clients=12", "workload.keys.count=12", "cluster.cpu_share=100%"
    with findings_only():
        result, page = simulate(tmp_path, "capacity", settings, "--workers", "1")
    assert result.exit_code == 0
    assert result.stdout.count("/s") >= 6
    assert result.stdout.count("\N{MULTIPLICATION SIGN}") >= 3
    assert page.count("answered requests per second") == 6  # two panels for each workload
    assert page.count("objective: 70") == 3
    printed = " ".join(result.stdout.split())
    assert printed.count("/s on Raft, and at least 60") == 3
    assert printed.index("Raft was limited by") < printed.index("Repeat more")


@pytest.mark.long
def test_a_missed_lowest_rate_is_an_upper_bound_and_the_suggested_objective_is_met(tmp_path):
    settings = [*STEPS, "workload.arrival.bound=10ms", "workload.arrival.rate_max=30/s"]
    result, _ = simulate(tmp_path, "steady", settings, "--side", "leader")
    printed = " ".join(result.stdout.split())
    assert "served below 20" in printed
    [advice] = re.findall(r"Try --set (\S+)\.", printed)
    simulate(tmp_path, "steady", [*settings, advice], "--side", "leader")
    findings = json.loads((tmp_path / "latest" / "findings.json").read_text(encoding="utf-8"))
    assert findings["sides"]["leader"]["capacity"]["rate_per_s"] >= 20


@pytest.mark.long
def test_a_run_in_slices_shows_the_ratio_the_curve_and_the_shares_of_the_nodes(tmp_path):
    settings = ["expect=[]", "run.duration=1s", "run.warmup=0s", SLOW_NODES, "workload.clients=6"]
    settings.append("workload.slices={length='200ms',in_flight=2}")
    result, page = simulate(tmp_path, "steady", settings, "--workers", "1")
    assert result.exit_code == 0
    assert "in 5 pairs of slices" in " ".join(result.stdout.split())
    assert "answered requests per second" in page
    assert page.count('class="bar-row"') >= 4


@pytest.mark.long
def test_sweep_over_the_rate_has_the_same_curves(tmp_path):
    settings = ["expect=[]", "run.duration=1100ms", "run.warmup=100ms", "rate=20/s,40/s,80/s"]
    _, page = simulate(tmp_path, "steady", settings, "--side", "leader", "--workers", "1")
    assert page.count("offered requests per second") == 4  # two panels for writes, two for reads
