"""The impact tables hide no anomaly, fit a terminal, and have one source."""

from copy import deepcopy
from dataclasses import replace
from random import Random

import pytest

from replication.report.documents.figures import Absence
from replication.suite.case_fault import ISOLATION, CaseFault
from replication.suite.report.charts import draw_charts
from replication.suite.report.first_page.setup import describe_source
from replication.suite.results import read_results, write_results
from tests.support.harness.impact_tables import (
    READS,
    WHOLE_RUN,
    WRITES,
    check_tables,
    number,
    rows,
)
from tests.support.harness.own_setup import (
    plan_main_table,
    printed_page,
    run_main_table,
)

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
def test_no_anomaly_is_missing_in_any_format_and_the_tables_fit_80_columns(seed, tmp_path):
    rng = Random(seed)
    lines = [*map(rng.choice, CHOICES), 'workload.arrival.rate = "45/s"', "workload.keys.count = 4"]
    only = ["isolation", rng.choice(["crash", "pause", "slow", "region"])]
    results, _ = run_main_table(tmp_path, "failover", "\n".join(lines), only, seed=seed)
    check_tables(results)
    printed_page(results)


@pytest.mark.long
def test_an_outage_that_no_request_could_show_is_unknown(tmp_path):
    text = 'workload.arrival.rate = "0.5/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    [row] = rows(results, WRITES)
    assert row.cells["outage"] == Absence.UNKNOWN


@pytest.mark.long
def test_a_failover_that_ends_just_before_the_fault_keeps_its_length(tmp_path):
    text = 'cluster.leader = "like:rds"\nworkload.arrival.rate = "4/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leader"])
    [row] = rows(results, WRITES)
    assert 60e9 < number(row.cells["outage"]) < 120e9


@pytest.mark.long
def test_a_model_that_refuses_a_fault_has_the_reason_instead_of_a_row(tmp_path):
    text = 'cluster.leaderless = "like:keyspaces"\nworkload.arrival.rate = "20/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["crash.leaderless"])
    assert rows(results, WRITES) == []
    assert results.cases["crash.leaderless"].refusal in " ".join(
        " ".join(printed_page(results)).split()
    )


@pytest.mark.long
def test_withheld_reads_are_not_modelled_and_the_writes_remain(tmp_path):
    text = 'cluster.leader = "like:zookeeper"\nworkload.arrival.rate = "8/s"'
    results, _ = run_main_table(tmp_path, "failover", text, ["slow.leader"])
    [writes], [reads], [whole] = (rows(results, each) for each in (WRITES, READS, WHOLE_RUN))
    assert writes.cells["failed"] == "0"
    assert reads.cells["failed"] == whole.cells["stale reads"] == Absence.NOT_MODELLED


def as_measured(run):
    side = deepcopy(run.side)
    side.simulated = False
    return replace(run, side=side, href=f"{run.href}-measured")


@pytest.mark.long
def test_a_table_that_lacks_a_measurement_is_wholly_simulated_or_has_gaps(tmp_path):
    text, only = 'workload.arrival.rate = "30/s"', ["crash.leader", "pause.leader"]
    results, _ = run_main_table(tmp_path, "failover", text, only)

    def sources():
        return {row.fault: row.href.endswith("-measured") for row in rows(results, WRITES)}

    # The machine became busy after the crash had been measured.
    crash = results.series["crash.leader"]
    crash.measured = [*map(as_measured, crash.simulated)]
    assert sources() == {"Node crashes": False, "Node hangs": False}
    assert describe_source(results).startswith("Simulated")
    crash.simulated = []  # as for a real database
    assert sources() == {"Node crashes": True}
    pause = results.series["pause.leader"]
    assert pause.name in draw_charts(results.suite.figure, results)[-1].note


@pytest.mark.long
def test_a_case_stores_the_kind_and_the_target_of_its_fault(tmp_path):
    text = 'cluster = { nodes = 6, regions = ["Paris", "Tokyo"], zones = 3 }'
    results, _ = plan_main_table(tmp_path, "failover", text)
    write_results(tmp_path, results)
    faults = {case.fault for case in read_results(tmp_path).cases.values()}
    assert faults >= {
        CaseFault("delay", "node", "leader", delay_ns=120_000_000),
        CaseFault("kill", "node", "nearest-follower"),
        CaseFault(ISOLATION, "region", "leader-region"),
    }
