"""Cross-range transactions when a step is lost, delayed or followed by a crash."""

from dataclasses import replace

import pytest

from leader.sharded import ShardedSettings
from leader.v1 import sharded_pb2
from leader.v1.sharded_pb2 import Transaction
from replication.errors import Conflict, InvalidRequest, LeadershipLost, OperationError
from replication.protocol import NodeId, Response
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.raft_cluster import MS, SECOND, get, put, update
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster, read_result


class Accounts(ShardedCluster):
    """Three ranges, from "", "m" and "t" on: n1 leads the first one, n2 the others."""

    def __init__(self, settings: ShardedSettings = NO_MAINTENANCE) -> None:
        super().__init__(settings)
        self.elect("n1")
        self.split_range("n1", "t")
        self.split_range("n1", "m")
        self.run(SECOND)
        for name in "mt":
            self.transfer_leadership(name, "n2")
        for number, key in enumerate(("a", "n", "u"), 1):
            self.write(self.leaders_of(key_range(key))[0], key, b"1", number)

    def transact(
        self, node: NodeId, body: storage_pb2.TransactRequest, for_ns: int = 500 * MS
    ) -> Response | OperationError | None:
        """Return the answer of ``node``, None if there is none by then."""
        number = self.submit(node, body, timeout_ns=5 * SECOND)
        self.run(for_ns)
        return self.replies.get(number)

    def values(self, node: NodeId = "n1") -> list[bytes]:
        """Return what a transaction reads of the three keys."""
        answer = self.transact(node, storage_pb2.TransactRequest(reads=["u", "a", "n"]))
        assert isinstance(answer, storage_pb2.TransactResponse), answer
        return [item.versions[0].value for item in answer.reads]

    def is_idle(self) -> bool:
        """Whether no node has a lock or a pending decision."""
        groups = [group for core in self.cores.values() for group in core.groups]
        return not any(group.machine.transactions for group in groups)


def key_range(key: str) -> str:
    return max(first_key for first_key in ("", "m", "t") if first_key <= key)


def update_all(
    value: bytes, sequence: int = 10, expected: bytes = b"1", client: str = "c"
) -> storage_pb2.TransactRequest:
    """Return a change of all three keys, if they still hold what is expected."""
    request = storage_pb2.TransactRequest()
    request.write_id.client_id, request.write_id.sequence = client, sequence
    for key in ("n", "a", "u"):
        request.checks.add(key=key, expected=expected)
        request.writes.add(key=key, value=value)
    return request


def test_all_ranges_change_or_none() -> None:
    cluster = Accounts()
    assert isinstance(cluster.transact("n1", update_all(b"2")), storage_pb2.TransactResponse)
    assert cluster.values() == [b"2"] * 3
    refused = cluster.transact("n1", update_all(b"3", sequence=20))
    assert isinstance(refused, Conflict)
    assert cluster.values() == [b"2"] * 3
    assert cluster.is_idle()


def test_a_request_that_hits_a_lock_waits_for_the_decision() -> None:
    cluster = Accounts()
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    request_id = cluster.submit("n1", update_all(b"2"))
    cluster.run(20 * MS)
    read, write = cluster.submit("n2", get("u")), cluster.submit("n2", put("u", b"3", "d"))
    cluster.run(100 * MS)
    assert not {request_id, read, write} & cluster.replies.keys()
    assert cluster.read("n2", "u", local=True) == [b"1"]
    cluster.step_filter = lambda *_: True
    cluster.run(500 * MS)
    assert isinstance(cluster.replies[request_id], storage_pb2.TransactResponse)
    assert read_result(cluster.replies[read]) in ([b"2"], [b"3"])
    assert cluster.values() == [b"3", b"2", b"2"]


def test_a_coordinator_that_crashes_before_deciding_leaves_no_locks() -> None:
    cluster = Accounts()
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    assert cluster.transact("n1", update_all(b"2")) is None
    assert not cluster.is_idle()
    cluster.step_filter = lambda *_: True
    cluster.run(3 * SECOND, without=frozenset(["n1"]))
    assert cluster.values(cluster.leaders_of("")[-1]) == [b"1"] * 3


