"""When a node begins a snapshot (dissertation §5.1.3)."""

from collections.abc import Sequence

from leader.raft.settings import RaftSettings
from replication.protocol import NodeId

# Of a large snapshot's size: the log that causes the next one. Less memory costs more writing.
LARGE_LOG_FRACTION = 0.55


class SnapshotSchedule:
    """Decides when a snapshot is due, so that the members of a cluster take turns.

    All members apply the same entries, so their periods between snapshots are equally long. After a
    snapshot that they have in common, or at the start, each makes one period longer or shorter by
    its rank. From then on their snapshots are evenly spread over the period.
    """

    def __init__(self, settings: RaftSettings, node: NodeId) -> None:
        self._settings = settings
        self._node = node
        self._phase = 0.0  # this node's place among the members, from 0 to less than 1
        self._period_factor = 1.0  # for the next period of a state that is large enough

    def on_start(self, members: Sequence[NodeId], has_own_snapshot: bool) -> None:
        self._phase = _phase_of(self._node, members)
        self._period_factor = 1 if has_own_snapshot else 1 + self._phase

    def on_installed(self, members: Sequence[NodeId], sender: NodeId) -> None:
        self._phase = _phase_of(self._node, members)
        self._period_factor = (self._phase - _phase_of(sender, members)) % 1 or 1

    def on_begun(self, state_bytes: int) -> None:
        if state_bytes >= self._settings.staggered_bytes_min:
            self._period_factor = 1

    def is_log_long(self, entries: int, log_bytes: int, last_bytes: int, state_bytes: int) -> bool:
        """Return whether the entries since the last snapshot call for a new one.

        They must be as large as that snapshot, ``last_bytes``, so that snapshots cost no more than
        the log. The log is in memory too, so for a large snapshot a fraction of its size is enough.
        """
        settings = self._settings
        factor = self._period_factor if state_bytes >= self._settings.staggered_bytes_min else 1
        entries_min = factor * settings.snapshot_entries
        if entries < entries_min and log_bytes < factor * settings.snapshot_bytes:
            return False
        bytes_min = min(last_bytes, max(LARGE_LOG_FRACTION * last_bytes, settings.snapshot_bytes))
        return log_bytes >= factor * bytes_min

    def has_state_shrunk(self, state_bytes: int, peak_bytes: int) -> bool:
        """Return whether a snapshot would free much of the space of deleted values.

        Deletes are small entries, so the size of the log does not show that.
        """
        freed_bytes = peak_bytes - state_bytes
        return (
            freed_bytes >= self._settings.freed_bytes_min
            and 2 * freed_bytes >= (1 + self._phase) * state_bytes
        )


def _phase_of(node: NodeId, members: Sequence[NodeId]) -> float:
    return members.index(node) / len(members) if node in members else 0
