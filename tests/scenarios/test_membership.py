"""Scenarios of membership, repair and compare-and-set: the anomaly appears, and its remedy works.

One seed of each here; twenty were tried when they were written.
"""

import pytest

from replication.analysis.analyse import analyse, known_checks
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.metrics.lookup import measure_problem, metric_value
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate


def side_of(name: str, *overrides: str) -> SideFindings:
    scenario = load_scenario(
        name,
        overrides,
        known_checks=known_checks(),
        measure_problem=measure_problem,
    )
    simulated = simulate(make_plan(scenario), Family.LEADERLESS)
    assert simulated.broken is None, simulated.broken
    return analyse(simulated.history)


@pytest.mark.long
@pytest.mark.core_cases(
    "outage-beyond-window-convergence-weak0-remedy0", "mixed-cas-linearizability-weak2-remedy2"
)
@pytest.mark.parametrize(
    ("name", "check", "weak", "remedy"),
    [
        (
            "outage-beyond-window",
            "convergence",
            ("leaderless.dynamo.anti_entropy=0s",),
            ("leaderless.dynamo.anti_entropy=200ms",),
        ),
        (
            "two-joins",
            "freshness",
            ("leaderless.dynamo.ring_changes=eager",),
            ("leaderless.dynamo.ring_changes=joint",),
        ),
        (
            "mixed-cas",
            "linearizability",
            ("workload.mix={ get = 0.5, put = 0.25, compare-and-set = 0.25 }",),
            ("workload.mix={ get = 0.5, compare-and-set = 0.5 }",),
        ),
    ],
)
def test_anomaly_appears_and_the_remedy_works(
    name: str, check: str, weak: tuple[str, ...], remedy: tuple[str, ...]
) -> None:
    assert side_of(name, *weak).findings[check].verdict is Verdict.VIOLATED
    assert side_of(name, *remedy).findings[check].verdict is Verdict.VALID


@pytest.mark.long
def test_swim_does_not_declare_a_node_with_a_lossy_network_dead() -> None:
    path = "conflicts.repairs.taken_for_dead"
    silence = side_of("false-suspicion", "leaderless.dynamo.detector=silence")
    swim = side_of("false-suspicion", "leaderless.dynamo.detector=swim")
    assert (metric_value(silence, path) or 0) > 0
    assert metric_value(swim, path) == 0


@pytest.mark.long
@pytest.mark.core_cases("add-and-remove-node-2", "replace-node:throttled-1")
@pytest.mark.parametrize(
    ("name", "changes"),
    [("add-and-remove-node", 2), ("replace-node:unthrottled", 1), ("replace-node:throttled", 1)],
)
def test_nothing_is_lost_while_nodes_join_and_leave(name: str, changes: int) -> None:
    side = side_of(name)
    assert len(side.member_changes) == changes
    assert all(fault.effective for fault in side.faults)
    for check in ("durability", "freshness", "convergence"):
        assert side.findings[check].verdict is Verdict.VALID


@pytest.mark.core_cases("n3-3-1.5-6", "n5-5-2.4-4")
@pytest.mark.parametrize(
    ("variant", "nodes", "push_pull", "seconds"),
    [("n3", 3, 1.5, 6), ("n5", 5, 2.4, 4), ("n50", 50, 5.7, 1)],
)
@pytest.mark.long
def test_gossip_needs_as_many_rounds_as_push_pull_predicts(
    variant: str, nodes: int, push_pull: float, seconds: int
) -> None:
    found = side_of(f"gossip-rounds:{variant}", f"run.duration={seconds}s").gossip
    assert found is not None
    assert (found.nodes, found.unheard) == (nodes, 0)
    assert found.count > 9
    assert found.rounds_mean == pytest.approx(push_pull, rel=0.2)


@pytest.mark.long
def test_the_simulator_runs_more_nodes_than_the_process_limit() -> None:
    changes = ("cluster.nodes=60", "simulation.network.loss=0.0", "run.duration=300ms")
    side = side_of("gossip-rounds:n3", *changes)
    assert len(side.nodes) == 60
    assert (side.operations["ok"] > 0, side.operations["fail"]) == (True, 0)
    assert side.findings["durability"].verdict is Verdict.VALID
