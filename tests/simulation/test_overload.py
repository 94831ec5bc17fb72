"""Admission control, alone and in simulated clusters beyond their capacity."""

import pytest

from replication.history import Outcome
from replication.node.admission import QUEUE_DELAY_NS_MAX, TURN_BUDGET_NS_MAX, RequestQueue
from replication.plan.scenario import read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.simulation.execute import simulate


def take_turn(queue, now_ns, cost_ns=0):
    """Return the admitted and the refused operations, if admitting one takes ``cost_ns``."""
    admitted, refused = [], []
    for operation, _, refusal in queue.take_turn(lambda: now_ns + cost_ns * len(admitted)):
        (admitted if refusal is None else refused).append(operation)
    return admitted, refused


def test_a_turn_starts_only_what_fits_into_its_budget():
    queue = RequestQueue()
    for number in range(25):
        queue.add(number, 0, 10 * SECOND_NS)
    turns = [take_turn(queue, 0, TURN_BUDGET_NS_MAX // 10) for _ in range(3)]
    assert turns == [([*range(10)], []), ([*range(10, 20)], []), ([*range(20, 25)], [])]


def test_refusals_leave_the_whole_budget_to_the_admitted_operations():
    queue, decisions = RequestQueue(), []
    for number in range(30):
        queue.add(number, 0, 10 * SECOND_NS)
        for _ in range(3):
            queue.add("expired", 0, 0)
    for decision in queue.take_turn(lambda: len(decisions) * TURN_BUDGET_NS_MAX // 10):
        decisions.append(decision)
    assert [operation for operation, _, refusal in decisions if refusal is None] == [*range(10)]


def test_an_operation_that_is_longer_than_the_budget_is_started():
    queue = RequestQueue()
    queue.add("first", 0, SECOND_NS)
    queue.add("second", 0, SECOND_NS)
    assert take_turn(queue, 0, 2 * TURN_BUDGET_NS_MAX) == (["first"], [])


@pytest.mark.parametrize(
    ("share", "waited_ns", "timeout_ns", "is_admitted"),
    [
        (1, QUEUE_DELAY_NS_MAX, SECOND_NS, True),
        (1, QUEUE_DELAY_NS_MAX + 1, SECOND_NS, False),
        (1, 9 * MILLISECOND_NS, 30 * MILLISECOND_NS, True),
        (1, 11 * MILLISECOND_NS, 30 * MILLISECOND_NS, False),
        (1, 0, 0, False),
        (0.1, 9 * QUEUE_DELAY_NS_MAX, 10 * SECOND_NS, True),
        (0.1, 11 * QUEUE_DELAY_NS_MAX, 10 * SECOND_NS, False),
        (0.1, 9 * QUEUE_DELAY_NS_MAX, SECOND_NS, False),
    ],
)
def test_an_operation_is_refused_if_it_waited_too_long(share, waited_ns, timeout_ns, is_admitted):
    queue = RequestQueue(share)
    queue.add("operation", 0, timeout_ns)
    assert take_turn(queue, waited_ns)[0] == ["operation"] * is_admitted


@pytest.mark.long
@pytest.mark.parametrize(("family", "coordinators"), [(Family.LEADER, 1), (Family.LEADERLESS, 3)])
def test_at_five_times_its_capacity_a_cluster_keeps_serving(family, coordinators):
    capacity_per_s = 200
    request = f"{1000 * coordinators // capacity_per_s}ms"
    scenario = {
        "title": "Overload",
        "question": "Does it collapse?",
        "run": {"duration": "2s", "warmup": "1s"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "simulation": {"processor": {"request": request}},
        "workload": {
            "initial_clients": 3,
            "mix": {"put": 1},
            "keys": {"count": 100},
            "arrival": {"kind": "open", "rate": f"{5 * capacity_per_s}/s"},
        },
    }
    plan = read_scenario(scenario, "overload", "overload.toml").plan
    history = simulate(plan, family, invariants=False, load_only=True).history
    measured = [each for each in history.operations if each.intended_ns >= history.measure_start_ns]
    assert {each.outcome for each in measured} == {Outcome.OK, Outcome.FAIL}
    # The queue shrinks meanwhile, so the node also serves requests that were due in the warm-up.
    served_ns = [each.complete_ns for each in history.operations if each.outcome is Outcome.OK]
    in_window = [at_ns for at_ns in served_ns if 0 <= at_ns - history.measure_start_ns < SECOND_NS]
    assert len(in_window) > 0.9 * capacity_per_s
    assert sum(each.attempts for each in measured) < 2 * capacity_per_s
