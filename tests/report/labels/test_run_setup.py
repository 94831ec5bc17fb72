"""The setup names the clients' behaviour, the source of a run, and what its variants change."""

from dataclasses import replace

import pytest

from replication.history.outline import Outline
from replication.history.schedule import ScheduledFault
from replication.report.labels.run_setup import setup_facts
from tests.support.findings_sample import leader_crash
from tests.support.reports import setup_of

SECOND = 1_000_000_000
OUTLINE = Outline(
    ["5 nodes"],
    ["100 operations/s", "timeout 1 s"],
    "use only their own node",
    {"leader": ["election timeout 300-600 ms"], "leaderless": ["N=3", "strict"]},
)


def run_with(name="demo", seed=1, *, simulated=True, **changes):
    run = replace(leader_crash(), name=name, seed=seed, outline=replace(OUTLINE, **changes))
    for side in run.sides.values():
        side.simulated = simulated
        side.schedule = [ScheduledFault(1, "leader killed", 4 * SECOND, 8 * SECOND, 1)]
    return run


def entries(*runs):
    return [("  " * label.indent + label.text, text) for label, text in setup_facts(runs).entries]


def test_a_run_has_its_cluster_its_clients_and_its_systems():
    assert entries(run_with()) == [
        ("Cluster", "5 nodes, simulated with seed 1"),
        ("Clients", "100 operations/s, timeout 1 s; they use only their own node"),
        ("Raft", "election timeout 300-600 ms"),
        ("Dynamo-style", "N=3, strict"),
    ]
    assert setup_of(run_with())["Faults"] == "leader killed at 4 s for 4 s"


def test_each_variant_has_only_what_it_changes_and_each_system_is_listed_once():
    sloppy = OUTLINE.systems | {"leaderless": ["N=3", "sloppy"]}
    runs = run_with("demo:a"), run_with("demo:b", cluster=["3 nodes"], systems=sloppy)
    assert entries(*runs) == [
        ("Cluster", "simulated with seed 1"),
        ("Clients", "100 operations/s, timeout 1 s; they use only their own node"),
        ("Raft", "election timeout 300-600 ms"),
        ("  a", "5 nodes"),
        ("  b", "3 nodes"),
        ("Dynamo-style", "N=3"),
        ("  a", "strict, 5 nodes"),
        ("  b", "sloppy, 3 nodes"),
    ]


def test_the_variants_of_a_sweep_are_named_with_their_setting():
    runs = []
    for w in (1, 3):
        systems = OUTLINE.systems | {"leaderless": [f"N=3 R=2 W={w}"]}
        runs.append(run_with(f"demo:w={w}", systems=systems))
    assert entries(*runs)[-2:] == [("  w=1", "N=3 R=2 W=1"), ("  w=3", "N=3 R=2 W=3")]


def test_clients_that_behave_differently_are_described_for_each_variant():
    setup = setup_of(run_with("demo:a"), run_with("demo:b", routing="keep using every node"))
    assert setup["Clients"] == "100 operations/s, timeout 1 s"
    assert setup["a"] == "clients use only their own node"
    assert setup["b"] == "clients keep using every node"


@pytest.mark.parametrize(
    ("seeds", "text"),
    [
        ([3, 4], "seeds 3 and 4"),
        ([1, 2, 3], "seeds 1 to 3"),
        ([1, 2, 9], "seeds 1, 2 and 9"),
        ([1, 3, 5, 7, 9], "5 seeds"),
    ],
)
def test_only_consecutive_seeds_are_a_range(seeds, text):
    runs = [run_with(seed=seed) for seed in seeds]
    assert setup_of(*runs)["Cluster"] == f"5 nodes, simulated with {text}"


def test_a_measured_run_is_not_called_simulated():
    run = run_with(simulated=False)
    assert setup_of(run)["Cluster"] == "5 nodes, measured on real processes with seed 1"
    run.sides["leader"].simulated = True
    assert "partly simulated and partly measured" in setup_of(run)["Cluster"]
