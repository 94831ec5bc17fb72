"""A range is split after a reader has locked keys, but before the response is sent."""

from leader.sharded.locks import Transactions, make_transaction_message
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.v1 import storage_pb2


def test_each_half_answers_for_its_own_keys_alone() -> None:
    """Regression: a half reported the other's key without a value, so it was read as empty."""
    versions = {key: storage_pb2.Version(value=key.encode()) for key in "ab"}
    step = make_transaction_message(
        ("", 1, 7), Transaction.STEP_PREPARE, [Lock(key=key) for key in "ab"]
    )
    step.request.reads.extend("ab")
    whole = Transactions()
    whole.prepare(5, step, {"a", "b"}, versions)
    for key in "ab":
        half = Transactions()
        half.prepared = whole.prepared_in_range({key})
        repeated = make_transaction_message(("", 1, 7), Transaction.STEP_PREPARE, [Lock(key=key)])
        repeated.request.CopyFrom(step.request)
        half.prepare(9, repeated, {key}, {key: versions[key]})
        (answer,) = half.take_prepare_results()
        assert [*answer.locks] == [Lock(key=key, index=5)]
        assert [item.key for item in answer.reads] == [key]
