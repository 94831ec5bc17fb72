"""The columns of the database results table: the metrics collected for every system."""

from collections.abc import Sequence
from dataclasses import dataclass

LIGHT_LOAD_SETTINGS = (
    "cluster.nodes=3",
    "workload.arrival.rate=30/s",
)  # a load that a laptop can sustain


@dataclass(frozen=True, slots=True)
class Column:
    """A column of the database results table, which shows one metric of one scenario."""

    name: str  # used in rows.toml and in page names
    heading: str
    scenario: str
    measure: str
    expected_value: float | None  # the correct value; None: any value is acceptable
    finding_template: str  # "{system} lost {value} ..."
    witness_check: str = ""  # the check that provides an example
    confirming_check: str = ""  # an independent check that confirms the finding
    settings: Sequence[str] = ()
    measures_time: bool = False  # it measures time, so an overloaded machine invalidates it
    command_label: str = ""  # comment after its scenario's command; needed in its first column

    def is_anomaly(self, value: float) -> bool:
        """Return whether ``value`` differs from the column's expected value, if it has one."""
        return self.expected_value is not None and value != self.expected_value


_LOST = "{system} lost {value} acknowledged writes"
COLUMNS = (
    Column(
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
    Column(
        "outage", "… write downtime", "real-crash", "write-outage", None, "", measures_time=True
    ),
    Column(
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
    Column(
        "stale",
        "… stale reads",
        "real-partition",
        "stale-reads",
        0,
        "{system} returned {value} stale reads during a network partition",
        "freshness",
        "linearizability",
    ),
    Column(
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
    Column(
        "money",
        "Total balance after transfers (should be 1,000)",
        "transfers",
        "money-left",
        1000,
        "{system} ended with a total balance of {value} instead of 1,000 after transfers",
        "money",
        "isolation",
        LIGHT_LOAD_SETTINGS,
        command_label="Transfers",
    ),
    Column(
        "level",
        "… observed isolation level",
        "transfers",
        "isolation-level",
        None,
        "",
        settings=LIGHT_LOAD_SETTINGS,
    ),
)
