"""The routing and retry policy of a client, with scripted and random responses."""

from collections.abc import Iterable
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    LeadershipLost,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
    Unreachable,
)
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route, Update
from replication.protocol import MILLISECOND_NS, Family, StorageResponse
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.requests import COVERED_IDS_MAX
from replication.running.client.retries import RETRY_PAUSES_NS
from replication.running.client.routing import Topology
from replication.running.client.session import (
    FinishedOperation,
    Session,
    Step,
)
from replication.v1 import storage_pb2

NODES = ("n1", "n2", "n3", "n4", "n5")
TIMEOUT_NS = 1_000 * MILLISECOND_NS

Answer = StorageResponse | OperationError


def make_session(
    family: Family = Family.LEADER, home: str = "n1", route: Route = Route.FOLLOW
) -> Session:
    return Session(PlannedClient("c1", home, route), Topology(family, NODES), TIMEOUT_NS)


def put(sequence: int = 1, **more: object) -> PlannedOperation:
    return PlannedOperation("c1", sequence, None, OperationKind.PUT, "k", value="v", **more)  # type: ignore[arg-type]


def get(sequence: int = 1, key: str = "k", **more: object) -> PlannedOperation:
    return PlannedOperation("c1", sequence, None, OperationKind.GET, key, **more)  # type: ignore[arg-type]


def put_response(node: str = "n1", term: int = 0, context: bytes = b"") -> storage_pb2.PutResponse:
    return storage_pb2.PutResponse(
        context=context, served=storage_pb2.Served(node=node, term=term, log_index=7 * term)
    )


def read(*sequences: int, context: bytes = b"", node: str = "n1") -> storage_pb2.GetResponse:
    versions = [
        storage_pb2.Version(
            value=b"v", write_id=storage_pb2.WriteId(client_id="c2", sequence=sequence)
        )
        for sequence in sequences
    ]
    served = storage_pb2.Served(node=node)
    return storage_pb2.GetResponse(versions=versions, context=context, served=served)


def run_operation(
    session: Session, planned: PlannedOperation, answers: Iterable[Answer | None], now_ns: int = 0
) -> tuple[list[str], Step]:
    """Run an operation with scripted responses (None: timeout); return the nodes contacted."""
    contacted: list[str] = []
    step: Step = session.begin(now_ns, planned, index=1, phase=Phase.LOAD)
    for answer in answers:
        while isinstance(step, Wait):
            now_ns = step.until_ns
            step = session.resume(now_ns)
        assert isinstance(step, Attempt), f"{step} while {answer!r} was still to come"
        contacted.append(step.node)
        if answer is None:
            now_ns = step.deadline_ns
            step = session.on_timeout(now_ns)
        else:
            step = session.on_result(now_ns, answer)
    return contacted, step


def finished_operation(step: Step) -> Operation:
    assert isinstance(step, FinishedOperation)
    return step.operation


def test_a_hint_is_followed_and_remembered() -> None:
    session = make_session()
    contacted, step = run_operation(session, put(), [NotLeader("n4", 3), put_response("n4", 3)])
    assert contacted == ["n1", "n4"]
    operation = finished_operation(step)
    assert operation.outcome is Outcome.OK
    assert (operation.attempts, operation.redirects) == (2, 1)
    assert (operation.node, operation.term, operation.log_index) == ("n4", 3, 21)
    contacted, _ = run_operation(session, put(2), [put_response("n4", 3)])
    assert contacted == ["n4"]


def test_hint_from_an_older_term_is_ignored() -> None:
    session = make_session()
    run_operation(session, put(), [NotLeader("n4", 3), put_response("n4", 3)])
    # n4 has stepped down in term 4; n1 has not heard of it and still points at n5 of term 2.
    contacted, _ = run_operation(
        session,
        put(2),
        [NotLeader("", 4), NotLeader("n5", 2), NotLeader("n3", 4), put_response("n3", 4)],
    )
    assert contacted == ["n4", "n1", "n2", "n3"]


def test_each_key_range_has_its_own_leader() -> None:
    """The terms of different ranges are independent."""
    session = make_session()
    contacted, _ = run_operation(session, get(key="a"), [NotLeader("n2", 9), read(node="n2")])
    assert contacted == ["n1", "n2"]
    contacted, _ = run_operation(session, get(key="q"), [NotLeader("n3", 1, "m"), read(node="n3")])
    assert contacted == ["n2", "n3"]
    assert run_operation(session, get(key="z"), [read(node="n3")])[0] == ["n3"]
    assert run_operation(session, get(key="b"), [read(node="n2")])[0] == ["n2"]


