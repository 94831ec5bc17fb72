"""Metrics before, during and after each fault, by region and by side of a partition."""

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.experiments.batch.runs import PlannedRun
from replication.plan.quantity import LowerBound
from replication.report.documents.denominators import describe_denominator
from replication.report.pages.summary import main_table
from tests.support import reports
from tests.support.histories import FAIL, OK, Script
from tests.support.shortcuts import simulate_each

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
    """c1 fails from 300 ms on, and a blocked write succeeds after healing at 600 ms."""
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1", "n2"], 300, 600, sides=SIDES)
    for due in range(0, 1_000, 20):
        failed = 300 <= due < 600 and due != 540
        end = 650 if due == 540 else due + 1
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
    assert metric_value(side, "windows.during_minority_side.writes.late") == 1
    assert metric_value(side, "windows.during_minority_side.writes.ok_share") == 0
    assert metric_value(side, "windows.during_majority_side.writes.ok_share") == 1


def test_writes_that_waited_do_not_set_the_normal_latency_after_a_short_healthy_start():
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1", "n2"], 100, 600, sides=SIDES)
    for number, due in enumerate(range(0, 1_000, 20)):
        script.write(f"c{number}", "k", due, 610 if 100 <= due < 600 else due + 1)
    side = analyse(script.history)
    # The last two writes were not yet overdue at the healing.
    assert metric_value(side, "fault-late-writes") == 23
    assert metric_value(side, "fault-writes-acknowledged") == 0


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


@pytest.mark.long
def test_an_isolated_region_reaches_the_tables(tmp_path):
    path = tmp_path / "region.toml"
    path.write_text(REGION_OUTAGE)
    [run] = simulate_each([PlannedRun(api.load_scenario(path))], runs=None, workers=1)
    shown = reports.figures_of(main_table([run]))
    outcomes = "writes failed", "writes answered only after the fault"
    (failed, total), (late, _) = (
        map(int, shown[f"Fault 1 / clients in Frankfurt / {row}"][0].split(" of "))
        for row in outcomes
    )
    assert failed + late == total > 0
    paths = [f"windows.{period}_Frankfurt.writes.ok_share" for period in ("before", "during")]
    assert [metric_value(run.sides["leader"], path) for path in paths] == [1, 0]


@pytest.mark.long
def test_conflicts_come_from_the_partition_when_clients_read_before_they_write():
    scenario = api.load_scenario("split-writers", ["rate=60/s"], ["leaderless"])
    [run] = simulate_each([PlannedRun(scenario, 1, ["leaderless"])], runs=None, workers=1)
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


@pytest.mark.parametrize(("due_ms", "wait_ms"), [(999.5, 1), (999.5, 330), (900, 330)])
def test_an_isolated_client_with_few_writes_has_none_acknowledged(due_ms, wait_ms):
    """However fast or rare they are, writes that complete after the healing don't count."""
    script = Script(load_ms=2_000)
    script.fault("partition", ["n1", "n2"], 100, 1_000, sides=SIDES)
    script.write("c1", "k", 0, 2)
    script.write("c1", "k", 200, 700, outcome=FAIL)
    script.write("c1", "k", due_ms, due_ms + wait_ms)
    script.write("c3", "k", 500, 502)
    side = analyse(script.history)
    minority = "windows.during_minority_side.writes"
    assert [metric_value(side, f"{minority}.{n}") for n in ("ok", "ok_share")] == [0, 0]
    assert metric_value(side, f"{minority}.late") == (due_ms == 900)
    assert metric_value(side, "windows.after.writes.ok") == (due_ms > 900)


def test_requests_in_flight_at_the_healing_do_not_bias_the_success_rate():
    """Between regions, a success takes 150 ms and a refusal 1 ms."""
    script = Script(load_ms=2_000)
    script.fault("partition", ["n1", "n2"], 500, 1_000, sides=SIDES)
    for due in range(0, 2_000, 20):
        is_isolated = 500 <= due < 1_000
        script.write("c3", "k", due, due + 150)
        script.write("c1", "k", due, due + 1, outcome=FAIL if is_isolated else OK)
    side = analyse(script.history)
    assert metric_value(side, "fault-writes-acknowledged") == 0.5
    assert describe_denominator("fault-writes-acknowledged", side) == " of 50 writes"


