"""The catch-up of one node, against faults whose repair is known."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import is_lower_bound, metric_value
from replication.history.files import read_history, write_history
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long

CRASH = {"kind": "kill", "target": "n3", "at": "200ms", "for": "600ms"}
REPLACE = {"kind": "replace", "target": "n3", "at": "800ms"}
SLOW_LINKS = {"kind": "bandwidth", "target": "all", "bandwidth": "60KB/s", "at": "100ms"}
LATE_HINTS = {"anti_entropy": "0s", "hint_delay_min": "1s", "hint_delay_max": "1s"}


def simulated(backend, settings, *faults, spares=0, duration="2s"):
    family = Family.LEADERLESS if backend in ("dynamo", "epaxos") else Family.LEADER
    scenario = {
        "title": "Catch-up",
        "question": "How long does a node take to catch up?",
        "run": {"duration": duration, "warmup": "0s", "settle": "1s"},
        "cluster": {"nodes": 3, "spares": spares, family.value: backend},
        **({family.value: {backend: settings}} if settings else {}),
        "workload": {
            "clients": 4,
            "placement": ["n1", "n2"],
            "mix": {"put": 1.0},
            "keys": {"count": 60, "pick": "uniform"},
            "arrival": {"kind": "open", "rate": "20/s", "spacing": "constant"},
            "value_bytes": 1000,
        },
        "fault": list(faults),
    }
    plan = read_scenario(scenario, "catch-up", "catch-up.toml").plan
    history = simulate(plan, family, closely=True).history
    assert not history.problems
    return history


@pytest.mark.parametrize("backend", ["raft", "dynamo", "primary_backup"])
def test_after_a_crash_alone_the_time_is_the_convergence_time(backend, tmp_path):
    history = simulated(backend, {}, CRASH)
    side = analyse(history)
    assert metric_value(side, "catch-up-time") == metric_value(side, "converged") > 0
    assert side.catch_up.missing_copies[0][1] == metric_value(side, "differing-at-heal")
    # It waited for a connection, which is no limit of the repair.
    assert side.catch_up.limited_by == ""
    assert metric_value(side, "catch-up-sent") > metric_value(side, "catch-up-missed")
    write_history(history, tmp_path)
    assert read_history(tmp_path).node_catch_up == history.node_catch_up


@pytest.mark.parametrize(
    ("settings", "limit", "relaxed"),
    [
        (LATE_HINTS, "hint_delay_max", {"hint_delay_min": "0s", "hint_delay_max": "0s"}),
        (
            {"anti_entropy": "0s", "hint_bytes_per_s": 20_000},
            "hint_bytes_per_s",
            {"hint_bytes_per_s": 0},
        ),
        ({"hints": "off", "anti_entropy": "6s"}, "anti_entropy", {"anti_entropy": "50ms"}),
    ],
)
def test_relaxing_the_named_limit_shortens_the_time(settings, limit, relaxed):
    limited = analyse(simulated("dynamo", settings, CRASH, duration="5s")).catch_up
    assert limited.limited_by == limit
    other = analyse(simulated("dynamo", settings | relaxed, CRASH)).catch_up
    assert other.duration_ns < 2 / 3 * limited.duration_ns


@pytest.mark.parametrize("backend", ["raft", "dynamo"])
def test_a_limit_on_all_links_also_slows_a_replacement(backend):
    unlimited = analyse(simulated(backend, {}, REPLACE, spares=1)).catch_up
    limited = analyse(simulated(backend, {}, REPLACE, SLOW_LINKS, spares=1, duration="4s")).catch_up
    assert (limited.node, limited.link_bytes_per_s, unlimited.link_bytes_per_s) == ("n4", 60_000, 0)
    assert limited.duration_ns > unlimited.duration_ns


@pytest.mark.parametrize(
    ("backend", "settings"), [("raft", {}), ("dynamo", {"transfer_bytes_per_s": 1000})]
)
def test_an_unfinished_replacement_has_no_exact_time(backend, settings):
    links = SLOW_LINKS | {"bandwidth": "10KB/s"}
    history = simulated(backend, settings, REPLACE, links, spares=1, duration="1500ms")
    side = analyse(history)
    assert side.catch_up is None or is_lower_bound(side, "catch-up-time")


def test_a_catch_up_that_outlasts_its_limit_is_a_lower_bound():
    side = analyse(simulated("raft", {}, CRASH, SLOW_LINKS | {"for": "900ms"}))
    assert side.catch_up.start_ns < side.faults[0].healed_ns < side.catch_up.end_ns
    assert is_lower_bound(side, "catch-up-time")


def test_an_unfinished_catch_up_is_a_lower_bound_without_a_mechanism():
    side = analyse(simulated("dynamo", {"anti_entropy": "0s", "hints": "off"}, CRASH))
    assert is_lower_bound(side, "catch-up-time")
    assert metric_value(side, "catch-up-missed") > 0
    assert metric_value(side, "catch-up-sent") is None
    assert side.catch_up.mechanism == side.catch_up.limited_by == ""


@pytest.mark.parametrize(
    ("backend", "faults"),
    [
        ("raft", []),
        ("raft", [CRASH | {"kind": "pause"}]),
        ("raft", [CRASH, CRASH | {"target": "n2", "at": "1300ms", "for": "200ms"}]),
        ("epaxos", [CRASH]),
    ],
)
def test_other_runs_have_no_value(backend, faults):
    assert analyse(simulated(backend, {}, *faults)).catch_up is None
