"""Builds the report tables that compare metrics before, during and after each fault."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import (
    format_metric,
    have_mixed_disks,
    metric_value,
    path_segment,
)
from replication.analysis.records.windows import ALL_CLIENTS, PERIODS, window_name
from replication.report.documents import formats
from replication.report.documents.figures import Absence
from replication.report.documents.model import Table
from replication.report.labels.fault_labels import fault_label
from replication.wording.amounts import DASH

FAULTS_MAX = 12  # findings.json and results.db have all of them
# Label, path within a window, and whether each region and side of a partition has the row too.
_ROWS = (
    ("Writes requested", "writes.due", False),
    ("Write success rate", "writes.ok_share", True),
    ("Late writes", "writes.late", False),
    ("Write latency, median", "writes.latency.p50_ms", True),
    ("Write latency, p99", "writes.latency.p99_ms", False),
    ("Reads requested", "reads.due", False),
    ("Read success rate", "reads.ok_share", True),
    ("Read latency, median", "reads.latency.p50_ms", True),
    ("Read latency, p99", "reads.latency.p99_ms", False),
    ("Stale reads", "stale_reads", True),
    ("Conflicts", "conflicts", True),
)
_NOTE = (
    "A request counts in the window in which it was due. Late writes were acknowledged only after "
    "the fault had ended. In a latency, a timeout ranks as the slowest request. Conflicts are "
    "writes that became a sibling of an earlier one."
)


def fault_window_tables(run: RunFindings, only: Sequence[int] = ()) -> list[Table]:
    """Return the metrics before, during and after each fault, or each of those in ``only``."""
    sides = [side for side in run.sides.values() if side.windows]
    numbers = sorted({window.fault for side in sides for window in side.windows} - {0})
    numbers = [number for number in numbers if number in only or not only]
    columns = ["", *(f"{side.title} {period}" for side in sides for period in PERIODS)]
    shown = numbers[:FAULTS_MAX]
    note = " ".join(filter(None, [_NOTE, formats.truncation_note(len(shown), len(numbers))]))
    return [
        Table(
            columns,
            list(_fault_table_rows(sides, n)),
            _fault_table_title(run, n),
            note if n == shown[-1] else "",
            "numbers",
        )
        for n in shown
    ]


def _fault_table_title(run: RunFindings, number: int) -> str:
    is_injected = any(f.number == number for side in run.sides.values() for f in side.faults)
    label = fault_label(run, number) if is_injected else "not injected in this control run"
    return f"Fault {number}: {label}"


def _fault_table_rows(sides: Sequence[SideFindings], number: int) -> Iterator[list[str]]:
    groups = dict.fromkeys(w.clients for side in sides for w in side.windows if w.fault == number)
    mixed_disks = have_mixed_disks(sides)
    for label, path, by_group in _ROWS:
        for group in groups if by_group else [ALL_CLIENTS]:
            paths = [
                f"windows.{path_segment(window_name(p, group, number))}.{path}" for p in PERIODS
            ]
            cells = [
                Absence.SIMULATED_DISK
                if mixed_disks and side.simulated_disks and path.endswith("_ms")
                else format_metric(period, metric_value(side, period))
                for side in sides
                for period in paths
            ]
            if group == ALL_CLIENTS:
                yield [label, *cells]
                if set(cells) <= {"0", DASH}:
                    break  # every group would be zero or empty too
            else:
                yield [f"… {group}", *cells]
