"""Controls for systems that don't report what they store. The history alone gives each answer."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse, analyse_run
from replication.analysis.metrics.lookup import metric_value
from replication.history import Outcome, Phase
from replication.plan.quantity import LowerBound
from replication.plan.scenario import read_scenario
from replication.report.notes.scope import scope_warnings
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from tests.support import reports
from tests.support.levels import sample_sizes
from tests.support.oracle.compare import (
    FORGETFUL,
    compare_losses_from_reads,
    disagreements,
    histories_without_reports,
    observe_scenario,
)
from tests.support.oracle.loss_scenarios import draw_loss_scenario
from tests.support.oracle.scenarios import to_toml

COUNTS = "lost-writes", "lost-updates", "unexplained-losses"
BLIND = {"mix": {"put": 1.0}}
UPDATES = {"mix": {"put": 1.0}, "read_before_write": True}
LIST = {"kind": "append", "mix": {"add": 1.0}, "update": {"leader": "put", "leaderless": "put"}}


def fault(kind, target, at="1s", length="300ms"):
    return {"kind": kind, "target": target, "at": at, "for": length}


def make_plan(workload, faults, *, system=None, rate="40/s", think=None, duration="2s", **tables):
    side = "leader" if system else "leaderless"
    arrival = {"kind": "open", "rate": rate} | ({"think": think} if think else {})
    tables |= {
        "run": {"side": side, "duration": duration, "warmup": "200ms", "settle": "1s"},
        "cluster": {"nodes": 3, side: system or "tests.support.faulty.forgetful:backend"},
        "workload": {"arrival": arrival, "keys": {"count": 3}} | workload,
        "fault": faults,
    }
    return read_scenario(tables, "control", "control.toml").plan


def run(*arguments, **options):
    plan = make_plan(*arguments, **options)
    (family,) = plan.families
    history = replace(simulate(plan, family).history, version_graph=None)
    findings = analyse_run(make_header(plan, {}, None, "simulate"), {family.value: history})
    return findings, findings.sides[family.value], history


def acknowledged(history):
    return [op for op in history.operations if op.kind.is_write and op.outcome is Outcome.OK]


def count_writes_before_the_fault(history):
    return sum(op.complete_ns < history.faults[0].injected_ns for op in acknowledged(history))


def count_missing_elements(history):
    finals = [seen for op in history.operations if op.phase is Phase.FINAL for seen in op.seen]
    kept = {element for version in finals for element in version.value.split(",")}
    return sum(write.value.split(",")[-1] not in kept for write in acknowledged(history))


def test_erasing_all_disks_loses_every_earlier_write_although_no_read_shows_it():
    findings, side, history = run(BLIND, [fault("wipe", "all")], expect=[{"check": "durability"}])
    assert metric_value(side, "lost-writes") == count_writes_before_the_fault(history) > 20
    assert metric_value(side, "unexplained-losses") is None
    assert findings.verdict == "violated"
    assert "Forgetful had a fault beyond what it tolerates" in reports.terminal(findings, width=200)


def test_clients_are_not_blamed_when_all_nodes_restart_empty():
    expectations = [{"check": "durability"}, {"measure": "lost-writes", "equals": 0}]
    findings, side, history = run(UPDATES, [fault("kill", "all")], expect=expectations)
    lost_writes, lost_updates, unexplained = (metric_value(side, name) for name in COUNTS)
    assert (lost_writes, unexplained) == (0, count_writes_before_the_fault(history))
    assert lost_updates < unexplained
    assert [result.verdict for result in findings.expectations] == ["unknown", "unknown"]


def test_reads_of_every_node_prove_that_a_restart_lost_a_write():
    workload = {"mix": {"get": 0.8, "put": 0.2}, "keys": {"count": 8, "pick": "uniform"}}
    _, side, history = run(workload, [fault("kill", "all")], rate="100/s", duration="3s")
    assert 0 < metric_value(side, "lost-writes") <= count_writes_before_the_fault(history)
    assert side.findings["durability"].verdict == "violated"


DURABLE = [{"check": "durability"}, {"measure": "lost-writes", "equals": 0}]
UNIQUE = {"keys": {"pick": "unique"}}


def test_a_store_that_forgot_everything_does_not_pass_because_its_keys_were_written_again():
    findings, _, _ = run(BLIND, [fault("kill", "all")], expect=DURABLE)
    assert [result.verdict for result in findings.expectations] == ["unknown", "unknown"]


def test_a_hidden_loss_does_not_refute_the_expectation_of_a_loss():
    expect = [{"measure": "lost-writes", "above": 0}]
    assert run(BLIND, [fault("kill", "all")], expect=expect)[0].verdict == "unknown"


def test_unique_keys_show_every_lost_write():
    findings, side, history = run(BLIND | UNIQUE, [fault("kill", "all")], expect=DURABLE)
    lost = metric_value(side, "lost-writes")
    assert lost == count_writes_before_the_fault(history)
    assert not isinstance(lost, LowerBound)
    assert [result.verdict for result in findings.expectations] == ["violated", "violated"]


@pytest.mark.parametrize(
    ("workload", "faults", "verdict"),
    [
        (BLIND, [], "valid"),
        (BLIND, [fault("kill", "leader")], "unknown"),
        (BLIND | UNIQUE, [fault("kill", "leader")], "valid"),
        (UPDATES, [fault("kill", "leader")], "valid"),
    ],
)
def test_a_correct_store_passes_if_its_workload_can_hide_no_loss(workload, faults, verdict):
    findings, _, _ = run(workload, faults, system="raft", expect=DURABLE)
    assert [result.verdict for result in findings.expectations] == [verdict, verdict]


def test_the_reports_of_the_nodes_decide_what_the_reads_cannot():
    plan = make_plan(BLIND, [fault("kill", "leader")], system="raft")
    side = analyse(simulate(plan, plan.families[0]).history)
    assert side.findings["durability"].verdict == "valid"


def test_reads_of_unique_keys_show_stale_reads():
    workload = {"mix": {"get": 0.5, "put": 0.5}} | UNIQUE
    _, side, _ = run(workload, [fault("partition", "n1", length="800ms")], rate="100/s")
    assert metric_value(side, "stale-reads") > 3
    assert side.findings["linearizability"].verdict == "violated"


def test_a_lower_bound_of_zero_is_not_called_no_loss():
    findings, side, _ = run(BLIND, [fault("kill", "all")], measures=["lost-writes"])
    assert metric_value(side, "lost-writes") == 0
    (warning,) = scope_warnings([findings])
    assert warning.text.startswith("Forgetful may have had lost writes")


@pytest.mark.long
@pytest.mark.parametrize("system", ["like:redis-sentinel", "raft"])
@pytest.mark.parametrize("kind", ["pause", "kill"])
def test_the_fault_of_a_follower_hides_no_lost_update(system, kind):
    _, side, history = run(
        LIST, [fault(kind, "follower", at="1500ms")], system=system, think="50ms"
    )
    missing = count_missing_elements(history)
    assert missing > 3
    assert [metric_value(side, name) for name in COUNTS] == [0, missing, 0]
    assert side.findings["durability"].verdict == "valid"


@pytest.mark.long
@pytest.mark.parametrize("system", ["primary_backup", "raft"])
def test_the_counts_add_up_to_the_missing_elements_if_the_leader_is_isolated(system):
    faults = [fault("partition", "leader", length="1500ms")]
    settings = {"mode": "async", "fencing": False} if system == "primary_backup" else {}
    options = {"think": "50ms", "duration": "3500ms", "leader": {system: settings}}
    _, side, history = run(LIST, faults, system=system, **options)
    lost_writes, lost_updates, unexplained = (metric_value(side, name) for name in COUNTS)
    assert lost_writes + lost_updates + unexplained == count_missing_elements(history)
    assert lost_updates > 3
    assert side.findings["durability"].verdict == ("violated" if settings else "valid")


@pytest.mark.long
@sample_sizes(8, 100)
def test_the_losses_of_drawn_scenarios_are_true_without_the_reports_of_nodes(size):
    comparisons = []
    for seed in range(5001, 5001 + size):
        observed = observe_scenario(to_toml(draw_loss_scenario(seed)))
        for variant, history in histories_without_reports(observed).items():
            own = compare_losses_from_reads(observed, analyse(history), variant)
            assert disagreements(own) == [], seed
            comparisons += own
    assert any(each.metric == f"all-losses ({FORGETFUL})" and each.value for each in comparisons)
