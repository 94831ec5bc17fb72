"""Counts whom a missed limit hits: the clients' region, the errors, and the retried updates."""

from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.failure_causes import most_frequent_cause
from replication.analysis.metrics.availability.latency import region_clients
from replication.analysis.metrics.availability.request_outcomes import count_true, select_requests
from replication.checker.view import Mask, View
from replication.experiments.built_in.shared.records import Affected

_STANDS_OUT = 2  # a region does if its requests are hit this many times as often as the others


def count_affected(view: View, kind: str, selected: Mask, hit: Mask) -> Affected | None:
    """Return the counts of the ``hit`` requests among the ``selected`` ones; None if none is."""
    requests, hit = view.cached(application_requests), hit & selected
    count, total = count_true(hit), count_true(selected)
    if not count:
        return None
    region, in_region = "", 0
    for name, clients in region_clients(view).items():
        own = selected & select_requests(view, clients=clients)
        own_hit, own_total = count_true(own & hit), count_true(own)
        stands_out = own_hit * (total - own_total) > _STANDS_OUT * (count - own_hit) * own_total
        if stands_out and own_hit > in_region:
            region, in_region = name, own_hit
    failed = [view.columns.operations[at] for at in requests.cause[hit & requests.failed].tolist()]
    error = most_frequent_cause(view, failed)
    if count_true(hit & requests.given_up) > len(failed):
        error = "the last compare-and-set was refused because of a conflict"
    retried = count_true(hit & requests.retried)
    return Affected(kind or "requests", count, total, region, in_region, error, retried)
