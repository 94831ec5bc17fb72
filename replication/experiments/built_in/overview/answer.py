"""The sentences below the table. Each is printed only if the figures of the table show it."""

from collections.abc import Callable, Iterator, Sequence

from replication.experiments.built_in.overview import rows
from replication.experiments.built_in.overview.cells import Figure
from replication.experiments.built_in.overview.rows import Row
from replication.experiments.built_in.shared.records import SLOW_NETWORK_NS, Column
from replication.protocol import Family
from replication.wording.phrases import join_names

Figures = Callable[[Row], Sequence[Figure]]  # the cells of a row, one for each column
_SLOW_MS = SLOW_NETWORK_NS / 1e6


def describe(columns: Sequence[Column], figures: Figures) -> Iterator[str]:
    """Yield what a leader costs, what having none costs, and what both designs have in common."""
    leaders = [at for at, column in enumerate(columns) if "single-leader" in column.designs]
    leaderless = [at for at, column in enumerate(columns) if column.family is Family.LEADERLESS]

    def values(row: Row, positions: Sequence[int]) -> list[float]:
        """Return the values of some columns; none unless each has one."""
        found = [figures(row)[at].value for at in positions]
        return [] if None in found else [value or 0 for value in found]

    def all_above(row: Row, positions: Sequence[int], bound: float = 0) -> bool:
        return min(values(row, positions), default=bound) > bound

    def all_at_most(row: Row, positions: Sequence[int], bound: float = 0) -> bool:
        return bool(found := values(row, positions)) and max(found) <= bound

    # A write that the slow node delays takes this much longer than a usual one.
    slow_ms = _SLOW_MS + max(values(rows.WRITE, [*leaders, *leaderless]), default=0)
    waits = []
    if all_above(rows.CRASH, leaders):
        waits.append("for an election")
    if all_above(rows.SLOW, leaders, slow_ms):
        waits.append("for a leader that is slow")
    if waits:
        yield f"With a leader, writes wait {', or '.join(waits)}."
    subject = "Without one" if waits else "Without a leader"
    continues = all_at_most(rows.CRASH, leaderless) and all_at_most(rows.SLOW, leaderless, slow_ms)
    if continues and all_above(rows.CLOCK, leaderless):
        yield f"{subject}, writes continue, but a skewed clock loses some."
    elif continues:
        yield f"{subject}, writes continue past a crashed or slow node."
    elif all_above(rows.CLOCK, leaderless):
        yield f"{subject}, a skewed clock loses writes."

    everyone = range(len(columns))
    if all_above(rows.OVERWRITE, everyone):
        subject = "Both designs lose" if leaders and leaderless else "Overwriting loses"
        ways = {"use compare-and-set": rows.COMPARE_AND_SET, "merge siblings": rows.SIBLINGS}
        safe = [
            text for text, row in ways.items() if {f.value for f in figures(row)} - {None} == {0}
        ]
        yield (
            f"{subject} updates unless clients {' or '.join(safe)}."
            if safe
            else f"{subject} updates."
        )
    served = values(rows.ISOLATED, everyone)
    if any(served) and not all(served):
        titles = [column.title for column, value in zip(columns, served, strict=True) if value]
        yield f"Isolated clients can write only to {join_names(titles, None)}."
