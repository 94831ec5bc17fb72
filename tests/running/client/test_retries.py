"""Retries of writes with an unknown outcome: same write id, bounded, never a false failure."""

import pytest

from replication.errors import (
    Conflict,
    Indefinite,
    LeadershipLost,
    NotLeader,
    Overloaded,
    QuorumUnreachable,
    TryAgain,
)
from replication.history import OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import Family
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.routing import Topology
from replication.running.client.session import FinishedOperation, Session
from replication.running.client.throttling import RETRIES_MAX, SUCCESSES_PER_RETRY, Throttle
from replication.v1 import storage_pb2

NODES = ("n1", "n2", "n3", "n4", "n5")
TIMEOUT_NS = 1_000_000_000


def put(sequence: int = 1) -> PlannedOperation:
    return PlannedOperation("c1", sequence, None, OperationKind.PUT, "k", value="v")


def put_response(node: str, term: int) -> storage_pb2.PutResponse:
    return storage_pb2.PutResponse(served=storage_pb2.Served(node=node, term=term, log_index=7))


def retrying_session(retries: int = 2, family: Family = Family.LEADER) -> Session:
    return Session(
        PlannedClient("c1", "n1", Route.FOLLOW, retries=retries),
        Topology(family, NODES),
        TIMEOUT_NS,
    )


def test_a_client_with_retries_sends_a_write_again_with_the_same_write_id() -> None:
    session = retrying_session()
    first = session.begin(0, put(), index=0, phase=Phase.LOAD)
    assert isinstance(first, Attempt)
    second = session.on_result(10, LeadershipLost(3))
    assert isinstance(second, Attempt)
    assert second.node != first.node
    assert second.request == first.request
    third = session.on_result(20, NotLeader("n3", 4))
    assert isinstance(third, Attempt)
    assert third.node == "n3"
    done = session.on_result(30, put_response("n3", 4))
    assert isinstance(done, FinishedOperation)
    assert (done.operation.outcome, done.operation.attempts) == (Outcome.OK, 3)
    assert done.operation.repeats == 1  # a redirect is definite, so it is not a repeat


def test_leaderless_consensus_gets_the_retries_of_a_leader() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW, retries=1)
    session = Session(client, Topology(Family.LEADERLESS, NODES, deduplicates=True), TIMEOUT_NS)
    first = session.begin(0, put(), index=0, phase=Phase.LOAD)
    second = session.on_result(10, QuorumUnreachable(3, 1))
    third = session.on_result(20, Indefinite("UNAVAILABLE"))
    assert len({step.node for step in (first, second, third)}) == 3
    assert third.request == first.request
    assert session.on_result(30, Indefinite("UNAVAILABLE")).operation.outcome is Outcome.UNKNOWN


def test_retries_are_bounded_and_the_outcome_stays_unknown() -> None:
    session = retrying_session(1)
    session.begin(0, put(), index=0, phase=Phase.LOAD)
    assert isinstance(session.on_result(10, LeadershipLost(3)), Attempt)
    done = session.on_result(20, LeadershipLost(4))
    assert isinstance(done, FinishedOperation)
    assert done.operation.outcome is Outcome.UNKNOWN


def test_rejected_retry_leaves_the_outcome_unknown() -> None:
    session = retrying_session()
    session.begin(0, put(), index=0, phase=Phase.LOAD)
    session.on_result(10, LeadershipLost(3))
    done = session.on_result(20, Conflict("it holds something else"))
    assert isinstance(done, FinishedOperation)
    assert done.operation.outcome is Outcome.UNKNOWN
    session.begin(30, put(2), index=1, phase=Phase.LOAD)
    session.on_result(40, LeadershipLost(3))
    waiting = session.on_result(50, Overloaded())
    assert isinstance(waiting, Wait)
    abandoned = session.abandon()
    assert abandoned is not None
    assert abandoned.outcome is Outcome.UNKNOWN


def test_retryable_attempt_leaves_time_for_a_retry() -> None:
    session = retrying_session()
    first = session.begin(0, put(), index=0, phase=Phase.LOAD)
    assert isinstance(first, Attempt)
    assert first.deadline_ns < TIMEOUT_NS
    second = session.on_timeout(first.deadline_ns)
    assert isinstance(second, Attempt)


def test_write_to_a_leaderless_cluster_is_never_resent() -> None:
    session = retrying_session(family=Family.LEADERLESS)
    session.begin(0, put(), index=0, phase=Phase.LOAD)
    done = session.on_result(10, Indefinite("CODE"))
    assert isinstance(done, FinishedOperation)
    assert done.operation.outcome is Outcome.UNKNOWN


def test_retries_after_overload_are_limited_to_a_fraction_of_the_successes() -> None:
    session = retrying_session(family=Family.LEADERLESS)

    def is_retried() -> bool:
        session.begin(0, put(), index=0, phase=Phase.LOAD)
        step = session.on_result(10, Overloaded())
        session.abandon()
        return isinstance(step, Attempt)

    assert sum(is_retried() for _ in range(2 * RETRIES_MAX)) == RETRIES_MAX
    for _ in range(3 * SUCCESSES_PER_RETRY):
        session.begin(0, put(), index=0, phase=Phase.LOAD)
        session.on_result(10, put_response("n1", 0))
    assert [is_retried() for _ in range(4)] == [True, True, True, False]
    for no_load_shedding in TryAgain(), Overloaded(stopping=True):
        session.begin(0, put(), index=0, phase=Phase.LOAD)
        assert isinstance(session.on_result(10, no_load_shedding), Attempt)
        session.abandon()


@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize(("waited", "is_retried"), [(0.3, True), (0.4, False)])
def test_a_shed_request_is_retried_only_if_another_refusal_would_be_in_time(
    family, waited, is_retried
):
    session = retrying_session(family=family)
    session.begin(0, put(), index=0, phase=Phase.LOAD)
    step = session.on_result(int(waited * TIMEOUT_NS), Overloaded())
    if is_retried:
        assert isinstance(step, Attempt | Wait)
    else:
        assert step.operation.outcome is Outcome.FAIL


def overloaded_throttle(in_flight):
    """Return a throttle without a retry budget, which has sent these requests to n1 at time 0."""
    throttle = Throttle()
    for _ in range(RETRIES_MAX):
        assert throttle.record_refusal(0, "n1", sent_ns=0)
        assert throttle.admit("n1", in_flight)
    return throttle


def has_limit(throttle, limit):
    return throttle.admit("n1", limit) and not throttle.admit("n1", limit + 1)


def test_a_lasting_overload_limits_the_requests_in_flight_until_it_ends() -> None:
    throttle = overloaded_throttle(in_flight=51)
    assert not throttle.record_refusal(1, "n1", sent_ns=0)
    assert has_limit(throttle, 50)
    assert throttle.admit("n2", 1_000)
    for _ in range(20):
        throttle.record_success("n1")
    assert has_limit(throttle, 60)
    for _ in range(RETRIES_MAX * SUCCESSES_PER_RETRY):
        throttle.record_success("n2")
    assert throttle.admit("n1", 1_000)


def test_the_limit_is_at_most_quartered_in_one_round_trip() -> None:
    throttle = overloaded_throttle(in_flight=400)
    for sent_ns, limit in (0, 100), (1, 25):
        for _ in range(4 * limit):
            throttle.record_refusal(sent_ns + 1, "n1", sent_ns)
        assert has_limit(throttle, limit)
