"""The public client's decisions, with scripted answers in place of a cluster."""

import asyncio
import contextlib
import pickle
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from replication import ConfigError, connect, errors
from replication.errors import (
    Conflict,
    Expired,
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
from replication.running.client import contexts, permits
from replication.running.client.cluster_view import member_addresses
from replication.running.client.driver import Driver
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


@pytest.mark.parametrize("last", [NotLeader("", 2), InvalidRequest("no"), Unreachable("n1")])
@pytest.mark.parametrize("first", [LeadershipLost(1), NotLeader("", 1)])
def test_an_error_is_definite_only_if_every_attempt_was(first, last):
    ticks = count(0, 1_000_000)  # a clock in the past, so that no pause takes time
    store = Store(Driver(["vm:1"], ticks.__next__), Script(RAFT, first, last), 1)
    with pytest.raises(OperationError) as raised:
        store.put("k", b"v")
    assert raised.value.definite is first.definite


def test_a_conflict_after_a_resend_is_definite():
    store = Script(RAFT, Indefinite("TIMEOUT"), Conflict("no")).store()
    with pytest.raises(Conflict):
        store.compare_and_set("k", None, b"v")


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
    monkeypatch.setattr(contexts, "CONTEXTS_MAX", 2)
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


def test_a_transaction_without_writes_uses_up_its_write_id():
    script = Script(RAFT, pb.TransactResponse())
    store = script.store()
    for _ in range(2):
        store.transact({}, {"k": None})
    assert [each.sequence for each in script.sent("write_id")] == [1, 2]


def test_a_burst_of_tasks_has_a_bounded_number_of_writes_in_flight():
    script = AsyncScript(RAFT, pb.PutResponse())
    store = script.store()
    limit = permits.OPERATIONS_IN_FLIGHT_MAX

    async def main():
        await asyncio.gather(*(store.increment("k") for _ in range(3 * limit)))

    asyncio.run(main())
    assert len(script.calls) == 3 * limit
    assert len({each.client_id for each in script.sent("write_id")}) == limit


def test_no_attempt_begins_before_all_tasks_of_a_burst_have_started():
    script, started = AsyncScript(RAFT), []
    store = script.store()

    async def call(_rpc):
        assert len(started) == 5
        return InvalidRequest("no")

    async def task():
        started.append(1)
        with pytest.raises(ConfigError):
            await store.get("k")

    async def main():
        await asyncio.gather(*(task() for _ in range(5)))

    script.call = call
    asyncio.run(main())


def test_a_waiting_task_expires_definitely_and_a_cancelled_one_loses_no_permit(monkeypatch):
    monkeypatch.setattr(permits, "OPERATIONS_IN_FLIGHT_MAX", 1)

    async def main():
        limit, far_ns = permits.TaskPermits(), time.monotonic_ns() + 60 * 10**9
        await limit.acquire(far_ns)
        waiting, granted, last = (asyncio.create_task(limit.acquire(far_ns)) for _ in range(3))
        await asyncio.sleep(0)
        with pytest.raises(Expired):
            await limit.acquire(time.monotonic_ns())
        waiting.cancel()
        limit.release()
        granted.cancel()
        await last
        with pytest.raises(Expired):
            await limit.acquire(time.monotonic_ns())

    asyncio.run(main())


def test_a_thread_beyond_the_limit_expires_without_sending(monkeypatch):
    monkeypatch.setattr(permits, "OPERATIONS_IN_FLIGHT_MAX", 1)
    script = Script(RAFT, pb.PutResponse())
    store, answer = script.store(), script.call
    is_calling, may_answer = threading.Event(), threading.Event()

    def call(rpc):
        is_calling.set()
        assert may_answer.wait(60)
        return answer(rpc)

    script.call = call
    with ThreadPoolExecutor() as pool:
        first = pool.submit(store.put, "first", b"")
        assert is_calling.wait(60)
        error = pool.submit(store.put, "second", b"", timeout_s=0.01).exception()
        may_answer.set()
        first.result()
        pool.submit(store.put, "third", b"").result()
    assert isinstance(error, Expired)
    assert script.sent("key") == ["first", "third"]


def test_a_store_can_be_entered_again_while_its_driver_runs():
    """That is what a signal handler does. The clock is read while the driver's lock is held."""
    script, handlers = Script(RAFT, pb.PutResponse()), []

    def now_ns():
        if handlers:
            handlers.pop()()
        return time.monotonic_ns()

    store = Store(Driver(["vm:1"], now_ns), script, 60)
    handlers.append(lambda: store.put("inner", b""))
    thread = threading.Thread(target=store.put, args=("outer", b""), daemon=True)
    thread.start()
    thread.join(60)
    assert script.sent("key") == ["inner", "outer"]


@pytest.mark.parametrize(
    ("write", "answer", "update"),
    [
        (lambda store: store.compare_and_set("k", b"a", b"b"), pb.CompareAndSetResponse(), 0),
        (lambda store: store.increment("k"), pb.PutResponse(), pb.UPDATE_INCREMENT),
        (lambda store: store.add("k", b"x"), pb.PutResponse(context=b"x"), pb.UPDATE_ADD),
        (lambda store: store.put("k", b"b"), QuorumTimeout(1, 2), 0),
    ],
    ids=["compare-and-set", "increment", "add", "indefinite put"],
)
@pytest.mark.parametrize("has_other_writer", [False, True])
def test_a_put_replaces_its_threads_own_write_but_no_unread_one(
    write, answer, update, has_other_writer
):
    first = {"write_id": {"client_id": "first", "sequence": 1}}
    script = Script(DYNAMO, pb.GetResponse(versions=[first], context=b"before"), answer)
    store = script.store()
    store.get("k")
    with contextlib.suppress(QuorumTimeout):
        write(store)
    versions = [first, {"write_id": script.sent("write_id")[-1], "update": update}]
    if has_other_writer:
        versions.append({"write_id": {"client_id": "other", "sequence": 1}})
    script.answers = [pb.GetResponse(versions=versions, context=b"after"), pb.PutResponse()]
    store.put("k", b"v")
    assert script.sent("context")[-1] == (b"before" if has_other_writer else b"after")


def test_a_refused_compare_and_set_keeps_the_context():
    script = Script(DYNAMO, found(b"a", context=b"read"), Conflict("no"), pb.PutResponse())
    store = script.store()
    store.get("k")
    with pytest.raises(Conflict):
        store.compare_and_set("k", b"b", b"c")
    store.put("k", b"v")
    assert script.sent("context") == [None, None, b"read"]


def test_a_put_is_sent_even_if_the_read_for_its_context_fails():
    no_quorum = [QuorumUnreachable(2, 1)] * 3
    script = Script(DYNAMO, pb.PutResponse(), *no_quorum, pb.PutResponse())
    store = script.store()
    store.increment("k")
    store.put("k", b"v")
    assert script.sent("value") == [b"1", None, None, None, b"v"]


def test_a_second_delete_reads_the_key_again():
    deleted = pb.DeleteResponse(context=b"deleted")
    script = Script(DYNAMO, found(b"a", context=b"a"), deleted, found(b"b", context=b"b"), deleted)
    store = script.store()
    store.get("k")
    store.delete("k")
    store.delete("k")
    assert script.sent("context") == [None, b"a", None, b"b"]


def test_a_result_is_true_if_the_key_has_a_value():
    deleted = pb.GetResponse(versions=[{"tombstone": True}])
    store = Script(DYNAMO, found(), deleted, found(b""), found(b"a", b"b")).store()
    assert [bool(store.get("k")) for _ in range(4)] == [False, False, True, True]


ERROR_TYPES = [
    value
    for value in vars(errors).values()
    if isinstance(value, type) and issubclass(value, errors.ReplicationError)
]


@pytest.mark.parametrize("error_type", ERROR_TYPES)
def test_every_error_survives_pickling(error_type):
    arguments = ["text"]
    if code := getattr(error_type.__init__, "__code__", None):
        names = code.co_varnames[1 : code.co_argcount]
        arguments = [{"key": "k"} if name == "metadata" else name for name in names]
    error = error_type(*arguments)
    error.add_note("a note")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (error_type, str(error), vars(error))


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
