"""Admission control, alone and in simulated clusters beyond their capacity."""

from collections import Counter
from random import Random

import pytest

from replication.history import Outcome
from replication.node import admission
from replication.node.admission import QUEUE_DELAY_NS_MAX, TURN_BUDGET_NS_MAX, RequestQueue
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS, SECOND_NS, Family
from replication.running.client.throttling import Throttle
from replication.running.simulation.execute import simulate
from tests.support.levels import sample_sizes


def take_turn(queue, now_ns, cost_ns=0, cpu_ns=0):
    """Return the admitted and the refused operations, if admitting one takes ``cost_ns``."""
    admitted, refused = [], []
    for operation, _, refusal in queue.take_turn(lambda: now_ns + cost_ns * len(admitted), cpu_ns):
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
    for decision in queue.take_turn(lambda: len(decisions) * TURN_BUDGET_NS_MAX // 10, 0):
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
    assert (
        take_turn(queue, waited_ns, cpu_ns=int(waited_ns * share))[0] == ["operation"] * is_admitted
    )


@pytest.mark.parametrize("share", [1, 0.1])
@pytest.mark.parametrize(("paused_ms", "timeout_ms"), [(900, 1_000), (40, 50), (999, 1_000)])
@pytest.mark.parametrize("was_busy", [False, True])
def test_a_wait_is_a_reason_to_refuse_only_if_the_node_was_busy(
    share, paused_ms, timeout_ms, was_busy
):
    queue, now_ns = RequestQueue(share), paused_ms * MILLISECOND_NS
    queue.add("expired", 0, now_ns)
    queue.add("in time", 0, timeout_ms * MILLISECOND_NS)
    admitted, _ = take_turn(queue, now_ns, cpu_ns=int(now_ns * share) * was_busy)
    assert admitted == ([] if was_busy else ["in time"])


def test_a_pause_also_excuses_the_operations_that_are_read_some_turns_later():
    queue = RequestQueue()
    take_turn(queue, 0)
    for now_ms in (900, 910, 920):
        queue.add("recent", (now_ms - 1) * MILLISECOND_NS, 10 * SECOND_NS)
        take_turn(queue, now_ms * MILLISECOND_NS)
    queue.add("old", 0, 10 * SECOND_NS)
    assert take_turn(queue, 921 * MILLISECOND_NS) == (["old"], [])


def test_an_idle_time_excuses_no_later_wait():
    queue, now_ns = RequestQueue(), 10 * SECOND_NS
    take_turn(queue, 0)
    take_turn(queue, now_ns)
    queue.add("operation", now_ns, 20 * SECOND_NS)
    waited_ns = QUEUE_DELAY_NS_MAX + 1
    assert take_turn(queue, now_ns + waited_ns, cpu_ns=waited_ns) == ([], ["operation"])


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


def run_load(family, seed=1, **tables):
    loaded = read_scenario({"title": "Load", "question": "What fails?", **tables}, "a", "a.toml")
    return simulate(make_plan(loaded, seed), family, invariants=False, load_only=True).history


def run_with_pause(cluster, rate_per_s, duration, pause):
    """Pause a leader that can serve 200 requests per second, too briefly for an election."""
    return run_load(
        Family.LEADER,
        run={"duration": duration, "warmup": "100ms", "operation_timeout": "1s"},
        cluster={"nodes": 3, "leader": cluster},
        leader={"raft": {"election_timeout_min": "2s", "election_timeout_max": "3s"}}
        if cluster == "raft"
        else {},
        simulation={"processor": {"request": "5ms"}},
        workload={
            "mix": {"put": 1},
            "route": "plain",
            "arrival": {"kind": "open", "rate": f"{rate_per_s}/s"},
        },
        fault=[{"kind": "pause", "target": "leader", "at": "200ms", "for": pause}],
    )


@pytest.mark.long
@pytest.mark.parametrize("rate_per_s", [20, 120])
@pytest.mark.parametrize("cluster", ["raft", "like:etcd", "like:postgresql"])
def test_a_paused_leader_serves_its_whole_backlog(cluster, rate_per_s):
    history = run_with_pause(cluster, rate_per_s, "2s", "800ms")
    assert {(op.outcome, op.attempts - op.redirects) for op in history.operations} == {
        (Outcome.OK, 1)
    }
    assert max(each.complete_ns - each.invoke_ns for each in history.operations) > 0.7 * SECOND_NS


@pytest.mark.long
def test_an_overloaded_leader_returns_to_its_limit_after_a_pause():
    history = run_with_pause("raft", 400, "2500ms", "300ms")
    late = [op for op in history.operations if op.invoke_ns > history.load_end_ns - SECOND_NS // 2]
    assert {op.error for op in late} == {None, "Overloaded"}
    waits_ns = [op.complete_ns - op.invoke_ns for op in late if op.attempts == 1]
    assert max(waits_ns) < 2 * QUEUE_DELAY_NS_MAX


@pytest.mark.long
def test_the_replicas_of_a_hot_key_pay_for_forwarded_requests_and_shed_them():
    capacity_per_s = 3 * 100
    history = run_load(
        Family.LEADERLESS,
        run={"duration": "2s", "warmup": "1s"},
        cluster={"nodes": 7},
        leaderless={"dynamo": {"versions": "lww"}},
        simulation={"processor": {"request": "10ms"}},
        workload={
            "mix": {"put": 1},
            "keys": {"count": 1},
            "arrival": {"kind": "open", "rate": f"{2 * capacity_per_s}/s"},
        },
    )
    measured = [each for each in history.operations if each.intended_ns >= history.measure_start_ns]
    served_ns = [each.complete_ns for each in history.operations if each.outcome is Outcome.OK]
    in_window = [at_ns for at_ns in served_ns if 0 <= at_ns - history.measure_start_ns < SECOND_NS]
    assert 0.7 * capacity_per_s < len(in_window) < 1.1 * capacity_per_s
    errors = Counter(each.error for each in measured if each.error)
    assert errors["Overloaded"] > 0.7 * errors.total()
    assert errors["ForwardingTimeout"] < 0.02 * errors.total()


# The family, the protocol's settings, the mix, and a planned change during which nodes refuse.
PLANNED_CHANGES = {
    "raft": (Family.LEADER, {"priority": "n1"}, {"put": 1}, {"kind": "transfer", "target": "n3"}),
    "sharded": (Family.LEADER, {}, {"put": 0.5, "get": 0.5}, {"kind": "transfer", "target": "n3"}),
    "dynamo": (
        Family.LEADERLESS,
        {"transfer_bytes_per_s": 20_000},
        {"get": 0.5, "compare-and-set": 0.5},
        {"kind": "join"},
    ),
}


@pytest.mark.long
@sample_sizes(2, 8)
@pytest.mark.parametrize("system", PLANNED_CHANGES)
def test_if_no_node_sheds_the_throttle_changes_no_outcome(system, size, monkeypatch):
    family, settings, mix, fault = PLANNED_CHANGES[system]
    # Without a budget, a single refusal that is taken for load shedding fails its request.
    monkeypatch.setattr("replication.running.client.throttling.RETRIES_MAX", 0)
    monkeypatch.setattr(admission, "refusal_error", lambda *_: pytest.fail("a node sheds"))
    refused = 0
    for seed in range(size):
        rng = Random(seed)
        tables = {
            "run": {"duration": "900ms", "warmup": "100ms", "operation_timeout": "5s"},
            "cluster": {"nodes": rng.choice([3, 5]), "spares": 1, family.value: system},
            family.value: {system: settings},
            "simulation": {"network": {"delay": f"{rng.randint(10, 25)}ms"}},
            "workload": {
                "mix": mix,
                "keys": {"count": rng.randint(100, 300)},
                "value_bytes": rng.randint(200, 500),
                "arrival": {"kind": "open", "rate": f"{rng.randint(100, 250)}/s"},
            },
            "fault": [{**fault, "at": f"{rng.randint(300, 500)}ms"}],
        }
        throttled = run_load(family, seed, **tables)
        with monkeypatch.context() as patch:
            patch.setattr(Throttle, "record_refusal", lambda *_: True)
            unthrottled = run_load(family, seed, **tables)
        assert throttled.operations == unthrottled.operations
        refused += sum(each.attempts > 1 + each.redirects for each in throttled.operations)
    assert refused
