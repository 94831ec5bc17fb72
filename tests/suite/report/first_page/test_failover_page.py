"""The failover page hides nothing: its top is in its rows, and a cell is its kind's worst."""

import re
from pathlib import Path
from random import Random

import pytest

from replication.report.documents.figures import Absence
from replication.suite.case_fault import ISOLATION, CaseFault
from replication.suite.report.first_page.failure_cells import LOST
from replication.suite.report.first_page.observations import Measure
from replication.suite.report.first_page.worst_cases import NO_FAULT
from replication.suite.results import read_results, write_results
from tests.support.earlier import LATEST, copy_suite
from tests.support.harness.failover_page import check_page, number, panel, top
from tests.support.harness.own_setup import (
    first_page_text,
    plan_main_table,
    printed_page,
    run_main_table,
)
from tests.support.paths import ROOT

CHOICES = (
    ("", "cluster.nodes = 4", "cluster.nodes = 5"),
    ("", "cluster.zones = 2", 'cluster.regions = ["Paris", "London"]'),
    ("", 'cluster.leader = "primary_backup"\nleader.primary_backup.mode = "async"'),
    ("", "leaderless.dynamo = { w = 1, r = 1 }", "leaderless.dynamo = { w = 3, r = 1 }"),
    (
        "",
        "workload.mix = { get = 1 }",
        "workload.read_before_write = true",
        'workload.read_before_write = true\nworkload.update.leader = "compare-and-set"',
        'workload.kind = "counter"',
    ),
)


@pytest.mark.quick_cases("1")
@pytest.mark.core_cases("1", "2", "3", "4", "5", "6")
@pytest.mark.parametrize("seed", range(1, 21))
def test_the_top_is_in_the_rows_and_no_fault_is_worse_than_its_cell_in_any_format(seed, tmp_path):
    rng = Random(seed)
    lines = [*map(rng.choice, CHOICES), 'workload.arrival.rate = "45/s"', "workload.keys.count = 4"]
    # The runs of the first two share their rows, so that a cell has several faults.
    only = ["isolation", "region", rng.choice(["crash", "pause", "slow", "region-loss"])]
    results, _ = run_main_table(tmp_path, "failover", "\n".join(lines), only, seed=seed)
    check_page(results)
    printed_page(results)


