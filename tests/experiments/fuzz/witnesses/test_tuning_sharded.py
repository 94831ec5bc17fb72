"""Witnesses of the bugs in ``tuning-sharded.toml``. Each ends by checking a guarantee."""

from dataclasses import replace

from leader.v1.sharded_pb2 import ShardedMessage, Transaction
from replication.protocol import NodeId
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import MS, get, put
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster, read_result


class TwoRanges(ShardedCluster):
    """n1 leads the range with the key "a", n2 the one with "u" and "v". All keys hold "1"."""

    def __init__(self) -> None:
        super().__init__(replace(NO_MAINTENANCE, split_at="m"))
        self.run_until(lambda: bool(self.leaders_of("") and self.leaders_of("m")))
        for name, node in (("", "n1"), ("m", "n2")):
            if self.leaders_of(name) != [node]:
                self.transfer_leadership(name, node)
        for sequence, (node, key) in enumerate((("n1", "a"), ("n2", "u"), ("n2", "v")), 1):
            assert isinstance(self.write(node, key, b"1", sequence), storage_pb2.PutResponse)

    def lose(self, *kinds: int) -> None:
        """From now on, lose exactly these kinds of two-phase commit message."""
        self.step_filter = lambda _, step: step.step not in kinds

    def reads(self, request_id: int) -> list[list[bytes]]:
        """Wait for the result of a read-only transaction, and return the values of each key."""
        self.run_until(lambda: request_id in self.replies)
        result = self.replies[request_id]
        assert isinstance(result, storage_pb2.TransactResponse), result
        return [[version.value for version in read.versions] for read in result.reads]

    def values(self, node: NodeId = "n1") -> list[list[bytes]]:
        """Read "a" and "u" in one transaction."""
        return self.reads(self.submit(node, storage_pb2.TransactRequest(reads=["a", "u"])))

    def commit(self, body: storage_pb2.TransactRequest) -> None:
        assert isinstance(self.answer("n1", body), storage_pb2.TransactResponse)


def update_both(expected: bytes | None = None) -> storage_pb2.TransactRequest:
    """Return a transaction that sets "a" and "u" to "2"; with ``expected``, a conditional one."""
    return storage_pb2.TransactRequest(
        write_id={"client_id": "t", "sequence": 1},
        writes=[{"key": key, "value": b"2"} for key in "au"],
        checks=[{"key": key, "expected": expected} for key in "au" if expected],
    )


def test_a_late_prepare_does_not_undo_a_later_write() -> None:
    cluster = TwoRanges()
    steps: list[Transaction] = []

    def record_and_lose_done(_: NodeId, step: Transaction) -> bool:
        steps.append(step)
        return step.step != Transaction.STEP_DONE

    cluster.step_filter = record_and_lose_done
    cluster.commit(update_both())
    assert isinstance(cluster.write("n2", "u", b"3", 4), storage_pb2.PutResponse)
    assert steps[0].step == Transaction.STEP_PREPARE
    cluster.receive("n2", "n1", ShardedMessage(life=1, transactions=steps[:1]))
    cluster.run(200 * MS)
    assert cluster.values() == [[b"2"], [b"3"]]


def test_a_transaction_is_atomic_across_a_split() -> None:
    cluster = TwoRanges()
    cluster.lose(Transaction.STEP_COMMIT)
    cluster.commit(update_both())
    cluster.split_range("n2", "t", name="m")
    cluster.run_until(lambda: bool(cluster.leaders_of("t")))
    cluster.lose()
    assert cluster.values() == [[b"2"], [b"2"]]


def test_a_transaction_does_not_overwrite_a_put_that_its_check_excludes() -> None:
    """In either serial order the put wins: if it comes first, the transaction's check fails."""
    cluster = TwoRanges()
    cluster.lose(Transaction.STEP_PREPARED)
    cluster.submit("n1", update_both(expected=b"1"))
    cluster.settle()
    request_id = cluster.submit("n2", put("u", b"3", "d"))
    cluster.settle()
    cluster.lose()
    cluster.run(200 * MS)
    assert isinstance(cluster.replies[request_id], storage_pb2.PutResponse)
    assert cluster.read("n2", "u") == [b"3"]


def test_a_transaction_reads_all_its_keys_across_a_split() -> None:
    cluster = TwoRanges()
    cluster.lose(Transaction.STEP_PREPARED)
    request_id = cluster.submit("n1", storage_pb2.TransactRequest(reads=["a", "u", "v"]))
    cluster.settle()
    cluster.split_range("n2", "v", name="m")
    cluster.run_until(lambda: bool(cluster.leaders_of("v")))
    cluster.lose()
    assert cluster.reads(request_id) == [[b"1"]] * 3


def test_a_transaction_is_atomic_across_a_failover_of_its_coordinator() -> None:
    cluster = TwoRanges()
    cluster.lose(Transaction.STEP_COMMIT)
    cluster.commit(update_both())
    # n3 has the decision, but not the commit index. It wins, but cannot commit for a while.
    votes = {("n3", "request_vote"), ("n2", "request_vote_result")}
    cluster.route_filter = lambda sender, to, group, kind: group == "m" or (sender, kind) in votes
    cluster.run_until(lambda: "n3" in cluster.leaders_of(""))
    cluster.run(150 * MS)
    cluster.route_filter = lambda *_: True
    cluster.lose()
    assert cluster.values("n3") == [[b"2"], [b"2"]]


def test_a_term_of_a_new_range_has_one_leader() -> None:
    cluster = ShardedCluster()
    cluster.elect("n1")

    def elect_with_n3(candidate: NodeId, parent_reaches: set[NodeId]) -> int:
        votes = {(candidate, "n3", "request_vote"), ("n3", candidate, "request_vote_result")}
        cluster.route_filter = lambda sender, to, group, kind: (
            (sender, to, kind) in votes if group == "m" else to in parent_reaches
        )
        cluster.run_until(lambda: candidate in cluster.leaders_of("m"))
        return cluster.group(candidate, "m").core.replica.term

    cluster.split_range("n1", "m")
    first_term = elect_with_n3("n1", {"n1", "n2"})  # n3 votes before it has applied the split
    second_term = elect_with_n3("n2", {"n1", "n2", "n3"})
    assert first_term != second_term


def test_a_read_that_overlaps_a_split_finds_its_key() -> None:
    cluster = ShardedCluster()
    cluster.elect("n1")
    cluster.write("n1", "u", b"1", 1)
    cluster.split_range("n1", "m")
    request_id = cluster.submit("n1", get("u"))
    cluster.settle()
    assert read_result(cluster.replies[request_id]) in ([b"1"], "NotLeader")
