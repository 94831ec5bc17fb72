"""The route "plain": every node gets its turn, whatever has happened to earlier requests."""

import pytest

from replication.errors import Indefinite, NotLeader, Unreachable
from replication.history import OperationKind, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.plan.scenario import make_plan
from replication.promises import Promises
from replication.protocol import SECOND_NS, Family
from replication.running.client.attempts import Attempt
from replication.running.client.routing import SharedState, Topology
from replication.running.client.session import FinishedOperation, Session
from replication.running.runner.load import workload_sessions
from replication.v1 import storage_pb2

NODES = "n1", "n2", "n3"
CLIENT = PlannedClient("c1", "n2", Route.PLAIN)


def begin(session: Session, second: int = 0, kind: OperationKind = OperationKind.PUT) -> Attempt:
    planned = PlannedOperation("c1", second + 1, None, kind, "k", value="v")
    attempt = session.begin(second * SECOND_NS, planned, index=second, phase=Phase.LOAD)
    assert isinstance(attempt, Attempt)
    return attempt


@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize(
    ("kind", "outcome"), [(OperationKind.GET, Outcome.FAIL), (OperationKind.PUT, Outcome.UNKNOWN)]
)
def test_a_silent_node_gets_the_whole_timeout_and_keeps_its_turn(family, kind, outcome):
    session = Session(CLIENT, Topology(family, NODES), SECOND_NS)
    for second, node in enumerate(["n2", "n3", "n1"] * 2):
        attempt = begin(session, second, kind)
        assert (attempt.node, attempt.deadline_ns) == (node, (second + 1) * SECOND_NS)
        # A database's adapter reports silence shortly before the deadline.
        now_ns = second * SECOND_NS + attempt.node_timeout_ns
        step = session.on_result(now_ns, Indefinite("TIMEOUT"))
        assert isinstance(step, FinishedOperation)
        assert step.operation.outcome is outcome


@pytest.mark.parametrize("family", Family)
def test_a_refused_connection_leads_to_the_next_node_at_once(family):
    session = Session(CLIENT, Topology(family, NODES), SECOND_NS)
    assert begin(session).node == "n2"
    assert session.on_result(1, Unreachable("n2")).node == "n3"
    assert session.on_result(2, Unreachable("n3")).node == "n1"


def test_the_clients_at_one_location_share_the_rotation():
    shared, topology = SharedState(CLIENT), Topology(Family.LEADERLESS, NODES)
    nodes = [begin(Session(CLIENT, topology, SECOND_NS, shared)).node for _ in range(4)]
    assert nodes == ["n2", "n3", "n1", "n2"]


@pytest.mark.parametrize(
    ("family", "nodes"),
    [(Family.LEADER, ["n1", "n2", "n3", "n4", "n5", "n6"]), (Family.LEADERLESS, ["n1", "n4"])],
)
def test_it_stays_in_its_region_only_on_the_leaderless_side(
    family: Family, nodes: list[str]
) -> None:
    regions = 'cluster.regions=["Frankfurt", "Virginia", "Oregon"]'
    overrides = ["cluster.nodes=6", regions, 'workload.placement=["n1"]', "workload.route=plain"]
    plan = load_scenario("steady", overrides).plan
    session = workload_sessions(plan, family, Promises(""))[0]
    tried = [begin(session).node]
    while len(tried) < 6 and isinstance(step := session.on_result(1, Unreachable("")), Attempt):
        tried.append(step.node)
    assert tried == nodes


@pytest.mark.parametrize(("emulates", "via"), [(True, "n2"), (False, "")])
def test_a_redirect_affects_only_its_own_request(emulates, via):
    topology = Topology(Family.LEADER, NODES, emulates_forwarding=emulates)
    session = Session(CLIENT, topology, SECOND_NS)
    begin(session)
    attempt = session.on_result(1, NotLeader("n1", 1))
    assert (attempt.node, attempt.via) == ("n1", via)
    session.on_result(2, storage_pb2.PutResponse())
    assert begin(session, 1).node == "n3"


@pytest.mark.parametrize(
    ("system", "emulates"),
    [("raft", True), ("like:etcd", True), ("like:redis-sentinel", False), ("redis", False)],
)
def test_forwarding_is_not_emulated_for_a_product_that_lacks_it(system, emulates):
    plan = make_plan(load_scenario("steady", [f"cluster.leader={system}"]), 1)
    assert plan.emulates_forwarding(Family.LEADER) == emulates
