"""A guarantee follows from the settings and the requested levels, never from a run's outcome."""

from dataclasses import replace

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.history import SeenVersion
from replication.history.record import WRITE_RETRIES
from replication.plan.load import load_scenario
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.charts.grid import Column, Row, value_cells
from replication.running.simulation.execute import simulate
from tests.support.harness.made_results import made_results
from tests.support.histories import REGISTER, SIBLINGS, SWAP, Script
from tests.support.shortcuts import run_checks

LOCAL_READS = replace(REGISTER, fresh=False)
WITHOUT_SESSIONS = replace(REGISTER, idempotent=False)


def counter_history(promises, *, level=None, read=2, strong_read=2, repeats=0, **fields):
    """Return two increments, a read at ``level`` and a strong one, which return these numbers."""
    script = Script(promises=promises, workload="counter", **fields)
    first = script.write("c1", "k", 0, 1, SWAP, value="1", node="n1")
    script.read("c1", "k", 1, 2, seen=[SeenVersion(first, value="1")], consistency="linearizable")
    second = script.write("c1", "k", 2, 3, SWAP, value="2", expected="1", based_on=[first])
    script.history.operations[-1].repeats = repeats
    versions = {1: [SeenVersion(first, value="1")], 2: [SeenVersion(second, value="2")]}
    script.read("c1", "k", 4, 5, seen=versions[read], consistency=level, node="n2")
    script.read("c2", "k", 6, 7, seen=versions[strong_read], consistency="linearizable")
    script.final("k", seen=versions[2], consistency="linearizable")
    return script.history


def guarantees(history):
    return {name: finding.guaranteed for name, finding in run_checks(history).items()}


@pytest.mark.parametrize("outcome", [{"read": 1}, {"strong_read": 1}])
@pytest.mark.parametrize(
    ("promises", "level", "is_linearizable"),
    [
        (REGISTER, None, True),
        (REGISTER, "local", False),
        (LOCAL_READS, None, False),
        (LOCAL_READS, "linearizable", True),
        (replace(SIBLINGS, causal=True), None, False),
    ],
)
def test_a_stale_read_changes_no_guarantee(promises, level, is_linearizable, outcome):
    expected = guarantees(counter_history(promises, level=level))
    assert expected["linearizability"] is is_linearizable
    assert guarantees(counter_history(promises, level=level, **outcome)) == expected


@pytest.mark.parametrize("check", ["linearizability", "counter"])
def test_with_weak_reads_only_a_wrong_strong_read_fails_the_run(check):
    def result(**outcome):
        finding = run_checks(counter_history(REGISTER, level="local", **outcome))[check]
        return finding.verdict, finding.promised

    assert result() == (Verdict.VALID, False)
    assert result(read=1) == (Verdict.VIOLATED, False)
    assert result(strong_read=1) == (Verdict.VIOLATED, True)


def test_a_retry_that_happens_changes_no_guarantee():
    policy = {WRITE_RETRIES: "3"}
    expected = guarantees(counter_history(WITHOUT_SESSIONS, client_policy=policy))
    assert not expected["linearizability"]
    assert (
        guarantees(counter_history(WITHOUT_SESSIONS, client_policy=policy, repeats=1)) == expected
    )
    assert guarantees(counter_history(WITHOUT_SESSIONS))["linearizability"]
    # No write was resent, so nothing excuses this.
    history = counter_history(WITHOUT_SESSIONS, client_policy=policy, read=1)
    assert analyse(history).verdict is Verdict.VIOLATED


@pytest.mark.parametrize(("level", "text"), [(None, "yes"), ("local", "no")])
@pytest.mark.parametrize("outcome", [{}, {"read": 1}, {"strong_read": 1}])
def test_a_table_states_the_guarantee_whatever_its_first_run_saw(level, text, outcome):
    series = made_results([1]).series["e.a"]
    series.runs[0].side.findings = run_checks(counter_history(REGISTER, level=level, **outcome))
    row = Row("", [series])
    [cell] = value_cells([Column("", "linearizability", "guarantee")], row, [row])
    assert cell.value.text == text


@pytest.mark.long
def test_local_reads_that_happen_to_be_fresh_are_not_guaranteed_to_be():
    overrides = ["leader.raft.default_read=local", "run.duration=1500ms", "rate=10/s", "fault=[]"]
    plan = load_scenario("leader-crash", overrides).plan
    findings = run_checks(simulate(plan, Family.LEADER).history)
    for finding in findings["linearizability"], findings["freshness"]:
        assert finding.verdict is Verdict.VALID
        assert (finding.promised, finding.guaranteed) == (False, False)


@pytest.mark.parametrize("is_durable", [False, True])
def test_compare_and_set_keeps_increments_only_in_a_durable_store(is_durable):
    history = counter_history(replace(REGISTER, durable=is_durable), read=1)
    finding = run_checks(history)["counter"]
    assert (finding.verdict, finding.promised) == (Verdict.VIOLATED, is_durable)


@pytest.mark.parametrize(
    ("get", "put", "is_guaranteed"),
    [
        ("quorum", "quorum", True),
        ("local-quorum", "each-quorum", True),
        ("local-quorum", "local-quorum", False),
    ],
)
@pytest.mark.long
def test_regional_quorums_guarantee_fresh_reads_only_within_a_region(get, put, is_guaranteed):
    tables = {
        "run": {"side": "leaderless", "duration": "600ms", "warmup": "100ms"},
        "cluster": {"nodes": 6, "regions": ["Frankfurt", "Dublin"]},
        "leaderless": {"dynamo": {"per_region": True, "versions": "lww", "anti_entropy": "0s"}},
        "workload": {
            "arrival": {"kind": "open", "rate": "40/s"},
            "consistency": {"leaderless": {"get": get, "put": put}},
        },
    }
    plan = read_scenario(tables, "regions", "regions.toml").plan
    side = analyse(simulate(plan, Family.LEADERLESS).history)
    finding = side.findings["freshness"]
    assert (finding.guaranteed, not finding.weaker_guarantee) == (is_guaranteed, is_guaranteed)
    # The weaker guarantee is the only one of this cluster, and is enough for a verdict.
    assert side.verdict is Verdict.VALID
