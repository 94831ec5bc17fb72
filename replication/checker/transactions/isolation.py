"""Transaction isolation levels, and the result type of the check that tests a history for them."""

from dataclasses import dataclass, field
from enum import IntEnum

from replication.checker.findings import Finding, Verdict


class Level(IntEnum):
    """Isolation levels, weakest first. Each level implies those before it."""

    NONE = 0
    READ_UNCOMMITTED = 1
    READ_COMMITTED = 2
    READ_ATOMIC = 3
    SNAPSHOT_ISOLATION = 4
    SERIALIZABLE = 5
    STRICT_SERIALIZABLE = 6

    @property
    def display_name(self) -> str:
        return self.name.lower().replace("_", " ")

    @property
    def option(self) -> str:
        """The level's name on the command line and in JSON, such as "read-committed"."""
        return self.name.lower().replace("_", "-")

    @classmethod
    def from_option(cls, option: str) -> "Level":
        return cls[option.upper().replace("-", "_")]


LEVELS = tuple(level for level in Level if level is not Level.NONE)


@dataclass(slots=True)
class TransactionFinding(Finding):
    levels: dict[str, Verdict] = field(default_factory=dict)  # by option, the weakest first
    order: list[int] = field(default_factory=list)  # a valid serial order, as invocation lines
