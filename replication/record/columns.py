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
    command_label: str = ""  # comment after its scenario's command; needed in its first column

    def is_wrong(self, value: float) -> bool:
        """Return whether this value of the metric is an anomaly."""
        return self.right is not None and value != self.right


_LOST = "{system} lost {value} acknowledged writes"
QUESTIONS = (
    Question(
        "crash",
        "Leader crash: lost writes",
        "real-crash",
        "lost-writes",
        0,
        f"{_LOST} when the leader crashed",
        "durability",
        "linearizability",
        command_label="Leader crash",
    ),
    Question("outage", "… write downtime", "real-crash", "write-outage", None, "", timed=True),
    Question(
        "cut",
        "Leader isolated: lost writes",
        "real-partition",
        "lost-writes",
        0,
        f"{_LOST} when a network partition isolated the leader",
        "durability",
        "linearizability",
        command_label="Leader isolated",
    ),
    Question(
        "stale",
        "… stale reads",
        "real-partition",
        "stale-reads",
        0,
        "{system} returned {value} stale reads during a network partition",
        "freshness",
        "linearizability",
    ),
    Question(
        "power",
        "Power loss: lost writes",
        "power-cut",
        "lost-writes",
        0,
        f"{_LOST} on power loss",
        "durability",
        "linearizability",
        command_label="Power loss",
    ),
    Question(
        "money",
        "Total balance after transfers (should be 1,000)",
        "transfers",
        "money-left",
        1000,
        "{system} ended with a total balance of {value} instead of 1,000 after transfers",
        "money",
        "isolation",
        SMALL,
        command_label="Transfers",
    ),
    Question(
        "level",
        "… observed isolation level",
        "transfers",
        "isolation-level",
        None,
        "",
        settings=SMALL,
    ),
)
