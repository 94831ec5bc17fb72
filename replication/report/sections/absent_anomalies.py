"""The sentences below a table on lost or stale data that did not occur, and whether it can."""

from collections.abc import Iterator, Sequence

from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Answer, Guarantee, weakest
from replication.report.documents.series import Series
from replication.report.labels.figure_rows import Columns, name_columns, sides_of
from replication.report.labels.wrong_data import (
    WRONG_DATA,
    describe_uncounted_stale_reads,
    describe_zero_counts,
)
from replication.report.sections import metric_rows
from replication.wording.phrases import join_names, lower_first

_ANOMALIES_WITH_GUARANTEES = (
    "lost-writes", "lost-updates", "lost-elements", "lost-increments", "stale-reads",
)  # fmt: skip


def describe_absent(columns: Columns, named: Sequence[str]) -> Iterator[str]:
    """Yield the sentence that names the kinds of lost or stale data that did not occur."""
    names = metric_rows.absent_wrong_data(columns, named)
    labels = {name: lower_first(WRONG_DATA[name]) for name in names}
    yield from describe_zero_counts(labels, sides_of(columns))
    yield from describe_uncounted_stale_reads(sides_of(columns))
    yield from _describe_conditions(columns)
    yield from _describe_unguaranteed_zeros(columns)


def _describe_conditions(columns: Columns) -> Iterator[str]:
    """Yield the condition on which a system that lost no write or no update keeps them."""
    exposed: dict[str, list[Series]] = {}
    for column in columns:
        writes, updates = (_guarantee_of_zero(column, n) for n in ("lost-writes", "lost-updates"))
        clauses = []
        if writes and writes.answer is Answer.ONLY_IF:
            stored = f"acknowledged {writes.storage}, and is " if writes.storage else ""
            clauses.append(f"a write is {stored}kept only if {writes.condition}")
        if updates and updates.answer is Answer.ONLY_IF:
            clauses.append(f"updates are kept only if {updates.condition}")
        for clause in clauses:
            exposed.setdefault(clause, []).append(column)
    for clause, own in exposed.items():
        yield f"With {name_columns(own, columns)}, {clause}."


def _describe_unguaranteed_zeros(columns: Columns) -> Iterator[str]:
    """Yield why a system can have an anomaly that none of its runs had, with each reason once."""
    labels: dict[tuple[str, str], list[str]] = {}
    for metric in _ANOMALIES_WITH_GUARANTEES:
        exposed: dict[str, list[Series]] = {}
        for column in columns:
            guarantee = _guarantee_of_zero(column, metric)
            if guarantee and guarantee.answer is Answer.NO:
                exposed.setdefault(guarantee.detail, []).append(column)
        for reason, own in exposed.items():
            key = name_columns(own, columns), reason
            labels.setdefault(key, []).append(lower_first(WRONG_DATA[metric]))
    for (systems, reason), anomalies in labels.items():
        clause = f"With {systems}, {join_names(anomalies, None)} can still happen"
        yield f"{clause}, {reason}." if reason else f"{clause}."


def _guarantee_of_zero(column: Series, metric: str) -> Guarantee | None:
    """Return a column's guarantee against an anomaly, if all of its runs counted 0."""
    sides = sides_of([column])
    # The verdict on a system without any guarantee already says what it permits.
    if any(metric_value(side, metric) != 0 or side.has_no_guarantees for side in sides):
        return None
    return weakest(filter(None, (side.guarantees.against(metric) for side in sides)))
