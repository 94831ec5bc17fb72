"""Metrics before, during and after each fault, by region and by side of a partition."""

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.report.pages import windows
from replication.report.pages.summary import main_table
from tests.support import reports
from tests.support.histories import FAIL, OK, Script, at

SIDES = [["n1", "n2", "c1"], ["n3", "n4", "n5", "c3"]]
REGION_OUTAGE = """
title = "One of three regions is isolated"
question = "What do its clients see?"
answer = "[{system} acknowledged {writes-acknowledged} of writes]."
measures = ["writes-acknowledged"]
[run]
duration = "6s"
operation_timeout = "1s"
side = "leader"
[cluster]
nodes = 3
regions = ["Frankfurt", "Dublin", "Virginia"]
[workload]
arrival = { kind = "open", rate = "40/s" }
[[fault]]
kind = "partition"
at = "2s"
for = "3s"
target = "Frankfurt"
"""


def partitioned_side():
    """c1 fails from 300 ms on, and its last blocked write succeeds after healing at 600 ms."""
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1", "n2"], 300, 600, sides=SIDES)
    for due in range(0, 1_000, 20):
        failed = 300 <= due < 580
        end = 650 if due == 580 else due + 1
        script.write("c1", "k", due, end, outcome=FAIL if failed else OK)
        script.write("c3", "k", due + 19.5, due + 20.5)  # one is in flight at the healing
    return analyse(script.history)


def test_a_fault_is_not_averaged_with_healthy_time():
    side = partitioned_side()
    rates = [
        metric_value(side, f"windows.{p}.writes.ok_share") for p in ("before", "during", "after")
    ]
    assert rates == [1, 0.5, 1]
    assert metric_value(side, "writes-acknowledged") == 0.86


def test_a_write_that_waited_for_the_healing_was_not_acknowledged_during_the_partition():
    side = partitioned_side()
    assert metric_value(side, "fault-late-writes") == 1
    assert metric_value(side, "windows.during_minority_side.writes.ok_share") == 0
    assert metric_value(side, "windows.during_majority_side.writes.ok_share") == 1


def test_writes_that_waited_do_not_set_the_normal_latency_after_a_short_healthy_start():
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1", "n2"], 100, 600, sides=SIDES)
    for number, due in enumerate(range(0, 1_000, 20)):
        script.write(f"c{number}", "k", due, 610 if 100 <= due < 600 else due + 1)
    assert metric_value(analyse(script.history), "fault-late-writes") == 25


def test_before_and_after_contain_no_other_fault():
    script = Script(load_ms=1_000)
    for start, end in ((100, 200), (400, 600), (500, 700)):
        script.fault("pause", ["n1"], start, end)
    for due in range(0, 1_000, 10):
        script.write("c1", "k", due, due + 1)
    due = {window.name: window.writes.due for window in analyse(script.history).windows}
    expected = {0: (10, 40, 30), 1: (10, 10, 20), 2: (20, 20, 30), 3: (20, 20, 30)}
    for fault, counts in expected.items():
        suffix = f" fault {fault}" if fault else ""
        assert tuple(due[period + suffix] for period in ("before", "during", "after")) == counts


def test_an_isolated_region_reaches_the_headline_and_the_tables(tmp_path):
    path = tmp_path / "region.toml"
    path.write_text(REGION_OUTAGE)
    [run] = api.simulate_each(
        [api.SimulationRequest(api.load_scenario(path))], runs=None, workers=1
    )
    assert "(Frankfurt: 0 %)" in run.answer
    assert reports.rows_of(main_table([run]))["… Frankfurt"] == ["0 %"]
    [table] = windows.fault_window_tables(run)
    assert table.columns == ["", "Raft before", "Raft during", "Raft after"]
    frankfurt = next(row for row in table.rows if row[0] == "… Frankfurt")
    assert frankfurt[1:3] == ["100 %", "0 %"]


@pytest.mark.long
def test_conflicts_come_from_the_partition_when_clients_read_before_they_write():
    scenario = api.load_scenario("split-writers", ["rate=60/s"], ["leaderless"])
    [run] = api.simulate_each(
        [api.SimulationRequest(scenario, 1, ["leaderless"])], runs=None, workers=1
    )
    side = run.sides["leaderless"]
    assert (
        metric_value(side, "fault-conflicts") > 10 > 3 >= metric_value(side, "baseline-conflicts")
    )


@pytest.mark.parametrize(
    ("name", "value", "text"),
    [
        ("redirected", 310e6, "310 ms"),
        ("failovers.*.steps.clients_redirected.after_fault_ns", 310e6, "310 ms"),
        ("after-conflicts", 1200.0, "1,200"),
        ("windows.after.conflicts", 1200.0, "1,200"),
        ("windows.during_minority_side.writes.ok_share", 0.5, "50.0 %"),
    ],
)
def test_metrics_of_fault_windows_are_formatted_in_their_unit(name, value, text):
    assert format_metric(name, value).split() == text.split()


@pytest.mark.parametrize("healed_ms", [500, 900])
def test_a_one_time_cost_does_not_depend_on_the_length_of_the_fault(healed_ms):
    """Both clients are affected for 100 ms, in which they wait to send. c2 fails from then on."""

    def measure(is_lasting):
        script = Script(load_ms=1_000)
        script.fault("delay", ["n1"], 100, healed_ms)
        for due in range(0, 1_000, 20):
            sent = due + 60 if 100 <= due < 200 else due
            for client in ("c1", "c2"):
                outcome = FAIL if is_lasting and client == "c2" and due >= 200 else OK
                script.write(client, "k", sent, sent + 1, outcome=outcome)
                script.history.operations[-1].intended_ns = at(due)
        return analyse(script.history)

    once, lasting = measure(False), measure(True)
    assert metric_value(once, "fault-client-downtime") == 100_000_000
    assert [metric_value(s, "fault-lasting-failed-or-slow") for s in (once, lasting)] == [0, 0.5]
