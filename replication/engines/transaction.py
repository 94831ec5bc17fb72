"""Atomic multi-key transactions and their isolation levels."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from replication.v1 import storage_pb2


class Isolation(StrEnum):
    """SQL isolation levels by name. Their meaning differs between databases."""

    READ_COMMITTED = "read-committed"
    REPEATABLE_READ = "repeatable-read"
    SERIALIZABLE = "serializable"

    @property
    def words(self) -> str:
        return self.value.replace("-", " ")

    def told(self, shipped: "Isolation") -> str:
        """Return the sentence for ``Engine.level``."""
        default = ", its default" if self is shipped else f" (default {shipped.words})"
        return f"Its transactions are at {self.words}{default}."


# Description of each isolation level, by its name in ``Promises.isolation``.
KEPT = {
    "read-committed": "Transactions are read committed: one may overwrite what another has just "
    "changed.",
    "read-atomic": "Transactions are seen whole, but one may overwrite what another has just "
    "changed.",
    "snapshot-isolation": "Transactions are snapshot isolated: none overwrites a change that it "
    "has not seen.",
    "serializable": "Transactions are serializable.",
}


@dataclass(frozen=True, slots=True)
class Transaction:
    """Keys to read, or values to write if all checks pass."""

    reads: Sequence[str] = ()
    level: storage_pb2.Consistency.ValueType = storage_pb2.CONSISTENCY_UNSPECIFIED
    checks: Mapping[str, str | None] = field(default_factory=dict)  # expected values; None: absent
    writes: Mapping[str, str] = field(default_factory=dict)
    # The owning client, if the transaction stays open between its reads and its writes. The
    # database then tracks the read set itself, and there are no checks.
    client: str = ""

    @property
    def local(self) -> bool:
        """Whether stale reads are allowed."""
        return self.level == storage_pb2.CONSISTENCY_LOCAL
