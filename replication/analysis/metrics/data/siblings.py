"""Classifies every write that became a sibling of an earlier write as concurrent or blind.

- **Concurrent**: it overlapped an earlier sibling in time, a network partition separated them, or
  it is a read-modify-write whose read missed that sibling.
- **Blind**: it came after the earlier siblings, and its client did not read the key first. Such
  siblings accumulate without contention or faults, and last-write-wins would overwrite them.

A write counts when it is written, since replicas may only detect the siblings after a partition
heals. The first write of a sibling set is in neither class.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from replication.analysis.checks.lineage import find_sibling_sets
from replication.analysis.checks.loss_causes import were_separated_by_partition
from replication.checker.view import View, by_invocation, end_ns
from replication.history import Operation, Outcome


@dataclass(frozen=True, slots=True)
class SiblingWrites:
    """The writes that became siblings, in two disjoint classes."""

    concurrent: list[Operation]
    blind: list[Operation]

    @property
    def all(self) -> list[Operation]:
        return [*self.concurrent, *self.blind]


def classify_siblings(view: View) -> SiblingWrites:
    """Find and classify the writes that became siblings. Call this through ``View.cached``."""
    siblings: dict[int, Operation] = {}
    concurrent: set[int] = set()
    sets = view.cached(find_sibling_sets)
    groups = [sibling_set.versions for sibling_set in sets.kept_as_siblings]
    groups += [first.versions | second.versions for first, second in sets.merged]
    for versions in groups:
        writes = sorted(view.source_writes(versions.values()), key=by_invocation)
        siblings.update((write.index, write) for write in writes[1:])
        concurrent.update(write.index for write in _concurrent_writes(view, writes))
    return SiblingWrites(
        [write for write in siblings.values() if write.index in concurrent],
        [write for write in siblings.values() if write.index not in concurrent],
    )


def were_concurrent(view: View, earlier: Operation, write: Operation) -> bool:
    """Return whether two siblings were concurrent. If not, ``write`` was blind."""
    if write.index in view.cached(_read_modify_writes):
        return True
    if earlier.write_id in write.based_on:
        return False
    overlapped = earlier.client != write.client and end_ns(earlier) >= write.invoke_ns
    return overlapped or were_separated_by_partition(view, earlier, write)


def _concurrent_writes(view: View, writes: Sequence[Operation]) -> Iterator[Operation]:
    """Yield those of ``writes``, in invocation order, that were concurrent with an earlier one."""
    # A hot key has thousands of siblings. Only those in progress can overlap the next write, and
    # a partition that separated it from any write of a coordinator did so from the latest too.
    in_progress: list[Operation] = []
    latest_by_coordinator: dict[str | None, Operation] = {}
    for write in writes:
        in_progress = [other for other in in_progress if end_ns(other) >= write.invoke_ns]
        candidates = [*in_progress, *latest_by_coordinator.values()]
        if any(were_concurrent(view, other, write) for other in candidates):
            yield write
        in_progress.append(write)
        latest_by_coordinator[write.node] = write


def _read_modify_writes(view: View) -> set[int]:
    """Return the indexes of the writes that replace what their client had just read."""
    # In a random mix of gets and puts, a put follows a get of its key only by chance.
    if not (view.has_read_modify_writes or view.history.is_explicit):
        return set()
    indexes = set()
    for operations in view.by_key.values():
        previous: dict[str, Operation] = {}  # by client
        for operation in operations:
            read = previous.get(operation.client)
            previous[operation.client] = operation
            if read is None or read.kind.is_write or read.outcome is not Outcome.OK:
                continue
            has_context = {version.write_id for version in read.seen} <= {*operation.based_on}
            if operation.kind.is_write and has_context:
                indexes.add(operation.index)
    return indexes
