"""The table of a recovery section: how each system brought a node up to date."""

from collections.abc import Sequence

from replication.analysis.metrics.lookup import format_metric
from replication.analysis.metrics.nodes.catch_up import BANDWIDTH
from replication.node.arrivals import MERKLE
from replication.plan.units import bandwidth_text
from replication.report.charts.grid import describe_repetitions
from replication.report.documents.model import Cell, Span, Table
from replication.report.documents.series import Series, comparable
from replication.report.documents.tables import source_note
from replication.wording.phrases import join_names

TIME = "catch-up-time"
CATCH_UP_COLUMNS = {
    "Time": TIME,
    "Missed": "catch-up-missed",
    "Sent": "catch-up-sent",
    "p99": "catch-up-p99",
}
_MECHANISMS = {MERKLE: "Merkle"}
_RATE_LIMIT = "rate limit"
_LIMITS = {
    BANDWIDTH: BANDWIDTH,
    "hint_bytes_per_s": _RATE_LIMIT,
    "anti_entropy_bytes_per_s": _RATE_LIMIT,
    "transfer_bytes_per_s": _RATE_LIMIT,
    "hint_delay_max": "hint delay",
    "anti_entropy": "Merkle timer",
}
_UNKNOWN = Span("n/a", "note")
LATE_FRACTION_MIN = 0.25  # of the bytes sent; fewer duplicates after the catch-up get no note


def catch_up_table(all_series: Sequence[Series]) -> Table:
    """Return a row for each series. Its mechanism and its limit are those of the median run."""
    shown = comparable(all_series)
    rows: list[list[Cell]] = []
    rates: dict[str, set[int]] = {}  # by the name of the limit
    late = []
    for series in shown:
        time = series.figure(TIME)
        if time is None or (report := time.shown.run.side.catch_up) is None:
            continue
        limit = _LIMITS.get(report.limited_by, "")
        known = {**time.shown.run.side.settings, BANDWIDTH: report.link_bytes_per_s}
        if limit in (BANDWIDTH, _RATE_LIMIT):
            rates.setdefault(limit, set()).add(known[report.limited_by])
        if (report.late_bytes or 0) > LATE_FRACTION_MIN * (report.sent_bytes or 0):
            late.append(f"{format_metric('catch-up-sent', report.late_bytes)} ({series.name})")
        figures = (series.figure(metric) for metric in CATCH_UP_COLUMNS.values())
        rows.append(
            [
                series.name,
                _MECHANISMS.get(report.mechanism, report.mechanism) or _UNKNOWN,
                *(figure.number() if figure else _UNKNOWN for figure in figures),
                limit or _UNKNOWN,
            ]
        )
    notes = [source_note(shown), describe_repetitions(shown)]
    for limit, values in rates.items():
        notes.append(f"The {limit} is {' or '.join(map(bandwidth_text, sorted(values)))}.")
    if late:
        notes.append(f"Duplicates that arrived after that time: {join_names(late)}.")
    if unobserved := [series.system for series in shown if _is_unobserved(series)]:
        notes.append(
            f"No catch-up could be observed for {join_names([*dict.fromkeys(unobserved)])}."
        )
    columns = ["", "Mechanism", *CATCH_UP_COLUMNS, "Limited by"]
    title = "Recovery: the time from a node's start until all copies exist"
    return Table(columns, rows, title, " ".join(filter(None, notes)), "numbers")


def _is_unobserved(series: Series) -> bool:
    return bool(series.runs) and series.figure(TIME) is None
