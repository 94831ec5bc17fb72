"""The leader of each range of keys, as clients learn it from redirects and responses."""

from bisect import bisect_right
from dataclasses import dataclass

from replication.errors import NotLeader
from replication.protocol import NodeId


@dataclass(slots=True)
class RangeLeader:
    """The leader of a range of keys, as far as the clients know."""

    node: NodeId | None = None
    term: int = 0
    term_learned_ns: int = 0
    is_confirmed: bool = False  # whether ``node`` has served a request, and is not just a hint
    next_poll_ns: int = 0  # until then, no waiting request asks for the leader again

    def forget(self, node: NodeId) -> None:
        """Forget the leader if it is ``node``."""
        if self.node == node:
            self.node, self.is_confirmed = None, False

    def update(self, now_ns: int, node: NodeId | None, term: int) -> None:
        if node != self.node:
            self.node, self.is_confirmed = node, False
        if term > self.term:
            self.term, self.term_learned_ns = term, now_ns


class LeaderCache:
    """A cache of range leaders; most clusters have a single range with all keys.

    A range ends where the next one begins. Ranges are split and never merged, so a late hint is
    harmless: it refers to a range that is already known.
    """

    def __init__(self) -> None:
        self._first_keys = [""]  # sorted
        self._leaders = [RangeLeader()]

    def range_containing(self, key: str) -> RangeLeader:
        return self._leaders[bisect_right(self._first_keys, key) - 1]

    def range_starting_at(self, first_key: str) -> RangeLeader:
        """Return the leader entry of the key range starting at ``first_key``; add it if new."""
        index = bisect_right(self._first_keys, first_key)
        if self._first_keys[index - 1] == first_key:
            return self._leaders[index - 1]
        self._first_keys.insert(index, first_key)
        self._leaders.insert(index, RangeLeader())
        return self._leaders[index]

    def apply_hint(self, now_ns: int, key: str, refused_by: NodeId, hint: NotLeader) -> None:
        """Learn from the redirect of a request for ``key``, unless it is outdated (Raft §5.1).

        A node that does not replicate the range knows no term, and names one of its replicas. Such
        a hint counts only while no leader is known.
        """
        leader = self.range_starting_at(hint.first_key)
        self.range_containing(key).forget(refused_by)
        if hint.term < leader.term and (hint.term or leader.node):
            return
        if hint.leader and hint.leader != refused_by:
            leader.update(now_ns, hint.leader, hint.term)
        elif hint.term > leader.term:
            leader.update(now_ns, None, hint.term)
