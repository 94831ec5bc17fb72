"""Grading of answers that were copied from the run of an earlier release (lock formats 1 and 2).

Since then the definition of an outage, Dynamo's coordinator and its clients have changed, so the
same seed gives other numbers. Runs with a leader have the same history as then.
"""

from math import sqrt

import numpy as np

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import measure
from replication.analysis.view import View
from replication.history import History
from replication.plan.metrics import find_measure, is_fraction, unit_ns
from replication.protocol import Family

# Tolerances for the leaderless side; guide.md states them.
OUTAGE_TOLERANCE_NS = 200_000_000
SUCCESS_RATE_TOLERANCE = 0.15
LATENCY_TOLERANCE = 0.1  # relative
COUNT_DEVIATIONS = 5  # standard deviations of a Poisson count


def earlier_range(name: str, side: SideFindings, history: History) -> tuple[float, float] | None:
    """Return the least and greatest value of a metric that an earlier release could have shown."""
    value, metric = measure(side, name), find_measure(name)
    if value is None:
        return None
    exact = side.family == Family.LEADER
    if metric is not None and metric.name == "write-outage":
        gap_ns = _longest_write_gap_ns(history)
        return (gap_ns, gap_ns) if exact else (0, gap_ns + OUTAGE_TOLERANCE_NS)
    if exact or not value:  # no tolerance at zero: the labs teach zero versus nonzero
        return value, value
    if is_fraction(name):
        return value - SUCCESS_RATE_TOLERANCE, min(1, value + SUCCESS_RATE_TOLERANCE)
    if unit_ns(name):
        return value * (1 - LATENCY_TOLERANCE), value * (1 + LATENCY_TOLERANCE)
    margin = COUNT_DEVIATIONS * sqrt(value)
    return max(1, value - margin), value + margin


def _longest_write_gap_ns(history: History) -> int:
    """Return the write outage as it was defined: from a due write to the next acknowledgement."""
    requests = View(history).columns
    writes = requests.measured & requests.write
    end_ns = min(history.load_end_ns, int(requests.complete[writes].max()))
    acknowledged = requests.complete[writes & requests.ok]
    edges = np.append(np.sort(acknowledged[acknowledged < end_ns]), end_ns)
    due = requests.intended[writes & (requests.intended < end_ns)]
    return int((edges[np.searchsorted(edges, due, side="right")] - due).max(initial=0))
