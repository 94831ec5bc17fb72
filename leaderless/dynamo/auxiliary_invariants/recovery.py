"""The state of a Dynamo node that a restart must restore."""

from collections.abc import Container, Iterator

from leaderless.dynamo.core import DynamoCore
from leaderless.dynamo.paxos import Acceptors
from leaderless.dynamo.replica import ReplicaStore
from leaderless.v1 import dynamo_pb2
from replication.node.invariants import RecoveredPart, recovered_parts
from replication.protocol import NodeId


def recovered_state(core: DynamoCore, restarted: DynamoCore) -> Iterator[RecoveredPart]:
    """Yield the keys, the Merkle trees, the hints, the Paxos state and the ring of both cores."""
    # A node purges the tombstones that are due at once.
    purged = restarted.node_state.replica.changed
    buffered = core._handoff._buffered  # these hints may be lost
    after = _durable_state(restarted, purged, buffered)
    return recovered_parts(_durable_state(core, purged, buffered), after)


def _durable_state(
    core: DynamoCore, purged: Container[str], buffered: Container[tuple[NodeId, str]]
) -> dict[str, object]:
    node, rings, forest = core.node_state, core.ring_manager, core.node_state.replica._forest
    hints = ((name, key) for name, target in core._handoff._targets.items() for key in target.hints)
    trees = () if forest is None else enumerate(map(forest.tree, range(node.settings.partitions)))
    return {
        "versions": _versions(node.replica, purged),
        "versions held as a fallback node": _versions(node.fallback_store, ()),
        "Merkle tree": {partition: tree._nodes for partition, tree in trees if tree.root},
        "hints": {hint for hint in hints if hint not in buffered},
        "Paxos state": _records(core.acceptors),
        "ring": rings.state,
        "vote on the next ring": _records(rings._ring_acceptors),
    }


def _versions(store: ReplicaStore, ignored: Container[str]) -> dict[str, bytes]:
    keys = store.keys()
    return {key: store.encoded_versions(key) for key in keys if key not in ignored}


def _records(acceptors: Acceptors) -> dict[str, dynamo_pb2.PaxosRecord]:
    return {key: record for key, record in acceptors._records.items() if record.ByteSize()}