@pytest.mark.long
def test_a_decision_survives_the_crash_of_its_coordinator() -> None:
    """No participant has received the decision at the crash, but it is in the log."""
    cluster = Accounts()
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_COMMIT
    assert isinstance(cluster.transact("n1", update_all(b"2")), storage_pb2.TransactResponse)
    cluster.step_filter = lambda *_: True
    cluster.run(3 * SECOND, without=frozenset(["n1"]))
    assert cluster.values(cluster.leaders_of("")[-1]) == [b"2"] * 3


def test_a_deposed_coordinator_does_not_announce_an_outcome() -> None:
    """The next leader commits what was in the log. Simulated seed 223 lost half of a transfer."""
    cluster = Accounts()
    cluster.message_filter = lambda node, envelope: (
        node != "n1"
        or envelope.group != ""
        or not envelope.message.HasField("append_entries_result")
    )
    request_id = cluster.submit("n1", update_all(b"2"), timeout_ns=5 * SECOND)
    cluster.run(100 * MS)
    cluster.transfer_leadership("", "n3")
    assert isinstance(cluster.replies[request_id], LeadershipLost)
    cluster.message_filter = lambda *_: True
    cluster.run(SECOND)
    assert cluster.values("n3") == [b"2"] * 3


def test_a_delayed_prepare_locks_keys_only_briefly() -> None:
    """TiDB issue 43540: a transaction that was over took effect once more."""
    cluster = Accounts()
    late: list[Transaction] = []

    def copy(node: NodeId, step: Transaction) -> bool:
        if step.step in (Transaction.STEP_PREPARE, Transaction.STEP_COMMIT):
            late.append(step)
        return True

    cluster.step_filter = copy
    cluster.transact("n1", update_all(b"2"))
    cluster.step_filter = lambda *_: True
    cluster.transact("n1", update_all(b"3", sequence=20, expected=b"2"))
    for step in sorted(late, key=lambda envelope: envelope.step):
        message = sharded_pb2.ShardedMessage(life=1, transactions=[step])
        cluster.receive("n2", "n1", message)
        cluster.run(20 * MS)
    cluster.run(SECOND)
    assert cluster.values() == [b"3"] * 3
    assert cluster.is_idle()


@pytest.mark.long
def test_a_lock_moves_with_its_key_in_a_split() -> None:
    cluster = Accounts()
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    request_id = cluster.submit("n1", update_all(b"2"), timeout_ns=5 * SECOND)
    cluster.run(20 * MS)
    cluster.split_range("n2", "u", name="t")
    cluster.run(SECOND)
    assert cluster.group("n3", "u").machine.transactions
    assert not cluster.group("n3", "t").machine.transactions
    cluster.step_filter = lambda *_: True
    cluster.run(SECOND)
    assert isinstance(cluster.replies[request_id], storage_pb2.TransactResponse)
    assert cluster.values() == [b"2"] * 3


def test_the_first_key_may_move_to_another_range_during_a_transaction() -> None:
    """The key's new range decides and deduplicates. Simulated seed 224 used the old range."""
    cluster = Accounts()
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    request_id = cluster.submit("n1", update_all(b"2"), timeout_ns=5 * SECOND)
    cluster.run(20 * MS)
    cluster.split_range("n1", "a")
    cluster.run(20 * MS)
    cluster.step_filter = lambda *_: True
    cluster.run(SECOND)
    answer = cluster.replies[request_id]
    assert isinstance(answer, storage_pb2.TransactResponse)
    assert answer.served.first_key == "a"
    assert cluster.values() == [b"2"] * 3


