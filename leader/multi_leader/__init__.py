"""Multi-leader replication: every node accepts writes, for instance one per data centre.

``mode`` sets when a leader acknowledges a write, and so how concurrent writes to a key are handled.

* ``async`` (``core``): immediately; replication follows. No client waits for a remote data centre,
  but conflicts are detected too late to reject them: the last write wins, or all are kept as
  siblings, or each key has one leader that takes its writes (``home``). As in MySQL's and
  PostgreSQL's multi-source replication, CouchDB, and DynamoDB's global tables.
* ``certified`` (``certified``): once the nodes agree on the order, and only if no other write to
  the key was committed in between. As in MySQL Group Replication and Galera.

Start with ``settings``, ``log`` (the writes of each leader), ``keys`` (a leader's key-value state),
``peers`` (replication topology and progress), ``core``. ``log_transfer`` and ``snapshots`` catch up
lagging leaders, ``tombstones`` purges deletes, and ``invariants`` states what must hold at every
step. Messages and disk format are in ``protos/leader/v1/multi_leader.proto``.

Guarantees of ``async``, as long as no disk loses data:

* Leaders that can communicate converge, despite lost, delayed, duplicated or reordered messages.
* With ``causal``, a client that stays with one leader never sees a write without the writes that it
  depends on.
* A write reaches all leaders even if its origin fails after replicating it to just one other.
* A deleted key does not reappear: its tombstone is kept until every leader has it.

A leader that was emptied or restored from a backup gets the others' writes again, and its own that
they have. A restored leader learns of its loss from a peer's first message. A write that it accepts
before that may reuse the number of a lost one, and the leaders may then differ on both keys.

A leader begins a new sequence of write numbers after every start, so version vectors grow by one
entry if it then writes.

Membership is fixed, and there is no election or leadership transfer: when a leader fails, only its
own unreplicated writes are unavailable until it returns.
"""

from random import Random

from leader.multi_leader.certified import CertifiedCore
from leader.multi_leader.core import AsyncCore
from leader.multi_leader.message_data import multi_leader_data_parts
from leader.multi_leader.settings import Mode, MultiLeaderSettings, promises
from leader.v1 import multi_leader_pb2
from replication.node.arrivals import data_parts
from replication.protocol import Backend, Core, Family, Membership
from replication.v1 import storage_pb2

__all__ = ["AsyncCore", "CertifiedCore", "Mode", "MultiLeaderSettings", "backend"]


def create(membership: Membership, settings: MultiLeaderSettings, rng: Random) -> Core:
    core = CertifiedCore if settings.mode is Mode.CERTIFIED else AsyncCore
    return core(membership, settings, rng)


data_parts.register(multi_leader_pb2.MultiLeaderMessage, multi_leader_data_parts)

backend = Backend(
    name="multi_leader",
    family=Family.LEADER,
    title="Multi-leader",
    message_type=multi_leader_pb2.MultiLeaderMessage,
    reports_versions=True,
    settings_type=MultiLeaderSettings,
    summary=MultiLeaderSettings.summary,
    cautions=MultiLeaderSettings.cautions,
    unused=MultiLeaderSettings.unused,
    refusals=MultiLeaderSettings.refusals,
    create=create,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
)