def test_stale_hint_from_before_a_split_does_not_replace_the_cached_leader() -> None:
    """TiKV issue 3868: a client that trusts stale ranges loops between nodes."""
    session = make_session()
    run_operation(session, get(key="q"), [NotLeader("n3", 1, "m"), read(node="n3")])
    # n3 has stepped down; n1 does not know of the split.
    contacted, _ = run_operation(
        session,
        get(key="q"),
        [NotLeader("", 2, "m"), NotLeader("n4", 5), NotLeader("n5", 2, "m"), read(node="n5")],
    )
    assert contacted == ["n3", "n1", "n2", "n5"]


@pytest.mark.parametrize("other_term", [1, 9])  # below and above that of the hint's range
@pytest.mark.parametrize(("hint_term", "followed"), [(4, False), (5, True)])
def test_hint_to_a_suspected_node_needs_a_later_term_of_its_own_range(
    other_term: int, hint_term: int, followed: bool
) -> None:
    session = make_session()
    run_operation(session, get(key="q"), [NotLeader("n2", 4, "m"), read(node="n2")])
    # n5 times out as the leader of the other range.
    contacted, _ = run_operation(session, put(), [NotLeader("n5", other_term), None])
    assert contacted[-1] == "n5"
    _, step = run_operation(session, get(key="q"), [NotLeader("n5", hint_term, "m")], TIMEOUT_NS)
    assert (isinstance(step, Attempt) and step.node == "n5") is followed


def test_spare_that_becomes_leader_is_followed_and_joins_the_round_robin() -> None:
    client = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(client, Topology(Family.LEADER, NODES, spares=("n6",)), TIMEOUT_NS)
    contacted, _ = run_operation(session, put(), [NotLeader("n6", 2), put_response("n6", 2)])
    assert contacted == ["n1", "n6"]
    contacted, _ = run_operation(
        session, put(2), [NotLeader("", 3), NotLeader("", 3), put_response("n2", 3)]
    )
    assert contacted[0] == "n6", "it is remembered"
    without_spares = Session(client, Topology(Family.LEADER, NODES), TIMEOUT_NS)
    contacted, _ = run_operation(without_spares, put(), [NotLeader("n6", 2), put_response("n1", 2)])
    assert "n6" not in contacted, "this client has no address for n6"


