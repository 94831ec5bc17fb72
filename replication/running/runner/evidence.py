"""Decides from its evidence whether a fault took effect."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from replication.system import Evidence

# When a fault kept some nodes from working or communicating: its start, its end, and the nodes.
Disruption = tuple[int, int, Sequence[str]]


def explain_zero_count(
    evidence: Evidence, start_ns: int, end_ns: int, others: Sequence[Disruption]
) -> Evidence:
    """Confirm a count of 0 if ``others`` left the fault nothing to affect for most of its time.

    A slow disk is in force although its node is down. Without such a cause, the fault has not
    tested anything, and remains unconfirmed.
    """
    if evidence.confirmed or not evidence.counted_at:
        return evidence
    for place in evidence.counted_at:
        spans_ns = [(start, end) for start, end, nodes in others if {*nodes} & {*place}]
        if 2 * _covered_ns(start_ns, end_ns, spans_ns) <= end_ns - start_ns:
            return evidence
    description = f"{evidence.description}, because another fault left it nothing to affect"
    return replace(evidence, description=description, confirmed=True)


def _covered_ns(start_ns: int, end_ns: int, spans_ns: Iterable[tuple[int, int]]) -> int:
    """Return how much of an interval lies in at least one of the spans."""
    total_ns = 0
    for first_ns, last_ns in sorted(spans_ns):
        total_ns += max(0, min(last_ns, end_ns) - max(first_ns, start_ns))
        start_ns = max(start_ns, last_ns)
    return total_ns
