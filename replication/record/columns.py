"""The columns of the database results: the metrics collected for every system."""

from collections.abc import Sequence
from dataclasses import dataclass

SMALL = ("cluster.nodes=3", "workload.arrival.rate=30/s")  # a load that a laptop can sustain


@dataclass(frozen=True, slots=True)
class Question:
    """A column: one metric of a scenario."""

    name: str  # used in rows.toml and in page names
    heading: str
    scenario: str
    measure: str
    right: float | None  # the correct value; None: any value is acceptable
    finding: str  # "{system} lost {value} ..."
    witness: str = ""  # the check that provides an example
    judge: str = ""  # an independent check that confirms the finding
    settings: Sequence[str] = ()
    timed: bool = False  # it measures time, so an overloaded machine invalidates it

    def is_wrong(self, value: float) -> bool:
        """Return whether this value of the metric is an anomaly."""
        return self.right is not None and value != self.right


_LOST = "{system} lost {value} acknowledged writes"
QUESTIONS = (
    Question(
        "crash",
        "Leader dies: writes lost",
        "real-crash",
        "lost-writes",
        0,
        f"{_LOST} when the leader died",
        "durability",
        "linearizability",
    ),
    Question(
        "outage", "… nobody can write for", "real-crash", "write-outage", None, "", timed=True
    ),
    Question(
        "cut",
        "Leader cut off: writes lost",
        "real-partition",
        "lost-writes",
        0,
        f"{_LOST} when the leader was cut off",
        "durability",
        "linearizability",
    ),
    Question(
        "stale",
        "… reads of the past",
        "real-partition",
        "stale-reads",
        0,
        "{system} answered {value} reads with the past when a node was cut off",
        "freshness",
        "linearizability",
    ),
    Question(
        "power",
        "Power cut: writes lost",
        "power-cut",
        "lost-writes",
        0,
        f"{_LOST} in a power cut",
        "durability",
        "linearizability",
    ),
    Question(
        "money",
        "Money left of 1,000 after transfers",
        "transfers",
        "money-left",
        1000,
        "{value} of 1,000 were in the accounts of {system} after transfers",
        "money",
        "isolation",
        SMALL,
    ),
    Question(
        "level",
        "… isolation level seen",
        "transfers",
        "isolation-level",
        None,
        "",
        settings=SMALL,
    ),
)
