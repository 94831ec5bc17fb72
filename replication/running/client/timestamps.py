"""Client-side timestamps for last-write-wins, as the drivers of Cassandra assign them. No I/O."""

from collections.abc import Callable

from replication.protocol import NodeId

_STEP_NS = 1_000  # those drivers count in microseconds


class ClientTimestamps:
    """The timestamps of one side's clients, each of which uses the wall clock of its home node.

    The clients at one node are the threads of one application. Their timestamps keep increasing
    when that clock steps back, like those of the drivers' ``MonotonicTimestampGenerator``. A wrong
    clock therefore reorders only the writes of clients at different nodes.
    """

    def __init__(self, wall_ns: Callable[[NodeId], int]) -> None:
        self._wall_ns = wall_ns
        self._last_ns: dict[NodeId, int] = {}

    def next_ns(self, home: NodeId) -> int:
        """Return the timestamp for a new write of a client at the node ``home``."""
        last_ns, wall_ns = self._last_ns.get(home, 0), self._wall_ns(home)
        self._last_ns[home] = wall_ns if wall_ns > last_ns else last_ns + _STEP_NS
        return self._last_ns[home]
