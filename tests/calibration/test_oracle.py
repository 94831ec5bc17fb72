"""The figures of simulated runs agree with the state of the simulator."""

import ast
import tomllib
from itertools import dropwhile
from math import inf
from pathlib import Path

import pytest

from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.levels import sample_sizes
from tests.support.oracle import compare, scenarios
from tests.support.oracle.compare import (
    compare_case,
    compare_run,
    compare_seed,
    disagreements,
    observe_scenario,
)
from tests.support.oracle.planted_errors import find_disagreements, load_errors
from tests.support.oracle.scenarios import load_cases, to_toml
from tests.support.oracle.truth import ABSENT, MS, Grade, Truth, duration, greatest

QUICK_CASES = (
    "a Dynamo node crashes",
    "an asynchronous primary is isolated",
    "the leader of Raft crashes",
)
# The full level has this case and all later ones, so that a new case displaces none.
FIRST_CORE_CASE = "a retried write is logged twice"
NEWEST_CASES = list(dropwhile(FIRST_CORE_CASE.__ne__, load_cases()))


@pytest.mark.quick_cases(*QUICK_CASES)
@pytest.mark.core_cases(*QUICK_CASES, FIRST_CORE_CASE, *NEWEST_CASES)
@pytest.mark.parametrize("name", load_cases())
def test_the_figures_of_a_stored_case_are_true(name):
    assert disagreements(compare_case(name)) == []


@pytest.mark.long
@sample_sizes(12, 150)
def test_the_figures_of_drawn_scenarios_are_true(size):
    seeds = range(1, size + 1)
    assert {seed: wrong for seed in seeds if (wrong := disagreements(compare_seed(seed)))} == {}


def scenario(system, settings, faults, *, duration="3500ms", regions=None, **workload):
    side = "leaderless" if system == "dynamo" else "leader"
    workload = {"arrival": {"kind": "open", "rate": "60/s"}, "keys": {"count": 30}, **workload}
    tables = {
        "title": "A known case",
        "question": "Are its figures true?",
        "run": {"side": side, "duration": duration, "warmup": "200ms", "settle": "2s"},
        "cluster": {"nodes": 3, side: system} | ({"regions": regions} if regions else {}),
        side: {system: settings},
        "workload": workload,
        "fault": faults,
    }
    if any(each["kind"] == "replace" for each in faults):
        tables["cluster"]["spares"] = 1
    return to_toml(tables)


def fault(kind, target, at="800ms", length="1500ms"):
    return {"kind": kind, "target": target, "at": at} | ({"for": length} if length else {})


FAILOVER = ("write-outage", "detected", "elected", "redirected", "first-write", "old-leader-back")
NO_REPAIR = {"hints": "off", "anti_entropy": "0s", "versions": "lww"}
# Each case has the metrics that must be exact and above 0, and those that must be lower bounds.
KNOWN_CASES = {
    "failover with few writes": (
        scenario("raft", {}, [fault("kill", "leader")], mix={"get": 0.92, "put": 0.08}),
        ("read-outage", *FAILOVER, "converged", "replication-lag-max"),
        (),
    ),
    "early failover across regions": (
        scenario("raft", {}, [fault("pause", "leader", "500ms")], regions=scenarios.REGIONS[1]),
        ("read-outage", *FAILOVER),
        (),
    ),
    "late hints under load": (
        scenario(
            "dynamo",
            {"hint_delay_min": "700ms", "hint_delay_max": "700ms", "anti_entropy": "0s", "r": 1},
            [fault("kill", "n2", length="600ms")],
            mix={"get": 0.2, "put": 0.8},
        ),
        ("converged", "differing-at-heal", "replication-lag-p99", "detected"),
        (),
    ),
    "no repair but by the final reads": (
        scenario(
            "dynamo", NO_REPAIR, [fault("pause", "n1")], mix={"put": 1.0}, keys={"count": 200}
        ),
        ("differing-at-heal", "differing-at-end", "unreplicated-writes"),
        ("converged", "replication-lag-max"),
    ),
    "the only copy is wiped": (
        scenario(
            "dynamo",
            {"w": 1, "r": 1, "versions": "lww"},
            [fault("partition", "n2"), fault("wipe", "n2", "2s", "500ms")],
            keys={"count": 100},
        ),
        ("lost-writes", "stale-reads", "fault-stale-reads"),
        (),
    ),
    "writes on both sides of a partition": (
        scenario("dynamo", {"w": 1, "r": 1, "versions": "lww"}, [fault("partition", "n3")]),
        ("lww-discarded", "stale-reads", "stale-age-max"),
        (),
    ),
    "siblings of both kinds": (
        scenario("dynamo", {"w": 1, "r": 1, "versions": "dvv"}, [fault("partition", "n3")]),
        ("concurrent-siblings", "blind-siblings", "siblings-left", "sibling-sets"),
        (),
    ),
    "purged tombstones": (
        scenario(
            "dynamo",
            NO_REPAIR | {"purge": "time", "tombstone_grace": "300ms"},
            [fault("kill", "n3")],
            mix={"get": 0.8, "delete": 0.2},
            preload=True,
        ),
        ("deletes-undone", "lost-writes"),
        (),
    ),
    "no quorum": (
        scenario("dynamo", {"w": 3, "r": 1}, [fault("pause", "n1", length="2s")]),
        ("write-outage", "fault-failed", "unserved-writes"),
        (),
    ),
    "a node is replaced": (
        scenario("dynamo", {}, [fault("replace", "n3", length=None)], value_bytes=2000),
        ("member-change",),
        (),
    ),
}


