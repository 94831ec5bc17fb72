"""Gossip rounds: the ideal push-pull baseline, and rounds measured from node events."""

from dataclasses import replace

import pytest

from replication.analysis.metrics.nodes.background import (
    gossip_report,
    push_pull_rounds,
    repair_counters,
)
from replication.checker.view import View
from tests.support.histories import SIBLINGS, Script

MS = 1_000_000


@pytest.mark.long
@pytest.mark.parametrize(("nodes", "rounds"), [(3, 1.5), (5, 2.4), (50, 5.7), (1000, 9.1)])
def test_push_pull_rounds_match_known_values(nodes: int, rounds: float) -> None:
    assert push_pull_rounds(nodes) == pytest.approx(rounds, abs=0.05)


def test_a_single_node_needs_no_gossip_rounds() -> None:
    assert push_pull_rounds(1) == 0


def gossip_script() -> Script:
    return Script(promises=replace(SIBLINGS, gossip_round_ns=10 * MS))


def add_incarnation_event(
    script: Script, node: str, peer: str, incarnation: int, ms: float
) -> None:
    script.event(ms, node, "incarnation_learned", peer=peer, incarnation=incarnation)


def test_rounds_are_counted_until_the_last_node_has_the_update() -> None:
    script = gossip_script()
    add_incarnation_event(script, "n2", "n2", 1, 1_000)
    for node, ms in (("n1", 1_003), ("n3", 1_010), ("n4", 1_021), ("n5", 1_009)):
        add_incarnation_event(script, node, "n2", 1, ms)
    result = gossip_report(View(script.history))
    assert result is not None
    assert (result.nodes, result.count, result.unheard, result.rounds_worst) == (5, 1, 0, 3)
    (spread,) = result.spreads
    assert (spread.last, spread.rounds, spread.heard, spread.of) == ("n4", 3, 4, 4)
    assert result.push_pull_ratio == pytest.approx(3 / result.push_pull_rounds)


def test_a_later_incarnation_implies_the_earlier_update() -> None:
    script = gossip_script()
    add_incarnation_event(script, "n2", "n2", 1, 1_000)
    for node in ("n1", "n3", "n4"):
        add_incarnation_event(script, node, "n2", 1, 1_005)
    add_incarnation_event(script, "n2", "n2", 2, 1_008)
    add_incarnation_event(script, "n5", "n2", 2, 1_012)
    result = gossip_report(View(script.history))
    assert result is not None
    assert [(spread.rounds, spread.heard) for spread in result.spreads] == [(2, 4), (None, 1)]
    assert (result.count, result.unheard, result.rounds_mean) == (2, 1, 2)


def test_crashed_nodes_need_not_receive_an_update() -> None:
    script = gossip_script()
    script.fault("kill", ["n5"], 500, 5_000, takes_down=True)
    add_incarnation_event(script, "n2", "n2", 1, 1_000)
    for node in ("n1", "n3", "n4"):
        add_incarnation_event(script, node, "n2", 1, 1_005)
    result = gossip_report(View(script.history))
    assert result is not None
    assert [(spread.rounds, spread.of) for spread in result.spreads] == [(1, 3)]


def test_no_gossip_report_without_an_announcement() -> None:
    assert gossip_report(View(gossip_script().history)) is None
    quiet = gossip_script()
    add_incarnation_event(quiet, "n1", "n2", 1, 1_000)
    assert gossip_report(View(quiet.history)) is None


def test_the_hints_of_a_node_that_was_killed_later_still_count() -> None:
    script = Script(register=False, counters={"n1": {"hints_stored": 0, "hints_delivered": 1}})
    for at_ms in (10, 20, 30):
        script.event(at_ms, "n1", "hint_stored", key=f"k{at_ms}", target="n2")
    script.event(100, "n1", "hints_delivered", target="n2", hints=2)
    script.event(900, "n1", "hints_delivered", target="n2", hints=1)
    assert repair_counters(View(script.history)) == {"hints_stored": 3, "hints_delivered": 3}
