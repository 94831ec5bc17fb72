"""A fault that begins in the warm-up neither passes nor fails an expectation by chance."""

from functools import cache

import pytest

from replication.analysis.analyse import analyse_run
from replication.checker.findings import Verdict
from replication.lab.checking.diagnosis import diagnose_history
from replication.lab.definition.catalogue import Part
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.labels.phase_names import phase_heading
from replication.report.notes.collect import variant_notes
from replication.report.storage.run_file import make_header
from replication.running.simulation.execute import simulate
from replication.wording.notes import FAULT_IN_WARM_UP
from tests.support.harness.load_slices import sliced_plan

pytestmark = pytest.mark.long

EARLY_PAUSE = {"kind": "pause", "target": "leader", "at": "100ms", "until": "1200ms"}
LATE_DELAY = {"kind": "delay", "target": "n1", "delay": "1ms", "at": "1500ms", "for": "300ms"}


def make_plan(*faults, expect=(), run=(("warmup", "1s"),)):
    tables = {
        "run": {"side": "leader", "duration": "2s", **dict(run)},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "200/s"}},
        "fault": [*faults],
        "expect": [{"side": "leader", **each} for each in expect],
    }
    return read_scenario(tables, "early", "early.toml").plan


@cache
def early_history():
    return simulate(make_plan(EARLY_PAUSE, LATE_DELAY), Family.LEADER).history


def findings(plan, history):
    return analyse_run(make_header(plan, {}, None, "simulate"), {"leader": history})


def has_warning(notes):
    return any(note.kind == FAULT_IN_WARM_UP and note.is_warning for note in notes)


@pytest.mark.parametrize(
    ("expectation", "verdict"),
    [
        ({"measure": "write-outage", "below": "200ms"}, Verdict.UNKNOWN),
        ({"measure": "write-outage", "above": "200ms"}, Verdict.UNKNOWN),
        ({"measure": "unserved-writes", "below": 50}, Verdict.UNKNOWN),
        ({"measure": "writes-acknowledged", "above": 0.5}, Verdict.UNKNOWN),
        ({"measure": "fault1-write-p50", "below": "1s"}, Verdict.UNKNOWN),
        # The measured requests alone decide these.
        ({"measure": "write-max", "below": "100us"}, Verdict.VIOLATED),
        ({"measure": "write-max", "above": "100us"}, Verdict.VALID),
        ({"measure": "throughput", "above": 1000}, Verdict.VIOLATED),
        # The warm-up hides no part of these.
        ({"measure": "fault2-write-p50", "below": "1s"}, Verdict.VALID),
        ({"measure": "elected", "below": "1s"}, Verdict.VALID),
        ({"measure": "lost-writes", "equals": 0}, Verdict.VALID),
        ({"check": "linearizability"}, Verdict.VALID),
    ],
)
def test_an_expectation_on_its_cost_is_unknown_unless_measured_harm_decides(expectation, verdict):
    run = findings(make_plan(EARLY_PAUSE, LATE_DELAY, expect=[expectation]), early_history())
    (result,) = run.expectations
    assert (result.verdict, run.verdict) == (verdict, verdict)
    assert ("run.warmup" in result.observed) is (verdict is Verdict.UNKNOWN)


def test_a_lab_grades_such_a_run_by_its_measured_requests():
    plan = make_plan(
        EARLY_PAUSE, LATE_DELAY, expect=[{"measure": "write-outage", "below": "200ms"}]
    )
    assert diagnose_history(plan, Part("failover", 1), "leader", early_history(), ()) is None


def test_the_heading_of_its_phase_has_its_true_start():
    run = findings(make_plan(EARLY_PAUSE, LATE_DELAY), early_history())
    phases = run.sides["leader"].phases
    early, late = (phase_heading([run], phase, phases) for phase in phases if phase.has_fault)
    assert early.startswith("Fault 1, 0.1 to 1.2 s, measured from 1 s:")
    assert late.startswith("Fault 2, 1.5 to 1.8 s:")
    assert has_warning(variant_notes([run]))


@pytest.mark.parametrize(
    ("fault", "is_early"),
    [
        (EARLY_PAUSE, True),
        ({"kind": "restart", "target": "leader", "at": "999ms"}, True),
        ({"kind": "restart", "target": "leader", "at": "1s"}, False),
    ],
)
def test_the_plan_warns_before_the_run(fault, is_early):
    assert has_warning(make_plan(fault).notes) is is_early


def test_a_load_in_slices_begins_its_faults_early_on_purpose():
    plan = sliced_plan(fault=[{"kind": "delay", "target": "n1", "delay": "1ms", "at": "0s"}])
    assert not has_warning(plan.notes)


@pytest.mark.parametrize(
    ("faults", "warmup_ms"),
    [
        ([LATE_DELAY, EARLY_PAUSE], 100),
        ([LATE_DELAY], 1000),
        ([{"kind": "transfer", "target": "n1", "at": "200ms"}, LATE_DELAY], 1000),
    ],
)
def test_the_default_warm_up_hides_no_fault(faults, warmup_ms):
    plan = make_plan(*faults, run={})
    assert plan.timing.warmup_ns == warmup_ms * 1_000_000
    assert not has_warning(plan.notes)
