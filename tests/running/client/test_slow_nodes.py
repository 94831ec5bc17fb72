"""A client that may contact any node avoids a slow one, in both replication styles."""

import pytest

from replication.errors import (
    Conflict,
    Indefinite,
    NotLeader,
    OperationError,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.history import OperationKind, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import MILLISECOND_NS, Family, StorageRequest, StorageResponse
from replication.running.client.attempts import Attempt
from replication.running.client.probes import PROBE_INTERVAL_NS, PROBE_PREFIX
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.v1 import storage_pb2

SECOND_NS = 1000 * MILLISECOND_NS


def nodes_asked(
    latencies_ms: list[int],
    family: Family = Family.LEADERLESS,
    route: Route = Route.FOLLOW,
    round_trip_ms: int = 0,
    *,
    has_leader: bool = False,
) -> list[str]:
    """Return the node of each write, with one write per second and these latencies."""
    client = PlannedClient("c1", "n1", route, round_trip_ns=round_trip_ms * MILLISECOND_NS)
    session = Session(
        client, Topology(family, ("n1", "n2"), is_multi_leader=not has_leader), SECOND_NS
    )
    nodes = []
    for index, latency_ms in enumerate(latencies_ms):
        write = PlannedOperation("c1", index + 1, None, OperationKind.PUT, "k", value="v")
        attempt = session.begin(index * SECOND_NS, write, index=index, phase=Phase.LOAD)
        assert isinstance(attempt, Attempt)
        nodes.append(attempt.node)
        session.on_result(
            index * SECOND_NS + latency_ms * MILLISECOND_NS, storage_pb2.PutResponse()
        )
    return nodes


@pytest.mark.parametrize("family", Family)
def test_no_request_of_the_application_tests_a_slow_node(family: Family) -> None:
    assert nodes_asked([2, 100, 100, *[2] * 60], family) == ["n1"] * 3 + ["n2"] * 60


@pytest.mark.parametrize("latencies_ms", [[2, 100, 2, 100, 2], [100] * 5, [10, 1, 40, 40, 10]])
def test_outliers_jitter_and_steady_latency_move_no_client(latencies_ms: list[int]) -> None:
    assert set(nodes_asked(latencies_ms)) == {"n1"}


def test_client_returns_home_when_all_nodes_are_slow() -> None:
    assert nodes_asked([2, *[100] * 6])[-4:] == ["n2", "n2", "n1", "n1"]


def test_client_stays_when_pinned_or_with_a_leader_or_far_from_other_nodes() -> None:
    latencies_ms = [2, 100, 100, 100]
    assert set(nodes_asked(latencies_ms, route=Route.PINNED)) == {"n1"}
    assert set(nodes_asked(latencies_ms, Family.LEADER, has_leader=True)) == {"n1"}
    assert set(nodes_asked(latencies_ms, round_trip_ms=80)) == {"n1"}


OK, TIMEOUT = storage_pb2.PutResponse(), QuorumTimeout(1, 2)


def nodes_asked_after(
    results: list[StorageResponse | OperationError | None],
    family: Family = Family.LEADERLESS,
    route: Route = Route.FOLLOW,
    *,
    has_leader: bool = False,
    deduplicates: bool = False,
) -> list[str]:
    """Return the node of each write, at one write per second with these results (None: silence)."""
    client, nodes = PlannedClient("c1", "n1", route), ("n1", "n2")
    session = Session(
        client,
        Topology(family, nodes, is_multi_leader=not has_leader, deduplicates=deduplicates),
        SECOND_NS,
    )
    asked = []
    for index, result in enumerate(results):
        write = PlannedOperation("c1", index + 1, None, OperationKind.PUT, "k", value="v")
        attempt = session.begin(index * SECOND_NS, write, index=index, phase=Phase.LOAD)
        assert isinstance(attempt, Attempt)
        asked.append(attempt.node)
        if result is None:
            session.on_timeout(attempt.deadline_ns)
        else:
            session.on_result(index * SECOND_NS + MILLISECOND_NS, result)
        session.abandon()
    return asked


@pytest.mark.parametrize("error", [TIMEOUT, Indefinite("DEPENDENCY_TIMEOUT")])
@pytest.mark.parametrize(
    ("family", "deduplicates"),
    [(Family.LEADERLESS, False), (Family.LEADERLESS, True), (Family.LEADER, False)],
    ids=["dynamo", "epaxos", "multi-leader"],
)
def test_client_leaves_a_node_that_answers_with_timeouts(
    family: Family, deduplicates: bool, error: OperationError
) -> None:
    results = [error, error, OK, OK]
    asked = nodes_asked_after(results, family, deduplicates=deduplicates)
    assert asked == ["n1", "n1", "n2", "n2"]


def test_timeouts_move_neither_a_pinned_client_nor_one_with_a_leader() -> None:
    assert set(nodes_asked_after([TIMEOUT] * 4, route=Route.PINNED)) == {"n1"}
    assert set(nodes_asked_after([TIMEOUT] * 4, Family.LEADER, has_leader=True)) == {"n1"}


@pytest.mark.parametrize("result", [OK, QuorumUnreachable(2, 1), Conflict("another value")])
def test_one_timeout_and_definite_results_move_no_client(
    result: StorageResponse | OperationError,
) -> None:
    """A coordinator in a minority times out until it detects the partition, and then refuses."""
    assert set(nodes_asked_after([TIMEOUT, result, result, result])) == {"n1"}


@pytest.mark.parametrize("silence", [None, Indefinite("TIMEOUT")])
def test_client_returns_to_a_slow_node_if_the_next_one_is_silent(
    silence: OperationError | None,
) -> None:
    asked = nodes_asked_after([TIMEOUT, TIMEOUT, silence, OK, OK])
    assert asked == ["n1", "n1", "n2", "n1", "n1"]


def serve(
    session: Session,
    second: int,
    kind: OperationKind,
    latency_ms: int,
    *,
    leader: str = "",
    level: str | None = None,
) -> str:
    """Serve an operation and return its first node. Other nodes redirect to ``leader``, if any."""
    planned = PlannedOperation("c1", second + 1, None, kind, "k", value="v", consistency=level)
    attempt = session.begin(second * SECOND_NS, planned, index=second, phase=Phase.LOAD)
    assert isinstance(attempt, Attempt)
    if leader and attempt.node != leader:
        session.on_result(second * SECOND_NS, NotLeader(leader, 1))
    response = OK if kind.is_write else storage_pb2.GetResponse()
    session.on_result(second * SECOND_NS + latency_ms * MILLISECOND_NS, response)
    return attempt.node


def make_session(family: Family, route: Route, *, forwards: bool = False) -> Session:
    topology = Topology(family, ("n1", "n2"), forwards=forwards)
    return Session(PlannedClient("c1", "n1", route), topology, SECOND_NS)


@pytest.mark.parametrize(
    ("forwards", "kind", "level"),
    [
        (True, OperationKind.PUT, None),
        (True, OperationKind.GET, None),
        (False, OperationKind.GET, "local"),
    ],
)
def test_requests_that_any_follower_serves_move_as_on_dynamo(
    forwards: bool, kind: OperationKind, level: str | None
) -> None:
    session = make_session(Family.LEADER, Route.FOLLOW, forwards=forwards)
    latencies_ms = [2, 100, 100, 2, 2]
    nodes = [serve(session, at, kind, ms, level=level) for at, ms in enumerate(latencies_ms)]
    assert nodes == nodes_asked(latencies_ms)


def test_slow_writes_do_not_move_fast_local_reads() -> None:
    session = make_session(Family.LEADER, Route.FOLLOW, forwards=True)
    for second, latency_ms in enumerate([2, 100, 100]):
        serve(session, second, OperationKind.PUT, latency_ms)
    assert serve(session, 3, OperationKind.PUT, 2) == "n2"
    assert serve(session, 4, OperationKind.GET, 2, level="local") == "n1"


@pytest.mark.parametrize("family", Family)
def test_reads_at_home_stay_at_a_slow_node_on_both_sides(family: Family) -> None:
    session = make_session(family, Route.READS_AT_HOME, forwards=family is Family.LEADER)
    for second, latency_ms in enumerate([2, 100, 100, 100]):
        assert serve(session, second, OperationKind.GET, latency_ms) == "n1"


def test_client_returns_to_a_slow_node_to_which_the_others_redirect() -> None:
    session = make_session(Family.LEADER, Route.FOLLOW, forwards=True)
    nodes = []
    for second, latency_ms in enumerate([2, 100, 100, 100, 100]):
        nodes.append(serve(session, second, OperationKind.PUT, latency_ms, leader="n1"))
    assert nodes == ["n1", "n1", "n1", "n2", "n1"]


@pytest.mark.parametrize("route", [Route.ROUND_ROBIN, Route.PLAIN])
@pytest.mark.parametrize("family", Family)
def test_a_rotating_client_keeps_using_a_slow_node(family: Family, route: Route) -> None:
    session = make_session(family, route, forwards=family is Family.LEADER)
    nodes = [
        serve(session, second, OperationKind.GET, ms) for second, ms in enumerate([2, 100] * 5)
    ]
    assert nodes == nodes[:2] * 5


def session_that_avoids_its_home(kind: OperationKind = OperationKind.PUT) -> Session:
    """Return a session at second 4, whose last request took 60 ms at the other node."""
    session = make_session(Family.LEADERLESS, Route.FOLLOW)
    nodes = [serve(session, at, kind, ms) for at, ms in enumerate([15, 200, 200, 60])]
    assert nodes == ["n1", "n1", "n1", "n2"]
    return session


def answer_probe(
    session: Session, second: int, *results: tuple[int, StorageResponse | OperationError]
) -> list[StorageRequest]:
    """Give the requests of the due probe these latencies and results, and return the requests."""
    now_ns, requests = second * SECOND_NS, []
    (probe,) = session.prober.take_due(now_ns)
    for latency_ms, result in results:
        assert probe.attempt.node == "n1"
        requests.append(probe.attempt.request)
        now_ns += latency_ms * MILLISECOND_NS
        probe = session.prober.on_result(now_ns, probe, result, is_leaderless=True)
    assert probe is None
    return requests


EMPTY = storage_pb2.GetResponse()


@pytest.mark.parametrize(("write_ms", "node"), [(15, "n1"), (200, "n2")])
def test_only_a_quick_write_probe_ends_the_avoidance_of_slow_writes(write_ms, node) -> None:
    session = session_that_avoids_its_home()
    found = storage_pb2.GetResponse(context=b"seen")
    read, write = answer_probe(session, 4, (1, found), (write_ms, OK))
    assert read.key == write.key
    assert write.key.startswith(PROBE_PREFIX)
    assert write.context == b"seen"
    assert serve(session, 5, OperationKind.PUT, 15) == node


def test_slow_reads_are_probed_without_a_write() -> None:
    session = session_that_avoids_its_home(OperationKind.GET)
    answer_probe(session, 4, (15, EMPTY))
    assert serve(session, 5, OperationKind.GET, 15) == "n1"


def test_the_latency_of_a_distant_node_does_not_excuse_a_slow_probe() -> None:
    session = session_that_avoids_its_home()
    for second in range(4, 40):
        answer_probe(session, second, (200, EMPTY), (200, OK))
        assert serve(session, second + 1, OperationKind.PUT, 60) == "n2"


def test_a_slow_node_gets_one_probe_in_each_interval() -> None:
    session = session_that_avoids_its_home()
    sent_ns = 4 * SECOND_NS + PROBE_INTERVAL_NS // 2
    assert session.prober.take_due(sent_ns)
    serve(session, 5, OperationKind.PUT, 2)
    assert session.prober.is_idle
    serve(session, 6, OperationKind.PUT, 2)
    assert not session.prober.is_idle


def test_a_probe_writes_only_a_key_that_the_node_coordinates() -> None:
    session = session_that_avoids_its_home()
    forwarded = storage_pb2.GetResponse(served=storage_pb2.Served(node="n2"))
    first, second, write = answer_probe(session, 4, (1, forwarded), (1, EMPTY), (15, OK))
    assert first.key != second.key == write.key


def test_a_probe_imitates_a_slow_compare_and_set() -> None:
    session = session_that_avoids_its_home(OperationKind.COMPARE_AND_SET)
    found = storage_pb2.GetResponse(versions=[storage_pb2.Version(value=b"7")])
    _, write = answer_probe(session, 4, (1, found), (15, storage_pb2.CompareAndSetResponse()))
    assert write.expected == b"7"


def test_a_refused_probe_is_repeated_at_once() -> None:
    session = session_that_avoids_its_home()
    answer_probe(session, 4, (1, QuorumUnreachable(2, 1)))
    serve(session, 4, OperationKind.PUT, 2)
    assert not session.prober.is_idle


@pytest.mark.parametrize(
    ("latency_ms", "result", "node"),
    [
        (1, EMPTY, "n1"),
        (1, NotLeader("n2", 1), "n1"),
        (900, EMPTY, "n2"),
        (240, Indefinite("TIMEOUT"), "n2"),  # from the adapter of a database
    ],
)
def test_a_silent_node_is_avoided_until_it_answers_a_probe_in_time(latency_ms, result, node):
    session = make_session(Family.LEADERLESS, Route.FOLLOW)
    write = PlannedOperation("c1", 1, None, OperationKind.PUT, "k", value="v")
    session.on_timeout(session.begin(0, write, index=0, phase=Phase.LOAD).deadline_ns)
    assert {serve(session, at, OperationKind.PUT, 2) for at in range(2, 30)} == {"n2"}
    answer_probe(session, 30, (latency_ms, result))
    assert serve(session, 31, OperationKind.PUT, 2) == node


def test_a_node_that_answers_only_reads_must_pass_a_write_probe() -> None:
    session = make_session(Family.LEADERLESS, Route.FOLLOW)
    for second in (0, 3, 6):
        write = PlannedOperation("c1", second + 1, None, OperationKind.PUT, "k", value="v")
        attempt = session.begin(second * SECOND_NS, write, index=second, phase=Phase.LOAD)
        assert attempt.node == "n1"
        session.on_timeout(attempt.deadline_ns)
        answer_probe(session, second + 2, (1, EMPTY))
    assert serve(session, 9, OperationKind.PUT, 2) == "n2"
    answer_probe(session, 10, (1, EMPTY), (2, OK))
    assert serve(session, 11, OperationKind.PUT, 2) == "n1"
