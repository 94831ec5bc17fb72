"""Saving time changes no verdict and no count of lost data.

Each seed draws a scenario, of which about half lose data. The reference has every check, and lists
and compares every key at each poll of the wait for convergence. To try other seeds:

    SELECTION_SEEDS=1001-1200 uv run pytest -m "" -s tests/analysis/test_check_selection.py
"""

import os
from math import inf
from random import Random

import pytest

from leaderless.dynamo import replica
from replication.analysis.analyse import analyse, analyse_run
from replication.analysis.check_selection import NOT_CHECKED
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.sections.checks import verdict_tables
from replication.report.storage.run_file import make_header
from replication.running.runner import convergence
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long
FIRST, LAST = map(int, os.environ.get("SELECTION_SEEDS", "1-8").split("-"))
LOSSES = [name for name in WRONG_DATA if name.startswith("lost-")]
SLOW_REPAIR = {"hints": "off", "anti_entropy": "2s"}
SYSTEMS = [
    ("leader", "raft", {}),
    ("leader", "primary_backup", {"mode": "async"}),
    ("leader", "multi_leader", {"versions": "lww"}),
    ("leader", "multi_leader", {"versions": "dvv"}),
    ("leaderless", "dynamo", {}),
    ("leaderless", "dynamo", {"versions": "lww", **SLOW_REPAIR}),
    ("leaderless", "dynamo", {"versions": "lww", "w": 1, "r": 1}),
    ("leaderless", "dynamo", {"versions": "lww", "w": 1, "r": 1, **SLOW_REPAIR}),
    ("leaderless", "dynamo", {"w": 1, "r": 1, **SLOW_REPAIR}),
    ("leaderless", "like:cassandra", {}),
]
WORKLOADS = [{}, {"read_before_write": True}, {"read_before_write": True}, {"kind": "set"}]


def plan_of(side, system, settings, workload, fault, seed=1, expect=()):
    tables = {
        "run": {"side": side, "duration": "2s", "warmup": "100ms"},
        "cluster": {"nodes": 3, side: system},
        **({side: {system: settings}} if settings else {}),
        "workload": {"arrival": {"kind": "open", "rate": "80/s"}, "keys": {"count": 9}, **workload},
        "fault": [{"at": "400ms", "for": "1500ms", "target": "n1", **fault}],
        "expect": [*expect],
    }
    return make_plan(read_scenario(tables, "drawn", "drawn"), seed)


def draw_plan(seed):
    rng = Random(seed)
    side, system, settings = SYSTEMS[seed % len(SYSTEMS)]
    workload = {**rng.choice(WORKLOADS), "keys": {"count": rng.choice([2, 6, 40])}}
    fault = {"kind": rng.choice(["partition"] * 4 + ["kill", "pause"])}
    return plan_of(side, system, settings, workload, fault, seed), Family(side)


def results_of(side):
    """Return all that a report reads. The type of a count shows whether it is only a bound."""
    verdicts = {name: each.verdict for name, each in side.findings.items() if each.promised}
    counts = {name: metric_value(side, name) for name in WRONG_DATA}
    exact_counts = {name: (type(count), count) for name, count in counts.items()}
    return side.verdict, verdicts, exact_counts, side.conflicts, side.guarantees, side.convergence


def test_verdicts_and_lost_data_equal_those_with_every_check_and_the_whole_wait(monkeypatch):
    losing = skipping = long_waits = 0
    for seed in range(FIRST, LAST + 1):
        plan, family = draw_plan(seed)
        with monkeypatch.context() as patched:
            patched.setattr(convergence, "_FULL_COMPARISONS_MAX", inf)
            patched.setattr(replica, "SMALL_STORE_KEYS_MAX", -1)
            reference = simulate(plan, family, closely=True).history
        history = simulate(plan, family, closely=True).history
        assert history == reference, seed
        full, reduced = analyse(reference), analyse(history, wanted=())
        assert results_of(reduced) == results_of(full), seed
        assert {*reduced.findings, *reduced.unchecked} >= {*full.findings}, seed

        # A run that samples a timer has the same requests, and claims no harm that there was not.
        if plan.workload.update is None:
            sample = simulate(plan, family, invariants=False, load_only=True).history
            assert sample.operations == history.operations[: len(sample.operations)], seed
            sampled = analyse(sample, wanted=())
            assert sampled.verdict in (Verdict.UNKNOWN, full.verdict), seed
            for name in WRONG_DATA:
                assert (metric_value(sampled, name) or 0) <= (metric_value(full, name) or 0), seed

        losing += any(metric_value(full, name) for name in LOSSES)
        skipping += bool(reduced.unchecked)
        long_waits += sum(each.time_ns >= history.heal_ns for each in history.samples) > 6
    print(f"{losing} lost data, {skipping} skipped checks, and {long_waits} converged slowly")
    assert 0 < losing <= LAST - FIRST
    assert skipping
    assert long_waits


@pytest.mark.parametrize(
    ("wanted", "expect", "is_checked"),
    [
        (["write-p99", "durability"], [], False),
        (["causal"], [], True),
        (["time-travels"], [], True),
        ([], [{"check": "causal"}], True),
    ],
)
def test_a_check_runs_when_it_is_asked_for_and_otherwise_says_so(wanted, expect, is_checked):
    plan = plan_of("leaderless", "dynamo", {}, {}, {"kind": "kill"}, expect=expect)
    histories = {"leaderless": simulate(plan, Family.LEADERLESS).history}
    run = analyse_run(make_header(plan, {}, None, "simulate"), histories, wanted=wanted)
    [side] = run.sides.values()
    assert ("causal" in side.findings, "causal" in side.unchecked) == (is_checked, not is_checked)
    assert (metric_value(side, "time-travels") is not None) == is_checked
    cells = dict(next(verdict_tables(run)).rows)
    assert (cells["Causally consistent"] == NOT_CHECKED) == (not is_checked)
