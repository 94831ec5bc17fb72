"""The two harms to an application's data, by the same rules for every system.

- **Lost write** (``checks.lost_writes``): the store dropped an acknowledged write.
- **Lost update** (``checks.lost_updates``): a read-modify-write replaced one that it had not seen.

A write counts once. If the nodes don't report their versions, a missing update may be of neither
kind for lack of evidence (``LostUpdates.unexplained``). A blind put that a later or overlapping put
replaced is no loss.
"""

from dataclasses import dataclass

from replication.analysis.checks.loss_causes import lost_write_cause
from replication.analysis.checks.lost_updates import LostUpdates, find_lost_updates
from replication.analysis.checks.lost_writes import find_lost_writes, lost_writes
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import View, by_completion
from replication.history import Operation

LOST_UPDATE = "lost update"


@dataclass(frozen=True, slots=True)
class Losses:
    """The acknowledged writes that are gone, each kind in order of acknowledgement."""

    lost: list[Operation]
    updates: LostUpdates | None  # None: the workload has no read-modify-writes
    causes: dict[int, str]  # by the write's index: a ``LossCause``, or ``LOST_UPDATE``

    @property
    def overwritten(self) -> list[Operation]:
        return [] if self.updates is None else self.updates.writes

    @property
    def all(self) -> list[Operation]:
        return sorted([*self.lost, *self.overwritten], key=by_completion)


def classify_losses(view: View) -> Losses:
    """Find and classify the losses of a run. Call this through ``View.cached``."""
    if not view.cached(versions_identify_writes):
        return Losses([], None, {})
    losses = Losses(lost_writes(view), view.cached(find_lost_updates), {})
    for index, loss in view.cached(find_lost_writes).by_index.items():
        losses.causes[index] = lost_write_cause(view, loss).value
    for write in losses.overwritten:
        losses.causes[write.index] = LOST_UPDATE
    return losses
