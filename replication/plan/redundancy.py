"""How many copies of a key a cluster keeps, and how many failed nodes it tolerates."""

from dataclasses import dataclass

from replication.backends.registry import load_backend
from replication.plan.guarantees import effective_quorums
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.wording.phrases import pluralize


@dataclass(frozen=True, slots=True)
class Redundancy:
    """The redundancy of one side of a plan. What its backend does not state is None."""

    nodes: int
    copies: int | None = None  # of each key
    # Any this many nodes can be lost for good: reads and writes of every key go on, perhaps after a
    # failover, and no acknowledged write is lost.
    failures: int | None = None

    def __str__(self) -> str:
        """Return a phrase such as "3 nodes, 3 copies, tolerates 1 failure"."""
        phrases = [pluralize(self.nodes, "node")]
        if self.copies is not None:
            phrases.append(pluralize(self.copies, "copy", "copies"))
        if self.failures is not None:
            phrases.append(f"tolerates {pluralize(self.failures, 'failure')}")
        return ", ".join(phrases)


def redundancy(plan: Plan, family: Family) -> Redundancy:
    """Return the redundancy of one side, with the quorums that the workload's requests use."""
    choice, nodes = plan.backends[family], len(plan.nodes)
    backend = load_backend(choice.path)
    if backend.redundancy is not None:
        return Redundancy(nodes, *backend.redundancy(choice.settings, nodes))
    promises = backend.promises(choice.settings, nodes)
    if not promises.n:
        return Redundancy(nodes)
    reads, writes = effective_quorums(plan, family, promises)
    # An acknowledged write may be on only W nodes, and a request needs R or W live replicas.
    return Redundancy(nodes, promises.n, min(writes - 1, promises.n - max(reads, writes)))