@pytest.mark.long
def test_the_readmes_page_has_35_lines_and_no_outage_for_a_slow_node(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the page has the path of the file
    [text, *_] = re.findall(r"```toml\n(.*?)```", (ROOT / "README.md").read_text("utf-8"), re.S)
    results, _ = run_main_table(Path(), "failover", text, controls=True)
    assert len("\n".join(printed_page(results)).strip().splitlines()) <= 35
    [run] = results.series["slow.leader"].runs
    assert [each.longest_outage_ns for each in run.side.availability.values()] == [0, 0]
    check_page(results)


@pytest.mark.long
def test_failures_that_a_plain_client_prolongs_are_described_alike_and_name_it(tmp_path):
    text = 'workload = { route = "plain", arrival.rate = "30/s" }\ncluster.leader = "like:etcd"'
    results, _ = run_main_table(tmp_path, "failover", text, ["pause.leader"])
    slots = top(results, results.system("leader"))
    assert slots[Measure.OUTAGE][0] == "partial"
    assert "due to the client" in slots[Measure.NOT_KEPT]
    check_page(results)


@pytest.mark.long
def test_a_failover_that_ends_just_before_the_fault_keeps_its_length(tmp_path):
    text = 'cluster.leader = "like:rds"\nworkload.arrival.rate = "4/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    assert 60e9 < number(top(results, results.system("leader"))[Measure.OUTAGE][0]) < 120e9


@pytest.mark.long
def test_missing_increments_are_not_listed_next_to_the_lost_updates_that_caused_them(tmp_path):
    text = 'workload = { kind = "counter", keys.count = 1, arrival.rate = "60/s" }'
    text += '\nsimulation.network.delay = "10ms"'
    results, _ = run_main_table(tmp_path, "failover", text, ["pause.leaderless"])
    slots = top(results, "Dynamo")
    assert number(slots["lost-updates"][0]) > 0
    assert "lost-increments" not in slots


@pytest.mark.long
def test_an_outage_that_no_request_could_show_is_unknown(tmp_path):
    text = 'workload.arrival.rate = "0.5/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    assert top(results, "Raft")[Measure.OUTAGE] == [Absence.UNKNOWN]


@pytest.mark.long
def test_a_latency_that_rose_in_one_region_is_not_averaged_away(tmp_path):
    text = """
        cluster = { nodes = 3, regions = ["Paris", "Paris", "Tokyo"] }
        leaderless.dynamo = { n = 3, w = 2, r = 1 }
        workload = { placement = ["n1", "n3", "n3", "n3", "n3"], arrival.rate = "60/s" }"""
    only = ["crash.leaderless", "crash.leaderless-follower", "most-keys.crash"]
    results, _ = run_main_table(tmp_path, "failover", text, only, controls=True)
    assert any("Paris" in remark for remark in panel(results, "Dynamo", "Node crash")["remarks"])


@pytest.mark.long
def test_a_run_that_a_model_refuses_never_counts_as_none(tmp_path):
    results, _ = run_main_table(tmp_path, "failover", "cluster.nodes = 3", ["crash.leaderless"])
    refused = results.series["pause.leaderless"]
    refused.refusal = results.cases["pause.leaderless"].refusal = "it has no such mechanism"
    assert panel(results, "Dynamo", "Node hang")["absence"] == Absence.NOT_MODELLED
    assert top(results, "Dynamo")[Measure.OUTAGE] == ["none", "in 1 of 2 faults; 1 not modelled"]
    assert first_page_text(results).count(refused.refusal) == 1
    check_page(results)


@pytest.mark.long
def test_a_model_that_refuses_every_fault_keeps_its_run_without_a_fault(tmp_path):
    text = 'cluster.leaderless = "like:keyspaces"\nworkload.arrival.rate = "20/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leaderless"], controls=True)
    slots = top(results, results.system("leaderless"))
    assert number(slots[NO_FAULT][0]) > 0
    assert slots[LOST] == slots[Measure.OUTAGE] == [Absence.NOT_MODELLED]


@pytest.mark.long
def test_withheld_reads_are_not_modelled_and_the_writes_remain(tmp_path):
    text = 'cluster.leader = "like:zookeeper"\nworkload.arrival.rate = "8/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader", "slow.leader"])
    design = results.system("leader")
    cell = panel(results, design, "Slow node")
    assert (cell[Measure.STALE], cell[Measure.NOT_KEPT]) == (Absence.NOT_MODELLED, "0 %")
    assert any("1 not modelled" in note for note in top(results, design)[Measure.STALE])
    check_page(results)


@pytest.mark.long
def test_a_case_stores_the_kind_and_the_target_of_its_fault(tmp_path):
    text = 'cluster = { nodes = 6, regions = ["Paris", "Tokyo"], zones = 3 }'
    results, _ = plan_main_table(tmp_path, "failover", text)
    write_results(tmp_path, results)
    faults = {case.fault for case in read_results(tmp_path).cases.values()}
    assert faults >= {
        CaseFault("delay", "node", "leader", delay_ns=120_000_000),
        CaseFault("kill", "zone", name="Paris-a"),
        CaseFault(ISOLATION, "region", name="Paris"),
    }


def test_a_suite_of_the_latest_release_gets_the_faults_that_its_runs_recorded(tmp_path):
    results = read_results(copy_suite(LATEST / "suite", tmp_path))
    runs = [(case, run) for key, case in results.cases.items() for run in results.series[key].runs]
    assert runs
    for case, run in runs:
        assert [record.kind for record in run.side.faults] == (
            [case.fault.kind] if case.fault else []
        )
