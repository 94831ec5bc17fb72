"""Shortens the rows of a phase for the terminal. The reports and ``--full`` have all of them.

Groups of clients that fared alike share their rows, and so do the reads and the writes of a group.
A shared row has the exact sum of its counts, so no failed, slow or stale request is left out.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

from replication.analysis.findings import SideFindings
from replication.analysis.records.phases import Successes
from replication.analysis.request_counts import KINDS, RequestCounts, counts_in_run
from replication.plan.quantity import BelowRange, LowerBound
from replication.report.documents.figures import Absence, Amount
from replication.report.labels.figure_rows import FigureRow
from replication.report.sections.request_rows import RequestRows
from replication.wording.phrases import join_names

_FEW_REQUESTS_MAX = 10
_SIMILAR_LATENCY_FACTOR = 1.25
# Two fractions of requests are similar if they differ by at most the first of these, or by at most
# the second while neither is more than twice the other.
_NEGLIGIBLE_DIFFERENCE, _SIMILAR_DIFFERENCE = 0.05, 0.15
# Zones are a few milliseconds apart, which would separate their clients in every phase of a run.
_NEGLIGIBLE_BETWEEN_ZONES_MS = 10


@dataclass(frozen=True, slots=True)
class ClientGroup:
    """Some clients in one phase."""

    name: str
    requests: Sequence[RequestRows]  # their writes and their reads
    changed: Collection[str] = ()  # the kinds of request whose latency is not as before the faults
    place: str = ""  # the region or zone whose clients these are; empty for another group


def have_few_requests(sides: Sequence[SideFindings]) -> bool:
    """Return whether no run has enough requests for latencies or for the absence of an outage."""
    for side in sides:
        counts = [counts_in_run(side, kind) for kind in KINDS]
        if not all(each.is_known for each in counts):
            return False
        if sum(each.count for each in counts) > _FEW_REQUESTS_MAX:
            return False
    return True


def have_similar_latency(
    first: RequestRows, second: RequestRows, statistic: str, negligible_ms: float = 0
) -> bool:
    """Return whether each column that has a latency in ``first`` has it in ``second`` too."""
    latencies = (requests.latencies_ms(f"{statistic}_ms") for requests in (first, second))
    for first_ms, second_ms in zip(*latencies, strict=True):
        if first_ms:
            low_ms, high_ms = sorted([max(first_ms), max(second_ms, default=0)])
            if high_ms > max(_SIMILAR_LATENCY_FACTOR * low_ms, low_ms + negligible_ms):
                return False
    return True


def has_changed_latency(now: RequestRows, before: RequestRows | None, statistic: str) -> bool:
    """Return whether a latency differs from that before the faults, and so needs a row."""
    return before is None or not have_similar_latency(now, before, statistic)


def merge_groups(
    groups: Sequence[ClientGroup],
    all_clients: Sequence[RequestRows],
    statistic: str,
    *,
    between_zones: bool,
) -> list[ClientGroup]:
    """Return one group in place of those that fared alike.

    Zones are compared by their medians. Their latencies are so low that the few requests which wait
    for a failover would decide the means, and the counts of slow requests cover those.
    """
    latency = ("median", _NEGLIGIBLE_BETWEEN_ZONES_MS) if between_zones else (statistic, 0)
    clusters: list[list[ClientGroup]] = []
    for group in groups:
        for cluster in clusters:
            if all(_fared_alike(group, other, *latency) for other in cluster):
                cluster.append(group)
                break
        else:
            clusters.append([group])
    merged = []
    for cluster in clusters:
        changed = {kind for group in cluster for kind in group.changed}
        if len(clusters) == 1:
            merged.append(ClientGroup("", all_clients, changed))
        elif len(cluster) == 1 or (changed and statistic == "median"):
            merged += cluster  # a median does not follow from the medians of the parts
        else:
            by_kind = zip(*(group.requests for group in cluster), strict=True)
            merged.append(ClientGroup(_name_groups(cluster), [*map(_add_rows, by_kind)], changed))
    return merged


def _name_groups(groups: Sequence[ClientGroup]) -> str:
    if all(group.place for group in groups):
        return f"clients in {join_names([group.place for group in groups], None)}"
    return ", and ".join(group.name for group in groups)


def _fared_alike(
    first: ClientGroup, second: ClientGroup, statistic: str, negligible_ms: float
) -> bool:
    if [each.kind for each in first.requests] != [each.kind for each in second.requests]:
        return False
    for ours, theirs in zip(first.requests, second.requests, strict=True):
        if not all(_have_similar_counts(ours, theirs, field) for field in [*ours.labels, "stale"]):
            return False
        if ours.kind in (*first.changed, *second.changed):
            pairs = (ours, theirs), (theirs, ours)
            if not all(have_similar_latency(*pair, statistic, negligible_ms) for pair in pairs):
                return False
    return True


def _have_similar_counts(first: RequestRows, second: RequestRows, field: str) -> bool:
    """Return whether a similar fraction had an outcome, in each column.

    Requests of which none failed are never similar to requests of which some did.
    """
    total_of = attrgetter("keys_read" if field == "stale" else "count")
    for column, *both in zip(first.columns, first.counts, second.counts, strict=True):
        if not any(both):
            continue
        # Counts are added seed by seed, which needs all seeds.
        if any(sum(each.is_known for each in own) != len(column.runs) for own in both):
            return False
        low, high = sorted(
            sum(getattr(each, field) or 0 for each in own) / max(sum(map(total_of, own)), 1)
            for own in both
        )
        if high - low > (_SIMILAR_DIFFERENCE if high <= 2 * low else _NEGLIGIBLE_DIFFERENCE):
            return False
        if field == "failed" and high and not low:
            return False
    return True


def _add_rows(parts: Sequence[RequestRows]) -> RequestRows:
    counts = []
    for of_column in zip(*(part.counts for part in parts), strict=True):
        counts.append([_add_counts(of_seed) for of_seed in zip(*of_column, strict=True)])
    return replace(parts[0], counts=counts)


def _add_counts(parts: Sequence[RequestCounts]) -> RequestCounts:
    slow = [part.slow for part in parts if part.slow is not None]
    stale = [part.stale for part in parts if part.stale is not None]
    retried = [part.retried for part in parts if part.retried is not None]
    is_bound = any(isinstance(count, LowerBound) for count in stale)
    return RequestCounts(
        count=sum(part.count for part in parts),
        failed=sum(part.failed for part in parts),
        given_up=sum(part.given_up for part in parts),
        slow=sum(slow) if len(slow) == len(parts) else None,
        latency=_add_latencies(parts),
        late=sum(part.late for part in parts),
        retried=sum(retried) if len(retried) == len(parts) else None,
        stale=LowerBound(sum(stale)) if is_bound else sum(stale) if stale else None,
        keys_read=sum(part.keys_read for part in parts),
        late_conflicts=sum(part.late_conflicts for part in parts),
    )


def _add_latencies(parts: Sequence[RequestCounts]) -> Successes | None:
    """Return the mean and the maximum; None if a part has successes without a latency."""
    total_ms, count, maxima_ms = 0.0, 0, []
    for part in (part for part in parts if part.succeeded):
        if part.latency is None or part.latency.mean_ms is None or part.latency.max_ms is None:
            return None
        total_ms += part.latency.mean_ms * part.succeeded
        count += part.succeeded
        maxima_ms.append(part.latency.max_ms)
    return Successes(mean_ms=total_ms / count, max_ms=max(maxima_ms)) if count else Successes()


def shared_outcome_rows(
    requests: Sequence[RequestRows], fields: Sequence[str], *, with_zero_failures: bool = False
) -> Iterator[FigureRow]:
    """Yield one row for an outcome if it was as common among the writes as among the reads."""
    requests = [each for each in requests if each.has_requests]
    for field in fields:
        outcome = attrgetter(field)
        shown = [each for each in requests if each.count(outcome)]
        if field == "failed" and with_zero_failures and not shown:
            shown = requests
        if len(shown) == 2 and _have_similar_counts(shown[0], shown[1], field):
            shown = [replace(_add_rows(shown), kind="requests")]
        for each in shown:
            yield from each.count_rows(each.labels[field], outcome)


def is_outage_needed(rows: Sequence[FigureRow], *, says_none: bool) -> bool:
    """Return whether the rows of an outage show one, cannot rule one out, or may say "none"."""
    values = [value for row in rows for value in row.values]
    lengths = [value.value for value in values if isinstance(value, Amount)]
    is_bound = [isinstance(length, BelowRange) for length in lengths]
    if any(length and not bound for length, bound in zip(lengths, is_bound, strict=True)):
        return True
    return Absence.UNKNOWN in values or (says_none and not any(is_bound))
