"""The public client's driver on a virtual clock, with a model of three nodes."""

import pytest

from replication.errors import Indefinite, NotLeader, OperationError, Unreachable, WrongCluster
from replication.running.client.attempts import Wait
from replication.running.client.cluster_view import FORWARDING_NS
from replication.running.client.contexts import Contexts
from replication.running.client.driver import Driver, Rpc
from replication.running.client.operations import Operations, WriteIds
from replication.v1 import storage_pb2 as pb

MS = 1_000_000
ADDRESSES = {f"n{port}": f"vm:{port}" for port in (1, 2, 3)}
RESPONSES = {
    pb.GetRequest: pb.GetResponse,
    pb.PutRequest: pb.PutResponse,
    pb.DeleteRequest: pb.DeleteResponse,
}


class Model:
    """A cluster, and a client whose steps it performs."""

    def __init__(self, contacts=("vm:1",), **traits):
        self.traits = {"cluster_id": "first", "deduplicates": True, **traits}
        self.leader, self.term = "n1", 5
        self.now_ns, self.round_trip_ns = 0, MS
        self.silent, self.refusing, self.foreign = set(), set(), set()
        self.executed = []
        self.after_write = lambda: None
        driver = Driver(contacts, lambda: self.now_ns)
        self.client = Operations(driver, WriteIds(), Contexts(), 5)

    def answer(self, rpc):
        node = f"n{rpc.address[-1]}"
        cluster_id = "foreign" if node in self.foreign else self.traits["cluster_id"]
        if node in self.refusing:
            return Unreachable(rpc.address)
        if node in self.silent:
            return None
        if isinstance(rpc.request, pb.DescribeRequest):
            members = [{"node": name, "address": at} for name, at in ADDRESSES.items()]
            traits = self.traits | {"cluster_id": cluster_id}
            return pb.DescribeResponse(node=node, members=members, **traits)
        if rpc.cluster_id not in ("", cluster_id):
            return WrongCluster()
        if not self.traits.get("leaderless") and node != self.leader and rpc.wants_redirects:
            return NotLeader(self.leader, self.term)
        self.executed.append(rpc)
        response = RESPONSES[type(rpc.request)](served={"term": self.term}, context=b"context")
        return None if self.after_write() == "lost" else response

    def run(self, steps, cancel_after_ns=10**12):
        """Return the result of an operation; None if its caller leaves first."""
        cancel_ns, result = self.now_ns + cancel_after_ns, None
        while True:
            try:
                step = steps.send(result)
            except StopIteration as end:
                return end.value
            if isinstance(step, Wait):
                self.now_ns = step.until_ns
            elif isinstance(step, Rpc):
                result = self.answer(step)
                if result is None or step.timeout_ns < self.round_trip_ns:
                    result = Indefinite("TIMEOUT")
                    self.now_ns += step.timeout_ns
                else:
                    self.now_ns += self.round_trip_ns
            if self.now_ns > cancel_ns:
                self.now_ns = cancel_ns
                return steps.close()

    def put(self, **options):
        return self.run(self.client.put("k", b"v", {}), **options)


def test_a_write_is_not_repeated_on_the_cluster_that_replaced_its_own():
    model = Model()
    model.put()

    def replace_cluster():
        model.traits |= {"cluster_id": "second", "deduplicates": False}
        return "lost"

    model.after_write = replace_cluster
    with pytest.raises(OperationError) as raised:
        model.put()
    assert not raised.value.definite
    assert len(model.executed) == 2


def test_a_reconfigured_cluster_gets_no_resend_of_a_later_write():
    model = Model()
    model.put()
    model.traits |= {"cluster_id": "second", "deduplicates": False}
    model.after_write = lambda: "lost"
    with pytest.raises(Indefinite):
        model.put()
    assert len(model.executed) == 2


def test_the_lower_terms_of_a_new_cluster_are_learned():
    model = Model()
    model.put()
    model.traits["cluster_id"], model.leader, model.term = "second", "n3", 1
    assert [model.put().attempts for _ in range(3)] == [2, 1, 1]


def test_a_delete_reads_first_if_the_new_cluster_keeps_siblings():
    model = Model()
    model.run(model.client.connect())
    model.traits |= {"cluster_id": "second", "keeps_siblings": True}
    model.run(model.client.delete("k", {}))
    assert model.executed[-1].request.context == b"context"


def test_a_node_of_another_cluster_at_a_members_address_gets_no_write():
    model = Model(leaderless=True)
    model.foreign = {"n2", "n3"}
    for _ in range(100):
        model.put()
    assert {rpc.address for rpc in model.executed} == {"vm:1"}


@pytest.mark.parametrize("leaderless", [False, True])
@pytest.mark.parametrize("limit_ms", [20, 200])
def test_cancelled_calls_find_a_live_node(leaderless, limit_ms):
    model = Model(leaderless=leaderless, deduplicates=not leaderless)
    model.put()
    dead = f"n{model.executed[-1].address[-1]}"
    model.silent, model.leader, model.term = {dead}, "n2", 6
    results = [model.put(cancel_after_ns=limit_ms * MS) for _ in range(40)]
    assert results.count(None) <= 250 // limit_ms + 1


def test_the_time_between_cancelled_calls_is_not_a_nodes_silence():
    model = Model()
    model.put()
    for _ in range(3):
        assert model.put(cancel_after_ns=MS // 2) is None
        model.now_ns += 300 * MS
    assert model.put().attempts == 1


@pytest.mark.parametrize("others", ["refusing", "silent", "foreign"])
def test_a_follower_forwards_while_the_leader_has_no_route(others):
    model = Model(["vm:2"])
    setattr(model, others, {"n1", "n3"})
    model.put()
    assert model.put().attempts == 1
    setattr(model, others, set())
    model.now_ns += FORWARDING_NS
    for _ in range(2):
        model.put()
    assert [rpc.address for rpc in model.executed] == ["vm:2", "vm:2", "vm:1", "vm:1"]


@pytest.mark.parametrize("round_trip_ms", [300, 1200, 3000])
@pytest.mark.parametrize("operation", ["get", "put"])
def test_a_network_that_becomes_slow_fails_no_call(operation, round_trip_ms):
    model = Model(["proxy:81"])
    model.put()
    model.round_trip_ns = round_trip_ms * MS
    arguments = ("k", b"v") if operation == "put" else ("k",)
    attempts = [
        model.run(getattr(model.client, operation)(*arguments, {})).attempts for _ in range(2)
    ]
    assert attempts[1] == 1


def test_a_distant_node_gets_the_whole_timeout_from_the_start():
    model = Model()
    model.round_trip_ns = 4500 * MS
    model.run(model.client.connect())
    assert model.put().attempts == 1


@pytest.mark.parametrize(
    ("levels", "address"), [([], "vm:1"), ([pb.CONSISTENCY_UNSPECIFIED], "vm:2")]
)
def test_a_default_read_goes_to_the_contact_only_if_followers_serve_it(levels, address):
    model = Model(contacts=("vm:2",), follower_read_levels=levels)
    model.put()
    steps = model.client.get("k", {})
    assert next(step for step in steps if isinstance(step, Rpc)).address == address
