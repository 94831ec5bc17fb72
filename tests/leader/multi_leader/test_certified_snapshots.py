"""A snapshot of the certified log keeps the results of the clients' last writes."""

from leader.multi_leader.certified import CertifyingMachine, encode_read_context
from leader.raft import RaftSettings
from leader.v1 import raft_pb2
from replication.errors import Conflict
from tests.support.harness.raft_cluster import put


def test_a_retry_after_a_snapshot_still_names_the_write_that_won():
    machine, restored = CertifyingMachine(RaftSettings()), CertifyingMachine(RaftSettings())
    for index, client in enumerate("ab", 1):
        entry = raft_pb2.Entry(put=put("k", b"v", client))
        entry.put.context = encode_read_context(None)
        refusal = machine.apply(index, entry).refusal
    assert refusal == Conflict(refusal.message, {"winner": "a:1"})
    for parts in machine.chunk_parts(100):
        restored.restore_chunk(b"".join(parts))
    restored.finish_restore(raft_pb2.Snapshot(index=2))
    assert restored.apply(3, entry).refusal == refusal
