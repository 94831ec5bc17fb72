"""The messages with log entries that have overtaken an earlier one, at their receiver."""

from collections.abc import Callable
from typing import Generic, TypeVar

from leader.raft.log import Index

Append = TypeVar("Append")


class EarlyAppends(Generic[Append]):
    """One leader's messages that begin after the end of this node's log.

    Each is appended once the gap before it has closed, as if the network had delayed it until then.
    So the leader need only resend what was lost. Until then they are not durable, and do not count
    toward a commit.
    """

    def __init__(self, inflight_max: int) -> None:
        # Messages from before the leader last went back may still be here.
        self._count_max = 2 * inflight_max
        self._appends: dict[Index, Append] = {}  # by the index before their first entry
        self.term = 0  # of their leader; 0 if no message was early
        self._match_index: Index = 0  # the highest in that term

    def clear(self) -> None:
        self._appends.clear()
        self.term = self._match_index = 0

    def keep(self, term: int, prev_index: Index, message: Append) -> bool:
        """Return whether ``message`` is kept. At the limit, the one furthest ahead is dropped."""
        if term != self.term:
            self.clear()
            self.term = term
        self._appends[prev_index] = message
        if len(self._appends) > self._count_max:
            del self._appends[max(self._appends)]
        return prev_index in self._appends

    def append_following(
        self, term: int, match_index: Index, last_index: Index, append: Callable[[Append], Index]
    ) -> Index:
        """Append the messages that follow ``match_index``; return up to where the logs match then.

        The log ends at ``last_index``, and matches that of the leader of ``term`` up to
        ``match_index``. ``append`` returns the index of a message's last entry.
        """
        if term != self.term:
            self.clear()
            return match_index
        for prev_index in sorted(self._appends):
            if prev_index <= match_index:
                match_index = max(match_index, append(self._appends.pop(prev_index)))
        # The answer to a duplicate also covers the messages that were appended after the original.
        self._match_index = max(match_index, min(self._match_index, last_index))
        return self._match_index
