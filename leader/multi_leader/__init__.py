"""Several leaders: every node takes writes, for instance one in each data centre.

``mode`` says when a leader answers, and so what becomes of two writes of one key at once.

- ``async`` (``core``): at once, and the others hear of it afterwards. Nobody waits for a far data
  centre, and conflicts are found when it is too late to refuse them: the latest write wins, or all
  are kept, or each key has one leader that takes its writes (``home``). As in MySQL's and
  PostgreSQL's multi-source replication, CouchDB, and DynamoDB's global tables.
- ``certified`` (``certified``): when all agree on the order, and nobody else has written the key in
  between. As in MySQL Group Replication and Galera.

Begin with ``settings``, ``log`` (the writes of each leader), ``keys`` (what a leader holds),
``peers`` (who tells whom), ``core``.
The messages and what is on disk: ``protos/leader/v1/multi_leader.proto``.

What ``async`` guarantees while disks forget nothing:

* Leaders that can talk come to hold the same, whatever was lost, late, doubled or in another order.
* With ``causal``, nobody sees an answer without what it answers, if clients stay with one leader.
* A write reaches everybody even if its leader dies after it has told one other.
* A deleted key does not come back: its tombstone stays until every leader has it.

Members are fixed. Nobody hands over or is elected: a leader that dies takes nothing away but its
own last writes, until it is back.
"""

from random import Random

from leader.multi_leader.certified import CertifiedCore
from leader.multi_leader.core import AsyncCore
from leader.multi_leader.settings import Mode, MultiLeaderSettings, promises
from leader.v1 import multi_leader_pb2
from replication.protocol import Backend, Core, Family, Membership
from replication.v1 import storage_pb2

__all__ = ["AsyncCore", "CertifiedCore", "Mode", "MultiLeaderSettings", "backend"]


def create(membership: Membership, settings: MultiLeaderSettings, rng: Random) -> Core:
    """Make a node of a cluster; see ``Backend.create``."""
    core = CertifiedCore if settings.mode is Mode.CERTIFIED else AsyncCore
    return core(membership, settings, rng)


backend = Backend(
    name="multi_leader",
    family=Family.LEADER,
    title="Several leaders",
    message_type=multi_leader_pb2.MultiLeaderMessage,
    settings_type=MultiLeaderSettings,
    summary=MultiLeaderSettings.summary,
    unused=MultiLeaderSettings.unused,
    create=create,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
)