def test_an_update_builds_on_the_read_before_it_and_is_not_sent_without_one() -> None:
    session = make_session(Family.LEADERLESS)
    add = PlannedOperation("c1", 2, None, OperationKind.PUT, "k", value="c1-2", update=Update.ADD)
    unread = finished_operation(session.begin(0, add, index=1, phase=Phase.LOAD))
    assert (unread.outcome, unread.error, unread.attempts) == (Outcome.FAIL, "NothingRead", 0)
    run_operation(session, get(), [read(7, context=b"seen")])
    step = session.begin(0, add, index=3, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert isinstance(step.request, storage_pb2.PutRequest)
    assert (step.request.value, step.request.context) == (b"c1-2,v", b"seen")
    assert finished_operation(session.on_result(1, put_response("n1"))).value == "c1-2,v"


def test_compare_and_set_expects_the_last_value_its_client_saw() -> None:
    session = make_session()
    cas = PlannedOperation(
        *("c1", 2, None, OperationKind.COMPARE_AND_SET, "k"), value="new", expects_last=True
    )
    expected = []
    for before in (None, read(7), read()):
        if before is not None:
            run_operation(session, get(), [before])
        step = session.begin(0, cas, index=1, phase=Phase.LOAD)
        assert isinstance(step, Attempt)
        assert isinstance(step.request, storage_pb2.CompareAndSetRequest)
        has_expected = step.request.HasField("expected")
        expected.append(step.request.expected if has_expected else None)
        session.on_result(1, Conflict("another value"))
    assert expected == [None, b"v", None]


def test_a_compare_and_set_replaces_the_write_whose_value_it_expects() -> None:
    session = make_session()
    cas = OperationKind.COMPARE_AND_SET
    swapped = storage_pb2.CompareAndSetResponse()
    found = []
    for sequence, expects_last, expected in ((1, True, None), (2, True, None), (3, False, "x")):
        planned = PlannedOperation(
            *("c1", sequence, None, cas, "k"), value=f"v{sequence}", expects_last=expects_last
        )
        planned = replace(planned, expected=expected)
        step = session.begin(0, planned, index=sequence, phase=Phase.LOAD)
        assert isinstance(step, Attempt)
        found.append(finished_operation(session.on_result(1, swapped)).based_on)
    assert found == [[], ["c1:1"], []]


def test_redirect_loop_tries_each_node_once_per_round() -> None:
    session = make_session()
    hints = {"n1": "n2", "n2": "n1", "n3": "n1", "n4": "n1", "n5": "n1"}
    step: Step = session.begin(0, put(), index=1, phase=Phase.LOAD)
    now_ns = 0
    in_round: list[str] = []
    while not isinstance(step, FinishedOperation):
        if isinstance(step, Wait):
            now_ns, in_round = step.until_ns, []
            step = session.resume(now_ns)
            continue
        assert step.node not in in_round
        in_round.append(step.node)
        step = session.on_result(now_ns, NotLeader(hints[step.node], 1))
    operation = step.operation
    assert (operation.outcome, operation.error) == (Outcome.FAIL, "NotLeader")
    assert now_ns <= TIMEOUT_NS
    rounds = TIMEOUT_NS // RETRY_PAUSES_NS[-1] + len(RETRY_PAUSES_NS)
    assert operation.attempts <= rounds * len(NODES)


def test_pauses_grow_while_no_leader_is_known() -> None:
    session = make_session()
    step: Step = session.begin(0, put(), index=1, phase=Phase.LOAD)
    pauses, contacted, now_ns = [], [], 0
    while len(pauses) < 6:
        assert isinstance(step, Attempt)
        contacted.append(step.node)
        step = session.on_result(now_ns, NotLeader("", 2))
        assert isinstance(step, Wait)
        pauses.append((step.until_ns - now_ns) // MILLISECOND_NS)
        now_ns = step.until_ns
        step = session.resume(now_ns)
    assert pauses == [5, 10, 20, 40, 40, 40]
    assert contacted == ["n1", "n2", "n3", "n4", "n5", "n1"]


def test_dead_leader_is_not_retried_on_a_stale_hint() -> None:
    session = make_session()
    run_operation(session, put(), [NotLeader("n4", 3), put_response("n4", 3)])
    contacted, step = run_operation(session, put(2), [Unreachable("n4"), NotLeader("n4", 3)])
    assert contacted == ["n4", "n1"]
    assert isinstance(step, Wait)


@pytest.mark.parametrize(
    "error",
    [
        None,
        LeadershipLost(3),
        QuorumTimeout(1, 2),
        Indefinite("UNAVAILABLE"),
        Indefinite("CANCELLED"),
    ],
)
@pytest.mark.parametrize("family", list(Family))
def test_write_with_unknown_outcome_is_never_resent(
    family: Family, error: OperationError | None
) -> None:
    session = make_session(family)
    contacted, step = run_operation(session, put(), [error])
    operation = finished_operation(step)
    assert contacted == ["n1"]
    assert operation.outcome is Outcome.UNKNOWN
    assert operation.attempts == 1
    assert operation.error == ("Indefinite" if error is None else error.reason)


def test_rejected_write_is_resent_unchanged() -> None:
    session = make_session(Family.LEADERLESS)
    run_operation(session, get(), [read(7, context=b"ctx")])
    step: Step = session.begin(0, put(2), index=2, phase=Phase.LOAD)
    requests = []
    for answer in (Unreachable("n1"), Overloaded(), put_response("n3", context=b"new")):
        assert isinstance(step, Attempt)
        requests.append(step.request)
        step = session.on_result(0, answer)
    assert finished_operation(step).outcome is Outcome.OK
    first = requests[0]
    assert isinstance(first, storage_pb2.PutRequest)
    assert (first.write_id.sequence, first.context) == (2, b"ctx")
    assert all(request == first for request in requests)


def test_read_is_retried_on_other_nodes_until_it_times_out() -> None:
    session = make_session(Family.LEADERLESS)
    contacted, step = run_operation(
        session, get(), [None, None, QuorumTimeout(1, 2), Indefinite("UNAVAILABLE"), None]
    )
    operation = finished_operation(step)
    assert sorted(contacted) == [*NODES]
    assert (operation.outcome, operation.error) == (Outcome.FAIL, "Indefinite")
    assert operation.complete_ns is not None
    assert operation.complete_ns <= TIMEOUT_NS


@pytest.mark.parametrize("error", [Conflict("held another value"), InvalidRequest("too large")])
def test_permanent_error_is_not_retried(error: OperationError) -> None:
    contacted, step = run_operation(make_session(), put(), [error])
    assert contacted == ["n1"]
    assert finished_operation(step).outcome is Outcome.FAIL


def test_leaderless_client_returns_to_its_home_node() -> None:
    session = make_session(Family.LEADERLESS, home="n4")
    contacted, _ = run_operation(session, put(), [Unreachable("n4"), put_response("n5")])
    assert contacted[0] == "n4" != contacted[1]
    contacted, _ = run_operation(session, put(2), [put_response("n4")])
    assert contacted == ["n4"]


def test_unreachable_quorum_is_tried_once_on_each_node_and_stays_the_reported_cause() -> None:
    session = make_session(Family.LEADERLESS, home="n5")
    answers = [QuorumUnreachable(2, 1)] * 2 + [Unreachable("n1")] * 3
    contacted, step = run_operation(session, put(), answers)
    assert sorted(contacted) == [*NODES]
    operation = finished_operation(step)
    assert (operation.outcome, operation.error) == (Outcome.FAIL, "QuorumUnreachable")
    assert operation.node == contacted[1]
    assert isinstance(step, FinishedOperation)
    assert step.backoff_ns > 0, "a closed loop that is refused at once must not spin"


def test_an_overloaded_leader_is_asked_again_after_a_pause() -> None:
    session = make_session()
    contacted, _ = run_operation(
        session, put(), [NotLeader("n2", 1), Overloaded(), Overloaded(), put_response("n2", 1)]
    )
    assert contacted == ["n1", "n2", "n2", "n2"]


@pytest.mark.parametrize("family", list(Family))
def test_pinned_client_contacts_only_its_home_node(family: Family) -> None:
    session = make_session(family, home="n3", route=Route.PINNED)
    contacted, step = run_operation(
        session, get(), [Unreachable("n3"), Overloaded(), Unreachable("n3"), read()]
    )
    assert set(contacted) == {"n3"}
    assert finished_operation(step).outcome is Outcome.OK
    contacted, step = run_operation(session, put(2), [NotLeader("n1", 9)])
    assert (contacted, finished_operation(step).outcome) == (["n3"], Outcome.FAIL)
    contacted, step = run_operation(session, put(3), [QuorumUnreachable(2, 1)])
    assert (contacted, finished_operation(step).outcome) == (["n3"], Outcome.FAIL)


def test_a_silent_node_stays_avoided_while_no_probe_is_answered() -> None:
    session = make_session(Family.LEADERLESS)
    _, step = run_operation(session, put(), [None])
    now_ns = finished_operation(step).complete_ns or 0
    contacted, _ = run_operation(session, put(2), [put_response("n2")], now_ns)
    assert contacted != ["n1"]
    contacted, _ = run_operation(session, put(3), [put_response("n2")], now_ns + 10 * TIMEOUT_NS)
    assert contacted != ["n1"]


def test_hint_naming_a_suspected_leader_is_ignored_until_a_new_term() -> None:
    session = make_session(home="n2")
    run_operation(session, put(), [NotLeader("n1", 3), put_response("n1", 3)])
    _, step = run_operation(session, put(2), [None])
    now_ns = finished_operation(step).complete_ns or 0
    contacted, step = run_operation(session, put(3), [NotLeader("n1", 3)], now_ns)
    assert isinstance(step, Wait), "n1 leads term 3 still, as n2 believes, and does not answer"
    session.abandon()
    contacted, step = run_operation(
        session, put(4), [NotLeader("n1", 4), put_response("n1", 4)], now_ns
    )
    assert contacted == ["n2", "n1"]


def test_local_reads_go_to_the_home_node_and_keep_the_cached_leader() -> None:
    session = make_session(home="n2")
    run_operation(session, put(), [NotLeader("n5", 3), put_response("n5", 3)])
    contacted, _ = run_operation(session, get(2, consistency="local"), [read(node="n2")])
    assert contacted == ["n2"]
    contacted, _ = run_operation(session, put(3), [put_response("n5", 3)])
    assert contacted == ["n5"]


def test_a_client_that_reads_at_home_writes_to_the_leader() -> None:
    session = make_session(home="n2", route=Route.READS_AT_HOME)
    contacted, _ = run_operation(session, put(), [NotLeader("n5", 3), put_response("n5", 3)])
    assert contacted == ["n2", "n5"]
    contacted, _ = run_operation(session, get(2), [read(node="n2")])
    assert contacted == ["n2"]
    contacted, _ = run_operation(session, get(3), [NotLeader("n5", 3), read(node="n5")])
    assert contacted == ["n2", "n5"]
    contacted, _ = run_operation(session, put(4), [put_response("n5", 3)])
    assert contacted == ["n5"]


def test_write_context_covers_what_the_client_has_read_and_written() -> None:
    session = make_session(Family.LEADERLESS)
    _, step = run_operation(session, get(), [read(3, 9, context=b"a")])
    assert [version.write_id for version in finished_operation(step).seen] == ["c2:3", "c2:9"]
    _, step = run_operation(session, put(2), [put_response(context=b"b")])
    assert finished_operation(step).based_on == ["c2:3", "c2:9"]
    _, step = run_operation(session, put(3), [QuorumTimeout(1, 2)])
    assert finished_operation(step).based_on == ["c2:3", "c2:9", "c1:2"]
    _, step = run_operation(session, put(4, with_context=False), [put_response(context=b"c")])
    assert finished_operation(step).based_on == []
    _, step = run_operation(session, put(5), [put_response(context=b"d")])
    assert finished_operation(step).based_on == ["c1:4"], (
        "a blind write's context covers that write alone"
    )
    _, step = run_operation(session, get(6), [read()])
    _, step = run_operation(session, put(7), [put_response()])
    assert finished_operation(step).based_on == [], "a read without a context has seen nothing"


def test_a_long_chain_of_writes_lists_the_newest_ids() -> None:
    session = make_session(Family.LEADERLESS)
    for sequence in range(1, COVERED_IDS_MAX + 10):
        _, step = run_operation(session, put(sequence), [put_response(context=b"x")])
    based_on = finished_operation(step).based_on
    assert len(based_on) == COVERED_IDS_MAX
    assert based_on[-1] == f"c1:{COVERED_IDS_MAX + 8}"


def test_requests_match_the_planned_operations() -> None:
    session = make_session(Family.LEADERLESS)
    step = session.begin(0, get(consistency="quorum", replicas=3), index=1, phase=Phase.LOAD)
    assert step.request == storage_pb2.GetRequest(
        key="k", consistency=storage_pb2.CONSISTENCY_QUORUM, r=3
    )
    leader = make_session()
    planned = PlannedOperation(
        "c1", 4, None, OperationKind.COMPARE_AND_SET, "k", value="new", replicas=2
    )
    step = leader.begin(0, planned, index=1, phase=Phase.LOAD)
    assert isinstance(step.request, storage_pb2.CompareAndSetRequest)
    assert not step.request.HasField("expected")
    leader.abandon()
    step = leader.begin(0, get(replicas=3), index=1, phase=Phase.LOAD)
    assert isinstance(step.request, storage_pb2.GetRequest)
    assert step.request.r == 0, "leader-based requests have no R"


def test_node_timeout_is_slightly_shorter_than_the_client_timeout() -> None:
    step = make_session().begin(5, put(), index=1, phase=Phase.LOAD)
    assert step.deadline_ns == 5 + TIMEOUT_NS
    assert TIMEOUT_NS * 0.9 <= step.node_timeout_ns < TIMEOUT_NS


def begin_late(session: Session, left_ms: int) -> Step:
    """Begin an operation so late that only ``left_ms`` of its timeout remain."""
    now_ns = 10 * TIMEOUT_NS
    intended_ns = now_ns - TIMEOUT_NS + left_ms * MILLISECOND_NS
    return session.begin(now_ns, put(2), index=2, phase=Phase.LOAD, intended_ns=intended_ns)


@pytest.mark.parametrize(("took_ms", "needed_ms"), [(1, 2), (100, 200), (900, 500)])
def test_an_operation_that_cannot_finish_is_not_begun(took_ms: int, needed_ms: int) -> None:
    """It needs twice the last latency, but half of the timeout is always enough."""
    for left_ms in (needed_ms - 1, needed_ms):
        session = make_session()
        session.begin(0, put(), index=1, phase=Phase.LOAD)
        session.on_result(took_ms * MILLISECOND_NS, put_response())
        step = begin_late(session, left_ms)
        assert isinstance(step, Attempt if left_ms == needed_ms else FinishedOperation)
        if isinstance(step, FinishedOperation):
            assert (step.operation.error, step.operation.attempts) == ("Expired", 0)


def test_read_attempt_timeout_allows_for_the_round_trip_time() -> None:
    """It is also at least three times the last latency."""
    near = make_session()
    step = near.begin(0, get(), index=1, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert step.deadline_ns == 250 * MILLISECOND_NS
    client = PlannedClient("c1", "n1", Route.FOLLOW, round_trip_ns=200 * MILLISECOND_NS)
    far = Session(client, Topology(Family.LEADER, NODES), TIMEOUT_NS)
    step = far.begin(0, get(), index=1, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert step.deadline_ns == 850 * MILLISECOND_NS
    near.on_result(240 * MILLISECOND_NS, read())
    step = near.begin(0, get(2), index=2, phase=Phase.LOAD)
    assert isinstance(step, Attempt)
    assert step.deadline_ns == 720 * MILLISECOND_NS


def test_an_operation_in_progress_can_be_abandoned() -> None:
    session = make_session()
    assert session.abandon() is None
    session.begin(0, put(), index=1, phase=Phase.LOAD)
    in_flight = session.abandon()
    assert in_flight is not None
    assert (in_flight.outcome, in_flight.complete_ns) == (Outcome.UNKNOWN, None)
    run_operation(session, put(2), [NotLeader("", 1)])
    refused = session.abandon()
    assert refused is not None
    assert (refused.outcome, refused.error) == (Outcome.FAIL, "NotLeader")
    session.begin(0, get(3), index=3, phase=Phase.LOAD)
    contacted = session.abandon()
    assert contacted is not None
    assert contacted.outcome is Outcome.FAIL
    assert not session.is_busy


ANSWERS: st.SearchStrategy[Answer | None] = st.one_of(
    st.none(),
    st.builds(NotLeader, st.sampled_from(["", *NODES, "n9"]), st.integers(0, 5)),
    st.builds(QuorumUnreachable, st.just(2), st.just(1)),
    st.sampled_from(
        [
            Overloaded(),
            Unreachable("n1"),
            LeadershipLost(2),
            QuorumTimeout(1, 2),
            Indefinite("UNAVAILABLE"),
            Conflict("no"),
        ]
    ),
    st.just(storage_pb2.PutResponse()),
)


@pytest.mark.long
@given(
    family=st.sampled_from(list(Family)),
    route=st.sampled_from(list(Route)),
    kinds=st.lists(st.sampled_from([OperationKind.GET, OperationKind.PUT]), max_size=4),
    answers=st.lists(st.tuples(ANSWERS, st.integers(0, 30)), min_size=1, max_size=60),
)
def test_every_operation_ends_in_time_for_any_responses(
    family: Family,
    route: Route,
    kinds: list[OperationKind],
    answers: list[tuple[Answer | None, int]],
) -> None:
    session = make_session(family, route=route)
    now_ns = 0
    script = iter(answers * 50)
    for sequence, kind in enumerate(kinds, 1):
        start_ns = now_ns
        planned = put(sequence) if kind.is_write else get(sequence)
        step: Step = session.begin(now_ns, planned, index=sequence, phase=Phase.LOAD)
        unsure = False
        while not isinstance(step, FinishedOperation):
            if isinstance(step, Wait):
                assert now_ns < step.until_ns <= start_ns + TIMEOUT_NS
                now_ns = step.until_ns
                step = session.resume(now_ns)
                continue
            assert not (unsure and kind.is_write), "sent again although it may have happened"
            assert step.node in NODES
            assert now_ns < step.deadline_ns <= start_ns + TIMEOUT_NS
            assert 0 < step.node_timeout_ns <= step.deadline_ns - now_ns
            answer, taken_ms = next(script, (None, 0))
            arrival_ns = now_ns + taken_ms * MILLISECOND_NS
            if answer is None or arrival_ns >= step.deadline_ns:
                now_ns, unsure = step.deadline_ns, True
                step = session.on_timeout(now_ns)
                continue
            now_ns = arrival_ns
            if not isinstance(answer, OperationError) and not kind.is_write:
                answer = storage_pb2.GetResponse()
            unsure = isinstance(answer, OperationError) and not answer.definite
            step = session.on_result(now_ns, answer)
        operation = step.operation
        assert not session.is_busy
        assert operation.complete_ns == now_ns <= start_ns + TIMEOUT_NS
        assert operation.outcome is not Outcome.UNKNOWN or (kind.is_write and unsure)
        assert (operation.error is None) is (operation.outcome is Outcome.OK)
