"""Failover monitor for PostgreSQL: chooses the primary from the states that servers report.

PostgreSQL has no failover of its own: https://www.postgresql.org/docs/15/warm-standby-failover.html
This monitor preserves every write that standbys had to confirm, whatever the old primary does:

1. Enough standbys lose the primary: a majority of the nodes, and so many that every confirmed write
   is on at least one of them.
2. These standbys are detached from it. The remaining ones are too few to confirm another write.
3. The detached standby with the longest WAL is promoted. The others follow it or are rebuilt.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

TOLD = re.compile('parameter "primary_conninfo" changed|starting PostgreSQL')
# Log messages of a standby that is ahead of the point where its primary was promoted, or that needs
# WAL which the primary has already removed.
LEFT_BEHIND = re.compile(
    "before current recovery point|is not in this server's history|is behind recovery timeline"
    "|has already been removed"
)


@dataclass(frozen=True, slots=True)
class Seen:
    """The replication state that a node reported."""

    at_s: float  # time of the report, on the event loop's clock
    leads: bool
    timeline: int  # WAL timeline; each promotion starts a new one
    follows: str = ""  # the node whose WAL it receives
    streams: bool = False  # whether its WAL receiver is streaming
    source: str = ""  # its primary_conninfo; "" for none
    receives: bool = False  # whether a WAL receiver is running, streaming or not
    end: int | None = None  # WAL position in bytes; None until it has replayed its local WAL


class Monitor:
    """Decides when to fail over, and which standby to promote."""

    def __init__(self, primary: str, members: int, copies: int, patience_s: float) -> None:
        """``copies`` is how many standbys a write waits for."""
        self.primary = primary
        majority = max(1, min(members // 2 + 1, members - 1))
        # Fewer than ``copies`` standbys are left out, so every confirmed write is on one of these.
        self._enough = max(majority, members - copies) if copies else majority
        self._patience_s = patience_s
        self._followed: set[str] = set()  # standbys that have streamed from this primary
        self._lost_s: float | None = None  # since when enough of them have not been streaming

    def look(self, seen: Mapping[str, Seen]) -> None:
        """Record which standbys stream from the primary.

        Called on every status poll, since the primary may crash before the monitor's next round.
        """
        primary = seen.get(self.primary)
        for node, state in seen.items():
            if self._streams(state) and primary is not None and primary.timeline == state.timeline:
                self._followed.add(node)

    def _streams(self, seen: Seen) -> bool:
        return seen.streams and seen.follows == self.primary

    def lost(self, now_s: float, seen: Mapping[str, Seen]) -> set[str]:
        """Return the standbys that lost the primary if a failover is due, else an empty set.

        A standby that still streams is on the primary's side of a partition and does not count.
        """
        self.look(seen)
        lost = {node for node in self._followed & seen.keys() if not self._streams(seen[node])}
        if len(lost) < self._enough:
            self._lost_s = None
        elif self._lost_s is None:
            self._lost_s = now_s
        due = self._lost_s is not None and now_s - self._lost_s >= self._patience_s
        return lost if due else set()

    def heir(self, seen: Mapping[str, Seen]) -> str | None:
        """Return the standby to promote once enough standbys are detached; None until then."""
        positions = {
            node: state.end
            for node, state in seen.items()
            if node in self._followed
            and not (state.source or state.receives)
            and state.end is not None
        }
        return max(positions, key=positions.__getitem__) if len(positions) >= self._enough else None

    def replace(self, primary: str) -> None:
        """Switch to a new primary and reset the failure detection."""
        self.primary, self._followed, self._lost_s = primary, set(), None

    def forget(self, node: str) -> None:
        """Treat a node as new: it has lost the writes that it confirmed."""
        self._followed.discard(node)


def is_left_behind(said: str) -> bool:
    """Whether the tail of a standby's server log shows that it can never follow its primary."""
    return bool(LEFT_BEHIND.search(TOLD.split(said)[-1]))
