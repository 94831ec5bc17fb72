"""Without an answer template, a headline has one figure, and gives it for every system."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.headline.compose import build_headline
from replication.analysis.headline.figure import choose_figure
from replication.analysis.metrics.lookup import combine_seeds, metric_value
from replication.history import Outcome
from replication.report.documents.model import plain_text
from replication.report.documents.series import Series
from replication.report.pages.compared_metrics import harm_metrics
from replication.report.pages.notes import collect_notes
from replication.report.pages.rows import headline_rows
from tests.support.histories import Script
from tests.support.own_scenarios import simulate_text

TWO_FAULTS = (500, 1_000), (1_500, 2_000)


def side(title="A", faults=TWO_FAULTS, failing=(), slow=(), outage_ms=0):
    """Return a system with a write every 10 ms; those due at the given times fail or take 8 ms."""
    script = Script(register=False, load_ms=2_500)
    for start, end in faults:
        script.fault("delay", ["n1"], start, end)
    for due in range(0, 2_500, 10):
        outcome = Outcome.FAIL if due in failing else Outcome.OK
        script.write("c1", f"k{due}", due, due + (8 if due in slow else 1), outcome=outcome)
    findings = replace(analyse(script.history), title=title)
    findings.availability["writes"].longest_outage_ns = outage_ms * 1_000_000
    return findings


def figures(*sides, measures=()):
    metric = choose_figure(sides, measures)
    return [metric_value(each, metric.path) for each in sides]


def test_an_outage_comes_before_failures_slowdowns_and_lost_updates():
    first, second = side(outage_ms=465), side("B", failing=[600], slow=range(500, 1_000))
    first.conflicts.lost_update_count = 3
    headline = build_headline("", {"leader": first, "leaderless": second})
    assert headline == "Longest write outage: A 465 ms, B none."


def test_failures_are_those_of_one_fault_for_both_systems():
    sides = {"a": side(failing=[600, 1_600, 1_700, 1_800]), "b": side("B", failing=[600, 700])}
    assert build_headline("", sides) == "Failed writes during fault 2: A 3 of 50, B 0 of 50."


@pytest.mark.parametrize("slow", [range(500, 1_000), range(2_000, 2_500)], ids=["during", "after"])
def test_a_slowdown_in_one_phase_is_not_averaged_away(slow):
    assert figures(side(), side(slow=slow)) == [1, 8]


def test_a_phase_with_few_requests_does_not_give_the_median():
    assert figures(side(faults=[(500, 530)], slow=range(500, 530))) == [1]


def test_lost_updates_are_the_figure_of_a_run_without_faults():
    first, second = side(faults=()), side(faults=())
    first.conflicts.lost_update_count, second.conflicts.lost_update_count = 0, 12
    assert figures(first, second) == [0, 12]


def test_a_requested_metric_does_not_pool_faults_in_the_headline_and_says_so_in_the_table():
    name, failing = "fault-writes-acknowledged", side(failing=range(1_600, 1_800, 20))
    assert figures(failing, side(), measures=[name]) == [0.8, 1]
    rows = [row for row in headline_rows([Series.of([failing])], [name]) if row.name == name]
    assert [plain_text(row.cells[0]) for row in rows] == ["90.0 %", "100 %", "80.0 %"]
    assert "all faults" in rows[0].label


def test_an_outage_with_one_seed_is_not_hidden_by_the_median():
    runs = [side(), side(outage_ms=310), side()]
    assert "(310 ms in 1 of 3 runs)" in build_headline("", {"leader": combine_seeds(runs)})
    [row, *_] = headline_rows([Series.of(runs)], [])
    assert "310 ms" in plain_text([span for span in row.cells[0] if span.style != "note"])


def test_a_median_that_a_fault_doubled_has_a_row():
    assert harm_metrics([side()]) == []
    assert harm_metrics([side(), side(slow=range(500, 2_000))]) == ["fault-write-p50"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("target", "fencing", "kinds"),
    [
        ('["n2", "n3"]', "true", {"lease-expired"}),
        ('["n2", "n3"]', "false", set()),
        ('"n2"', "true", set()),
        ('"leader"', "true", {"manual-failover"}),
    ],
)
def test_an_outage_of_a_primary_is_explained_by_its_own_cause(tmp_path, target, fencing, kinds):
    text = f"""
run = {{ duration = "2500ms", warmup = "0s", side = "leader" }}
cluster = {{ nodes = 3, leader = "primary_backup" }}
leader.primary_backup = {{ mode = "async", failover = "manual", fencing = {fencing} }}
workload = {{ arrival = {{ kind = "open", rate = "20/s" }} }}
fault = [{{ kind = "kill", at = "500ms", for = "1s", target = {target} }}]
"""
    notes = collect_notes(simulate_text(tmp_path, text))
    assert {note.kind for note in notes} & {"lease-expired", "manual-failover"} == kinds
