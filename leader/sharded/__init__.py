"""Many Raft groups over the same nodes: each has a range of the keys, and a leader of its own.

One leader can do no more than its node. Here the keys are divided into ranges, each node leads some
of them, and more nodes do more work. CockroachDB, TiKV and YugabyteDB are built like this.

Read in this order: ``settings``, ``ranges`` (a range as the state of a group, and how it is
divided), ``store`` (one store for all groups), ``group`` (a ``RaftCore`` whose clock can stand
still), ``groups`` (who has a key, who is awake), ``post`` (one message per node, one write for
all), ``peers`` (who lives), ``members`` (who is in the cluster), ``upkeep`` (sleep, splits,
balance), ``core`` (the seam); ``invariants`` says what must hold at every step. The messages:
``protos/leader/v1/sharded.proto``.

Each group is ``leader.raft`` as it is, with its promises: linearizable, and nothing acknowledged is
lost. They hold for each key, and for transactions, within one range or over several.

* *Routing.* A node refuses what it does not lead, and names the leader and the first key of its
  range (``NotLeader.first_key``); clients remember ranges. What was meant for a range that has lost
  the key meanwhile is handed to the right one.
* *Splits* happen under load, as an entry of the range's log (``ranges``). The node that led the old
  range stands for election in the new one at once.
* *Quiet groups* sleep, and cost nothing (``group``, ``upkeep``). A node that falls silent wakes the
  groups that it leads, on all others.
* *Members* join and leave: the first range has them in its log, and from them follows who is to
  hold each of the others (``members``): all nodes, or ``replicas`` of them. No node leaves while it
  is a voter of a range that has yet to follow the last change.
* *What is left out.* Ranges are never joined. A node that a range has left keeps its old copy. A
  split copies the upper part of the keys in one write.
"""

from leader.raft.settings import DefaultRead
from leader.sharded.core import ShardedCore, create
from leader.sharded.settings import ShardedSettings, promises
from leader.v1 import sharded_pb2
from replication.protocol import Backend, Family
from replication.v1 import storage_pb2

__all__ = ["DefaultRead", "ShardedCore", "ShardedSettings", "backend", "create"]

backend = Backend(
    name="sharded",
    family=Family.LEADER,
    title="Sharded Raft",
    message_type=sharded_pb2.ShardedMessage,
    settings_type=ShardedSettings,
    summary=ShardedSettings.summary,
    unused=ShardedSettings.unused,
    create=create,
    consistencies=frozenset(
        {
            storage_pb2.CONSISTENCY_LINEARIZABLE,
            storage_pb2.CONSISTENCY_LEASE,
            storage_pb2.CONSISTENCY_LOCAL,
        }
    ),
    promises=promises,
)