@pytest.mark.long
@pytest.mark.parametrize("name", KNOWN_CASES)
def test_a_figure_is_present_and_true_where_the_run_has_its_cause(name):
    text, exact, bounds = KNOWN_CASES[name]
    comparisons = compare_run(observe_scenario(text))
    assert disagreements(comparisons) == []
    grades = {each.metric: each.grade for each in comparisons if each.value}
    expected = dict.fromkeys(exact, Grade.RIGHT) | dict.fromkeys(bounds, Grade.BOUND)
    assert {metric: grades.get(metric) for metric in expected} == expected


@pytest.mark.long
@pytest.mark.parametrize("system", ["raft", "dynamo"])
def test_the_oracle_does_not_change_the_run(system):
    text = scenario(system, {}, [fault("kill", "n1", length="400ms")], duration="2s")
    observed = observe_scenario(text).history
    plan = read_scenario(tomllib.loads(text), "oracle", "oracle.toml").plan
    assert simulate(plan, Family(observed.family), closely=True).history == observed


def test_the_truth_shares_no_code_with_the_figures():
    forbidden = ("replication.analysis", "replication.checker", "replication.running.runner")
    files = [path for path in Path(compare.__file__).parent.glob("*.py") if path.stem != "compare"]
    imported = set()
    for path in files:
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom):
                imported |= {f"{node.module}.{alias.name}" for alias in node.names}
            elif isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
    assert "replication.running.simulation.execute" in imported
    assert [name for name in imported if name.startswith(forbidden)] == []


@pytest.mark.parametrize(
    ("truth", "value_ms", "is_lower_bound", "grade"),
    [
        (duration(300 * MS, 340 * MS), 344, False, Grade.RIGHT),
        (duration(300 * MS, 340 * MS), 346, False, Grade.WRONG),
        (duration(300 * MS, 340 * MS), 0, False, Grade.WRONG),
        (duration(300 * MS, 340 * MS), None, False, Grade.WRONG),
        (duration(300 * MS, 340 * MS), 100, True, Grade.WRONG),
        (duration(300 * MS, 340 * MS, cut_off_ns=200 * MS), 200, True, Grade.BOUND),
        (duration(300 * MS, 340 * MS, cut_off_ns=200 * MS), 400, True, Grade.WRONG),
        (duration(inf, inf, cut_off_ns=200 * MS), 200, False, Grade.WRONG),
        (ABSENT, 0, False, Grade.WRONG),
        (ABSENT, None, False, Grade.ABSENT),
        (greatest([ABSENT, Truth(MS, MS), Truth(5 * MS, 5 * MS)]), 1, False, Grade.WRONG),
        (
            greatest([Truth(MS, MS), Truth(5 * MS, 5 * MS, may_be_absent=True)]),
            1,
            False,
            Grade.RIGHT,
        ),
    ],
)
def test_a_bound_or_an_absent_figure_is_wrong_unless_the_truth_allows_it(
    truth, value_ms, is_lower_bound, grade
):
    assert truth.grade(None if value_ms is None else value_ms * MS, is_lower_bound) is grade


def test_every_planted_error_applies_to_the_source():
    errors = load_errors().values()
    assert len([error.as_bug().sources() for error in errors]) >= 10
    assert {error.case for error in errors} <= load_cases().keys()


@pytest.mark.long
@pytest.mark.core_cases(
    "a-gap-by-chance-is-an-outage",
    "gaps-below-the-resolution-are-dropped",
    "repairs-by-the-final-reads-count",
)
@pytest.mark.parametrize("name", load_errors())
def test_the_oracle_catches_a_planted_error(name):
    """If a change to a protocol breaks this, `tests.benchmarks.planted_errors` finds a new seed."""
    assert find_disagreements(name, [load_errors()[name].case]) is not None
