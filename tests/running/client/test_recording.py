"""Which earlier writes the history lists as replaced by a write."""

import pytest

from replication.history import OperationKind, Phase
from replication.plan.model import PlannedOperation, Update
from replication.protocol import Family
from replication.running.client.recording import Recorder
from replication.v1 import storage_pb2


@pytest.mark.parametrize("update", [None, Update.REPLACE])
def test_a_write_that_was_read_twice_is_replaced_once(update: Update | None) -> None:
    recorder = Recorder(Family.LEADERLESS)
    get = PlannedOperation("c1", 1, None, OperationKind.GET, "k")
    read, _ = recorder.begin(get, 1, Phase.LOAD, 0, 0)
    version = storage_pb2.Version(write_id=storage_pb2.WriteId(client_id="c2", sequence=7))
    response = storage_pb2.GetResponse(context=b"context", versions=[version, version])
    recorder.record_success(1, read, "n1", response)

    put = PlannedOperation("c1", 2, None, OperationKind.PUT, "k", "v", update=update)
    write, _ = recorder.begin(put, 2, Phase.LOAD, 2, 2)

    assert write.based_on == ["c2:7"]
