"""Admission control: shed load by queueing delay, not by queue length.

In a queue of thousands, operations wait so long that their clients have given up: the node's work
is wasted, and its heartbeats are delayed as well. So the time spent in the queue is bounded
(Nichols and Jacobson, "Controlling Queue Delay", ACM Queue 10(5), 2012). A rejection costs almost
nothing, and the client can retry on another node or a little later.
"""

from replication.errors import Overloaded

QUEUE_DELAY_NS_MAX = 75_000_000  # a quarter of Raft's shortest election timeout


def check_admission(waited_ns: int, left_ns: int, cpu_share: float = 1.0) -> Overloaded | None:
    """Return the error with which to reject an operation, or None to admit it.

    ``waited_ns`` is the time since the client sent it, ``left_ns`` the time until its deadline.
    A node with a ``cpu_share`` of less than one core allows a proportionally longer wait.
    """
    if left_ns <= 0:
        return Overloaded("the deadline passed before the operation was begun")
    if waited_ns * cpu_share > QUEUE_DELAY_NS_MAX:
        return Overloaded(f"the node is behind: the operation waited {waited_ns // 1_000_000} ms")
    return None