@pytest.mark.long
@pytest.mark.parametrize("decided", [False, True])
def test_locks_and_decisions_survive_snapshots_and_restarts(decided: bool) -> None:
    """Either the prepare responses or the commit messages are lost."""
    lost = Transaction.STEP_COMMIT if decided else Transaction.STEP_PREPARED
    settings = replace(NO_MAINTENANCE, snapshot_entries=1, snapshot_trailing_entries=0)
    cluster = Accounts(settings)
    cluster.step_filter = lambda _, step: step.step != lost
    assert (cluster.transact("n1", update_all(b"2")) is not None) is decided
    for name, key in (("n1", "b"), ("n2", "o"), ("n2", "v")):
        cluster.write(name, key, b"1", 30)
    cluster.run(SECOND)
    for node in cluster.names:
        cluster.start(node)
    cluster.step_filter = lambda *_: True
    cluster.run(3 * SECOND)
    assert cluster.values(cluster.leaders_of("")[0]) == [b"2" if decided else b"1"] * 3


@pytest.mark.long
def test_a_retried_transaction_takes_effect_once() -> None:
    cluster = Accounts()
    first = cluster.transact("n1", update_all(b"2"))
    cluster.transact("n1", update_all(b"1", expected=b"2", client="d"))
    assert cluster.transact("n1", update_all(b"2")) == first
    assert cluster.values() == [b"1"] * 3


@pytest.mark.long
def test_a_leader_that_does_not_know_the_next_range_broadcasts() -> None:
    """It joined after the split and is no replica of that range, so the key is not its own."""
    settings = replace(NO_MAINTENANCE, replicas=3, snapshot_entries=5, snapshot_trailing_entries=0)
    cluster = ShardedCluster(settings, spares=1)
    cluster.elect("n1")
    cluster.split_range("n1", "m")
    cluster.run(SECOND)
    for number in range(1, 11):
        cluster.write("n1", "a", b"1", number)
    cluster.run(SECOND)  # the split is in a snapshot by now
    add = control_pb2.CommandRequest(add_member=control_pb2.AddMember(node="n4"))
    cluster.submit("n1", add, timeout_ns=5 * SECOND)
    cluster.run(2 * SECOND)
    cluster.transfer_leadership("", "n4")
    assert [group.name for group in cluster.cores["n4"].groups] == [""]
    request = storage_pb2.TransactRequest()
    request.write_id.client_id, request.write_id.sequence = "d", 1
    for key in ("a", "n"):
        request.writes.add(key=key, value=b"2")
    for body in (request, storage_pb2.TransactRequest(reads=["n", "a"])):
        number = cluster.submit("n4", body, timeout_ns=5 * SECOND)
        cluster.run(SECOND)
        answer = cluster.replies[number]
        assert isinstance(answer, storage_pb2.TransactResponse)
    assert [item.versions[0].value for item in answer.reads] == [b"2", b"2"]


def test_an_increment_waits_for_a_transaction_that_has_checked_its_counter() -> None:
    cluster = Accounts()
    cluster.answer("n2", update("z", storage_pb2.UPDATE_INCREMENT, b"1", "d"))
    transaction = update_all(b"2")
    transaction.checks.add(key="z", expected=b"1")
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    request_id = cluster.submit("n1", transaction)
    cluster.run(20 * MS)
    increment = cluster.submit("n2", update("z", storage_pb2.UPDATE_INCREMENT, b"1", "e"))
    cluster.run(100 * MS)
    assert increment not in cluster.replies
    cluster.step_filter = lambda *_: True
    cluster.run(500 * MS)
    assert isinstance(cluster.replies[request_id], storage_pb2.TransactResponse)
    assert cluster.read("n2", "z") == [b"2"]


def test_a_transaction_with_the_write_id_of_an_update_is_refused_in_all_ranges() -> None:
    cluster = Accounts()
    cluster.answer("n1", update("b", storage_pb2.UPDATE_INCREMENT, b"1", sequence=10))
    assert isinstance(cluster.transact("n1", update_all(b"2", sequence=10)), InvalidRequest)
    assert cluster.values() == [b"1"] * 3
    assert cluster.is_idle()
