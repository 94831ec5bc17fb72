"""Data types for recorded transactions and for the anomalies found in them."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from replication.analysis.findings import Verdict
from replication.analysis.transactions.cycles import Step
from replication.analysis.transactions.graph import Kind
from replication.analysis.transactions.isolation import Level
from replication.analysis.view import NEVER
from replication.history import Outcome

READ, WRITE, APPEND = "r", "w", "append"
Action: TypeAlias = tuple[str, Hashable, Any]  # READ, WRITE or APPEND; the key; the value


@dataclass(slots=True)
class Transaction:
    """One transaction. Times are positions in the file: only their order counts."""

    process: str | None
    actions: Sequence[Action]
    begin: int
    end: int = NEVER  # NEVER if the outcome is unknown: it may take effect at any later time
    outcome: Outcome = Outcome.UNKNOWN
    line: int = 0  # 0: inferred from reads, and not in the file
    end_line: int | None = None
    who: str = ""  # label for reports, instead of its line numbers


@dataclass(slots=True)
class Transactions:
    """A history in the order in which the transactions began."""

    all: list[Transaction]
    notes: list[str] = field(default_factory=list)


@dataclass(slots=True)
class Anomaly:
    """A violation that a few transactions show directly, without a dependency cycle."""

    name: str  # a key of ``descriptions._ANOMALIES``
    holds: Level  # the strongest level that can still hold
    transactions: tuple[int, ...]  # their numbers; the first one observed the anomaly
    key: Hashable
    value: Any = None


@dataclass(slots=True)
class Cycle:
    """A dependency cycle: each transaction must precede the next."""

    steps: list[Step]
    derived: bool = False  # whether some write order was inferred from the level being checked

    @property
    def is_stale_read(self) -> bool:
        """Whether the cycle is one read of a version that was overwritten before it began."""
        kinds = {step.kind for step in self.steps}
        return len(self.steps) == 2 and kinds in ({Kind.RW, None}, {Kind.OVER, None})


@dataclass(slots=True)
class Judgement:
    """The isolation violations of a history."""

    keys: list[Hashable]  # indexed by ``Step.key``
    # Each violation, keyed by the strongest level that it still allows.
    broken: dict[Level, Anomaly | Cycle] = field(default_factory=dict)
    anomalies: list[Anomaly] = field(default_factory=list)  # all of them
    held: Level = Level.STRICT_SERIALIZABLE  # established, unless ``broken`` lowers it
    order: list[int] | None = None  # a strict serial order, if there is one
    notes: list[str] = field(default_factory=list)
    repeated: str = ""  # describes a value written twice, which makes reads ambiguous

    @property
    def strongest(self) -> Level:
        """The strongest level that holds for certain."""
        return min(self.held, *self.broken, Level.STRICT_SERIALIZABLE)

    def verdict(self, level: Level) -> Verdict:
        if level <= self.strongest:
            return Verdict.VALID
        return Verdict.VIOLATED if self.broken and level > min(self.broken) else Verdict.UNKNOWN
