"""A range is divided between the locks of a reader and the answer that tells of them."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from leader.sharded.locks import Transactions, step_of
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.cli import main
from replication.v1 import storage_pb2


def test_each_half_answers_for_its_own_keys_alone() -> None:
    """One named the other's key too, without its value: the reader took that key for empty."""
    versions = {key: storage_pb2.Version(value=key.encode()) for key in "ab"}
    step = step_of(("", 1, 7), Transaction.STEP_PREPARE, [Lock(key=key) for key in "ab"])
    step.request.reads.extend("ab")
    whole = Transactions()
    whole.prepare(5, step, {"a", "b"}, versions)
    for key in "ab":
        half = Transactions()
        half.prepared = whole.within({key})
        again = step_of(("", 1, 7), Transaction.STEP_PREPARE, [Lock(key=key)])
        again.request.CopyFrom(step.request)
        half.prepare(9, again, {key}, {key: versions[key]})
        (answer,) = half.take_answers()
        assert [*answer.locks] == [Lock(key=key, index=5)]
        assert [each.key for each in answer.reads] == [key]


def test_the_seed_that_found_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    command = "fuzz transfers --side leader --leader sharded --seeds 98400258 --workers 1"
    done = CliRunner().invoke(main, command.split())
    assert done.exit_code == 0, done.output[:500]
