"""The columns of a suite's impact tables, and of its table of remedies."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum

from replication.analysis.findings import SideFindings
from replication.analysis.headline.impact import Harm, Kind
from replication.analysis.metrics.lookup import metric_value
from replication.report.sections.metric_rows import WRONG_DATA
from replication.suite.report.impact_rows import ImpactRow, has_wrong_data
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import lower_first

ISOLATED_WRITES = "windows.during_minority_side.writes.ok_share"
COMPLETED_UPDATES = "updates-completed"
_OF_READS = ("stale-reads",)
_PART_OF_LOST_WRITES = "deletes-undone"


class Rank(IntEnum):
    """A terminal that is too narrow for a table leaves out its columns from the highest rank on."""

    ESSENTIAL = 0
    SIBLINGS = 1
    ISOLATED_WRITES = 2
    MEDIAN = 3
    REFUSALS = 4
    ZEROS = 5  # a kind of wrong data that no run had


@dataclass(frozen=True, slots=True)
class ImpactColumn:
    title: str
    metric: str
    kind: Kind = "writes"
    harm: Harm | None = None  # the cell has the count of these requests, and details
    counts_served: bool = False
    is_median: bool = False
    rank: Rank = Rank.ESSENTIAL


def impact_columns(kind: Kind, sides: Sequence[SideFindings]) -> list[ImpactColumn]:
    """Return the columns for the writes or for the reads."""
    operation = kind.removesuffix("s")
    thresholds = {format_exact_duration(side.slow_request_ns) for side in sides}
    slow = f"slower than {thresholds.pop()}" if len(thresholds) == 1 else "slow"
    data = [*data_columns(kind, sides)]
    if len(data) == 1:
        data = [replace(data[0], title=data[0].title.removesuffix(f" {kind}"))]
    served = []
    if any(side.closed_loop for side in sides):
        served.append(ImpactColumn("served", "throughput", kind, counts_served=True))
    return [
        *served,
        ImpactColumn("failed", f"unserved-{kind}", kind, "failed"),
        ImpactColumn(slow, f"slow-{kind}", kind, "slow"),
        ImpactColumn("median", f"slowest-phase-{operation}-p50", kind, is_median=True),
        ImpactColumn("total outage", f"{operation}-outage", kind),
        *data,
    ]


def has_updates(rows: Sequence[ImpactRow]) -> bool:
    """Return whether the runs have the metrics of whole updates, which include their retries."""
    return any(row.series.figure(COMPLETED_UPDATES) for row in rows)


def remedy_columns(rows: Sequence[ImpactRow]) -> list[ImpactColumn]:
    """Return the wrong data, and then the cost of an update; without updates, that of a write."""
    sides = [run.side for row in rows for run in row.series.runs]
    columns = []
    for column in data_columns("writes", sides):
        has_any = any(has_wrong_data(row, column.metric) for row in rows)
        columns.append(column if has_any else replace(column, rank=Rank.ZEROS))
    if any(metric_value(side, "impact.writes.conflicts") is not None for side in sides):
        columns.append(ImpactColumn("writes refused", "refused-conflicts", rank=Rank.REFUSALS))
    has_siblings = any(metric_value(side, "sibling-sets") for side in sides)
    columns += [
        ImpactColumn(
            "sibling sets", "sibling-sets", rank=Rank.SIBLINGS if has_siblings else Rank.ZEROS
        ),
        ImpactColumn("isolated writes accepted", ISOLATED_WRITES, rank=Rank.ISOLATED_WRITES),
    ]
    if not has_updates(rows):
        return [
            *columns,
            ImpactColumn("failed writes", "unserved-writes"),
            ImpactColumn("median write", "write-p50"),
        ]
    return [
        *columns,
        ImpactColumn("updates done", COMPLETED_UPDATES),
        ImpactColumn("update median", "update-p50", rank=Rank.MEDIAN),
        ImpactColumn("update p99", "update-p99"),
    ]


def data_columns(kind: Kind, sides: Sequence[SideFindings]) -> Iterator[ImpactColumn]:
    """Yield the kinds of wrong data that the workload can show."""
    for name, label in WRONG_DATA.items():
        is_of_kind = (name in _OF_READS) == (kind == "reads") and name != _PART_OF_LOST_WRITES
        if is_of_kind and any(metric_value(side, name) is not None for side in sides):
            yield ImpactColumn(lower_first(label), name, kind)