def test_failed_requests_are_shown_apart_from_slow_ones():
    script = Script(load_ms=1_000)
    script.fault("delay", ["n1"], 0, 1_000)
    for number in range(10):
        end = 100 * number + (70 if number < 4 else 1)
        script.write("c1", "k", 100 * number, end, outcome=FAIL if number == 0 else OK)
    side = analyse(script.history)
    names = ("fault-failed", "fault-slow", "fault-failed-or-slow")
    assert [metric_value(side, name) for name in names] == [0.1, 0.3, 0.4]
    leading = [row.metric for row in reports.named_rows([side], "fault-client-downtime")]
    assert leading[:2] == ["fault-client-downtime", "fault-failed"]


@pytest.mark.parametrize("is_closed", [False, True])
def test_the_throughput_counts_a_successful_update_once(is_closed):
    script = Script(load_ms=1_000, read_modify_write=True, closed_loop=is_closed)
    for number, due in enumerate(range(0, 1_000, 50)):
        script.read("c1", "k", due, due + 1)
        refusal = {"outcome": FAIL, "error": "Conflict"} if number % 4 else {}
        script.write("c1", "k", due + 1, due + 2, **refusal)
    side = analyse(script.history)
    assert [metric_value(side, name) for name in ("throughput", "update-throughput")] == [5, 5]
    assert reports.named_rows([side], "throughput")[1].metric == "update-throughput"


def crash_script():
    script = Script(register=False, load_ms=2_000)
    script.fault("kill", ["n1", "n2"], 500, 1_500)
    script.event(1_450, "n1", "node_started")
    script.event(1_500, "n2", "node_started")
    script.write("c3", "k", 100, 102)
    return script


def test_a_crash_loop_is_healed_by_its_last_restart():
    script = crash_script()
    script.event(700, "n1", "node_started")
    script.event(700, "n2", "node_started")
    script.write("c3", "k", 600, 650, outcome=FAIL)
    for due in (800, 900, 1_000):
        script.write("c3", f"k{due}", due, due + 2)
    assert metric_value(analyse(script.history), "fault-writes-acknowledged") == 0.75


def test_a_write_that_meets_a_restarting_node_is_not_a_failure():
    script = crash_script()
    for due in range(600, 1_400, 100):
        script.write("c3", f"k{due}", due, due + 2)
    script.write("c1", "k", 1_460, 1_530)
    side = analyse(script.history)
    assert metric_value(side, "fault-writes-acknowledged") == 1
    assert metric_value(side, "fault-write-p99") == 2
    assert not isinstance(metric_value(side, "fault-client-downtime"), LowerBound)


def test_a_blocked_write_is_unserved_in_the_success_rate_and_in_the_latency():
    script = crash_script()
    for due in (600, 700):
        script.write("c3", f"k{due}", due, due + 2)
    for due in (800, 900):
        script.write(f"c{due}", "k", due, due + 1_000, outcome=FAIL, error="Expired")
    script.write("c1", "k", 1_300, 1_600)
    side = analyse(script.history)
    assert metric_value(side, "fault-writes-acknowledged") == 0.4
    assert isinstance(metric_value(side, "fault-write-p50"), LowerBound)


def test_a_fault_in_which_nothing_is_acknowledged_and_most_is_refused_has_no_latency():
    script = crash_script()
    for due in range(600, 1_300, 100):
        script.write("c3", "k", due, due + 1, outcome=FAIL, error="QuorumUnreachable")
    script.write("c1", "k", 1_400, 1_528)
    side = analyse(script.history)
    assert metric_value(side, "fault-writes-acknowledged") == 0
    assert metric_value(side, "fault-write-p50") is None


def test_a_write_that_is_as_slow_as_all_others_in_the_fault_was_not_blocked():
    script = crash_script()
    for due in range(600, 1_400, 195):
        script.write("c1", f"k{due}", due, due + 150)
    side = analyse(script.history)
    assert metric_value(side, "fault-late-writes") == 0
    assert metric_value(side, "fault-writes-acknowledged") == 1
