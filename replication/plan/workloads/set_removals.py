"""A set workload that also removes elements, with the store's native sets."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.operations import GeneratedWorkload, named_rng


@dataclass(frozen=True, slots=True)
class SetWorkloadWithRemovals(GeneratedWorkload):
    """A set workload in which a fraction of the writes removes an element of the preceding read.

    Every element is still added only once, which the checks rely on.
    """

    removal_fraction: float = 0.0  # of the writes

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the operations of the client with the zero-based index ``client``."""
        draw = named_rng(seed, "workload", f"c{client + 1}", "removals").random
        for planned in GeneratedWorkload.operations(self, seed, client, duration_ns):
            if planned.update is Update.ADD and draw() < self.removal_fraction:
                yield replace(planned, update=Update.REMOVE)
            else:
                yield planned
