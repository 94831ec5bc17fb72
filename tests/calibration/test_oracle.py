"""The figures of simulated runs agree with the state of the simulator."""

import ast
import tomllib
from math import inf
from pathlib import Path

import pytest

from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate
from tests.support.levels import sample_sizes
from tests.support.oracle import compare, scenarios
from tests.support.oracle.compare import compare_run, compare_seed, disagreements, observe_scenario
from tests.support.oracle.planted_errors import find_disagreements, load_errors
from tests.support.oracle.scenarios import draw_scenario, to_toml
from tests.support.oracle.truth import ABSENT, MS, Grade, Truth, duration, greatest

# A Dynamo node crashes, an asynchronous primary is isolated, and the leader of Raft crashes.
QUICK_SEEDS = (183, 223, 274)


@pytest.mark.parametrize("seed", QUICK_SEEDS)
def test_the_figures_of_a_few_scenarios_are_true(seed):
    assert disagreements(compare_seed(seed)) == []


@pytest.mark.long
@sample_sizes(24, 150)
def test_the_figures_of_drawn_scenarios_are_true(size):
    seeds = range(1, size + 1)
    assert {seed: wrong for seed in seeds if (wrong := disagreements(compare_seed(seed)))} == {}


@pytest.mark.long
@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(83, id="a request is in flight to another region at a restart"),
        pytest.param(1075, id="a fault slows some of a node's requests down"),
        pytest.param(170, id="requests wait while an isolated primary serves its side"),
        pytest.param(277, id="two faults take the majority for a moment"),
        pytest.param(2033, id="clients leave a paused node when it resumes"),
        pytest.param(2045, id="leaders purge a key before one of them crashes"),
        pytest.param(2328, id="a deposed leader has the longest log"),
        pytest.param(2498, id="a leader is deposed just after a partition heals"),
        pytest.param(115, id="siblings from both sides of a partition meet"),
        pytest.param(276, id="a value returns after its key was purged twice"),
        pytest.param(2495, id="a value returns that a purged delete had outranked unseen"),
        pytest.param(231, id="an older sibling arrives after a purge"),
        pytest.param(7166, id="the only slow requests are due just before the healing"),
        pytest.param(1017, id="a purged delete outranks a later one"),
        pytest.param(1372, id="a write reaches the new replica before the ring changes"),
        pytest.param(9028, id="a delete follows a read that failed"),
        pytest.param(9101, id="a polled replica has a slow disk"),
        pytest.param(9107, id="a deleted value returns as a sibling of later deletes"),
        pytest.param(9452, id="a request bypasses a crashed node just after its restart"),
        pytest.param(10090, id="equal replicas have different version vectors"),
        pytest.param(10148, id="a node joins during a failover"),
        pytest.param(10215, id="the only write is rolled back"),
        pytest.param(10228, id="the old primary follows the new one before it serves"),
        pytest.param(10808, id="the election comes after the load"),
        pytest.param(11098, id="the only write of a failover is due after the election"),
        pytest.param(11251, id="a write takes effect long after its timeout"),
        pytest.param(11292, id="the undone delete was not acknowledged"),
        pytest.param(11803, id="a second fault takes the majority before the election"),
        pytest.param(12443, id="a truncated entry is followed by two elections"),
        pytest.param(12792, id="a new value has a lower timestamp than a purged delete"),
        pytest.param(12880, id="a fallback node is wiped after its handoff"),
        pytest.param(12905, id="a region reads only during the fault"),
        pytest.param(13172, id="a request bypasses an isolated node just after the healing"),
        pytest.param(13283, id="a request waits for a crashed node that is also isolated"),
        pytest.param(20109, id="a region's only acknowledged write waited for the healing"),
        pytest.param(30277, id="a key has the most siblings within a batch"),
        pytest.param(30324, id="a restarted node replays its log up to a delete"),
        pytest.param(30327, id="the winner of a conflict is wiped"),
        pytest.param(30792, id="a standby suspects a primary that lost its majority"),
        pytest.param(40425, id="an isolated client tries a node of the majority"),
        pytest.param(40980, id="a slow write waits 46 ms for a paused node"),
        pytest.param(50399, id="a put lies between two deletes of a value that returns"),
        pytest.param(61019, id="the only write with a normal latency ends after the pause"),
        pytest.param(674195813, id="reads wait long after a loss of the quorum for 36 ms"),
    ],
)
def test_the_figures_of_a_rare_case_are_true(seed):
    assert disagreements(compare_seed(seed)) == []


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
    forbidden = ("replication.analysis", "replication.checker", "replication.runner")
    files = [path for path in Path(compare.__file__).parent.glob("*.py") if path.stem != "compare"]
    imported = set()
    for path in files:
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, ast.ImportFrom):
                imported |= {f"{node.module}.{alias.name}" for alias in node.names}
            elif isinstance(node, ast.Import):
                imported |= {alias.name for alias in node.names}
    assert "replication.simulation.execute" in imported
    assert [name for name in imported if name.startswith(forbidden)] == []


def test_drawn_scenarios_are_valid_and_cover_every_protocol_and_fault():
    drawn = [draw_scenario(seed) for seed in range(1, 61)]
    plans = [read_scenario(tomllib.loads(to_toml(t)), "drawn", "drawn.toml").plan for t in drawn]
    protocols = {tables["cluster"][tables["run"]["side"]] for tables in drawn}
    assert protocols == scenarios.PROTOCOL_WEIGHTS.keys()
    assert {len(plan.faults) for plan in plans} == {0, 1, 2}
    kinds = {each["kind"] for tables in drawn for each in tables["fault"]}
    assert kinds >= {*scenarios.FAULT_WEIGHTS, "wipe", "join", "replace"}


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


@pytest.mark.long
@pytest.mark.core_cases("gaps-below-the-resolution-are-dropped", "repairs-by-the-final-reads-count")
@pytest.mark.parametrize("name", load_errors())
def test_the_oracle_catches_a_planted_error(name):
    """If a change to a protocol breaks this, `tests.benchmarks.planted_errors` finds a new seed."""
    seed = load_errors()[name].seed
    assert disagreements(compare_seed(seed)) == []
    assert find_disagreements(name, [seed]) is not None
