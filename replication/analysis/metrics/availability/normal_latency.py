"""The latency that a request would have had without faults, from which outages are found."""

import numpy as np

from replication.checker.view import Times, View

NORMAL_LATENCY_FACTOR = 1.5  # times the 90th percentile


def normal_latency_ns(view: View) -> Times:
    """Return, for each request, the highest latency that counts as normal.

    The limit is 1.5 times the 90th percentile latency of the acknowledged requests of the same kind
    and region before the first fault, however few. If there were none, it is based on the median of
    those outside faults, some of which may have waited for a recovery. Without those too, it is
    based on the writes before the fault, of that region or else of all. The last resort is the
    fastest request.
    """
    requests, regions = view.columns, view.history.regions
    latency_ns = requests.complete - requests.intended
    before, outside = requests.ok.copy(), requests.ok.copy()
    for fault in view.faults:
        before &= requests.complete < fault.start_ns
        outside &= (requests.complete < fault.start_ns) | (requests.intended > fault.end_ns)
    normal_ns = np.zeros(len(latency_ns), dtype=np.int64)
    for region in {regions.get(client) for client in requests.clients}:
        local = requests.client_mask(
            client for client in requests.clients if regions.get(client) == region
        )
        for group in (local & requests.write, local & ~requests.write):
            for sample, percentile in (
                (group & before, 90),
                (group & outside, 50),
                (local & requests.write & before, 90),
                (requests.write & before, 100),
                (group & requests.ok, 0),
            ):
                sample_ns = latency_ns[sample]
                if len(sample_ns):
                    usual_ns = np.percentile(sample_ns, percentile, method="inverted_cdf")
                    normal_ns[group] = int(NORMAL_LATENCY_FACTOR * usual_ns)
                    break
    return normal_ns
