"""The order of nodes, and what the concurrent calls of one location learn from each other."""

import tomllib
from collections import Counter

import pytest

from replication.errors import (
    Indefinite,
    NotLeader,
    Overloaded,
    QuorumTimeout,
    TryAgain,
    Unreachable,
    decode_operation_error,
)
from replication.plan.load import load_scenario
from replication.plan.model import PlannedClient, Route
from replication.plan.scenario import make_plan
from replication.protocol import MILLISECOND_NS as MS
from replication.protocol import Family
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.failure_detector import SUSPICION_NS
from replication.running.client.locations import Locations
from replication.running.client.retries import Call
from replication.running.client.routing import Router, SharedState, Topology
from replication.v1 import storage_pb2
from tests.support.paths import ROOT

NODES = ("n1", "n2", "n3", "n4", "n5")
CLIENT = PlannedClient("c1", "n1", Route.TOKEN_AWARE)


def make_router(family=Family.LEADERLESS, replicas=(), distances=None):
    router = Router(CLIENT, Topology(family, NODES), SharedState(CLIENT, distances))
    if replicas:
        router.learn_ring(storage_pb2.Ring(version=1, partitions=[{"replicas": replicas}]))
    return router


def begin(router, now_ms=0, request=storage_pb2.PutRequest, timeout_ms=1000):
    call = Call(router, request(key="k"), (now_ms + timeout_ms) * MS)
    call.begin(now_ms * MS, may_be_trial=True)
    return call


def succeed(call, now_ms=0, **served):
    call.on_response(now_ms * MS, storage_pb2.PutResponse(served=served))
    return call.node


def test_every_attempt_prefers_replicas_and_then_near_nodes():
    distances = {"n2": 10, "n3": 90, "n4": 50, "n5": 70}
    call = begin(make_router(replicas=["n3", "n4", "n5"], distances=distances))
    tried = [call.node, *(call.on_error(0, Unreachable(call.node)).node for _ in range(4))]
    assert tried == ["n4", "n5", "n3", "n1", "n2"]


@pytest.mark.parametrize(
    ("replicas", "dead", "survivors"), [((), "n1", 4), (["n2", "n3", "n4"], "n3", 2)]
)
def test_even_one_client_spreads_the_requests_of_a_dead_node(replicas, dead, survivors):
    router, served = make_router(replicas=replicas), Counter()
    for _ in range(1000):
        call = begin(router)
        if call.node == dead:
            call.on_error(0, Unreachable(dead))
        served[succeed(call)] += 1
    assert len(served) == survivors
    assert max(served.values()) <= 1.25 * min(served.values())


@pytest.mark.parametrize("trait", ["is_multi_leader", "forwards"])
def test_clients_whose_session_is_on_one_node_each_fail_over_to_another(trait):
    topology, shared = Topology(Family.LEADER, NODES, **{trait: True}), SharedState(CLIENT)
    routers, served = [Router(CLIENT, topology, shared) for _ in range(4)], []
    for router in routers * 2:
        call = begin(router)
        if call.node == "n1":
            call.on_error(0, Unreachable("n1"))
        served.append(succeed(call))
    assert served == [*NODES[1:]] * 2


def test_a_client_without_a_home_spreads_sequential_and_concurrent_requests():
    router = Router(CLIENT, Topology(Family.LEADERLESS, NODES), prefers_home=False)
    assert {succeed(begin(router)) for _ in range(1000)} == {*NODES}
    assert Counter(begin(router).node for _ in range(10)) == dict.fromkeys(NODES, 2)


def test_a_silent_node_is_left_before_a_write_times_out():
    router = make_router()
    first = begin(router)
    assert begin(router, 100).node == "n1"
    assert begin(router, 210).node != "n1"
    succeed(first, 220)
    assert begin(router, 230).node == "n1"


@pytest.mark.parametrize("error", [None, Indefinite("TIMEOUT")])
def test_concurrent_timeouts_count_once_and_then_a_client_without_probes_tries_one_request(error):
    router = make_router()
    for call in [begin(router) for _ in range(9)]:
        assert (call.on_error(950 * MS, error) if error else call.on_timeout(950 * MS)) is None
    over_ms = 950 + SUSPICION_NS // MS
    assert succeed(begin(router, over_ms - 1), over_ms) != "n1"
    assert [begin(router, over_ms).node == "n1" for _ in range(3)] == [True, False, False]


def test_a_suspected_node_is_tried_if_all_others_are_down():
    router = make_router()
    begin(router).on_timeout(1000 * MS)
    call = begin(router, 1000)
    tried = [call.on_error(1000 * MS, Unreachable(call.node)).node for _ in range(4)]
    assert tried[-1] == "n1"


def test_neither_one_lost_message_nor_a_short_deadline_makes_a_node_suspected():
    router = make_router()
    lost = begin(router)
    succeed(begin(router, 10), 11)
    lost.on_timeout(1000 * MS)
    begin(router, 1001, timeout_ms=5).on_timeout(1006 * MS)
    assert begin(router, 1007).node == "n1"


