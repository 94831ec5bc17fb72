"""The public client's decisions, with scripted answers in place of a cluster."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from replication import ConfigError, connect
from replication.client import operations
from replication.client.driver import Driver, member_addresses
from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    LeadershipLost,
    NothingRead,
    NotLeader,
    OperationError,
    QuorumTimeout,
    QuorumUnreachable,
    Siblings,
    Unreachable,
)
from replication.store import AsyncStore, Store
from replication.v1 import storage_pb2 as pb

MEMBERS = [{"node": f"n{port}", "address": f"vm:{port}"} for port in (1, 2, 3)]
RAFT = {"deduplicates": True}
DYNAMO = {"leaderless": True, "keeps_siblings": True}


class Script:
    """Channels that give the ``answers`` in turn, and then repeat the last one."""

    def __init__(self, traits, *answers):
        self.description = pb.DescribeResponse(node="n1", members=MEMBERS, **traits)
        self.answers, self.calls, self.silent = [*answers], [], set()

    def call(self, rpc):
        if rpc.address in self.silent:
            assert isinstance(rpc.request, pb.DescribeRequest)
            return Indefinite("TIMEOUT")
        if isinstance(rpc.request, pb.DescribeRequest):
            return self.description
        self.calls.append(rpc)
        return self.answers.pop(0) if self.answers[1:] else self.answers[0]

    def store(self, *contacts):
        return Store(Driver(contacts or ["vm:1"], time.monotonic_ns), self, 60)

    def sent(self, field):
        return [getattr(rpc.request, field, None) for rpc in self.calls]


class AsyncScript(Script):
    async def call(self, rpc):
        await asyncio.sleep(0)
        return super().call(rpc)

    def store(self):
        return AsyncStore(Driver(["vm:1"], time.monotonic_ns), self, 60)


def found(*values, **fields):
    return pb.GetResponse(versions=[{"value": value} for value in values], **fields)


@pytest.mark.parametrize("last", [NotLeader("", 2), Conflict("no"), Unreachable("n1")])
@pytest.mark.parametrize("first", [LeadershipLost(1), NotLeader("", 1)])
def test_an_error_is_definite_only_if_every_attempt_was(first, last):
    ticks = count(0, 1_000_000)  # a clock in the past, so that no pause takes time
    store = Store(Driver(["vm:1"], ticks.__next__), Script(RAFT, first, last), 1)
    with pytest.raises(OperationError) as raised:
        store.put("k", b"v")
    assert raised.value.definite is first.definite


def test_a_write_is_resent_with_its_id_if_the_cluster_deduplicates():
    script = Script(RAFT, LeadershipLost(1), Indefinite("TIMEOUT"), pb.PutResponse())
    assert script.store().increment("k").attempts == 3
    assert script.sent("write_id") == script.sent("write_id")[:1] * 3


@pytest.mark.parametrize("traits", [DYNAMO, {}, {**RAFT, "session_timeout_ms": 1000}], ids=str)
def test_a_write_that_could_count_twice_is_not_resent(traits):
    script = Script(traits, QuorumTimeout(1, 2), pb.PutResponse())
    with pytest.raises(QuorumTimeout):
        script.store().increment("k")
    assert len(script.calls) == 1


def test_a_write_is_not_sent_to_a_node_that_has_never_answered():
    script = Script(DYNAMO, pb.PutResponse())
    script.silent = {"vm:2", "vm:3"}
    store = script.store("vm:3", "vm:1")
    for _ in range(10):
        store.put("k", b"v")
    assert {rpc.address for rpc in script.calls} == {"vm:1"}


def test_siblings_are_never_reduced_to_one_value_silently():
    answers = found(b"a", b"b"), found(b"a", b"a"), found(b"a", b"b", resolved=b"a,b"), found()
    store = Script(DYNAMO, *answers).store()
    with pytest.raises(Siblings) as raised:
        _ = store.get("k").value
    assert raised.value.values == [b"a", b"b"]
    assert [store.get("k").value for _ in range(3)] == [b"a", b"a,b", None]


def test_a_write_has_the_context_of_its_own_thread():
    script = Script(DYNAMO, found(b"a", context=b"read"), pb.PutResponse(context=b"written"))
    store = script.store()
    store.get("k")
    with ThreadPoolExecutor() as pool:
        pool.submit(store.put, "k", b"v").result()
    for options in {}, {}, {"context": b"given"}, {"context": b""}:
        store.put("k", b"v", **options)
    assert script.sent("context")[1:] == [b"", b"read", b"written", b"given", b""]


def test_a_write_has_the_context_of_the_task_that_calls_it():
    script = AsyncScript(DYNAMO, found(b"a", context=b"read"), pb.PutResponse())
    store = script.store()

    async def other_task():
        await store.put("k", b"v")

    async def main():
        await asyncio.gather(store.get("k"))
        await asyncio.create_task(other_task())
        await asyncio.wait_for(store.put("k", b"v"), 60)

    asyncio.run(main())
    assert script.sent("context")[1:] == [b"", b"read"]


def test_only_the_most_recent_contexts_are_kept(monkeypatch):
    monkeypatch.setattr(operations, "CONTEXTS_MAX", 2)
    script = Script(DYNAMO, pb.PutResponse(context=b"x"))
    store = script.store()
    for key in "abacab":
        store.put(key, b"v")
    assert script.sent("context") == [b"", b"", b"x", b"", b"x", b""]


def test_each_write_in_flight_has_a_client_id_of_its_own():
    script = AsyncScript(RAFT, pb.TransactResponse())
    store = script.store()

    async def main():
        for _ in range(2):
            await asyncio.gather(*(store.transact({"a": b"", "b": None}) for _ in range(3)))

    asyncio.run(main())
    ids = script.sent("write_id")
    assert [each.sequence for each in ids] == [1, 1, 1, 3, 3, 3]
    assert len({each.client_id for each in ids}) == 3


def test_a_removal_whose_read_fails_is_not_sent():
    script = Script(DYNAMO, QuorumUnreachable(2, 1))
    with pytest.raises(NothingRead):
        script.store().delete("k")
    assert script.sent("write_id") == [None] * 3


def test_members_get_the_host_name_that_the_client_used():
    members = [*MEMBERS[:2], {"node": "n3", "address": "other:3"}]
    addresses = member_addresses("[::1]:1", pb.DescribeResponse(node="n1", members=members))
    assert addresses == {"n1": "[::1]:1", "n2": "[::1]:2", "n3": "other:3"}


def test_behind_a_port_mapping_only_the_given_addresses_are_used_and_nodes_forward():
    script = Script(RAFT, NotLeader("n3", 1), pb.PutResponse())
    script.store("proxy:81", "proxy:82").put("k", b"v")
    calls = [(rpc.address, rpc.wants_redirects) for rpc in script.calls]
    assert calls == [("proxy:81", False), ("proxy:82", False)]


@pytest.mark.parametrize(
    ("target", "options", "message"),
    [
        *((wrong, {}, "HOST:PORT") for wrong in ("", "vm", "vm:70000", "http://vm:1", 7, [], None)),
        ("127.0.0.1:1", {"token": "é"}, "ASCII"),
        ("127.0.0.1:1", {"tls": "missing.pem"}, "missing.pem"),
        ("127.0.0.1:1", {"tls": __file__}, "expected certificates"),
        ("127.0.0.1:1", {"timeout_s": float("nan")}, "timeout_s is nan"),
    ],
)
def test_wrong_arguments_are_refused_before_connecting(target, options, message):
    with pytest.raises(ConfigError, match=message):
        connect(target, **options)


@pytest.mark.parametrize(
    ("call", "error", "message"),
    [
        (lambda store: store.put("k", "text"), TypeError, "expected bytes"),
        (lambda store: store.put("k", None), TypeError, "expected bytes"),
        (lambda store: store.get(7), TypeError, "expected str"),
        (lambda store: store.increment("k", 1.5), TypeError, "expected int"),
        (lambda store: store.get("k", w=2), TypeError, "unknown keyword argument 'w'"),
        (lambda store: store.get("k", consistency="most"), InvalidRequest, "quorum"),
        (lambda store: store.get("k", timeout_s=0), InvalidRequest, "timeout_s"),
        (lambda store: store.put("k", bytes(40 << 20)), InvalidRequest, "at most"),
    ],
)
def test_wrong_operations_are_not_sent(call, error, message):
    with pytest.raises(error, match=message):
        call(Script(RAFT).store())
