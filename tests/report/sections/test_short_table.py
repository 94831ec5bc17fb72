"""The table of the short summary: its limits, the rows of the faults, and those of the regions."""

from functools import cache

import pytest

from replication.analysis.analyse import analyse_run
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report.documents.model import Table
from replication.report.outputs import summary_blocks
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support import reports

pytestmark = pytest.mark.long

REGIONS = {"nodes": 3, "regions": ["a", "b", "c"]}
REGIONS["round_trips"] = {"a": {"b": "30ms", "c": "30ms"}, "b": {"c": "30ms"}}
IN_A = {"raft": {"priority": "a"}}


def run_fault(fault, side="leader", /, **tables):
    tables = {
        "run": {"side": side, "duration": "3500ms", "warmup": "200ms", "settle": "1s"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}},
        "fault": [{"at": "800ms", "for": "1800ms", **fault}] if fault else [],
    } | tables
    plan = make_plan(read_scenario(tables, "mine", "mine.toml"), 1)
    histories = {side: simulate(plan, Family(side)).history}
    return analyse_run(make_header(plan, {}, None, "simulate"), histories)


def rows(run, **options):
    [table] = (block for block in summary_blocks([run], **options) if isinstance(block, Table))
    return {label: cell for label, (cell,) in reports.rows_of(table).items()}


@cache
def isolated_region():
    return run_fault({"kind": "partition", "target": "c"}, cluster=REGIONS, leader=IN_A)


def test_the_sides_of_a_partition_have_rows_that_add_up_to_that_of_the_fault():
    run = isolated_region()
    phase = run.sides["leader"].phases[1]
    found = rows(run)
    [fault] = (label for label in found if label.startswith("fault 1"))
    for label, group in [(fault, phase), *((group.clients, group) for group in phase.groups)]:
        writes, reads = group.writes.outcomes, group.reads.outcomes
        assert found[label] == f"{writes.failed + reads.failed} of {writes.count + reads.count}"
    assert len(phase.groups) == 2


def test_a_brief_summary_has_the_same_rows_without_those_of_the_faults():
    whole, brief = rows(isolated_region()), rows(isolated_region(), brief=True)
    assert brief == {label: cell for label, cell in whole.items() if label[0].isupper()} != whole


def test_the_rows_count_only_the_writes_if_no_read_failed():
    dynamo = {"dynamo": {"w": 3, "r": 1}}
    run = run_fault({"kind": "stop", "target": "n3"}, "leaderless", leaderless=dynamo)
    writes = run.sides["leaderless"].requests.writes.outcomes
    assert rows(run)["Writes failed (no read failed)"] == f"{writes.failed} of {writes.count}"


def test_the_kind_of_request_that_failed_far_more_often_has_a_row():
    dynamo = {"dynamo": {"w": 1, "r": 2, "versions": "lww"}}
    faults = [
        {"kind": "partition", "target": "n1", "at": "400ms"},
        {"kind": "pause", "target": "n1", "at": "3200ms"},
    ]
    run = run_fault({}, "leaderless", leaderless=dynamo, fault=faults)
    requests = run.sides["leaderless"].requests
    reads, writes = requests.reads.outcomes, requests.writes.outcomes
    assert reads.failed > 3 * writes.failed > 0
    assert rows(run)["Reads failed"] == f"{reads.failed} of {reads.count}"
    assert rows(run)["Requests failed"].startswith(f"{reads.failed + writes.failed} of ")


def test_the_row_of_a_fault_that_failed_nothing_counts_its_slow_requests():
    run = run_fault({"kind": "delay", "target": "leader", "delay": "60ms"})
    labels, phase = [*rows(run)], run.sides["leader"].phases[1]
    fault = labels[labels.index("Requests slower than 50 ms") + 1]
    slow = phase.writes.outcomes.successes.slow + phase.reads.outcomes.successes.slow
    assert slow > 50
    assert rows(run)[fault].startswith(f"{slow} of ")


@pytest.mark.parametrize(("cluster", "has_rows"), [(REGIONS, True), ({"zones": 3}, False)])
def test_a_latency_with_a_limit_has_a_row_for_each_place_only_if_they_differ(cluster, has_rows):
    expect = [{"measure": "write-p99", "below": "45ms"}]
    run = run_fault({}, cluster=cluster, leader={"raft": {"priority": "n1"}}, expect=expect)
    found = rows(run)
    mark = "(MISSED)" if has_rows else "(met)"
    assert found["Write latency, 99th percentile, expected below 45ms"].endswith(mark)
    places = [label for label in found if label.startswith("clients in")]
    assert places == ([f"clients in {name}" for name in "abc"] if has_rows else [])


def test_a_limit_and_a_measure_on_one_metric_share_a_row():
    expect = [{"measure": "write-outage", "below": "100ms"}]
    run = run_fault({"kind": "kill", "target": "leader"}, measures=["write-outage"], expect=expect)
    [(label, cell)] = ((label, cell) for label, cell in rows(run).items() if "outage" in label)
    assert label == "Longest write outage, expected below 100ms"
    assert cell == f"{run.expectations[0].observed} (MISSED)"
    assert "✘" not in reports.terminal(run)


@pytest.mark.parametrize(
    ("workload", "phrase"),
    [
        ({"keys": {"count": 50, "pick": "zipfian"}}, "50 keys of which some are hot (zipfian)"),
        ({"read_before_write": True, "update": "put"}, "updates by read and put"),
        ({"read_before_write": True, "update": "compare-and-set"}, "updates by compare-and-set"),
        ({"kind": "counter", "update": "type"}, "updates in the store"),
        ({"value_bytes": 4000}, "values of 4,000 bytes"),
    ],
)
def test_the_setup_names_hot_keys_the_way_of_updating_and_large_values(workload, phrase):
    timing = {"side": "leader", "duration": "400ms", "warmup": "0s"}
    run = run_fault(
        {}, run=timing, workload=workload | {"arrival": {"kind": "open", "rate": "20/s"}}
    )
    assert phrase in " ".join(reports.terminal(run).split())