def test_responses_that_one_pause_delayed_move_no_client():
    router = make_router()
    succeed(begin(router), 2)
    for call in [begin(router, 10 + number) for number in range(9)]:
        succeed(call, 100)
    assert begin(router, 101).node == "n1"


def test_a_slow_node_still_gets_requests_once_the_others_are_busy():
    router = make_router()
    for start_ms, end_ms in (0, 2), (10, 100), (100, 200):
        succeed(begin(router, start_ms), end_ms)
    nodes = [begin(router, 200).node for _ in range(20)]
    assert "n1" not in nodes[:12]
    assert "n1" in nodes[12:]


@pytest.mark.parametrize("crash", [Indefinite("UNAVAILABLE"), Unreachable("n1")])
@pytest.mark.parametrize("slow_before", [0, 1, 2])
def test_one_slow_response_after_a_restart_does_not_exclude_a_node(crash, slow_before):
    router = make_router()
    succeed(begin(router), 2)
    interrupted = begin(router, 10)
    for number, call in enumerate([begin(router, 10) for _ in range(slow_before)], 1):
        succeed(call, 100 * number)
    interrupted.on_error(300 * MS, crash)
    interrupted.abandon()
    assert succeed(begin(router, 2000), 2060) == "n1"
    assert not router.slow_nodes.is_slow("n1")


@pytest.mark.parametrize("cause", [Overloaded(), TryAgain(), QuorumTimeout(1, 2)], ids=repr)
def test_a_dead_node_does_not_hide_the_error_of_the_live_ones(cause):
    call = begin(make_router(), request=storage_pb2.GetRequest)
    for _ in NODES[1:]:
        call.on_error(0, cause)
    assert isinstance(call.on_error(0, Unreachable(call.node)), Wait)
    assert call.error is cause


@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize("handover_ms", [30, 400, 800, 940])
def test_a_request_waits_out_a_handover_within_its_timeout(family, handover_ms):
    call, now_ns = begin(make_router(family), timeout_ms=1000), 0
    while now_ns < handover_ms * MS:
        step = call.on_error(now_ns, TryAgain())
        if isinstance(step, Wait):
            now_ns = step.until_ns
            step = call.resume(now_ns)
        assert isinstance(step, Attempt)


def test_a_timeout_that_the_leader_reports_lengthens_its_next_attempt():
    call = begin(make_router(Family.LEADER), request=storage_pb2.GetRequest, timeout_ms=5000)
    attempt = call.on_error(225 * MS, QuorumTimeout(1, 3))
    assert (attempt.node, attempt.deadline_ns) == ("n1", 1225 * MS)
    assert call.on_error(1200 * MS, QuorumTimeout(1, 3)).node == "n2"


def test_one_waiting_call_polls_for_the_leader_and_the_others_follow_it():
    router = make_router(Family.LEADER)
    calls = [begin(router) for _ in range(3)]
    (until_ns,) = {call.on_error(0, NotLeader("", 2)).until_ns for call in calls}
    assert [type(call.resume(until_ns)) for call in calls] == [Attempt, Wait, Wait]
    calls[0].on_error(until_ns, NotLeader("n5", 2))
    succeed(calls[0], 6, term=2)
    assert [call.resume(15 * MS).node for call in calls[1:]] == ["n5", "n5"]


def test_a_hint_without_a_term_leads_to_a_range_that_has_moved():
    router = make_router(Family.LEADER)
    succeed(begin(router), term=7)
    call = begin(router)
    assert call.on_error(0, NotLeader("n4", 0)).node == "n4"
    succeed(call, term=8)
    router.learn_from_redirect(0, "k", "n2", NotLeader("n3", 0))
    assert begin(router).node == "n4"


def test_a_stopping_leader_is_left_at_once_by_all_calls():
    sent = Overloaded("the node is stopping", stopping=True)
    received = decode_operation_error(sent.reason, sent.message, sent.metadata)
    router = make_router(Family.LEADER)
    accepted = begin(router)
    assert begin(router).on_error(0, received).node == "n2"
    succeed(accepted, 1)
    assert begin(router, 2).node == "n2"


def test_the_clients_of_a_home_node_share_their_state_unless_a_fault_names_one():
    fault = 'fault=[{kind="delay",target="c7",delay="9ms",at="1s"}]'
    plan = make_plan(load_scenario("single-fault:leader-crash", [fault]), 1)
    locations = Locations(plan)
    states = [locations.state_of(client) for client in plan.clients[:10]]
    assert [states.index(state) for state in states] == [0, 1, 2, 0, 1, 2, 6, 1, 2, 0]


def test_storm_draws_every_route_but_plain():
    """Another entry would change the scenarios of released seeds."""
    storm = tomllib.loads((ROOT / "scenarios/storm.toml").read_text("utf-8"))
    assert {*storm["swarm"]["workload"]["route"]} == {*Route} - {Route.PLAIN}
