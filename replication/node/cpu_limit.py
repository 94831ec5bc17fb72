"""Limits a real or simulated node to a share of one core (``cluster.cpu_share``).

Like the CPU quota of a container, it is a rate limit and not a slower core: a turn runs at full
speed, and the next one waits until the share has paid for it. Inputs queue up meanwhile, and the
next turn gets all of them. Nodes whose shares add up to less than the machine's cores have
independent CPU budgets, as on separate machines.
"""

# Unused CPU time is saved for this long, which also makes up for timers that fire late.
BURST_NS = 5_000_000


class CpuLimit:
    """A token bucket for the CPU time of one node."""

    def __init__(self, share: float, now_ns: int, used_ns: int) -> None:
        """Allow ``share`` of one core from now on. The ``used_ns`` so far are not charged."""
        self.share = share
        self._used_ns = used_ns
        self._paid_ns = now_ns  # when the share has paid for ``_used_ns``

    def wait_ns(self, now_ns: int, used_ns: int) -> int:
        """Return how long the node must wait, having used ``used_ns`` of CPU time in total."""
        cost_ns = int((used_ns - self._used_ns) / self.share)
        self._paid_ns = max(self._paid_ns + cost_ns, now_ns - BURST_NS)
        self._used_ns = used_ns
        return max(0, self._paid_ns - now_ns)
