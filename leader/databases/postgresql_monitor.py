"""Failover monitor for PostgreSQL: chooses the primary from the states that servers report.

PostgreSQL has no failover of its own: https://www.postgresql.org/docs/18/warm-standby-failover.html
This monitor preserves every write that standbys had to confirm, whatever the old primary does:

1. Enough standbys lose the primary: a majority of the nodes, and so many that every confirmed write
   is on at least one of them.
2. These standbys are detached from it. The remaining ones are too few to confirm another write.
3. The detached standby with the longest WAL is promoted. The others follow it or are rebuilt.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

RECONFIGURED_PATTERN = re.compile('parameter "primary_conninfo" changed|starting PostgreSQL')
# Log messages of a standby that is ahead of the point where its primary was promoted, or that needs
# WAL which the primary has already removed.
CANNOT_FOLLOW_PATTERN = re.compile(
    "before current recovery point|is not in this server's history|is behind recovery timeline"
    "|has already been removed"
)


@dataclass(frozen=True, slots=True)
class ReplicationState:
    """The replication state that a node reported."""

    at_s: float  # time of the report, on the event loop's clock
    leads: bool
    timeline: int  # WAL timeline; each promotion starts a new one
    follows: str = ""  # the node whose WAL it receives
    streams: bool = False  # whether its WAL receiver is streaming
    source: str = ""  # its primary_conninfo; "" for none
    receives: bool = False  # whether a WAL receiver is running, streaming or not
    end: int | None = None  # WAL position in bytes; None until it has replayed its local WAL


class FailoverMonitor:
    """Decides when to fail over, and which standby to promote."""

    def __init__(self, primary: str, members: int, copies: int, timeout_s: float) -> None:
        """Create a monitor for a cluster of ``members`` nodes, led by ``primary``.

        ``copies`` is the number of standbys that must confirm a write. A failover begins when
        enough standbys have had no contact with the primary for ``timeout_s``.
        """
        self.primary = primary
        majority = max(1, min(members // 2 + 1, members - 1))
        # Fewer than ``copies`` standbys are left out, so every confirmed write is on one of these.
        self._standbys_required = max(majority, members - copies) if copies else majority
        self._timeout_s = timeout_s
        self._known_standbys: set[str] = set()  # standbys that have streamed from this primary
        self._lost_since_s: float | None = None  # since when enough of them have not been streaming

    def record_streaming_standbys(self, states: Mapping[str, ReplicationState]) -> None:
        """Record which standbys stream from the primary.

        Called on every status poll, since the primary may crash before the monitor's next round.
        """
        primary = states.get(self.primary)
        if primary is None:
            return
        for node, state in states.items():
            if self._streams_from_primary(state) and state.timeline == primary.timeline:
                self._known_standbys.add(node)

    def _streams_from_primary(self, state: ReplicationState) -> bool:
        return state.streams and state.follows == self.primary

    def standbys_due_for_failover(
        self, now_s: float, states: Mapping[str, ReplicationState]
    ) -> set[str]:
        """Return the standbys that have lost contact with the primary, if a failover is due.

        Otherwise the set is empty. ``states`` is each node's latest state. A standby that still
        streams is on the primary's side of a partition and does not count.
        """
        self.record_streaming_standbys(states)
        lost = {
            node
            for node in self._known_standbys & states.keys()
            if not self._streams_from_primary(states[node])
        }
        if len(lost) < self._standbys_required:
            self._lost_since_s = None
        elif self._lost_since_s is None:
            self._lost_since_s = now_s
        due = self._lost_since_s is not None and now_s - self._lost_since_s >= self._timeout_s
        return lost if due else set()

    def choose_standby_to_promote(self, states: Mapping[str, ReplicationState]) -> str | None:
        """Return the standby to promote: the detached standby with the longest WAL.

        Returns None until enough standbys have been detached from the old primary.
        """
        positions = {
            node: state.end
            for node, state in states.items()
            if node in self._known_standbys
            and not (state.source or state.receives)
            and state.end is not None
        }
        if len(positions) < self._standbys_required:
            return None
        return max(positions, key=positions.__getitem__)

    def set_primary(self, primary: str) -> None:
        """Switch to a new primary and reset the failure detection."""
        self.primary, self._known_standbys, self._lost_since_s = primary, set(), None

    def forget_standby(self, node: str) -> None:
        """Stop counting a standby whose data is about to be replaced, until it streams again."""
        self._known_standbys.discard(node)


def cannot_follow_primary(log_tail: str) -> bool:
    """Whether the tail of a standby's server log shows that it can never follow its primary."""
    return bool(CANNOT_FOLLOW_PATTERN.search(RECONFIGURED_PATTERN.split(log_tail)[-1]))
