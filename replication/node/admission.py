"""Admission control of real and simulated nodes: short turns, and load shedding by queueing delay.

A turn starts only as many operations as fit into its time budget. So however long the queue is,
the node keeps sending heartbeats, and finishes what it has started.

In a queue of thousands, operations wait so long that their clients have given up, and the node's
work is wasted. So the time spent in the queue is bounded (Nichols and Jacobson, "Controlling Queue
Delay", ACM Queue 10(5), 2012). A refused operation has not even been validated, so it costs little.
The client can retry on another node or a little later.
"""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Generic, TypeAlias, TypeVar

from replication.errors import Overloaded

QUEUE_DELAY_NS_MAX = 75_000_000  # a quarter of Raft's shortest election timeout
# The limits of the CPU time in which one turn starts operations.
TURN_BUDGET_NS_MIN = 1_000_000
TURN_BUDGET_NS_MAX = 15_000_000
# Starting an operation is about a quarter of its work, and it needs up to four turns.
BUDGETS_PER_TIMEOUT = 16

_T = TypeVar("_T")
# An operation, its deadline, and the error that refuses it, or None if it is admitted.
Decision: TypeAlias = tuple[_T, int, Overloaded | None]


def refusal_error(waited_ns: int, left_ns: int) -> Overloaded:
    if left_ns <= 0:
        return Overloaded("the deadline passed before the operation was begun")
    return Overloaded(f"the node is behind: the operation waited {waited_ns // 1_000_000} ms")


class RequestQueue(Generic[_T]):
    """The client operations that wait for a turn, oldest first. Times are on the node's clock.

    An operation is admitted if it has waited for less than a third of its timeout, and for at most
    ``QUEUE_DELAY_NS_MAX``. With a ``cpu_share`` of less than one core, that limit grows in
    proportion.
    """

    def __init__(self, cpu_share: float = 1.0) -> None:
        self.cpu_share = cpu_share
        self._waiting: deque[tuple[_T, int, int]] = deque()

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, operation: _T, since_ns: int, deadline_ns: int) -> None:
        """Queue an operation that its client has sent at ``since_ns``."""
        self._waiting.append((operation, since_ns, deadline_ns))

    def take_turn(self, read_clock: Callable[[], int]) -> Iterator[Decision[_T]]:
        """Yield the operations of one turn. Those that do not fit into it stay in the queue.

        ``read_clock`` must include the time that the caller has spent on the earlier ones.
        Consecutive refusals for the same reason share one error. Refusals don't count against the
        budget: a node with many of them would otherwise start nothing.
        """
        waiting, wait_ns_max = self._waiting, QUEUE_DELAY_NS_MAX / self.cpu_share
        now_ns = read_clock()
        budget_ns: int | None = None
        refusal: Overloaded | None = None
        has_expired = False  # the operation that ``refusal`` was made for
        while waiting and (budget_ns is None or budget_ns > 0):
            operation, since_ns, deadline_ns = waiting.popleft()
            waited_ns, left_ns = now_ns - since_ns, deadline_ns - now_ns
            if 2 * waited_ns >= left_ns or waited_ns > wait_ns_max:
                if refusal is None or has_expired != (left_ns <= 0):
                    refusal, has_expired = refusal_error(waited_ns, left_ns), left_ns <= 0
                yield operation, deadline_ns, refusal
                continue
            if budget_ns is None:
                budget_ns = self._turn_budget_ns(left_ns)
            begin_ns = now_ns if refusal is None else read_clock()
            yield operation, deadline_ns, None
            now_ns, refusal = read_clock(), None
            budget_ns -= now_ns - begin_ns

    def _turn_budget_ns(self, left_ns: int) -> int:
        budget_ns = int(left_ns * self.cpu_share) // BUDGETS_PER_TIMEOUT
        return min(max(budget_ns, TURN_BUDGET_NS_MIN), TURN_BUDGET_NS_MAX)
