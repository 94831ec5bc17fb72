"""Words the impact of a run: its failed requests, its outage and its lost data, for all sides."""

from collections.abc import Iterator, Sequence
from typing import Literal

from replication.analysis.findings import SideFindings
from replication.analysis.headline.comparison import NOT_MEASURED, compare_sides
from replication.analysis.metrics.anomalies import catalogued
from replication.analysis.metrics.lookup import metric_value, runs_of
from replication.analysis.records.impacts import AffectedRequests, RequestImpact
from replication.wording.amounts import format_duration_ns, format_percentage

Kind = Literal["writes", "reads"]
Harm = Literal["failed", "slow"]
KINDS: tuple[Kind, ...] = ("writes", "reads")
AT_LEAST_SIGN = "≥"
SCATTERED_SHARE_MAX = 0.01  # below it, the time from the first to the last says little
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


def format_affected(affected: AffectedRequests) -> str:
    """Return "177 (73 % for 5.02 s)", or only the count of requests that were affected singly."""
    if affected.count == affected.episodes:
        return f"{affected.count:,}"
    if (affected.share or 0) < SCATTERED_SHARE_MAX:
        return f"{affected.count:,} (scattered)"
    duration = format_duration_ns(affected.duration_ns)
    if "duration_ns" in affected.lower_bounds:
        duration = AT_LEAST_SIGN + duration
    return f"{affected.count:,} ({format_percentage(affected.share, 2)} for {duration})"


def describe_affected(side: SideFindings, kind: Kind, harm: Harm) -> str:
    """Return the failed or the slow requests; of several seeds, those of the median run."""
    records: list[AffectedRequests] = []
    for run in runs_of(side):
        if (impact := request_impact(run, kind)) is not None:
            records.append(getattr(impact, harm))
        elif harm == "failed" and (group := run.availability.get(kind)) is not None:
            # Earlier releases stored only counts.
            count = group.fail + group.unknown if group.unserved is None else group.unserved
            records.append(AffectedRequests(count=count, episodes=count))
    if not records:
        return NOT_MEASURED
    records.sort(key=lambda record: (record.count, record.duration_ns))
    median, worst = records[len(records) // 2], records[-1]
    if median.count or not worst.count:
        return format_affected(median)
    runs = sum(record.count > 0 for record in records)
    return f"0 ({'up to ' if runs > 1 else ''}{worst.count:,} in {runs} of {len(records)} runs)"


def state_affected(kind: Kind, harm: Harm, sides: Sequence[SideFindings]) -> str:
    """Return a sentence such as "Failed writes: Raft 0, Dynamo 177 (73 % for 5.02 s)."."""
    label = f"Failed {kind}" if harm == "failed" else f"Slow {kind}"
    clauses = [f"{side.title} {describe_affected(side, kind, harm)}" for side in sides]
    return f"{label}: {', '.join(clauses)}."


def impact_sentences(sides: Sequence[SideFindings]) -> Iterator[str]:
    """Yield the failed and slow requests, the outage and the lost data, also where they are zero.

    A busy machine distorts the others, so only the lost data remains then.
    """
    kinds = request_kinds(sides)
    if kinds and not any(side.has_unreliable_timing for side in sides):
        yield from (state_affected(kind, "failed", sides) for kind in kinds)
        yield state_affected(kinds[0], "slow", sides)
        yield compare_sides(catalogued(f"{kinds[0].removesuffix('s')}-outage"), sides)
    for name in (*LOST_DATA, "money-left"):
        if any(metric_value(side, name) is not None for side in sides):
            yield compare_sides(catalogued(name), sides)
