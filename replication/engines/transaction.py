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
        default = " (the default)" if self is shipped else f" (default {shipped.words})"
        return f"Transactions use the {self.words} isolation level{default}."


# Description of each isolation level, by its name in ``Promises.isolation``.
KEPT = {
    "read-committed": "Transactions are read committed, which allows lost updates.",
    "read-atomic": "Transactions are read atomic: their writes become visible together, but lost "
    "updates are possible.",
    "snapshot-isolation": "Transactions have snapshot isolation, which prevents lost updates.",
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
