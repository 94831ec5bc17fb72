"""Words the impact of a run: its failed requests, its outage and its lost data, for all sides."""

from collections.abc import Iterator, Sequence
from statistics import median_low
from typing import Literal

from replication.analysis.findings import SideFindings
from replication.analysis.headline.comparison import NOT_MEASURED, compare_sides
from replication.analysis.metrics.anomalies import catalogued
from replication.analysis.metrics.lookup import metric_value, runs_of
from replication.analysis.records.impacts import RequestImpact

Kind = Literal["writes", "reads"]
Harm = Literal["failed", "slow"]
KINDS: tuple[Kind, ...] = ("writes", "reads")
# Each counts data that is gone. A workload has those of them that it can show.
LOST_DATA = (
    "lost-writes",
    "unexplained-losses",
    "lost-updates",
    "lost-elements",
    "lost-increments",
)


def request_kinds(sides: Sequence[SideFindings]) -> list[Kind]:
    """Return the kinds of request that the workload of any side has."""
    kinds = []
    for kind in KINDS:
        if any(count_requests(side, kind) for side in sides):
            kinds.append(kind)
    return kinds


def count_requests(side: SideFindings, kind: Kind) -> float:
    """Return the number of reads or writes that ``side.impact`` covers; of seeds, the median."""
    count = metric_value(side, f"impact.{kind}.requests")
    if count is not None:
        return count
    outcomes = (f"availability.{kind}.{outcome}" for outcome in ("ok", "fail", "unknown"))
    return sum(metric_value(side, path) or 0 for path in outcomes)


def request_impact(side: SideFindings, kind: Kind) -> RequestImpact | None:
    """Return the record of one run; None without such requests, and in earlier releases."""
    return getattr(side.impact, kind, None)


def _count_affected(run: SideFindings, kind: Kind, harm: Harm) -> int | None:
    if (impact := request_impact(run, kind)) is not None:
        return (impact.failed if harm == "failed" else impact.slow).count
    # Earlier releases stored only the failures.
    if harm == "slow" or (group := run.availability.get(kind)) is None:
        return None
    return group.fail + group.unknown if group.unserved is None else group.unserved


def describe_affected(side: SideFindings, kind: Kind, harm: Harm) -> str:
    """Return the failed or the slow requests, as in "12 of 121"; of seeds, those of the median.

    If only a few seeds had any, it adds the worst one.
    """
    records = []
    for run in runs_of(side):
        if (count := _count_affected(run, kind, harm)) is not None:
            records.append((count, count_requests(run, kind)))
    if not records:
        return NOT_MEASURED
    records.sort()
    (median, total), (worst, _) = records[len(records) // 2], records[-1]
    text = f"{median:,} of {total:,.0f}"
    return text if median or not worst else f"{text} (but {worst:,} in the worst seed)"


def describe_served(side: SideFindings, kind: Kind) -> str:
    """Return the number of requests that got a result; of several seeds, the median."""
    counts = []
    for run in runs_of(side):
        if (failed := _count_affected(run, kind, "failed")) is not None:
            counts.append(round(count_requests(run, kind)) - failed)
    return f"{median_low(counts):,}" if counts else NOT_MEASURED


def state_served(kind: Kind, sides: Sequence[SideFindings]) -> str:
    """Return a sentence such as "Writes served: Raft 204, Dynamo 314."."""
    clauses = [f"{side.title} {describe_served(side, kind)}" for side in sides]
    return f"{kind.capitalize()} served: {', '.join(clauses)}."


def state_affected(kind: Kind, harm: Harm, sides: Sequence[SideFindings]) -> str:
    """Return a sentence such as "Failed writes: Raft 0 of 486, Dynamo 177 of 486."."""
    label = f"Failed {kind}" if harm == "failed" else f"Slow {kind}"
    clauses = [f"{side.title} {describe_affected(side, kind, harm)}" for side in sides]
    return f"{label}: {', '.join(clauses)}."


def impact_sentences(sides: Sequence[SideFindings]) -> Iterator[str]:
    """Yield the failed and slow requests, the outage and the lost data, also where they are zero.

    The requests that a closed loop served come first, because the system decides how many it gets.
    A busy machine distorts the others, so only the lost data remains then.
    """
    kinds = request_kinds(sides)
    if kinds and not any(side.has_unreliable_timing for side in sides):
        if any(side.closed_loop for side in sides):
            yield from (state_served(kind, sides) for kind in kinds)
        yield from (state_affected(kind, "failed", sides) for kind in kinds)
        yield state_affected(kinds[0], "slow", sides)
        yield compare_sides(catalogued(f"{kinds[0].removesuffix('s')}-outage"), sides)
    for name in (*LOST_DATA, "money-left"):
        if any(metric_value(side, name) is not None for side in sides):
            yield compare_sides(catalogued(name), sides)
