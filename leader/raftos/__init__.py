"""raftos 0.2.6, the published package, behind the same API.

It is not a core and cannot be simulated: its own timers and coroutines run on the host's event
loop, and it writes its own files, which it never syncs. ``adapter`` connects it to the host.

It runs as published, except for the network (its datagrams travel over the project's peer links, so
that link faults apply to them) and what current Pythons have removed:

* ``raftos.server`` is not used: it makes a queue with ``loop=``, gone since Python 3.10.
* ``asyncio.futures.InvalidStateError`` is put back, gone since 3.8; without it nothing is applied.
* The serializer is the package's own JSON one. With its default, MessagePack, the fifth write to a
  log cannot be read back, on any Python.
* ``cryptography`` is left out (its pin does not build): raftos then sends in the clear.

Writes are made one at a time, as in its own ``Replicated.set``. A write that has reached its
deadline ends with an unknown outcome, and the next one waits until it is done.

Its known faults, from the source and from measurements: a node forgets its vote whenever it becomes
a follower; a majority is counted without the node itself, so half of an even cluster is one; reads
come from the leader's memory without confirmation; a late copy of an AppendEntries makes a follower
erase committed entries; entries of older terms are not committed. It claims to be Raft, and the
checks hold it to that.

Install it with ``uv sync --extra raftos``, which overrides its pins, or without them:
``pip install --no-deps raftos==0.2.6 msgpack``.
"""

from leader.raftos.adapter import RaftosCore, RaftosSettings, promises
from leader.v1 import raftos_pb2
from replication.protocol import Backend, Family
from replication.v1 import storage_pb2

__all__ = ["RaftosSettings", "backend"]

backend = Backend(
    name="raftos",
    family=Family.LEADER,
    title="raftos 0.2.6",
    message_type=raftos_pb2.RaftosDatagram,
    settings_type=RaftosSettings,
    summary=RaftosSettings.summary,
    create=RaftosCore,
    consistencies=frozenset({storage_pb2.CONSISTENCY_LOCAL}),
    promises=promises,
    hosted=True,
)
