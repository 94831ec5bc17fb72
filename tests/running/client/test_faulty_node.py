"""A slow or hanging node costs both sides the same with the same client, on whole clusters."""

from collections.abc import Callable
from pathlib import Path

import pytest

from replication.history import History, Operation, Outcome
from replication.plan.load import load_scenario
from replication.plan.plan import Plan
from replication.plan.scenario import make_plan
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.simulation.execute import simulate
from replication.running.simulation.sides import execute_sides

pytestmark = pytest.mark.long

DELAY_NS = 90 * MILLISECOND_NS  # of the scenario's fault
PLAIN = "workload.route=plain"
HANGS = 'fault=[{kind="pause",target="follower",at="500ms"}]'
CERTIFIED = ["cluster.leader=multi_leader", "leader.multi_leader.mode=certified", "mix={put=1}"]


def plan_with(*overrides: str) -> Plan:
    return make_plan(load_scenario(Path(__file__).with_name("faulty_node.toml"), overrides), 1)


def fraction(history: History, is_affected: Callable[[Operation], bool]) -> float:
    """Return the affected fraction of the requests from 1 to 2 s after the fault began."""
    start_ns = history.faults[0].injected_ns + SECOND_NS
    operations = [op for op in history.operations if 0 <= op.intended_ns - start_ns < SECOND_NS]
    return sum(map(is_affected, operations)) / len(operations)


def is_failed_or_slow(operation: Operation) -> bool:
    if operation.outcome is not Outcome.OK:
        return True
    return operation.complete_ns - operation.intended_ns > DELAY_NS


@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize("fault", [[], [HANGS]], ids=["slow", "hangs"])
def test_one_of_three_nodes_affects_a_third_of_a_plain_clients_requests(family, fault):
    history = simulate(plan_with(PLAIN, *fault), family, load_only=True).history
    assert fraction(history, is_failed_or_slow) == pytest.approx(1 / 3, abs=0.04)


@pytest.mark.parametrize(
    ("family", "overrides"),
    [(Family.LEADERLESS, []), (Family.LEADER, CERTIFIED)],
    ids=["dynamo", "forwarding"],
)
def test_the_default_client_leaves_a_slow_node(family, overrides):
    history = simulate(plan_with(*overrides), family, load_only=True).history
    assert any(map(is_failed_or_slow, history.operations))
    assert fraction(history, is_failed_or_slow) == 0


@pytest.mark.processes
def test_a_plain_client_sees_a_slow_follower_of_real_processes(tmp_path):
    history = execute_sides(plan_with(PLAIN), [Family.LEADER], tmp_path)[Family.LEADER]
    assert fraction(history, is_failed_or_slow) > 0.25
