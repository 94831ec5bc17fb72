"""The conflict report separates conflicts from unavailability, and gives denominators."""

import re

import pytest

from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.data import KeyEvent, KeyHistory
from replication.experiments.suite.results import read_results
from replication.report.documents.model import plain_text
from replication.report.documents.series import Run, Series
from replication.report.sections import conflict_report
from replication.report.storage.run_directory import read_findings
from tests.support import findings_sample
from tests.support.harness.small_suite import findings_only, invoke
from tests.support.paths import TESTS

SUITE = """
suite = 1
seeds = 1
[[experiment]]
name = "cart"
scenario = "shopping-cart:lww"
set = [
  "expect=[]", "run.duration=3s", "run.warmup=0s", "workload.arrival.rate=30/s",
  "fault[1].at=400ms", "fault[1].for=2500ms",
]
variant = [
  { name = "put", side = "leader", set = ["workload.update.leader=put"] },
  { name = "cas", side = "leader", set = ["workload.keys.count=1"] },
  { name = "lww", side = "leaderless" },
]
[[section]]
title = "A plain put cannot prevent a conflict"
report = "conflicts"
of = ["cart"]
"""


@pytest.fixture(scope="module")
def series(tmp_path_factory):
    folder = tmp_path_factory.mktemp("conflicts")
    (folder / "suite.toml").write_text(SUITE)
    with findings_only():
        result = invoke("simulate", folder / "suite.toml", "--out", folder / "runs", "--workers", 1)
    assert result.exit_code == 0, result.output
    return read_results(folder / "runs/latest").series


def count_and_denominator(series, metric):
    figure = series.figure(metric)
    assert metric in dict(conflict_report.CONFLICT_METRICS).values()
    return figure.median.value, int(re.search(r"\d+", figure.denominator())[0])


def test_a_plain_put_in_a_partition_prevents_nothing(series):
    put = series["cart.put"]
    writes = put.runs[0].side.availability["writes"]
    assert writes.fail > 0
    assert count_and_denominator(put, "refused-conflicts") == (0, writes.due)
    failures = writes.fail + writes.unknown
    assert count_and_denominator(put, "other-write-failures") == (failures, writes.due)


def test_every_write_is_acknowledged_refused_or_another_failure(series):
    cas = series["cart.cas"]
    refused, due = count_and_denominator(cas, "refused-conflicts")
    other, _ = count_and_denominator(cas, "other-write-failures")
    assert min(refused, other) > 0
    assert cas.runs[0].side.availability["writes"].ok + refused + other == due


def test_lost_items_are_a_fraction_of_the_acknowledged_items(series):
    lww = series["cart.lww"]
    side = lww.runs[0].side
    counts = side.findings["elements"].counts
    assert counts["lost"] > 0
    assert count_and_denominator(lww, "lost-elements") == (counts["lost"], counts["acknowledged"])
    assert metric_value(side, "lost-elements-share") == counts["lost"] / counts["acknowledged"]


@pytest.mark.parametrize("release", ["4dae28d", "9aa0de6", "3f521462"])
def test_findings_of_earlier_releases_lack_the_metrics_instead_of_showing_zero(release):
    for side in read_findings(TESTS / "earlier" / release / "run").sides.values():
        for metric in ("refused-conflicts", "other-write-failures", "updates-completed"):
            assert metric_value(side, metric) is None


def test_each_sibling_has_a_row_with_its_version():
    side = findings_sample.leader_crash().sides["leaderless"]
    events = [KeyEvent(0, "c1 reads.", ["a", "b"], ["{n1:1}", "{n2:1}"]), KeyEvent(0, "It heals.")]
    side.conflicts.example = KeyHistory("k", "Kept.", "Version vector", events)
    runs = Series("leaderless", "Dynamo", "", simulated=[Run(side, "", "")])
    *_, table = conflict_report.key_history_blocks(runs)
    assert [[*map(plain_text, row[1:])] for row in table.rows] == [
        ["c1 reads.", "a", "{n1:1}"],
        ["", "b", "{n2:1}"],
        ["It heals.", "", ""],
    ]
