"""A verdict names the system that it is about, and gives each guarantee with its condition."""

import pytest

from replication.analysis.findings import RunFindings, Verdict
from replication.analysis.shared_sides import fold_shared_sides
from replication.report.labels.verdicts import (
    describe_side_verdict,
    name_expectations,
    state_verdict,
)
from replication.report.outputs import markdown
from tests.support import reports
from tests.support.own_scenarios import simulate_text, summary_text

pytestmark = pytest.mark.long

SCENARIO = """
run = { duration = "800ms", warmup = "0s", settle = "1s" }
cluster = { nodes = 3, zones = 3 }
workload.arrival = { kind = "open", rate = "60/s" }
expect = [
  { side = "both", measure = "write-p99", below = "2500us" },
  { side = "both", measure = "read-p99", below = "1s" },
]
"""
VARIANTS = """
[[variant]]
name = "one"
set = ["leaderless.dynamo.w=1"]
[[variant]]
name = "two"
set = ["leaderless.dynamo.w=2"]
"""


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> list[RunFindings]:
    return simulate_text(tmp_path_factory.mktemp("variants"), SCENARIO + VARIANTS)


def test_an_unmet_expectation_names_only_the_variants_that_missed_it(
    runs: list[RunFindings],
) -> None:
    folded = fold_shared_sides(runs)
    assert " ".join(state_verdict(folded)) == "Failed: Raft and Dynamo (two) missed 1 expectation."
    subjects = [
        (verdict, text[2:].partition(":")[0]) for verdict, text in name_expectations(folded)
    ]
    unmet = [subject for verdict, subject in subjects if verdict is Verdict.VIOLATED]
    assert unmet == ["Raft", "Dynamo (two)"]
    assert (Verdict.VALID, "Dynamo (one)") in subjects


def test_one_copy_does_not_read_like_two(runs: list[RunFindings]) -> None:
    one, two = (describe_side_verdict(run.sides["leaderless"]) for run in runs)
    assert "durability on 1 disk" in one
    assert "if no disk is lost" in one
    assert "durability on 2 disks" in two
    text = summary_text(*fold_shared_sides(runs))
    assert "With Dynamo (one), a write is acknowledged on 1 disk" in text
    full = reports.terminal(*fold_shared_sides(runs), full=True)
    assert "on 1 disk with one and on 2 disks with two" in " ".join(full.split())


def test_a_single_run_shows_each_metric_next_to_its_limit(runs: list[RunFindings]) -> None:
    run = runs[0]
    assert {result.verdict for result in run.expectations} == {Verdict.VALID, Verdict.VIOLATED}
    shared, short = " ".join(markdown([run]).split()), summary_text(run)
    for result in run.expectations:
        assert " ".join(f"{result.words} (observed: {result.observed})".split()) in shared
        mark = "met" if result.verdict is Verdict.VALID else "MISSED"
        assert f"expected {result.limit}" in short
        assert f"{result.observed} ({mark})" in short
